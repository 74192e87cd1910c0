//! Runs the program of `docs/guide/transactions.md` with three drivers, and its translation with Python's.

use std::process::Command;
use std::time::Duration;

use photondb_test_support::PythonClient;

use crate::guide::{DEFAULT_PORT, blocks, expected_lines, node_with, run_with_server};

const PAGE: &str = "transactions.md";
const TIMEOUT: Duration = Duration::from_secs(120);
const OFFICIAL_IMPORT: &str = r#"require("rethinkdb")"#;

/// Follows the program. A write between the read and the commit must make the function run again.
const JAVASCRIPT_CONFLICT: &str = r#"
await accounts.delete().run(conn);
await accounts.insert([{ id: "ann", sum: 0 }, { id: "cy", sum: 20 }]).run(conn);
const seen = [];
await inTransaction(async (run) => {
  seen.push(await run(accounts.get("cy")("sum")));
  await accounts.get("cy").update({ sum: 8 }).run(conn);
  await run(accounts.get("ann").update({ sum: seen.at(-1) }));
});
console.log(...seen);  // 20 8
await show();  // 8 8
await conn.close();
"#;

#[test]
fn the_python_driver() {
    let mut python = PythonClient::fetch().expect("the driver can be fetched").command();
    python.arg("-c");
    check(python, include_str!("../../scripts/transactions.py"), "  # ");
}

#[test]
fn the_javascript_driver() {
    check_javascript("rethinkdb", "2.4.2", OFFICIAL_IMPORT);
}

#[test]
fn rethinkdb_ts() {
    check_javascript("rethinkdb-ts", "3.0.0", r#"require("rethinkdb-ts").r"#);
}

#[test]
fn rethinkdbdash() {
    check_javascript("rethinkdbdash", "2.3.31", r#"require("rethinkdbdash")({ pool: false })"#);
}

/// Only the import differs between the drivers.
fn check_javascript(name: &str, version: &str, import: &str) {
    let code = blocks(&[PAGE], "javascript").join("\n").replace(OFFICIAL_IMPORT, import);
    let code = code.strip_suffix("await conn.close();\n").expect("the program ends its connection");
    let mut node = node_with(name, version);
    node.arg("-e");
    check(node, &format!("(async () => {{\n{code}{JAVASCRIPT_CONFLICT}}})();"), "  // ");
}

fn check(mut interpreter: Command, code: &str, comment_marker: &str) {
    let printed = run_with_server(TIMEOUT, |port| {
        interpreter.arg(code.replace(DEFAULT_PORT, port));
        interpreter
    });
    assert_eq!(printed.lines().collect::<Vec<_>>(), expected_lines(code, comment_marker));
}
