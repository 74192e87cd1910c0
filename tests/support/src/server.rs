//! A server process.

use std::ffi::OsStr;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::time::{Duration, Instant};

use tempfile::NamedTempFile;

use crate::connection::Connection;
use crate::{SupportError, guard, server_binary, while_doing};

/// Maximum time from the start until the first handshake.
const START_TIMEOUT: Duration = Duration::from_secs(60);
/// Maximum time until a server stops after a signal.
const STOP_TIMEOUT: Duration = Duration::from_secs(30);
const POLL_PAUSE: Duration = Duration::from_millis(10);
/// The refusal of a server that expects TLS.
const TLS_ONLY: &str = "TLS only";
/// The secret of the clusters of all tests.
pub(crate) const SECRET: &str = "a secret for the servers of a test only";
/// If this environment variable is set, tests reach their servers through a proxy.
const THROUGH_PROXY: &str = "PHOTONDB_THROUGH_PROXY";
/// If this variable is set, each server founds a cluster of two, and clients connect to its follower.
const THROUGH_FOLLOWER: &str = "PHOTONDB_THROUGH_FOLLOWER";
/// Another process may use a free port before the server does. Then the server is started with
/// another port.
const START_ATTEMPTS_MAX: u32 = 3;

/// Options for starting a server.
#[derive(Debug, Clone, Default)]
pub struct ServerOptions {
    /// Additional command line arguments.
    pub arguments: Vec<String>,
    /// Environment variables.
    pub environment: Vec<(String, String)>,
    /// Whether to enable HTTP.
    pub http: bool,
    /// Another path of the program.
    pub program: Option<PathBuf>,
}

/// A running server, which is killed when dropped.
#[derive(Debug)]
pub struct Server {
    child: Child,
    port: u16,
    http_port: Option<u16>,
    /// What clients connect to instead of this server.
    proxy: Option<Box<Self>>,
    /// The output. A file instead of a pipe, because a full pipe would block the server.
    log: NamedTempFile,
}

impl Server {
    /// Starts a server with a data directory, and waits until it accepts connections.
    pub fn start(directory: &Path) -> Result<Self, SupportError> {
        Self::start_with(directory, &ServerOptions::default())
    }

    /// Like [`Server::start`], with options.
    pub fn start_with(directory: &Path, options: &ServerOptions) -> Result<Self, SupportError> {
        let through_follower = std::env::var_os(THROUGH_FOLLOWER).is_some();
        if !through_follower && std::env::var_os(THROUGH_PROXY).is_none() {
            return Self::start_noted(directory, options, |_| {});
        }
        let (mut server, address) = Self::found_cluster(directory, options)?;
        server.proxy = Some(Box::new(match through_follower {
            true => Self::start_follower(&directory.with_extension("follower"), &address, options)?,
            false => Self::start_proxy(&[address], options.http)?,
        }));
        Ok(server)
    }

    fn start_follower(directory: &Path, leader: &str, options: &ServerOptions) -> Result<Self, SupportError> {
        let mut arguments = options.arguments.clone();
        arguments.extend(["--join".to_owned(), leader.to_owned()]);
        Self::found_cluster(directory, &ServerOptions { arguments, ..options.clone() })
            .map(|(server, _)| server)
    }

    /// Starts a server that founds a cluster, and also returns its address for other servers.
    pub fn found_cluster(directory: &Path, options: &ServerOptions) -> Result<(Self, String), SupportError> {
        let mut arguments = options.arguments.clone();
        let port = free_port()?.to_string();
        arguments.extend(["--cluster-port", &port, "--cluster-secret", SECRET].map(str::to_owned));
        let options = ServerOptions { arguments, ..options.clone() };
        let server = Self::start_noted(directory, &options, |_| {})?;
        Ok((server, format!("127.0.0.1:{port}")))
    }

    /// Starts a proxy of the cluster with a server at one of the addresses.
    pub fn start_proxy(addresses: &[String], http: bool) -> Result<Self, SupportError> {
        Self::start_proxy_with(addresses, ServerOptions { http, ..ServerOptions::default() })
    }

