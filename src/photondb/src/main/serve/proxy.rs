//! `photondb proxy`: a server without data, which forwards the queries of its clients to a cluster.

use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::Arc;

use clap::Args;
use clap::builder::FalseyValueParser;
use photondb::{ClusterProxy, LogBook, OpenPorts, ProxyOptions, ServerOptions};

use crate::command_error;
use crate::command_line::{Bind, LogFormat};
use crate::secret::{self, CLUSTER_SECRET, JOIN_TOKEN};
use crate::serve::join_addresses;
use crate::serve::logging;
use crate::serve::member;
use crate::serve::process_arguments::ProcessArguments;
use crate::serve::protocol_arguments::ProtocolArguments;
use crate::serve::rethinkdb_arguments::{OtherPorts, RethinkDbArguments};
use crate::serve::stop_signal::StopSignal;
use crate::serve::tls_arguments::TlsArguments;
use crate::serve::{Notices, ServeError, addresses, allow_many_files, daemon, moved, report, traces};

pub const EXAMPLES: &str = "\
Examples:
  photondb cluster token --proxy > proxy-token
      On a server of the cluster: print a token for proxies. Their clients have to log in.
  photondb proxy --join db1:29015,db2:29015 --join-token-file proxy-token
      Serve drivers on localhost:28015, for example beside an application. The proxy follows the leader.";

/// Arguments of `photondb proxy`.
#[derive(Debug, Args)]
pub struct ProxyArguments {
    /// A server of the cluster; may be repeated. `kubernetes:SERVICE` stands for all pods of a service. The proxy
    /// learns about the other servers by itself
    #[arg(
        short = 'j',
        long,
        value_name = "HOST:PORT",
        value_delimiter = ',',
        required = true,
value_parser = join_addresses::parse,
        env = "PHOTONDB_JOIN"
    )]
    join: Vec<String>,

    /// The token of `photondb cluster token --proxy`. The name of an existing file stands for its content
    #[arg(long, value_name = "TOKEN", env = "PHOTONDB_JOIN_TOKEN", hide_env_values = true)]
    join_token: Option<String>,

    /// File with the token of --join-token
    #[arg(long, value_name = "FILE", env = "PHOTONDB_JOIN_TOKEN_FILE")]
    join_token_file: Option<PathBuf>,

    /// The secret of the cluster, instead of a token. Unlike a token, it gives access to all data. The name of an
    /// existing file stands for its content, and other paths are refused
    #[arg(long, value_name = "SECRET", env = "PHOTONDB_CLUSTER_SECRET", hide_env_values = true)]
    cluster_secret: Option<String>,

    /// File with the secret of the cluster
    #[arg(long, value_name = "FILE", env = "PHOTONDB_CLUSTER_SECRET_FILE")]
    cluster_secret_file: Option<PathBuf>,

    /// Listen on this address in addition to the loopback addresses, or on `all`; may be repeated
    #[arg(long, value_name = "ADDRESS", value_delimiter = ',', env = "PHOTONDB_BIND")]
    bind: Vec<Bind>,

    /// Listen only on the addresses of --bind, without the loopback addresses
    // Without a variable: that of `serve` may be set on this machine, and has never applied to a proxy.
    #[arg(long, value_parser = FalseyValueParser::new())]
    no_default_bind: bool,

    // RethinkDB's proxies take these, because they are members of their cluster.
    #[arg(long, hide = true)]
    cluster_port: Option<u16>,
    #[arg(long, hide = true)]
    canonical_address: Vec<String>,
    #[arg(long, hide = true)]
    initial_password: Option<String>,

    /// Port for drivers; 0 selects a free one
    #[arg(long, value_name = "PORT", default_value_t = 28015, env = "PHOTONDB_DRIVER_PORT")]
    driver_port: u16,

    /// Port for HTTP; 0 selects a free one. Without a certificate of its own, the proxy relays HTTPS to a server
    #[arg(long, value_name = "PORT", default_value_t = 8080, env = "PHOTONDB_HTTP_PORT")]
    http_port: u16,

    /// Do not serve HTTP
    #[arg(long, env = "PHOTONDB_NO_HTTP_ADMIN", value_parser = FalseyValueParser::new())]
    no_http_admin: bool,

    #[command(flatten)]
    protocols: ProtocolArguments,

    /// Number to add to every port except 0
    #[arg(short = 'o', long, value_name = "OFFSET", default_value_t = 0, env = "PHOTONDB_PORT_OFFSET")]
    port_offset: u16,

    /// Has no effect. RethinkDB's scripts use it, and this server never looks for updates
    #[arg(long, env = "PHOTONDB_NO_UPDATE_CHECK", value_parser = FalseyValueParser::new())]
    _no_update_check: bool,

    /// Minimum level of messages on stderr: error, warn, info, debug, trace, or a filter such as
    /// `info,photondb_mesh=debug`
    #[arg(long, value_name = "LEVEL", default_value = "info", env = "PHOTONDB_LOG_LEVEL")]
    log_level: String,

    /// Format of messages
    #[arg(long, value_name = "FORMAT", default_value = "text", env = "PHOTONDB_LOG_FORMAT")]
    log_format: LogFormat,

    // These must be the last ones, because all further arguments would appear under their heading.
    #[command(flatten)]
    tls: TlsArguments,

    #[command(flatten)]
    process: ProcessArguments,

    #[command(flatten)]
    rethinkdb: RethinkDbArguments,
}

