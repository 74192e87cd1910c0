//! A copy of the SDK next to the packages of its lock file, so that nothing is written to the sources.

use std::env::consts::DLL_SUFFIX;
use std::process::Command;
use std::time::Duration;

use photondb_admin::Browser;
use photondb_test_support::{
    JavascriptClient, Script, artifacts, copy_sources, server_binary, workspace_root,
};

const SOURCES: &str = "bindings/typescript";
/// The pages whose code the tests run.
const GUIDES: &str = "docs/guide";
/// Long enough for a busy machine, and longer than the tests' own limits, so that they stop their servers.
const TIMEOUT: Duration = Duration::from_secs(3600);

pub(crate) struct Package {
    packages: JavascriptClient,
    folder: tempfile::TempDir,
}

impl Package {
    /// Downloads missing packages and copies the sources.
    pub(crate) fn open() -> Self {
        let root = workspace_root();
        let packages =
            JavascriptClient::fetch_locked("sdk", &root.join(SOURCES)).expect("the packages can be fetched");
        let folder = tempfile::tempdir_in(packages.folder()).expect("a temporary folder");
        for part in [SOURCES, GUIDES] {
            copy_sources(&root.join(part), &folder.path().join(part)).expect("the sources can be copied");
        }
        Self { packages, folder }
    }

    /// Adds a file to the copy of the SDK.
    pub(crate) fn write(&self, path: &str, content: &str) {
        std::fs::write(self.folder.path().join(SOURCES).join(path), content)
            .expect("the file can be written");
    }

    /// Runs a program of the packages, which must succeed.
    pub(crate) fn run(&self, program: &str, arguments: &[&str]) {
        assert_passes(self.command(program, arguments));
    }

    /// The same for a program that loads the addon of the package for Node.js.
    pub(crate) fn run_with_addon(&self, program: &str, arguments: &[&str]) {
        let mut command = self.command(program, arguments);
        command.env("PHOTONDB_ADDON", artifacts().join(format!("libphotondb_node{DLL_SUFFIX}")));
        assert_passes(command);
    }

    /// Builds the SDK, and runs Playwright.
    pub(crate) fn run_in_browser(&self, arguments: &[&str]) {
        self.run("vite", &["build"]);
        self.run("vite", &["build", "--mode", "sync"]);
        let mut command = self.command("playwright", &["test", "--config", "test/browser"]);
        Browser::find().unwrap_or_else(|error| panic!("{error}")).prepare(command.args(arguments));
        assert_passes(command);
    }

    fn command(&self, program: &str, arguments: &[&str]) -> Command {
        let mut command = Command::new(self.packages.folder().join("node_modules/.bin").join(program));
        command.current_dir(self.folder.path().join(SOURCES)).args(arguments);
        command.env("PHOTONDB_BIN", server_binary()).env("NO_COLOR", "1").env("CI", "true");
        command.env("npm_config_update_notifier", "false");
        if let Some(folder) = std::env::var_os("PHOTONDB_SCREENSHOTS") {
            command.env("PHOTONDB_SCREENSHOTS", workspace_root().join(folder));
        }
        command
    }
}

fn assert_passes(command: Command) {
    let output = Script::new(command, TIMEOUT).run().expect("the program can be started");
    assert!(output.success, "{}\n{}", output.stdout, output.stderr);
}
