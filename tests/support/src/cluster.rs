//! Three servers of a cluster on this machine.

use std::fs;
use std::io;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use std::sync::Arc;
use std::thread;
use std::time::{Duration, Instant};

use serde::Deserialize;

use crate::network::Network;
use crate::server::{SECRET, Server, ServerOptions, free_port};
use crate::{SupportError, server_binary, while_doing};

/// Far longer than any step takes.
const PATIENCE: Duration = Duration::from_secs(180);
const POLL_PAUSE: Duration = Duration::from_millis(50);
/// While clients write, a server always lacks some changes.
const BEHIND_MAX: u64 = 100;
const NAMES: [&str; 3] = ["ann", "bob", "eve"];

/// A server of a cluster, which may be stopped.
#[derive(Debug)]
pub struct Member {
    /// Its name.
    pub name: &'static str,
    /// Its data directory.
    pub directory: PathBuf,
    /// The process, if it runs.
    pub server: Option<Server>,
    /// Whether it serves HTTP after its next start.
    pub has_http: bool,
    /// Additional command line arguments for its next start.
    pub arguments: Vec<String>,
    /// Environment variables for its next start.
    pub environment: Vec<(String, String)>,
    cluster_port: u16,
    /// The relay in front of it.
    relay: Option<(Arc<Network>, usize)>,
}

/// What a server reports about another one, or itself.
#[derive(Debug, Clone, Deserialize)]
pub struct MemberState {
    /// Its name.
    pub name: String,
    /// `leader`, `ready`, or why it is neither.
    pub state: String,
    /// Number of changes that it has not stored yet.
    pub behind: u64,
}

/// Three servers with the same data.
#[derive(Debug)]
pub struct Cluster {
    /// The servers.
    pub members: [Member; 3],
}

impl Member {
    fn new(
        folder: &Path,
        name: &'static str,
        network: Option<&Arc<Network>>,
        arguments: &[&str],
    ) -> Result<Self, SupportError> {
        let cluster_port = free_port()?;
        let add =
            |network: &Arc<Network>| Ok::<_, SupportError>((Arc::clone(network), network.add(cluster_port)?));
        let relay = network.map(add).transpose()?;
        let arguments = arguments.iter().map(|argument| (*argument).to_owned()).collect();
        Ok(Self {
            name,
            directory: folder.join(name),
            server: None,
            has_http: false,
            cluster_port,
            arguments,
            environment: Vec::new(),
            relay,
        })
    }

    /// The address at which the others reach it.
    pub fn address(&self) -> String {
        let host = self.relay.as_ref().map_or("127.0.0.1".to_owned(), |(network, _)| network.host());
        format!("{host}:{}", self.cluster_port)
    }

    /// Gives the stopped server another port.
    pub fn change_address(&mut self) -> Result<(), SupportError> {
        self.cluster_port = free_port()?;
        if let Some((network, number)) = &mut self.relay {
            *number = network.add(self.cluster_port)?;
        }
        Ok(())
    }

    /// Replaces the file from which the server was started by another one with the same program, as a package upgrade does.
    pub fn replace_program(&self) -> Result<(), SupportError> {
        let program = self.directory.with_extension("program");
        drop(fs::remove_file(&program));
        // Unlike a copy, a link is never open for writing in a process that another thread has just forked.
        let link =
            || fs::hard_link(server_binary(), &program).or_else(|_| symlink(server_binary(), &program));
        link().map_err(while_doing("link the program"))
    }

    /// Starts the server, and waits until it accepts connections.
    pub fn start(&mut self) -> Result<(), SupportError> {
        self.start_with(Vec::new())
    }

    fn start_with(&mut self, more: Vec<String>) -> Result<(), SupportError> {
        let port = self.cluster_port.to_string();
        let mut arguments = vec!["-n", self.name, "--cluster-port", &port, "--cluster-secret", SECRET];
        let host = self.relay.as_ref().map(|(network, _)| network.host());
        arguments.extend(host.iter().flat_map(|host| ["--canonical-address", host]));
        let arguments = arguments.into_iter().map(str::to_owned);
        let arguments = arguments.chain(self.arguments.clone()).chain(more).collect();
        let started = |process| {
            if let Some((network, number)) = &self.relay {
                network.started(*number, process);
            }
        };
        self.replace_program()?;
        let program = Some(self.directory.with_extension("program"));
        let options =
            ServerOptions { arguments, program, http: self.has_http, environment: self.environment.clone() };
        self.server = Some(Server::start_noted(&self.directory, &options, started)?);
        Ok(())
    }

    /// The state of each server, as this one sees it. `None` if it does not answer.
    pub fn states(&self) -> Option<Vec<MemberState>> {
        serde_json::from_slice(&self.command(&["status"]).ok()?.stdout).ok()
    }

    /// Runs `photondb cluster` with the directory of this server.
    pub fn command(&self, arguments: &[&str]) -> io::Result<Output> {
        let mut command = Command::new(server_binary());
        let keys = self.arguments.iter().filter(|argument| argument.starts_with("--encryption-key-file="));
        command.args(["cluster", "-o", "json", "-d"]).arg(&self.directory).args(keys).args(arguments).output()
    }
}

