//! How members and proxies find and trust their cluster.

use std::path::PathBuf;
use std::time::Duration;

use photondb_mesh::{Authority, ClusterCertificate, Credentials};
use photondb_replica::Priority;

use crate::error::MemberError;
use crate::secret_rotation::SecretSource;

/// How long a new server tries to reach others, unless the options determine it.
pub(crate) const REACH_TIMEOUT: Duration = Duration::from_secs(20);

/// Options of a server in a cluster.
#[derive(Clone, Debug)]
pub struct ClusterOptions {
    /// The UDP port for the other servers.
    pub port: u16,
    /// The host name or address at which the other servers reach this one.
    pub host: String,
    /// Host and port of servers of the cluster to join. If there are none, a server with a new directory
    /// founds a cluster. A member also looks there for peers that have moved, and ends if it only finds another cluster.
    pub join: Vec<String>,
    /// The token of a member, with which this server may join.
    pub token: Option<String>,
    /// A text that all servers of the cluster know. It replaces tokens. Another one takes effect when all members have it.
    pub secret: Option<String>,
    /// Certificate files, instead of the cluster's own authority. They replace tokens and the secret.
    pub certificate: Option<ClusterCertificate>,
    /// How long to try to reach the servers to join.
    pub join_timeout: Duration,
    /// If this server founds a cluster, whether that heals, balances and splits its partitions by itself. The setting is stored,
    /// and `cluster_config` changes it later.
    pub automatic_sharding: bool,
    /// The `host:port` to announce to the other servers. With it, the server listens on `port` even if the directory was used
    /// with another one. Without it, a member keeps the address and the port of its last start.
    pub address: Option<String>,
    /// The file that `secret` was read from. The server adopts its changes while it runs.
    pub secret_file: Option<PathBuf>,
    /// While this server has the tag and is healthy, it takes the leadership over from one that is not preferred in this way.
    pub leader_tag: Option<String>,
    /// Whether this server receives all changes without counting towards the quorum.
    pub nonvoting: bool,
    /// Multiplies the election timeouts, from 1 to 10.
    pub timeout_factor: f64,
    /// Whether the port answers while the server joins, so that the leader can check the address.
    #[doc(hidden)]
    pub has_newcomer: bool,
}

/// How a member takes part in elections.
#[derive(Clone, Debug)]
pub(crate) struct ElectionOptions {
    pub(crate) leader_tag: Option<String>,
    /// Its priority without that tag.
    pub(crate) priority: Priority,
    pub(crate) timeout_factor: f64,
}

impl ElectionOptions {
    pub(crate) fn is_nonvoting(&self) -> bool {
        self.priority == Priority::Nonvoting
    }
}

impl ClusterOptions {
    /// Options for a port and a host, to found a cluster.
    pub fn new(port: u16, host: impl Into<String>) -> Self {
        let (join, host, join_timeout) = (Vec::new(), host.into(), REACH_TIMEOUT);
        Self {
            port,
            host,
            join,
            token: None,
            secret: None,
            certificate: None,
            join_timeout,
            automatic_sharding: true,
            address: None,
            secret_file: None,
            leader_tag: None,
            nonvoting: false,
            timeout_factor: 1.0,
            has_newcomer: false,
        }
    }

    pub(crate) fn elections(&self) -> Result<ElectionOptions, MemberError> {
        // With more, a failover would outlast the ten seconds for which queries wait.
        if !(1.0..=10.0).contains(&self.timeout_factor) {
            return Err(MemberError::Cluster("the timeout factor must be between 1 and 10".to_owned()));
        }

        let priority = if self.nonvoting { Priority::Nonvoting } else { Priority::Voter };
        Ok(ElectionOptions {
            leader_tag: self.leader_tag.clone(),
            priority,
            timeout_factor: self.timeout_factor,
        })
    }

    pub(crate) fn secret_source(&self) -> Option<SecretSource> {
        match &self.secret_file {
            // A pipe can only be read once.
            Some(path) if path.is_file() => Some(SecretSource::File(path.clone())),
            _ => self.secret.clone().map(SecretSource::Text),
        }
    }

    /// The host and the port of these options.
    pub(crate) fn listening(&self) -> String {
        format!("{}:{}", self.host, self.port)
    }

    /// The certificate with which a new server can reach others without a token, if the options provide one.
    pub fn shared_credentials(&self) -> Result<Option<Credentials>, MemberError> {
        shared_credentials(self.certificate.as_ref(), self.secret.as_deref())
    }
}

/// The credentials that follow from certificate files or the secret of a cluster, after checking them.
pub(crate) fn shared_credentials(
    certificate: Option<&ClusterCertificate>,
    secret: Option<&str>,
) -> Result<Option<Credentials>, MemberError> {
    let credentials = match (certificate, secret) {
        (Some(files), _) => Credentials::Provided(files.clone()),
        (None, Some(secret)) => Authority::of_secret(secret)?.into_credentials()?,
        (None, None) => return Ok(None),
    };
    credentials.check()?;
    Ok(Some(credentials))
}

/// How a proxy reaches its cluster.
#[derive(Clone, Debug, Default)]
pub struct ProxyOptions {
    /// Host and port of servers of the cluster.
    pub join: Vec<String>,
    /// The token of a member for proxies.
    pub token: Option<String>,
    /// A text that all servers of the cluster know. It replaces tokens.
    pub secret: Option<String>,
    /// Certificate files. They replace tokens and the secret.
    pub certificate: Option<ClusterCertificate>,
}
