//! Plugins in running servers, and their commands.

mod commands;
mod indexes;
mod installation;
mod limits;
mod upgrades;

use std::path::{Path, PathBuf};
use std::process::Command;

use base64::prelude::{BASE64_STANDARD, Engine};
use photondb_test_support::{Connection, Server, server_binary, workspace_root};
use serde_json::{Value, json};

use crate::reql::{Ask, connect};

/// The port for commands that must work without a server.
const NO_SERVER: u16 = 0;
const PLUGINS: &str = "r.db('rethinkdb').table('plugins')";

/// A server with an empty table `t`.
struct Site {
    connection: Connection,
    server: Server,
    folder: tempfile::TempDir,
}

impl Site {
    fn start() -> Self {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let server = Server::start(&folder.path().join("data")).expect("the server starts");
        let mut site = Self { connection: connect(&server), server, folder };
        site.value("r.tableCreate('t')");
        site
    }

    /// Runs a query in which `T.` is the table. The error of a row is an error too.
    fn run(&mut self, text: &str) -> Result<Value, String> {
        let value =
            self.connection.ask(&text.replace("T.", "r.table('t').")).map_err(|error| error.to_string())?;
        value["first_error"].as_str().map(str::to_owned).map_or(Ok(value), Err)
    }

    #[track_caller]
    fn value(&mut self, text: &str) -> Value {
        self.run(text).expect(text)
    }

    #[track_caller]
    fn refuses(&mut self, text: &str, words: &str) {
        let error = self.run(text).expect_err(text);
        assert!(error.contains(words), "{text}: {error}");
    }

    /// Runs a command, whose arguments are separated by spaces.
    fn command(&self, words: &str) -> Result<String, String> {
        command(self.folder.path(), self.server.port(), words)
    }

    fn install_example(&self, name: &str) {
        command(&examples(), self.server.port(), &format!("plugin install {name}")).expect("it is installed");
    }

    /// Kills the server, and compares its indexes with the documents.
    fn check(self) {
        self.server.kill().expect("killed");
        command(self.folder.path(), NO_SERVER, "check data").expect("no problems");
    }
}

fn examples() -> PathBuf {
    workspace_root().join("examples/plugins")
}

/// Runs the binary, and returns all its output.
fn command(folder: &Path, port: u16, words: &str) -> Result<String, String> {
    let mut command = Command::new(server_binary());
    command.current_dir(folder).env("PHOTONDB_CONNECT", format!("127.0.0.1:{port}"));
    let output = command.args(words.split(' ')).output().expect("it runs");
    let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    if output.status.success() { Ok(text) } else { Err(text) }
}

/// A module in the text format, as a value.
fn assembled(text: &str) -> Value {
    json!({"$reql_type$": "BINARY", "data": BASE64_STANDARD.encode(wat::parse_str(text).expect("a module"))})
}

/// A module with one page of memory, `$fail`, a global `$count`, and these fields.
fn module(fields: &str) -> Value {
    assembled(&format!(
        r#"(module (import "photon" "fail" (func $fail (param i32 i32))) (memory (export "memory") 1)
            (global $count (mut f64) (f64.const 0))
            (func (export "photon_alloc") (param i32) (result i32) (i32.const 1024)) {fields})"#
    ))
}

/// A module whose function `f` takes and returns a number.
fn numeric(body: &str) -> Value {
    module(&format!(r#"(table 1 funcref) (func $f (export "f") (param $n f64) (result f64) {body})"#))
}

/// A plugin with small limits and a function `f`, whose parameter and result have one type.
fn plugin(label: &str, kind: &str, code: impl Into<Value>) -> Value {
    let (name, version) = label.split_once('@').unwrap_or((label, "1.0.0"));
    json!({
        "name": name, "version": version, "abi": 1, "code": code.into(),
        "limits": {"fuel": 2_000_000, "memory_bytes": 2 << 20},
        "functions": {"f": {"parameters": [kind], "result": kind}},
    })
}

/// The query that installs a plugin.
fn install(plugin: &Value) -> String {
    format!("{PLUGINS}.insert({plugin})")
}
