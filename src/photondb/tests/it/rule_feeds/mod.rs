//! Changefeeds of restricted users.

mod costs;
mod endings;
mod joined;
mod model;
mod references;

use std::time::Duration;

use photondb::{Cursor, Database, DatabaseOptions, Datum, RestrictedLimits, Session};
use serde_json::{Value, json};

const ROOMS: &str = "auth => r.table('members').getAll(auth('uid'), {index: 'user'})('room')";

/// A database with the tables `notes` and `members`, and the restricted users `ann` and `bob`.
struct App {
    database: Database,
    ann: Session,
    bob: Session,
}

impl App {
    fn new() -> Self {
        let database = Database::open(&DatabaseOptions::in_memory()).expect("opens");
        for query in [
            "r.expr(['notes', 'members']).forEach(name => r.tableCreate(name))",
            "r.table('members').indexCreate('user')",
            "r.table('members').indexWait()",
            "r.db('rethinkdb').table('users').insert(r.expr(['ann', 'bob']).map(id => ({id: id, password: false, role: 'user'})))",
        ] {
            run(&database, query);
        }
        let [ann, bob] = ["ann", "bob"].map(|user| database.session(user).expect("a session"));
        Self { database, ann, bob }
    }

    fn with_rules(rules: &str) -> Self {
        let app = Self::new();
        app.set_rules("NOTES", rules);
        app
    }

    /// Notes are visible in the rooms that a function finds.
    fn with_rooms(rooms: &str) -> Self {
        Self::with_rules(&format!(
            r#"{{with: {{rooms: "{rooms}"}}, read: [{{field: 'room', auth: 'rooms'}}]}}"#
        ))
    }

    fn run(&self, query: &str) -> Vec<Datum> {
        run(&self.database, query)
    }

    fn set_rules(&self, table: &str, rules: &str) {
        self.run(&format!("{table}.config().update({{rules: r.literal({rules})}})"));
    }

    fn limit(&self, change: impl FnOnce(&mut RestrictedLimits)) {
        let mut limits = RestrictedLimits::default();
        change(&mut limits);
        *self.database.process().restricted_limits.write() = limits;
    }
}

/// Replaces the short names of the tables.
fn expand(query: &str) -> String {
    query.replace("NOTES", "r.table('notes')").replace("MEMBERS", "r.table('members')")
}

fn run(database: &Database, query: &str) -> Vec<Datum> {
    let rows = database.run(&expand(query)).unwrap_or_else(|error| panic!("{query}: {error}"));
    assert!(rows.iter().all(|row| row.get("first_error").is_none()), "{query}: {rows:?}");
    rows
}

fn feed(session: &Session, query: &str) -> Cursor {
    session.query(&expand(query)).unwrap_or_else(|error| panic!("{query}: {error}"))
}

/// The error of a query that cannot be started.
fn refusal(session: &Session, query: &str) -> String {
    session.query(&expand(query)).err().unwrap_or_else(|| panic!("{query} is accepted")).to_string()
}

/// The rows that a feed has for the writes so far, and its error as a string.
fn pending(feed: &mut Cursor) -> Value {
    let to_json = |row: Datum| serde_json::from_str(&row.print()).expect("JSON");
    let rows = std::iter::from_fn(|| feed.next_within(Duration::ZERO));
    rows.map(|row| row.map_or_else(|error| Value::from(error.to_string()), to_json)).collect()
}

/// Checks that a feed ends with an error, and has no row before it.
#[track_caller]
fn assert_ends(feed: &mut Cursor, message: &str) {
    let rows = pending(feed);
    assert!(rows[0].as_str().is_some_and(|error| error.contains(message)) && feed.has_ended(), "{rows}");
}

#[test]
fn a_row_that_leaves_the_view_looks_deleted() {
    let app = App::with_rules("{owner: 'author'}");
    let [mut ann, mut bob] = [&app.ann, &app.bob].map(|user| feed(user, "NOTES.changes()"));
    app.run("NOTES.insert({id: 1, author: 'ann'})");
    app.run("NOTES.get(1).update({author: 'bob'})");
    let (before, after) = (json!({"id": 1, "author": "ann"}), json!({"id": 1, "author": "bob"}));
    assert_eq!(
        pending(&mut ann),
        json!([{"old_val": null, "new_val": before}, {"old_val": before, "new_val": null}])
    );
    assert_eq!(pending(&mut bob), json!([{"old_val": null, "new_val": after}]));
}

