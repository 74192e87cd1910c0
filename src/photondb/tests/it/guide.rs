//! Runs the commands in `docs/guide` and compares their output with the pages.

use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use crate::support;
use crate::support::{Ran, ran};

/// A fenced code block of a page.
pub struct Block {
    pub kind: String,
    pub text: String,
    line: usize,
}

pub fn blocks(page: &str) -> Vec<Block> {
    let mut blocks = Vec::new();
    let mut open: Option<Block> = None;
    for (number, line) in page.lines().enumerate() {
        match (&mut open, line.strip_prefix("```")) {
            (Some(_), Some(_)) => blocks.extend(open.take()),
            (Some(block), None) => {
                block.text.push_str(line);
                block.text.push('\n');
            }
            (None, Some(kind)) => {
                open = Some(Block { kind: kind.to_owned(), text: String::new(), line: number + 2 });
            }
            (None, None) => {}
        }
    }
    blocks
}

/// The environment of a page: a folder, and a server if the page starts one.
struct Reader {
    folder: tempfile::TempDir,
    server: Option<Running>,
}

/// A server that a page has started, with its own ports.
struct Running {
    process: Child,
    driver_port: String,
    http_port: Option<String>,
    tree_port: Option<String>,
    postgres_port: Option<String>,
}

impl Drop for Reader {
    fn drop(&mut self) {
        if let Some(Running { process, .. }) = &mut self.server {
            // Killing fails if the process has ended already.
            process.kill().ok();
            process.wait().ok();
        }
    }
}

impl Reader {
    fn bash(&self, text: &str) -> Command {
        let mut command = Command::new("bash");
        let binary = Path::new(env!("CARGO_BIN_EXE_photondb")).parent().expect("a folder");
        let path = format!("{}:{}", binary.display(), std::env::var("PATH").unwrap_or_default());
        for (name, _) in std::env::vars().filter(|(name, _)| name.starts_with("PHOTONDB_")) {
            command.env_remove(name);
        }
        command.current_dir(self.folder.path()).env("PATH", path).env("HOME", self.folder.path());
        command.args(["-euo", "pipefail", "-c", text]);
        command
    }

    /// Starts the server of a block on free ports.
    fn serve(&mut self, text: &str) {
        let text = text
            .replace("--tree-port 9000", "--tree-port 0")
            .replace("--postgres-port 5432", "--postgres-port 0");
        let mut command = self.bash(&format!("exec {text}"));
        command.env("PHOTONDB_DRIVER_PORT", "0").env("PHOTONDB_HTTP_PORT", "0");
        let mut child = command.stdout(Stdio::piped()).stderr(Stdio::null()).spawn().expect("starts");
        let lines = BufReader::new(child.stdout.take().expect("is piped")).lines();
        let (mut driver_port, mut http_port, mut tree_port) = (None, None, None);
        let mut postgres_port = None;
        for line in lines.map(|line| line.expect("reads")) {
            let port = |start: &str| line.strip_prefix(start).map(str::to_owned);
            driver_port = driver_port.or_else(|| port("Listening for client driver connections on port "));
            http_port = http_port.or_else(|| port("Listening for administrative HTTP connections on port "));
            tree_port = tree_port.or_else(|| port("Listening for Firebase clients on port "));
            postgres_port = postgres_port.or_else(|| port("Listening for PostgreSQL clients on port "));
            if line.starts_with("Server ready") {
                break;
            }
        }
        let driver_port = driver_port.expect("a port");
        self.server = Some(Running { process: child, driver_port, http_port, tree_port, postgres_port });
    }

    fn run(&self, text: &str) -> Ran {
        let Some(server) = &self.server else { return ran(self.bash(text), "") };
        // Other servers may be running on this machine.
        let mut text = text.replace("$(pidof photondb)", &server.process.id().to_string());
        for (usual, port) in [
            ("localhost:8080", &server.http_port),
            ("localhost:9000", &server.tree_port),
            ("localhost:5432", &server.postgres_port),
        ] {
            if let Some(port) = port {
                text = text.replace(usual, &format!("localhost:{port}"));
            }
        }
        let mut command = self.bash(&text);
        command.env("PHOTONDB_CONNECT", format!("127.0.0.1:{}", server.driver_port));
        ran(command, "")
    }
}

