//! The base of all protocols except the driver protocol: listening, authentication, queries and
//! feeds.
//!
//! A protocol converts requests to calls of this module, and their results to responses.
//! Permissions, limits, jobs, durability and cancellation are handled here, in the same way for all
//! protocols.

mod cursor;
mod feed;
mod listener;
mod login;
mod relayed_query;
mod session;
mod throttle;

pub use cursor::{RowBatch, RowCursor};
pub use feed::{FeedBatch, FeedReader};
pub use listener::{Accepted, ConnectionPlace, FreePlace, ProtocolListener, ProtocolState};
pub use login::{Identity, LoginError, Logins};
pub use photondb_catalog::Principal;
pub use photondb_plan::feed::{FeedKind, FeedRow};
pub use relayed_query::{Gateway, Stream};
pub use session::{ClientQuery, ClientSession, QueryAnswer, QueryReply};
pub(crate) use throttle::client_network;
pub use throttle::{FAILURES_PER_CLIENT_MAX, FAILURES_PER_USER_MAX};
