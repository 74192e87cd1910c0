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

    // A file that is not understood stops a pull, and so does an edit that would be lost.
    fs::write(table("new"), "[package]").expect("writes");
    assert!(run("schema pull").errors.contains("new.toml:1: Unexpected key `package`"));
    fs::write(table("new"), "").expect("writes");
    fs::write(table("kept"), "durability = 'soft'").expect("writes");
    let refused = run("schema pull").errors;
    assert!(refused.contains("new.toml") && refused.contains("kept.toml"), "{refused}");
    assert_eq!(
        run("schema pull --overwrite").output,
        "Pulled 1 table into schema: 1 file written, 1 removed\n"
    );
    assert!(table("kept").exists() && !table("new").exists());

    // What has been applied is no such edit.
    fs::write(table("new"), "# Mine").expect("writes");
    assert_eq!(run("schema apply").code, Some(0));
    fixture.database.run("r.tableDrop('new')").expect("drops");
    assert_eq!(run("schema pull").output, "Pulled 1 table into schema: 0 files written, 1 removed\n");

    // A failed apply must not cost the files their rules.
    fixture.database.run("r.table('kept').config().update({rules: {paused: true}})").expect("pauses");
    assert!(run("schema pull").errors.contains("test.kept is paused"));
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

/// Fails when SQL gets a note whose shape the reader of files does not know.
#[cfg(feature = "sql")]
#[test]
fn definitions_of_sql_reach_another_server() {
    use crate::support::{binary, ran};

    const DEFINITIONS: &str = "
        CREATE TYPE mood AS ENUM ('calm', 'keen');
        CREATE SEQUENCE numbers START 5;
        CREATE TABLE goods (id text PRIMARY KEY, cents int DEFAULT 3 CHECK (cents > 0), m mood, code text UNIQUE,
          n bigint DEFAULT nextval('numbers'), at timestamptz DEFAULT '2030-01-01 00:00:00.123456Z',
          euros numeric(8, 2) GENERATED ALWAYS AS (cents / 100.0) STORED);
        CREATE TABLE log (id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY, good text REFERENCES goods, cents int);
        CREATE INDEX ON log (lower(good), cents DESC) WHERE cents > 1;
        COMMENT ON TABLE log IS 'Prices';
        CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS
          $$ BEGIN INSERT INTO log (good, cents) VALUES (NEW.id, NEW.cents); RETURN NEW; END $$;
        CREATE TRIGGER note AFTER INSERT ON goods FOR EACH ROW EXECUTE FUNCTION note();
        CREATE VIEW prices AS SELECT good, cents FROM log;
        CREATE USER TABLE drafts (id int PRIMARY KEY);
        CREATE SCHEMA archive";
    let folder = tempfile::tempdir().expect("a folder");
    let run = |directory: &str, arguments: &[&str]| {
        let ran = ran(binary(folder.path(), &[arguments, &["--data-dir", directory]].concat()), "");
        assert_eq!(ran.code, Some(0), "{arguments:?}: {}", ran.errors);
        ran.output
    };
    for directory in ["source", "copy"] {
        assert_eq!(ran(binary(folder.path(), &["create", "-d", directory]), "").code, Some(0));
    }
    run("source", &["query", DEFINITIONS]);
    run("source", &["schema", "pull"]);

    let function = folder.path().join("schema/test/note.sql");
    let text = fs::read_to_string(&function).expect("reads");
    fs::write(&function, text.replace("NEW.cents", "NEW.cents * 2")).expect("writes");
    run("copy", &["schema", "apply"]);

    run("copy", &["query", "INSERT INTO goods (id) VALUES ('tea')"]);
    assert_eq!(
        run("copy", &["query", "-o", "csv", "SELECT * FROM prices"]).trim_end().lines().last(),
        Some("tea,6")
    );
    for query in [
        "SELECT indexdef FROM pg_indexes ORDER BY 1",
        "SELECT column_default FROM information_schema.columns ORDER BY 1",
    ] {
        assert_eq!(run("copy", &["query", query]), run("source", &["query", query]));
    }

    for (needed, user) in [("function-note", "trigger `note`"), ("numbers", "column `n`"), ("log", "view")] {
        let file = if needed == "function-note" {
            function.clone()
        } else {
            folder.path().join(format!("schema/test/{needed}.toml"))
        };
        let text = fs::read_to_string(&file).expect("reads");
        fs::remove_file(&file).expect("removes");
        let refused = ran(binary(folder.path(), &["schema", "diff", "--data-dir", "copy"]), "");
        assert!(refused.errors.contains(&format!("The {user} needs test.{needed}")), "{refused:?}");
        fs::write(&file, text).expect("writes");
    }
    fs::remove_file(folder.path().join("schema/test/mood.toml")).expect("removes");
    let refused = ran(binary(folder.path(), &["schema", "diff", "--data-dir", "copy"]), "");
    assert!(refused.errors.contains("goods.toml:") && refused.errors.contains("mood"), "{refused:?}");
}

