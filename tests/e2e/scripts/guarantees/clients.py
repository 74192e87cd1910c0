"""One client for each way into the server. All read, write and follow notes, and raise `Refused` when they cannot."""

import base64
import contextlib
import http.client
import json
import re
import urllib.parse
import uuid

import languages
import psycopg
import redis
import websocket
from rethinkdb import r
from rethinkdb.ast import ReQLEncoder
from rethinkdb.errors import ReqlError
from rpc_session import RpcError, RpcSession

HOST = "127.0.0.1"
PATIENCE_S = 60
FEED = "r.table('notes').changes()"
ERRORS = (ReqlError, RpcError, psycopg.Error, redis.RedisError, websocket.WebSocketException, http.client.HTTPException)


class Refused(Exception):
    """The server has answered with an error, or has closed the connection."""


@contextlib.contextmanager
def refusals():
    """Turns the errors of all libraries into one. A server that stays silent has refused nothing."""
    try:
        yield
    except (TimeoutError, redis.TimeoutError, websocket.WebSocketTimeoutException):
        raise
    except (*ERRORS, OSError) as error:
        raise Refused(f"{getattr(error, 'sqlstate', None) or type(error).__name__}: {error}") from error


def authorization(login):
    if login.is_key:
        return {"Authorization": f"Bearer {login.secret}"}
    return {"Authorization": "Basic " + base64.b64encode(f"{login.user}:{login.secret}".encode()).decode()}


class Client:
    """`send` runs a request of the client's `language`. After `follow`, `next_change` returns what arrives, as text."""

    takes_passwords = True
    is_connection = True
    can_write = True
    can_follow = True

    def __init__(self, port, tls, login):
        self.port = port
        self.tls = tls
        self.login = login
        self.opened = contextlib.ExitStack()
        with refusals():
            self.connect()

    def connect(self):
        """Requests over HTTP need no login of their own."""

    def close(self):
        with contextlib.suppress(Refused), refusals():
            self.opened.close()

    def run(self, request):
        with refusals():
            return str(self.send(request))

    def read(self):
        return self.run(self.language.read(self.login.uid))

    def write(self, text):
        return self.run(self.language.write(self.login.uid, text))

    def wait_for_change(self):
        with refusals():
            return str(self.next_change())

    def request(self, method, path, body=None, accept="application/json", headers=()):
        if self.tls:
            connection = http.client.HTTPSConnection(HOST, self.port, timeout=PATIENCE_S, context=self.tls.context)
        else:
            connection = http.client.HTTPConnection(HOST, self.port, timeout=PATIENCE_S)
        self.opened.callback(connection.close)
        headers = {"Content-Type": "application/json", "Accept": accept, **authorization(self.login), **dict(headers)}
        connection.request(method, path, body, headers)
        response = connection.getresponse()
        if response.status >= 400:
            raise Refused(f"{response.status} {response.read().decode()}")
        return response

    def open_socket(self, path, headers):
        self.socket = websocket.create_connection(
            f"{'wss' if self.tls else 'ws'}://{HOST}:{self.port}{path}",
            header=headers,
            sslopt={"context": self.tls.context} if self.tls else None,
            timeout=PATIENCE_S,
            suppress_origin=True,
            skip_utf8_validation=True,
            http_no_proxy=[HOST],
        )
        self.opened.callback(self.socket.shutdown)

    def receive(self):
        kind, data = self.socket.recv_data()
        if kind == websocket.ABNF.OPCODE_CLOSE:
            raise Refused(f"closed: {data}")
        message = json.loads(data)
        if message.get("type") in ("error", "auth_error") or "error" in message:
            raise Refused(str(message))
        return message


def next_event(stream, wanted):
    """The data of the next server-sent event, which must have one of these names."""
    name = None
    for line in stream:
        field, _, value = line.decode().strip().partition(": ")
        if field == "event":
            name = value
        elif field == "data" and name in wanted:
            return value
        elif field == "data" and name != "keep-alive":
            raise Refused(f"{name}: {value}")
    raise Refused("the stream has ended")


def checked(result):
    """ReQL reports refused rows in the result of a write, and GraphQL all errors."""
    if isinstance(result, dict) and result.get("errors"):
        raise Refused(str(result))
    return result


def term_of(query):
    """The queries are written in the part of ReQL that is also Python, apart from their functions."""
    return eval(re.sub(r"row =>|\(row(, _)\) =>", r"lambda row\1:", query), {"r": r})


