//! Levels: which formats the servers of a cluster may use.
//!
//! Each program has a level, and so has the cluster. A server works beside those of the last release, and no older ones. What
//! the last release would not understand is only sent or stored once [`State::is_upgraded`] holds. Until then, servers can
//! return to that release.

use std::sync::Arc;

use photondb_base::IndexKind;
use photondb_storage::{Batch, Engine, Snapshot};

use crate::catalog::{Applied, Catalog};
use crate::codec::{FORMAT_VERSION_ACCESS, FORMAT_VERSION_ORDINARY_PARTITIONS, put_header};
use crate::command::{Command, Edit};
use crate::error::CatalogError;
use crate::load::header;
use crate::model::Table;
use crate::state::{ClusterMember, State};

/// The level of this version.
pub const LEVEL: u64 = 5;
/// The level of the last release, 0.1.5. A cluster with a lower one only admits servers of this version, so its first leader
/// raises the level at once.
pub const OLDEST_LEVEL: u64 = 4;

impl Catalog {
    /// Raises the level of the cluster to that of this version, if all servers run it or no others are admitted. Returns
    /// whether it was lower.
    pub fn raise_level(&self) -> Result<Applied<bool>, CatalogError> {
        Ok(self.edit().execute(Command::RaiseLevel)?.map(|old, new| old.level < new.level))
    }
}

impl State {
    /// Whether the cluster has the level of this version, so that no server of the last release can take part.
    pub fn is_upgraded(&self) -> bool {
        !self.is_member || self.level >= LEVEL
    }

    /// Whether a table has row rules. Most directories have a lower format, and then no table is loaded for this.
    pub fn has_rules(&self) -> bool {
        self.format_version >= FORMAT_VERSION_ACCESS && self.tables().any(|table| table.rules.is_some())
    }

    /// The tables that may have indexes in an outdated format, if `newer` raises the level. The leader
    /// opens them at once to build these again, because it would never use those that only followers search.
    pub(crate) fn tables_to_reindex<'a>(&self, newer: &'a Self) -> impl Iterator<Item = &'a Arc<Table>> {
        let is_raised = self.level < newer.level;
        let tables = is_raised.then(|| newer.tables()).into_iter().flatten();
        tables.filter(|table| table.indexes.values().any(|index| matches!(index.kind, IndexKind::Named(_))))
    }

    /// Fails unless all servers are known to run this version or a newer one.
    pub fn check_levels(&self) -> Result<(), CatalogError> {
        // A server that cannot be reached may be returning to the earlier version.
        let is_upgraded = |member: &&ClusterMember| {
            member.is_connected && self.server_by_id(member.id).is_some_and(|server| server.level >= LEVEL)
        };
        // A new leader may not know the members yet.
        let unknown = self.members.is_empty().then_some(&self.server.name);
        let waiting = self.members.iter().find(|member| !is_upgraded(member)).map(|member| &member.name);
        waiting.or(unknown).map_or(Ok(()), |name| Err(CatalogError::NotUpgraded(name.to_string())))
    }
}

pub(crate) fn raise(edit: &mut Edit) -> Result<(), CatalogError> {
    if !edit.state.is_upgraded() {
        if edit.state.level >= OLDEST_LEVEL {
            edit.state.check_levels()?;
        }
        edit.state.level = LEVEL;

        // Tables with ranges become partitions now, which need healing.
        edit.state.sharding.get_or_insert_default();
        edit.state.require_format(FORMAT_VERSION_ORDINARY_PARTITIONS);
    }
    Ok(())
}

/// Gives the data of a single server the level of this version, before a cluster is founded with it. With
/// `shards_automatically`, that is turned on, unless the data has the setting already. `name` is that of the founder.
pub fn store_first_settings(
    engine: &dyn Engine,
    name: &str,
    shards_automatically: bool,
) -> Result<(), CatalogError> {
    let Some(mut state) = header(engine.snapshot().as_ref())? else { return Ok(()) };
    state.level = LEVEL;
    if shards_automatically {
        state.sharding.get_or_insert_default();
        state.require_format(FORMAT_VERSION_ORDINARY_PARTITIONS);
    }

    let mut batch = Batch::new();
    put_header(&mut batch, &state);
    crate::server_record::rename(&mut batch, engine.snapshot().as_ref(), state.server.id, name)?;
    Ok(engine.wait_durable(engine.append(batch)?)?)
}

/// The level of the cluster. 0 for a new data directory.
pub fn stored_level(snapshot: &dyn Snapshot) -> Result<u64, CatalogError> {
    Ok(header(snapshot)?.map_or(0, |state| state.level))
}
