"""Reads a query and its tables from each line of input, and prints the rows of its result as text."""

import json
import sys

import duckdb


def literal(value: int | str | None) -> str:
    return "NULL" if value is None else "'" + str(value).replace("'", "''") + "'"


def main() -> None:
    db = duckdb.connect(config={"threads": 1})
    db.execute("SET enable_progress_bar = false")  # A slow query would print one among the answers.
    for line in sys.stdin:
        case = json.loads(line)
        for name, rows in case["tables"].items():
            db.execute(f"CREATE OR REPLACE TABLE {name} (a INT, b INT, s TEXT, ts TIMESTAMP)")
            if rows:
                values = (", ".join(literal(row[column]) for column in ("a", "b", "s", "ts")) for row in rows)
                db.execute(f"INSERT INTO {name} VALUES (" + "), (".join(values) + ")")
        result = db.execute(case["query"]).fetchall()
        print(json.dumps([[None if value is None else str(value) for value in row] for row in result]))


main()
