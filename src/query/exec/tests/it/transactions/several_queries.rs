//! Transactions that begin and end through `rethinkdb.transactions`.

use photondb_exec::Executor;

use super::{Bank, Open, SUMS, TRANSACTIONS, add, assert_contains, count};
use crate::support::answer_text;

const CONFLICT: &str = "Transaction conflict";

#[test]
fn writes_are_private_until_the_commit() {
    let bank = Bank::new();
    let (kept, dropped) = (bank.begin(), bank.begin());
    assert_eq!([kept.run(&add("a", -10)), dropped.run(&add("b", 7)), kept.run(&add("b", 10))], ["1"; 3]);
    assert_eq!([kept.run(SUMS), dropped.run(SUMS), bank.plain(SUMS)], ["[90,110]", "[100,107]", "[100,100]"]);
    assert_eq!(
        kept.on_row(".pluck('changes', 'queries', 'state')"),
        r#"{"changes":2,"queries":3,"state":"open"}"#
    );
    assert_eq!([dropped.on_row(".delete()('deleted')"), kept.commit()], ["1", "1"]);
    assert_eq!(bank.plain(&format!("[{SUMS}, {TRANSACTIONS}.count()]")), "[[90,110],0]");
    assert_contains(&kept.commit(), "is not open: it was committed");
    assert_contains(&dropped.commit(), "is not open: it was rolled back");
    assert_contains(&dropped.run(SUMS), "is not open: it was rolled back");
    assert_eq!(dropped.on_row(".delete()('skipped')"), "1");
    assert_eq!([&bank.metrics.commits, &bank.metrics.open].map(count), [1, 0]);
}