impl Cluster {
    /// Starts the servers in a folder, with additional command line arguments. `prepare` uses the first one before
    /// the others copy its data. With a network, all packets between the servers pass it.
    pub fn start(
        folder: &Path,
        network: Option<&Arc<Network>>,
        arguments: &[&str],
        prepare: impl Fn(&Server),
    ) -> Result<Self, SupportError> {
        let [first, second, third] = NAMES.map(|name| Member::new(folder, name, network, arguments));
        Self::found([first?, second?, third?], prepare)
    }

    /// Like [`Cluster::start`], with servers that serve HTTP.
    pub fn start_with_http(folder: &Path, prepare: impl Fn(&Server)) -> Result<Self, SupportError> {
        Self::start_with_http_and(folder, &[], prepare)
    }

    /// The same with additional command line arguments.
    pub fn start_with_http_and(
        folder: &Path,
        arguments: &[String],
        prepare: impl Fn(&Server),
    ) -> Result<Self, SupportError> {
        let with_options = |member| Member { has_http: true, arguments: arguments.to_vec(), ..member };
        let member = |name| Member::new(folder, name, None, &[]).map(with_options);
        let [first, second, third] = NAMES.map(member);
        Self::found([first?, second?, third?], prepare)
    }

    /// Starts servers with the arguments, the environment and the choice of HTTP of some options.
    pub fn start_with(folder: &Path, options: &ServerOptions) -> Result<Self, SupportError> {
        let member = |name| {
            let ServerOptions { arguments, environment, http, .. } = options.clone();
            Member::new(folder, name, None, &[]).map(|member| Member {
                has_http: http,
                arguments,
                environment,
                ..member
            })
        };
        let [first, second, third] = NAMES.map(member);
        Self::found([first?, second?, third?], |_| {})
    }

    /// Starts servers that serve HTTP behind a network, each with its own command line arguments.
    pub fn start_in_regions(
        folder: &Path,
        network: &Arc<Network>,
        arguments: [&[&str]; 3],
    ) -> Result<Self, SupportError> {
        let member = |number: usize| {
            Member::new(folder, NAMES[number], Some(network), arguments[number])
                .map(|member| Member { has_http: true, ..member })
        };
        Self::found([member(0)?, member(1)?, member(2)?], |_| {})
    }

    fn found(members: [Member; 3], prepare: impl Fn(&Server)) -> Result<Self, SupportError> {
        let mut cluster = Self { members };
        cluster.members[0].start()?;
        cluster.members[0].server.iter().for_each(prepare);
        for number in 1..NAMES.len() {
            cluster.join(number, 0)?;
            cluster.wait_until_ready(number + 1)?;
        }
        Ok(cluster)
    }

    /// Starts a server without data, which joins the cluster of another one.
    pub fn join(&mut self, new: usize, known: usize) -> Result<(), SupportError> {
        let join = vec!["--join".to_owned(), self.members[known].address()];
        self.members[new].start_with(join)
    }

    /// Starts a fourth server with the arguments of the first, and lets it join.
    pub fn add(&self, folder: &Path, name: &'static str) -> Result<Member, SupportError> {
        let first = &self.members[0];
        let mut member =
            Member { arguments: first.arguments.clone(), ..Member::new(folder, name, None, &[])? };
        member.start_with(vec!["--join".to_owned(), first.address()])?;
        Ok(member)
    }

    /// Starts a proxy, which knows only one of the servers.
    pub fn proxy(&self, known: usize) -> Result<Server, SupportError> {
        Server::start_proxy(&[self.members[known].address()], false)
    }

    /// The server that leads.
    pub fn leader(&self) -> Result<usize, SupportError> {
        self.wait(|states| {
            let leader = states.iter().find(|member| member.state == "leader")?;
            NAMES.iter().position(|name| *name == leader.name)
        })
    }

    /// Waits until so many servers belong to the cluster, and all of them have nearly all data.
    pub fn wait_until_ready(&self, count: usize) -> Result<(), SupportError> {
        let is_ready = |member: &MemberState| {
            ["ready", "leader"].contains(&member.state.as_str()) && member.behind < BEHIND_MAX
        };
        self.wait(|states| (states.len() == count && states.iter().all(is_ready)).then_some(()))
    }

    /// Waits until a running server reports a suitable state.
    fn wait<T>(&self, find: impl Fn(&[MemberState]) -> Option<T>) -> Result<T, SupportError> {
        let end = Instant::now() + PATIENCE;
        while Instant::now() < end {
            let running = self.members.iter().filter(|member| member.server.is_some());
            if let Some(found) = running.filter_map(Member::states).find_map(|states| find(&states)) {
                return Ok(found);
            }
            thread::sleep(POLL_PAUSE);
        }
        Err(SupportError::Timeout { timeout_ms: PATIENCE.as_millis() })
    }
}
