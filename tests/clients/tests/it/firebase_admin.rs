//! Firebase's library for Python, and tokens like those of its authentication service.

use std::process::Command;
use std::time::Duration;

use photondb_clients::file;
use photondb_test_support::{PythonClient, Script, Server, ServerOptions};

use crate::guide::{blocks, expected_lines};

const SCRIPT_TIMEOUT: Duration = Duration::from_secs(300);

/// Starts a server, and returns the output of Python.
fn python(flags: &[&str], prepare: impl FnOnce(&mut Command, &Server)) -> String {
    let client =
        PythonClient::fetch_packages("firebase-admin-7.8.0", &["firebase-admin==7.8.0"]).expect("the client");
    let folder = tempfile::tempdir().expect("a folder");
    let arguments = ["--tree-port", "0"].iter().chain(flags).map(|flag| (*flag).to_owned()).collect();
    let options = ServerOptions { arguments, http: true, ..ServerOptions::default() };
    let server = Server::start_with(&folder.path().join("data"), &options).expect("the server starts");
    let mut command = client.command();
    // Without this variable, the library would look for credentials in the cloud.
    command
        .env("FIREBASE_DATABASE_EMULATOR_HOST", format!("127.0.0.1:{}", server.tree_port().expect("a port")));
    prepare(command.env("no_proxy", "127.0.0.1"), &server);
    let output = Script::new(command, SCRIPT_TIMEOUT).run().expect("Python starts");
    assert!(output.success, "{}\n{}\nserver:\n{}", output.stdout, output.stderr, server.output());
    output.stdout
}

#[test]
#[ignore = "long run"]
fn every_operation_of_the_library_works() {
    let output = python(&["--tree-emulator"], |command, _| {
        command.arg(file("scripts/firebase/admin_session.py"));
    });
    assert_eq!(output.trim(), "5 checks passed");
}

#[test]
#[ignore = "long run"]
fn id_tokens_keep_their_uids() {
    let output = python(&[], |command, server| {
        let ports =
            [server.tree_port().ok(), server.http_port()].map(|port| port.expect("a port").to_string());
        command.arg(file("scripts/firebase/id_tokens.py")).args(ports);
    });
    assert_eq!(output.trim(), "only the valid token was accepted");
}

#[test]
#[ignore = "long run"]
fn the_example_of_the_guide_prints_what_it_shows() {
    let program = blocks(&["tree.md"], "python").concat();
    let output = python(&["--tree-emulator"], |command, server| {
        let host = format!("127.0.0.1:{}", server.tree_port().expect("a port"));
        command.arg("-c").arg(program.replace("localhost:9000", &host));
    });
    assert_eq!(output.lines().collect::<Vec<_>>(), expected_lines(&program, "  # "));
}
