"""Runs psycopg 3 against the database that the PG* environment variables name."""

import enum
import unittest
from datetime import UTC, date, datetime, time, timedelta
from decimal import Decimal
from ipaddress import ip_address, ip_network
from uuid import UUID

import psycopg
from psycopg.types import TypeInfo
from psycopg.types.enum import EnumInfo, register_enum
from psycopg.types.json import Jsonb

VALUES = {
    "smallint": -7,
    "bigint": 2**40,
    "numeric(12,4)": Decimal("-1234.5600"),
    "double precision": 0.1,
    "boolean": True,
    "text": "größer 'als'",
    "bytea": b"\x00\xff",
    "uuid": UUID(int=7),
    "date": date(1999, 12, 31),
    "time": time(1, 2, 3, 4),
    "timestamp": datetime(2026, 5, 4, 3, 2, 1, 123456),
    "timestamptz": datetime(2026, 5, 4, 3, 2, 1, tzinfo=UTC),
    "interval": timedelta(days=3, seconds=5),
    "inet": ip_address("192.0.2.1"),
    "cidr": ip_network("2001:db8::/32"),
    "integer[]": [1, None, 3],
    "text[]": ["a,b", ""],
}


class Side(enum.Enum):
    debit = 1
    credit = 2


class Psycopg(unittest.TestCase):
    def setUp(self):
        self.db = self.enterContext(psycopg.connect(autocommit=True))

    def one(self, query, *args, **options):
        return self.db.execute(query, args or None, **options).fetchone()

    def test_text_and_binary(self):
        columns = ", ".join(f"c{i} {name}" for i, name in enumerate(VALUES))
        self.db.execute(f"CREATE TABLE kinds ({columns}, doc jsonb)")
        want = (*VALUES.values(), {"a": [1, None]})
        for mark in "%t", "%b", "%s":
            marks = ", ".join([mark] * len(want))
            self.db.execute(f"INSERT INTO kinds VALUES ({marks})", [*VALUES.values(), Jsonb(want[-1])])
        for binary in False, True:
            self.assertEqual(self.db.execute("SELECT * FROM kinds", binary=binary).fetchall(), [want] * 3)
        price = self.db.execute("SELECT c2 FROM kinds").description[0]
        self.assertEqual((price.type_code, price.precision, price.scale), (1700, 12, 4))

    def test_time_zone(self):
        self.db.execute("SET TIME ZONE 'Asia/Tokyo'")
        for binary in False, True:
            (at,) = self.one("SELECT '2026-01-01 09:00'::timestamptz", binary=binary)
            self.assertEqual((at, at.utcoffset()), (datetime(2026, 1, 1, tzinfo=UTC), timedelta(hours=9)))

    def test_transactions(self):
        self.db.execute("CREATE TABLE seats (n int PRIMARY KEY)")
        with self.db.transaction():
            self.db.execute("INSERT INTO seats VALUES (1)")
            with self.assertRaises(psycopg.errors.UniqueViolation) as caught, self.db.transaction():
                self.db.execute("INSERT INTO seats VALUES (2), (1)")
            with self.db.transaction():
                self.db.execute("INSERT INTO seats VALUES (3)")
                raise psycopg.Rollback
            self.db.execute("INSERT INTO seats VALUES (4)")
        self.assertEqual(caught.exception.diag.constraint_name, "seats_pkey")
        self.assertEqual(self.one("SELECT array_agg(n ORDER BY n) FROM seats"), ([1, 4],))

    def test_pipeline_and_prepared_statements(self):
        self.db.execute("CREATE TABLE jobs (id serial PRIMARY KEY, n int CHECK (n >= 0))")
        with self.db.pipeline():
            self.db.cursor().executemany("INSERT INTO jobs (n) VALUES (%s)", [(i,) for i in range(20)])
            total = self.db.execute("SELECT sum(n) FROM jobs")
        self.assertEqual(total.fetchone(), (190,))
        with self.assertRaises(psycopg.errors.CheckViolation), self.db.pipeline():
            for n in 5, -1, 6:
                self.db.execute("INSERT INTO jobs (n) VALUES (%s)", [n])
        for i in range(8):  # psycopg prepares a statement on its sixth run.
            self.assertEqual(self.one("SELECT count(*) FROM jobs WHERE n >= %s", i), (20 - i,))

    def test_copy(self):
        self.db.execute("CREATE TABLE lines (id int, note text)")
        rows = [(1, "tab\there"), (2, None)]
        for options in "", "(FORMAT binary)":
            with self.db.cursor().copy(f"COPY lines FROM STDIN {options}") as copy:
                copy.set_types(["int4", "text"])
                for row in rows:
                    copy.write_row(row)
            with self.db.cursor().copy(f"COPY (SELECT * FROM lines ORDER BY id) TO STDOUT {options}") as copy:
                copy.set_types(["int4", "text"])
                self.assertEqual(list(copy.rows()), rows)
            self.db.execute("TRUNCATE lines")

    def test_server_cursors(self):
        with self.db.transaction(), self.db.cursor("numbers") as c:
            c.execute("SELECT n FROM generate_series(1, %s::int) AS n", [250])
            self.assertEqual(c.fetchmany(2), [(1,), (2,)])
            c.scroll(8)
            self.assertEqual(sum(n for (n,) in c), sum(range(11, 251)))
        with self.db.cursor("held", withhold=True) as c:
            c.execute("SELECT n FROM generate_series(1, 3) AS n")
            self.assertEqual(c.fetchall(), [(1,), (2,), (3,)])

    def test_type_info(self):
        info = TypeInfo.fetch(self.db, "numeric")
        self.assertEqual((info.name, info.oid, info.array_oid), ("numeric", 1700, 1231))
        self.assertEqual(TypeInfo.fetch(self.db, "varchar").regtype, "character varying")
        self.assertIsNone(TypeInfo.fetch(self.db, "nothing"))
        self.assertEqual(self.one("SELECT oid FROM pg_type WHERE oid = %s::regtype", "numeric"), (1700,))

    def test_enum_and_domain(self):
        self.db.execute("CREATE TYPE side AS ENUM ('debit', 'credit')")
        self.db.execute("CREATE DOMAIN cents AS bigint CHECK (VALUE > 0)")
        self.db.execute("CREATE TABLE legs (side side, sides side[], amount cents)")
        info = EnumInfo.fetch(self.db, "side")
        self.assertEqual(info.labels, ["debit", "credit"])
        register_enum(info, self.db, Side)
        row = (Side.credit, [Side.debit], 5)
        self.db.execute("INSERT INTO legs VALUES (%s, %s, %s)", row)
        for binary in False, True:
            self.assertEqual(self.one("SELECT * FROM legs WHERE side > %s", Side.debit, binary=binary), row)
        with self.assertRaises(psycopg.errors.CheckViolation):
            self.db.execute("INSERT INTO legs (amount) VALUES (%s)", [0])


if __name__ == "__main__":
    unittest.main()
