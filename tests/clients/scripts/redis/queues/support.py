"""What the Python applications share. They use the port in RESP_PORT, and delete all its keys first."""

import os
import signal
import subprocess
import sys
import time
from contextlib import contextmanager, suppress
from pathlib import Path

import redis

# In seconds. It is less than the test's limit, so that a script that hangs still ends its workers.
PATIENCE = 300
URL = f"redis://127.0.0.1:{os.environ['RESP_PORT']}"

# These variables could lead an application to another server.
for variable in list(os.environ):
    if variable.startswith(("CELERY_", "RQ_")):
        del os.environ[variable]


def connect():
    return redis.Redis.from_url(URL, socket_timeout=PATIENCE)


def wait_until(condition):
    while not condition():
        time.sleep(0.1)


@contextmanager
def worker(*arguments, shut_down=True):
    """Runs a module as a program. Afterwards it must shut down cleanly if asked to, and is killed otherwise."""
    command = [sys.executable, "-m", *arguments]
    process = subprocess.Popen(command, cwd=Path(__file__).parent, stdout=sys.stderr, start_new_session=True)
    try:
        yield
        if shut_down:
            assert process.poll() is None, "the worker has ended early"
            process.terminate()
            assert process.wait() == 0, f"the worker has ended with {process.returncode}"
    finally:
        with suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)
        process.wait()


def interrupt(number, _frame):
    # Libraries do not catch this exception, and its traceback shows what the script waited for.
    raise KeyboardInterrupt(signal.strsignal(number))


def run(main):
    signal.signal(signal.SIGTERM, interrupt)
    signal.signal(signal.SIGALRM, interrupt)
    signal.alarm(PATIENCE)
    connect().flushall()
    main()
    print("passed")
