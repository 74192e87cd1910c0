//! Queries that stay open: over a WebSocket, and as server-sent events.

mod channel_body;
mod events;
mod feed;
mod logged_events;
mod message;
mod resume;
mod socket;
mod socket_query;

pub(crate) use channel_body::ChannelBody;
pub(crate) use events::changes;
pub(crate) use message::ClientMessage;
pub(crate) use resume::LiveFeeds;
pub(crate) use socket::open;
