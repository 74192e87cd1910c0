"""Relays a port to the sockets of an embedded database, and writes its number to the file `port`."""

import asyncio
import contextlib
from pathlib import Path

import photondb

db = photondb.open("recorded")


async def copy(reader, writer):
    with contextlib.closing(writer), contextlib.suppress(ConnectionError):
        while data := await reader.read(65536):
            writer.write(data)


async def relay(client_reader, client_writer):
    reader, writer = await asyncio.open_unix_connection(sock=db.socket())
    await asyncio.gather(copy(client_reader, writer), copy(reader, client_writer))


loop = asyncio.new_event_loop()
server = loop.run_until_complete(asyncio.start_server(relay, "127.0.0.1", 0))
Path("port").write_text(str(server.sockets[0].getsockname()[1]))
loop.run_forever()
