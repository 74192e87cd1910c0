//! `photondb schema` with folders on the disk, and the routes of the workbench.

use std::fs;

use serde_json::{Value, json};

use crate::support::Fixture;

#[test]
fn a_folder_is_pulled_checked_and_applied() {
    let fixture = Fixture::start();
    let folder = tempfile::tempdir().expect("a folder");
    let run = |words: &str| fixture.command_with(folder.path(), &words.split(' ').collect::<Vec<_>>(), "");
    let table = |name: &str| folder.path().join(format!("schema/test/{name}.toml"));
    assert!(run("schema apply").errors.contains("has no files of a schema"));
    assert!(run("schema pull --db tset").errors.contains("no database `tset`"));

    fixture.did("table create test.kept");
    fixture.did("table create test.gone");
    assert_eq!(run("schema pull").output, "Pulled 2 tables into schema: 3 files written, 0 removed\n");
    assert_eq!(run("schema diff --check").code, Some(0));

    fs::remove_file(table("gone")).expect("removes");
    assert_eq!(run("schema diff --check").code, Some(1));
    let step: Value = serde_json::from_str(&run("schema diff -o ndjson").output).expect("is JSON");
    assert_eq!(step["destroys"], "the table with no rows");
    let refused = run("schema apply");
    assert!(refused.code == Some(1) && refused.errors.contains("--allow-data-loss"), "{refused:?}");
    assert_eq!(run("schema apply --allow-data-loss").code, Some(0));

    // A file that is not understood stops a pull, and one of a missing table is removed.
    fs::write(table("new"), "[package]").expect("writes");
    assert!(run("schema pull").errors.contains("new.toml:1: Unexpected key `package`"));
    fs::write(table("new"), "").expect("writes");
    assert_eq!(run("schema pull").output, "Pulled 1 table into schema: 0 files written, 1 removed\n");
    assert!(table("kept").exists() && !table("new").exists());
}

#[test]
fn only_administrators_export_and_compare() {
    let fixture = Fixture::start();
    fixture.did("table create test.notes");
    let user = "r.db('rethinkdb').table('users').insert({id: 'ann', password: 'p'}).do(_ => r.grant('ann', {read: true}))";
    fixture.database.run(user).expect("creates");

    let agent = ureq::Agent::config_builder().http_status_as_error(false).proxy(None).build().new_agent();
    let url = |path: &str| format!("http://127.0.0.1:{}/api/schema{path}", fixture.http_port());
    let answer = |mut response: ureq::http::Response<ureq::Body>| -> (u16, Value) {
        let text = response.body_mut().read_to_string().expect("reads");
        (response.status().as_u16(), serde_json::from_str(&text).expect("is JSON"))
    };
    let compare = |text: &str| {
        let body = json!({ "files": { "test/notes.toml": text } }).to_string();
        answer(agent.post(url("/diff")).content_type("application/json").send(body).expect("answers"))
    };

    let files = json!({ "files": { "test.toml": "", "test/notes.toml": "" } });
    assert_eq!(answer(agent.get(url("")).call().expect("answers")), (200, files));
    assert_eq!(compare("indexes.a = {}").1["steps"][0]["action"], "build index `a`");
    assert_eq!(compare("").1["steps"], json!([]));
    let (status, error) = compare("\nindex = 1");
    assert!(status == 400 && error.to_string().contains("test/notes.toml:2: "), "{error}");

    let ann = "Basic YW5uOnA=";
    for path in ["", "/download"] {
        assert_eq!(agent.get(url(path)).header("authorization", ann).call().expect("answers").status(), 403);
    }
    assert_eq!(
        agent.post(url("/diff")).header("authorization", ann).send("{}").expect("answers").status(),
        403
    );
}
