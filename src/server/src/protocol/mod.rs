//! The base of all protocols: accepting clients, authentication, queries and feeds.
//!
//! A protocol converts requests to calls of this module, and their results to responses.
//! Permissions, limits, jobs, durability, cancellation and failover are handled here, in the same way for all
//! protocols.

mod bearer_login;
mod cursor;
mod feed;
mod forwarded;
mod identity;
mod internal;
mod link_login;
mod listener;
mod local_feed;
mod local_query;
mod login;
mod message_queue;
mod port_login;
pub(crate) mod proxy_limits;
mod query;
mod scram_login;
mod session;
mod spans;
mod throttle;
mod ticket;

pub use bearer_login::loggable_name;
pub use cursor::{RowBatch, RowCursor};
pub use feed::{FeedBatch, FeedReader};
pub use identity::Identity;
pub(crate) use identity::{Proof, Rights};
pub use internal::is_internal;
pub use listener::{
    Accepted, ClientSocket, Connection, ConnectionPermit, ProtocolListener, ProtocolState, RelayQueue,
    RelayedClient, Reservation, Stream,
};
pub use local_feed::LocalFeed;
pub use login::{LOGIN_TEXT_BYTES_MAX, LoginError, Logins, Password};
pub use message_queue::MessageQueue;
pub use photondb_catalog::Principal;
pub use photondb_frames::{Cause, QueryError};
pub use photondb_plan::feed::{FeedKind, FeedRow, SharedRow, Wake};
pub use query::ClientQuery;
pub use scram_login::{ScramClient, ScramLogin};
pub use session::{ClientSession, QueryAnswer, QueryReply};
pub use spans::StatementSpan;
pub use throttle::{FAILURES_PER_CLIENT_MAX, FAILURES_PER_USER_MAX};
pub use ticket::Ticket;
