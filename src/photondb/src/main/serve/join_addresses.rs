//! The servers that `--join` names: by their addresses, by DNS, or by a service of Kubernetes.

use std::collections::BTreeSet;
use std::convert::Infallible;
use std::net::{SocketAddr, ToSocketAddrs};

use crate::serve::ServeError;
use crate::serve::address::HostAndPort;
use crate::serve::member::CLUSTER_PORT;

/// The prefix of a Kubernetes service.
pub const KUBERNETES: &str = "kubernetes:";

/// Reads a value of `--join`. A host without a port gets the default one.
pub fn parse(text: &str) -> Result<String, Infallible> {
    Ok(match HostAndPort::parse(text) {
        Ok(HostAndPort { host, port: None }) => format!("{host}:{CLUSTER_PORT}"),
        _ => text.to_owned(),
    })
}

/// An address for each server that is named now.
pub fn servers(join: &[String]) -> Result<Vec<String>, ServeError> {
    let mut servers = Vec::new();
    for name in join {
        servers.extend(match name.strip_prefix(KUBERNETES) {
            Some(service) => photondb_discovery::pods(service, CLUSTER_PORT)?,
            // If the name cannot be resolved, connecting to it reports why.
            None => servers_of(name, name.to_socket_addrs().into_iter().flatten()),
        });
    }
    Ok(servers)
}

/// The servers behind a name with some addresses. Each server can have one for IPv4 and one for IPv6.
fn servers_of(name: &str, addresses: impl Iterator<Item = SocketAddr>) -> Vec<String> {
    let (ipv4, ipv6): (BTreeSet<_>, BTreeSet<_>) = addresses.partition(SocketAddr::is_ipv4);
    match if ipv4.len() >= ipv6.len() { ipv4 } else { ipv6 } {
        several if several.len() > 1 => several.iter().map(SocketAddr::to_string).collect(),
        _ => vec![name.to_owned()],
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hosts_get_the_default_port() {
        for (text, address) in
            [("db", "db:29015"), ("::1", "[::1]:29015"), ("db:1", "db:1"), ("kubernetes:db", "kubernetes:db")]
        {
            assert_eq!(parse(text).as_deref(), Ok(address));
        }
    }

    #[test]
    fn each_server_of_a_name_is_listed_once() {
        let found = |addresses: &[&str]| {
            servers_of("db:1", addresses.iter().map(|address| address.parse().expect("an address")))
        };
        assert_eq!(found(&[]), ["db:1"]);
        assert_eq!(found(&["127.0.0.1:1", "[::1]:1", "127.0.0.1:1"]), ["db:1"]);
        assert_eq!(
            found(&["127.0.0.2:1", "[fd00::1]:1", "127.0.0.1:1", "[fd00::2]:1"]),
            ["127.0.0.1:1", "127.0.0.2:1"]
        );
        assert_eq!(found(&["127.0.0.1:1", "[fd00::1]:1", "[fd00::2]:1"]), ["[fd00::1]:1", "[fd00::2]:1"]);
    }
}
