"""The features of a seed, and the properties of its events."""

import enum


class Trait(enum.StrEnum):
    """A feature holds for a whole seed, and the other traits while an event lasts."""

    SINGLE_SERVER = enum.auto()
    STORAGE_NODES = enum.auto()  # two of them hold all file data
    TLS = enum.auto()
    KEY_FILE = enum.auto()
    S3 = enum.auto()
    SHARD = enum.auto()  # the users' volume is on an added shard
    ERASURE = enum.auto()
    LATENCY = enum.auto()  # on the links of the clients
    MIRROR = enum.auto()
    ID_MAP = enum.auto()  # of the mirror
    PERSIST = enum.auto()
    NOWSYNC = enum.auto()
    LIBRARY = enum.auto()
    GATEWAY = enum.auto()
    POD = enum.auto()
    GATEWAY_LOCKS = enum.auto()
    SHARED_LOCKS = enum.auto()
    SNAPSHOT_LOCKS = enum.auto()
    ACLS = enum.auto()
    SIGNALS = enum.auto()  # they interrupt the calls on mounts

    CLIENT_AWAY = enum.auto()  # a living client may be silent
    FAILOVER = enum.auto()  # a leader may change or restart
    GATEWAY_RESTART = enum.auto()
    STARVED_JOBS = enum.auto()
    FULL_SYSTEM_DISK = enum.auto()
    DAMAGED_STATE = enum.auto()
    DAMAGED_JOURNAL = enum.auto()
    HUNG_KEY = enum.auto()
    KEY_CHANGE = enum.auto()
    BUCKET_CUT = enum.auto()
    JOIN = enum.auto()
    REINSTALL = enum.auto()


FEATURES = list(Trait)[: list(Trait).index(Trait.CLIENT_AWAY)]

# A feature or event is chosen only with the feature that it needs.
PREREQUISITES: dict[str, Trait] = {
    Trait.ID_MAP: Trait.MIRROR,
    Trait.GATEWAY_LOCKS: Trait.GATEWAY,
    Trait.SNAPSHOT_LOCKS: Trait.SHARED_LOCKS,
    "takeover": Trait.PERSIST,
    "storage-outage": Trait.STORAGE_NODES,
    "sync-mirror": Trait.MIRROR,
    "promote": Trait.MIRROR,
    "spread-jobs": Trait.SHARD,
    "share-quota": Trait.SHARD,
    "move-export": Trait.GATEWAY,
    "evict-to-bucket": Trait.S3,
    "revoke-node": Trait.TLS,
    "hung-key": Trait.KEY_FILE,
    "change-key": Trait.KEY_FILE,
    "cut-off-bucket": Trait.S3,
}

# These events have their trait whichever victim they choose.
EVENT_TRAITS = {
    "takeover": Trait.CLIENT_AWAY,
    "switch-restart": Trait.CLIENT_AWAY,
    "full-system-disk": Trait.FULL_SYSTEM_DISK,
    "hung-key": Trait.HUNG_KEY,
    "change-key": Trait.KEY_CHANGE,
    "cut-off-bucket": Trait.BUCKET_CUT,
    "join-node": Trait.JOIN,
    "replace-node": Trait.JOIN,
    "revoke-node": Trait.JOIN,
    "reinstall": Trait.REINSTALL,
}

# These combinations are impossible, or exceptions of the contract.
IMPOSSIBLE = [
    (Trait.SINGLE_SERVER, Trait.STORAGE_NODES),
    (Trait.SINGLE_SERVER, Trait.ERASURE),
    (Trait.SINGLE_SERVER, Trait.JOIN),
    (Trait.SINGLE_SERVER, Trait.REINSTALL),
    (Trait.REINSTALL, Trait.REINSTALL),  # a join needs a running metadata server
    (Trait.HUNG_KEY, Trait.JOIN),  # a revocation writes ca.crl beside the TLS key
    (Trait.KEY_CHANGE, Trait.KEY_CHANGE),
    (Trait.KEY_CHANGE, Trait.JOIN),  # a node that is being set up would miss it
    (Trait.KEY_CHANGE, Trait.BUCKET_CUT),  # the command needs the bucket on each server
    (Trait.BUCKET_CUT, Trait.BUCKET_CUT),  # some voter must be left that can upload
    (Trait.STORAGE_NODES, Trait.ERASURE),
    (Trait.CLIENT_AWAY, Trait.STARVED_JOBS),
]
