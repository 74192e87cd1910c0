//! Servers that belong to no cluster yet. They answer each other, so that the one that may found a cluster can make
//! sure that there is none, even if its servers are down now.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use quinn::{Connection, Endpoint, VarInt};
use tokio::runtime::{Builder, Runtime};
use tokio::task::JoinSet;
use tokio::time::timeout;
use uuid::Uuid;

use crate::credentials::{Credentials, Renewed};
use crate::endpoints::{Dialer, close, listen, server_config};
use crate::error::ClusterError;
use crate::files::MemberFiles;
use crate::mesh::kind;

const ANSWER_TIMEOUT: Duration = Duration::from_secs(2);

/// The name of a server that was not given one.
pub fn generated_name(id: Uuid) -> String {
    format!("server_{}", &id.simple().to_string()[..6])
}

/// What the other servers have answered.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Census {
    /// How many servers belong to no cluster, including the one that asked.
    pub new: usize,
    /// The number of all servers, including those that cannot be reached.
    pub all: usize,
    /// Whether a server can be reached that belongs to a cluster.
    pub has_cluster: bool,
}

/// A server that waits for a cluster. Its port is closed when this is dropped.
pub struct Newcomer {
    /// Distinguishes it from others until it is started again.
    id: Uuid,
    dialer: Dialer,
    sockets: Vec<Endpoint>,
    runtime: Runtime,
}

impl Newcomer {
    /// Answers others until the directory belongs to a cluster. Must not be called within a runtime.
    pub fn listen(
        directory: &Path,
        credentials: &Credentials,
        addresses: &[IpAddr],
        port: u16,
    ) -> Result<Self, ClusterError> {
        let runtime = Builder::new_multi_thread().worker_threads(1).enable_all().build();
        let runtime = runtime.map_err(|source| ClusterError::File { path: "the network".into(), source })?;
        let (id, directory) = (Uuid::new_v4(), Arc::new(directory.to_owned()));
        let guard = runtime.enter();
        let dialer = Dialer::new(credentials)?;
        let (sockets, _) = listen(credentials, addresses, port)?;
        let config = Renewed::new(credentials, server_config)?;
        for socket in sockets.clone() {
            let (directory, config) = (Arc::clone(&directory), Arc::clone(&config));
            runtime.spawn(async move {
                while let Some(incoming) = socket.accept().await {
                    let (directory, config) = (Arc::clone(&directory), Arc::new(config.current()));
                    tokio::spawn(async move {
                        if let Ok(connection) = async { incoming.accept_with(config)?.await }.await {
                            answer(&connection, id, &directory).await;
                        }
                    });
                }
            });
        }
        drop(guard);
        Ok(Self { id, dialer, sockets, runtime })
    }

    /// Asks the servers at the addresses whether they belong to a cluster.
    pub fn count(&self, addresses: &[String]) -> Census {
        let answers = self.runtime.block_on(async {
            let mut asking = JoinSet::new();
            for address in addresses.iter().cloned() {
                asking.spawn(ask(self.dialer.clone(), address));
            }
            asking.join_all().await
        });
        let has_cluster = answers.contains(&Occupant::Member);
        let of_newcomer = |answer| if let Occupant::Newcomer(id) = answer { Some(id) } else { None };
        let ids: Vec<Uuid> = answers.into_iter().filter_map(of_newcomer).collect();
        let others = addresses.len() - ids.len();
        // A server can have several addresses, and this one may have none of them.
        let new = ids.into_iter().chain([self.id]).collect::<BTreeSet<_>>().len();
        Census { new, all: new + others, has_cluster }
    }
}

impl Drop for Newcomer {
    fn drop(&mut self) {
        // If this server has joined, the leader connects again at once.
        self.runtime.block_on(close(&self.sockets));
    }
}

async fn answer(connection: &Connection, id: Uuid, directory: &Path) {
    while let Ok((mut output, mut input)) = connection.accept_bi().await {
        let mut first = [0];
        if input.read_exact(&mut first).await.is_err() || first[0] != kind::NEWCOMER {
            // The other server wants to join, and tries again.
            connection.close(VarInt::from_u32(0), b"The server belongs to no cluster yet.");
        } else if !MemberFiles::is_member(directory) {
            drop(output.write_all(id.as_bytes()).await);
        }
    }
}

/// Who answers at an address.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Occupant {
    Unreachable,
    Newcomer(Uuid),
    Member,
}

pub(crate) async fn ask(dialer: Dialer, address: String) -> Occupant {
    let connecting = timeout(ANSWER_TIMEOUT, dialer.stream(&address, kind::NEWCOMER)).await;
    let Ok(Ok(((_output, mut input), _connection))) = connecting else { return Occupant::Unreachable };
    let mut id = [0; 16];
    match timeout(ANSWER_TIMEOUT, input.read_exact(&mut id)).await {
        Ok(Ok(())) => Occupant::Newcomer(Uuid::from_bytes(id)),
        // Servers that belong to a cluster do not know this question.
        _ => Occupant::Member,
    }
}

#[cfg(test)]
mod tests {
    use std::net::{Ipv4Addr, UdpSocket};

    use super::*;
    use crate::Authority;

    #[test]
    fn servers_without_a_cluster_are_counted() {
        let folder = tempfile::tempdir().expect("a folder");
        let secret = "a secret that is long enough for this";
        let credentials =
            Authority::of_secret(secret).and_then(Authority::into_credentials).expect("a member");
        let ports = [(); 3].map(|()| {
            let socket = UdpSocket::bind((Ipv4Addr::LOCALHOST, 0)).expect("a port");
            socket.local_addr().expect("an address").port()
        });
        let listen = |number: usize| {
            let directory = folder.path().join(number.to_string());
            let newcomer =
                Newcomer::listen(&directory, &credentials, &[Ipv4Addr::LOCALHOST.into()], ports[number]);
            newcomer.expect("it listens")
        };
        let addresses = ports.map(|port| format!("127.0.0.1:{port}"));
        let census = |new, has_cluster| Census { new, all: 3, has_cluster };
        let first = listen(0);
        assert_eq!(first.count(&addresses), census(1, false));
        assert_eq!(first.count(&addresses[1..]), census(1, false), "it counts itself");
        let second = listen(1);
        assert_eq!(first.count(&addresses), census(2, false));
        assert_eq!(second.count(&addresses), census(2, false));
        let repeated = [&addresses[..], &addresses[..2]].concat();
        assert_eq!(first.count(&repeated), census(2, false), "each server that answers counts once");

        // The second server joins a cluster, and then ends.
        let files = MemberFiles {
            number: 2,
            credentials: credentials.clone(),
            address: addresses[1].clone(),
            others: Vec::new(),
            cluster: None,
            keys: None,
        };
        files.write(&folder.path().join("1")).expect("written");
        assert_eq!(first.count(&addresses), census(1, true));
        drop(second);
        assert_eq!(first.count(&addresses), census(1, false));
    }
}
