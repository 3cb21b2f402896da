"""Compares the directory that Go wrote with these rows, and writes them again in several ways to a directory."""
import sys
from datetime import date, datetime, timedelta, timezone
from decimal import Decimal

import pyarrow as pa
import pyarrow.parquet as pq

written, out = sys.argv[1:]
rows = [
    {"id": -2**63, "big": 2**64 - 1, "note": "Zoë \0 🛒", "ok": True, "ratio": -0.5, "day": date(1969, 12, 31),
     "at": datetime(1969, 12, 31, 23, 59, 59, 999999, timezone(timedelta(hours=5, minutes=45))),
     "price": Decimal("-12345678901234567890.0001"), "fee": Decimal("-1.28"), "raw": b"\0\xff", "hash": b"ab",
     "grid": [[1.5, None], [], None], "lines": [("", [{"count": -128, "tags": ["a", ""]}, {"count": 1, "tags": None}])],
     "first": {"count": 2, "tags": []}},
    {"id": 0, "big": 0, "note": None, "ok": False, "ratio": 0.0, "day": date(9999, 12, 31),
     "at": datetime(9999, 12, 31, tzinfo=timezone.utc), "price": Decimal("0.0128"), "fee": None, "raw": b"",
     "hash": b"\0\0", "grid": [], "lines": None, "first": None},
]
got = pq.read_table(written)
assert got.column_names == list(rows[0]), got.column_names
assert got.to_pylist() == rows, f"{got.to_pylist()} != {rows}"

line = pa.struct([("count", pa.int64()), ("unused", pa.string()), ("tags", pa.list_(pa.string()))])
table = pa.Table.from_pylist(rows, pa.schema({
    "first": line, "extra": pa.list_(pa.int8()), "id": pa.int64(), "big": pa.uint64(), "note": pa.large_string(),
    "ok": pa.bool_(), "ratio": pa.float32(), "day": pa.date32(), "at": pa.timestamp("us", "Asia/Kathmandu"),
    "price": pa.decimal128(38, 4), "fee": pa.decimal128(9, 5), "raw": pa.binary(), "hash": pa.binary(2),
    "grid": pa.list_(pa.list_(pa.float64())), "lines": pa.map_(pa.string(), pa.list_(line))}))
pq.write_table(table, f"{out}/default.parquet")
pq.write_table(table, f"{out}/spark.parquet", use_deprecated_int96_timestamps=True, use_compliant_nested_type=False,
               store_decimal_as_integer=True, compression="gzip", row_group_size=1)
pq.write_table(table, f"{out}/v2.parquet", data_page_version="2.0", use_dictionary=False, compression="zstd")