class Driver(Client):
    listener = "driver"
    language = languages.Reql()

    def connect(self):
        options = {"ssl": {"ca_certs": self.tls.certificate}} if self.tls else {}
        self.connection = r.connect(HOST, self.port, user=self.login.user, password=self.login.secret, **options)
        self.opened.callback(self.connection.close, noreply_wait=False)

    def send(self, request):
        result = term_of(request).run(self.connection)
        return list(result) if hasattr(result, "next") else checked(result)

    def follow(self, query=FEED):
        self.feed = term_of(query).run(self.connection)

    def next_change(self):
        return self.feed.next(wait=PATIENCE_S)


class Http(Client):
    listener = "http"
    language = languages.Reql()
    is_connection = False
    can_follow = False

    def send(self, request):
        return checked(json.load(self.request("POST", "/api/query", json.dumps({"query": request})))["result"])


class Events(Client):
    listener = "http"
    language = languages.ReqlFeeds()
    is_connection = False
    can_write = False

    def open(self, query):
        stream = self.request("GET", "/api/changes?" + urllib.parse.urlencode({"query": query}), accept="*/*")
        next_event(stream, ["open"])
        return stream

    def send(self, request):
        with self.open(request) as stream:
            return list(iter(lambda: next_event(stream, ["change"]), '{"state":"ready"}'))

    def follow(self, query=FEED):
        self.feed = self.open(query)

    def next_change(self):
        return next_event(self.feed, ["change"])


class WebSocket(Client):
    listener = "http"
    language = languages.Reql()

    def connect(self):
        self.open_socket("/api/ws", authorization(self.login))

    def send(self, request):
        self.socket.send(json.dumps({"id": 1, "type": "query", "query": request}))
        messages = [self.receive()]
        while messages[-1]["type"] != "done":
            messages.append(self.receive())
        if "first_error" in str(messages):
            raise Refused(str(messages))
        return messages

    def follow(self, query=FEED):
        self.socket.send(json.dumps({"id": 2, "type": "query", "query": query}))
        self.receive()

    def next_change(self):
        return self.receive()["rows"] or self.next_change()


class Replica(Client):
    listener = "http"
    language = languages.Replication()

    def connect(self):
        self.open_socket("/api/sync", authorization(self.login))
        self.receive_until("hello")

    def receive_until(self, *kinds):
        messages = [self.receive()]
        while messages[-1]["type"] not in kinds:
            messages.append(self.receive())
        return messages

    def send(self, request):
        return self.load(request) if isinstance(request, str) else self.push(uuid.uuid4().hex, request)

    def load(self, query):
        shape = {"query": ReQLEncoder().encode(term_of(query)), "digests": "0" * 16}
        self.socket.send(json.dumps({"type": "follow", "shapes": [shape]}))
        self.receive_until("shapes")
        return self.receive_until("checkpoint")

    def push(self, mutation_id, *writes):
        self.socket.send(json.dumps({"type": "push", "mutations": [{"id": mutation_id, "writes": writes}]}))
        [rejection] = self.receive_until("answers")[-1]["answers"]
        if rejection:
            raise Refused(str(rejection))

    def follow(self):
        return self.read()

    def next_change(self):
        message = self.receive_until("rows", "reload")[-1]
        return self.follow() if message["type"] == "reload" else message


class CapnProto(Client):
    listener = "rpc"
    language = languages.Reql()

    def connect(self):
        self.session = RpcSession(HOST, self.port, self.tls.certificate, PATIENCE_S)
        self.opened.callback(self.session.close)
        self.session.log_in(self.login.user, self.login.secret)

    def send(self, request):
        return checked(self.session.run(request))

    def follow(self, query=FEED):
        self.session.run(query)

    def next_change(self):
        return self.session.next_rows() or self.next_change()


class Postgres(Client):
    listener = "postgres"
    language = languages.Sql()
    can_follow = False

    def connect(self):
        tls = {"sslmode": "verify-full", "sslrootcert": self.tls.certificate} if self.tls else {"sslmode": "disable"}
        login = {"user": self.login.user, "password": self.login.secret, "gssencmode": "disable"}
        self.connection = psycopg.connect(host=HOST, port=self.port, dbname="test", autocommit=True, **login, **tls)
        self.opened.callback(self.connection.close)

    def send(self, request):
        cursor = self.connection.execute(request)
        return cursor.fetchall() if cursor.description else None


class SqlOverHttp(Client):
    listener = "http"
    language = languages.Sql()
    is_connection = False
    can_follow = False

    def send(self, request):
        return json.load(self.request("POST", "/v1/api/sql", json.dumps({"sql": request})))


