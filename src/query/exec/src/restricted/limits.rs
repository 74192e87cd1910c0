//! The limits of restricted users.

use std::net::{IpAddr, Ipv6Addr};
use std::time::Duration;

use photondb_reql::{ReqlError, final_error};

/// The beginning of the error for a limit of a restricted user.
pub(crate) const LIMIT_REACHED: &str = "Limit reached: ";

const MIB: usize = 1024 * 1024;

/// What a restricted user may use of one server. Run options cannot raise these limits.
///
/// They are counted for each `uid`, or for each address if a client has none.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct RestrictedLimits {
    /// Size of a request, in bytes.
    pub request_bytes_max: usize,
    /// Queries that may begin in a second.
    pub queries_per_second_max: u32,
    /// Queries that run at the same time. Others wait.
    pub concurrent_queries_max: usize,
    /// Time that the server works on a query, over all its batches.
    pub duration_max: Duration,
    /// Memory of a query, in bytes. It has no temporary files.
    pub memory_bytes_max: usize,
    /// Rows that a query reads from tables.
    pub rows_read_max: u64,
    /// Rows that a query writes.
    pub rows_written_max: u64,
    /// Open cursors.
    pub cursors_max: u32,
    /// Open changefeeds.
    pub feeds_max: usize,
    /// Size of the changes that are queued for a changefeed, in bytes.
    pub feed_queue_bytes_max: usize,
    /// Steps of evaluation that a changefeed may take for one change.
    pub feed_steps_max: u64,
    /// Size of the uploaded files that no row has claimed yet, in bytes. It holds for a whole cluster.
    pub upload_bytes_max: u64,
}

impl Default for RestrictedLimits {
    fn default() -> Self {
        Self {
            request_bytes_max: MIB,
            queries_per_second_max: 100,
            concurrent_queries_max: 4,
            duration_max: Duration::from_secs(2),
            memory_bytes_max: 16 * MIB,
            rows_read_max: 100_000,
            rows_written_max: 1000,
            cursors_max: 100,
            feeds_max: 100,
            feed_queue_bytes_max: MIB,
            feed_steps_max: 10_000,
            upload_bytes_max: 1 << 30,
        }
    }
}

/// Returns the address by which a client is counted. IPv6 clients usually control a whole /64
/// network, so only its prefix counts.
pub fn client_network(client: IpAddr) -> IpAddr {
    match client.to_canonical() {
        IpAddr::V6(address) => IpAddr::V6(Ipv6Addr::from_bits(address.to_bits() & !u128::from(u64::MAX))),
        address => address,
    }
}

/// The error for a limit, which is described without a full stop. If the query has written, the error says so.
pub fn limit_error(limit: &str, has_written: bool) -> ReqlError {
    let message = format!("{LIMIT_REACHED}{limit}.");
    if has_written {
        final_error(ReqlError::op_failed(message), true)
    } else {
        ReqlError::resource_limit(message)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn networks_count_as_one_client() {
        let parse = |text: &str| text.parse::<IpAddr>().expect("an address");
        assert_eq!(client_network(parse("2001:db8::1")), client_network(parse("2001:db8::ffff:2")));
        assert_ne!(client_network(parse("2001:db8::1")), client_network(parse("2001:db8:0:1::1")));
        assert_eq!(client_network(parse("::ffff:10.0.0.1")), parse("10.0.0.1"));
    }
}
