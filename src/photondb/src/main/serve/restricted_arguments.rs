//! The server's options for the limits of restricted users.

use std::time::Duration;

use clap::{Args, value_parser};
use photondb::{MemorySize, RestrictedLimits};

/// The limits of users with the role `user`, for each `uid` on this server.
#[derive(Debug, Args)]
#[command(next_help_heading = "Limits of restricted users")]
pub struct RestrictedArguments {
    /// Size of a request: megabytes, or a size such as 256kB; `auto` is 1 MB
    #[arg(long, value_name = "SIZE", default_value = "auto", env = "PHOTONDB_RESTRICTED_REQUEST_SIZE")]
    restricted_request_size: MemorySize,

    /// Queries per second
    #[arg(long, value_name = "COUNT", default_value_t = defaults().queries_per_second_max, env = "PHOTONDB_RESTRICTED_RATE", value_parser = value_parser!(u32).range(1..))]
    restricted_rate: u32,

    /// Queries that run at the same time; others wait
    #[arg(long, value_name = "COUNT", default_value_t = defaults().concurrent_queries_max as u32, env = "PHOTONDB_RESTRICTED_CONCURRENCY", value_parser = value_parser!(u32).range(1..))]
    restricted_concurrency: u32,

    /// Milliseconds that a query may run
    #[arg(long, value_name = "MILLISECONDS", default_value_t = defaults().duration_max.as_millis() as u32, env = "PHOTONDB_RESTRICTED_TIME_MS", value_parser = value_parser!(u32).range(1..))]
    restricted_time_ms: u32,

    /// Memory of a query: megabytes, or a size such as 64MB; `auto` is 16 MB
    #[arg(long, value_name = "SIZE", default_value = "auto", env = "PHOTONDB_RESTRICTED_MEMORY")]
    restricted_memory: MemorySize,

    /// Rows that a query may read
    #[arg(long, value_name = "COUNT", default_value_t = defaults().rows_read_max, env = "PHOTONDB_RESTRICTED_ROWS_READ")]
    restricted_rows_read: u64,

    /// Rows that a query may write
    #[arg(long, value_name = "COUNT", default_value_t = defaults().rows_written_max, env = "PHOTONDB_RESTRICTED_ROWS_WRITTEN")]
    restricted_rows_written: u64,

    /// Open cursors
    #[arg(long, value_name = "COUNT", default_value_t = defaults().cursors_max, env = "PHOTONDB_RESTRICTED_CURSORS")]
    restricted_cursors: u32,

    /// Open changefeeds
    #[arg(long, value_name = "COUNT", default_value_t = defaults().feeds_max, env = "PHOTONDB_RESTRICTED_FEEDS")]
    restricted_feeds: usize,

    /// Changes that are queued for a slow changefeed: megabytes, or a size such as 256kB; `auto` is 1 MB
    #[arg(long, value_name = "SIZE", default_value = "auto", env = "PHOTONDB_RESTRICTED_FEED_QUEUE")]
    restricted_feed_queue: MemorySize,

    /// Steps of evaluation that a changefeed may take for one change
    #[arg(long, value_name = "COUNT", default_value_t = defaults().feed_steps_max, env = "PHOTONDB_RESTRICTED_FEED_STEPS", value_parser = value_parser!(u64).range(1..))]
    restricted_feed_steps: u64,

    /// Uploaded files that are in no row yet, in the whole cluster: megabytes, or a size such as 4GB; `auto` is 1 GB
    #[arg(long, value_name = "SIZE", default_value = "auto", env = "PHOTONDB_RESTRICTED_UPLOADS")]
    restricted_uploads: MemorySize,
}

fn defaults() -> RestrictedLimits {
    RestrictedLimits::default()
}

impl RestrictedArguments {
    /// Returns the limits.
    pub fn limits(&self) -> RestrictedLimits {
        let bytes = |size, default| if let MemorySize::Bytes(bytes) = size { bytes } else { default };
        let mut limits = defaults();
        limits.request_bytes_max = bytes(self.restricted_request_size, limits.request_bytes_max);
        limits.queries_per_second_max = self.restricted_rate;
        limits.concurrent_queries_max = self.restricted_concurrency as usize;
        limits.duration_max = Duration::from_millis(self.restricted_time_ms.into());
        limits.memory_bytes_max = bytes(self.restricted_memory, limits.memory_bytes_max);
        limits.rows_read_max = self.restricted_rows_read;
        limits.rows_written_max = self.restricted_rows_written;
        limits.cursors_max = self.restricted_cursors;
        limits.feeds_max = self.restricted_feeds;
        limits.feed_queue_bytes_max = bytes(self.restricted_feed_queue, limits.feed_queue_bytes_max);
        limits.feed_steps_max = self.restricted_feed_steps;
        limits.upload_bytes_max = bytes(self.restricted_uploads, limits.upload_bytes_max as usize) as u64;
        limits
    }
}
