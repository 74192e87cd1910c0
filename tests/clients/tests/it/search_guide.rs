//! Runs the examples of `docs/guide/search.md` and `vectors.md` with four drivers, and compares the results with the pages.

use std::process::Command;
use std::time::Duration;

use photondb_clients::file;
use photondb_test_support::{JavascriptClient, PythonClient, target_root};

use crate::guide::{self, DEFAULT_PORT, expected_lines, node_with, run_with_server};
use serde_json::Value;

const QUERIES_TIMEOUT: Duration = Duration::from_secs(120);
/// Includes the download of the model.
const PROGRAM_TIMEOUT: Duration = Duration::from_secs(900);

#[test]
fn queries_with_the_python_driver() {
    let mut python = PythonClient::fetch().expect("the driver can be fetched").command();
    python.arg(file("scripts/search_guide.py")).arg(block("python", r#"r.table("films")"#));
    check_queries(python);
}

#[test]
fn queries_with_the_javascript_driver() {
    check_queries(node_with_driver("rethinkdb", "2.4.2"));
}

#[test]
fn queries_with_rethinkdb_ts() {
    check_queries(node_with_driver("rethinkdb-ts", "3.0.0"));
}

#[test]
fn queries_with_rethinkdbdash() {
    check_queries(node_with_driver("rethinkdbdash", "2.3.31"));
}

#[test]
#[ignore = "long run"]
fn semantic_search_in_python() {
    let packages = ["rethinkdb==2.4.10.post1", "fastembed==0.10.0"];
    let mut python = PythonClient::fetch_packages("python-2.4.10.post1-fastembed-0.10.0", &packages)
        .expect("the packages can be fetched")
        .command();
    python.env("FASTEMBED_CACHE_PATH", target_root().join("clients/fastembed-models")).arg("-c");
    check_program(python);
}

fn node_with_driver(name: &str, version: &str) -> Command {
    let mut node = node_with(name, version);
    node.arg(file("scripts/search_guide.js")).arg(name).arg(blocks("sh").concat());
    node
}

/// Runs a script that must print the results of all queries on the pages.
fn check_queries(mut script: Command) {
    let printed = run_with_server(QUERIES_TIMEOUT, |port| {
        script.env("PHOTONDB_PORT", port);
        script
    });
    let results = |text: &str| -> Vec<Value> {
        let lines = text.lines().filter(|line| !line.starts_with("Created table"));
        lines.map(|line| serde_json::from_str(line).expect("a line of JSON")).collect()
    };
    assert_eq!(results(&printed), results(&blocks("output").concat()));
}

/// Runs the complete program in Python. It must print the comments at the ends of its lines.
fn check_program(mut interpreter: Command) {
    interpreter.env("ORT_DISABLE_TELEMETRY", "1").env("HF_HUB_DISABLE_TELEMETRY", "1");
    let code = block("python", DEFAULT_PORT);
    let expected = expected_lines(&code, "  # ");
    let datasets = JavascriptClient::fetch().expect("the data sets can be fetched");
    let printed = run_with_server(PROGRAM_TIMEOUT, |port| {
        interpreter.arg(code.replace(DEFAULT_PORT, port)).current_dir(datasets.folder());
        interpreter
    });
    assert_eq!(printed.lines().collect::<Vec<_>>(), expected);
}

/// Returns the first code block in `language` that contains `text`.
fn block(language: &str, text: &str) -> String {
    blocks(language).into_iter().find(|code| code.contains(text)).expect("a page has the example")
}

/// Returns the code blocks in `language` of both pages.
fn blocks(language: &str) -> Vec<String> {
    guide::blocks(&["search.md", "vectors.md"], language)
}
