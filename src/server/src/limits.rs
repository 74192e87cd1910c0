//! Limits of connections and queries.

use std::time::Duration;

use photondb_base::inline_budget::InlineBudget;
use photondb_base::limits::{INLINE_BYTES_MAX, INLINE_ROWS_MAX};

pub use photondb_exec::FEED_BATCH_ROWS_MAX;

/// Maximum number of concurrent queries of a connection. Further ones wait in the socket.
pub const QUERIES_PER_CONNECTION_MAX: usize = 1024;
/// Maximum number of open cursors and feeds of a connection.
pub const CURSORS_PER_CONNECTION_MAX: usize = 100_000;
/// Maximum number of handles that a leader keeps for one user or account.
pub const HANDLES_PER_OWNER_MAX: usize = 100_000;
/// How long a leader keeps unread rows, temporary schemas and the errors of ended handles without a renewal.
pub const HANDLE_LIFETIME: Duration = Duration::from_secs(600);
/// How long the requests, transactions and locks of another server outlast its last renewal.
pub const HANDLE_LEASE: Duration = Duration::from_secs(15);
/// Maximum number of requests for more rows that wait for one cursor.
pub const CONTINUES_PER_CURSOR_MAX: usize = 64;
/// Maximum number of response bytes that wait for a slow client. Above it, its queries pause.
pub const OUTPUT_BYTES_MAX: usize = 8 * 1024 * 1024;
/// Maximum number of bytes of one read from a socket.
pub const READ_BYTES_MAX: usize = 64 * 1024;
/// Maximum number of bytes of a read after one that ended with a complete query. Memory allocators
/// have fast paths for this size.
pub const SHORT_READ_BYTES_MAX: usize = 16 * 1024;
/// Maximum number of queries that run on workers at the same time, for all connections. This is
/// much more than the number of processors, because some queries wait, for example for an index
/// build or an HTTP request.
pub const WORKERS_MAX: usize = 256;
/// Number of further workers, with which an operator can log in and end jobs while all others are busy.
pub const RESERVED_WORKERS: usize = 8;
/// Time after which an idle worker thread ends.
pub const WORKER_IDLE_MAX: Duration = Duration::from_secs(10);
/// Default of the maximum number of connections of all protocols.
pub const CONNECTIONS_MAX: usize = 65_536;
/// Default of the maximum number of changefeeds over HTTP that are kept after their connections were lost.
pub const LOST_FEEDS_MAX: usize = 1024;
/// Maximum time from the connection to the end of the handshake.
pub const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(30);
/// Maximum time for the handshake of a client that may not connect, until it has received the reason.
pub const REFUSAL_TIMEOUT: Duration = Duration::from_secs(3);
/// Maximum time until running queries end when the server stops.
pub const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(10);
/// Queries larger than this, in bytes, are decoded on a worker.
pub const INLINE_QUERY_BYTES_MAX: usize = 16 * 1024;
/// Maximum number of options of a query. There are fewer different ones.
pub const OPTIONS_MAX: usize = 256;
/// Number of query plans that each thread caches.
pub const KNOWN_QUERIES_MAX: usize = 128;
/// If the cache is full, only one in this number of unknown queries replaces the least recently
/// used plan.
pub const QUERIES_PER_LESSON: usize = 8;
/// How much a query may read before it is moved to a worker.
pub const INLINE_BUDGET: InlineBudget =
    InlineBudget { rows_max: INLINE_ROWS_MAX, bytes_max: INLINE_BYTES_MAX };
/// Number of feeds of a connection after which responses are sent and other tasks can run.
pub const FEEDS_PER_TURN_MAX: usize = 1024;
/// Maximum size of a response in bytes. The remaining rows of a batch are sent with the next one.
pub const RESPONSE_BYTES_MAX: usize = 16 * 1024 * 1024;