class Subscriptions(Client):
    listener = "http"
    language = languages.Sql()
    can_write = False

    def connect(self):
        self.open_socket("/v1/ws", authorization(self.login))

    def subscribe(self, name, sql):
        self.socket.send(json.dumps({"type": "subscribe", "subscription": {"id": name, "sql": sql}}))
        return next(message for message in iter(self.receive, None) if message["type"] == "initial_data_batch")

    def send(self, request):
        name = str(uuid.uuid4())
        batch = self.subscribe(name, request)
        self.socket.send(json.dumps({"type": "unsubscribe", "subscription_id": name}))
        return batch

    def follow(self):
        self.subscribe("feed", "SUBSCRIBE TO notes")

    def next_change(self):
        return self.receive()


class GraphqlOverHttp(Client):
    listener = "http"
    language = languages.Graphql()
    is_connection = False
    can_follow = False

    def send(self, request):
        return checked(json.load(self.request("POST", "/api/graphql/test", json.dumps({"query": request}))))


class GraphqlSocket(Client):
    listener = "http"
    language = languages.Graphql()

    def connect(self):
        headers = {} if self.login.is_key else authorization(self.login)
        self.open_socket("/api/graphql/test", headers | {"Sec-WebSocket-Protocol": "graphql-transport-ws"})
        payload = {"token": self.login.secret} if self.login.is_key else {}
        self.socket.send(json.dumps({"type": "connection_init", "payload": payload}))
        self.receive()

    def send(self, request):
        self.socket.send(json.dumps({"id": "1", "type": "subscribe", "payload": {"query": request}}))
        answer = self.receive()["payload"]
        assert self.receive()["type"] == "complete"
        return checked(answer)

    def follow(self):
        query = "subscription { notesChanges { new { text } } }"
        self.socket.send(json.dumps({"id": "2", "type": "subscribe", "payload": {"query": query}}))
        self.socket.send(json.dumps({"type": "ping"}))
        self.receive()

    def next_change(self):
        return self.receive()


class Redis(Client):
    listener = "resp"
    language = languages.Keys()

    def connect(self):
        options = {"host": HOST, "port": self.port, "socket_timeout": PATIENCE_S, "protocol": 2}
        options |= {"username": "default" if self.login.is_key else self.login.user, "password": self.login.secret}
        if self.tls:
            self.connection = redis.SSLConnection(ssl_ca_certs=self.tls.certificate, **options)
        else:
            self.connection = redis.Connection(**options)
        self.opened.callback(self.connection.disconnect)
        self.connection.connect()

    def send(self, request):
        self.connection.send_command(*request)
        return self.connection.read_response()

    def follow(self):
        self.send(["SUBSCRIBE", "notes"])

    def next_change(self):
        return self.connection.read_response()


class TreeSocket(Client):
    listener = "tree"
    language = languages.Tree()
    takes_passwords = False

    def connect(self):
        self.open_socket("/.ws?v=5&ns=default", {})
        self.call("auth", json.dumps({"cred": self.login.secret}))

    def call(self, action, body):
        self.socket.send(f'{{"t":"d","d":{{"r":1,"a":"{action}","b":{body}}}}}')
        answer = next(message["d"]["b"] for message in iter(self.receive, None) if "r" in message["d"])
        if answer["s"] != "ok":
            raise Refused(str(answer))
        return answer

    def send(self, request):
        path, value = request
        if value is None:
            return self.call("g", json.dumps({"p": path, "q": {}}))
        return self.call("p", f'{{"p":"{path}","d":{value}}}')

    def follow(self):
        self.call("q", json.dumps({"p": f"/notes/{self.login.uid}", "h": ""}))

    def next_change(self):
        message = self.receive()["d"]
        if message.get("a") not in ("d", "m"):
            raise Refused(str(message))
        return message


class TreeRest(Client):
    listener = "tree"
    language = languages.Tree()
    takes_passwords = False
    is_connection = False

    def send(self, request):
        path, value = request
        return self.request("GET" if value is None else "PUT", f"{path}.json", value).read()

    def follow(self):
        self.feed = self.request("GET", f"/notes/{self.login.uid}.json", accept="text/event-stream")
        self.next_change()

    def next_change(self):
        return next_event(self.feed, ["put", "patch"])


class Fluxion(Client):
    listener = "fluxion"
    language = languages.Records()
    takes_passwords = False
    can_follow = False

    def connect(self):
        self.open_socket(f"/?api-key={self.login.secret}", {})
        self.receive()

    def send(self, request):
        kind, data = request
        self.socket.send(json.dumps({"id": "1", "type": kind, "data": data}))
        return self.receive()


PROTOCOLS = Client.__subclasses__()
GRAPHQL = (GraphqlOverHttp, GraphqlSocket)
