//! Runs the pages whose blocks start several servers, or whose examples are not shell commands.

use std::io::{BufRead, BufReader};
use std::process::{Child, ChildStdout, Command, Stdio};

use crate::cluster::port::free_port;
use crate::guide::{blocks, page};
use crate::support::ran;

/// A folder in which commands run, with the servers that they have started.
struct Terminal {
    folder: tempfile::TempDir,
    servers: Vec<(Child, BufReader<ChildStdout>)>,
    /// The ports of the first server.
    driver_port: Option<String>,
    cluster_port: Option<u16>,
}

impl Drop for Terminal {
    fn drop(&mut self) {
        for (server, _) in &mut self.servers {
            server.kill().and_then(|()| server.wait()).ok();
        }
    }
}

impl Terminal {
    fn new() -> Self {
        Self {
            folder: tempfile::tempdir().expect("a folder"),
            servers: Vec::new(),
            driver_port: None,
            cluster_port: None,
        }
    }

    fn shell(&self, text: &str) -> Command {
        let mut command = Command::new("bash");
        command
            .args(["-euc", &format!("PATH=\"${{PROGRAM%/*}}:$PATH\"; {text}")])
            .current_dir(self.folder.path());
        command.env("PROGRAM", env!("CARGO_BIN_EXE_photondb")).env("HOME", self.folder.path());
        command
    }

    /// Starts a server on free ports, and waits until it is ready.
    fn serve(&mut self, line: &str) {
        let offset: u16 =
            line.split_once(" -o ").map_or(0, |(_, rest)| rest[..1].parse().expect("an offset"));
        let own = free_port().expect("a port");
        let line = line
            .replace("localhost:29015", &format!("127.0.0.1:{}", self.cluster_port.get_or_insert(own)))
            .replace("29015", &(own - offset).to_string())
            .replace("28016", "0");
        let mut command = self.shell(&format!("exec {line} --driver-port 0 --http-port 0"));
        let mut server = command.stdout(Stdio::piped()).stderr(Stdio::null()).spawn().expect("starts");
        let mut output = BufReader::new(server.stdout.take().expect("is piped"));
        let is_ready = (&mut output).lines().map_while(Result::ok).any(|printed| {
            if let Some(port) = printed.strip_prefix("Listening for client driver connections on port ") {
                self.driver_port.get_or_insert(port.to_owned());
            }
            printed.contains(" ready")
        });
        self.servers.push((server, output));
        assert!(is_ready, "{line}");
    }

    fn run(&self, text: &str, input: &str) -> String {
        let mut command = self.shell(text);
        command.envs(self.driver_port.as_ref().map(|port| ("PHOTONDB_CONNECT", format!("127.0.0.1:{port}"))));
        let done = ran(command, input);
        assert_eq!(done.code, Some(0), "{text} {input}: {}", done.errors);
        done.output
    }

    /// Runs each line of a page's commands.
    fn follow(&mut self, name: &str) {
        for line in examples(name, "sh").concat().lines() {
            if line.starts_with("photondb serve") || line.starts_with("photondb proxy") {
                self.serve(line);
            } else {
                self.run(line, "");
            }
        }
    }

    fn query(&self, flags: &str, text: &str) -> serde_json::Value {
        serde_json::from_str(&self.run(&format!("photondb query {flags} -"), text)).expect("JSON")
    }

    fn write(&self, name: &str, text: &str) {
        std::fs::write(self.folder.path().join(name), text).expect("writes");
    }
}

fn examples(name: &str, kind: &str) -> Vec<String> {
    let all = blocks(&std::fs::read_to_string(page(name)).expect("a page"));
    let found: Vec<String> =
        all.into_iter().filter(|block| block.kind == kind).map(|block| block.text).collect();
    assert!(!found.is_empty(), "{name} has no {kind}");
    found
}

#[test]
#[ignore = "needs a cluster"]
fn clusters() {
    let mut terminal = Terminal::new();
    terminal.follow("cluster.md");
    assert_eq!(terminal.servers.len(), 4);
    terminal.run("photondb cluster wait -d three", "");
    assert_eq!(terminal.query("", "r.db('rethinkdb').table('server_status').count()"), 3);
}

#[test]
#[ignore = "needs a cluster"]
fn regions() {
    let mut terminal = Terminal::new();
    terminal.follow("regions.md");
    let nonvoting =
        "r.db('rethinkdb').table('replication').filter({votes: false, state: 'ready'}).nth(0)('name')";
    assert_eq!(terminal.query("", nonvoting), "tokyo");
}

#[test]
#[ignore = "long run; needs a cluster"]
fn partitions() {
    let mut terminal = Terminal::new();
    terminal.follow("partitions.md");
    assert_eq!(terminal.query("", "r.db('rethinkdb').table('groups').count()"), 4);
    assert_eq!(
        terminal.query("", "[r.table('ticks').count(), r.table('orders').config()('partition')]"),
        serde_json::json!([1000, "prefix"])
    );
}

#[test]
fn ports_with_certificates() {
    let made = rcgen::generate_simple_self_signed(["localhost", "127.0.0.1", "photondb"].map(str::to_owned))
        .expect("a certificate");
    for name in ["rpc.md", "cluster-security.md"] {
        let mut terminal = Terminal::new();
        terminal.write("key.pem", &made.signing_key.serialize_pem());
        terminal.write("cert.pem", &made.cert.pem());
        terminal.write("ca.pem", &made.cert.pem());
        terminal.follow(name);
        assert_eq!(terminal.servers.len(), 1);
    }
}

#[test]
fn operations() {
    let mut terminal = Terminal::new();
    terminal.write("photondb.toml", &examples("operations.md", "toml").concat());
    terminal.write("password.txt", "a long sentence");
    terminal.serve("photondb serve");
    terminal.run("photondb db create shop && photondb table create shop.t", "");
    terminal.follow("operations.md");
    assert_eq!(terminal.query("-u shop --password-file password.txt", "r.db('shop').table('t').count()"), 0);
}

#[test]
fn reql_beside_sql_and_its_plans() {
    let mut terminal = Terminal::new();
    terminal.serve("photondb serve");
    terminal.run(&examples("reql-basics.md", "sh")[1], "");
    let text = std::fs::read_to_string(page("reql-basics.md")).expect("a page");
    let rows: Vec<_> =
        text.lines().filter_map(|line| line.strip_suffix("` |")?.rsplit_once("` | `")).collect();
    assert!(rows.len() >= 20);
    for (start, expected) in rows {
        let (_, query) = start.rsplit_once('`').expect("a query");
        let script = format!("const people = r.table('people'); const orders = r.table('orders'); {query}");
        assert_eq!(terminal.query("", &script).to_string(), expected, "{query}");
    }
    terminal.query("", "r.table('orders').insert(r.range(9, 6007).map(id => ({id: id, person: id})))");
    terminal.run("photondb index create orders person", "");
    let plan = terminal.query("--explain", &examples("plans.md", "js")[0]);
    let shown = serde_json::from_str(&examples("plans.md", "json")[0]).expect("JSON");
    assert!(plan["reads"].as_array().expect("reads").contains(&shown), "{}", plan["reads"]);
}

/// That program runs with the tests of the crate. So does the one of "embedding.md", as a test of the documentation.
#[test]
fn the_client_of_capn_proto_is_quoted_from_its_program() {
    let words = |text: &str| text.split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(
        words(include_str!("../../examples/rpc.rs")).contains(&words(&examples("rpc.md", "rust").concat()))
    );
}
