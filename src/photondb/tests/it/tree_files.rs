//! `photondb tree import`, `export` and `check`.

use std::fs;
use std::io::{Read, Write};
use std::process::Stdio;

use flate2::Compression;
use flate2::write::GzEncoder;
use serde_json::{Map, Value, json};
use tempfile::TempDir;

use crate::support::{Fixture, Ran, binary};

const RULES: &str =
    "{\n  // Open to all.\n  \"rules\": {\".read\": true, \"users\": {\".indexOn\": \"age\"}}\n}\n";

/// A server, and a folder in which commands run.
struct Desk {
    server: Fixture,
    folder: TempDir,
}

impl Desk {
    fn new() -> Self {
        Self { server: Fixture::start(), folder: TempDir::new().expect("a folder") }
    }

    fn save(&self, name: &str, content: impl AsRef<[u8]>) {
        fs::write(self.folder.path().join(name), content).expect("written");
    }

    fn text(&self, name: &str) -> String {
        fs::read_to_string(self.folder.path().join(name)).expect(name)
    }

    fn run(&self, words: &str, input: &str) -> Ran {
        let words: Vec<_> = ["tree"].into_iter().chain(words.split(' ')).collect();
        self.server.command_with(self.folder.path(), &words, input)
    }

    #[track_caller]
    fn did(&self, words: &str, input: &str) -> Ran {
        let ran = self.run(words, input);
        assert_eq!(ran.code, Some(0), "{words}: {}", ran.errors);
        ran
    }

    #[track_caller]
    fn json(&self, words: &str) -> Value {
        serde_json::from_str(&self.did(words, "").output).expect("JSON")
    }

    #[track_caller]
    fn assert_fails(&self, words: &str, input: &str, code: i32, message: &str) {
        let ran = self.run(words, input);
        assert!(ran.code == Some(code) && ran.errors.contains(message), "{words}: {ran:?}");
    }
}

fn gzip(text: &str) -> Vec<u8> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
    encoder.write_all(text.as_bytes()).expect("compressed");
    encoder.finish().expect("compressed")
}

/// An object that needs more than one transaction.
fn many_values() -> Map<String, Value> {
    (0..6000).map(|index| (format!("k{index}"), json!(index))).collect()
}

#[test]
fn an_export_keeps_values_priorities_and_rules() {
    let desk = Desk::new();
    let data = json!({
        ".priority": 1,
        "users": {"ann": {"age": 31, ".priority": "a"}, "bob": {".value": false, ".priority": 2.5}},
        "keys": {"-1": 1, "9": 2, "009": 3, "a b&c=%+?": 4, "😀": 5, "\u{ffff}": 6, "\"\\": "\n\u{0}"},
        "time": {"!": 1e300, ".priority": 3},
    });
    desk.save("data.json", data.to_string());
    desk.save("rules.json", RULES);
    let imported = desk.did("import data.json --rules rules.json", "");
    assert!(imported.output.starts_with("Imported 10 values to / of the tree default in "), "{imported:?}");
    assert_eq!(imported.errors, "");

    let report = desk.json("export out.json --rules out.rules --pretty -o json");
    assert_eq!((&report["values"], &report["consistent"]), (&json!(10), &json!(true)));
    assert_eq!(desk.text("out.rules"), RULES);
    desk.did("import out.json -n copy --path /a/b", "");
    assert_eq!(desk.json("export - -n copy"), json!({"a": {"b": data}}));
    assert_eq!(desk.json("export - --path users/bob"), data["users"]["bob"]);
    assert_eq!(desk.json("export - --path users/eve"), Value::Null);
    assert!(desk.did("export none.json --path x --rules - -n copy", "").output.contains("\".read\": false"));

    desk.assert_fails("export out.json", "", 1, "--overwrite-file replaces it");
    desk.assert_fails("export out.json --overwrite-file -n absent", "", 1, "absent");
    assert!(desk.text("out.json").contains("ann"));
    desk.did("export out.json --overwrite-file --path users/ann/age", "");
    assert_eq!(desk.text("out.json"), "31\n");
}

