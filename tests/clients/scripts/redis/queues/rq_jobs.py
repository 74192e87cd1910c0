"""RQ, which keeps the results of jobs in streams."""

from rq import Queue, Retry, Worker
from rq.results import Result
from support import PATIENCE, URL, connect, run, wait_until, worker


def main():
    client = connect()
    queue = Queue(connection=client)
    first = queue.enqueue("operator.add", 1, 2)
    dependent = queue.enqueue("operator.mul", 3, 4, depends_on=first)
    assert queue.job_ids == [first.id] and dependent.is_deferred
    # After its last job the worker signs off, but its thread for pub/sub may sleep for another minute.
    options = ["--quiet", "--name=printer", "--max-jobs=5", f"--url={URL}?socket_timeout={PATIENCE * 2}"]
    with worker("rq.cli", "worker", *options, shut_down=False):
        assert first.latest_result(timeout=PATIENCE).return_value == 3
        assert dependent.latest_result(timeout=PATIENCE).return_value == 12
        [printer] = Worker.all(queue=queue)
        assert printer.name == "printer" and printer.ip_address.startswith("127.0.0.1:")

        failing = queue.enqueue("operator.truediv", 1, 0, retry=Retry(max=1))
        wait_until(lambda: failing.is_failed and failing.latest_result())
        result = failing.latest_result()
        assert result.type == Result.Type.FAILED and "ZeroDivisionError" in result.exc_string
        assert queue.failed_job_registry.get_job_ids() == [failing.id]

        failing.refresh()
        assert (failing.retries_left, failing.args) == (0, (1, 0))
        failing.args = (1, 2)
        failing.save()
        failing.requeue()
        wait_until(lambda: failing.is_finished)
        assert failing.return_value() == 0.5
        assert [result.type for result in failing.results()[:2]] == [Result.Type.SUCCESSFUL, Result.Type.FAILED]
        wait_until(lambda: Worker.count(connection=client) == 0)
    assert set(queue.finished_job_registry.get_job_ids()) == {first.id, dependent.id, failing.id}
    assert queue.count == queue.failed_job_registry.count == 0


if __name__ == "__main__":
    run(main)
