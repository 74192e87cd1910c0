"""Writes, reads and follows a feed over connections that stay open while another server becomes the leader.

Prints an object with what was seen. PHASE distinguishes the documents of several runs. The script ends when the
table `control` contains a document with that key.
"""
import json
import os
import threading

from harness import connect, r
from rethinkdb.errors import ReqlOpFailedError, ReqlOpIndeterminateError

PHASE = os.environ["PHASE"]
LAST = PHASE + "-last"
FEED_TIMEOUT = 60

ticks, control = r.table("ticks"), r.table("control")
own = r.row["new_val"]["phase"] == PHASE
conn, feed_conn = connect(), connect()
feed = ticks.changes().filter(own).run(feed_conn)
seen = []


def follow():
    for change in feed:
        seen.append(change["new_val"]["id"])
        if seen[-1] == LAST:
            return


follower = threading.Thread(target=follow, daemon=True)
follower.start()
cursor = r.table("rows").run(conn, max_batch_rows=100)
rows = [cursor.next()]

stored, unknown = [], []
number = 0
while control.get(PHASE).run(conn) is None:
    number += 1
    document = {"id": f"{PHASE}-{number}", "phase": PHASE}
    try:
        assert ticks.insert(document).run(conn)["inserted"] == 1
        stored.append(document["id"])
    except ReqlOpIndeterminateError:
        unknown.append(document["id"])
ticks.insert({"id": LAST, "phase": PHASE}).run(conn)
stored.append(LAST)
follower.join(FEED_TIMEOUT)

lost_rows = None
try:
    rows.extend(cursor)
except ReqlOpFailedError as error:
    lost_rows = error.message
found = list(ticks.filter({"phase": PHASE})["id"].run(conn))
print(json.dumps({
    "stored": stored, "unknown": unknown, "found": found, "seen": seen, "rows": len(rows), "lost_rows": lost_rows,
}))
