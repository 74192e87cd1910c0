//! Keeps the Snowflake ids of this server apart from those of other servers, and from its own before a restart.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;

use photondb_catalog::{Catalog, Principal, State, StateObserver};
use photondb_table::ids::{self, SERVER_NUMBERS};

use super::Place;

/// The file in the data directory in which times are reserved.
const FILE: &str = "snowflake";

/// Lives as long as a catalog.
struct SnowflakeSetup {
    file: Option<PathBuf>,
}

pub(super) fn set_up(catalog: &Catalog, place: &Place) {
    let file = if let Place::Directory(directory) = place { Some(directory.join(FILE)) } else { None };
    if let Some(Err(error)) = file.as_deref().map(ids::reserve_in) {
        tracing::warn!(%error, "could not read the time of the last Snowflake id, so new ones follow the clock");
    }
    choose_number(&catalog.state());
    catalog.observe(Arc::new(SnowflakeSetup { file }));
}

/// A server's number is the end of its id, or the next free one. So it rarely changes when others join or leave.
fn choose_number(state: &State) {
    let own = state.server().id;
    let servers: BTreeSet<_> = state.servers().map(|server| server.id).filter(|id| *id < own).collect();
    let mut taken = BTreeSet::new();
    let mut number = 0;
    for id in servers.into_iter().chain([own]) {
        let mut candidates =
            (0..SERVER_NUMBERS).map(|step| (id.0 as u64).wrapping_add(step) % SERVER_NUMBERS);
        number = candidates.find(|candidate| taken.insert(*candidate)).unwrap_or_default();
    }
    ids::set_server_number(number);
}

impl StateObserver for SnowflakeSetup {
    fn changed(&self, _old: &Arc<State>, new: &Arc<State>, _author: Option<&Principal>) {
        choose_number(new);
    }

    fn reloaded(&self, _old: &Arc<State>, new: &Arc<State>) {
        choose_number(new);
    }
}

impl Drop for SnowflakeSetup {
    fn drop(&mut self) {
        self.file.iter().for_each(|file| ids::stop_reserving_in(file));
    }
}