    /// Like [`Server::start_proxy`], with options.
    pub fn start_proxy_with(addresses: &[String], mut options: ServerOptions) -> Result<Self, SupportError> {
        options
            .arguments
            .extend(["--join", &addresses.join(","), "--cluster-secret", SECRET].map(str::to_owned));
        let mut proxy = Self::spawn_command(&[OsStr::new("proxy")], &options)?;
        proxy.wait_until_ready(START_TIMEOUT)?;
        Ok(proxy)
    }

    /// Like [`Server::start_with`]. `started` receives the id of the process before it is ready.
    pub(crate) fn start_noted(
        directory: &Path,
        options: &ServerOptions,
        started: impl Fn(u32),
    ) -> Result<Self, SupportError> {
        let mut attempt = 1;
        loop {
            let mut server = Self::spawn(directory, options)?;
            started(server.process_id());
            match server.wait_until_ready(START_TIMEOUT) {
                Ok(()) => return Ok(server),
                Err(_) if attempt < START_ATTEMPTS_MAX && server.output().contains("in use") => attempt += 1,
                Err(error) => return Err(error),
            }
        }
    }

    /// Starts a server without waiting.
    pub fn spawn(directory: &Path, options: &ServerOptions) -> Result<Self, SupportError> {
        Self::spawn_command(&["serve".as_ref(), "--directory".as_ref(), directory.as_os_str()], options)
    }

    fn spawn_command(command: &[&OsStr], options: &ServerOptions) -> Result<Self, SupportError> {
        let port = free_port()?;
        let http_port = options.http.then(free_port).transpose()?;
        let http = match http_port {
            Some(port) => vec!["--http-port".to_owned(), port.to_string()],
            None => vec!["--no-http-admin".to_owned()],
        };
        let log = NamedTempFile::new().map_err(while_doing("create the server's log"))?;
        let output = log.reopen().map_err(while_doing("open the server's log"))?;
        let errors = output.try_clone().map_err(while_doing("share the server's log"))?;
        // This mode chooses the loopback addresses itself, and refuses `--bind`.
        let is_dev_mode = options.arguments.iter().any(|argument| argument == "--dev-mode");
        let bind: &[&str] = if is_dev_mode { &[] } else { &["--bind", "127.0.0.1"] };
        let child = Command::new(options.program.clone().unwrap_or_else(|| server_binary().into()))
            .args(command)
            .args(bind)
            .args(["--driver-port", &port.to_string()])
            .args(http)
            .args(&options.arguments)
            .envs(options.environment.iter().map(|(name, value)| (name, value)))
            .stdin(Stdio::null())
            .stdout(output)
            .stderr(errors)
            .spawn()
            .map_err(while_doing("start the server"))?;
        guard::add(child.id());
        Ok(Self { child, port, http_port, proxy: None, log })
    }

    /// Waits until the server completes a handshake, or asks for TLS.
    pub fn wait_until_ready(&mut self, timeout: Duration) -> Result<(), SupportError> {
        let end = Instant::now() + timeout;
        loop {
            let ended = self.child.try_wait().map_err(while_doing("ask for the server's state"))?;
            if let Some(status) = ended {
                return Err(SupportError::ServerDown { status: status.to_string(), output: self.output() });
            }
            match Connection::open_v0_4(self.port, Duration::from_secs(5)) {
                Ok(_) => return Ok(()),
                Err(SupportError::Handshake { reason }) if reason.contains(TLS_ONLY) => return Ok(()),
                Err(_) => {}
            }
            if Instant::now() >= end {
                return Err(SupportError::ServerDown {
                    status: "still starting".into(),
                    output: self.output(),
                });
            }
            std::thread::sleep(POLL_PAUSE);
        }
    }

    /// The driver port.
    pub fn port(&self) -> u16 {
        self.proxy.as_ref().map_or(self.port, |proxy| proxy.port)
    }

