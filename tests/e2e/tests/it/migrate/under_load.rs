//! A move and its way back under 1,000 writes a second, while `migrate` and both servers are each killed once.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::sync::mpsc::{self, Receiver, RecvTimeoutError};
use std::thread;
use std::time::{Duration, Instant};

use photondb_test_support::Connection;

use super::{Proxy, Run, Site, assert_equal, assert_says};
use crate::reql::{Ask, PATIENCE};

/// The writer inserts, changes and deletes this many documents in each period.
const PERIOD_WRITES: usize = 50;
const PERIOD: Duration = Duration::from_millis(50);
const PERIOD_DELETIONS: usize = 10;

#[test]
#[ignore = "long run"]
fn documents_move_there_and_back_while_everything_is_killed() {
    let documents = photondb_sample::size(5_000, 1_000_000, "documents");
    let [mut old, mut new] = Site::old_and_new();
    old.ask("r.tableCreate('orders')\n r.table('orders').indexCreate('customer')");
    for first in (0..documents).step_by(5_000) {
        let order = "{id: n, customer: n.mod(977), note: r.uuid(), at: r.epochTime(n), items: [n, 'book']}";
        old.ask(&format!(
            "r.table('orders').insert(r.range({first}, {}).map(n => ({order})))",
            first + 5_000
        ));
    }

    move_under_load(&mut old, &mut new, documents, "--resume");
    move_under_load(&mut new, &mut old, documents, "--delete");

    let key = f64::from(documents / 2) + 0.5;
    old.ask(&format!("r.table('orders').insert({{id: {key}, note: 'one byte'}})"));
    new.ask(&format!("r.table('orders').insert({{id: {key}, note: 'one bite'}})"));
    let expected =
        format!("differs from the source:\n  table test.orders: 1 document with other content: {key}\n");
    assert_says(&old.migrate(&new, "--verify", 1), &[&expected]);
}

#[test]
#[ignore = "long run"]
fn a_switch_fails_while_a_writer_runs() {
    let [old, new] = Site::old_and_new();
    old.ask("r.tableCreate('orders')");
    let (_keep_writing, stopped) = mpsc::channel();
    let proxy = Arc::clone(&old.proxy);
    thread::spawn(move || write(&proxy, 1_000, &stopped));

    let run = Run::start(&old.proxy, &new.proxy, "--follow");
    run.wait_until_current(0);
    assert_says(&run.stop(1), &["the tables are still being written"]);
}

fn move_under_load(source: &mut Site, destination: &mut Site, documents: u32, flag: &str) {
    let flags = format!("--follow --users {flag}");
    let name = flag.trim_start_matches('-');
    source.ask("r.tableCreate('doomed')");
    let (keep_writing, stopped) = mpsc::channel();
    let proxy = Arc::clone(&source.proxy);
    let started = Instant::now();
    let writer = thread::spawn(move || write(&proxy, documents, &stopped));

    let run = Run::start(&source.proxy, &destination.proxy, &flags);
    run.wait_for("test.orders: ", 0);
    drop(run);
    source.ask(&format!(
        "r.tableDrop('doomed')\n r.tableCreate('{name}')\n r.table('{name}').insert({{id: 1}})"
    ));

    let run = Run::start(&source.proxy, &destination.proxy, &flags);
    let seen = run.wait_for("test.orders: ", 0);
    destination.kill_and_start_with("data");
    source.ask(&format!("r.table('orders').indexCreate('{name}', row => row('note'))"));
    let seen = run.wait_until_current(run.wait_for("connecting again", seen));

    source.kill_and_start_with("data");
    source.ask(&format!(
        "r.table('{name}').config().update({{name: '{name}_renamed'}})
        r.db('rethinkdb').table('users').insert({{id: '{name}', password: false}})
        r.table('orders').grant('{name}', {{read: true}})"
    ));
    run.wait_until_current(run.wait_for("connecting again", seen));

    drop(keep_writing);
    let writes = writer.join().expect("the writer ends");
    let duration = started.elapsed();
    println!("{}", run.stop(0));
    let downtime = started.elapsed() - duration;
    println!(
        "{flags}: {documents} documents, {writes} writes in {duration:.1?}; the writers stopped for {downtime:.1?}"
    );

    assert!(writes > 0);
    assert_equal(&source.server, &destination.server);
}

/// Writes until the channel closes, also across a restart. Returns the number of acknowledged writes.
fn write(proxy: &Proxy, documents: u32, stopped: &Receiver<()>) -> usize {
    let mut random = fastrand::Rng::with_seed(photondb_sample::seed());
    let mut connection = None;
    let mut writes = 0;
    let mut next = Instant::now();

    while stopped.recv_timeout(next.saturating_duration_since(Instant::now()))
        == Err(RecvTimeoutError::Timeout)
    {
        next = (next + PERIOD).max(Instant::now());
        let keys: Vec<u32> = (0..PERIOD_WRITES).map(|_| random.u32(..documents + documents / 10)).collect();
        let (deleted, written) = keys.split_at(PERIOD_DELETIONS);
        let query = format!(
            "[r.table('orders').getAll(r.args({deleted:?})).delete(), \
             r.table('orders').insert(r.expr({written:?}).map(id => ({{id: id, note: r.uuid()}})), {{conflict: 'update'}})]"
        );

        connection = connection.or_else(|| {
            Connection::open(proxy.server_port.load(Ordering::Relaxed), "admin", "", PATIENCE).ok()
        });
        match connection.as_mut().map(|connection| connection.ask(&query)) {
            Some(Ok(_)) => writes += PERIOD_WRITES,
            _ => connection = None,
        }
    }
    writes
}
