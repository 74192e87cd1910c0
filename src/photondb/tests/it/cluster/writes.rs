//! Concurrent writes.

use std::thread;

use photondb_client::Term;
use photondb_datum::Datum;
use tempfile::TempDir;

use super::{ask, cluster, term, wait};

/// Many writers wait for each other's locks while their changes are replicated.
#[test]
#[ignore = "long run; needs a cluster"]
fn concurrent_writers_do_not_stop_the_leader() {
    const WRITERS: u32 = 48;
    const WRITES: u32 = 40;
    let folder = TempDir::new().expect("a folder");
    let servers = cluster(folder.path());
    let write = |writer: u32| {
        let server = &servers[writer as usize % 3];
        let mut connection = wait("a connection", || server.connect());
        let insert = |n: u32| {
            Term::table("scores").insert(Datum::object([("writer", writer.into()), ("n", n.into())]))
        };
        (0..WRITES).filter(|n| connection.run_value(&insert(*n).start()).is_err()).count()
    };
    // A busy machine can change the leader once in a while.
    let failed = (0..5).map(|_| {
        thread::scope(|scope| {
            let writers: Vec<_> = (0..WRITERS).map(|writer| scope.spawn(move || write(writer))).collect();
            writers.into_iter().map(|writer| writer.join().expect("no panic")).sum::<usize>()
        })
    });
    let failed: Vec<usize> = failed.take_while(|failed| *failed > 0).collect();
    assert!(failed.len() < 5, "in each attempt, writes have failed: {failed:?}");
}

#[test]
#[ignore = "long run; needs a cluster"]
fn writes_see_earlier_ones_that_are_being_replicated() {
    const WRITERS: usize = 9;
    const WRITES: usize = 40;
    let folder = TempDir::new().expect("a folder");
    let servers = cluster(folder.path());
    servers[0].run(&term("r.table('scores').insert([{id: 0, n: 0}, {id: 1, n: 0}])"));
    // Returns the number of increments whose outcome is unknown because the leader has changed.
    let write = |writer: usize| {
        let mut connection = wait("a connection", || servers[writer % 3].connect());
        let mut unknown = 0;
        for n in 0..WRITES {
            let increment =
                format!("r.table('scores').get({}).update(row => ({{n: row('n').add(1)}}))", n % 2);
            unknown += usize::from(ask(&mut connection, &increment).is_err());
            let id = format!("'{writer}-{n}'");
            let read_back = format!(
                "r.table('scores').insert({{id: {id}}}).do(done => r.table('scores').get({id})('id'))"
            );
            match ask(&mut connection, &read_back) {
                Ok(found) => assert_eq!(found, id.replace('\'', "\"")),
                Err(error) => assert!(error.contains("may or may not"), "{error}"),
            }
        }
        unknown
    };
    let unknown: usize = thread::scope(|scope| {
        let writers: Vec<_> = (0..WRITERS).map(|writer| scope.spawn(move || write(writer))).collect();
        writers.into_iter().map(|writer| writer.join().expect("no panic")).sum()
    });
    let sum = servers[1].run(&term("r.table('scores').getAll(0, 1).sum('n')"));
    let sum = sum.as_number().expect("a number") as usize;
    assert!((WRITERS * WRITES - unknown..=WRITERS * WRITES).contains(&sum), "{sum}, {unknown} are unknown");
}
