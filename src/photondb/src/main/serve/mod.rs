//! `photondb serve`: starts a server from the command line, and stops it after a signal.

pub mod access_arguments;
pub mod address;
pub mod admin_password;
pub mod alert_arguments;
pub mod certificate_files;
pub mod continuous_backup;
pub mod daemon;
pub mod dev_mode;
pub mod entry;
pub mod freed_memory;
pub mod initial_password;
pub mod join_addresses;
pub mod log_file;
pub mod logging;
pub mod mail_arguments;
pub mod member;
pub mod process_arguments;
pub mod protocol_arguments;
pub mod protocol_limit_arguments;
pub mod proxy;
pub mod region_arguments;
pub mod restricted_arguments;
pub mod rethinkdb_arguments;
pub mod rethinkdb_data;
pub mod service_manager;
pub mod sql;
pub mod stateful_set;
pub mod stop_signal;
pub mod tls_arguments;
pub mod traces;

use std::io::{self, Write};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, TcpListener};
use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;

use photondb::{
    Database, DatabaseOptions, HttpOptions, LogBook, MemberError, OpenError, QueryMemory, RpcOptions, Server,
    ServerError, ServerOptions, TransactionLimits,
};
use photondb_base::limits::THREAD_STACK_BYTES;
use photondb_catalog::{CatalogError, NameKind, check_name};
use photondb_discovery::DiscoveryError;
use photondb_mesh::MemberFiles;
use photondb_server::alerts::Webhook;
use photondb_server::auth::{Mailer, MailerError};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use thiserror::Error;
use tokio::signal::unix::{Signal, SignalKind, signal};

use crate::command_error::{self, CommandError};
use crate::command_line::{Bind, ServeArguments};
use crate::data_directory;
use crate::printable::printable;
use crate::secret::SecretError;
use crate::serve::access_arguments::allows_this_machine;
use crate::serve::certificate_files::CertificateFiles;
use crate::serve::continuous_backup::ContinuousBackup;
use crate::serve::initial_password::InitialPassword;
use crate::serve::rethinkdb_arguments::OtherPorts;
use crate::serve::service_manager::{READY, STOPPING};
use crate::serve::tls_arguments::{ClusterTlsError, IncompleteTls};
use crate::version;

