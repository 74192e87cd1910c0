//! Sessions of an embedding program.

use std::thread;
use std::time::Duration;

use photondb::{Cursor, Database, DatabaseOptions, Datum, RunError};

fn database() -> Database {
    let database = Database::open(&DatabaseOptions::in_memory()).expect("opens");
    for query in ["r.tableCreate('t')", "r.db('rethinkdb').table('users').insert({id: 'ida', password: 'x'})"]
    {
        database.run(query).expect("runs");
    }
    database
}

fn error(cursor: &mut Cursor) -> String {
    let error = cursor.find_map(Result::err).expect("an error").to_string();
    assert!(cursor.has_ended() && cursor.next().is_none());
    error
}

#[test]
fn a_session_has_the_current_permissions_of_its_user() {
    let database = database();
    assert!(database.session("nobody").is_err());
    let ida = database.session("ida").expect("a session");
    let refusal = |query: &str| ida.run(query).expect_err("refused").to_string();
    assert!(refusal("r.table('t').count()").contains("`read` permission"));
    database.run("r.table('t').grant('ida', {read: true})").expect("granted");
    assert_eq!(ida.run("r.table('t').count()").expect("allowed"), [Datum::from(0)]);
    assert!(refusal("r.table('t').insert({})").contains("`write` permission"));

    let mut feed = ida.query("r.table('t').changes()").expect("a feed");
    database.run("r.table('t').grant('ida', {read: false})").expect("revoked");
    assert!(error(&mut feed).contains("permission"));
}

#[test]
fn cursors_read_rows_and_changes() {
    let session = database().session("admin").expect("a session");
    assert_eq!(
        session.query("r.range()").expect("a cursor").nth(5000).expect("a row").ok(),
        Some(5000.into())
    );
    assert!(matches!(session.run("r.table('t').changes()"), Err(RunError::Endless)));

    let mut feed =
        session.query("r.table('t').changes({squash: 0.05})('new_val')('id').limit(2)").expect("a feed");
    assert!(feed.is_feed() && feed.next_within(Duration::from_millis(1)).is_none() && !feed.has_ended());
    let reader = thread::spawn(move || feed.collect::<Result<Vec<_>, _>>());
    session.run("r.table('t').insert([{id: 1}, {id: 2}])").expect("inserted");
    let mut ids = reader.join().expect("no panic").expect("changes");
    ids.sort();
    assert_eq!(ids, [Datum::from(1), Datum::from(2)]);
}

#[test]
fn another_thread_cancels_queries_cursors_and_feeds() {
    let database = database();
    let session = database.session("admin").expect("a session");
    let mut cursors =
        ["r.range()", "r.table('t').changes()"].map(|query| session.query(query).expect("a cursor"));
    thread::scope(|scope| {
        let readers = cursors.each_mut().map(|cursor| scope.spawn(|| error(cursor)));
        let endless = scope.spawn(|| session.run("r.range(1e15).filter(n => n.lt(0)).count()"));
        let running = "r.db('rethinkdb').table('jobs').filter({type: 'query'}).count()";
        while database.run(running).expect("the jobs") == [Datum::from(0)] {
            thread::sleep(Duration::from_millis(5));
        }
        session.cancel();
        assert!(endless.join().expect("no panic").is_err());
        readers.into_iter().for_each(|reader| assert!(!reader.join().expect("no panic").is_empty()));
    });
    assert_eq!(session.run("r.expr(1)").expect("runs"), [Datum::from(1)]);
}
