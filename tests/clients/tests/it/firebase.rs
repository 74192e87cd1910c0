//! Firebase's JavaScript client in Node and Chromium, its library for tests of rules, and the chat of the guide.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use photondb_admin::Browser;
use photondb_clients::{file, firebase_node};
use photondb_test_support::{Script, Server, ServerOptions, server_binary};
use tempfile::TempDir;

use crate::guide::{blocks, expected_lines};

const SCRIPT_TIMEOUT: Duration = Duration::from_secs(600);
const GUIDE: [&str; 1] = ["tree-chat.md"];
const EMULATOR: [&str; 3] = ["--tree-port", "0", "--tree-emulator"];

struct Site {
    server: Server,
    port: String,
    folder: TempDir,
}

impl Site {
    fn start(arguments: &[&str]) -> Self {
        let folder = tempfile::tempdir().expect("a folder");
        let server = Server::start_with(&folder.path().join("data"), &options(arguments));
        Self::of(server.expect("the server starts"), folder)
    }

    fn of(server: Server, folder: TempDir) -> Self {
        Self { port: server.tree_port().expect("the port opens").to_string(), server, folder }
    }

    fn run(&self, mut command: Command) -> String {
        command.current_dir(self.folder.path()).env("TREE_PORT", &self.port).env("no_proxy", "*");
        let output = Script::new(command, SCRIPT_TIMEOUT).run().expect("the command starts");
        assert!(output.success, "{}\n{}\nserver:\n{}", output.stdout, output.stderr, self.server.output());
        output.stdout
    }

    fn check(&self, mut node: Command, script: &str, checks: usize) {
        node.arg(file("scripts/firebase").join(script));
        let output = self.run(node);
        assert!(output.contains(&format!("\n{checks} checks passed")), "checks were lost:\n{output}");
    }

    /// The guide's blocks, with this server in place of the default ports.
    fn guide(&self, language: &str) -> Vec<String> {
        let adapt = |block: &String| match block.trim_end().strip_prefix("photondb ") {
            Some(rest) => {
                format!("'{}' {rest} --connect 127.0.0.1:{}", server_binary().display(), self.server.port())
            }
            None => block.replace("9000", &self.port),
        };
        blocks(&GUIDE, language).iter().map(adapt).collect()
    }

    /// Writes the guide's rules and export, and runs commands beside them.
    fn load(&self, commands: &str) {
        for (name, text) in ["rules.json", "export.json"].into_iter().zip(blocks(&GUIDE, "json")) {
            std::fs::write(self.folder.path().join(name), text).expect("written");
        }
        let mut shell = Command::new("sh");
        shell.args(["-ec", commands]);
        self.run(shell);
    }
}

fn options(arguments: &[&str]) -> ServerOptions {
    let arguments = arguments.iter().map(|&argument| argument.to_owned()).collect();
    // The issuer of tokens is on this machine, whatever proxy it uses otherwise.
    let environment = vec![("no_proxy".to_owned(), "*".to_owned())];
    ServerOptions { arguments, environment, http: true, ..ServerOptions::default() }
}

fn node() -> Command {
    firebase_node().expect("the packages can be fetched")
}

#[test]
fn the_client_in_node() {
    Site::start(&EMULATOR).check(node(), "node.js", 11);
}

#[test]
#[ignore = "long run"]
fn the_client_in_node_through_a_follower() {
    let folder = tempfile::tempdir().expect("a folder");
    let start = |name: &str, arguments: &[&str]| {
        let options = options(&[&["-n", name], arguments].concat());
        Server::found_cluster(&folder.path().join(name), &options).expect("the server starts")
    };
    let (leader, address) = start("ann", &EMULATOR);
    let (follower, _) = start("bob", &[&["--join", &address], &EMULATOR[..]].concat());
    let mut node = node();
    node.env("OTHER_TREE_PORT", leader.tree_port().expect("the port opens").to_string());
    Site::of(follower, tempfile::tempdir().expect("a folder")).check(node, "node.js", 11);
}

#[test]
#[ignore = "long run; needs Chromium"]
fn the_client_in_chromium() {
    let mut node = node();
    Browser::find().unwrap_or_else(|error| panic!("{error}")).prepare(&mut node);
    Site::start(&EMULATOR).check(node, "browser.js", 3);
}

#[test]
fn the_library_for_tests_of_rules() {
    Site::start(&EMULATOR).check(node(), "rules_testing.js", 3);
}

#[test]
#[ignore = "long run"]
fn the_chat_of_the_guide_prints_what_it_shows() {
    let site = Site::start(&EMULATOR);
    site.load(&site.guide("sh")[0]);
    let programs = site.guide("js");
    for (name, text) in ["chat.mjs", "try.mjs"].into_iter().zip(&programs) {
        std::fs::write(site.folder.path().join(name), text).expect("written");
    }
    let mut node = node();
    // Modules do not look for packages in `NODE_PATH`.
    let packages = node.get_envs().find_map(|(name, value)| value.filter(|_| name == "NODE_PATH"));
    std::os::unix::fs::symlink(Path::new(packages.expect("a path")), site.folder.path().join("node_modules"))
        .expect("a link");
    node.arg("try.mjs");
    assert_eq!(site.run(node).lines().collect::<Vec<_>>(), expected_lines(&programs[1], ";  // "));
}

#[test]
fn the_provider_of_the_guide_keeps_the_uids() {
    let site = Site::start(&["--tree-port", "0"]);
    let commands = site.guide("sh");
    site.load(&commands[0]);
    let mut node = node();
    node.env("PROVIDER_COMMAND", &commands[1]);
    site.check(node, "id_tokens.js", 1);
}
