//! The functions in `with`.

use super::{Site, user};
use crate::support::answer_text;

const ROOMS: &str = r#"auth => r.table('members').getAll(auth('uid'), {index: 'user'})('room')"#;
const ANN: &str = "{uid: 'ann'}";

fn chat(with: &str, read: &str) -> Site {
    let site = Site::new();
    site.admin("r.tableCreate('members')");
    site.index("members", "'user'");
    site.insert(
        "members",
        "[{id: 1, user: 'ann', room: 'a'}, {id: 2, user: 'ann', room: 'c'}, {id: 3, user: 'bob', room: 'b'}]",
    );
    site.insert(
        "t",
        "[{id: 1, room: 'c'}, {id: 2, room: 'b'}, {id: 3, room: 'a'}, {id: 4, room: 'b', open: true}]",
    );
    site.set_rules("t", &format!("{{with: {{rooms: \"{with}\"}}, read: {read}}}"));
    site
}

fn rooms(with: &str) -> Site {
    chat(with, "[{field: 'room', auth: 'rooms'}, {field: 'open', value: true}]")
}

#[test]
fn lookups_read_closed_tables_and_follow_their_rows() {
    let site = rooms(ROOMS);
    assert_eq!(site.visible(ANN), "[1,3,4]");
    assert_eq!(site.visible("{uid: 'bob'}"), "[2,4]");
    assert!(site.ask(ANN, "r.table('members')").starts_with("Table `test.members` does not exist, or"));
    site.admin("r.table('members').get(2).delete()");
    assert_eq!(site.visible(ANN), "[3,4]");
}

#[test]
fn a_lookup_can_read_its_own_table() {
    let site = rooms("auth => r.table('t').filter({open: true})('room')");
    assert_eq!(site.visible(ANN), "[2,4]");
}

#[test]
fn a_lookup_runs_once_for_each_query() {
    let site = rooms(ROOMS);
    let rows_read = || site.services.shards.statistics(site.table_id("members")).unwrap().rows_read;
    let before = rows_read();
    assert_eq!(site.ask(ANN, "r.table('t').map(row => r.table('t').get(row('id'))('id'))"), "[1,3,4]");
    assert_eq!(rows_read() - before, 2);
}

#[test]
fn a_failed_lookup_denies_what_needs_it() {
    let site = rooms(ROOMS);
    // Null is no key, and a claim does not replace the result.
    assert_eq!(site.visible("{uid: null, rooms: ['a']}"), "[4]");
    assert_eq!(site.visible("{uid: 'bob', rooms: ['a']}"), "[2,4]");
    let site = chat(
        "auth => r.table('members').get(auth('uid'))('room')",
        "[{where: \"(auth, row) => auth('rooms').not()\"}]",
    );
    assert_eq!(site.visible(ANN), "[]");
}

#[test]
fn a_lookup_without_a_known_result_fails_the_query() {
    let prefix = "The rule `with.rooms` of table `test.t` cannot be evaluated. ";
    let missing = rooms("auth => r.table('gone')('room')").ask(ANN, "r.table('t')");
    assert_eq!(missing, format!("{prefix}Table `test.gone` does not exist. @ []"));
    let large = rooms("auth => r.range(10001)").ask(ANN, "r.table('t')");
    assert!(large.starts_with(&format!("{prefix}It needs more than 10000 values")), "{large}");
}

#[test]
fn options_of_the_query_do_not_reach_lookups() {
    let site = rooms("auth => r.table('members').filter(row => row('everybody').eq(true))('room')");
    site.admin("[r.dbCreate('other'), r.db('other').tableCreate('members')]");
    site.admin("r.db('other').table('members').insert({everybody: true, room: 'a'})");
    for options in [r#"{"db":[14,["other"]]}"#, r#"{"default":true}"#] {
        let answer = answer_text(site.run(user(ANN), "r.db('test').table('t')('id')", options));
        assert!(answer == "[4]" || answer.contains("`default`"), "{options}: {answer}");
    }
}

#[test]
fn a_query_gains_the_rights_that_its_own_writes_give_it() {
    for options in ["{}", r#"{"read_mode": "serializable"}"#] {
        let site = rooms(ROOMS);
        site.set_rules("members", "{owner: 'user'}");
        let query = "[r.table('t').count(), r.table('members').insert({room: 'b'})('inserted'), r.table('t').count()]";
        assert_eq!(answer_text(site.run(user(ANN), query, options)), "[3,1,4]", "{options}");
    }
}

#[test]
fn a_user_who_removes_all_members_is_not_stopped_at_their_own_row() {
    let site = rooms(ROOMS);
    site.insert("members", "{id: 4, user: 'eve', room: 'a'}");
    site.set_rules(
        "members",
        &format!("{{with: {{rooms: \"{ROOMS}\"}}, read: [{{field: 'room', auth: 'rooms'}}], delete: true}}"),
    );
    assert_eq!(
        site.ask(ANN, "r.expr([1, 4]).forEach(id => r.table('members').get(id).delete())('deleted')"),
        "2"
    );
}
