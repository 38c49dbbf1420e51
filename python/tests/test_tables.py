"""pandas, pyarrow and Hugging Face datasets through claudefs URLs."""

import datasets
import pandas
import pyarrow.dataset
import pytest

FRAME = pandas.DataFrame({"n": range(50_000), "part": ["a", "b"] * 25_000})


@pytest.mark.parametrize(("kind", "name"), [("parquet", "t.parquet"), ("csv", "t.csv"), ("csv", "t.csv.gz")])
def test_pandas(url, kind, name):
    getattr(FRAME, f"to_{kind}")(f"{url}/{name}", index=False)
    pandas.testing.assert_frame_equal(getattr(pandas, f"read_{kind}")(f"{url}/{name}"), FRAME)


def test_partitioned_pyarrow_dataset(fs, top):
    where = {"format": "parquet", "filesystem": fs, "partitioning": ["part"]}
    pyarrow.dataset.write_dataset(pyarrow.table(FRAME), top, **where)
    table = pyarrow.dataset.dataset(top, **where).to_table(filter=pyarrow.dataset.field("part") == "b")
    assert sorted(table["n"].to_pylist()) == list(range(1, len(FRAME), 2))


def test_datasets_save_and_load(url):
    datasets.Dataset.from_pandas(FRAME).save_to_disk(url, num_proc=2)
    assert datasets.load_from_disk(url).to_dict() == FRAME.to_dict("list")


@pytest.mark.parametrize("streaming", [False, True])
@pytest.mark.parametrize(
    ("kind", "options"), [("parquet", {}), ("csv", {}), ("json", {"orient": "records", "lines": True})]
)
def test_load_dataset(url, kind, options, streaming):
    getattr(FRAME[:100], f"to_{kind}")(f"{url}/t.{kind}", **options)
    rows = datasets.load_dataset(kind, data_files=f"{url}/*.{kind}", split="train", streaming=streaming)
    assert [row["n"] for row in rows] == list(range(100))
