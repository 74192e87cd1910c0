//! The locks that functions take exclude every writer, and a new trigger waits for the open ones.

use std::thread::scope;
use std::time::Duration;

use photondb_sql::PhotonDb;
use postgres::Client;

use super::{check, outcome, restricted_user, set_rules, start_with, term};

const LOCKS: [&str; 3] = [
    "PERFORM 1 FROM rooms WHERE id = NEW.room FOR UPDATE",
    "PERFORM pg_advisory_xact_lock(NEW.room)",
    "UPDATE rooms SET n = n WHERE id = NEW.room",
];

/// Rooms whose trigger takes a lock, and then refuses a second booking.
fn hotel(lock: &str) -> PhotonDb {
    let database = start_with(&[]);
    check(
        &mut database.connect(),
        &format!(
            "CREATE TABLE rooms (id int PRIMARY KEY, n int); INSERT INTO rooms SELECT generate_series(1, 20), 0
            CREATE TABLE bookings (id int PRIMARY KEY, room int, guest text)
            CREATE FUNCTION only_one() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER AS $$ BEGIN {lock}; \
              IF EXISTS (SELECT FROM bookings WHERE room = NEW.room) THEN RAISE 'taken'; END IF; RETURN NEW; END $$
            CREATE TRIGGER only_one BEFORE INSERT ON bookings FOR EACH ROW EXECUTE FUNCTION only_one()"
        ),
    );
    set_rules(&database.server, "bookings", "{owner: 'guest'}");
    database
}

fn book_with_reql(database: &PhotonDb, id: i32, room: i32) -> String {
    let query = term(&format!("r.table('bookings').insert({{id: {id}, room: {room}}})"));
    format!("{:?}", database.server.connect().expect("it connects").value(&query))
}

fn book_with_sql(client: &mut Client, id: i32, room: i32) -> String {
    outcome(client, &format!("INSERT INTO bookings VALUES ({id}, {room}, 'ann')"))
}

/// Waits until some statement waits for a lock.
fn wait_for_waiter(client: &mut Client) {
    for _ in 0..6000 {
        if outcome(client, "SELECT count(*) FROM pg_locks WHERE NOT granted") != "0" {
            return;
        }
        std::thread::sleep(Duration::from_millis(10));
    }
    panic!("nothing waits for a lock");
}

#[test]
fn other_writers_wait_for_the_lock_of_a_trigger() {
    for lock in LOCKS {
        let database = hotel(lock);
        let holder = &mut database.connect();
        let watcher = &mut database.connect();
        let ann = &mut restricted_user(&database.server, "ann");
        for (room, end, is_taken) in [(1, "COMMIT", true), (2, "COMMIT", true), (3, "ROLLBACK", false)] {
            check(holder, &format!("BEGIN\nINSERT INTO bookings VALUES ({room}, {room})"));
            assert!(
                !book_with_reql(&database, room + 10, room + 10).contains("taken"),
                "other rooms are free"
            );
            let answer = scope(|scope| {
                let second = scope.spawn(|| match room {
                    2 => book_with_sql(ann, room + 100, room),
                    _ => book_with_reql(&database, room + 100, room),
                });
                wait_for_waiter(watcher);
                check(holder, end);
                second.join().expect("it ends")
            });
            assert_eq!(answer.contains("taken"), is_taken, "{lock}, room {room}: {answer}");
        }
        check(watcher, "SELECT id FROM bookings WHERE room < 10 ORDER BY id => 1; 2; 103");
    }
}

#[test]
fn mixed_writers_book_each_room_once() {
    for lock in LOCKS {
        let database = &hotel(lock);
        scope(|scope| {
            for first in [100, 200] {
                let mut client = database.connect();
                scope.spawn(move || {
                    (1..=20).for_each(|room| _ = book_with_sql(&mut client, first + room, room))
                });
                scope.spawn(move || {
                    (1..=20).for_each(|room| _ = book_with_reql(database, first + 50 + room, room))
                });
            }
        });
        check(&mut database.connect(), "SELECT count(*), count(DISTINCT room) FROM bookings => 20,20");
    }
}

#[test]
fn a_new_trigger_misses_no_row() {
    let database = start_with(&[]);
    let (writer, migration, watcher) =
        (&mut database.connect(), &mut database.connect(), &mut database.connect());
    check(
        writer,
        "CREATE TABLE orders (id int PRIMARY KEY)
        CREATE FUNCTION keep() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NEW; END'
        BEGIN
        INSERT INTO orders VALUES (1)",
    );
    scope(|scope| {
        scope.spawn(|| {
            check(
                migration,
                "CREATE TRIGGER keep AFTER INSERT ON orders FOR EACH ROW EXECUTE FUNCTION keep()
                SELECT id FROM orders => 1",
            );
        });
        wait_for_waiter(watcher);
        check(writer, "COMMIT");
    });

    // ReQL, and so a schema file, cannot wait for the writer.
    check(writer, "BEGIN\nINSERT INTO orders VALUES (2)");
    let renamed = "r.table('orders').config().update(c => ({sql: {triggers: c('sql')('triggers').merge({name: 'other'})}}))";
    super::reql(&database.server, renamed);
    check(writer, "COMMIT => error 40001");
}
