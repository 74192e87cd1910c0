//! Tests `bindings/wasm`. The ignored tests need the compiled module in `PHOTONDB_WASM`, which `.ci/run long wasm` sets.

mod package;
mod recorded_answers;

use package::{Package, assert_passes};
use photondb_test_support::server_binary;

#[test]
fn types_are_sound() {
    assert_passes(Package::open().command("tsc", &[]));
}

#[test]
#[ignore = "long run; needs Chromium"]
fn the_installed_package_works() {
    let package = Package::open();
    let mut command = package.command_with_browser("vitest", &["run"]);
    command.env("PHOTONDB_BIN", server_binary());
    assert_passes(command);
}