#[cfg(feature = "sql")]
#[test]
fn changes_of_sql_reach_a_server_with_rows() {
    use crate::support::{binary, ran};

    let folder = tempfile::tempdir().expect("a folder");
    let attempt = |directory: &str, arguments: &[&str]| {
        ran(binary(folder.path(), &[arguments, &["--data-dir", directory]].concat()), "")
    };
    let run = |directory: &str, arguments: &[&str]| {
        let ran = attempt(directory, arguments);
        assert_eq!(ran.code, Some(0), "{arguments:?}: {}", ran.errors);
        ran
    };
    let design = |statements: &str| {
        run("source", &["query", statements]);
        run("source", &["schema", "pull", "--db", "test"]).errors
    };
    let value =
        |query: &str| run("copy", &["query", "-o", "csv", query]).output.lines().last().map(str::to_owned);
    for directory in ["source", "copy"] {
        assert_eq!(ran(binary(folder.path(), &["create", "-d", directory]), "").code, Some(0));
    }

    design("CREATE TABLE goods (id int PRIMARY KEY, mail text, secret text); CREATE SCHEMA archive");
    run("copy", &["schema", "apply"]);
    run("copy", &["query", "INSERT INTO goods VALUES (1, 'a', 'b'), (2, 'c', 'd')"]);

    let snapshot = "CREATE MATERIALIZED VIEW archive.few WITH (live = false) AS SELECT id FROM goods";
    design(&format!("ALTER TABLE goods ADD n int NOT NULL DEFAULT 3; {snapshot}"));
    run("copy", &["schema", "apply"]);
    assert_eq!(value("SELECT sum(n) FROM goods").as_deref(), Some("6"));
    assert_eq!(value("SELECT count(*) FROM archive.few").as_deref(), Some("2"));

    design(&format!(
        "DROP MATERIALIZED VIEW archive.few; ALTER TABLE goods DROP secret; {snapshot} WHERE id = 1"
    ));
    run("copy", &["schema", "apply", "--allow-data-loss"]);
    assert_eq!(value("SELECT count(*) FROM archive.few").as_deref(), Some("1"));

    design("ALTER TABLE goods ADD secret text");
    run("copy", &["schema", "apply"]);
    assert_eq!(value("SELECT count(secret) FROM goods").as_deref(), Some("0"));

    design("CREATE USER TABLE drafts (id int PRIMARY KEY)");
    run("copy", &["schema", "apply"]);
    run("copy", &["query", "INSERT INTO drafts VALUES (1); DELETE FROM drafts"]);
    design("ALTER TABLE drafts ADD n int NOT NULL DEFAULT 4");
    run("copy", &["schema", "apply"]);
    assert_eq!(value("SELECT n FROM drafts WHERE _deleted = true").as_deref(), Some("4"));

    assert!(design("ALTER TABLE goods RENAME mail TO email").contains("renamed_from = \"mail\""));
    assert!(attempt("copy", &["schema", "apply"]).errors.contains("renamed_from = \"mail\""));
}

#[cfg(feature = "sql")]
#[test]
fn deleted_rows_follow_the_columns_of_their_table() {
    use crate::support::{binary, ran};

    let folder = tempfile::tempdir().expect("a folder");
    let run = |arguments: &[&str]| {
        let ran = ran(binary(folder.path(), &[arguments, &["--data-dir", "data"]].concat()), "");
        assert_eq!(ran.code, Some(0), "{arguments:?}: {}", ran.errors);
        ran.output
    };
    assert_eq!(ran(binary(folder.path(), &["create", "-d", "data"]), "").code, Some(0));
    run(&[
        "query",
        "CREATE USER TABLE notes (id int PRIMARY KEY, body text, zip int, secret text);
         INSERT INTO notes VALUES (1, 'milk', 7, 'x'); DELETE FROM notes",
    ]);
    run(&["schema", "pull"]);

    let file = folder.path().join("schema/test/notes.toml");
    let mut text = fs::read_to_string(&file).expect("reads");
    for (old, new) in [
        (r#"name = "body""#, r#"name = "content", renamed_from = "body""#),
        (r#"name = "zip", type = "integer""#, r#"name = "zip", type = "text""#),
        (r#"name = "secret", type = "text""#, r#"name = "n", type = "integer", default = 4"#),
    ] {
        assert!(text.contains(old), "{text}");
        text = text.replace(old, new);
    }
    fs::write(&file, text).expect("writes");
    run(&["schema", "apply", "--allow-data-loss"]);

    run(&["query", "ALTER TABLE notes ADD secret text; UPDATE notes SET _deleted = false WHERE id = 1"]);
    let row =
        run(&["query", "-o", "csv", "SELECT content, zip || '!', n, secret IS NULL OR NULL FROM notes"]);
    assert!(row.lines().last().is_some_and(|line| line.starts_with("milk,7!,4,t")), "{row}");
}
