"""Prints the table that orders.sql writes, as DuckDB reads it through the catalog."""

import importlib
from pathlib import Path

import duckdb

db = duckdb.connect()
for name in "avro", "httpfs", "iceberg":  # from their Python packages, so that DuckDB downloads nothing
    package = Path(importlib.import_module("duckdb_extension_" + name).__path__[0])
    db.load_extension(str(next(package.rglob("*.duckdb_extension"))))
db.execute("ATTACH '' AS lake (TYPE iceberg, ENDPOINT 'http://127.0.0.1:18181', AUTHORIZATION_TYPE 'none')")
db.sql("SELECT * FROM lake.shop.sales ORDER BY id").show()
