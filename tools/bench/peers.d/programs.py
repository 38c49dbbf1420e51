"""programs.py full|quick NAME DIRECTORY: runs a real program that one of the patterns imitates.

Prints its rate, without the time for imports. NAME `prepare` creates the directory and its files.
"""

import sys
import time
from collections.abc import Callable
from pathlib import Path

import numpy as np
import pyarrow as pa
import pyarrow.parquet as pq
import safetensors.torch
import torch
from torch.utils.data import DataLoader, Dataset

MIB = 1 << 20
QUICK = sys.argv[1] == "quick"
IMAGES, IMAGE_BYTES = (40 if QUICK else 4000), 20_000
TOKENS, CONTEXT, SAMPLES = (4 if QUICK else 256) * MIB // 4, 1024, (10 if QUICK else 200)
TENSORS, TENSOR_MIB = (2 if QUICK else 64), 4
COLUMNS, ROWS, ROW_GROUPS = 32, (1 << 12 if QUICK else 1 << 20), 16


def check(condition: bool) -> None:
    if not condition:
        sys.exit(f"programs.py: {sys.argv[2]} has read wrong data")


def prepare(top: Path) -> None:
    (top / "images").mkdir(parents=True)
    for number in range(IMAGES):
        (top / "images" / str(number)).write_bytes(bytes([number % 256]) * IMAGE_BYTES)
    np.arange(TOKENS, dtype=np.uint32).tofile(top / "tokens")
    weights = {str(i): torch.full((TENSOR_MIB * MIB // 4,), float(i)) for i in range(TENSORS)}
    safetensors.torch.save_file(weights, top / "model.safetensors")
    table = pa.table({str(i): np.arange(ROWS) + i for i in range(COLUMNS)})
    options = {"row_group_size": ROWS // ROW_GROUPS, "compression": None, "use_dictionary": False}
    pq.write_table(table, top / "table.parquet", **options)


class Images(Dataset[torch.Tensor]):
    def __init__(self, top: Path) -> None:
        self.paths = sorted(top.iterdir())

    def __len__(self) -> int:
        return len(self.paths)

    def __getitem__(self, index: int) -> torch.Tensor:
        content = bytearray(self.paths[index].read_bytes())
        check(content[-1] == int(self.paths[index].name) % 256)
        return torch.frombuffer(content, dtype=torch.uint8)


def load_images(top: Path) -> int:
    torch.manual_seed(0)
    loader = DataLoader(Images(top / "images"), batch_size=32, shuffle=True, num_workers=2)
    check(sum(len(batch) for batch in loader) == IMAGES)
    return IMAGES


def sample_tokens(top: Path) -> int:
    tokens = np.memmap(top / "tokens", dtype=np.uint32, mode="r")
    for start in np.random.default_rng(0).integers(TOKENS - CONTEXT, size=SAMPLES):
        check(np.array(tokens[start : start + CONTEXT])[-1] == start + CONTEXT - 1)
    return SAMPLES


def load_model(top: Path) -> int:
    for name, tensor in safetensors.torch.load_file(top / "model.safetensors").items():
        check(tensor.clone()[-1] == int(name))
    return TENSORS * TENSOR_MIB


def read_columns(top: Path) -> int:
    table = pq.read_table(top / "table.parquet", columns=["3", "20"])
    check(table["20"][-1].as_py() == ROWS + 19)
    return ROWS


PROGRAMS: dict[str, Callable[[Path], int]] = {
    "dataloader": load_images,
    "memmap": sample_tokens,
    "safetensors": load_model,
    "parquet": read_columns,
}


def main(name: str, top: Path) -> None:
    import pyarrow.dataset  # noqa: F401 (read_table would import it while it is timed)

    if name == "prepare":
        prepare(top)
        return
    start = time.monotonic()
    print(PROGRAMS[name](top) / (time.monotonic() - start))


main(sys.argv[2], Path(sys.argv[3]))
