//! Checks the interface's sources, and that the committed files were built from them.

use std::time::Duration;

use photondb_admin::{BuildFolder, compare};
use photondb_test_support::workspace_root;

/// Long enough for a busy machine.
const TIMEOUT: Duration = Duration::from_secs(900);

#[test]
fn bundle_is_current() {
    let build_folder = BuildFolder::open().expect("the packages can be fetched");
    let output = build_folder.run("vite", &["build"], TIMEOUT).expect("vite can be started");
    assert!(output.success, "{}\n{}", output.stdout, output.stderr);
    let committed = workspace_root().join("static/dist");
    let differences = compare(&build_folder.bundle(), &committed).expect("both can be read");
    assert!(
        differences.is_empty(),
        "static/dist is not what the sources make; run `npm ci && npm run build` in static/ and commit \
         the result: {differences:#?}"
    );
}

#[test]
fn types_are_sound() {
    let build_folder = BuildFolder::open().expect("the packages can be fetched");
    let arguments = ["--tsconfig", "./tsconfig.json", "--fail-on-warnings"];
    let output = build_folder.run("svelte-check", &arguments, TIMEOUT).expect("svelte-check can be started");
    assert!(output.success, "{}\n{}", output.stdout, output.stderr);
}

#[test]
fn own_tests() {
    let build_folder = BuildFolder::open().expect("the packages can be fetched");
    let output = build_folder.run("vitest", &["run"], TIMEOUT).expect("vitest can be started");
    assert!(output.success, "{}\n{}", output.stdout, output.stderr);
}
