//! Servers with temporary data, which end when they are dropped.

use std::os::unix::fs::{MetadataExt, chown};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use photondb_test_support::{Process, Server, ServerOptions, free_port};
use postgres::{Client, Config, NoTls};
use tempfile::TempDir;

/// Where Debian installs PostgreSQL 15. `PHOTONDB_POSTGRES_BIN` names another directory.
const POSTGRES_PROGRAMS: &str = "/usr/lib/postgresql/15/bin";
const POSTGRES_SETTINGS: [&str; 5] = [
    "--listen_addresses=127.0.0.1",
    "--unix_socket_directories=",
    "--fsync=off",
    "--jit=off",
    "--timezone=UTC",
];
/// PostgreSQL refuses to run as root, so it then runs as this user and group.
const NOBODY: u32 = 65_534;
const START_TIMEOUT: Duration = Duration::from_secs(120);

fn connect(port: u16, database: &str) -> Result<Client, postgres::Error> {
    Config::new().host("127.0.0.1").port(port).user("admin").password("").dbname(database).connect(NoTls)
}

/// PhotonDB with a port for PostgreSQL's clients.
pub struct PhotonDb {
    /// The process, for ReQL and for its output.
    pub server: Server,
    port: u16,
    _directory: TempDir,
}

impl PhotonDb {
    /// Starts an empty server.
    pub fn start() -> Self {
        Self::start_with(ServerOptions::default())
    }

    /// Starts an empty server with further options.
    pub fn start_with(mut options: ServerOptions) -> Self {
        let directory = TempDir::new().expect("a temporary directory");
        options.arguments.extend(["--postgres-port", "0"].map(String::from));
        let server = Server::start_with(&directory.path().join("data"), &options).expect("the server starts");
        Self { port: server.postgres_port().expect("the port is announced"), server, _directory: directory }
    }

    /// The port for PostgreSQL's clients.
    pub fn port(&self) -> u16 {
        self.port
    }

    /// Connects as `admin` to `test`.
    pub fn connect(&self) -> Client {
        self.connect_to("test")
    }

    /// Connects as `admin` to a database.
    pub fn connect_to(&self, database: &str) -> Client {
        connect(self.port, database).unwrap_or_else(|error| panic!("{error:?}\n{}", self.server.output()))
    }

    /// Connects with the fast path on or off.
    pub fn connect_with_fast_path(&self, is_on: bool) -> Client {
        let mut client = self.connect();
        client.batch_execute(&format!("SET photondb.fast_path = {is_on}")).expect("the setting exists");
        client
    }
}

/// PostgreSQL 15.
pub struct Postgres {
    port: u16,
    process: Process,
    directory: TempDir,
}

impl Postgres {
    /// The path of one of its programs.
    pub fn program_path(name: &str) -> PathBuf {
        PathBuf::from(std::env::var_os("PHOTONDB_POSTGRES_BIN").unwrap_or(POSTGRES_PROGRAMS.into()))
            .join(name)
    }

    /// Starts an empty server.
    pub fn start() -> Self {
        let directory = TempDir::new().expect("a temporary directory");
        let path = directory.path();
        if path.metadata().expect("the directory exists").uid() == 0 {
            chown(path, Some(NOBODY), Some(NOBODY)).expect("root can give a directory away");
        }
        let options = [
            "--username=admin",
            "--auth=trust",
            "--no-sync",
            "--encoding=UTF8",
            "--locale=C",
            "--lc-ctype=C.UTF-8",
        ];
        let output = program("initdb", path).args(options).output().expect("PostgreSQL 15 is installed");
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        let port = free_port().expect("a free port");
        let process = Process::spawn(
            program("postgres", path)
                .args(POSTGRES_SETTINGS)
                .arg(format!("--port={port}"))
                .stderr(Stdio::null()),
        );
        let mut server = Self { port, process: process.expect("postgres starts"), directory };
        let deadline = Instant::now() + START_TIMEOUT;
        while let Err(error) = connect(port, "postgres") {
            assert!(server.process.status().is_none() && Instant::now() < deadline, "{error:?}");
            std::thread::sleep(Duration::from_millis(50));
        }
        server.reset();
        server
    }

    /// The port on which it listens.
    pub fn port(&self) -> u16 {
        self.port
    }

    /// Connects as `admin` to `test`.
    pub fn connect(&self) -> Client {
        connect(self.port, "test").expect("PostgreSQL accepts connections")
    }

    /// Replaces `test` by an empty database.
    pub fn reset(&self) {
        let mut client = connect(self.port, "postgres").expect("PostgreSQL accepts connections");
        for statement in ["DROP DATABASE IF EXISTS test WITH (FORCE)", "CREATE DATABASE test"] {
            client.batch_execute(statement).expect(statement);
        }
    }
}

impl Drop for Postgres {
    fn drop(&mut self) {
        // A server that is killed leaves its shared memory behind.
        program("pg_ctl", self.directory.path()).args(["stop", "--mode=immediate"]).output().ok();
    }
}

/// One of PostgreSQL's programs, run by the owner of the data directory.
fn program(name: &str, directory: &Path) -> Command {
    let mut command = Command::new(Postgres::program_path(name));
    command.env("PGDATA", directory).current_dir(directory);
    if directory.metadata().is_ok_and(|metadata| metadata.uid() == NOBODY) {
        command.uid(NOBODY).gid(NOBODY);
    }
    command
}
