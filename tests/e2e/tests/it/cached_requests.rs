//! What servers keep between the requests of a user never outlasts a change, also at a follower.

use photondb_test_support::{Cluster, Server, ServerOptions};
use serde_json::{Value, json};

use crate::credentials::{Key, USERS, request, run, term};

/// Enough for each thread of a server to have the plan, and for a user's rules to be bound.
const REPETITIONS: usize = 6;
const TABLES: &str = "CREATE TABLE members (uid text, room int, PRIMARY KEY (uid, room));
    CREATE INDEX by_user ON members (uid);
    CREATE TABLE messages (id int PRIMARY KEY, room int NOT NULL, note text);
    INSERT INTO members VALUES ('ann', 1), ('ann', 2), ('bob', 3);
    INSERT INTO messages VALUES (1, 1, 'a'), (2, 2, 'b'), (3, 3, 'c')";
const ROOMS: &str =
    r#"{rooms: "auth => r.table('members').getAll(auth('uid'), {index: 'by_user'})('room')"}"#;

#[derive(Clone, Copy, Debug)]
enum Language {
    Reql,
    Sql,
    Graphql,
}

const LANGUAGES: [Language; 3] = [Language::Reql, Language::Sql, Language::Graphql];

/// The notes of the messages that a key sees, or the status of a refusal. A missing note is `-`.
fn notes(server: &Server, key: &Key, language: Language) -> String {
    let (route, body, place) = match language {
        Language::Reql => {
            let query: Value =
                serde_json::from_str(&term("r.table('messages').between(0, 9).orderBy('id')")).expect("JSON");
            ("POST /api/query", json!({ "query": query }), "/result")
        }
        Language::Sql => {
            let body = json!({ "sql": "SELECT * FROM messages WHERE id < $1 ORDER BY id", "params": [9] });
            ("POST /api/sql", body, "/results/0/rows")
        }
        Language::Graphql => {
            let query = "query($end: Int!) { messages(where: {id: {lt: $end}}) { nodes { note } } }";
            let body = json!({ "query": query, "variables": { "end": 9 } });
            ("POST /api/graphql/test", body, "/data/messages/nodes")
        }
    };
    let (status, answer) = request(server, route, Some(&key.text), &body);
    match answer.pointer(place).and_then(Value::as_array) {
        Some(rows) => rows.iter().map(|row| row["note"].as_str().unwrap_or("-")).collect(),
        None if status == 200 => answer["errors"][0]["message"].to_string(),
        None => status.to_string(),
    }
}

fn sql(server: &Server, text: &str) {
    let (status, answer) = request(server, "POST /api/sql", None, &json!({ "sql": text }));
    assert_eq!(status, 200, "{answer}");
}

fn key_of(server: &Server, uid: &str) -> Key {
    let settings = json!({ "user": "device", "scope": "readonly", "auth": { "uid": uid } });
    let (status, key) = request(server, "POST /api/auth/keys", None, &settings);
    assert_eq!(status, 201, "{key}");
    let text = |field: &str| key[field].as_str().expect(field).to_owned();
    Key { user: format!("pdb_{}", text("id")), text: text("key") }
}

#[test]
fn each_change_holds_for_the_next_request_at_a_single_server() {
    let folder = tempfile::tempdir().expect("a folder");
    let options = ServerOptions { http: true, ..ServerOptions::default() };
    let server = Server::start_with(folder.path(), &options).expect("a server");
    check_changes(&server, &[&server]);
}

#[test]
#[ignore = "long run"]
fn each_change_holds_for_the_next_request_in_a_cluster() {
    let folder = tempfile::tempdir().expect("a folder");
    let cluster = Cluster::start_with_http(folder.path(), |_| {}).expect("a cluster");
    let leading = cluster.leader().expect("a leader");
    let [leader, follower] =
        [leading, (leading + 1) % 3].map(|number| cluster.members[number].server.as_ref().expect("it runs"));
    check_changes(leader, &[follower, leader]);
}

/// Makes changes at the leader, and reads at each of `readers` after each.
fn check_changes(leader: &Server, readers: &[&Server]) {
    let set_rules = |read: &str| {
        let config = format!("{{graphql: {{}}, rules: {{with: {ROOMS}, read: [{read}]}}}}");
        run(leader, &format!("r.table('messages').config().update({config})"));
    };
    let assert_sees = |key: &Key, expected: fn(Language) -> &'static str| {
        for _ in 0..REPETITIONS {
            for (server, language) in readers.iter().flat_map(|it| LANGUAGES.map(|of| (it, of))) {
                let found = notes(server, key, language);
                let expected = expected(language);
                let is_expected_error =
                    found.starts_with('"') && expected.contains(' ') && found.contains(expected);
                assert!(
                    found == expected || is_expected_error,
                    "{language:?}: {found} instead of {expected}"
                );
            }
        }
    };

    sql(leader, TABLES);
    run(leader, &format!("{USERS}.insert({{id: 'device', password: 'a long password', role: 'user'}})"));
    set_rules("{field: 'room', auth: 'rooms'}");
    let [ann, bob] = ["ann", "bob"].map(|uid| key_of(leader, uid));
    assert_sees(&ann, |_| "ab");
    assert_sees(&bob, |_| "c");

    sql(leader, "DELETE FROM members WHERE uid = 'ann' AND room = 2");
    assert_sees(&ann, |_| "a");

    set_rules("{field: 'room', auth: 'rooms'}, {field: 'id', value: 3}");
    assert_sees(&ann, |_| "ac");
    set_rules("{field: 'room', auth: 'rooms'}");
    assert_sees(&ann, |_| "a");

    sql(leader, "ALTER TABLE messages DROP COLUMN note");
    assert_sees(&ann, |language| match language {
        Language::Reql | Language::Sql => "-",
        Language::Graphql => "does not have a field `note`",
    });

    run(leader, &ann.deletion());
    assert_sees(&ann, |_| "401");
}
