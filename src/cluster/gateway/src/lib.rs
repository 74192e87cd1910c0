//! The gateway of a cluster: keeps the connections of drivers while another server becomes the leader.
//!
//! Changefeeds and queries that only read tables run on the server of the gateway itself, so they do not depend on
//! the leader. All others are forwarded to the leader. The gateway remembers those without an answer. When another
//! server leads, it retries the ones that change nothing there, and reports the writes whose outcome is unknown. While
//! the cluster has lost its majority, the gateway's own server checks passwords, describes the cluster and repairs it.
//! The router (`photondb_router`) makes these decisions; the gateway classifies the frames and moves them.
//!
//! Invariants:
//!
//! * A query that may have changed something is never sent twice.
//! * Every request gets exactly the answers that a single server would send, even if they are errors.
//! * A read returns everything that was written before it began, by any client at any server, unless it accepts old
//!   data.
//! * The changes of a write are sent to the waiting feeds of its client before its result, unless the client's server is
//!   far behind or the leader changes.
//! * Passwords are not kept. The leader issues a ticket at the login, and the next one checks it.
//!
//! Does not know about: how the leader is found and reached, what queries mean apart from their effects.

mod class;
mod connection;
mod contexts;
mod effects;
mod held_results;
mod lane;
mod login;
mod new_queries;
mod outgoing;
mod partitioned;
mod queries;
#[cfg(test)]
mod request_of;
mod servers;

pub use class::{QueryClass, SERVER_DEPENDENT_ERRORS};
pub use connection::{serve, serve_logged_in};
pub use effects::can_retry;
pub use partitioned::AcceptsWrites;
pub use queries::refusal_error;
pub use servers::{Link, ServerInfo, Servers};