#[test]
fn large_trees_are_moved_in_parts() {
    let desk = Desk::new();
    let mut many = many_values();
    many.insert(".priority".to_owned(), json!("p"));
    let long = |letter: &str| json!({".value": letter.repeat(3 << 20), ".priority": 1});
    let data = json!({"many": many, "long": {"a": long("a"), "b": long("b"), "c": long("c")}});
    desk.save("backup.json.gz", gzip(&data.to_string()));
    assert_eq!(desk.json("import backup.json.gz -o json")["values"], 6003);
    assert!(desk.json("export -") == data);
}

#[test]
fn files_of_windows_and_streams_are_read() {
    let desk = Desk::new();
    let text = "\u{feff}{\r\n\"é\": [null, \"😀\"], \"n\": {\".sv\": {\"increment\": 2}}\r\n}\r\n";
    desk.save("8.json", text);
    desk.save("16.json", text.encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<_>>());
    for file in ["8.json", "16.json", "-"] {
        desk.did(&format!("import {file} --force"), text);
        assert_eq!(desk.json("export -"), json!({"é": {"1": "😀"}, "n": 2}), "{file}");
    }
    let rounded = desk.did("import - --force", "[9007199254740993, 9007199254740992, 100000000000000000000]");
    assert!(rounded.errors.contains("rounding 1 integer above"), "{rounded:?}");
    let cut = desk.did("import - --force --quiet", r#""\ud83d""#);
    assert!(cut.output.is_empty() && cut.errors.contains("1 unpaired surrogate"), "{cut:?}");
    assert_eq!(desk.json("export -"), "\u{fffd}");
}

#[test]
fn data_is_only_replaced_with_force() {
    let desk = Desk::new();
    desk.did("import -", r#"{"a": {"x": 1}, "leaf": false}"#);
    for (path, occupied) in [("/", "/"), ("/a", "/a"), ("/leaf", "/leaf"), ("/leaf/below/it", "/leaf")] {
        desk.assert_fails(
            &format!("import - --path {path}"),
            "2",
            1,
            &format!("has data at {occupied}; --force"),
        );
    }
    assert!(desk.did("import - --force --dry-run", "2").output.starts_with("Would import 1 value"));
    desk.did("import - --path /b", "2");
    assert_eq!(desk.json("export -"), json!({"a": {"x": 1}, "b": 2, "leaf": false}));
    desk.did("import - --path /a --force", r#"{"y": 3}"#);
    assert_eq!(desk.json("export -"), json!({"a": {"y": 3}, "b": 2, "leaf": false}));
}

#[test]
fn a_fault_anywhere_changes_nothing() {
    let desk = Desk::new();
    desk.save("rules.json", RULES);
    desk.did("import - --rules rules.json", r#"{"kept": true}"#);
    let many = Value::from(many_values()).to_string();
    let packed = gzip(&many);
    desk.save("key.json", format!("{{\"many\": {many},\n\"users\": {{\"a@b.c\": 1}}}}"));
    desk.save("twice.json", format!("{{\"many\": {many},\n\"many\": 1}}"));
    desk.save("cut.json", &many[..many.len() - 1]);
    desk.save("cut.gz", &packed[..packed.len() - 4]);
    desk.save("latin.json", b"{\n\"caf\xe9\": 1}");
    desk.save("empty.json", "");
    desk.save("good.json", "[[1]]");
    desk.save("wrong.rules", "{\"rules\": {\n\".read\": \"nothing\"}}");
    for (words, code, message) in [
        ("key.json", 1, "key.json: line 2, column 11: the key \"a@b.c\" contains '.'"),
        ("twice.json", 1, "line 2, column 1: the key \"many\" appears twice"),
        ("cut.json", 1, "but the text ends"),
        ("cut.gz", 1, "cannot read cut.gz"),
        ("latin.json", 1, "line 2 is not UTF-8"),
        ("empty.json", 1, "but the text ends"),
        ("absent.json", 1, "cannot open absent.json"),
        ("good.json --rules wrong.rules", 1, "wrong.rules: line 2, column"),
        (&format!("good.json --path {}", "/a".repeat(31)), 1, "more than 32 levels"),
        ("good.json --path a.b", 2, "contains '.'"),
        ("- --rules -", 2, "cannot both be"),
    ] {
        desk.assert_fails(&format!("import {words} --force"), "", code, message);
    }
    assert_eq!(desk.json("export - --rules kept.rules"), json!({"kept": true}));
    assert_eq!(desk.text("kept.rules"), RULES);
    desk.assert_fails("import cut.json -n new", "", 1, "but the text ends");
    desk.did("import good.json -n new --rules rules.json --dry-run", "");
    desk.assert_fails("export - -n new", "", 1, "new");
}

#[test]
fn only_administrators_move_trees() {
    let desk = Desk::new();
    desk.save("rules.json", RULES);
    desk.did("import - --rules rules.json", "1");
    desk.server.did("user create ann --new-password secret");
    desk.save("password", "secret");
    let login = format!("-u ann --password-file password --url http://127.0.0.1:{}", desk.server.http_port());
    for words in ["import - --force", "export -", "check"] {
        desk.assert_fails(&format!("{words} {login}"), "2", 1, "tree.default");
    }
    assert_eq!(desk.json("export -"), 1);
}

#[test]
fn check_repairs_the_order_after_writes_with_reql() {
    let desk = Desk::new();
    desk.save("rules.json", RULES);
    desk.did("import - --rules rules.json", r#"{"users": {"ann": {"age": 31}, "bob": {"age": 20}}}"#);
    assert_eq!(
        desk.did("check", "").output,
        "Checked 2 rows of the tree default: its indexes are complete\n"
    );
    desk.server.did("query r.db('tree').table('default').config().update({data:{allow_unsafe_writes:true}})");
    desk.server.did("query r.db('tree').table('default').get(['users','bob','age']).update({value:40})");
    desk.assert_fails("check --dry-run", "", 1, "need a repair");
    let report = desk.json("check -o json");
    assert_eq!(
        report,
        json!({"leaves": 2, "invalid_rows": 0, "missing_order_rows": 1, "stale_order_rows": 1, "repaired": true})
    );
    desk.did("check --dry-run", "");
    desk.server.did("query r.db('tree').table('default').insert({id:['users','eve'],value:[]})");
    desk.assert_fails("check", "", 1, "has 1 row without a place");
}

#[test]
fn an_export_fails_if_clients_write_meanwhile() {
    let desk = Desk::new();
    // These need two pages, and the first one fills the pipe.
    let values: Map<_, _> = (0..5).map(|index| (format!("k{index}"), json!("x".repeat(1 << 20)))).collect();
    desk.save("data.json", Value::from(values).to_string());
    desk.did("import data.json", "");

    let address = format!("127.0.0.1:{}", desk.server.port);
    for (number, flags, code) in [("1", &[][..], 1), ("2", &["--allow-inconsistent"], 0)] {
        let mut export = binary(desk.folder.path(), &["tree", "export", "-", "-c", &address]);
        let mut export =
            export.args(flags).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().expect("it starts");
        export.stdout.as_mut().expect("a pipe").read_exact(&mut [0]).expect("the first page");

        desk.save("number.json", number);
        desk.did("import number.json --path number --force", "");
        let ended = export.wait_with_output().expect("it ends");
        let errors = String::from_utf8_lossy(&ended.stderr);
        assert!(ended.status.code() == Some(code) && errors.contains("different moments"), "{errors}");
    }
}
