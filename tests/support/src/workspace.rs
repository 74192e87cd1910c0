//! Paths of the workspace, the build folder and the server binary.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::OnceLock;

/// The variable with the path of a binary to test instead of the one in this workspace.
const BINARY_VARIABLE: &str = "PHOTONDB_BIN";

/// Returns the folder of the workspace's `Cargo.toml`.
pub fn workspace_root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .ancestors()
        .nth(2)
        .expect("this crate is two folders below the workspace")
        .to_path_buf()
}

/// Returns the build folder of the running test (`target` by default).
pub fn target_root() -> PathBuf {
    profile_folder().parent().expect("a profile folder has a parent").to_path_buf()
}

/// Returns the server binary, built with the profile of the running test.
///
/// # Panics
/// If the binary does not compile.
pub fn server_binary() -> &'static Path {
    static BINARY: OnceLock<PathBuf> = OnceLock::new();
    BINARY.get_or_init(|| match std::env::var_os(BINARY_VARIABLE) {
        Some(path) => PathBuf::from(path),
        None => build(),
    })
}

/// Builds the binary if it is outdated.
///
/// Selecting `photondb-full-features` gives the dependencies the same features as in `cargo test`, and `tests/sql`
/// enables `sql` there. Otherwise, the server would be compiled a second time.
fn build() -> PathBuf {
    let profile_folder = profile_folder();
    let profile = match profile_folder.file_name().and_then(|name| name.to_str()) {
        Some("debug") | None => "test",
        Some(name) => name,
    };
    let output = Command::new(std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into()))
        .current_dir(workspace_root())
        .args(["build", "--quiet", "-p", "photondb", "-p", "photondb-full-features", "--bin", "photondb"])
        .args(["--features", "photondb/sql", "--profile", profile])
        .arg("--target-dir")
        .arg(target_root())
        .output()
        .expect("cargo can be started");
    assert!(output.status.success(), "building the server:\n{}", String::from_utf8_lossy(&output.stderr));
    profile_folder.join("photondb")
}

/// Returns `<target>/<profile>`; test binaries are in its subfolder `deps`.
fn profile_folder() -> PathBuf {
    let binary = std::env::current_exe().expect("a running test has a path");
    let folder = binary.parent().expect("a file has a folder");
    let is_deps = folder.file_name().is_some_and(|name| name == "deps");
    if is_deps {
        folder.parent().expect("deps is in a profile folder").to_path_buf()
    } else {
        folder.to_path_buf()
    }
}

/// A program of a package that `.ci/run` installs, in the build folder or in `PATH`.
///
/// # Panics
/// If it is missing. A test that calls this is marked as ignored, with the package as its reason.
pub fn installed_program(package: &str, name: &str) -> PathBuf {
    let path = std::env::var_os("PATH").unwrap_or_default();
    let folders = std::iter::once(target_root().join(format!("tools/{package}/bin")))
        // The README's tests must pass without these packages.
        .filter(|_| std::env::var_os("PHOTONDB_WITHOUT_TOOLS").is_none())
        .chain(std::env::split_paths(&path));
    let found = folders.map(|folder| folder.join(name)).find(|program| program.is_file());
    found.unwrap_or_else(|| panic!("`{name}` is not installed; `.ci/run` installs it"))
}

/// The folder with the program and the libraries for Node.js and Python. They are built, unless
/// `PHOTONDB_ARTIFACTS` names it.
pub fn artifacts() -> &'static Path {
    static FOLDER: OnceLock<PathBuf> = OnceLock::new();
    let build = || {
        let (profile, folder) =
            if cfg!(debug_assertions) { ("test", "debug") } else { ("release", "release") };
        // The last one gives the dependencies the features that they have in `cargo test`.
        let packages = ["photondb", "photondb-node", "photondb-python", "photondb-full-features"];
        let status = Command::new(env!("CARGO"))
            .current_dir(workspace_root())
            .args(["build", "--features", "photondb/sql", "--profile", profile, "--target-dir"])
            .arg(target_root())
            .args(packages.map(|name| format!("--package={name}")))
            .status();
        assert!(status.is_ok_and(|status| status.success()), "the libraries cannot be built");
        target_root().join(folder)
    };
    FOLDER.get_or_init(|| std::env::var_os("PHOTONDB_ARTIFACTS").map_or_else(build, PathBuf::from))
}
