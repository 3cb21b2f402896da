import sys
from datetime import date, datetime, time, timedelta, timezone
from decimal import Decimal

import psycopg

with psycopg.connect(sys.argv[1]) as conn:
    query = "SELECT n, s, CAST(1.5 AS DECIMAL(4, 2)) FROM (VALUES (1, 'a'), (2, 'b')) t(n, s) WHERE n = %s AND s = %s"
    print(conn.execute(query, (2, "b"), binary=True).fetchall())

    at = datetime(2024, 2, 29, 13, 0, 0, 1)
    values = (
        *(True, 2**40, 0.1, float("inf"), Decimal("1E-7"), b"\0\xff", date(2024, 2, 29), time(13, 0, 0, 1), at),
        *(at.replace(tzinfo=timezone(timedelta(hours=2))), timedelta(days=-1, seconds=1), [1, None, 3]),
    )
    formats = ["%t"] * len(values) + ["%b"] * len(values)
    row = conn.execute("SELECT " + ", ".join(formats), values * 2).fetchone()
    print("all values came back" if row == values * 2 else row)
