"""Dialogues that drivers rarely hold, with a server that needs no password. PostgreSQL passes the class Dialogues too."""

import os
import random
import socket
import struct
import unittest


def message(tag: str, *parts: str | bytes) -> bytes:
    body = b"".join(part.encode() + b"\0" if isinstance(part, str) else part for part in parts)
    return tag.encode() + struct.pack("!I", len(body) + 4) + body


def startup(*pairs: str, version: int = 3 << 16) -> bytes:
    user, database = os.environ["PGUSER"], os.environ["PGDATABASE"]
    return message("", struct.pack("!I", version), "user", user, "database", database, *pairs, "")


def query(text: str) -> bytes:
    return message("Q", text)


def parse(text: str, name: str = "") -> bytes:
    return message("P", name, text, b"\0\0")


def bind(*values: bytes, portal: str = "", statement: str = "", form: int = 0) -> bytes:
    encoded = (struct.pack("!I", len(value)) + value for value in values)
    return message("B", portal, statement, struct.pack("!3H", 1, form, len(values)), *encoded, b"\0\0")


def execute(portal: str = "", rows: int = 0) -> bytes:
    return message("E", portal, struct.pack("!I", rows))


def run(text: str) -> bytes:
    return parse(text) + bind() + execute()


SYNC = message("S")


class Client(unittest.TestCase):
    def setUp(self) -> None:
        self.log_in()
        self.ask(query("create table if not exists notes (id int primary key); delete from notes"))

    def connect(self) -> None:
        self.socket = self.enterContext(socket.create_connection((os.environ["PGHOST"], int(os.environ["PGPORT"])), 60))
        self.input = self.enterContext(self.socket.makefile("rb"))

    def log_in(self) -> None:
        self.connect()
        self.check(startup(), "R K Z:I")

    def ask(self, request: bytes, last: str = "Z") -> str:
        """The types of the replies, with tags, states and first values. Settings are left out."""
        self.socket.sendall(request)
        replies = []
        while header := self.input.read(5):
            tag, body = chr(header[0]), self.input.read(int.from_bytes(header[1:]) - 4)
            if tag == "E":
                self.fields = {chr(field[0]): field[1:].decode() for field in body.split(b"\0") if field}
                replies.append("E:" + self.fields["C"])
            elif tag in "CDZ":
                replies.append(tag + ":" + body[6 if tag == "D" else 0 :].rstrip(b"\0").decode(errors="replace"))
            elif tag != "S":
                replies.append(tag)
            if tag == last:
                return " ".join(replies)
        return " ".join([*replies, "closed"])

    def check(self, request: bytes, expected: str, last: str = "Z") -> None:
        self.assertEqual(self.ask(request, last), expected)


