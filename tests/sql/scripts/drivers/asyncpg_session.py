"""asyncpg against the server that the PG variables name. PostgreSQL passes too."""

import asyncio
import io
import json
import unittest

import asyncpg
from samples import DOCUMENT, SAMPLES


class Session(unittest.IsolatedAsyncioTestCase):
    async def asyncSetUp(self) -> None:
        asyncio.get_running_loop().set_debug(False)
        self.connection = await asyncpg.connect()
        self.addAsyncCleanup(self.connection.close)
        self.execute = self.connection.execute
        await self.execute("drop table if exists items; create table items (id int primary key, name text)")

    async def ids(self) -> list[int]:
        return [row["id"] for row in await self.connection.fetch("select id from items order by id")]

    async def test_types(self) -> None:
        for number, (name, values) in enumerate(SAMPLES.items()):
            with self.subTest(name=name):
                table = f"typed_{number}"
                await self.execute(f"drop table if exists {table}; create table {table} (id int, a {name}, b {name}[])")
                rows = [(index, value, [value, None]) for index, value in enumerate(values)] + [(9, None, [])]
                await self.connection.executemany(f"insert into {table} values ($1, $2, $3)", rows)
                read = await self.connection.fetch(f"select * from {table} order by id")
                self.assertEqual([tuple(row) for row in read], rows)

    async def test_json_and_records(self) -> None:
        for name in ("json", "jsonb"):
            await self.connection.set_type_codec(name, encoder=json.dumps, decoder=json.loads, schema="pg_catalog")
            self.assertEqual(await self.connection.fetchval(f"select $1::{name}", DOCUMENT), DOCUMENT)
        self.assertEqual(await self.connection.fetchval("select row(1, 'a'::text)"), (1, "a"))

    async def test_batches_are_atomic(self) -> None:
        with self.assertRaises(asyncpg.UniqueViolationError) as caught:
            await self.connection.executemany("insert into items values ($1)", [(1,), (2,), (1,)])
        self.assertEqual(caught.exception.constraint_name, "items_pkey")
        self.assertEqual(await self.ids(), [])

    async def test_transactions_and_cursors(self) -> None:
        async with self.connection.transaction(isolation="serializable"):
            self.assertEqual(await self.execute("insert into items select generate_series(1, $1)", 25), "INSERT 0 25")
            with self.assertRaises(asyncpg.UndefinedTableError):
                async with self.connection.transaction():
                    await self.execute("delete from items; table missing")
            query = "select id from items order by id"
            self.assertEqual([row[0] async for row in self.connection.cursor(query, prefetch=7)], list(range(1, 26)))
        self.assertEqual(len(await self.ids()), 25)

    async def test_statements_are_prepared_again_after_a_change(self) -> None:
        self.assertEqual(await self.connection.fetchval("insert into items values (1), (2) returning id"), 1)
        query = "select * from items where id = $1"
        self.assertEqual(tuple(await self.connection.fetchrow(query, 2)), (2, None))
        await self.execute("alter table items add column size int")
        self.assertEqual(tuple(await self.connection.fetchrow(query, 2)), (2, None, None))

    async def test_cancellation(self) -> None:
        with self.assertRaises(asyncio.TimeoutError):
            await self.execute("select pg_sleep(600)", timeout=1)
        self.assertEqual(await self.ids(), [])

    async def test_copy(self) -> None:
        data = b'id,name\n1,"a,""b"""\n2,\n3,""\n'
        status = await self.connection.copy_to_table("items", source=io.BytesIO(data), format="csv", header=True)
        output = io.BytesIO()
        await self.connection.copy_from_query(
            "select * from items order by id", output=output, format="csv", header=True
        )
        self.assertEqual((status, output.getvalue()), ("COPY 3", data))

    async def test_pool_resets_its_connections(self) -> None:
        async with asyncpg.create_pool(min_size=1, max_size=1) as pool:
            await pool.execute("set statement_timeout = '1h'")
            self.assertEqual(await pool.fetchval("show statement_timeout"), "0")


unittest.main()
