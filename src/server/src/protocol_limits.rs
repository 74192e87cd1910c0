//! The limits of protocols that an operator can set. They also apply at a leader that has not opened their ports.

use std::time::Duration;

/// The limits of Redis's scripts and collections, and of those clients of trees that are no administrators.
///
/// A limit of trees that is `None` has its default, unless the same limit of restricted users is below its own default or
/// above that of trees.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ProtocolLimits {
    /// CPU time of a script.
    pub script_duration_max: Duration,
    /// Number of members above which a collection of Redis gets a row for each.
    pub resp_spread_members: usize,
    /// Size of a request to a tree, in bytes.
    pub tree_request_bytes_max: Option<usize>,
    /// Size of the result of a read, in bytes.
    pub tree_read_bytes_max: Option<usize>,
    /// Values that a write adds, changes or deletes. It is rounded up to a multiple of ten.
    pub tree_values_written_max: Option<u64>,
    /// Requests of a user in a second.
    pub tree_requests_per_second_max: Option<u32>,
    /// Listeners of a user.
    pub tree_listeners_max: Option<usize>,
    /// Memory for the listeners of a user, and as much again for its requests and answers, in bytes.
    pub tree_memory_bytes_max: Option<usize>,
}

impl ProtocolLimits {
    /// Up to this size, Redis keeps the order of the fields of a hash.
    pub const RESP_SPREAD_MEMBERS_DEFAULT: usize = 128;
}

impl Default for ProtocolLimits {
    fn default() -> Self {
        Self {
            script_duration_max: Duration::from_secs(5),
            resp_spread_members: Self::RESP_SPREAD_MEMBERS_DEFAULT,
            tree_request_bytes_max: None,
            tree_read_bytes_max: None,
            tree_values_written_max: None,
            tree_requests_per_second_max: None,
            tree_listeners_max: None,
            tree_memory_bytes_max: None,
        }
    }
}
