//! The threads that send reports and move documents.

use std::io;
use std::sync::Arc;
use std::sync::mpsc::{self, RecvTimeoutError, Sender};
use std::thread;
use std::time::Duration;

use photondb_storage::StorageError;

use crate::sharding::Sharding;

/// Interval at which a server reports its state.
const REPORT_PERIOD: Duration = Duration::from_millis(500);
/// Pause while there are no documents to move.
const IDLE_PAUSE: Duration = Duration::from_millis(250);
/// Pause after an error, such as a full disk.
const RETRY_PAUSE: Duration = Duration::from_secs(2);

/// The running threads. They end soon after this is dropped.
pub struct ShardingThreads {
    _running: [Sender<()>; 2],
}

impl ShardingThreads {
    /// Starts them. Reports have their own thread, because moving documents can wait for other servers.
    pub fn start(sharding: &Arc<Sharding>) -> io::Result<Self> {
        let report = |sharding: &Sharding| sharding.report().map(|()| REPORT_PERIOD);
        let move_documents =
            |sharding: &Sharding| Ok(if sharding.move_documents()? { Duration::ZERO } else { IDLE_PAUSE });
        let running =
            [repeat("shard-reports", sharding, report)?, repeat("shard-moves", sharding, move_documents)?];
        Ok(Self { _running: running })
    }
}

/// Repeats work, which returns the pause after it, until the result is dropped.
fn repeat(
    name: &'static str,
    sharding: &Arc<Sharding>,
    work: fn(&Sharding) -> Result<Duration, StorageError>,
) -> io::Result<Sender<()>> {
    let (sharding, (running, stopped)) = (Arc::clone(sharding), mpsc::channel());
    thread::Builder::new().name(name.to_owned()).spawn(move || {
        let mut has_failed = false;
        loop {
            let result = work(&sharding);
            if let (Err(error), false) = (&result, has_failed) {
                tracing::warn!(%error, thread = name, "the upkeep of shards has failed; trying again");
            }
            has_failed = result.is_err();
            if stopped.recv_timeout(result.unwrap_or(RETRY_PAUSE)) != Err(RecvTimeoutError::Timeout) {
                return;
            }
        }
    })?;
    Ok(running)
}
