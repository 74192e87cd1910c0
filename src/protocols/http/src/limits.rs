//! Limits of the HTTP endpoint.

use std::time::Duration;

/// Maximum size of a request body in bytes.
pub const BODY_BYTES_MAX: usize = 64 * 1024 * 1024;
/// Maximum size of a body for the routes of accounts, some of which need no login, in bytes.
pub(crate) const AUTH_BODY_BYTES_MAX: usize = 64 * 1024;
/// Maximum size of an import of accounts, in bytes.
pub(crate) const ACCOUNT_IMPORT_BYTES_MAX: usize = 16 * 1024 * 1024;
/// Maximum number of values in a JSON body that is parsed as a whole.
pub const BODY_VALUES_MAX: usize = 8_000_000;
/// Maximum number of values in a JSON document of a file.
pub const DOCUMENT_VALUES_MAX: usize = 4_000_000;
/// Maximum time until a request body has arrived.
pub const BODY_TIMEOUT: Duration = Duration::from_secs(60);
/// Maximum time until the header of a request has arrived, for each request of a connection.
pub const HEAD_TIMEOUT: Duration = Duration::from_secs(30);
/// Maximum size of a request header in bytes.
pub const HEAD_BYTES_MAX: usize = 64 * 1024;
/// Maximum time until the response to a request begins. Changefeeds and long results may continue
/// afterwards.
pub const REQUEST_TIMEOUT: Duration = Duration::from_secs(300);
/// Maximum number of concurrent requests. Further requests receive an error that asks to retry.
pub const REQUESTS_MAX: usize = 1024;
/// Maximum number of concurrent requests of an HTTP/2 connection.
pub const STREAMS_PER_CONNECTION_MAX: u32 = 256;
/// Time after which an idle HTTP/2 connection receives a ping.
pub const PING_INTERVAL: Duration = Duration::from_secs(60);
/// Maximum time until the reply to a ping.
pub const PING_TIMEOUT: Duration = Duration::from_secs(20);
/// Maximum time until connections end when the server stops.
pub const GRACE: Duration = Duration::from_secs(5);
/// Maximum number of open cursors.
pub const CURSORS_MAX: usize = 10_000;
/// Time after which an idle cursor is closed.
pub const CURSOR_IDLE_MAX: Duration = Duration::from_secs(300);
/// Maximum number of login sessions.
pub const SESSIONS_MAX: usize = photondb_server::records::RecordKind::Login.count_max();
/// Interval at which a cluster stores that a login session is still in use.
pub const SESSION_USE_PERIOD: Duration = Duration::from_secs(15 * 60);
/// Time after which an idle login session ends.
pub const SESSION_IDLE_MAX: Duration = Duration::from_secs(24 * 3600);
/// Maximum duration of a login session.
pub const SESSION_AGE_MAX: Duration = Duration::from_secs(7 * 24 * 3600);
/// Interval at which idle cursors and sessions are removed.
pub const SWEEP_INTERVAL: Duration = Duration::from_secs(15);
/// Results larger than this, in bytes, are serialized on a worker thread.
pub const INLINE_ANSWER_BYTES_MAX: usize = 256 * 1024;
/// Maximum number of tables with metrics of their own.
pub const METRICS_TABLES_MAX: usize = 1000;
/// Maximum number of open queries of a WebSocket.
pub const QUERIES_PER_SOCKET_MAX: usize = 1024;
/// Maximum number of requests that wait for one query of a WebSocket.
pub const SOCKET_REQUESTS_MAX: usize = 64;
/// Interval of pings on a WebSocket.
pub const SOCKET_PING_INTERVAL: Duration = Duration::from_secs(30);
/// Time after which a silent WebSocket is closed.
pub const SOCKET_SILENCE_MAX: Duration = Duration::from_secs(100);
/// Maximum time until the client confirms that a WebSocket is closed.
pub const SOCKET_CLOSE_TIMEOUT: Duration = Duration::from_secs(5);
/// Maximum time for which the client of a WebSocket may accept nothing.
pub const SOCKET_SEND_TIMEOUT: Duration = Duration::from_secs(60);
/// Maximum number of parts of a response that wait for a slow client.
pub const STREAM_PARTS_MAX: usize = 8;
/// Interval of heartbeats in an event stream.
pub const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(15);
/// Time for which a feed is kept after its connection was lost.
pub const RESUME_TIME_MAX: Duration = Duration::from_secs(120);
/// Maximum number of rows that a feed keeps to send them again after a lost connection.
pub const RESUME_ROWS_MAX: usize = 1024;
/// Maximum size of these rows in bytes.
pub const RESUME_BYTES_MAX: usize = 256 * 1024;
/// Maximum memory of these rows for all feeds, in bytes. Above it, the feeds that have kept theirs longest forget them.
pub const RESUME_MEMORY_BYTES_MAX: usize = 64 * 1024 * 1024;
/// Time for which they are kept: until a silent connection counts as lost, and then as long as its feeds.
pub const RESUME_ROW_AGE_MAX: Duration =
    SOCKET_SILENCE_MAX.saturating_add(SOCKET_PING_INTERVAL).saturating_add(RESUME_TIME_MAX);
/// Number of live queries that a WebSocket opens before it waits for its turn again.
pub const JOINS_PER_TURN: u32 = 32;
/// Number of clients that connect, and of WebSockets that open live queries, between two turns of the other connections.
pub const JOINING_SOCKETS_MAX: usize = 4;
/// Time within which a WebSocket without other credentials must send its key or token.
pub const SOCKET_LOGIN_TIMEOUT: Duration = Duration::from_secs(3);
/// Maximum size of a message to a WebSocket of SQL, in bytes.
pub const SQL_MESSAGE_BYTES_MAX: usize = 1024 * 1024;
/// Maximum number of workers that the subscriptions of one WebSocket use at the same time.
pub const WORKERS_PER_SOCKET_MAX: usize = 4;
/// Maximum length of the id of a subscription, in bytes.
pub const SUBSCRIPTION_ID_BYTES_MAX: usize = 256;
/// Maximum number of files that are received at the same time. Each has one part in memory.
pub const UPLOADS_MAX: usize = 1024;
/// The same for one restricted user.
pub const RESTRICTED_UPLOADS_MAX: u32 = 64;
/// Maximum number of files whose URLs one request asks for.
pub const LINKS_MAX: usize = 1000;
