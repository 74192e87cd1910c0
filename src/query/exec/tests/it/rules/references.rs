//! Clauses with `references`.

use super::costs::within;
use super::{Site, user};
use crate::support::answer_text;

const ANN: &str = "{uid: 'ann'}";
const BY_TASK: &str = "read: [{field: 'task', references: 'tasks'}]";

/// The rows of `t` are comments on the tasks of projects. Ann sees the tasks 1 and 3.
fn tracker(comments: &str, writes: &str) -> Site {
    let site = Site::with(comments, &format!("{{{BY_TASK}, {writes}}}"));
    site.admin("[r.tableCreate('projects'), r.tableCreate('tasks')]");
    site.insert("projects", "[{id: 'a', lead: 'ann'}, {id: 'b', lead: 'bob'}]");
    site.insert("tasks", "[{id: 1, project: 'a'}, {id: 2, project: 'b'}, {id: 3, project: 'a'}]");
    site.set_rules("projects", "{owner: 'lead'}");
    site.set_rules("tasks", "{read: [{field: 'project', references: 'test.projects'}], insert: true}");
    site
}

#[test]
fn a_row_is_visible_with_the_row_that_it_refers_to() {
    let long = "x".repeat(500);
    let tasks = format!("[1, 2, 3, [1, 2], 9, null, {{id: 1}}, '1', '{long}', []]");
    let site = tracker(
        &format!("r.map(r.range(), {tasks}, (id, task) => ({{id: id, task: task}}))"),
        "insert: false",
    );
    assert_eq!(site.visible(ANN), "[0,2]");
    assert_eq!(site.visible("{uid: 'bob'}"), "[1]");
    assert_eq!(site.visible("{uid: null}"), "[]");

    site.admin("r.table('tasks').get(1).update({project: 'b'})");
    assert_eq!(site.visible(ANN), "[2]");
    site.admin("r.table('projects').get('b').update({lead: 'ann'})");
    assert_eq!(site.visible(ANN), "[0,1,2]");
    site.set_rules("projects", "null");
    assert_eq!(site.visible(ANN), "[]");

    site.set_rules("tasks", "{read: [{field: 'project', references: 'missing'}]}");
    let error = site.ask(ANN, "r.table('t').count()");
    assert!(
        error.starts_with(
            "The rule `read[0]` of table `test.tasks` cannot be evaluated. Table `test.missing`"
        ),
        "{error}"
    );
}

#[test]
fn an_array_is_one_key() {
    for others in [0, 400] {
        let site = tracker("[{id: -1, task: ['a', 1]}, {id: -2, task: ['b', 1]}]", "insert: true");
        site.insert("t", &format!("r.range({others}).map(id => ({{id: id, task: 2}}))"));
        site.insert("tasks", "[{id: ['a', 1], project: 'a'}, {id: ['b', 1], project: 'b'}]");

        assert_eq!(site.visible(ANN), "[-1]");
        assert_eq!(
            site.ask(ANN, "r.table('t').insert([{task: ['a', 1]}, {task: ['b', 1]}])('inserted')"),
            "1"
        );
    }
}

#[test]
fn queries_answer_alike_whether_keys_are_listed_or_looked_up() {
    for rows in [40, 1200] {
        let site = tracker(
            &format!("r.range({rows}).map(n => ({{id: n, task: n.mod(5), n: n.mod(7)}}))"),
            "insert: false",
        );
        let copy = site.copy("row => r.expr([1, 3]).contains(row('task'))");
        site.index("t", "'n'");
        copy.index("t", "'n'");

        let queries = [
            "r.table('t').count()",
            "r.table('t').skip(5).limit(4)",
            "r.table('t').orderBy({index: r.desc('n')}).limit(30)",
            "r.table('t').between(1, 6, {index: 'n'}).sum('id')",
            "r.table('t').getAll(1, 2, 3)",
            "r.table('t').filter({n: 3}).group('task').count().ungroup()",
            "r.table('t').distinct({index: 'n'})",
            "r.table('t').eqJoin('n', r.table('t')).count()",
            "r.table('t').map(row => r.branch(row('task').eq(2), r.error('hidden'), 1)).sum()",
        ];
        site.assert_answers_like(&copy, ANN, &queries);
    }
}

#[test]
fn the_cost_of_a_read_follows_its_own_rows() {
    let site = tracker("r.range(3000).map(n => ({id: n, task: n}))", "insert: false");
    site.insert("tasks", "r.range(4, 10100).map(id => ({id: id, project: 'b'}))");

    assert_eq!(within(&site, 20, ANN, "r.table('t')('id')"), "[1,3]");
    assert_eq!(within(&site, 5, "{uid: 'bob'}", "r.table('t').get(7)('id')"), "7");
    assert_eq!(site.ask("{uid: 'bob'}", "r.table('t').count()"), "2997");
}

