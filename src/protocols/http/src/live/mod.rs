//! Queries that stay open: over a WebSocket, and as server-sent events.

mod event_body;
mod events;
mod logged_events;
mod message;
mod resume;
mod sent_rows;
mod socket;
mod socket_query;
mod table_request;
mod token;

pub(crate) use events::changes;
pub(crate) use message::ClientMessage;
pub(crate) use resume::LiveFeeds;
pub(crate) use socket::open;