#[test]
fn a_failed_query_is_undone_alone() {
    let bank = Bank::new();
    let open = bank.begin();
    open.run(&add("a", 1));
    assert_contains(&open.run(&format!("[{}, {}]", add("b", 500), add("a", -500))), "too little");
    assert_eq!([open.run(SUMS), open.commit(), bank.plain(SUMS)], ["[101,100]", "1", "[101,100]"]);

    // Its client has learned something about `a`.
    let open = bank.begin();
    assert_contains(&open.run(&add("a", -500)), "too little");
    open.run(&add("b", 1));
    bank.plain(&add("a", 1000));
    assert_contains(&open.commit(), CONFLICT);

    let open = bank.begin();
    let options = format!(r#"{{"noreply":true,"read_mode":{{"transaction":{}}}}}"#, open.id);
    assert!(bank.run("admin", &add("b", -500), &options).is_err());
    assert_contains(&open.commit(), "a query with `noreply` failed");
}

/// Whether a transaction that has run `read` has to be repeated after another `write`.
fn is_repeated(bank: &Bank, read: &str, write: &str) -> bool {
    let open = bank.begin();
    assert!(!open.run(read).contains(" @ ["), "{read}");
    open.run(&add("a", 1));
    bank.plain(write);
    let before = bank.retries();
    let outcome = open.commit();
    assert!(outcome == "1" || outcome.starts_with(CONFLICT), "{outcome}");
    bank.retries() > before
}

#[test]
fn only_changes_of_what_was_read_are_conflicts() {
    let bank = Bank::new();
    bank.index("log", "'n'");
    bank.plain("r.table('log').insert(r.range(3000).map(id => ({id: id, n: id})))");
    let touch =
        |id: u32| format!("r.table('log').get({id}).update(row => ({{v: row('v').default(0).add(1)}}))");
    let insert = |id: f64| format!("r.table('log').insert({{id: {id}, n: {id}}})");
    let range = "r.table('log').between(10, 20, {index: 'n'}).map(row => row('v').default(0)).sum()";
    let entries_only = "r.table('log').between(10, 20, {index: 'n'}).sum('id')";
    let first = "r.table('log').orderBy({index: 'id'}).limit(1)";
    for (read, write, expected) in [
        ("r.table('log').get(5)", touch(5), true),
        ("r.table('log').get(5)", touch(6), false),
        ("r.table('log').get(5.5)", insert(5.5), true),
        ("r.table('log').getAll(7, 8)", touch(8), true),
        (range, insert(15.5), true),
        (range, insert(20.5), false),
        (range, touch(12), true),
        (range, "r.table('log').get(13).delete()".to_owned(), true),
        (entries_only, touch(12), false),
        (entries_only, insert(16.5), true),
        (first, touch(2), false),
        (first, insert(-1.0), true),
        ("r.table('log').filter({n: 40})", insert(4000.0), false),
        ("r.table('log').filter({n: 40})", "r.table('log').insert({n: 40})".to_owned(), true),
        ("r.table('log').count()", insert(4001.0), true),
        ("r.table('log').filter({other: 1}).isEmpty()", "r.table('log').insert({other: 1})".to_owned(), true),
    ] {
        assert_eq!(is_repeated(&bank, read, &write), expected, "{read} and {write}");
    }
}

#[test]
fn a_replay_with_the_same_answers_commits() {
    let bank = Bank::new();
    let open = bank.begin();
    open.run(&add("a", 1));
    let row = open.run(
        "r.table('log').insert({at: r.now(), u: r.uuid()}, {returnChanges: true})('changes')(0)('new_val')",
    );
    bank.plain(&add("a", 10));
    bank.clock.advance_us(5_000_000);
    assert_eq!([open.commit(), bank.plain(SUMS), bank.plain("r.table('log')(0)")], ["1", "[111,100]", &row]);
    assert_eq!([&bank.metrics.retries, &bank.metrics.conflicts].map(count), [1, 0]);
}

#[test]
fn write_skew_and_duplicates_are_conflicts() {
    let bank = Bank::new();
    let (first, second) = (bank.begin(), bank.begin());
    for (open, account) in [(&first, "a"), (&second, "b")] {
        assert_eq!([open.run("r.table('accounts').sum('sum')"), open.run(&add(account, -100))], ["200", "1"]);
    }
    assert_eq!(first.commit(), "1");
    assert!(second.commit().starts_with(CONFLICT) && second.run(SUMS).starts_with(CONFLICT));
    assert_eq!((bank.plain(SUMS).as_str(), count(&bank.metrics.conflicts)), ("[0,100]", 1));

    bank.index("log", "'email', {unique: true}");
    let (first, second) = (bank.begin(), bank.begin());
    for open in [&first, &second] {
        assert_eq!(open.run("r.table('log').insert({email: 'x'})('inserted')"), "1");
    }
    assert_eq!(first.commit(), "1");
    assert_contains(&second.commit(), CONFLICT);
    bank.assert_indexes_are_right();
}

#[test]
fn reading_alone_never_conflicts() {
    let bank = Bank::new();
    let open = bank.begin();
    bank.plain(&add("a", 1));
    assert_eq!(open.run(SUMS), "[101,100]", "the first query takes the snapshot");
    bank.plain(&add("a", 1));
    assert_eq!([open.run(SUMS), open.commit()], ["[101,100]", "1"]);
}

#[test]
fn tables_may_change_under_a_transaction() {
    let bank = Bank::new();
    let open = bank.begin();
    open.run(&add("a", 1));
    bank.index("accounts", "'sum'");
    assert_eq!(open.run("r.table('accounts').orderBy({index: 'sum'})('id')"), r#"["b","a"]"#);
    bank.index("accounts", "'twice', row => row('sum').mul(2)");
    assert_eq!(open.commit(), "1");
    bank.assert_indexes_are_right();

    let open = bank.begin();
    open.run(&format!("[{}, r.table('log').insert({{}})]", add("a", 1)));
    bank.plain("r.tableDrop('log')");
    assert_contains(&open.commit(), "dropped");
    assert_eq!(bank.plain(SUMS), "[101,100]");
}

#[test]
fn limits_roll_back() {
    let bank = Bank::new();
    let (idle, busy) = (bank.begin(), bank.begin());
    let short = bank.begin_as("admin", "{idle_timeout_sec: 0.5}");
    for open in [&idle, &busy, &short] {
        open.run(&add("a", 1));
    }
    bank.clock.advance_us(1_000_000);
    assert_contains(&short.commit(), "after 0.5 seconds without a query");
    for _ in 0..10 {
        bank.clock.advance_us(59_000_000);
        assert_eq!(busy.run("1"), "1");
    }
    assert_contains(&idle.commit(), "after 60 seconds without a query");
    bank.clock.advance_us(10_000_000);
    assert_contains(&busy.commit(), "open for more than 600 seconds");
    assert_eq!(bank.plain(SUMS), "[100,100]");
    for (row, message) in [
        ("{idle_timeout_sec: 61}", "up to 60"),
        ("{duration_max_sec: -1}", "above 0"),
        ("{id: 'mine'}", "The server chooses the id"),
        ("{state: 'committed'}", "Unexpected field `state`"),
    ] {
        assert_contains(
            &answer_text(bank.run("admin", &format!("{TRANSACTIONS}.insert({row})"), "{}")),
            message,
        );
    }
    assert_contains(&bank.begin().on_row(".update({state: 'commited'})"), "The only update");
}

#[test]
fn users_have_only_their_own_transactions_and_permissions() {
    let bank = Bank::new();
    let (own, other) = (bank.begin_as("guest", "{}"), bank.begin());
    assert_contains(&own.run(&add("a", 1)), "does not have the required `");
    let stolen = Open { user: "guest", ..other.clone() };
    assert_contains(&stolen.run("1"), "the user `guest` has not begun it");
    assert_contains(&stolen.commit(), "has not begun it");
    assert_eq!([stolen.on_row(""), stolen.on_row(".delete()('skipped')")], ["null", "1"]);
    let users = format!("{TRANSACTIONS}.orderBy('user')('user')");
    assert_eq!(answer_text(bank.run("guest", &users, "{}")), r#"["guest"]"#);
    assert_eq!(bank.plain(&users), r#"["admin","guest"]"#);
    let by_admin = Open { user: "admin", ..own.clone() };
    assert_contains(&by_admin.commit(), "has not begun it");
    assert_eq!([by_admin.on_row(".delete()('deleted')"), other.commit()], ["1", "1"]);
}

#[test]
fn a_transaction_of_another_leader_is_a_conflict() {
    let bank = Bank::new();
    let id = bank.begin().id;
    let next = Bank { executor: Executor::new(bank.services.clone()), ..Bank::new() };
    let open = Open { bank: &next, user: "admin", id };
    assert!(open.run(SUMS).starts_with(CONFLICT) && open.commit().starts_with(CONFLICT));
}
