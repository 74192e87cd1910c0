//! `photondb serve` for a server of a cluster.

use std::io;
use std::net::IpAddr;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::Command;
use std::sync::Arc;

use photondb::{
    ClusterMember, ClusterOptions, Database, DatabaseOptions, Ended, MemberError, OpenPorts, ProtocolPort,
    ServerOptions,
};
use photondb_base::limits::THREAD_STACK_BYTES;
use photondb_mesh::{Authority, MemberFiles};
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::Notify;

use crate::command_line::ServeArguments;
use crate::secret::{self, CLUSTER_SECRET, JOIN_TOKEN, SecretError};
use crate::serve::address::{HostAndPort, LastStart, announced, listening_host};
use crate::serve::certificate_files::CertificateFiles;
use crate::serve::entry;
use crate::serve::initial_password::InitialPassword;
use crate::serve::join_addresses::KUBERNETES;
use crate::serve::service_manager::{self, READY};
use crate::serve::stop_signal::{EarlyStop, StopSignal};
use crate::serve::{Notices, ServeError, daemon, moved, protocol_arguments, stateful_set};

/// The port for other servers, as in RethinkDB.
pub const CLUSTER_PORT: u16 = 29015;
/// The program file and the name of this process, on Linux.
pub const RUNNING_PROGRAM: &str = "/proc/self/exe";
const PROCESS_NAME: &str = "/proc/self/comm";

/// The options for the cluster, if the server belongs or will belong to one.
pub fn options(
    arguments: &ServeArguments,
    server: &ServerOptions,
) -> Result<Option<ClusterOptions>, ServeError> {
    if MemberFiles::has_left(&arguments.directory) && arguments.join.is_empty() {
        return Err(ServeError::Left);
    }
    let is_member = MemberFiles::is_member(&arguments.directory);
    if !is_member
        && arguments.cluster_port.is_none()
        && arguments.join.is_empty()
        && !arguments.regions.nonvoting
    {
        return Ok(None);
    }
    let mut options = ClusterOptions {
        automatic_sharding: arguments.automatic_sharding,
        secret_file: arguments.cluster_secret_file.clone(),
        leader_tag: arguments.regions.leader_tag.clone(),
        nonvoting: arguments.regions.nonvoting,
        timeout_factor: arguments.regions.cluster_timeout_factor,
        ..address_options(arguments, server, is_member)?
    };
    if is_member {
        // Pods keep their names, so their servers need not look for each other.
        options.join = arguments.join.iter().filter(|name| !name.starts_with(KUBERNETES)).cloned().collect();
    }

    let token =
        secret::read(JOIN_TOKEN, arguments.join_token.as_deref(), arguments.join_token_file.as_deref());
    options.token = match token {
        // A token is used once, so its file may no longer exist.
        Err(_) if is_member => None,
        token => token?,
    };
    options.secret = cluster_secret(arguments, is_member)?;
    options.certificate = arguments.tls.cluster_files(options.token.is_some() || options.secret.is_some())?;
    Ok(Some(options))
}

/// The options with the port and the address of this server.
fn address_options(
    arguments: &ServeArguments,
    server: &ServerOptions,
    is_member: bool,
) -> Result<ClusterOptions, ServeError> {
    let last = LastStart::read(&arguments.directory, arguments.keys())
        .map_err(MemberError::from)?
        .filter(|_| is_member);
    let port = match (arguments.cluster_port, last.as_ref().and_then(LastStart::port)) {
        (None, Some(port)) => port,
        (given, _) => moved(given.unwrap_or(CLUSTER_PORT), arguments.port_offset)?,
    };
    let canonical = arguments.canonical_address.as_deref().map(HostAndPort::parse);
    let canonical = canonical.transpose().map_err(|_| ServeError::ClusterAddress)?;
    let is_reachable = server.addresses.iter().any(|ip| !ip.is_loopback() && !ip.is_unspecified());
    if !is_member && canonical.is_none() && !is_reachable && !is_local(arguments, server) {
        // Other machines would try to reach themselves.
        return Err(ServeError::ClusterAddress);
    }
    let address = announced(canonical, &server.addresses, port, last.as_ref());
    Ok(ClusterOptions {
        address: Some(address),
        ..ClusterOptions::new(port, listening_host(&server.addresses))
    })
}

/// Whether all servers of the cluster are on this machine, according to the options.
fn is_local(arguments: &ServeArguments, server: &ServerOptions) -> bool {
    let is_here = |address: &String| {
        let host = address.rsplit_once(':').map_or(address.as_str(), |(host, _)| host);
        host == "localhost" || host.trim_matches(['[', ']']).parse().is_ok_and(|ip: IpAddr| ip.is_loopback())
    };
    server.addresses.iter().all(IpAddr::is_loopback) && arguments.join.iter().all(is_here)
}

/// Reads the secret of the cluster. A member has its certificate already, so it also starts if `--cluster-secret` names a
/// missing file, unless that name has become the secret.
fn cluster_secret(arguments: &ServeArguments, is_member: bool) -> Result<Option<String>, SecretError> {
    let text = arguments.cluster_secret.as_deref();
    match secret::read(CLUSTER_SECRET, text, arguments.cluster_secret_file.as_deref()) {
        Err(SecretError::PathAsText { path, .. }) if is_member && is_founded_with_path(arguments, &path) => {
            Err(SecretError::GuessableClusterSecret { path })
        }
        Err(error @ SecretError::PathAsText { .. }) if is_member => {
            tracing::warn!(%error, "this server continues with its stored certificate");
            Ok(None)
        }
        secret => secret,
    }
}

