"""The program of the guide on transactions in Python, with a live total and a conflict.
The comments at the ends of lines show what it prints."""
from rethinkdb import r
from rethinkdb.errors import ReqlOpFailedError, ReqlUserError

conn = r.connect("localhost", 28015)
r.table_create("accounts").run(conn)
r.table_create("requests").run(conn)
accounts = r.table("accounts")
accounts.insert([{"id": "ann", "sum": 100}, {"id": "bob", "sum": 0}]).run(conn)


def show():
    print(*accounts.order_by("id")["sum"].run(conn))


def transfer(source, target, amount):
    def withdraw(account):
        return r.branch(account["sum"] >= amount, {"sum": account["sum"] - amount}, r.error("Too little."))

    def deposit(account):
        return {"sum": account["sum"] + amount}

    def change(name, function):
        return r.branch(accounts.get(name), accounts.get(name).update(function), r.error("No such account."))

    return r.expr([change(target, deposit), change(source, withdraw)])


transfer("ann", "bob", 30).run(conn, read_mode="serializable")
try:
    transfer("ann", "bob", 500).run(conn, read_mode="serializable")
except ReqlUserError as error:
    print(error.message)  # Too little.
show()  # 70 30


transactions = r.db("rethinkdb").table("transactions")


def in_transaction(work, attempts=10):
    key = transactions.insert({})["generated_keys"][0].run(conn)
    try:
        result = work(lambda query: query.run(conn, read_mode={"transaction": key}))
        transactions.get(key).update({"state": "committed"}).run(conn)
        return result
    except Exception as error:
        transactions.get(key).delete().run(conn)
        is_conflict = isinstance(error, ReqlOpFailedError) and error.message.startswith("Transaction conflict")
        if not is_conflict or attempts == 1:
            raise
    return in_transaction(work, attempts - 1)


def give_half(run):
    half = run(accounts.get("ann")["sum"]) // 2
    run(transfer("ann", "bob", half))
    return half


print(in_transaction(give_half))  # 35
show()  # 35 65


def once(request_id, query):
    requests = r.table("requests")
    first_time = r.expr([requests.insert({"id": request_id}), query]).do(lambda _: "done")
    return r.branch(requests.get(request_id), "already done", first_time).run(conn, read_mode="serializable")


print(once("order 7", transfer("bob", "ann", 5)))  # done
print(once("order 7", transfer("bob", "ann", 5)))  # already done
show()  # 40 60


total = accounts.sum("sum").changes(include_initial=True).run(conn)
print(total.next()["new_val"])  # 100
transfer("ann", "bob", 15).run(conn, read_mode="serializable")
accounts.insert({"id": "cy", "sum": 20}).run(conn)
print(total.next()["new_val"])  # 120
total.close()
conn.close()

conn.reconnect()
accounts.delete().run(conn)
accounts.insert([{"id": "ann", "sum": 0}, {"id": "cy", "sum": 20}]).run(conn)
seen = []


def disturbed(run):
    seen.append(run(accounts.get("cy")["sum"]))
    accounts.get("cy").update({"sum": 8}).run(conn)
    run(accounts.get("ann").update({"sum": seen[-1]}))


in_transaction(disturbed)
print(*seen)  # 20 8
show()  # 8 8
