"""Celery, with Redis as its broker and its result backend."""

from celery import Celery, chord
from support import PATIENCE, URL, connect, run, wait_until, worker

app = Celery("celery_tasks", broker=URL, backend=URL)
app.conf.broker_transport_options = {"socket_timeout": PATIENCE}
app.conf.redis_socket_timeout = PATIENCE


@app.task
def add(left, right):
    return left + right


@app.task
def total(numbers):
    return sum(numbers)


@app.task(bind=True)
def succeed_at_third_attempt(task):
    if task.request.retries < 2:
        raise task.retry(countdown=0)
    return task.request.retries


@app.task(throws=(ValueError,))
def fail():
    raise ValueError("out of paper")


def main():
    client = connect()
    early = add.delay(1, 2)
    assert early.state == "PENDING" and client.llen("celery") == 1
    with worker("celery", "--app=celery_tasks", "--quiet", "worker", "--concurrency=2"):
        assert early.get() == 3
        assert add.apply_async((2, 3), countdown=0.2).get() == 5
        assert succeed_at_third_attempt.delay().get() == 2
        assert (add.s(1, 1) | add.s(10))().get() == 12
        assert chord(add.s(number, number) for number in range(10))(total.s()).get() == 90
        failed = fail.delay()
        assert str(failed.get(propagate=False)) == "out of paper" and failed.state == "FAILURE"

        wait_until(lambda: client.hlen("unacked") == 0)
        later = add.apply_async((0, 0), countdown=3000)
        inspector = app.control.inspect(timeout=PATIENCE, limit=1)
        wait_until(lambda: later.id in str(inspector.scheduled()))
        assert client.llen("celery") == 0
    # A worker that shuts down returns the tasks that are not due yet.
    assert later.state == "PENDING" and client.llen("celery") == 1


if __name__ == "__main__":
    run(main)
