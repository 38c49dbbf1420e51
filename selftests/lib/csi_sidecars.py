#!/usr/bin/python3
"""csi_sidecars.py [crds]: one pass of a stand-in for the provisioner, resizer and snapshotter.

It runs inside scripts/kubernetes.sh, for the release and namespace "claudefs", with the rights of the
chart's service account. It records snapshots in a file instead of VolumeSnapshotContents. With
"crds", it installs schemaless snapshot CRDs instead.
"""

import json
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path
from typing import Any

STATE = Path(os.environ["KUBE_DIR"])
ACCOUNT = "--as=system:serviceaccount:claudefs:claudefs-controller"
GROUP = "snapshot.storage.k8s.io"
OWNER = "pv.kubernetes.io/provisioned-by"
MODES = {"ReadOnlyMany": "MULTI_NODE_READER_ONLY", "ReadWriteMany": "MULTI_NODE_MULTI_WRITER"}


def run(*command: str, document: Any = None, cwd: Path | None = None) -> Any:
    text = json.dumps(document).encode()
    return json.loads(subprocess.check_output(command, input=text, cwd=cwd, timeout=150))


def kubectl(*args: str, document: Any = None) -> Any:
    return run("kubectl", ACCOUNT, "-ojson", *args, document=document)


def call(method: str, **request: Any) -> Any:
    protoset = STATE / "csi.protoset"
    if not protoset.exists():
        reader = Path(__file__).with_name("csi_descriptor.py")
        protoset.write_bytes(subprocess.check_output([reader, str(shutil.which("kubelet"))]))
    socket = next(Path("/var/lib/kubelet/pods").glob("*/volumes/*empty-dir/socket/csi.sock"))
    command = "grpcurl", "-plaintext", f"-protoset={protoset}", "-d=@", "unix:csi.sock"
    return run(*command, f"csi.v1.Controller/{method}", document=request, cwd=socket.parent)


def size(quantity: str) -> int:
    number, unit, binary = re.findall(r"^(\d+)([kKMGTP]?)(i?)$", quantity)[0]
    return int(int(number) * (1024 if binary else 1000) ** " KMGTP".index(unit.upper()))


def key(item: Any, name: str = "") -> str:
    return f"{item['metadata'].get('namespace', '')}/{name or item['metadata']['name']}"


def provision(claim: Any, storage_class: Any, source: Any) -> None:
    meta, spec = claim["metadata"], claim["spec"]
    name, options = f"pvc-{meta['uid']}", storage_class.get("mountOptions", [])
    modes = [{"mode": MODES.get(mode, "SINGLE_NODE_MULTI_WRITER")} for mode in spec["accessModes"]]
    names = {f"csi.storage.k8s.io/pvc/{field}": meta[field] for field in ("name", "namespace")}
    volume = call(
        "CreateVolume",
        name=name,
        capacityRange={"requiredBytes": size(spec["resources"]["requests"]["storage"])},
        volumeCapabilities=[{"mount": {"mountFlags": options}, "accessMode": m} for m in modes],
        parameters=storage_class.get("parameters", {}) | names,
        volumeContentSource=source,
    )["volume"]
    if volume.get("contentSource") != source:
        sys.exit("the provisioner would delete this volume: the reply lacks its source")
    driver = storage_class["provisioner"]
    document = {
        "apiVersion": "v1",
        "kind": "PersistentVolume",
        "metadata": {"name": name, "annotations": {OWNER: driver}},
        "spec": {
            "accessModes": spec["accessModes"],
            "capacity": {"storage": volume["capacityBytes"]},
            "claimRef": {field: meta[field] for field in ("name", "namespace", "uid")},
            "csi": {"driver": driver, "volumeHandle": volume["volumeId"]},
            "mountOptions": options,
            "persistentVolumeReclaimPolicy": storage_class["reclaimPolicy"],
            "storageClassName": spec["storageClassName"],
        },
    }
    kubectl("create", "-f-", document=document)


