//! Compaction over the driver protocol. The result is an object with the saved space.

use std::sync::Arc;

use bytes::Bytes;
use photondb_base::Cancel;
use photondb_datum::Datum;
use photondb_exec::terminated;
use photondb_reql::{ErrorKind, ReqlError};
use photondb_storage::{Engine, Statistics};
use photondb_wire::Token;

use super::Session;
use super::start::Started;

const REFUSAL: &str = "Only the user `admin` may compact the data file.";

impl Session {
    /// Compacts the data files of this server.
    pub(super) async fn start_compaction(self: &Arc<Self>, token: Token, body: Bytes) {
        self.administrate(token, body, REFUSAL, move |database, _job, cancel| {
            let mut engines = vec![Arc::clone(&database.engine)];
            engines.extend(database.sources.process.peers().iter().flat_map(|peers| peers.group_engines()));
            compact(&engines, cancel).map(|gain| Started::value(token, &gain))
        })
        .await;
    }
}

/// Compacts the data files of some engines. Blocks until the end.
fn compact(engines: &[Arc<dyn Engine>], cancel: &Cancel) -> Result<Datum, ReqlError> {
    let total = |figure: fn(Statistics) -> u64| {
        Datum::Number(engines.iter().map(|engine| figure(engine.statistics())).sum::<u64>() as f64)
    };
    let before = total(|figures| figures.data_bytes);
    for engine in engines {
        engine
            .compact(&|| !cancel.is_cancelled())
            .map_err(|error| ReqlError::op_failed(format!("The compaction failed: {error}")))?;
    }
    if cancel.is_terminated() {
        return Err(terminated(ErrorKind::OpIndeterminate));
    }

    Ok(Datum::object([
        ("data_bytes_before", before),
        ("data_bytes_after", total(|figures| figures.data_bytes)),
        ("used_bytes", total(|figures| figures.slot_bytes_used)),
    ]))
}