#[test]
fn a_write_cannot_add_a_reference_to_a_hidden_row() {
    let site = tracker("[{id: 1, task: 2, author: 'ann'}, {id: 2, task: 2}]", "owner: 'author'");
    let error = |write: &str| site.ask(ANN, &format!("r.table('t').{write}('first_error').default('')"));

    for write in
        ["insert({task: 2})", "insert({task: 9})", "insert({task: [1, 2]})", "get(1).update({task: 9})"]
    {
        assert!(error(write).contains("`task` refers to no row of `tasks` that you can read"), "{write}");
    }
    for write in ["insert({task: 1})", "insert({task: null})", "get(1).update({text: 1})"] {
        assert_eq!(error(write), "\"\"", "{write}");
    }
    assert_eq!(site.ask(ANN, "r.table('t').get(2).delete()('skipped')"), "1");
}

#[test]
fn a_query_can_refer_to_the_rows_that_it_has_inserted() {
    for options in ["{}", r#"{"read_mode": "serializable"}"#] {
        let site = tracker("[]", "insert: true");
        let query = "[r.table('t').count(), r.table('projects').insert({id: 'c'})('inserted'),
            r.table('tasks').insert({id: 4, project: 'c'})('inserted'), r.table('t').insert({task: 4})('inserted'),
            r.table('t').count()]";
        assert_eq!(answer_text(site.run(user(ANN), query, options)), "[0,1,1,1,1]", "{options}");
    }
}

#[test]
fn a_circle_fails_the_query() {
    let site = tracker("[{id: 1, task: 1}]", "insert: false");
    site.set_rules("projects", "{read: [{field: 'id', references: 't'}]}");
    assert!(site.ask(ANN, "r.table('t').get(1)").contains("lead in a circle"));
}

/// Ann has written a row of `t` about her list `gifts`, and has then deleted the list.
fn with_deleted_list(rules: &str) -> Site {
    let site = Site::with("[{id: 1, list: 'gifts', author: 'ann'}]", rules);
    site.admin("r.tableCreate('lists')");
    site.set_rules("lists", "{owner: 'owner'}");
    site
}

#[test]
fn a_key_stays_taken_while_rows_of_others_refer_to_it() {
    let by_keys = |keys: &str| {
        format!(r#"with: {{lists: "auth => {keys}"}}, read: [{{field: 'list', auth: 'lists'}}]"#)
    };
    let own = "r.table('lists').filter({owner: auth('uid')})";
    for read in [
        "read: [{field: 'list', references: 'lists'}]".to_owned(),
        "read: [{field: 'list', references: 'test.lists', where: '(auth, row) => false'}]".to_owned(),
        by_keys(&format!("{own}('id')")),
        by_keys(&format!("{own}.map(list => list('id')).coerceTo('array')")),
        by_keys(&format!(
            "r.table('t').limit(0).eqJoin('list', r.table('lists'))('right').union({own})('id')"
        )),
        by_keys("r.table('t').limit(0).eqJoin('list', r.table('lists'))('right')('id')"),
    ] {
        let site = with_deleted_list(&format!("{{owner: 'author', {read}}}"));
        for write in [
            "insert({id: 'gifts'})",
            "insert({id: 'gifts'}, {conflict: 'update'})",
            "get('gifts').replace({id: 'gifts'})",
        ] {
            for options in ["{}", r#"{"read_mode": "serializable"}"#] {
                let query = format!("r.table('lists').{write}");
                let answer = answer_text(site.run(user("{uid: 'bob'}"), &query, options));
                assert!(answer.contains("the key is taken"), "{read} {write}: {answer}");
            }
        }
        assert_eq!(site.ask("{uid: 'bob'}", "r.table('lists').insert({id: 'own'})('inserted')"), "1");
        assert_eq!(site.visible("{uid: 'bob'}"), "[]");
        assert_eq!(site.ask(ANN, "r.table('lists').insert({id: 'gifts'})('inserted')"), "1", "{read}");
    }
}

#[test]
fn a_key_is_free_if_it_reveals_nothing() {
    let insert = "r.table('lists').insert({id: 'gifts'})('inserted')";
    let referring = "{read: [{field: 'list', references: 'lists'}]}";

    let site = with_deleted_list(referring);
    assert_eq!(site.ask(ANN, insert), "0");
    site.admin("r.table('t').delete()");
    assert_eq!(site.ask(ANN, insert), "1");

    assert_eq!(with_deleted_list(referring).admin(insert), "1");

    let by_title =
        r#"{with: {titles: "auth => r.table('lists')('title')"}, read: [{field: 'list', auth: 'titles'}]}"#;
    assert_eq!(with_deleted_list(by_title).ask(ANN, insert), "1");

    // The key is the uid of its owner.
    let site = with_deleted_list(referring);
    site.set_rules("lists", "{owner: 'id'}");
    assert_eq!(site.ask("{uid: 'gifts'}", insert), "1");
}