/// Whether the authority of a member was derived from a path. Earlier versions did that if the file was missing.
fn is_founded_with_path(arguments: &ServeArguments, text: &str) -> bool {
    let files = MemberFiles::read(&arguments.directory, arguments.keys());
    let (Ok(Some(files)), Ok(derived)) = (files, Authority::of_secret(text)) else {
        return false;
    };
    secret::looks_like_path(text) && files.credentials.authority() == Some(&derived)
}

/// Serves until a signal stops the server.
pub fn serve(
    arguments: &ServeArguments,
    (database, password): (&DatabaseOptions, Option<&InitialPassword>),
    server: &ServerOptions,
    cluster: &ClusterOptions,
    configure: &(dyn Fn(&Database) + Send + Sync),
    notices: &Notices,
) -> Result<(), ServeError> {
    restore_process_name();
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .thread_stack_size(THREAD_STACK_BYTES)
        .enable_all()
        .build()?;
    let early_stop = EarlyStop::listen(&runtime)?;
    if !MemberFiles::is_member(&arguments.directory) && !arguments.join.is_empty() {
        // A server that has joined and cannot start would stay in the cluster.
        runtime.block_on(ClusterMember::check_ports(server))?;
    }
    let member = entry::open(arguments, database, server, cluster)?;
    if let Some(password) = password
        && member.is_new()
    {
        password.print();
    }
    let configure = |database: &Database| {
        configure(database);
        if let Some(password) = password {
            password.set_in_cluster(database.process());
        }
    };
    let ready =
        |open: OpenPorts| announce(notices, open, &server.ports, "Server ready, as a member of a cluster");
    daemon::detach_eventually()?;
    let stop = StopSignal::listen()?;
    drop(early_stop);
    let ended = runtime.block_on(async {
        let reload = reload_after_signals(server)?;
        member.serve(server, configure, ready, &reload, stop.received()).await.map_err(ServeError::from)
    });
    // Also after an error: long work, such as a copy of the data, must not keep the process alive.
    runtime.shutdown_background();
    if ended.is_err() && stateful_set::accept_retirement(arguments)? {
        // The pod is usually deleted next, and its first process would miss a signal that arrives during a restart.
        stateful_set::wait_until_wanted(arguments, || stop.has_arrived())?;
        return if stop.has_arrived() { Ok(()) } else { Err(restart().into()) };
    }
    match ended? {
        Ended::Stopped => Ok(()),
        _ if stop.has_arrived() => Ok(()),
        // Replace the whole process, because only that closes all files.
        Ended::Behind | Ended::Repair => Err(restart().into()),
    }
}

/// Prints the ports of a server in RethinkDB's format, which scripts parse, and notifies the service manager that the
/// server is ready.
pub fn announce(notices: &Notices, ports: OpenPorts, further: &[ProtocolPort], state: &str) {
    let print = || {
        notices.print(&format!("Listening for client driver connections on port {}", ports.driver))?;
        notices.print(&match ports.http {
            Some(port) => format!("Listening for administrative HTTP connections on port {port}"),
            None => "Administrative HTTP connections are disabled".to_owned(),
        })?;
        if let Some(port) = ports.rpc {
            notices.print(&format!("Listening for Cap'n Proto connections on UDP port {port}"))?;
        }
        protocol_arguments::announce(further, notices)?;
        notices.print(state)
    };
    if let Err(error) = print() {
        tracing::warn!(%error, "cannot write to the standard output");
    }
    service_manager::notify(READY);
    daemon::detach();
}

/// Notifies when the certificates should be loaded again: after SIGHUP, or when their files are replaced. Must be called
/// within a runtime.
pub fn reload_after_signals(server: &ServerOptions) -> io::Result<Arc<Notify>> {
    let mut hangup = signal(SignalKind::hangup())?;
    let mut certificates = CertificateFiles::of(server);
    let reload = Arc::new(Notify::new());
    let reloading = Arc::clone(&reload);
    tokio::spawn(async move {
        loop {
            tokio::select! {
                Some(()) = hangup.recv() => {}
                () = certificates.replaced() => {}
            }
            reloading.notify_one();
        }
    });
    Ok(reload)
}

/// Restarts the program in this process. Returns only if that fails.
fn restart() -> io::Error {
    let mut words = std::env::args_os();
    let (name, arguments): (_, Vec<_>) = (words.next().unwrap_or_default(), words.collect());
    let execute = |program: &Path| Command::new(program).arg0(&name).args(&arguments).exec();
    let error = std::env::current_exe().map_or_else(|error| error, |program| execute(&program));
    // The file may have been replaced or removed. Linux still has the running version.
    if Path::new(RUNNING_PROGRAM).exists() { execute(Path::new(RUNNING_PROGRAM)) } else { error }
}

/// Gives the process its name back after a restart from [`RUNNING_PROGRAM`], because tools find it by that.
fn restore_process_name() {
    let program = std::env::args_os().next().unwrap_or_default();
    if std::fs::read(PROCESS_NAME).is_ok_and(|name| name == b"exe\n")
        && let Some(name) = Path::new(&program).file_name()
        && let Err(error) = std::fs::write(PROCESS_NAME, name.as_encoded_bytes())
    {
        tracing::debug!(%error, "the process keeps the name `exe`");
    }
}
