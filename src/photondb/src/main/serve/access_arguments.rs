//! The server's options for who may connect, and how much a client or a user may do.

use std::net::{IpAddr, Ipv4Addr};
use std::num::NonZeroUsize;

use clap::Args;
use clap::builder::FalseyValueParser;
use photondb::{AccessOptions, Capacity, Limit, MemorySize, Network};

/// Limits of connections and queries, and the audit log.
#[derive(Debug, Args)]
#[command(next_help_heading = "Access")]
pub struct AccessArguments {
    /// Accept connections only from this address or network, such as 10.0.0.0/8; may be repeated. For
    /// tools on this machine, add 127.0.0.1 and ::1
    #[arg(long, value_name = "NETWORK", value_delimiter = ',', env = "PHOTONDB_ALLOW_FROM")]
    allow_from: Vec<Network>,

    /// Like --allow-from, for the driver port only
    #[arg(long, value_name = "NETWORK", value_delimiter = ',', env = "PHOTONDB_DRIVER_ALLOW_FROM")]
    driver_allow_from: Vec<Network>,

    /// Like --allow-from, for the HTTP port only
    #[arg(long, value_name = "NETWORK", value_delimiter = ',', env = "PHOTONDB_HTTP_ALLOW_FROM")]
    http_allow_from: Vec<Network>,

    /// Accept other machines although `admin` has no password. Everyone who reaches a port can then read, change and delete
    /// all data
    #[arg(long, env = "PHOTONDB_ALLOW_REMOTE_ADMIN_WITHOUT_PASSWORD", value_parser = FalseyValueParser::new())]
    pub allow_remote_admin_without_password: bool,

    /// For HTTP requests from this address or network, such as that of a load balancer, take the client's address from
    /// the header X-Forwarded-For; may be repeated
    #[arg(long, value_name = "NETWORK", value_delimiter = ',', env = "PHOTONDB_TRUSTED_PROXY")]
    pub trusted_proxy: Vec<Network>,

    /// Maximum number of open connections of all clients; further ones wait. The limit of open files may lower it
    /// [default: 65536]
    #[arg(long, value_name = "COUNT", env = "PHOTONDB_CONNECTIONS_MAX")]
    connections_max: Option<NonZeroUsize>,

    /// Maximum number of changefeeds over HTTP that can be resumed after their connections were lost
    #[arg(long, value_name = "COUNT", default_value_t = Capacity::default().lost_feeds_max, env = "PHOTONDB_LOST_FEEDS_MAX")]
    lost_feeds_max: usize,

    /// Disk space for the changes that wait for slow readers of changefeeds: megabytes, or a size such as 20GB; `auto` is
    /// 8 GB. At most half of the free space is used
    #[arg(long, value_name = "SIZE", default_value = "auto", env = "PHOTONDB_FEED_SPILL_SIZE")]
    feed_spill_size: MemorySize,

    /// Maximum number of open connections of an address: 50 for all, 10.0.0.0/8=500 for each address of
    /// a network, 0 for no limit; may be repeated
    #[arg(
        long,
        value_name = "[NETWORK=]COUNT",
        value_delimiter = ',',
        env = "PHOTONDB_CONNECTIONS_PER_ADDRESS"
    )]
    connections_per_address: Vec<Limit<Network>>,

    /// Maximum number of open driver connections of a user: 50 for all, NAME=500 for one; may be
    /// repeated
    #[arg(long, value_name = "[USER=]COUNT", value_delimiter = ',', env = "PHOTONDB_CONNECTIONS_PER_USER")]
    connections_per_user: Vec<Limit<String>>,

    /// Maximum number of queries per second from an address, in the form of --connections-per-address
    #[arg(long, value_name = "[NETWORK=]COUNT", value_delimiter = ',', env = "PHOTONDB_QUERIES_PER_ADDRESS")]
    queries_per_address: Vec<Limit<Network>>,

    /// Maximum number of queries per second of a user, in the form of --connections-per-user
    #[arg(long, value_name = "[USER=]COUNT", value_delimiter = ',', env = "PHOTONDB_QUERIES_PER_USER")]
    queries_per_user: Vec<Limit<String>>,

    /// Record who changes users, permissions, databases, tables and indexes, and who fails to log in,
    /// in the system table `audit_log`
    #[arg(long, env = "PHOTONDB_AUDIT_LOG", value_parser = FalseyValueParser::new())]
    pub audit_log: bool,
}

impl AccessArguments {
    /// Returns for how many clients the server has room.
    pub fn capacity(&self) -> Capacity {
        let mut capacity = Capacity::default();
        capacity.connections_max = self.connections_max.map_or(capacity.connections_max, NonZeroUsize::get);
        capacity.lost_feeds_max = self.lost_feeds_max;
        if let MemorySize::Bytes(bytes) = self.feed_spill_size {
            capacity.feed_spill_bytes_max = bytes as u64;
        }
        capacity
    }

    /// Returns the limits.
    pub fn options(&self) -> AccessOptions {
        let networks =
            |own: &Vec<Network>| if own.is_empty() { self.allow_from.clone() } else { own.clone() };
        AccessOptions {
            driver_networks: networks(&self.driver_allow_from),
            http_networks: networks(&self.http_allow_from),
            allows_remote_admin_without_password: self.allow_remote_admin_without_password,
            connections_per_address: self.connections_per_address.clone(),
            connections_per_user: self.connections_per_user.clone(),
            queries_per_address: self.queries_per_address.clone(),
            queries_per_user: self.queries_per_user.clone(),
        }
    }
}

/// Whether clients on this machine may connect to a port with these networks.
pub fn allows_this_machine(networks: &[Network]) -> bool {
    networks.is_empty() || networks.iter().any(|network| network.contains(IpAddr::V4(Ipv4Addr::LOCALHOST)))
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;
    use crate::command_line::CommandLine;

    #[test]
    fn ports_can_have_their_own_networks() {
        let parse = |words: &str| CommandLine::parse_from(words.split(' ')).serve.access.options();
        let options = parse(
            "photondb --allow-from 10.0.0.0/8,::1 --http-allow-from 127.0.0.1 --queries-per-user 9,a=2",
        );
        assert_eq!(options.driver_networks.len(), 2);
        assert!(
            !allows_this_machine(&options.driver_networks) && allows_this_machine(&options.http_networks)
        );
        assert_eq!(options.queries_per_user[1], Limit { subject: Some("a".to_owned()), max: 2 });
        assert!(CommandLine::try_parse_from(["photondb", "--allow-from", "somewhere"]).is_err());
        assert!(CommandLine::try_parse_from(["photondb", "--queries-per-address", "here=1"]).is_err());
    }
}
