"""While a hard write waits for the disk, no protocol reveals it, and reads that have not seen it go on.

    pending_writes.py
"""

import concurrent.futures
import contextlib
import os
import subprocess
import time
from pathlib import Path

from clients import PATIENCE_S, PROTOCOLS, Driver, Postgres, Refused
from installation import Installation, wait_until

# A read that does not wait answers sooner. On a slow machine, the test only becomes less strict.
SILENCE_S = 0.25
THREADS = concurrent.futures.ThreadPoolExecutor(200)
PAYMENTS = "r.table('payments')"
PENDING = f"{PAYMENTS}.get(1).update({{'cents': r.row['cents'] + 1}})"


@contextlib.contextmanager
def pending(write):
    """Runs a write up to its sync."""
    Path("stalled").unlink(missing_ok=True)
    Path("stall").touch()
    try:
        writing = THREADS.submit(write)
        wait_until("the sync", lambda: Path("stalled").exists() or writing.done())
        assert not writing.done(), writing.result()
        yield
    finally:
        Path("stall").unlink()
    writing.result(PATIENCE_S)


def start_held(reads):
    """Starts reads, none of which may answer."""
    started = {name: THREADS.submit(read) for name, read in reads.items()}
    time.sleep(SILENCE_S)
    answered = {name: reading.exception() or reading.result() for name, reading in started.items() if reading.done()}
    assert not answered, f"answered before the sync: {answered}"
    return started


def each_protocol_waits(site, protocol):
    is_shared = protocol.language.database == "test"
    writer = site.driver if is_shared else site.connect(protocol, site.admin_key)
    reads = {"read": site.connect(protocol, site.admin_key).read}
    reads["read"]()
    if protocol.can_follow:
        feed = site.connect(protocol, site.admin_key)
        feed.follow()
        reads["feed"] = feed.wait_for_change

    text = site.name()
    with pending(lambda: writer.write(text)):
        started = start_held(reads)
    for name, reading in started.items():
        assert text in reading.result(PATIENCE_S), name


def request(site, protocol, text):
    client = site.connect(protocol, site.admin)

    def run():
        try:
            return client.run(text)
        except Refused as error:
            return str(error)

    return run


def create_payments(site):
    site.connect(Postgres, site.admin).run("""
        CREATE TABLE payments (id int PRIMARY KEY, payer text, cents int);
        CREATE INDEX payer ON payments (payer);
        INSERT INTO payments VALUES (1, 'ann', 0), (2, 'bob', 0), (3, 'cy', 0)""")


def each_way_to_a_row_waits(site):
    queries = [
        f"{PAYMENTS}.get(1)",
        f"{PAYMENTS}.get_all(1, 2)",
        f"{PAYMENTS}.get_all('ann', index='payer')",
        f"{PAYMENTS}.order_by(index='payer').limit(1)",
        f"{PAYMENTS}.between(0, 2)",
        f"{PAYMENTS}.filter({{'cents': 0}}).count()",
        f"{PAYMENTS}.sum('cents')",
        f"r.expr([{{'id': 1}}]).eq_join('id', {PAYMENTS})",
        f"r.error({PAYMENTS}.get(1)['cents'].coerce_to('string'))",
        f"{PAYMENTS}.get(1).update({{'payer': 'ann'}})",
        f"{PAYMENTS}.insert({{'id': 1}})",
    ]
    statements = [
        "SELECT * FROM payments WHERE id = 1",
        "SELECT * FROM payments WHERE payer = 'ann'",
        "SELECT payer, sum(cents) FROM payments GROUP BY payer",
        "SELECT * FROM payments a JOIN payments b USING (id)",
        "BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT * FROM payments WHERE id = 1",
        "INSERT INTO payments VALUES (1)",
    ]
    reads = {query: request(site, Driver, query) for query in queries}
    reads |= {statement: request(site, Postgres, statement) for statement in statements}

    with pending(lambda: site.run(PENDING)):
        started = start_held(reads)
    assert "'cents': 1" in started[queries[0]].result(PATIENCE_S)
    concurrent.futures.wait(started.values(), PATIENCE_S)


def other_reads_go_on(site):
    reql = site.connect(Driver, site.admin)
    sql = site.connect(Postgres, site.admin)
    cents = reql.send(f"{PAYMENTS}.get(1)['cents']")

    def answer(client, text):
        return THREADS.submit(client.send, text).result(PATIENCE_S)

    with pending(lambda: site.run(PENDING)):
        assert answer(reql, f"{PAYMENTS}.get(2)['payer']") == "bob"
        assert answer(reql, f"{PAYMENTS}.between(2, 9)['id']") == [2, 3]
        assert answer(reql, f"{PAYMENTS}.get_all('bob', index='payer')['id']") == [2]
        assert answer(reql, "r.table('notes').count()") > 0
        assert answer(reql, "r.table('payments', read_mode='outdated').get(1)['cents']") == cents + 1
        assert answer(sql, "SELECT payer FROM payments WHERE id = 2") == [("bob",)]

        # A soft write promises nothing about a power failure.
        answer(reql, f"{PAYMENTS}.get(3).update({{'cents': 7}}, durability='soft')")
        assert answer(reql, f"{PAYMENTS}.get(3)['cents']") == 7

        answer(sql, "SET photondb.read_mode = 'outdated'")
        assert answer(sql, "SELECT cents FROM payments WHERE id = 1") == [(cents + 1,)]


def waiting_reads_hold_no_thread(site):
    reads = {("reql", n): request(site, Driver, f"{PAYMENTS}.map(row => row['cents']).sum()") for n in range(20)}
    reads |= {("sql", n): request(site, Postgres, "SELECT sum(cents) FROM payments") for n in range(20)}
    tasks = Path(f"/proc/{site.servers[0].pid}/task")

    with pending(lambda: site.run(PENDING)):
        before = len(list(tasks.iterdir()))
        started = []
        for read in reads.values():
            # One after the other, so that a free thread can be used again.
            started.append(THREADS.submit(read))
            time.sleep(0.03)
        assert len(list(tasks.iterdir())) - before < len(reads) / 2
    concurrent.futures.wait(started, PATIENCE_S)


def definitions_wait(site):
    truncate = request(site, Postgres, "TRUNCATE payments")
    reads = {"rows": request(site, Driver, f"{PAYMENTS}.count()")}
    with pending(truncate):
        started = start_held(reads)
    assert started["rows"].result(PATIENCE_S) == "0"

    reads = {"tables": request(site, Driver, "r.table_list()")}
    with pending(lambda: site.run("r.table_create('invoices')")):
        started = start_held(reads)
    assert "invoices" in started["tables"].result(PATIENCE_S)


def main():
    source = Path(__file__).with_name("stalled_sync.c")
    subprocess.run(["cc", "-shared", "-fPIC", source, "-o", "stalled_sync.so", "-ldl"], check=True)
    os.environ["LD_PRELOAD"] = str(Path("stalled_sync.so").resolve())

    with contextlib.ExitStack() as cleanup:
        site = Installation(cleanup, [])
        for protocol in PROTOCOLS:
            print(protocol.__name__, flush=True)
            each_protocol_waits(site, protocol)
            site.close_clients()

        create_payments(site)
        for check in [each_way_to_a_row_waits, other_reads_go_on, waiting_reads_hold_no_thread, definitions_wait]:
            print(check.__name__, flush=True)
            check(site)
            site.close_clients()


if __name__ == "__main__":
    main()
