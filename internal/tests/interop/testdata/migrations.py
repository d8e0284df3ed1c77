"""Prepared statements of asyncpg and psycopg 3, while another connection alters their table."""
import asyncio

import asyncpg
import psycopg

MIGRATIONS = ["ADD COLUMN note text", "ALTER name TYPE varchar(40)", "ALTER cents TYPE bigint"]
admin = psycopg.connect(autocommit=True)
admin.execute("CREATE TABLE payments (id serial PRIMARY KEY, name varchar(10), cents int)")


def start_again():
    admin.execute("ALTER TABLE payments DROP COLUMN note, ALTER name TYPE varchar(10), ALTER cents TYPE int")


async def with_asyncpg():
    conn = await asyncpg.connect()
    insert = "INSERT INTO payments (name, cents) VALUES ($1, $2) RETURNING *"
    await conn.fetchrow(insert, "ann", 1)
    for migration in MIGRATIONS:
        admin.execute("ALTER TABLE payments " + migration)
        row = await conn.fetchrow(insert, "ann", 2)
        assert tuple(row)[1:] == ("ann", 2, None), (migration, row)
    start_again()
    try:
        async with conn.transaction():
            await conn.fetchrow(insert, "ann", 3)
        raise AssertionError("the stale statement has run in a transaction")
    except asyncpg.InvalidCachedStatementError:
        assert len(await conn.fetchrow(insert, "ann", 3)) == 3
    await conn.close()


def with_psycopg():
    conn = psycopg.connect(prepare_threshold=0)

    def insert():
        row = conn.execute("INSERT INTO payments (name, cents) VALUES (%s, %s) RETURNING *", ["bob", 2]).fetchone()
        conn.commit()
        return row

    insert()
    for migration in MIGRATIONS:
        admin.execute("ALTER TABLE payments " + migration)
        try:
            insert()
            raise AssertionError("the stale statement has run after " + migration)
        except psycopg.errors.FeatureNotSupported as e:
            assert e.diag.source_function == "RevalidateCachedQuery", e.diag.source_function
            conn.rollback()
        assert insert()[1:] == ("bob", 2, None), migration


asyncio.run(with_asyncpg())
with_psycopg()
assert admin.execute("SELECT count(*) FROM payments").fetchone() == (9,)
