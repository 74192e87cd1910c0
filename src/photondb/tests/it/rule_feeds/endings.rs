//! A feed ends before a change reaches it that was made after its user's rights had changed.

use std::thread;

use serde_json::json;

use super::{App, ROOMS, assert_ends, feed, pending, refusal};

const RULES_CHANGED: &str = "The rules have changed";
const IDS: &str = "NOTES.changes()('new_val')('id')";

#[test]
fn feeds_end_with_other_rules_roles_and_permissions() {
    for (change, message) in [
        ("NOTES.config().update({rules: {owner: 'editor'}})", RULES_CHANGED),
        ("NOTES.config().update({rules: r.literal()})", RULES_CHANGED),
        ("r.db('rethinkdb').table('users').get('ann').update({role: 'service'})", RULES_CHANGED),
        ("NOTES.grant('ann', {read: false})", "`read` permission"),
    ] {
        let app = App::with_rules("{owner: 'author'}");
        let mut feeds = [IDS, "NOTES.count().changes()('new_val')"].map(|query| feed(&app.ann, query));
        app.run("[NOTES.indexCreate('other'), NOTES.config().update({durability: 'soft'}), r.tableCreate('other')]");
        app.run("NOTES.insert({id: 1, author: 'ann'})");
        assert_eq!(feeds.each_mut().map(pending), [json!([1]), json!([1])]);
        app.run(change);
        app.run("NOTES.insert({id: 2, author: 'ann'})");
        feeds.iter_mut().for_each(|feed| assert_ends(feed, message));
    }
}

#[test]
fn a_pause_is_no_loss_of_access() {
    const REFERRING: &str = "{read: [{field: 'note', references: 'notes'}]}";
    let app = App::with_rules("{owner: 'author'}");
    app.set_rules("MEMBERS", REFERRING);
    app.run("NOTES.grant('bob', {read: false, write: false})");
    let hidden_trees = || {
        let state = app.database.state();
        state.table("test", "notes").expect("exists").rule_indexes().iter().map(|index| index.tree).collect()
    };
    let before: Vec<_> = hidden_trees();
    let mut open = [IDS, "MEMBERS.changes()"].map(|query| feed(&app.ann, query));

    app.set_rules("NOTES", "{paused: true}");
    open.iter_mut().for_each(|feed| assert_ends(feed, RULES_CHANGED));
    for query in [IDS, "NOTES.get(1)", "NOTES.insert({id: 1})", "MEMBERS.count()"] {
        assert!(refusal(&app.ann, query).contains("`test.notes` is paused"), "{query}");
    }
    assert!(refusal(&app.bob, IDS).contains("has no rules that open it to you"));
    let mixed = app.database.run("r.table('notes').config().update({rules: {paused: true, read: true}})");
    assert!(format!("{mixed:?}").contains("rules.paused"), "{mixed:?}");

    app.set_rules("NOTES", "{owner: 'author'}");
    assert_eq!(hidden_trees(), before);
    let mut reopened = feed(&app.ann, IDS);
    app.run("NOTES.insert({id: 1, author: 'ann'})");
    assert_eq!(pending(&mut reopened), json!([1]));
}

#[test]
fn a_feed_without_rules_ends_when_its_user_becomes_restricted() {
    let app = App::with_rules("{owner: 'author'}");
    let set_role =
        |role| app.run(&format!("r.db('rethinkdb').table('users').get('ann').update({{role: '{role}'}})"));
    set_role("service");
    let mut feed = feed(&app.ann, IDS);
    set_role("user");
    app.run("NOTES.insert({id: 1, author: 'bob'})");
    assert_ends(&mut feed, RULES_CHANGED);
}