fn is_server(block: &Block) -> bool {
    block.text.trim() == "photondb" || block.text.starts_with("photondb serve")
}

fn read(page: &Path) -> usize {
    let text = std::fs::read_to_string(page).expect("a page");
    let mut reader = Reader { folder: tempfile::tempdir().expect("a folder"), server: None };
    let mut last = String::new();
    let mut commands = 0;
    for block in blocks(&text) {
        let place = format!("{}:{}", page.display(), block.line);
        match block.kind.as_str() {
            "sh" if is_server(&block) => reader.serve(block.text.trim()),
            "sh" => {
                let Ran { code, output, errors } = reader.run(&block.text);
                assert_eq!(code, Some(0), "{place}: {errors}{output}");
                commands += 1;
                last = output;
            }
            "output" => assert_eq!(last, block.text, "{place}"),
            // `tests/e2e` and `tests/clients` run the programs.
            "python" | "toml" | "js" | "javascript" | "text" => {}
            other => panic!("{place}: what is a block of {other:?}?"),
        }
    }
    commands
}

pub fn page(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/guide").join(name)
}

#[test]
fn first_steps() {
    assert!(read(&page("start.md")) >= 5);
}

#[test]
fn the_command_line() {
    assert!(read(&page("cli.md")) >= 4);
}

#[test]
fn views() {
    assert!(read(&page("views.md")) >= 3);
}

#[test]
fn plugins() {
    assert!(read(&page("plugins.md")) >= 7);
}

#[test]
fn schemas_as_files() {
    assert!(read(&page("schema.md")) >= 5);
}

#[test]
fn declarations() {
    assert!(read(&page("declarations.md")) >= 4);
}

#[cfg(feature = "sql")]
#[test]
#[ignore = "needs PostgreSQL"]
fn sql() {
    assert!(read(&page("sql.md")) >= 6);
    assert!(read(&page("user-tables.md")) >= 3);
    assert!(read(&page("sql-admin.md")) >= 4);
    assert!(read(&page("sql-search.md")) >= 1);
    assert!(read(&page("triggers.md")) >= 3);
}

#[cfg(feature = "graphql")]
#[test]
fn graphql() {
    assert!(read(&page("graphql.md")) >= 2);
}

#[cfg(feature = "sql")]
#[test]
#[ignore = "needs Node, Python and curl"]
fn live_sql() {
    assert!(read(&page("live-sql.md")) >= 3);
}

#[test]
fn row_rules() {
    assert!(read(&page("rules.md")) >= 5);
}

#[test]
fn files() {
    assert!(read(&page("import.md")) >= 3);
    assert!(read(&page("migrating.md")) >= 2);
}

#[test]
fn searching() {
    assert!(read(&page("search.md")) >= 4);
}

#[test]
fn vectors() {
    assert!(read(&page("vectors.md")) >= 2);
}

#[test]
fn time_series() {
    assert!(read(&page("series.md")) >= 5);
}

#[test]
fn changefeeds() {
    assert!(read(&page("changefeeds.md")) >= 3);
}

#[test]
fn live_results() {
    assert!(read(&page("live.md")) >= 3);
}

#[test]
#[ignore = "needs curl"]
fn trees() {
    assert!(read(&page("tree.md")) >= 4);
}

#[test]
fn encryption_at_rest() {
    assert!(read(&page("encryption.md")) >= 4);
}

#[test]
fn backups() {
    assert!(read(&page("backup.md")) >= 9);
}

#[test]
#[ignore = "needs curl"]
fn continuous_backup() {
    assert!(read(&page("continuous-backup.md")) >= 4);
}

#[test]
#[ignore = "needs curl and OpenSSL"]
fn encryption() {
    assert!(read(&page("tls.md")) >= 3);
}

#[test]
fn every_command_is_documented() {
    let text = std::fs::read_to_string(page("cli.md")).expect("a page");
    let help = ran(support::binary(Path::new("."), &["help"]), "").output;
    let verbs = help.split("Commands:").nth(1).and_then(|rest| rest.split("\n\n").next()).expect("a list");
    let verbs = verbs.lines().filter_map(|line| line.split_whitespace().next());
    for verb in verbs.filter(|verb| *verb != "help") {
        assert!(text.contains(verb), "docs/guide/cli.md does not know `{verb}`");
    }
}