def handle(volume: Any) -> str:
    return str(volume["spec"]["csi"]["volumeHandle"])


def expand(claim: Any, volume: Any) -> None:
    wanted, meta = size(claim["spec"]["resources"]["requests"]["storage"]), claim["metadata"]
    if wanted <= size(volume["spec"]["capacity"]["storage"]):
        return
    request = {"volumeId": handle(volume), "capacityRange": {"requiredBytes": wanted}}
    change = {"capacity": {"storage": call("ControllerExpandVolume", **request)["capacityBytes"]}}
    kubectl("patch", "pv", volume["metadata"]["name"], "-p", json.dumps({"spec": change}))
    status = "--subresource=status", "-p", json.dumps({"status": change})
    kubectl("patch", "pvc", "-n", meta["namespace"], meta["name"], *status)


def sync_snapshots(bound: dict[str, Any]) -> dict[str, str]:
    file = STATE / "snapshots.json"
    taken: dict[str, str] = json.loads(file.read_text()) if file.exists() else {}
    wanted = {key(item): item for item in kubectl("get", "-A", "volumesnapshots")["items"]}
    for name in taken.keys() - wanted.keys():
        call("DeleteSnapshot", snapshotId=taken.pop(name))
    for name in wanted.keys() - taken.keys():
        item = wanted[name]
        volume = bound[key(item, item["spec"]["source"]["persistentVolumeClaimName"])]
        request = {"name": f"snapshot-{item['metadata']['uid']}", "sourceVolumeId": handle(volume)}
        taken[name] = call("CreateSnapshot", **request)["snapshot"]["snapshotId"]
    file.write_text(json.dumps(taken))
    return taken


def source_of(claim: Any, bound: dict[str, Any], snapshots: dict[str, str]) -> Any:
    source = claim["spec"].get("dataSource")
    if not source:
        return None
    if source["kind"] == "VolumeSnapshot":
        return {"snapshot": {"snapshotId": snapshots[key(claim, source["name"])]}}
    return {"volume": {"volumeId": handle(bound[key(claim, source["name"])])}}


def reconcile() -> None:
    bound = {}
    for volume in kubectl("get", "pv")["items"]:
        meta, spec = volume["metadata"], volume["spec"]
        if OWNER not in meta.get("annotations", {}):
            continue
        if volume["status"]["phase"] != "Released":
            bound["{namespace}/{name}".format(**spec["claimRef"])] = volume
        elif spec["persistentVolumeReclaimPolicy"] == "Delete":
            call("DeleteVolume", volumeId=handle(volume))
            subprocess.check_call(["kubectl", ACCOUNT, "delete", "pv", meta["name"]], timeout=150)
    snapshots = sync_snapshots(bound)
    for claim in kubectl("get", "-A", "pvc")["items"]:
        spec = claim["spec"]
        if key(claim) in bound:
            expand(claim, bound[key(claim)])
        elif spec.get("storageClassName") and not spec.get("volumeName"):
            storage_class = kubectl("get", "storageclass", spec["storageClassName"])
            provision(claim, storage_class, source_of(claim, bound, snapshots))


def install_crd(kind: str, plural: str, scope: str) -> None:
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    approval = {"api-approved.kubernetes.io": "unapproved, for tests"}
    document = {
        "apiVersion": "apiextensions.k8s.io/v1",
        "kind": "CustomResourceDefinition",
        "metadata": {"name": f"{plural}.{GROUP}", "annotations": approval},
        "spec": {
            "group": GROUP,
            "scope": scope,
            "names": {"kind": kind, "plural": plural},
            "versions": [{"name": "v1", "served": True, "storage": True, "schema": schema}],
        },
    }
    run("kubectl", "apply", "-ojson", "-f-", document=document)


if __name__ == "__main__":
    if sys.argv[1:] == ["crds"]:
        install_crd("VolumeSnapshot", "volumesnapshots", "Namespaced")
        install_crd("VolumeSnapshotClass", "volumesnapshotclasses", "Cluster")
    else:
        reconcile()
