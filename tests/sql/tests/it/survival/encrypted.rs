//! The same with a key file, and then no file reveals what was stored.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use photondb_test_support::{Server, server_binary};
use tempfile::TempDir;

use super::{ask, check, command, connect, reql, sql, start, start_with, succeed, wait_for};

/// Values and names from `things.txt` and from these tests, and the mark of Parquet files.
const REVEALING: [&str; 5] = ["planted", "salaries", "What was sold", "analyst", "PAR1\u{15}"];
const PLANT: &str =
    "CREATE TABLE t (id text PRIMARY KEY) STORAGE local FLUSH ROWS 9999; INSERT INTO t VALUES ('planted')";
const STATUS: &str = "r.db('rethinkdb').table('server_status')('encrypted').coerceTo('array')";

/// A folder with a key file.
struct Site {
    folder: TempDir,
    flag: String,
}

impl Site {
    fn new() -> Self {
        let folder = TempDir::new().unwrap();
        let site =
            Self { flag: format!("--encryption-key-file={}", folder.path().join("keys").display()), folder };
        site.run("encryption new-key keys").unwrap();
        site
    }

    fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    fn start(&self) -> Server {
        start_with(&self.path("data"), std::slice::from_ref(&self.flag))
    }

    /// The output of a command, or its errors. `KEY` stands for the flag.
    fn run(&self, words: &str) -> Result<String, String> {
        let words = words.split(' ').map(|word| if word == "KEY" { &self.flag } else { word });
        let output = Command::new(server_binary()).args(words).current_dir(self.path("")).output().unwrap();
        let text = |bytes| String::from_utf8_lossy(bytes).into_owned();
        if output.status.success() { Ok(text(&output.stdout)) } else { Err(text(&output.stderr)) }
    }

    fn revealing_files(&self, name: &str) -> Vec<PathBuf> {
        let keys = fs::read_to_string(self.path("keys")).unwrap();
        let mut files = files(&self.path(name));
        assert!(!files.is_empty(), "{name}");
        files.retain(|_, bytes| {
            let is_compressed = bytes.starts_with(b"\x1f\x8b\x08") || bytes.starts_with(b"PHOTOBAK\x01");
            let text = String::from_utf8_lossy(bytes);
            is_compressed || keys.lines().chain(REVEALING).any(|secret| text.contains(secret))
        });
        files.into_keys().collect()
    }

    #[track_caller]
    fn assert_sealed(&self, name: &str) {
        assert_eq!(self.revealing_files(name), Vec::<PathBuf>::new());
    }

    fn drop_old_keys(&self) {
        fs::write(self.path("keys"), &fs::read(self.path("keys")).unwrap()[..64]).unwrap();
    }
}

fn files(path: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    match fs::read_dir(path) {
        Ok(entries) => entries.flat_map(|entry| files(&entry.unwrap().path())).collect(),
        Err(_) => fs::read(path).map(|bytes| (path.to_owned(), bytes)).into_iter().collect(),
    }
}

#[test]
#[ignore = "long run"]
fn restarts_and_every_kind_of_backup() {
    let site = Site::new();
    super::restart_and_back_up(site.folder.path(), std::slice::from_ref(&site.flag));
    for name in ["data", "backups", "physical", "continuous", "latest", "logical"] {
        site.assert_sealed(name);
    }
    assert!(site.run("encryption decrypt data/backups/b/manifest.json KEY").unwrap().contains("salaries"));
    for words in [
        "check data",
        "backup verify backups",
        "restore backups --data-dir new",
        "admin compact --data-dir data",
    ] {
        assert!(site.run(words).is_err(), "{words}");
        site.run(&format!("{words} KEY")).unwrap();
    }
}

