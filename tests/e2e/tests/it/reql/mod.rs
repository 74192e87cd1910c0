//! Queries in ReQL's text form for the test client, which only knows the wire form.

use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use photondb_reql::encode;
use photondb_reql::text::TextQuery;
use photondb_test_support::{Connection, Failure, Server, server_binary};
use serde_json::Value;

/// Far longer than any step takes.
pub const PATIENCE: Duration = Duration::from_secs(120);

/// The wire form of a term.
pub fn term_of(text: &str) -> String {
    let query = TextQuery::parse(text).unwrap_or_else(|error| panic!("{}", error.render(text)));
    String::from_utf8(encode(&query.ast, query.ast.root())).expect("JSON is text")
}

/// Adds queries in text form to the connection.
pub trait Ask {
    /// Runs a query and returns its value; a sequence is returned as an array.
    fn ask(&mut self, text: &str) -> Result<Value, Failure>;
}

impl Ask for Connection {
    fn ask(&mut self, text: &str) -> Result<Value, Failure> {
        self.value(&term_of(text))
    }
}

/// A connection that waits as long as any step may take.
pub fn connect(server: &Server) -> Connection {
    let mut connection = server.connect().expect("a connection");
    connection.timeout = PATIENCE;
    connection
}

/// Repeats a query while the cluster has no leader. Repeating its writes must do no harm.
pub fn ask(connection: &mut Connection, text: &str) -> Value {
    let end = Instant::now() + PATIENCE;
    loop {
        match connection.ask(text) {
            Ok(value) => {
                assert!(value.get("first_error").is_none(), "{text}: {value}");
                return value;
            }
            Err(error) => assert!(Instant::now() < end, "{text}: {error}"),
        }
        std::thread::sleep(Duration::from_millis(50));
    }
}

/// Runs a command of the binary, which must succeed.
pub fn photondb(folder: &Path, server: &Server, arguments: &[&str]) -> String {
    let mut command = Command::new(server_binary());
    command.current_dir(folder).env("PHOTONDB_CONNECT", format!("127.0.0.1:{}", server.port()));
    let output = command.args(arguments).output().expect("it runs");
    assert!(output.status.success(), "{arguments:?}: {output:?}");
    String::from_utf8_lossy(&output.stdout).into_owned()
}

/// Repeats an attempt until it succeeds. Panics with its last error if that takes too long.
pub fn eventually<T>(mut attempt: impl FnMut() -> Result<T, String>) -> T {
    let end = Instant::now() + PATIENCE;
    loop {
        match attempt() {
            Ok(value) => return value,
            Err(error) => assert!(Instant::now() < end, "{error}"),
        }
        std::thread::sleep(Duration::from_millis(100));
    }
}
