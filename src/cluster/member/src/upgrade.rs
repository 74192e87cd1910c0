//! Finishing a rolling upgrade, after which servers can no longer return to the earlier version.

use std::time::{Duration, Instant};

use parking_lot::Mutex;
use photondb_catalog::{Catalog, CatalogError, LEVEL, OLDEST_LEVEL, stored_level};
use photondb_storage::Engine;

use crate::error::MemberError;

/// A leader finishes an upgrade by itself when all servers have run the new version for so long.
const TRIAL_TIME: Duration = Duration::from_secs(10 * 60);

/// The trial of a new version, as the leader sees it.
#[derive(Default)]
pub(crate) struct Trial {
    /// Since when all servers run it.
    since: Mutex<Option<Instant>>,
}

impl Trial {
    /// Finishes an upgrade if it is time. Must be called regularly.
    pub(crate) fn check(&self, catalog: &Catalog) {
        let state = catalog.state();
        let is_running = !state.is_upgraded() && state.check_levels().is_ok();
        if self.is_over(is_running, Instant::now())
            && let Err(error) = finish(catalog)
        {
            // The next check or the next leader tries again.
            tracing::debug!(%error, "the upgrade cannot be finished");
        }
    }

    fn is_over(&self, is_running: bool, now: Instant) -> bool {
        let mut since = self.since.lock();
        *since = is_running.then(|| since.unwrap_or(now));
        since.is_some_and(|since| now - since >= TRIAL_TIME)
    }
}

/// Finishes an upgrade. Returns whether there was one.
pub(crate) fn finish(catalog: &Catalog) -> Result<bool, CatalogError> {
    let has_changed = !catalog.state().is_upgraded() && catalog.raise_level()?.outcome;
    if has_changed {
        tracing::info!(level = LEVEL, "the upgrade of the cluster is finished");
        catalog.rebuild_outdated();
    }
    Ok(has_changed)
}

/// Finishes the upgrade from a release before the last one, whose servers are not admitted anyway. A leader does that before
/// it serves anybody.
pub(crate) fn finish_if_older(catalog: &Catalog, engine: &dyn Engine) -> Result<(), CatalogError> {
    if stored_level(engine.snapshot().as_ref())? < OLDEST_LEVEL {
        finish(catalog)?;
    }
    Ok(())
}

/// Fails if the cluster has finished an upgrade to a newer version than this one.
pub(crate) fn check_level(engine: &dyn Engine) -> Result<(), MemberError> {
    // Unreadable metadata is reported when it is loaded.
    let level = stored_level(engine.snapshot().as_ref()).unwrap_or_default();
    if level > LEVEL {
        return Err(MemberError::Cluster(format!(
            "the cluster was upgraded to level {level}, but this version only has level {LEVEL}. Start this server with the version of the others"
        )));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use photondb_datum::{Datum, packed};
    use photondb_storage::{Batch, MemoryEngine};

    use super::*;
    use crate::METADATA;

    #[test]
    fn trials_begin_again_after_an_interruption() {
        let (trial, start) = (Trial::default(), Instant::now());
        let is_over =
            |minute: u64, is_running| trial.is_over(is_running, start + Duration::from_secs(minute * 60));
        assert!(!is_over(0, false) && !is_over(20, true) && !is_over(29, true));
        assert!(!is_over(30, false) && !is_over(31, true) && !is_over(40, true));
        assert!(is_over(41, true));
    }

    #[test]
    fn earlier_versions_cannot_return_after_an_upgrade() {
        let engine = MemoryEngine::new();
        check_level(&engine).expect("a new server has no level");
        for level in [LEVEL, LEVEL + 1] {
            let header = Datum::object([
                ("format_version", 1.into()),
                ("heartbeat_timeout_seconds", 10.into()),
                ("level", Datum::Number(level as f64)),
                ("next_tree", 16.into()),
                ("server_id", Datum::Binary(vec![1; 16].into())),
                ("server_name", "ann".into()),
                ("server_tags", Datum::array([])),
                ("version", 1.into()),
            ]);
            let mut batch = Batch::new();
            batch.put(METADATA, [0], packed::encode(&header));
            engine.append(batch).expect("written");
            match check_level(&engine) {
                Ok(()) => assert_eq!(level, LEVEL),
                Err(error) => assert!(level > LEVEL && error.to_string().contains("was upgraded"), "{error}"),
            }
        }
    }
}