/// Why the server cannot run.
#[derive(Debug, Error)]
pub enum ServeError {
    #[error("`--log-level {level}` is invalid: {source}")]
    LogLevel { level: String, source: tracing_subscriber::filter::ParseError },
    #[error("cannot open {directory}: {source}")]
    Open { directory: String, source: OpenError },
    #[error(transparent)]
    Server(#[from] ServerError),
    #[error("cannot start: {0}")]
    System(#[from] io::Error),
    #[error("port {port} plus offset {offset} is not a valid port")]
    Port { port: u16, offset: u16 },
    #[error("{first} and {second} are both {port}: give one of them another port")]
    SamePort { first: &'static str, second: &'static str, port: u16 },
    #[error("--rpc-port needs a certificate and its key: --tls-cert and --tls-key")]
    RpcWithoutTls,
    #[cfg(not(feature = "sql"))]
    #[error("--postgres-port needs a server with SQL: cargo build --release -p photondb --features sql")]
    BuiltWithoutSql,
    #[error("--fluxion-port needs a master key: --fluxion-secret-key or --fluxion-secret-key-file")]
    FluxionWithoutKey,
    #[error("--tree-emulator needs --tree-port")]
    EmulatorWithoutPort,
    #[error(
        "--tree-emulator lets every client administer all trees, so --bind must name loopback addresses only, not {0}"
    )]
    PublicEmulator(IpAddr),
    #[error("a server with --in-memory has no directory, so it cannot be used with {0}")]
    InMemoryWith(&'static str),
    #[error(
        "the other servers need an address of this one: set --canonical-address to its host name, or --bind to an address that they reach"
    )]
    ClusterAddress,
    #[error(
        "--found-if-alone needs --cluster-secret or --cluster-tls-cert, with which new servers of the same cluster recognise each other"
    )]
    FoundingWithoutSecret,
    #[error(transparent)]
    Tls(#[from] IncompleteTls),
    #[error(transparent)]
    ClusterTls(#[from] ClusterTlsError),
    #[error(transparent)]
    Member(#[from] MemberError),
    #[error(transparent)]
    Discovery(#[from] DiscoveryError),
    #[error(
        "the server of this directory has left its cluster. Start it with --join to replace its data by that of the cluster, or choose another directory. If the cluster is lost, `photondb cluster repair` continues with this data"
    )]
    Left,
    #[error(transparent)]
    Secret(#[from] SecretError),
    #[error(transparent)]
    Name(#[from] CatalogError),
    #[error("the initial password of `admin`: {0}")]
    Password(#[source] Box<CommandError>),
    #[error("--alert-webhook needs a valid URL that begins with http:// or https://")]
    WebhookUrl,
    #[error("--alert-format pagerduty needs a URL that ends with ?routing_key=KEY")]
    RoutingKey,
    #[error(transparent)]
    Mailer(#[from] MailerError),
    #[error("--mail-from needs --smtp-url")]
    SenderWithoutServer,
    #[error("continuous backup: {0}")]
    BackupStore(#[source] Box<CommandError>),
    #[error("the final checkpoint failed: {0}; all acknowledged writes are safe in the log")]
    Close(#[from] photondb_storage::StorageError),
}

/// Serves until a signal stops the server.
pub fn run(mut arguments: ServeArguments) -> ExitCode {
    if let Err(error) = prepare(&mut arguments) {
        return command_error::print(&error);
    }
    let directory = (!arguments.in_memory).then_some(arguments.directory.as_path());
    arguments.process.run(directory, || report(serve(&arguments)))
}

/// Settles the addresses, and checks what must not even get a pid file or a log.
fn prepare(arguments: &mut ServeArguments) -> Result<(), CommandError> {
    if !arguments.in_memory {
        rethinkdb_data::refuse(&arguments.directory)?;
    }
    let has_cluster = arguments.cluster_port.is_some()
        || !arguments.join.is_empty()
        || MemberFiles::is_member(&arguments.directory);
    arguments.bind = arguments
        .rethinkdb
        .bind(&arguments.bind, &OtherPorts { has_http: !arguments.no_http_admin, has_cluster })?;
    dev_mode::check(arguments)
}

/// Prints why a server has ended, unless it was asked to.
pub fn report(ended: Result<(), ServeError>) -> ExitCode {
    match ended {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            let line = format!("photondb: {}", printable(&error.to_string()));
            log_file::append(&line);
            eprintln!("{line}");
            if let Some(hint) = hint(&error) {
                eprintln!("hint: {hint}");
            }
            ExitCode::FAILURE
        }
    }
}

fn hint(error: &ServeError) -> Option<&'static str> {
    match error {
        ServeError::Open { source, .. } if source.is_locked() => Some(
            "the directory is in use: stop the other server, or choose another directory with --directory",
        ),
        ServeError::Server(ServerError::Listen { source, .. })
            if source.kind() == io::ErrorKind::AddrInUse =>
        {
            Some("the port is in use: change all ports with --port-offset, or use port 0 for any free one")
        }
        ServeError::Server(ServerError::NoPassword(_)) => Some(
            "add --initial-password-file FILE or `--initial-password auto`; a container or a service takes the variable PHOTONDB_INITIAL_PASSWORD. To let everyone who reaches the server be `admin`, add --allow-remote-admin-without-password",
        ),
        _ => None,
    }
}

/// Connects a database to the services of this program.
fn configure(
    database: &Database,
    arguments: &ServeArguments,
    backup: Option<&ContinuousBackup>,
    webhook: Option<&Arc<Webhook>>,
    mailer: Option<&Arc<Mailer>>,
) {
    sql::register(database);
    if let Some(webhook) = webhook {
        database.process().post_alerts_to(Arc::clone(webhook));
    }
    if let Some(mailer) = mailer {
        database.process().send_mails_with(Arc::clone(mailer));
    }
    if let Some(path) = arguments.tls.cluster_tls_cert.clone() {
        let expiry = Box::new(move || photondb_tls::expiry_seconds(&path));
        database.process().certificates.write().insert("cluster", expiry);
    }
    admin_password::follow(database.process(), arguments);
    stateful_set::follow(database.process(), arguments);
    if let Some(backup) = backup {
        backup.start(database);
    }
}

fn serve(arguments: &ServeArguments) -> Result<(), ServeError> {
    let logs = Arc::new(LogBook::default());
    logging::start(&arguments.log_level, arguments.log_format, Arc::clone(&logs))
        .map_err(|source| ServeError::LogLevel { level: arguments.log_level.clone(), source })?;
    if arguments.dev_mode {
        photondb_server::query_log::turn_on();
    }
    let server_options = server_options(arguments)?;
    check_before_the_disk_is_touched(arguments, &server_options)?;
    let backup = arguments
        .continuous_backup
        .backup(&arguments.directory, arguments.keys())
        .map_err(|error| ServeError::BackupStore(error.into()))?;
    let webhook = arguments.alerts.webhook()?;
    let mailer = arguments.mail.mailer(arguments.dev_mode)?;
    let notices = Notices::new(Arc::clone(&logs));
    notices.print_version()?;
    arguments.rethinkdb.notices().try_for_each(|notice| notices.print(&notice))?;
    allow_many_files();
    let _traces = traces::start(arguments.server_name.as_deref());
    for directory in [&arguments.storage_root, &arguments.backup_dir].into_iter().flatten() {
        service_manager::warn_if_read_only(directory);
    }
    let password = InitialPassword::of_server(arguments)?;
    check_password_of_new_server(arguments, &server_options, password.as_ref())?;
    admin_password::prepare(arguments)?;
    let options = database_options(arguments, password.as_ref(), logs)?;
    stateful_set::accept_retirement(arguments)?;
    let cluster = if arguments.in_memory { None } else { member::options(arguments, &server_options)? };
    freed_memory::watch(arguments.cache_size.bytes(), cluster.is_some())?;
    let configure = &|database: &Database| {
        configure(database, arguments, backup.as_ref(), webhook.as_ref(), mailer.as_ref())
    };
    if let Some(cluster) = cluster {
        return member::serve(
            arguments,
            (&options, password.as_ref()),
            &server_options,
            &cluster,
            configure,
            &notices,
        );
    }
    let database = open(arguments, &options, &notices)?;
    configure(&database);
    if !allows_this_machine(&options.access.driver_networks) {
        tracing::warn!(
            "programs on this machine cannot connect as drivers, because 127.0.0.1 is not in --allow-from"
        );
    }
    if let Some(password) = &password {
        password.set_in(&database)?;
    }
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .thread_stack_size(THREAD_STACK_BYTES)
        .enable_all()
        .build()?;
    runtime.block_on(run_server(&database, &server_options, &notices))?;
    runtime.shutdown_background();
    database.close()?;
    Ok(())
}

fn database_options(
    arguments: &ServeArguments,
    password: Option<&InitialPassword>,
    logs: Arc<LogBook>,
) -> Result<DatabaseOptions, ServeError> {
    let initial_password = match password {
        Some(InitialPassword::File(_)) | None => None,
        Some(InitialPassword::Given(text)) if text.is_empty() && !arguments.is_new() => None,
        Some(known) => Some(known.read_for_server()?),
    };
    let transaction_limits = TransactionLimits {
        idle_timeout: Duration::from_secs(arguments.transaction_idle_timeout.into()),
        duration_max: Duration::from_secs(arguments.transaction_duration_max.into()),
    };

    Ok(DatabaseOptions {
        encryption_keys: arguments.keys().cloned(),
        cache_size: arguments.cache_size,
        query_memory: QueryMemory {
            query_max: arguments.query_memory_max,
            total_max: arguments.total_query_memory_max,
        },
        log_keep: arguments.log_keep,
        server_name: arguments.server_name.clone(),
        server_tags: arguments.server_tag.clone(),
        backup_directory: arguments.backup_dir.clone(),
        initial_password,
        logs,
        query_timeout: arguments.query_timeout,
        transaction_limits,
        restricted_limits: arguments.restricted.limits(),
        protocol_limits: arguments.protocol_limits.limits(),
        access: arguments.access.options(),
        trusted_proxies: arguments.access.trusted_proxy.clone(),
        capacity: arguments.access.capacity(),
        http_term_public_only: arguments.http_term_public_only,
        audit_log: arguments.access.audit_log,
        cold: data_directory::cold_tier(arguments.storage_root.clone()),
        ..if arguments.in_memory {
            DatabaseOptions::in_memory()
        } else {
            DatabaseOptions::directory(&arguments.directory)
        }
    })
}

/// Opens the database of a single server.
fn open(
    arguments: &ServeArguments,
    options: &DatabaseOptions,
    notices: &Notices,
) -> Result<Database, ServeError> {
    if arguments.in_memory {
        notices.print("Running in memory: nothing is kept, and all data is lost when the server stops")?;
        let directory = "a database in memory".to_owned();
        return Database::open(options).map_err(|source| ServeError::Open { directory, source });
    }
    let directory = arguments.directory.display().to_string();
    // An empty directory is treated like one that does not exist.
    if std::fs::read_dir(&arguments.directory).is_ok_and(|mut entries| entries.next().is_some()) {
        notices.print(&format!("Loading data from directory {directory}"))?;
    }
    let database = Database::open(options)
        .map_err(|source| ServeError::Open { directory: directory.clone(), source })?;
    if database.is_new() {
        notices.print(&format!("Initialized a new data directory in {directory}"))?;
    }
    Ok(database)
}

async fn run_server(
    database: &Database,
    options: &ServerOptions,
    notices: &Notices,
) -> Result<(), ServeError> {
    // Install the handlers before announcing that the server is ready, because a signal may arrive
    // immediately afterwards.
    let mut signals = Signals::listen()?;
    let mut hangup = signal(SignalKind::hangup())?;
    let mut certificates = CertificateFiles::of(options);
    let server = database.serve(options).await?;
    if let Some(port) = server.rpc_port() {
        notices.print(&format!("Listening for Cap'n Proto connections on UDP port {port}"))?;
    }
    protocol_arguments::announce(&options.ports, notices)?;
    announce(database, &server, options.http_tls.is_some(), notices)?;
    service_manager::notify(READY);
    for issue in database.issues() {
        tracing::warn!("{}", issue.description);
    }
    daemon::detach();
    let signal = loop {
        tokio::select! {
            signal = signals.next() => break signal,
            Some(()) = hangup.recv() => server.reload_certificates(),
            () = certificates.replaced() => server.reload_certificates(),
        }
    };
    tracing::info!(signal, "stopping");
    service_manager::notify(STOPPING);
    tokio::select! {
        clean = server.stop() => {
            if !clean {
                tracing::warn!("some queries did not stop in time");
            }
        }
        _ = signals.next() => tracing::warn!("stopping at once"),
    }
    Ok(())
}

/// Raises the limit of open files, because each connection needs one.
pub fn allow_many_files() {
    let limit = getrlimit(Resource::Nofile);
    let raised = Rlimit { current: limit.maximum, maximum: limit.maximum };
    if let Err(error) = setrlimit(Resource::Nofile, raised) {
        tracing::warn!(%error, files = limit.current, "the limit of open files could not be raised");
    }
}

/// Prints the addresses of the server in RethinkDB's format, which scripts parse.
fn announce(database: &Database, server: &Server, uses_tls: bool, notices: &Notices) -> io::Result<()> {
    let port = server.driver_port();
    notices.print(&format!("Listening for client driver connections on port {port}"))?;
    notices.print(&match server.http_port() {
        Some(port) => format!("Listening for administrative HTTP connections on port {port}"),
        None => "Administrative HTTP connections are disabled".to_owned(),
    })?;
    let addresses: Vec<String> = server.addresses().iter().map(ToString::to_string).collect();
    notices.print(&format!("Listening on addresses: {}", addresses.join(", ")))?;
    if let Some(port) = server.http_port() {
        let scheme = if uses_tls { "https" } else { "http" };
        notices.print(&format!("Admin interface: {scheme}://localhost:{port}/"))?;
    }
    let state = database.state();
    notices.print(&format!("Server ready, \"{}\" {}", state.server().name, state.server().id))
}

/// Messages for the standard output and the table `logs`.
pub struct Notices(Arc<LogBook>);

impl Notices {
    pub fn new(logs: Arc<LogBook>) -> Self {
        Self(logs)
    }

    fn print_version(&self) -> io::Result<()> {
        self.print(&version::text())?;
        version::speed_notice().map_or(Ok(()), |notice| self.print(&notice))
    }

    pub fn print(&self, line: &str) -> io::Result<()> {
        self.0.push("info", line.to_owned());
        log_file::append(line);
        let mut out = io::stdout().lock();
        writeln!(out, "{line}")?;
        out.flush()
    }
}

/// Checks the options before the data directory is created or changed.
fn check_before_the_disk_is_touched(
    arguments: &ServeArguments,
    options: &ServerOptions,
) -> Result<(), ServeError> {
    let needs_directory = [
        ("--join", !arguments.join.is_empty()),
        ("--cluster-port", arguments.cluster_port.is_some()),
        ("--backup-dir", arguments.backup_dir.is_some()),
        ("--backup-to", arguments.continuous_backup.backup_to.is_some()),
    ];
    if let Some((flag, _)) = needs_directory.iter().find(|(_, is_set)| *is_set && arguments.in_memory) {
        return Err(ServeError::InMemoryWith(flag));
    }
    if let Some(name) = &arguments.server_name {
        check_name(NameKind::Server, name)?;
    }
    arguments.server_tag.iter().try_for_each(|tag| check_name(NameKind::ServerTag, tag))?;
    for files in [&options.driver_tls, &options.http_tls].into_iter().flatten() {
        files.check().map_err(ServerError::from)?;
    }
    Ok(())
}

/// Refuses to create a database without a password where other machines could reach it. A server that joins a cluster gets
/// the password from there, and a member needs the others to learn whether it has one, so those only refuse such clients.
fn check_password_of_new_server(
    arguments: &ServeArguments,
    server: &ServerOptions,
    password: Option<&InitialPassword>,
) -> Result<(), ServerError> {
    let creates_database =
        arguments.is_new() && arguments.join.is_empty() && !MemberFiles::is_member(&arguments.directory);
    match server.public_address() {
        Some(address)
            if creates_database
                && password.is_none()
                && !arguments.access.allow_remote_admin_without_password =>
        {
            Err(ServerError::NoPassword(address))
        }
        _ => Ok(()),
    }
}

/// Adds the offset to a port. Port 0 selects a free one.
pub fn moved(port: u16, offset: u16) -> Result<u16, ServeError> {
    match port {
        0 => Ok(0),
        port => port.checked_add(offset).ok_or(ServeError::Port { port, offset }),
    }
}

fn rpc_options(arguments: &ServeArguments, server: &ServerOptions) -> Result<Option<RpcOptions>, ServeError> {
    let Some(port) = arguments.rpc_port else { return Ok(None) };
    let tls = server.driver_tls.clone().ok_or(ServeError::RpcWithoutTls)?;
    Ok(Some(RpcOptions::new(moved(port, arguments.port_offset)?, tls)))
}

fn server_options(arguments: &ServeArguments) -> Result<ServerOptions, ServeError> {
    let moved = |port| moved(port, arguments.port_offset);
    let mut options = ServerOptions {
        addresses: addresses(&arguments.bind, !arguments.no_default_bind || arguments.bind.is_empty()),
        driver_port: moved(arguments.driver_port)?,
        http_port: if arguments.no_http_admin { None } else { Some(moved(arguments.http_port)?) },
        http: HttpOptions {
            host_names: arguments.http_host_name.clone(),
            cors_origins: dev_mode::origins(arguments),
        },
        driver_tls: arguments.tls.driver_files()?,
        http_tls: arguments.tls.http_files()?,
        ..ServerOptions::default()
    };

    // These take their addresses and certificates from the others.
    options.rpc = rpc_options(arguments, &options)?;
    options.ports = arguments.protocols.ports(&options, arguments.port_offset)?;
    Ok(options)
}

/// Returns the addresses to listen on.
pub fn addresses(bind: &[Bind], adds_loopback: bool) -> Vec<IpAddr> {
    let has_v6 = |ip: Ipv6Addr| TcpListener::bind((ip, 0)).is_ok();
    if bind.contains(&Bind::All) {
        // An IPv6 socket can accept IPv4 connections too.
        return vec![if has_v6(Ipv6Addr::UNSPECIFIED) {
            IpAddr::V6(Ipv6Addr::UNSPECIFIED)
        } else {
            IpAddr::V4(Ipv4Addr::UNSPECIFIED)
        }];
    }
    let mut addresses = Vec::from_iter(adds_loopback.then_some(IpAddr::V4(Ipv4Addr::LOCALHOST)));
    if adds_loopback && has_v6(Ipv6Addr::LOCALHOST) {
        addresses.push(IpAddr::V6(Ipv6Addr::LOCALHOST));
    }
    for bind in bind {
        if let Bind::Address(ip) = bind
            && !addresses.contains(ip)
        {
            addresses.push(*ip);
        }
    }
    addresses
}

/// The signals that stop a server.
pub struct Signals {
    interrupt: Signal,
    terminate: Signal,
}

impl Signals {
    pub fn listen() -> io::Result<Self> {
        Ok(Self { interrupt: signal(SignalKind::interrupt())?, terminate: signal(SignalKind::terminate())? })
    }

    pub async fn next(&mut self) -> &'static str {
        tokio::select! {
            _ = self.interrupt.recv() => "SIGINT",
            _ = self.terminate.recv() => "SIGTERM",
        }
    }
}
