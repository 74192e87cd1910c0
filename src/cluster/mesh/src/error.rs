//! Errors of a cluster's servers.

use std::io;
use std::path::PathBuf;

use photondb_backup::BackupError;
use photondb_replica::ReplicaError;
use photondb_tls::TlsError;
use thiserror::Error;

use crate::versions::TooOld;

/// Why an operation of a cluster failed.
#[derive(Debug, Error)]
pub enum ClusterError {
    /// A file of the member cannot be read or written.
    #[error("cannot use {}: {source}", .path.display())]
    File {
        /// The file.
        path: PathBuf,
        /// The cause.
        source: io::Error,
    },
    /// A certificate cannot be issued or used.
    #[error("the certificate of the cluster cannot be used: {0}")]
    Certificate(String),
    /// A certificate file is unusable.
    #[error(transparent)]
    CertificateFile(#[from] TlsError),
    /// The token is malformed.
    #[error(
        "this is not a join token, nor an existing file with one; `photondb cluster token` on a member prints one"
    )]
    Token,
    /// The token is not one for proxies.
    #[error(
        "this is not the token of a proxy, nor an existing file with one; `photondb cluster token --proxy` on a member prints one, which stays valid"
    )]
    ProxyToken,
    /// The secret of the cluster is too short.
    #[error(
        "the secret of a cluster needs at least {bytes_min} characters, because whoever guesses it can read all data"
    )]
    ShortSecret {
        /// The minimum length.
        bytes_min: usize,
    },
    /// The server cannot listen for other servers.
    #[error("cannot listen on {address} (UDP) for other servers: {source}")]
    Listen {
        /// The address.
        address: String,
        /// The cause.
        source: io::Error,
    },
    /// Another server cannot be reached.
    #[error("cannot reach the server at {address}: {reason}")]
    Unreachable {
        /// Its address.
        address: String,
        /// The cause.
        reason: String,
    },
    /// Another server has a certificate of another authority, or refuses that of this one.
    #[error(
        "cannot reach the server at {address}: {reason}. It belongs to another cluster, or the token, secret or certificate is wrong or has expired"
    )]
    Untrusted {
        /// Its address.
        address: String,
        /// The cause.
        reason: String,
    },
    /// The cluster runs a version that this one does not work with.
    #[error(transparent)]
    TooOld(#[from] TooOld),
    /// A call failed.
    #[error("{}", describe_call(.0))]
    Call(#[from] capnp::Error),
    /// No server leads the cluster.
    #[error(
        "the cluster has no leader; more than half of its servers must be running. If they are lost for good, see `photondb cluster repair --help`"
    )]
    NoLeader,
    /// Other servers can be reached, but not the leader.
    #[error("cannot reach the leader of the cluster at {address}: {reason}")]
    LeaderUnreachable {
        /// Its address.
        address: String,
        /// The cause.
        reason: String,
    },
    /// A server does not have all data yet.
    #[error("this server has not caught up with the leader")]
    Behind,
    /// A server lacks documents that it should store.
    #[error(
        "this server lacks documents of its shards. It is still copying them, or no running server has them: see `current_issues`"
    )]
    LacksShards,
    /// A repair is unnecessary, or would lose more data than necessary.
    #[error("{0}")]
    RepairRefused(String),
    /// The data could not be copied.
    #[error("copying the data failed: {0}")]
    Copy(#[from] BackupError),
    /// The replica failed.
    #[error(transparent)]
    Replica(#[from] ReplicaError),
}

impl ClusterError {
    /// Whether a later attempt may succeed, when other servers have started or elected a leader.
    pub fn is_temporary(&self) -> bool {
        match self {
            Self::Unreachable { .. }
            | Self::Untrusted { .. }
            | Self::NoLeader
            | Self::LeaderUnreachable { .. } => true,
            Self::Call(error) => error.kind == capnp::ErrorKind::Overloaded,
            _ => false,
        }
    }

    pub(crate) fn unreachable(address: &str, reason: impl ToString) -> Self {
        Self::Unreachable { address: address.to_owned(), reason: reason.to_string() }
    }

    pub(crate) fn certificate(reason: impl ToString) -> Self {
        Self::Certificate(reason.to_string())
    }
}

/// Only the reason, if a call was refused.
fn describe_call(error: &capnp::Error) -> String {
    match error.kind {
        capnp::ErrorKind::Failed | capnp::ErrorKind::Overloaded => {
            error.extra.trim_start_matches("remote exception: ").to_owned()
        }
        _ => error.to_string(),
    }
}