    /// The HTTP port, if HTTP is enabled.
    pub fn http_port(&self) -> Option<u16> {
        self.proxy.as_ref().map_or(self.http_port, |proxy| proxy.http_port)
    }

    /// The port for PostgreSQL clients of a server that was started with `--postgres-port`.
    pub fn postgres_port(&self) -> Result<u16, SupportError> {
        self.port_for("PostgreSQL")
    }

    /// The port for Redis clients of a server that was started with `--resp-port`.
    pub fn resp_port(&self) -> Result<u16, SupportError> {
        self.port_for("Redis")
    }

    /// The port for Firebase clients of a server that was started with `--tree-port`.
    pub fn tree_port(&self) -> Result<u16, SupportError> {
        self.port_for("Firebase")
    }

    fn port_for(&self, clients: &str) -> Result<u16, SupportError> {
        self.announced_port(&format!("Listening for {clients} clients on port "))
    }

    /// Waits for the port that the server prints after some words. It answers clients before it has printed them.
    pub fn announced_port(&self, announcement: &str) -> Result<u16, SupportError> {
        let end = Instant::now() + START_TIMEOUT;
        while Instant::now() < end {
            let output = self.output();
            let line = output.split_once(announcement).and_then(|(_, rest)| rest.split_once('\n'));
            if let Some(port) = line.and_then(|(port, _)| port.trim().parse().ok()) {
                return Ok(port);
            }
            std::thread::sleep(POLL_PAUSE);
        }
        Err(SupportError::ServerDown { status: format!("no line {announcement:?}"), output: self.output() })
    }

    /// The process id.
    pub fn process_id(&self) -> u32 {
        self.child.id()
    }

    /// Returns the output so far.
    pub fn output(&self) -> String {
        std::fs::read_to_string(self.log.path()).unwrap_or_default()
    }

    /// Whether the process is still running.
    pub fn is_running(&mut self) -> bool {
        matches!(self.child.try_wait(), Ok(None))
    }

    /// Connects as `admin` with an empty password.
    pub fn connect(&self) -> Result<Connection, SupportError> {
        Connection::open(self.port(), "admin", "", Duration::from_secs(10))
    }

    /// Kills the process immediately (`kill -9`).
    pub fn kill(mut self) -> Result<(), SupportError> {
        self.child.kill().map_err(while_doing("kill the server"))?;
        self.child.wait().map_err(while_doing("reap the server"))?;
        Ok(())
    }

    /// Sends `signal` (a name such as `TERM`) and waits until the process ends.
    pub fn stop(mut self, signal: &str) -> Result<ExitStatus, SupportError> {
        self.signal(signal)?;
        self.wait_for_exit(STOP_TIMEOUT)
    }

    /// Sends a signal (a name such as `TERM`).
    pub fn signal(&self, signal: &str) -> Result<(), SupportError> {
        let sent = Command::new("kill").arg(format!("-{signal}")).arg(self.child.id().to_string()).status();
        sent.map(drop).map_err(while_doing("signal the server"))
    }

    /// Stops the process without ending it, or lets it continue.
    pub fn freeze(&self, is_frozen: bool) -> Result<(), SupportError> {
        self.signal(if is_frozen { "STOP" } else { "CONT" })
    }

    /// Waits until the process ends by itself.
    pub fn wait_for_exit(&mut self, timeout: Duration) -> Result<ExitStatus, SupportError> {
        let end = Instant::now() + timeout;
        while Instant::now() < end {
            if let Some(status) = self.child.try_wait().map_err(while_doing("wait for the server"))? {
                return Ok(status);
            }
            std::thread::sleep(POLL_PAUSE);
        }
        Err(SupportError::Timeout { timeout_ms: timeout.as_millis() })
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        // Both fail only if the process has ended already.
        self.child.kill().ok();
        self.child.wait().ok();
        guard::remove(self.child.id());
    }
}

pub(crate) fn free_port() -> Result<u16, SupportError> {
    crate::free_port().map_err(while_doing("find a free port"))
}