#[test]
fn feeds_end_when_a_lookup_of_their_rules_would_find_something_else() {
    let by_filter = "auth => MEMBERS.filter({user: auth('uid')})('room')";
    let nested =
        "auth => MEMBERS.getAll(auth('uid'), {index: 'user'}).map(m => MEMBERS.get(m('id').add(10))('room'))";
    let counted = "auth => r.branch(MEMBERS.getAll(auth('uid'), {index: 'user'}).count().eq(1), 'a', 'b')";
    let (leave, join) = ("MEMBERS.get(1).delete()", "MEMBERS.insert({id: 3, user: 'ann', room: 'b'})");
    let (touch, other) = ("MEMBERS.get(1).update({seen: 1})", "MEMBERS.get(2).update({room: 'c'})");
    let replace_index =
        "MEMBERS.indexCreate('room').do(_ => MEMBERS.indexRename('room', 'user', {overwrite: true}))";
    for (rooms, harmless, change) in [
        (ROOMS, touch, leave),
        (ROOMS, other, join),
        (ROOMS, other, "MEMBERS.get(1).update({room: 'b'})"),
        (ROOMS, other, "MEMBERS.get(2).update({user: 'ann'})"),
        (ROOMS, other, replace_index),
        (by_filter, other, join),
        (by_filter, touch, leave),
        (nested, other, "MEMBERS.get(11).update({room: 'b'})"),
        (counted, other, join),
        ("auth => MEMBERS.get(1)('room')", other, leave),
    ] {
        let app = App::with_rooms(rooms);
        app.run("MEMBERS.insert([{id: 1, user: 'ann', room: 'a'}, {id: 2, user: 'bob', room: 'b'}, {id: 11, room: 'a'}])");
        let mut feed = feed(&app.ann, IDS);
        app.run(harmless);
        app.run("NOTES.insert([{id: 1, room: 'a'}, {id: 2, room: 'b'}])");
        assert_eq!(pending(&mut feed), json!([1]), "{rooms} after {harmless}");
        app.run(change);
        app.run("NOTES.insert({id: 3, room: 'a'})");
        assert_ends(&mut feed, RULES_CHANGED);
    }
}

#[test]
fn a_shared_feed_ends_only_for_the_user_whose_rights_have_changed() {
    let app = App::with_rooms(ROOMS);
    app.run("MEMBERS.insert([{id: 1, user: 'ann', room: 'a'}, {id: 2, user: 'bob', room: 'a'}])");
    let queries = [IDS, "NOTES.count().changes()('new_val')"];
    let [mut ann, mut bob] = [&app.ann, &app.bob].map(|user| queries.map(|query| feed(user, query)));
    app.run("MEMBERS.get(1).delete()");
    app.run("NOTES.insert({id: 1, room: 'a'})");
    ann.iter_mut().for_each(|feed| assert_ends(feed, RULES_CHANGED));
    assert_eq!(bob.each_mut().map(pending), [json!([1]), json!([1])]);
}

#[test]
fn a_feed_that_is_opened_while_its_user_is_removed_gets_no_later_row() {
    let app = App::with_rooms(ROOMS);
    for round in 0..150 {
        app.run("MEMBERS.insert({id: 1, user: 'ann', room: 'a'})");
        let opened = thread::scope(|scope| {
            let opening = scope.spawn(|| app.ann.query("r.table('notes').changes()"));
            (0..round % 8).for_each(|_| thread::yield_now());
            app.run("MEMBERS.get(1).delete()");
            opening.join().expect("no panic")
        });
        app.run("NOTES.insert({room: 'a'})");
        let rows = opened.map_or_else(|error| json!([error.to_string()]), |mut feed| pending(&mut feed));
        let is_ended = rows[0].as_str().is_some_and(|error| error.contains(RULES_CHANGED));
        assert!(is_ended || rows == json!([]), "{rows}");
    }
}

#[test]
fn the_reads_of_rules_are_limited() {
    let app = App::with_rooms("auth => r.range(1500).map(id => MEMBERS.get(id)).count()");
    assert!(refusal(&app.ann, IDS).contains("Limit reached: the rules of a changefeed"));
}