#[test]
#[ignore = "long run; needs a cluster"]
fn members_join_convert_and_rotate() {
    let site = Site::new();
    let mut cluster = super::join_and_fail_over(site.folder.path(), std::slice::from_ref(&site.flag));
    for name in cluster.members.iter().map(|member| member.name).chain(["cold"]) {
        site.assert_sealed(name);
    }

    // A new server gets the arguments of the first one, and joins there.
    cluster.members.sort_by_key(|member| member.server.is_none());
    cluster.members[0].arguments.retain(|argument| *argument != site.flag);
    let refusal = cluster.add(site.folder.path(), "plain").expect_err("a server without keys is refused");
    assert!(refusal.to_string().contains("--encryption-key-file"), "{refusal}");

    let member = cluster.members.iter_mut().find(|member| member.server.is_none()).unwrap();
    let name = member.name;
    site.run(&format!("encryption convert -d {name} --decrypt KEY")).unwrap();
    assert!(site.revealing_files(name).contains(&member.directory.join("data")));
    let secrets = ["authority-key", "certificate"].map(|file| format!("{name}/cluster/{file}"));
    let plain = secrets.each_ref().map(|file| fs::read_to_string(site.path(file)).unwrap());
    assert!(member.start().is_err());
    member.arguments.retain(|argument| *argument != site.flag);
    member.start().unwrap();
    let server = member.server.take().unwrap();
    wait_for_unencrypted(&server, &format!(r#"[["{name}",false]]"#));
    assert!(ask(&server, "http", "GET /_metrics").contains("\nphotondb_encrypted 0"));
    server.kill().unwrap();
    member.arguments.push(site.flag.clone());
    for (directory, outcome) in
        [(name, "Encrypted"), (name, "no data to convert"), ("new", "no data to convert")]
    {
        assert!(
            site.run(&format!("encryption convert -d {directory} --if-needed KEY"))
                .unwrap()
                .contains(outcome)
        );
    }
    site.assert_sealed(name);
    assert_eq!(secrets.map(|file| site.run(&format!("encryption decrypt {file} KEY")).unwrap()), plain);
    site.run("encryption new-key keys").unwrap();
    member.start().unwrap();
    member.server.take().unwrap().kill().unwrap();
    site.drop_old_keys();
    member.start().unwrap();
    site.run(&format!("cluster wait -d {name} KEY")).unwrap();
    let server = member.server.as_ref().unwrap();
    check(server, "after a conversion and a rotation");
    wait_for_unencrypted(server, "[]");
    assert!(ask(server, "http", "GET /_metrics").contains("\nphotondb_encrypted 1"));
}

#[track_caller]
fn wait_for_unencrypted(server: &Server, expected: &str) {
    let query = "r.db('rethinkdb').table('current_issues').filter({type: 'unencrypted_server'})
        .map(issue => [issue('info')('server'), issue('critical')]).coerceTo('array')";
    assert_eq!(wait_for(|| reql(server, query), |found| found == expected), expected);
}

#[test]
fn cold_files_are_sealed_anew_in_another_storage() {
    let site = Site::new();
    let server = site.start();
    sql(&server, PLANT);
    sql(&server, "FLUSH TABLE t");
    server.kill().unwrap();
    let (_, old) = files(&site.path("data/storage/local")).pop_first().unwrap();
    site.run("encryption new-key keys").unwrap();
    site.run("encryption convert -d data KEY").unwrap();
    site.drop_old_keys();
    let server = site.start();
    assert_eq!(sql(&server, "CREATE STORAGE fresh TYPE filesystem PATH 'fresh'"), "");
    assert_eq!(sql(&server, "ALTER TABLE t SET (STORAGE_ID = 'fresh')"), "");
    sql(&server, "STORAGE COMPACT ALL");
    let old_files = || files(&site.path("data/storage/local")).len().to_string();
    assert_eq!(wait_for(old_files, |count| count == "0"), "0");
    site.assert_sealed("data/storage/fresh");
    assert!(files(&site.path("data/storage/fresh")).values().all(|new| *new != old));
    assert_eq!(sql(&server, "TABLE t"), "planted");
}

#[test]
fn a_directory_and_its_cold_files_are_converted() {
    let site = Site::new();
    let server = start(&site.path("data"));
    assert_eq!(sql(&server, PLANT), "");
    sql(&server, "FLUSH TABLE t");
    assert_eq!(reql(&server, STATUS), "[false]");
    assert!(site.run("encryption convert -d data KEY").unwrap_err().contains("in use"));
    server.kill().unwrap();
    let assert_refused = |flag: &str| {
        let before = files(&site.path("data"));
        let said =
            site.run(format!("serve -d data --driver-port=0 --http-port=0 {flag}").trim()).unwrap_err();
        assert!(said.contains("encryption key") && files(&site.path("data")) == before, "{said}");
    };
    assert_refused("KEY");
    site.run("encryption convert -d data KEY").unwrap();
    site.run("encryption new-key other").unwrap();
    fs::copy(site.path("keys"), site.path("data/inside")).unwrap();
    assert_refused("");
    for file in ["other", "missing", "data/inside"] {
        assert_refused(&format!("--encryption-key-file={file}"));
    }
    fs::remove_file(site.path("data/inside")).unwrap();

    let server = site.start();
    assert_eq!(reql(&server, STATUS), "[true]");
    let plain_files = || site.revealing_files("data").len().to_string();
    assert_eq!(wait_for(plain_files, |count| count == "0"), "0");
    assert_eq!(sql(&server, "ALTER STORAGE local SET ENCRYPTED false"), "");
    sql(&server, "STORAGE COMPACT ALL");
    assert_eq!(plain_files(), "1");
    server.kill().unwrap();
    site.run("encryption convert -d data --decrypt KEY").unwrap();
    assert_eq!(sql(&start(&site.path("data")), "TABLE t"), "planted");
}

#[test]
fn backups_are_only_plain_on_request() {
    let site = Site::new();
    let server = site.start();
    sql(&server, PLANT);
    assert!(command(&site.path(""), &server, "backup --into plain").unwrap_err().contains("encryption key"));
    assert!(!site.path("plain").exists());
    succeed(&site.path(""), &server, "backup --into plain --plaintext");
    site.run("backup verify plain").unwrap();
    site.run("restore plain --data-dir sealed KEY").unwrap();
    site.assert_sealed("sealed");

    ask(&server, "http", "POST /api/backups {}");
    wait_for(|| ask(&server, "http", "GET /api/backups/running"), |found| found.contains("error"));
    site.assert_sealed("data/backups");
    let set = fs::read_dir(site.path("data/backups")).unwrap().next().unwrap().unwrap().file_name();
    let body = r#"{"table": "test.t", "into": "test.old"}"#;
    ask(&server, "http", &format!("POST /api/backups/sets/{}/restore {body}", set.display()));
    assert_eq!(wait_for(|| sql(&server, "TABLE old"), |found| found == "planted"), "planted");
}

#[test]
fn spilled_rows_are_sealed() {
    let site = Site::new();
    let server = start_with(&site.path("data"), &[site.flag.clone(), "--query-memory-max=16".into()]);
    let mut client = connect(&server, "admin", "test");
    let mut transaction = client.transaction().unwrap();
    let query = "SELECT n, repeat('planted', 60) || n FROM generate_series(1, 80000) n ORDER BY -n, 2";
    let portal = transaction.bind(query, &[]).unwrap();
    assert_eq!(transaction.query_portal(&portal, 1).unwrap().len(), 1);
    site.assert_sealed("data/query-spill");
    let rest = transaction.query_portal(&portal, 0).unwrap();
    assert!(rest.iter().map(|row| row.get::<_, i32>(0)).eq((1..80_000).rev()));
}