/// Serves until a signal stops the proxy.
pub fn run(arguments: &ProxyArguments) -> ExitCode {
    match arguments
        .rethinkdb
        .bind(&arguments.bind, &OtherPorts { has_http: !arguments.no_http_admin, has_cluster: false })
    {
        Ok(bind) => arguments.process.run(None, || report(serve(arguments, &bind))),
        Err(error) => command_error::print(&error),
    }
}

fn serve(arguments: &ProxyArguments, bind: &[Bind]) -> Result<(), ServeError> {
    let logs = Arc::new(LogBook::default());
    logging::start(&arguments.log_level, arguments.log_format, Arc::clone(&logs))
        .map_err(|source| ServeError::LogLevel { level: arguments.log_level.clone(), source })?;
    let notices = Notices::new(logs);
    notices.print_version()?;
    arguments.rethinkdb.notices().try_for_each(|notice| notices.print(&notice))?;
    if arguments.cluster_port.is_some()
        || !arguments.canonical_address.is_empty()
        || arguments.initial_password.is_some()
    {
        notices
            .print("--cluster-port, --canonical-address and --initial-password have no effect on a proxy")?;
    }
    allow_many_files();
    let _traces = traces::start(None);
    let moved = |port| moved(port, arguments.port_offset);
    let mut server = ServerOptions {
        addresses: addresses(bind, !arguments.no_default_bind || bind.is_empty()),
        driver_port: moved(arguments.driver_port)?,
        http_port: if arguments.no_http_admin { None } else { Some(moved(arguments.http_port)?) },
        driver_tls: arguments.tls.driver_files()?,
        http_tls: arguments.tls.http_files()?,
        ..ServerOptions::default()
    };
    server.ports = arguments.protocols.ports(&server, arguments.port_offset)?;

    let join = join_addresses::servers(&arguments.join)?;
    let token =
        secret::read(JOIN_TOKEN, arguments.join_token.as_deref(), arguments.join_token_file.as_deref())?;
    let secret = secret::read(
        CLUSTER_SECRET,
        arguments.cluster_secret.as_deref(),
        arguments.cluster_secret_file.as_deref(),
    )?;
    let certificate = arguments.tls.cluster_files(token.is_some() || secret.is_some())?;
    let proxy = ClusterProxy::open(&ProxyOptions { join, token, secret, certificate })?;

    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build()?;
    let ready = |open: OpenPorts| member::announce(&notices, open, &server.ports, "Proxy ready");
    daemon::detach_eventually()?;
    let stop = StopSignal::listen()?;
    let ended = runtime.block_on(async {
        let reload = member::reload_after_signals(&server)?;
        proxy.serve(&server, ready, &reload, stop.received()).await.map_err(ServeError::from)
    });
    runtime.shutdown_background();
    ended
}
