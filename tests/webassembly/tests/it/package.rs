//! A copy of the package next to the tools of its lock file, so that nothing is written to the sources.

use std::env;
use std::process::Command;
use std::time::Duration;

use photondb_admin::Browser;
use photondb_test_support::{JavascriptClient, Script, copy_sources, workspace_root};

const SOURCES: &str = "bindings/wasm";
/// Long enough for a busy machine.
const TIMEOUT: Duration = Duration::from_secs(3600);

pub(crate) struct Package {
    tools: JavascriptClient,
    folder: tempfile::TempDir,
}

impl Package {
    pub(crate) fn open() -> Self {
        let root = workspace_root();
        let tools =
            JavascriptClient::fetch_locked("wasm", &root.join(SOURCES)).expect("the tools can be fetched");
        let folder = tempfile::tempdir_in(tools.folder()).expect("a temporary folder");
        for part in [SOURCES, "bindings/node", "bindings/typescript", "docs/guide"] {
            copy_sources(&root.join(part), &folder.path().join(part)).expect("the sources can be copied");
        }
        Self { tools, folder }
    }

    pub(crate) fn command(&self, program: &str, arguments: &[&str]) -> Command {
        let tools = self.tools.folder().join("node_modules/.bin");
        let mut command = Command::new(program);
        command.current_dir(self.folder.path().join(SOURCES)).args(arguments);
        command.env("PATH", format!("{}:{}", tools.display(), env::var("PATH").expect("a path")));
        command.env("NO_COLOR", "1").env("npm_config_update_notifier", "false");
        command
    }

    pub(crate) fn command_with_browser(&self, program: &str, arguments: &[&str]) -> Command {
        assert!(env::var_os("PHOTONDB_WASM").is_some(), "set PHOTONDB_WASM, or run `.ci/run long wasm`");
        let mut command = self.command(program, arguments);
        Browser::find().unwrap_or_else(|error| panic!("{error}")).prepare(&mut command);
        command
    }
}

pub(crate) fn assert_passes(command: Command) {
    let output = Script::new(command, TIMEOUT).run().expect("the program can be started");
    assert!(output.success, "{}\n{}", output.stdout, output.stderr);
}
