"""Runs asyncpg's pool against the database that the PG* environment variables name."""

import asyncio
import json
import unittest
from datetime import UTC, datetime, timedelta
from decimal import Decimal
from ipaddress import ip_address

import asyncpg


class Pool(unittest.IsolatedAsyncioTestCase):
    async def asyncSetUp(self):
        self.pool = await self.enterAsyncContext(asyncpg.create_pool(min_size=2, max_size=4))

    async def test_concurrent_writers(self):
        await self.pool.execute("CREATE TABLE hits (id bigserial PRIMARY KEY, n int, price numeric(6,2))")
        insert = "INSERT INTO hits (n, price) VALUES ($1, $2) RETURNING id"
        ids = await asyncio.gather(*(self.pool.fetchval(insert, i, Decimal(i) / 4) for i in range(20)))
        self.assertEqual(len(set(ids)), 20)
        row = await self.pool.fetchrow("SELECT count(*), sum(price) FROM hits WHERE n = ANY($1)", [1, 2, 99])
        self.assertEqual(tuple(row), (2, Decimal("0.75")))

    async def test_release_resets_the_session(self):
        async with asyncpg.create_pool(min_size=1, max_size=1) as pool:
            async with pool.acquire() as db:
                await db.execute("SET statement_timeout = '7s'; SELECT pg_advisory_lock(7)")
                self.assertFalse(await self.pool.fetchval("SELECT pg_try_advisory_lock(7)"))
            self.assertEqual(await pool.fetchval("SHOW statement_timeout"), "0")
            self.assertTrue(await self.pool.fetchval("SELECT pg_try_advisory_lock(7)"))

    async def test_transactions_and_cursors(self):
        async with self.pool.acquire() as db:
            await db.execute("CREATE TABLE seats (n int PRIMARY KEY)")
            async with db.transaction(isolation="serializable"):
                await db.executemany("INSERT INTO seats VALUES ($1)", [(1,), (2,), (3,)])
                with self.assertRaises(asyncpg.UniqueViolationError):
                    async with db.transaction():
                        await db.execute("INSERT INTO seats VALUES (4), (1)")
                seats = [r["n"] async for r in db.cursor("SELECT n FROM seats ORDER BY n", prefetch=2)]
            self.assertEqual(seats, [1, 2, 3])

    async def test_copy(self):
        await self.pool.execute("CREATE TABLE visits (at timestamptz, stay interval, ip inet)")
        rows = [(datetime(2026, 1, 2, tzinfo=UTC), timedelta(hours=30), ip_address("192.0.2.7"))]
        self.assertEqual(await self.pool.copy_records_to_table("visits", records=rows), "COPY 1")
        self.assertEqual([tuple(r) for r in await self.pool.fetch("SELECT * FROM visits")], rows)

    async def test_type_introspection(self):
        async with self.pool.acquire() as db:
            await db.execute("""
                CREATE SCHEMA books;
                CREATE TYPE books.side AS ENUM ('debit', 'credit');
                CREATE DOMAIN books.code AS varchar(4) NOT NULL;
                CREATE TABLE books.legs (side books.side, sides books.side[], code books.code, doc jsonb)""")
            await db.set_type_codec("jsonb", encoder=json.dumps, decoder=json.loads, schema="pg_catalog")
            row = ("credit", ["debit", "credit"], "EUR", {"a": 1})
            insert = await db.prepare("INSERT INTO books.legs VALUES ($1, $2, $3, $4) RETURNING *")
            self.assertEqual(tuple(await insert.fetchrow(*row)), row)
            self.assertEqual([a.type.name for a in insert.get_attributes()], ["side", "side[]", "varchar", "jsonb"])


if __name__ == "__main__":
    unittest.main()
