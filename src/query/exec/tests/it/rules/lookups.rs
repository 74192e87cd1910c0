//! The functions in `with`.

use photondb_base::inline_budget::{InlineBudget, run_inline};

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
fn a_lookup_runs_once_until_what_it_names_changes() {
    let site = rooms(ROOMS);
    let members_read_by = |auth, expected| {
        let rows_read = || site.services.shards.statistics(site.table_id("members")).unwrap().rows_read;
        let before = rows_read();
        assert_eq!(site.ask(auth, "r.table('t').map(row => r.table('t').get(row('id'))('id'))"), expected);
        rows_read() - before
    };
    assert_eq!(members_read_by(ANN, "[1,3,4]"), 2);
    assert_eq!(members_read_by("{uid: 'bob'}", "[2,4]"), 1);
    site.insert("t", "{id: 5, room: 'a'}");
    assert_eq!(members_read_by(ANN, "[1,3,4,5]"), 0);

    site.admin("r.table('members').get(1).update({room: 'b'})");
    assert_eq!(members_read_by(ANN, "[1,2,4]"), 2);
    assert_eq!(members_read_by(ANN, "[1,2,4]"), 0);

    // Other claims could give another result.
    assert_eq!(members_read_by("{uid: 'ann', team: 1}", "[1,2,4]"), 2);
}

#[test]
fn a_kept_lookup_follows_its_rules_and_an_emptied_table() {
    let site = rooms(ROOMS);
    assert_eq!(site.visible(ANN), "[1,3,4]");
    site.set_rules(
        "t",
        &format!("{{with: {{rooms: \"{ROOMS}\"}}, read: [{{field: 'room', auth: 'rooms'}}]}}"),
    );
    assert_eq!(site.visible(ANN), "[1,3]");
    site.admin("r.table('members').delete()");
    assert_eq!(site.visible(ANN), "[]");
    site.insert("members", "{id: 1, user: 'ann', room: 'a'}");
    assert_eq!(site.visible(ANN), "[3]");
}

#[test]
fn a_lookup_that_has_exceeded_the_budget_of_its_thread_is_not_kept() {
    let site =
        rooms("auth => [r.table('members').get(1)('room').default('b'), r.table('members').get(2)('room')]");
    for rows_max in 0..3 {
        let budget = InlineBudget { rows_max, bytes_max: usize::MAX };
        assert!(run_inline(budget, || site.ask(ANN, "r.table('t')('id')")).is_err());
    }
    assert_eq!(site.visible(ANN), "[1,3,4]");
}

#[test]
fn a_transaction_that_is_rolled_back_leaves_no_rights() {
    let site = rooms(ROOMS);
    site.set_rules("members", "{read: true, insert: true}");
    assert_eq!(site.visible(ANN), "[1,3,4]");
    let query = "r.table('members').insert({user: 'ann', room: 'b'}).do(_ => r.error(r.table('t')('id').coerceTo('array').toJSON()))";
    let answer = answer_text(site.run(user(ANN), query, r#"{"read_mode": "serializable"}"#));
    assert!(answer.starts_with("[1,2,3,4]"), "{answer}");
    assert_eq!(site.visible(ANN), "[1,3,4]");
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
