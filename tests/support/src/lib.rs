//! Functions for all test suites: building, starting and killing servers and clusters, a small client of the
//! driver protocol, and downloading the official drivers.
//!
//! The protocol is deliberately implemented again, because tests that use the server's own protocol
//! crate could not find errors in it.
//!
//! Invariants: a server is killed when its handle is dropped, and when the test is killed. Every wait has a time limit.
//! Downloads are stored completely or not at all.
//!
//! Does not know about: the server's crates, the meaning of queries.

mod clients;
mod cluster;
mod connection;
mod deployment;
mod guard;
mod handshake;
mod network;
mod partitioned;
mod port;
mod process;
mod resp;
mod script;
mod server;
mod sources;
mod volumes;
mod workspace;

pub use clients::{JavascriptClient, PythonClient};
pub use cluster::{Cluster, Member, MemberState};
pub use connection::{Answer, Connection, Failure, Response, kind};
pub use deployment::{Deployment, Topology};
pub use handshake::Version;
pub use network::{Link, Network};
pub use partitioned::PartitionedCluster;
pub use port::free_port;
pub use process::Process;
pub use resp::{RedisServer, RespClient, redis_program};
pub use script::{Script, ScriptOutput};
pub use server::{Server, ServerOptions};
pub use sources::copy_sources;
pub use volumes::Volumes;
pub use workspace::{artifacts, installed_program, server_binary, target_root, workspace_root};

/// An error while preparing or running a test.
#[derive(Debug, thiserror::Error)]
pub enum SupportError {
    /// A file, socket or process operation failed.
    #[error("{action}: {source}")]
    Io {
        /// The operation.
        action: &'static str,
        /// The cause.
        source: std::io::Error,
    },
    /// There was no response in time.
    #[error("no answer within {timeout_ms} ms")]
    Timeout {
        /// The time limit in milliseconds.
        timeout_ms: u128,
    },
    /// The server closed the connection.
    #[error("the server closed the connection")]
    Closed,
    /// The server rejected the handshake, or could not prove that it knows the password.
    #[error("handshake refused: {reason}")]
    Handshake {
        /// The server's message.
        reason: String,
    },
    /// A response is not JSON or lacks a field.
    #[error("malformed response: {0}")]
    Malformed(#[from] serde_json::Error),
    /// The server process ended before it accepted connections.
    #[error("the server did not come up ({status}); its output:\n{output}")]
    ServerDown {
        /// How it ended, or that it is still running.
        status: String,
        /// The output.
        output: String,
    },
    /// Another program (cargo, pip, npm) failed.
    #[error("{program} failed: {output}")]
    Program {
        /// The program's name.
        program: &'static str,
        /// The output.
        output: String,
    },
}

/// Adds the operation to an I/O error.
pub(crate) fn while_doing(action: &'static str) -> impl FnOnce(std::io::Error) -> SupportError {
    move |source| SupportError::Io { action, source }
}