#[test]
fn users_with_other_rights_share_no_rows() {
    let by_function =
        r#"{read: [{field: 'kind', value: 'note', where: "(auth, row) => row('author').eq(auth('uid'))"}]}"#;
    for rules in
        ["{owner: 'author'}", by_function, &by_function.replace("auth('uid')", "auth.pluck('uid')('uid')")]
    {
        let app = App::with_rules(rules);
        let admin = app.database.session("admin").expect("a session");
        for query in ["NOTES", "NOTES.orderBy({index: 'id'}).limit(5)", "NOTES.sum('n')"] {
            app.run("NOTES.delete()");
            let query = format!("{query}.changes()");
            let mut feeds = [&admin, &app.ann, &app.bob, &app.ann].map(|user| feed(user, &query));
            app.run("NOTES.insert({id: 1, kind: 'note', author: 'ann', n: 1})");
            let counts = feeds.each_mut().map(|feed| pending(feed).as_array().map(Vec::len));
            assert_eq!(counts, [1, 1, 0, 1].map(Some), "{query} under {rules}");
        }
    }
}

#[test]
fn functions_after_changes_read_tables_under_their_current_rules() {
    let app = App::with_rooms(ROOMS);
    app.set_rules("MEMBERS", "{owner: 'user'}");
    app.run("[NOTES.insert({id: 1, room: 'a'}), MEMBERS.insert({id: 1, user: 'ann', room: 'a'})]");
    let mut counts = feed(&app.ann, "MEMBERS.changes().map(change => NOTES.count())");
    app.run("MEMBERS.get(1).update({seen: 1})");
    assert_eq!(pending(&mut counts), json!([1]));
    app.run("MEMBERS.get(1).delete()");
    assert_eq!(pending(&mut counts), json!([0]));
}

#[test]
fn each_user_has_a_limited_number_of_feeds() {
    let app = App::with_rules("{owner: 'author'}");
    app.limit(|limits| limits.feeds_max = 3);
    let second_session = app.database.session("ann").expect("a session");
    let (first, _union) =
        (feed(&app.ann, "NOTES.changes()"), feed(&second_session, "NOTES.union(NOTES).changes()"));
    assert!(refusal(&app.ann, "NOTES.get(1).changes()").contains("Limit reached: a user may have at most 3"));
    let _other_user = feed(&app.bob, "NOTES.changes()");
    drop(first);
    feed(&app.ann, "NOTES.get(1).changes()");
}

#[test]
fn options_cannot_enlarge_the_queue() {
    let app = App::with_rules("{owner: 'author'}");
    app.limit(|limits| limits.feed_queue_bytes_max = 20_000);
    let mut feed = feed(&app.ann, "NOTES.changes({changefeedQueueSize: 1000000})");
    app.run("NOTES.insert(r.range(500).map(id => ({id: id, author: 'ann'})))");
    assert!(pending(&mut feed)[0]["error"].as_str().is_some_and(|error| error.contains("skipped")));
}

#[test]
fn a_feed_ends_if_a_change_takes_too_many_steps() {
    let app = App::with_rules("{owner: 'author'}");
    let slow = "r.range(row('n')).map(n => n.mul(2)).sum()";
    let mut feeds = [
        format!("NOTES.filter(row => {slow}.ge(0)).changes()"),
        format!("NOTES.map(row => {slow}.default(0)).changes()"),
        format!("NOTES.changes()('new_val').map(row => {slow})"),
        format!("NOTES.changes()('new_val').limit(9).map(row => {slow})"),
        format!("NOTES.orderBy({{index: 'id'}}).map(row => {slow}).limit(9).changes()"),
        format!("NOTES.sum(row => {slow}).changes()"),
    ]
    .map(|query| feed(&app.ann, &query));
    app.run("NOTES.insert([{id: 1, author: 'ann', n: 5}, {id: 2, author: 'bob', n: 1e12}])");
    for feed in &mut feeds {
        assert!(pending(feed).as_array().is_some_and(|rows| rows.len() == 1) && !feed.has_ended());
    }
    app.run("NOTES.insert({id: 3, author: 'ann', n: 1e12})");
    feeds.iter_mut().for_each(|feed| assert_ends(feed, "Limit reached: the functions of a changefeed"));
}
