//! Runs the examples of the ReQL reference with the official drivers, and compares the results with the pages.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use photondb_clients::file;
use photondb_test_support::{PythonClient, workspace_root};
use serde::Serialize;
use serde_json::json;

use crate::guide::{node_with, run_with_server};

const TIMEOUT: Duration = Duration::from_secs(300);
/// After a section with one of these calls, the tables are created again.
const WRITES: [&str; 10] = [
    ".insert(",
    ".update(",
    ".replace(",
    ".delete(",
    ".grant(",
    ".reconfigure(",
    ".setWriteHook(",
    "Create(",
    "Drop(",
    "Rename(",
];
/// Fewer examples mean that the pages were misread.
const EXAMPLES_MIN: usize = 300;

#[derive(Serialize)]
struct Example {
    javascript: String,
    python: String,
    /// JSON, an error, or a description of a result that varies. Without it, the query is built and not run.
    comment: Option<String>,
}

#[derive(Serialize)]
struct Section {
    examples: Vec<Example>,
    writes: bool,
}

#[test]
fn examples_with_the_javascript_driver() {
    let mut node = node_with("rethinkdb", "2.4.2");
    node.arg(file("scripts/reql_reference.js"));
    check(node);
}

#[test]
fn examples_with_the_python_driver() {
    let mut python = PythonClient::fetch().expect("the driver can be fetched").command();
    python.arg(file("scripts/reql_reference.py"));
    check(python);
}

/// Runs a script that prints each difference from the pages, and then the number of examples.
fn check(mut script: Command) {
    let docs = workspace_root().join("docs");
    let mut sections = sections_of(&docs.join("reql.md"));
    let creates_tables = |section: &Section| section.examples[0].javascript.starts_with("r.tableCreate(");
    let setup =
        sections.remove(sections.iter().position(creates_tables).expect("the overview has the tables"));
    for entry in std::fs::read_dir(docs.join("reql")).expect("the folder of the pages") {
        sections.extend(sections_of(&entry.expect("a page").path()));
    }
    let count: usize = sections.iter().map(|section| section.examples.len()).sum();
    assert!(count >= EXAMPLES_MIN, "only {count} examples");

    let list = tempfile::NamedTempFile::new().expect("a temporary file");
    let content = json!({ "setup": setup.examples, "sections": sections });
    std::fs::write(list.path(), content.to_string()).expect("the list can be written");
    let printed = run_with_server(TIMEOUT, |port| {
        script.arg(list.path()).env("PHOTONDB_PORT", port);
        script
    });
    assert!(printed.trim() == count.to_string(), "{printed}");
}

/// The sections of a page that have examples.
fn sections_of(page: &Path) -> Vec<Section> {
    let text = std::fs::read_to_string(page).expect("the page can be read");
    let section = |examples: Vec<Example>| {
        let writes =
            examples.iter().any(|example| WRITES.iter().any(|&call| example.javascript.contains(call)));
        Section { examples, writes }
    };
    text.split("\n## ").map(examples_of).filter(|examples| !examples.is_empty()).map(section).collect()
}

/// Pairs the lines of each block in JavaScript with those of the block in Python that follows it.
/// A block without one is for terms that the drivers lack.
fn examples_of(section: &str) -> Vec<Example> {
    let blocks: Vec<&str> = section.split("```").skip(1).step_by(2).collect();
    let mut examples: Vec<Example> = Vec::new();
    for pair in blocks.windows(2) {
        let (Some(javascript), Some(python)) =
            (pair[0].strip_prefix("js\n"), pair[1].strip_prefix("python\n"))
        else {
            continue;
        };
        let mut python = python.lines();
        for line in javascript.lines() {
            if let Some(comment) = line.strip_prefix("// ") {
                examples.last_mut().expect("a query precedes its result").comment = Some(comment.to_owned());
            } else {
                let python = python.next().expect("each query has a form in Python").to_owned();
                examples.push(Example { javascript: line.to_owned(), python, comment: None });
            }
        }
    }
    examples
}
