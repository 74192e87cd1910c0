//! Transactions in the library and in the Rust client.

use std::error::Error;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::thread;

use photondb::{Constraint, Database, Datum, Entity, Reason, RunError, Term};
use photondb_client::{ClientError, Connection, Options};
use photondb_reql::TermType;

use crate::support::Fixture;

const READ: &str = "r.table('t').get(1)('n')";
const INCREMENT: &str = "r.table('t').get(1).update(row => ({n: row('n').add(1)}))";

fn counter() -> Fixture {
    let fixture = Fixture::start();
    fixture.database.run("r.tableCreate('t').do(_ => r.table('t').insert({id: 1, n: 0}))").expect("a table");
    fixture
}

/// Checks the counter, and that no transaction is left open.
#[track_caller]
fn expect(database: &Database, count: i32) {
    assert_eq!(database.run(READ).expect("a read"), [Datum::from(count)]);
    let open = database.run("r.db('rethinkdb').table('transactions').count()");
    assert_eq!(open.expect("a read"), [Datum::from(0)]);
}

fn row() -> Term {
    Term::table("t").get(1)
}

/// The write that depends on an earlier read of the counter.
fn successor(read: &[Datum]) -> Term {
    row().update(Term::object(&[("n", Term::from(&read[0]).add(1))]))
}

#[test]
fn writes_are_private_until_the_commit() {
    let database = &counter().database;
    let inside = database.transaction(|t| {
        t.run(INCREMENT)?;
        assert!(t.run("r.table('t').insert({id: 1})").is_err(), "the transaction survives an error");
        t.run_term(&successor(&[1.into()]))?;
        assert_eq!(database.run(READ)?, [Datum::from(0)]);
        t.run(READ)
    });
    assert_eq!(inside.expect("committed"), [Datum::from(2)]);
    expect(database, 2);
}

#[test]
fn errors_panics_and_drops_roll_back() {
    let (database, mut calls) = (&counter().database, 0);
    let failed = database.transaction(|t| -> Result<(), Box<dyn Error>> {
        calls += 1;
        t.run(INCREMENT)?;
        Err("too little".into())
    });
    assert_eq!((failed.expect_err("its own error").to_string().as_str(), calls), ("too little", 1));
    let panicking = || {
        database.transaction(|t| -> Result<(), RunError> {
            t.run(INCREMENT)?;
            panic!("a mistake of the program")
        })
    };
    assert!(catch_unwind(AssertUnwindSafe(panicking)).is_err());
    database.begin().expect("begun").run(INCREMENT).expect("a write");
    let mut open = database.begin().expect("begun");
    open.run(INCREMENT).expect("a write");
    open.roll_back().expect("rolled back");
    expect(database, 0);
}

#[test]
fn the_closure_is_repeated_after_conflicts_but_not_for_ever() {
    for (disturbed, expected_calls) in [(2, 3), (i32::MAX, 20)] {
        let (database, mut calls) = (&counter().database, 0);
        let result = database.transaction(|t| {
            calls += 1;
            let read = t.run(READ)?;
            if calls <= disturbed {
                database.run(INCREMENT)?;
            }
            t.run_term(&successor(&read))
        });
        assert_eq!(calls, expected_calls);
        assert_eq!(result.err().map(|error| error.is_conflict()), (disturbed > calls).then_some(true));
        expect(database, expected_calls);
    }
}

#[test]
fn a_transaction_has_the_permissions_of_its_session() {
    let database = &counter().database;
    database.run("r.db('rethinkdb').table('users').insert({id: 'ida', password: 'x'})").expect("a user");
    let ida = database.session("ida").expect("a session");
    let refused = ida.transaction(|t| t.run(INCREMENT)).expect_err("refused");
    assert!(refused.to_string().contains("permission"), "{refused}");
    database.run("r.table('t').grant('ida', {read: true, write: true})").expect("granted");
    ida.transaction(|t| t.run(INCREMENT)).expect("allowed");
    expect(database, 1);
}

#[test]
fn concurrent_clients_lose_no_update() {
    let fixture = counter();
    let connect = || Connection::open(&Options::new("127.0.0.1", fixture.port)).expect("a connection");
    let increment = |connection: &mut Connection| {
        connection.transaction(|t| -> Result<_, ClientError> {
            let read = t.run(&row().field("n"))?;
            t.run(&successor(&read))
        })
    };
    thread::scope(|scope| {
        for mut connection in [connect(), connect(), connect()] {
            scope.spawn(move || (0..20).for_each(|_| drop(increment(&mut connection).expect("committed"))));
        }
    });
    expect(&fixture.database, 60);

    let mut connection = connect();
    connection.begin().expect("begun").run(&row().delete()).expect("a write");
    let mut open = connection.begin().expect("begun");
    let read = open.run(&row().field("n")).expect("a read");
    open.run(&successor(&read)).expect("a write");
    fixture.database.run(INCREMENT).expect("another write");
    assert!(open.commit().expect_err("a conflict").is_conflict());
    expect(&fixture.database, 61);
}

#[test]
fn the_library_and_the_client_return_the_same_error_with_its_reason() {
    let fixture = counter();
    let mut connection = Connection::open(&Options::new("127.0.0.1", fixture.port)).expect("a connection");
    let duplicate = Term::table("t").insert(Term::object(&[("id", 1.into())]));
    let misleading = Term::call(TermType::Error, &["Transaction conflict: no.".into()], &[]);
    for (term, reason) in [
        (Term::table("none").count(), Reason::Missing(Entity::Table)),
        (duplicate, Reason::Violation(Constraint::PrimaryKey)),
        (misleading, Reason::Other),
    ] {
        let Err(RunError::Query(embedded)) = fixture.database.transaction(|t| t.run_term(&term)) else {
            panic!("no error for {reason:?}");
        };
        let remote = connection.transaction(|t| t.run(&term)).expect_err("an error");
        assert_eq!(embedded.reason, reason);
        assert_eq!(remote.query(), Some(&embedded));
    }
}

#[test]
fn a_query_on_a_snapshot_streams_one_moment_and_cannot_write() {
    let database = &counter().database;
    database
        .run("r.tableCreate('u').do(_ => r.table('u').insert(r.range(10000).map(id => ({id: id}))))")
        .expect("rows");
    let on_snapshot = |term: Term| database.query(&term.start_with(&[("read_mode", "snapshot".into())]));
    let tables = [Term::table("u"), Term::table("t")];
    let both = Term::call(photondb_reql::TermType::Union, &tables, &[("interleave", false.into())]);
    let mut rows = on_snapshot(both).expect("a cursor");
    assert!(rows.next().is_some() && rows.has_more());
    database.run(&format!("[r.table('u').delete(), {INCREMENT}]")).expect("written");
    let rest: Vec<Datum> = rows.collect::<Result<_, _>>().expect("read");
    assert_eq!((rest.len(), rest[9999].get("n")), (10_000, Some(0.into())));
    let Err(refusal) = on_snapshot(row().delete()) else { panic!("it has written") };
    assert!(
        refusal.to_string().contains("`delete` cannot be used with the read mode `snapshot`"),
        "{refusal}"
    );
    expect(database, 1);
}
