"""The usual layer of Django Channels, with the chat room of its tutorial."""

import asyncio

from asgiref.testing import ApplicationCommunicator
from channels.generic.websocket import AsyncWebsocketConsumer
from channels.layers import get_channel_layer
from django.conf import settings
from support import PATIENCE, URL, connect, run

# With a timeout, redis-py on Python 3.11 can miss that a consumer is cancelled.
LAYER = {
    "BACKEND": "channels_redis.core.RedisChannelLayer",
    "CONFIG": {"hosts": [{"address": URL, "socket_timeout": None}], "expiry": PATIENCE},
}
# Two layers share nothing but Redis, like two web servers.
settings.configure(CHANNEL_LAYERS={"first": LAYER, "second": LAYER})


class Chat(AsyncWebsocketConsumer):
    groups = ("lobby",)

    def __init__(self, layer):
        super().__init__()
        self.channel_layer_alias = layer

    async def receive(self, text_data):
        await self.channel_layer.group_send("lobby", {"type": "chat.message", "text": text_data})

    async def chat_message(self, event):
        await self.send(event["text"])


async def join(layer):
    visitor = ApplicationCommunicator(Chat.as_asgi(layer=layer), {"type": "websocket"})
    await visitor.send_input({"type": "websocket.connect"})
    assert (await visitor.receive_output(PATIENCE))["type"] == "websocket.accept"
    return visitor


async def main():
    visitors = [await join("first"), await join("second")]
    while visitors:
        assert connect().zcard("asgi:group:lobby") == len(visitors)
        texts = [f"message {number} to {len(visitors)}" for number in range(5)]
        for text in texts:
            await visitors[0].send_input({"type": "websocket.receive", "text": text})
        for visitor in visitors:
            assert [(await visitor.receive_output(PATIENCE))["text"] for _ in texts] == texts
        leaving = visitors.pop()
        await leaving.send_input({"type": "websocket.disconnect", "code": 1000})
        await leaving.wait(PATIENCE)
    assert not connect().exists("asgi:group:lobby")

    first, second = get_channel_layer("first"), get_channel_layer("second")
    message = {"type": "resize", "image": b"\xff\0"}
    received, _ = await asyncio.gather(second.receive("thumbnails"), first.send("thumbnails", message))
    assert received == message
    await second.flush()
    await first.flush()
    assert connect().keys("asgi*") == []


if __name__ == "__main__":
    run(lambda: asyncio.run(main()))
