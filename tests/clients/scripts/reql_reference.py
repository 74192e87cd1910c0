"""Runs the examples of the ReQL reference. Prints each difference from the pages, and then the number of examples.

Argument: the file with the examples.
"""
import json
import os
import sys

from rethinkdb import r
from rethinkdb.net import Cursor

# The pages show values as the server sends them.
RAW = {"time_format": "raw", "group_format": "raw", "binary_format": "raw"}
ERROR = "Error: "


def run(source, conn):
    value = eval(source, {"r": r, "conn": conn})
    return value if ".run(" in source else value.run(conn, **RAW)


def canonical(text):
    """JSON in a form in which 1 equals 1.0, and differs from true. None for other text."""
    try:
        return json.dumps(json.loads(text, parse_int=float), sort_keys=True)
    except ValueError:
        return None


def difference(source, comment, conn):
    """Returns what happened if it differs from the comment."""
    try:
        if comment is None:
            eval(source, {"r": r}).build()
            return None
        expected = canonical(comment)
        result = run(source, conn)
        if expected is None and not comment.startswith(ERROR):
            if isinstance(result, Cursor):
                result.close()
            return None
        text = json.dumps(list(result) if isinstance(result, Cursor) else result)
        return None if canonical(text) == expected else text
    except Exception as error:  # noqa: BLE001 - any error is a difference to report
        found = ERROR + getattr(error, "message", repr(error)).split("\n")[0]
        return None if found == comment else found


def create_tables(setup, conn):
    r.db_list().difference(["rethinkdb"]).for_each(lambda name: r.db_drop(name)).run(conn)
    r.db("rethinkdb").table("users").filter(r.row["id"] != "admin").delete().run(conn)
    r.db_create("test").run(conn)
    for example in setup:
        run(example["python"], conn)


def main():
    with open(sys.argv[1], encoding="utf-8") as file:
        listed = json.load(file)
    conn = r.connect("127.0.0.1", int(os.environ["PHOTONDB_PORT"]))
    count, is_fresh = 0, False
    for section in listed["sections"]:
        if not is_fresh:
            create_tables(listed["setup"], conn)
        for example in section["examples"]:
            found = difference(example["python"], example["comment"], conn)
            if found is not None:
                print(f"{example['python']}\n  page:   {example['comment']}\n  driver: {found}")
            count += 1
        is_fresh = not section["writes"]
    print(count)
    conn.close()


main()
