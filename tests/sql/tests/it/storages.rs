//! Storages, flushes and exports, judged by object stores and readers of Parquet. The scripts are in `scripts/storages`.

use std::path::PathBuf;
use std::time::Duration;

use photondb_test_support::{
    JavascriptClient, PythonClient, Script, installed_program, server_binary, workspace_root,
};

const TIMEOUT: Duration = Duration::from_secs(900);
const PACKAGES: [&str; 5] =
    ["duckdb==2.0.1", "pandas==3.1.2", "numpy==2.4.6", "pyarrow==27.0.0", "psycopg[binary]==3.3.10"];
const FOLDER: &str = "duckdb-2.0.1-pandas-3.1.2-pyarrow-27.0.0-psycopg-3.3.10";

fn run(arguments: &[&str], service: Option<(&str, PathBuf)>) {
    let mut python =
        PythonClient::fetch_packages(FOLDER, &PACKAGES).expect("the packages can be fetched").command();
    python.args(arguments).current_dir(workspace_root().join("tests/sql/scripts/storages"));
    python.env("PHOTONDB_BINARY", server_binary()).envs(service);
    let output = Script::new(python, TIMEOUT).run().expect("Python can be started");
    assert!(output.success, "{}\n{}", output.stdout, output.stderr);
}

#[test]
#[ignore = "long run; needs Python"]
fn directories_and_the_guide() {
    run(&["directories.py"], None);
}

#[test]
#[ignore = "long run; needs Python"]
fn procedures_and_restored_tables() {
    run(&["other_ports.py"], None);
}

#[test]
#[ignore = "long run; needs Python"]
fn imports_of_parquet_files() {
    run(&["imports.py"], None);
}

#[test]
#[ignore = "long run; needs Python and SeaweedFS"]
fn s3() {
    let weed = installed_program("seaweedfs", "weed");
    run(&["object_stores.py", "ObjectStores.test_s3"], Some(("WEED", weed)));
}

#[test]
#[ignore = "long run; needs Python and Node"]
fn azure() {
    let packages = JavascriptClient::fetch_packages("azurite-3.35.0", &["azurite@3.35.0"])
        .expect("Azurite can be fetched");
    let azurite = packages.folder().join("node_modules/.bin/azurite-blob");
    run(&["object_stores.py", "ObjectStores.test_azure"], Some(("AZURITE", azurite)));
}

#[test]
#[ignore = "long run; needs Python"]
fn mock_of_google() {
    run(&["object_stores.py", "ObjectStores.test_google", "ObjectStores.test_google_failures"], None);
}

#[test]
#[ignore = "long run; needs Python"]
fn client_options_of_the_environment() {
    run(&["object_stores.py", "Environment"], None);
}
