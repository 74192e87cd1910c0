//! Feeds whose rules follow references: notes belong to tasks, and those to rooms with members.

use std::collections::BTreeSet;

use photondb::Cursor;
use photondb_base::{Random, SeededRandom};
use serde_json::{Value, json};

use super::{App, ROOMS, assert_ends, feed, pending};

const CHANGED: &str = "The rules have changed";

/// Ann sees task 1, and not task 2. Each has a note.
fn tracker() -> App {
    let app = App::with_rules("{read: [{field: 'task', references: 'tasks'}]}");
    app.run("r.expr(['tasks', 'rooms']).forEach(name => r.tableCreate(name))");
    app.set_rules("r.table('tasks')", "{read: [{field: 'room', references: 'rooms'}]}");
    let by_members =
        r#"[{field: 'id', auth: 'rooms', where: "(auth, row) => row.hasFields('closed').not()"}]"#;
    app.set_rules("r.table('rooms')", &format!(r#"{{with: {{rooms: "{ROOMS}"}}, read: {by_members}}}"#));

    app.run("MEMBERS.insert({user: 'ann', room: 'a'})");
    app.run("r.table('rooms').insert([{id: 'a'}, {id: 'b'}])");
    app.run("r.table('tasks').insert([{id: 1, room: 'a'}, {id: 2, room: 'b'}])");
    app.run("NOTES.insert([{id: 1, task: 1}, {id: 2, task: 2}])");
    app.run("[NOTES.indexCreate('task'), NOTES.indexCreate('both', row => [row('task'), row('id')]), NOTES.indexWait()]");

    // Until the hidden indexes are built, a new task ends the feeds.
    while !app.run("r.db('rethinkdb').table('jobs').filter({type: 'index_construction'})").is_empty() {
        std::thread::yield_now();
    }
    app
}

#[test]
fn new_and_edited_tasks_leave_a_feed_open() {
    let app = tracker();
    let mut notes = feed(&app.ann, "NOTES.changes()('new_val')('id')");
    let mut count = feed(&app.ann, "NOTES.count().changes()('new_val')");

    app.run("r.table('tasks').update({title: 'edited'})");
    app.run("r.table('tasks').insert([{id: 3, room: 'a'}, {id: 4, room: 'b'}])");
    app.run("NOTES.insert([{id: 3, task: 3}, {id: 4, task: 4}])");
    app.run("r.table('tasks').get(2).delete()");
    assert_eq!(pending(&mut notes), json!([3]));
    assert_eq!(pending(&mut count), json!([2]));
}

#[test]
fn a_feed_ends_when_rows_are_hidden_or_revealed_without_being_written() {
    for change in [
        "r.table('tasks').get(1).update({room: 'b'})",
        "r.table('tasks').get(2).update({room: 'a'})",
        "r.table('tasks').get(1).delete()",
        "[r.table('tasks').get(2).update({room: 'a'}), NOTES.get(2).delete()]",
        "[NOTES.insert({task: 3}), r.table('tasks').insert({id: 3, room: 'a'})]",
        "r.table('rooms').get('a').update({closed: true})",
        "MEMBERS.delete()",
        "r.table('rooms').config().update({rules: null})",
        "r.table('tasks').grant('ann', {read: false})",
    ] {
        let app = tracker();
        let mut notes = feed(&app.ann, "NOTES.changes()");
        app.run(change);
        assert_ends(&mut notes, CHANGED);
    }
}

#[test]
fn a_feed_of_one_task_ignores_the_others() {
    for notes in [
        "NOTES.getAll(1, {index: 'task'})",
        "NOTES.filter({task: 1})",
        "NOTES.between([1, r.minval], [1, r.maxval], {index: 'both'}).orderBy({index: 'both'}).limit(5)",
    ] {
        let app = tracker();
        let mut changes = feed(&app.ann, &format!("{notes}.changes()('new_val')('id')"));
        app.run("[r.table('tasks').get(2).update({room: 'a'}), r.table('tasks').get(2).delete()]");
        app.run("NOTES.insert({id: 3, task: 1})");
        assert_eq!(pending(&mut changes), json!([3]), "{notes}");

        app.run("r.table('tasks').get(1).delete()");
        assert_ends(&mut changes, CHANGED);
    }
}

#[test]
fn a_slow_reader_cannot_see_deleted_notes_by_taking_the_key_of_their_task() {
    let app = tracker();
    let mut notes = feed(&app.ann, "NOTES.changes()");
    app.run("[NOTES.get(2).delete(), r.table('tasks').get(2).delete()]");
    app.run("r.table('tasks').insert({id: 2, room: 'a'})");
    assert_eq!(pending(&mut notes), json!([]));
}

#[test]
fn rules_that_lead_in_a_circle_are_refused() {
    let app = tracker();
    for target in ["rooms", "notes"] {
        let rules = format!("{{read: [{{field: 'parent', references: '{target}'}}]}}");
        let error = app.run(&format!("r.table('rooms').config().update({{rules: {rules}}})('first_error')"));
        assert!(error[0].print().contains("lead back to `test.rooms`"), "{error:?}");
    }
}

/// Applies the rows of a feed to a copy. Returns `false` if it has to be opened again.
fn catch_up(changes: &mut Cursor, copy: &mut BTreeSet<String>) -> bool {
    for row in pending(changes).as_array().expect("rows") {
        if let Value::String(error) = row {
            assert!(error.contains(CHANGED), "{error}");
            return false;
        }
        assert!(row["old_val"].is_null() || copy.remove(&row["old_val"].to_string()), "{row} was not shown");
        assert!(row["new_val"].is_null() || copy.insert(row["new_val"].to_string()), "{row} is repeated");
    }
    true
}

#[test]
#[ignore = "long run"]
fn under_random_writes_a_feed_has_the_rows_of_its_query_or_ends() {
    let app = tracker();
    let random = SeededRandom::new(1);
    let queries = [
        "NOTES",
        "NOTES.getAll(1, 2, {index: 'task'})",
        "NOTES.orderBy({index: 'id'}).limit(3)",
        "NOTES.eqJoin('task', NOTES)",
    ];
    let open = |query: &str| {
        (feed(&app.ann, &format!("{query}.changes({{includeInitial: true}})")), BTreeSet::new())
    };
    let mut feeds = queries.map(open);

    let mut endings = 0;
    for round in 0..300 {
        for _ in 0..=random.below(4) {
            let note = random.below(8);
            let task = random.below(12);
            let task = if task < 8 { task.to_string() } else { format!("[{task}, 1]") };
            app.run(&match random.below(12) {
                0 => format!("r.table('tasks').get({task}).delete()"),
                1 => format!("r.table('tasks').get({task}).replace({{id: {task}, room: 'b'}})"),
                2 | 3 => format!("r.table('tasks').get({task}).replace({{id: {task}, room: 'a'}})"),
                4..7 => format!("NOTES.get({note}).delete()"),
                _ => format!("NOTES.get({note}).replace({{id: {note}, task: {task}}})"),
            });
        }

        for (query, followed) in queries.iter().zip(&mut feeds) {
            while !catch_up(&mut followed.0, &mut followed.1) {
                *followed = open(query);
                endings += 1;
            }
            let rows = pending(&mut feed(&app.ann, query));
            let expected: BTreeSet<_> = rows.as_array().expect("rows").iter().map(Value::to_string).collect();
            assert_eq!(followed.1, expected, "{query} in round {round}");
        }
    }
    assert!((1..500).contains(&endings), "{endings} of 1200");
}
