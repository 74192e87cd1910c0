//! The flags of RethinkDB that only its start scripts need. Each is translated, ignored with a notice, or refused.

use clap::Args;
use clap::builder::FalseyValueParser;

use crate::command_error::CommandError;
use crate::command_line::Bind;

/// The oldest version of TLS that the server speaks.
const TLS_MIN: &str = "TLSv1.2";

/// Arguments of `serve` and `proxy`.
#[derive(Debug, Args)]
#[command(next_help_heading = "Flags of RethinkDB")]
pub struct RethinkDbArguments {
    /// Replaces --bind for drivers; all ports must end up with the same addresses
    #[arg(long, value_name = "ADDRESS", value_delimiter = ',', env = "PHOTONDB_BIND_DRIVER")]
    bind_driver: Vec<Bind>,

    /// Like --bind-driver, for HTTP
    #[arg(long, value_name = "ADDRESS", value_delimiter = ',', env = "PHOTONDB_BIND_HTTP")]
    bind_http: Vec<Bind>,

    /// Like --bind-driver, for the other servers of a cluster
    #[arg(long, value_name = "ADDRESS", value_delimiter = ',', env = "PHOTONDB_BIND_CLUSTER")]
    bind_cluster: Vec<Bind>,

    #[arg(long, hide = true, value_parser = ["TLSv1", "TLSv1.1", TLS_MIN])]
    tls_min_protocol: Option<String>,
    #[arg(long, hide = true)]
    tls_ciphers: Option<String>,
    #[arg(long, hide = true)]
    tls_ecdh_curve: Option<String>,
    #[arg(long, hide = true)]
    tls_dhparams: Option<String>,
    #[arg(short = 'c', long, hide = true)]
    cores: Option<u32>,
    #[arg(long, hide = true)]
    io_threads: Option<u32>,
    #[arg(long, hide = true, value_parser = FalseyValueParser::new())]
    direct_io: bool,
    #[arg(long, hide = true)]
    client_port: Option<u16>,
    #[arg(long, hide = true)]
    join_delay: Option<u64>,
    #[arg(long, hide = true)]
    cluster_reconnect_timeout: Option<u64>,
    #[arg(long, hide = true)]
    web_static_directory: Option<String>,
    #[arg(long = "reql-http-proxy", value_name = "URL", hide = true, value_parser = refuse_http_proxy)]
    _reql_http_proxy: Option<String>,
}

/// Which ports a server opens besides that of the drivers.
pub struct OtherPorts {
    pub has_http: bool,
    pub has_cluster: bool,
}

impl RethinkDbArguments {
    /// A sentence for each flag that was given, and has no effect.
    pub fn notices(&self) -> impl Iterator<Item = String> {
        let allows_old_tls = self.tls_min_protocol.as_ref().is_some_and(|version| version != TLS_MIN);
        let flags = [
            (self.cores.is_some(), "cores", "the server uses the cores that taskset or its cgroup allow"),
            (self.io_threads.is_some(), "io-threads", "the server chooses its threads itself"),
            (self.direct_io, "direct-io", "the server chooses how to access its files"),
            (
                self.client_port.is_some(),
                "client-port",
                "servers talk to each other over UDP, on --cluster-port",
            ),
            (self.join_delay.is_some(), "join-delay", "a server joins at once"),
            (
                self.cluster_reconnect_timeout.is_some(),
                "cluster-reconnect-timeout",
                "servers keep trying to reconnect",
            ),
            (self.web_static_directory.is_some(), "web-static-directory", "the admin interface is built in"),
            (allows_old_tls, "tls-min-protocol", "clients need TLS 1.2 or 1.3"),
            (self.tls_ciphers.is_some(), "tls-ciphers", "the ciphers are AES-GCM and ChaCha20-Poly1305"),
            (self.tls_ecdh_curve.is_some(), "tls-ecdh-curve", "the curve is negotiated with each client"),
            (self.tls_dhparams.is_some(), "tls-dhparams", "no cipher suite uses them"),
        ];
        flags
            .into_iter()
            .filter(|(is_given, ..)| *is_given)
            .map(|(_, flag, why)| format!("--{flag} has no effect: {why}"))
    }

    /// The addresses of all ports. Different ones are refused, since a port would be more open than was asked for.
    pub fn bind(&self, common: &[Bind], ports: &OtherPorts) -> Result<Vec<Bind>, CommandError> {
        let effective = |own: &[Bind]| if own.is_empty() { common.to_vec() } else { own.to_vec() };
        let driver = effective(&self.bind_driver);

        // The default addresses are local, whether they are named or not.
        let includes = |wide: &[Bind], narrow: &[Bind]| {
            let is_local = |bind: &Bind| matches!(bind, Bind::Address(ip) if ip.is_loopback());
            wide.contains(&Bind::All) || narrow.iter().all(|bind| wide.contains(bind) || is_local(bind))
        };
        let differs =
            |own: &[Bind]| !includes(&driver, &effective(own)) || !includes(&effective(own), &driver);
        if ports.has_http && differs(&self.bind_http) || ports.has_cluster && differs(&self.bind_cluster) {
            return Err(CommandError::Usage(
                "--bind-driver, --bind-http and --bind-cluster cannot give the ports different addresses. Set --bind, and \
                 limit the clients of a port with --http-allow-from or --driver-allow-from, or use --no-http-admin"
                    .to_owned(),
            ));
        }
        Ok(driver)
    }
}

fn refuse_http_proxy(_: &str) -> Result<String, &'static str> {
    Err("set the environment variables http_proxy and https_proxy instead; SOCKS is not supported")
}
