//! The tools replace the indexes and tables that row rules read, although nobody can drop these.

use crate::support::Fixture;

const MEMBERS: &str = "r.table('members')";
const RULES: &str = r#"{with: {rooms: "auth => r.table('members').getAll(auth('uid'), {index: 'user'})('room')"},
    read: [{field: 'room', auth: 'rooms'}]}"#;
const INDEXES_AND_ROOMS: &str = "[r.table('members').indexList(), r.table('members').getAll('ann', {index: 'user'})('room').coerceTo('array')]";

fn run(fixture: &Fixture, query: &str) -> String {
    let values = fixture.database.run(query).unwrap_or_else(|error| panic!("{query}: {error}"));
    assert_eq!(values[0].get("first_error"), None, "{query}");
    photondb_datum::json::to_string(&values[0]).expect("is JSON")
}

fn add_members(fixture: &Fixture, primary_key: &str) {
    run(fixture, &format!("r.tableCreate('members', {{primaryKey: '{primary_key}'}})"));
    run(fixture, &format!("{MEMBERS}.insert({{id: 1, key: 2, user: 'ann', room: 'a'}})"));
    run(fixture, &format!("{MEMBERS}.indexCreate('user').do(_ => {MEMBERS}.indexWait())"));
}

fn set_rules(fixture: &Fixture, rules: &str) {
    run(fixture, &format!("r.table('notes').config().update({{rules: {rules}}})"));
}

fn with_rules() -> Fixture {
    let fixture = Fixture::start();
    add_members(&fixture, "id");
    run(&fixture, "r.tableCreate('notes')");
    set_rules(&fixture, RULES);
    fixture
}

/// Gives the index another function, and leaves the draft of an interrupted replacement.
fn spoil_index(fixture: &Fixture) {
    run(fixture, &format!("{MEMBERS}.indexCreate('room').do(_ => {MEMBERS}.indexWait())"));
    run(fixture, &format!("{MEMBERS}.indexRename('room', 'user', {{overwrite: true}})"));
    run(fixture, &format!("{MEMBERS}.indexCreate('$reql_temp_index$_user')"));
}

#[test]
fn a_restore_replaces_the_index() {
    let fixture = with_rules();
    let folder = tempfile::tempdir().expect("a folder");
    let dump = folder.path().join("all.tar.gz");
    fixture.did(&format!("dump -f {}", dump.display()));

    spoil_index(&fixture);
    fixture.did(&format!("restore {} --force", dump.display()));
    assert_eq!(run(&fixture, INDEXES_AND_ROOMS), r#"[["user"],["a"]]"#);
}

#[test]
fn a_migration_replaces_the_index_and_the_table() {
    let (source, copy) = (with_rules(), Fixture::start());
    let migrate = format!("migrate --from 127.0.0.1:{}", source.port);
    copy.did(&migrate);

    spoil_index(&copy);
    copy.did(&format!("{migrate} --resume"));
    assert_eq!(run(&copy, INDEXES_AND_ROOMS), r#"[["user"],["a"]]"#);

    set_rules(&source, "null");
    run(&source, "r.tableDrop('members')");
    add_members(&source, "key");
    set_rules(&source, RULES);
    copy.did(&format!("{migrate} --delete"));
    assert_eq!(run(&copy, &format!("{MEMBERS}.get(2)('room')")), r#""a""#);
    assert_eq!(run(&copy, INDEXES_AND_ROOMS), r#"[["user"],["a"]]"#);
}

#[test]
fn a_unique_index_over_an_unfit_document_is_rebuilt() {
    let fixture = Fixture::start();
    // A restore accepts what an earlier version has stored.
    run(&fixture, "r.tableCreate('t', {data: {unfinished_restore: true}})");
    run(&fixture, "r.table('t').insert({seat: {row: 1}})");
    run(&fixture, "r.table('t').indexCreate('seat', {unique: true}).do(_ => r.table('t').indexWait())");
    run(&fixture, "r.table('t').config().update({data: null})");

    assert_eq!(fixture.did("index-rebuild --force"), "Rebuilt 1 index\n");
    let other = "r.table('t').indexCreate('other', row => [row('seat')], {unique: true})";
    assert!(fixture.database.run(other).is_err());
}
