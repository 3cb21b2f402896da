"""Reads the orders that Go wrote from standard input, compares them, and writes its own. Lines are hexadecimal."""
import io, json, sys
from datetime import date, datetime, timedelta, timezone
from decimal import Decimal

import fastavro

schema = json.load(open("testdata/order.avsc"))
orders = [
    {"id": -2**63, "note": "Zoë \0 🛒", "day": date(1969, 12, 31), "state": "PAID", "raw": b"\0\xff",
     "at": datetime(1969, 12, 31, 23, 59, 59, 999999, timezone(timedelta(hours=5, minutes=45))),
     "price": Decimal("-12345678901234567890.0001"), "grid": [[1.5, None], []],
     "lines": {"": [{"count": -2**31}], "b": []}},
    {"id": 0, "note": None, "day": date(2400, 2, 29), "state": "NEW", "raw": b"",
     "at": datetime(2400, 2, 29, tzinfo=timezone.utc), "price": Decimal("0.0128"), "grid": [], "lines": {}},
]
for want, line in zip(orders, sys.stdin, strict=True):
    got = fastavro.schemaless_reader(io.BytesIO(bytes.fromhex(line)), schema)
    assert got == want, f"{got} != {want}"
    out = io.BytesIO()
    fastavro.schemaless_writer(out, schema, want)
    print(out.getvalue().hex())
