//! Lints Python, JavaScript and TypeScript files, and checks the types of Python sources.
//!
//! The tools read their configuration from the root of the workspace, where editors find it too.
//! `tests/admin` checks the types of the admin interface.

use std::process::Command;
use std::time::Duration;

use photondb_test_support::{JavascriptClient, PythonClient, Script, target_root, workspace_root};

const RUFF: &str = "ruff==0.17.8";
/// The type checker, and the typed packages that the sources import.
const MYPY: [&str; 7] = [
    "mypy==2.5.0",
    "duckdb==2.0.1",
    "numpy==2.2.6",
    "psycopg==3.3.10",
    "pymongo==4.20.3",
    "pytest==9.2.0",
    "requests==2.34.2",
];
const OXLINT: &str = "oxlint@1.99.0";
/// Long enough for a busy machine.
const TIMEOUT: Duration = Duration::from_secs(600);

#[test]
fn python_passes_ruff() {
    let mut ruff = python_with(&[RUFF]);
    ruff.args(["-m", "ruff", "check", "--no-cache"]);
    assert_passes(ruff);
}

#[test]
fn python_sources_pass_mypy() {
    let mut mypy = python_with(&MYPY);
    mypy.args(["-m", "mypy", "--cache-dir"]).arg(target_root().join("mypy"));
    assert_passes(mypy);
}

#[test]
fn javascript_and_typescript_pass_oxlint() {
    let packages = JavascriptClient::fetch_packages(OXLINT, &[OXLINT]).expect("Oxlint can be fetched");
    let mut oxlint = Command::new(packages.folder().join("node_modules/.bin/oxlint"));
    oxlint.args(["--deny-warnings", "--disable-nested-config"]);
    assert_passes(oxlint);
}

fn python_with(packages: &[&str]) -> Command {
    let folder = packages.join("-").replace("==", "-");
    PythonClient::fetch_packages(&folder, packages).expect("the packages can be fetched").command()
}

fn assert_passes(mut tool: Command) {
    tool.current_dir(workspace_root());
    let output = Script::new(tool, TIMEOUT).run().expect("the tool can be started");
    assert!(output.success, "{}\n{}", output.stdout, output.stderr);
}