class Dialogues(Client):
    def test_versions(self) -> None:
        self.connect()
        self.check(startup("_pq_.later", "1", version=3 << 16 | 2), "v R K Z:I")
        self.connect()
        self.check(startup(version=4 << 16), "E:0A000 closed")

    def test_empty_statements(self) -> None:
        self.check(query(" ; -- nothing"), "I Z:I")
        self.check(parse("", "e") + message("D", "Se") + bind(statement="e") + execute() + SYNC, "1 t n 2 I Z:I")

    def test_names(self) -> None:
        self.check(parse("select 1", "a") * 2 + SYNC, "1 E:42P05 Z:I")
        self.check(bind(portal="p", statement="a") * 2 + SYNC, "2 E:42P03 Z:I")
        self.check(query("execute a; deallocate a"), "T D:1 C:SELECT 1 C:DEALLOCATE Z:I")
        self.check(message("C", "Sa") + message("C", "Pp") + bind(statement="a") + SYNC, "3 3 E:26000 Z:I")
        self.check(parse("select 1; select 2") + SYNC, "E:42601 Z:I")

    def test_portals_last_as_long_as_their_transaction(self) -> None:
        opening = parse("select generate_series(1, 3)") + bind(portal="p") + execute("p", 2) + SYNC
        self.check(opening, "1 2 D:1 D:2 s Z:I")
        self.check(execute("p") + SYNC, "E:34000 Z:I")
        self.check(run("begin") + opening, "1 2 C:BEGIN 1 2 D:1 D:2 s Z:T")
        self.check(execute("p", 2) * 2 + SYNC, "D:3 C:SELECT 1 C:SELECT 0 Z:T")
        self.check(query("commit; begin"), "C:COMMIT C:BEGIN Z:T")
        self.check(execute("p") + SYNC, "E:34000 Z:E")

    def test_an_error_undoes_and_skips_up_to_sync(self) -> None:
        self.check(run("insert into notes values (1)") + message("H"), "1 2 C:INSERT 0 1", "C")
        self.check(execute() + run("insert into notes values (2)") + query("select 1") + SYNC, "E:55000 Z:I")
        self.check(query("select * from notes"), "T C:SELECT 0 Z:I")

    def test_parameters(self) -> None:
        self.check(parse("select $1::int") + bind(b"\0\0\0\7", form=1) + execute() + SYNC, "1 2 D:7 C:SELECT 1 Z:I")
        cases = [(bind(), "08P01"), (bind(b"1", form=2), "22023"), (bind(b"\xff"), "22021"), (bind(b"1\0"), "22021")]
        for request, state in [*cases, (bind(b"12345", form=1), "22P03")]:
            self.check(request + SYNC, f"E:{state} Z:I")

    def test_malformed_messages(self) -> None:
        self.check(message("Q", b"select '\xe9'\0"), "E:22021 Z:I")
        self.check(message("Q", b"select 1"), "E:08P01 Z:I")
        for request in [message("P", "", ""), message("E", "", b"12345"), message("D", "X"), message("C")]:
            self.check(request + SYNC, "E:08P01 Z:I")
        self.check(message("!"), "E:08P01 closed")

    def test_copy(self) -> None:
        self.check(run("copy notes from stdin") + SYNC, "1 2 G", "G")
        self.check(message("d", b"1\r") + message("d", b"\n2") + message("c") + SYNC, "C:COPY 2 Z:I")
        self.check(query("copy notes from stdin") + message("d", b"3\nx\n") * 2 + message("c"), "G E:22P02 Z:I")
        self.assertEqual(self.fields["W"], 'COPY notes, line 2, column id: "x"')
        self.check(query("copy notes from stdin") + message("d", b"3\n") + message("f", "no"), "G E:57014 Z:I")
        self.check(query("copy notes to stdout; select 1"), "H d d c C:COPY 2 T D:1 C:SELECT 1 Z:I")

    def test_idle_transaction(self) -> None:
        self.check(query("set idle_in_transaction_session_timeout = 20; begin"), "C:SET C:BEGIN Z:T")
        self.check(b"", "E:25P03 closed")


class Limits(Client):
    def test_encryption_is_declined_without_a_certificate(self) -> None:
        self.connect()
        for code in (5680, 5679):
            self.socket.sendall(message("", struct.pack("!2H", 1234, code)))
            self.assertEqual(self.input.read(1), b"N")
        self.check(startup(), "R K Z:I")

    def test_sizes(self) -> None:
        portals = b"".join(bind(portal=str(number)) for number in range(300))
        self.check(parse("select 1") + portals + SYNC, "1 " + "2 " * 256 + "E:54000 Z:I")
        self.check(query(f"set app.large = '{'x' * 300_000}'"), "E:54000 Z:I")
        self.check(b"Q\x7f\0\0\0", "E:54000 closed")
        self.connect()
        self.check(b"GET / HTTP/1.1\r\n\r\n", "E:08P01 closed")

    def test_what_would_not_be_honoured_is_refused(self) -> None:
        for setting in ["datestyle = german", "client_encoding = latin1", "bytea_output = 'escape'", "role = other"]:
            self.check(query("set " + setting), "E:0A000 Z:I")
        self.check(query("copy notes to program 'true'"), "E:0A000 Z:I")

    def test_a_disconnect_cancels(self) -> None:
        self.socket.sendall(query("insert into notes values (1); select pg_sleep(600)"))
        self.socket.shutdown(socket.SHUT_WR)
        self.assertNotIn(b"SELECT", self.input.read())
        self.log_in()
        self.check(query("select * from notes"), "T C:SELECT 0 Z:I")

    def test_damaged_messages_leave_the_connection_usable(self) -> None:
        generator = random.Random(1)
        for _ in range(300):
            messages = [parse("select $1::int[]"), bind(b"{1}"), message("D", "P"), execute()]
            messages = [bytearray(intact) for intact in messages]
            damaged = generator.choice(messages)
            damaged[generator.randrange(5, len(damaged))] = generator.choice(b"\0\1\x7f\xff$'")
            replies = self.ask(b"".join(messages) + SYNC)
            self.assertTrue(replies.endswith("Z:I") and "E:XX" not in replies, (messages, replies))


unittest.main()
