"""A session of `photondb repl` on a terminal, and other commands that ask the user."""
import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../e2e/scripts"))
from harness import PORT, check, connect, finish, r
from terminal import Terminal

FOLDER = os.environ["WORK_FOLDER"]
HISTORY = os.path.join(FOLDER, "history")
BINARY = os.environ["PHOTONDB_BINARY"]


def start(*arguments):
    command = [BINARY, *arguments, "-c", f"127.0.0.1:{PORT}"]
    return Terminal(command, dict(os.environ, TERM="xterm", PHOTONDB_HISTORY_FILE=HISTORY))


def sees(name, terminal, text):
    check(name, text in terminal.wait_for(text), True)


def queries(conn):
    repl = start("repl")
    repl.wait_for_prompt("test> ")
    repl.type("r.table('people').get(1)\r")
    sees("one document is shown as JSON", repl, '"name": "Ann"')
    repl.wait_for_prompt("test> ")
    repl.type("r.table('people').orderBy('id')\r")
    sees("many are a table", repl, "│  2 ┆ Bob")
    repl.wait_for_prompt("test> ")
    repl.type("r.table('people').filter({\r")
    repl.wait_for("....> ")
    repl.type("name: 'Bob'}).count()\r")
    sees("a query goes on until its brackets close", repl, "\n1\r\n")
    repl.wait_for_prompt("test> ")
    repl.type("r.expr({a: 1})('b').add(1)\r")
    sees("a mistake is pointed at", repl, "1:15: No attribute `b` in object")
    sees("by marks below the query", repl, "^^^")
    repl.wait_for_prompt("test> ")
    return repl


def enter(repl, text):
    """Types an input, and returns everything that is shown up to the prompt after its last query."""
    repl.type(text + "\r")
    repl.wait_for(" s\r\n")
    repl.wait_for_prompt("test> ")
    return repl.text()


def single_values(repl):
    for query in ["r.table('people').count()", "r.now()", "r.table('people').get(1)", "r.table('people').get(9)",
                  "r.table('people').nth(0)", "r.expr([])", ".explain r.table('people')"]:
        check(f"{query} is a value", "No rows." in enter(repl, query), False)
    check("an empty sequence is not", "No rows." in enter(repl, "r.table('people').filter(false)"), True)


def blocks(repl):
    block = "r.table('people')\r  .filter({id: 2})\r\r  // Bob\r  .count().add(40)"
    check("the terminal is asked to mark pasted text", b"\x1b[?2004h" in repl.shown, True)
    for name, text in [("a pasted block", f"\x1b[200~{block}\r\x1b[201~"), ("an unmarked one", block)]:
        shown = enter(repl, text)
        check(f"{name} is one query", ("\n41\r\n" in shown, "Ann" in shown), (True, False))
    repl.type("\x1b[200~const n = 5\rr.expr(n).mul(3); r.expr(n)\r  .mul(5)\r.tables\x1b[201~\r")
    shown = repl.wait_for("people")
    check("a block can have several", "\n15\r\n" in shown and "\n25\r\n" in shown, True)
    repl.wait_for_prompt("test> ")
    repl.type("r.expr(n).\r")
    repl.wait_for("....> ")
    check("variables stay, and a dot continues a line", "\n35\r\n" in enter(repl, "mul(7)"), True)
    repl.type(".count()\r")
    sees("a method alone is explained", repl, "this line continues a query")
    repl.wait_for_prompt("test> ")


def secrets(repl):
    enter(repl, "r.db('rethinkdb').table('users').insert({id: 'bob', password: 'hunter2'})")
    # The repeated insert is refused, which does not end a session at a terminal.
    repl.type("\x1b[A\r")
    check("the session remembers a secret", "hunter2" in repl.wait_for("has refused a document"), True)
    repl.wait_for_prompt("test> ")
    for text, error in [("r.table('users').update({p: 'hunter2'} r)", "Expected"), ("hunter2", "is unknown"),
                        (".connect bob hunter2", "no command")]:
        repl.type(text + "\r")
        repl.wait_for(error)
        repl.wait_for_prompt("test> ")


def pages(repl):
    shown = enter(repl, "r.range(60).map(n => ({n: r.expr('row').add(n.coerceTo('string'))}))")
    check("a long result stops after a page", "`.next`" in shown and "row59" not in shown, True)
    while "row59" not in shown:
        repl.type(".next\r")
        shown += repl.wait_for("row")
        repl.wait_for_prompt("test> ")
        shown += repl.text()
    check("the next pages have the rest", [n for n in range(60) if f"row{n} " not in shown], [])
    enter(repl, "r.range()")
    check("another query ends an unfinished one", "\n42\r\n" in enter(repl, "r.expr(40).add(2)"), True)


def deletions(repl):
    repl.type("r.table('people').delete()\r")
    sees("the deletion of a whole table needs consent", repl, "Really delete all documents of a table?")
    repl.type("n\r")
    repl.wait_for("nothing was changed")
    repl.wait_for_prompt("test> ")
    check("and does not happen without it", "\n2\r\n" in enter(repl, "r.table('people').count()"), True)


