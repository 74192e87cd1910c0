"""Dramatiq, with results, and with more than 2 MB of waiting messages in one hash."""

from concurrent.futures import ThreadPoolExecutor

import dramatiq
from dramatiq.brokers.redis import RedisBroker
from dramatiq.results import Results
from dramatiq.results.backends import RedisBackend
from support import PATIENCE, connect, run, wait_until, worker

JOBS = 2100
TEXT = "x" * 1000

client = connect()
broker = RedisBroker(client=client, heartbeat_timeout=PATIENCE * 1000)
broker.add_middleware(Results(backend=RedisBackend(client=client)))
dramatiq.set_broker(broker)


@dramatiq.actor
def record(number, text):
    assert text == TEXT
    client.rpush("recorded", number)


@dramatiq.actor(store_results=True)
def add(left, right):
    return left + right


@dramatiq.actor(store_results=True, min_backoff=10, max_backoff=10)
def succeed_at_second_attempt():
    attempt = client.incr("attempts")
    if attempt < 2:
        raise dramatiq.Retry()
    return attempt


def main():
    with ThreadPoolExecutor(16) as pool:
        list(pool.map(lambda number: record.send(number, TEXT), range(JOBS)))
    assert client.llen("dramatiq:default") == client.hlen("dramatiq:default.msgs") == JOBS
    with worker("dramatiq", "dramatiq_actors", "--processes=1", "--threads=16"):
        messages = [add.send(1, 2), add.send_with_options(args=(2, 3), delay=100), succeed_at_second_attempt.send()]
        assert [message.get_result(block=True, timeout=PATIENCE * 1000) for message in messages] == [3, 5, 2]
        wait_until(lambda: not client.exists("dramatiq:default.msgs"))
    assert sorted(map(int, client.lrange("recorded", 0, -1))) == list(range(JOBS))


if __name__ == "__main__":
    run(main)
