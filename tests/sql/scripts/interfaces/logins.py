"""`/v1/api/auth`, and the logins of the WebSockets of SQL."""

import unittest
from contextlib import closing
from http.client import HTTPConnection

import websocket
from http_route import login
from live_client import PASSWORD, PORT, Case, User, bearer, new_name, new_table, request, sql, success

LOGIN = "/v1/api/auth/login"
ME = "/v1/api/auth/me"
REFRESH = "/v1/api/auth/refresh"
FOREIGN = {"Origin": "https://other.example"}


def set_token_lifetime(seconds):
    with closing(HTTPConnection("127.0.0.1", PORT)) as connection:
        body = f'{{"token_lifetime_sec": {seconds}}}'
        connection.request("PATCH", "/api/auth/settings", body, {"Content-Type": "application/json"})
        assert connection.getresponse().status == 200


class Logins(Case):
    def test_health(self):
        answer = success("/v1/api/healthcheck")
        self.assertRegex(answer.pop("version"), r"^\d+\.")
        self.assertEqual(answer, {"status": "healthy", "api_version": "v1"})

    def test_session(self):
        user = User()
        described = user.tokens["user"]
        self.assertEqual(
            [described[name] for name in ["id", "role", "email"]], [user.name, "user", f"{user.name}@example.com"]
        )
        self.assertTrue(described["created_at"] < user.tokens["expires_at"] < user.tokens["refresh_expires_at"])
        for headers in [user.headers, login(user.name, PASSWORD)]:
            self.assertEqual(success(ME, None, headers), {"user": described})
        second = success(REFRESH, {"refresh_token": user.tokens["refresh_token"]})
        third = success(REFRESH, {}, bearer(second["refresh_token"]))
        self.assertEqual(request(REFRESH, {}, user.headers)[0], 401)
        opened = self.connect(user)
        success("/v1/api/auth/logout", {}, bearer(third["access_token"]))
        self.assert_logged_out(opened)
        self.assertEqual(request(ME, None, user.headers)[0], 401)
        self.assertEqual(request(REFRESH, {}, bearer(third["refresh_token"]))[0], 401)

    def test_a_token_has_the_current_role(self):
        user = User("dba")
        sql(f"create user '{new_name()}' with password '{PASSWORD}' role user", user.headers)
        sql(f"alter user '{user.name}' set role user")
        self.assertEqual(request("/api/sql", {"sql": "create table refused (id int)"}, user.headers)[0], 403)

    def test_accounts_and_keys(self):
        email = f"{new_name()}@example.com"
        uid = success("/api/auth/accounts", {"email": email, "password": PASSWORD})["uid"]
        tokens = success(LOGIN, {"user": email, "password": PASSWORD}, FOREIGN)
        self.assertEqual([tokens["user"][name] for name in ["id", "role", "email"]], [uid, "user", email])
        for headers in [bearer(tokens["access_token"]), login(email, PASSWORD), login(email.upper(), PASSWORD)]:
            [result] = success("/v1/api/sql", {"sql": "select current_user()"}, headers)["results"]
            self.assertEqual((result["rows"], result["as_user"]), ([[uid]], uid))
        self.assertEqual(request(ME, None, login(email, "wrong"))[0], 401)
        key = success("/api/auth/keys", {"name": "reader", "user": User("service").name, "scope": "readonly"})["key"]
        self.assertEqual(self.open(headers=bearer(key)).subscribe(f"subscribe to {new_table()}"), [])
        self.assertEqual(request(LOGIN, {"user": key})[0], 400)

    def test_revocation(self):
        table = new_table("shared")
        for statement in ["alter user '{}' set password 'another password'", "drop user '{}'"]:
            user = User()
            sockets = [self.connect(user), self.open(headers=login(user.name, PASSWORD))]
            for opened in sockets:
                opened.subscribe(f"subscribe to {table}")
            sql(statement.format(user.name))
            sql(f"insert into {table} values ({len(statement)})")
            for opened in sockets:
                self.assert_logged_out(opened)
            self.assertEqual(request(ME, None, user.headers)[0], 401)
            self.assertEqual(request(REFRESH, {}, bearer(user.tokens["refresh_token"]))[0], 401)
            self.assertEqual(request(LOGIN, {"user": user.name, "password": PASSWORD})[0], 401)

    def test_expiry_and_silence(self):
        silent = self.open()
        set_token_lifetime(3)
        self.addCleanup(set_token_lifetime, 900)
        opened = self.open()
        answer = opened.ask(type="authenticate", token=success(LOGIN, {"user": "admin"})["access_token"])
        if answer["type"] == "auth_success":
            self.assertIn("expired", opened.receive()["message"])
        self.assertEqual(opened.receive(), 4401)
        self.assert_logged_out(silent)

    def test_renewal(self):
        user, table = User(), new_table("user")
        opened = self.connect(user)
        opened.subscribe(f"select id from {table}")
        newer = success(LOGIN, {"user": user.name, "password": PASSWORD})["access_token"]
        protocol = {"serialization": "json", "compression": "none"}
        answer = opened.ask(
            type="authenticate", method="jwt", token=newer, protocol={**protocol, "compression": "gzip"}
        )
        self.assertEqual(answer, {"type": "auth_success", "user": user.name, "role": "user", "protocol": protocol})
        success("/v1/api/auth/logout", {}, user.headers)
        sql(f"insert into {table} values (1)", bearer(newer))
        self.assertEqual(opened.change(), (None, {"id": 1}))
        opened.send(type="authenticate", token=User().token)
        self.assert_logged_out(opened)

    def test_pages_of_other_origins_need_a_token(self):
        for headers in [FOREIGN, {"Host": "other.example"}]:
            self.assertEqual(request(LOGIN, {"user": "admin", "password": ""}, headers)[0], 403)
        user = User()
        for path in ["/v1/ws", "/ws"]:
            for message in [
                {"type": "authenticate", "method": "request"},
                {"subscriptions": []},
                {"type": "authenticate", "token": "wrong"},
            ]:
                opened = self.open(path, FOREIGN)
                opened.send(**message)
                self.assert_logged_out(opened)
            with self.assertRaisesRegex(websocket.WebSocketBadStatusException, "403"):
                self.open(path, {**FOREIGN, **login(user.name, PASSWORD)})
            self.assertEqual(self.open(path, FOREIGN).ask(type="authenticate", token=user.token)["user"], user.name)


if __name__ == "__main__":
    unittest.main()
