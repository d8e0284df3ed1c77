"""Lets 50 users change their rows through a pool of 5 connections. The PG* environment variables name the database."""

from concurrent.futures import ThreadPoolExecutor

from psycopg import Connection
from psycopg_pool import ConnectionPool

USERS = 50
SET = "SELECT set_config('graven.claimed_actor', %s, %s), set_config('graven.reason', %s, %s)"


def discard_all(db: Connection) -> None:
    """Resets a session as PgBouncer does."""
    db.execute("DISCARD ALL")


def change(pool: ConnectionPool, user: int, statement: str, local: bool) -> None:
    with pool.connection() as db, db.transaction():
        left = db.execute("SELECT current_setting('graven.claimed_actor', true)").fetchone()
        assert left in [(None,), ("",)], f"user {user} got a connection of {left}"
        db.execute(SET, [f"user {user}", local, f"{statement.split()[0]} {user}", local])
        db.execute(statement, [user])


def main() -> None:
    local_pool = ConnectionPool(min_size=5)
    reset_pool = ConnectionPool(min_size=5, reset=discard_all, kwargs={"autocommit": True, "prepare_threshold": None})

    def work(user: int) -> None:
        change(local_pool, user, "INSERT INTO visits VALUES (%s, 120)", True)
        change(reset_pool, user, "UPDATE visits SET pulse = 72 WHERE id = %s", False)
        change(local_pool, user, "DELETE FROM visits WHERE id = %s", True)

    with local_pool, reset_pool, ThreadPoolExecutor(USERS) as threads:
        list(threads.map(work, range(USERS)))


main()
