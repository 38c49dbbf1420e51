"""busy_dir.py A B ROUNDS: mount B changes entries that the kernel of mount A has cached, while
several processes on A hold the directory's lock by turns. Fails at the first stale lookup.

Each round has a new directory, because the server stops granting leases on a contended one.
"""
import multiprocessing
import os
import sys

A, B, ROUNDS = sys.argv[1], sys.argv[2], int(sys.argv[3])
WRITERS = 3
NAMES = 6  # enough changes for single entries to be recalled first, and then the whole directory


def write(current, index):
    while (number := current.value) < ROUNDS:
        os.mkdir(f"{A}/{number}/writer{index}")
        os.rmdir(f"{A}/{number}/writer{index}")


def read(current):
    while (number := current.value) < ROUNDS:
        for name in range(NAMES):
            os.path.exists(f"{A}/{number}/old{name}")
            os.path.exists(f"{A}/{number}/new{name}")


def expect(present, absent):
    if os.path.exists(f"{A}/{absent}") or not os.path.exists(f"{A}/{present}"):
        sys.exit(f"stale lookup: {present} must exist and {absent} must not")


def run_round(current, number):
    pairs = [(f"{number}/old{name}", f"{number}/new{name}") for name in range(NAMES)]
    for index, (old, new) in enumerate(pairs):
        (os.mkdir if index % 2 else os.mknod)(f"{A}/{old}")
        expect(old, new)
    current.value = number
    for old, new in pairs:
        os.rename(f"{B}/{old}", f"{B}/{new}")
        expect(new, old)


def main():
    current = multiprocessing.RawValue("i", -1)
    for number in range(-1, ROUNDS):
        os.mkdir(f"{A}/{number}")
    jobs = [(write, (current, index)) for index in range(WRITERS)] + [(read, (current,))]
    children = [multiprocessing.Process(target=job, args=args) for job, args in jobs]
    for child in children:
        child.start()
    try:
        for number in range(ROUNDS):
            run_round(current, number)
    finally:
        current.value = ROUNDS
        for child in children:
            child.join()
    sys.exit(any(child.exitcode for child in children))


if __name__ == "__main__":
    main()
