//! FluxionDB's Python client: its own tests, all of its methods, and the program of the guide.

use std::ffi::OsStr;
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use photondb_clients::file;
use photondb_test_support::{
    PythonClient, Script, Server, ServerOptions, free_port, server_binary, target_root,
};
use tempfile::TempDir;

use crate::guide::{blocks, expected_lines};

const SCRIPT_TIMEOUT: Duration = Duration::from_secs(300);
const CLIENT: &str = "fluxiondb-client==0.2.0";
/// The folder in its source package.
const SOURCES: &str = "fluxiondb_client-0.2.0";
/// The master key in the guide.
const KEY: &str = "dev-secret";

struct Site {
    server: Server,
    url: String,
    folder: TempDir,
}

impl Site {
    fn start() -> Self {
        let (folder, port) =
            (tempfile::tempdir().expect("a folder"), free_port().expect("a free port").to_string());
        let arguments = ["--fluxion-port", &port, "--fluxion-secret-key", KEY].map(str::to_owned).into();
        let options = ServerOptions { arguments, ..ServerOptions::default() };
        let mut server =
            Server::start_with(&folder.path().join("data"), &options).expect("the server starts");
        // This port may open after that of drivers.
        while !server.output().contains("Listening for FluxionDB clients") {
            assert!(server.is_running(), "{}", server.output());
            std::thread::sleep(Duration::from_millis(10));
        }
        Self { server, url: format!("ws://127.0.0.1:{port}"), folder }
    }

    /// Without these variables, the client's tests would connect to another host.
    fn python(&self, arguments: &[&OsStr]) -> String {
        let packages = [CLIENT, "websocket-client==1.8.0", "pytest==8.3.5"];
        let client = PythonClient::fetch_packages("fluxiondb-client-0.2.0", &packages).expect("the client");
        let mut command = client.command();
        command.args(arguments).current_dir(self.folder.path());
        command.env("FLUXIONDB_URL", &self.url).env("FLUXIONDB_API_KEY", KEY).env("no_proxy", "127.0.0.1");
        self.run(command)
    }

    fn run(&self, command: Command) -> String {
        let output = Script::new(command, SCRIPT_TIMEOUT).run().expect("the command starts");
        assert!(output.success, "{}\n{}\nserver:\n{}", output.stdout, output.stderr, self.server.output());
        output.stdout
    }

    /// Unpacks the client's tests, which only its source package has.
    fn unpack_tests(&self) -> PathBuf {
        let downloads = target_root().join("clients");
        let archive = downloads.join(format!("{SOURCES}.tar.gz"));
        if !archive.exists() {
            let mut pip = Command::new("python3");
            pip.args([
                "-m",
                "pip",
                "download",
                "--quiet",
                "--no-deps",
                "--no-binary",
                "fluxiondb-client",
                CLIENT,
            ]);
            pip.arg("--dest").arg(downloads);
            self.run(pip);
        }
        let tests = format!("{SOURCES}/tests/test_client.py");
        let mut tar = Command::new("tar");
        tar.arg("-xzf").arg(archive).arg(&tests).current_dir(self.folder.path());
        self.run(tar);
        self.folder.path().join(tests)
    }
}

#[test]
#[ignore = "long run"]
fn the_client_passes_its_own_tests() {
    let site = Site::start();
    let output = site.python(&["-m".as_ref(), "pytest".as_ref(), site.unpack_tests().as_ref()]);
    // Without a server, they are skipped.
    assert!(output.contains(" 5 passed"), "{output}");
}

#[test]
fn every_method_of_the_client_works() {
    let output = Site::start().python(&[file("scripts/fluxion/session.py").as_ref()]);
    assert_eq!(output.trim(), "21 methods were used");
}

#[test]
fn the_examples_of_the_guide_print_what_they_show() {
    let site = Site::start();
    let program = blocks(&["fluxion.md"], "python").concat().replace("ws://localhost:8081", &site.url);
    assert!(program.contains(&site.url));
    let output = site.python(&["-c".as_ref(), program.as_ref()]);
    assert_eq!(output.lines().collect::<Vec<_>>(), expected_lines(&program, "  # "));

    let example = blocks(&["fluxion.md"], "js").concat();
    let (query, expected) = example.split_once(" // ").expect("a query and its result");
    let mut command = Command::new(server_binary());
    command.args(["query", "--connect", &format!("127.0.0.1:{}", site.server.port()), query]);
    assert_eq!(site.run(command).trim(), expected.trim());
}