def commands(repl):
    repl.type(".tables\r")
    sees("tables are listed", repl, "people")
    repl.wait_for_prompt("test> ")
    repl.type(".use shop\r")
    repl.wait_for_prompt("shop> ")
    repl.type(".tables\r")
    sees("of the database in use", repl, "orders")
    repl.wait_for_prompt("shop> ")
    repl.type(".use nothing\r")
    sees("which must be there", repl, "there is no database `nothing`")
    repl.wait_for_prompt("shop> ")
    repl.type(".use test\r")
    repl.wait_for_prompt("test> ")
    repl.type(".explain r.table('people').filter({name: 'Bob'})\r")
    sees("a plan", repl, "Table test.people: reads every row")
    repl.wait_for_prompt("test> ")
    repl.type(".profile r.table('people').count()\r")
    sees("a profile", repl, '"description"')
    repl.wait_for_prompt("test> ")
    repl.type(".output ndjson\r")
    repl.wait_for_prompt("test> ")
    repl.type("r.range(2)\r")
    sees("another format", repl, "\n0\r\n1\r\n")
    repl.wait_for_prompt("test> ")


def completion(repl):
    for begun, whole in [("r.tableCr", "r.tableCreate"), ("r.table('peo", "r.table('people"),
                         ("r.db('sho", "r.db('shop"), ("r.table('people')('nam", "('name")]:
        repl.type(begun + "\t")
        sees(f"Tab completes {begun}", repl, whole)
        repl.type("\x03")
        repl.wait_for_prompt("test> ")


def feeds(repl, conn):
    repl.type("r.table('people').changes()\r")
    repl.wait_for("\r\n")
    # The feed may start a little later than the line was typed.
    number, seen = 100, False
    while number < 160 and not seen:
        r.table("people").insert({"id": number}).run(conn)
        seen = repl.comes('"new_val":{"id":', seconds=1)
        number += 1
    check("changes are shown as they come", seen, True)
    repl.interrupt()
    sees("Ctrl-C ends a feed", repl, "interrupted")
    repl.wait_for_prompt("test> ")
    repl.type("r.range(1e12).filter(false)\r")
    repl.wait_for("\r\n")
    repl.interrupt()
    sees("and a query", repl, "interrupted")
    repl.wait_for_prompt("test> ")
    repl.type("r.expr(20).add(2)\r")
    sees("the session goes on", repl, "22")
    repl.wait_for_prompt("test> ")


def end(repl):
    repl.type(".quit\r")
    check("the session ends well", repl.exit_code(), 0)
    with open(HISTORY, encoding="utf-8") as file:
        history = file.read()
    check("what was typed is kept", "r.expr(20).add(2)" in history, True)
    check("without secrets", "hunter2" in history, False)
    check("for its owner alone", os.stat(HISTORY).st_mode & 0o077, 0)
    repl = start("repl")
    repl.wait_for_prompt("test> ")
    repl.type("\x04")
    check("Ctrl-D ends a session", repl.exit_code(), 0)
    repl = start("repl")
    repl.wait_for_prompt("test> ")
    check("a later session has the history", "\n22\r\n" in enter(repl, "\x1b[A\x1b[A"), True)
    repl.type("r.expr(6).mul(7)\r\x04")
    check("a line right before Ctrl-D runs", (repl.exit_code(), "\n42\r\n" in repl.text()), (0, True))


def questions(conn):
    drop = start("table", "drop", "test.people")
    drop.wait_for("Really drop table test.people with ")
    drop.type("n\r")
    check("no is no", drop.exit_code(), 1)
    check("and nothing is dropped", "people" in r.table_list().run(conn), True)
    create = start("user", "create", "ann")
    create.wait_for("New password of user \"ann\": ")
    create.type_hidden("secret\r")
    create.wait_for("Repeat the password: ")
    create.type_hidden("secret\r")
    check("a password is asked for twice", create.exit_code(), 0)
    check("and not shown", b"secret" in create.shown, False)
    connect(user="ann", password="secret").close()
    ask = start("db", "list", "--user", "ann", "-p")
    ask.wait_for("Password of user \"ann\": ")
    ask.type("secret\r")
    check("and for a session, too", ask.exit_code(), 0)
    drop = start("table", "drop", "test.people")
    drop.wait_for("[y/N] ")
    drop.type("y\r")
    check("yes is yes", drop.exit_code(), 0)
    check("and the table is gone", r.table_list().run(conn), [])


def main():
    conn = connect()
    r.table_create("people").run(conn)
    r.table("people").insert([{"id": 1, "name": "Ann"}, {"id": 2, "name": "Bob"}]).run(conn)
    r.db_create("shop").run(conn)
    r.db("shop").table_create("orders").run(conn)
    repl = queries(conn)
    single_values(repl)
    blocks(repl)
    secrets(repl)
    pages(repl)
    deletions(repl)
    commands(repl)
    completion(repl)
    feeds(repl, conn)
    end(repl)
    questions(conn)
    finish()


if __name__ == "__main__":
    main()
