//! `photondb mcp` with the official client of the Model Context Protocol for TypeScript.

use std::time::Duration;

use photondb_clients::file;
use photondb_test_support::{JavascriptClient, Script, Server, ServerOptions, server_binary, workspace_root};

const FOLDER: &str = "mcp-2.6.0";
const PACKAGES: [&str; 1] = ["@modelcontextprotocol/client@2.6.0"];
const SCRIPT_TIMEOUT: Duration = Duration::from_secs(600);
/// One limit of restricted users that a test can reach, and none that depends on the speed of the machine.
const ARGUMENTS: [&str; 3] =
    ["--restricted-rows-read=500", "--restricted-rate=100000", "--restricted-time-ms=120000"];

#[test]
#[ignore = "long run"]
fn every_tool_answers() {
    run("tools.js");
}

#[test]
#[ignore = "long run"]
fn a_read_only_session_changes_nothing() {
    run("read_only.js");
}

#[test]
fn permissions_and_row_rules_apply() {
    run("permissions.js");
}

#[test]
fn no_tool_reaches_credentials() {
    run("credentials.js");
}

#[test]
#[ignore = "long run"]
fn results_are_limited_in_size_and_time() {
    run("limits.js");
}

fn run(script: &str) {
    let data = tempfile::tempdir().expect("a folder");
    let arguments = ARGUMENTS.map(str::to_owned).into();
    let options = ServerOptions { arguments, http: true, ..ServerOptions::default() };
    let server = Server::start_with(data.path(), &options).expect("the server starts");

    let folder = tempfile::tempdir().expect("a folder");
    let mut command = JavascriptClient::fetch_packages(FOLDER, &PACKAGES).expect("the packages").command();
    command.arg("--test-reporter=tap").arg(file("scripts/mcp").join(script)).current_dir(&folder);
    command.env("PHOTONDB_BIN", server_binary());
    command.env("PHOTONDB_PORT", server.port().to_string());
    command.env("PHOTONDB_PAGE", workspace_root().join("docs/guide/mcp.md"));

    let output = Script::new(command, SCRIPT_TIMEOUT).run().expect("Node can be started");
    let has_passed =
        output.success && output.stdout.contains("\nok 1 ") && !server.output().contains("panicked");
    assert!(has_passed, "{}\n{}\n{}", output.stdout, output.stderr, server.output());
}
