//! What the tests of the guide's pages share.

use std::process::Command;
use std::time::Duration;

use photondb_test_support::{JavascriptClient, Script, Server, workspace_root};

pub const DEFAULT_PORT: &str = "28015";

/// Returns a command that runs Node with one driver.
pub fn node_with(name: &str, version: &str) -> Command {
    JavascriptClient::fetch_packages(&format!("{name}-{version}"), &[&format!("{name}@{version}")])
        .expect("the driver can be fetched")
        .command()
}

/// Starts a server, runs the command for its port, and returns the command's output.
pub fn run_with_server(timeout: Duration, command: impl FnOnce(&str) -> Command) -> String {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let server = Server::start(&folder.path().join("data")).expect("the server starts");
    let output = Script::new(command(&server.port().to_string()), timeout).run().expect("the script starts");
    assert!(output.success, "{}\n{}\nserver:\n{}", output.stdout, output.stderr, server.output());
    output.stdout
}

/// Returns the code blocks in `language` of some pages.
pub fn blocks(pages: &[&str], language: &str) -> Vec<String> {
    let read =
        |name| std::fs::read_to_string(workspace_root().join("docs/guide").join(name)).expect("a page");
    let pages: String = pages.iter().map(read).collect();
    let opening = format!("{language}\n");
    pages.split("```").filter_map(|part| part.strip_prefix(&opening)).map(str::to_owned).collect()
}

/// Returns the comments at the ends of a program's lines, which show what it prints.
pub fn expected_lines<'a>(code: &'a str, comment_marker: &str) -> Vec<&'a str> {
    let expected: Vec<_> = code.lines().filter_map(|line| line.split(comment_marker).nth(1)).collect();
    assert!(!expected.is_empty(), "the program shows no results");
    expected
}
