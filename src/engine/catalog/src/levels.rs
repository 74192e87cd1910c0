//! Levels: which formats the servers of a cluster may use.
//!
//! Each program has a level, and so has the cluster. A feature is only used when the cluster has its level. Until that is
//! raised, servers can return to the earlier version.

use std::sync::Arc;

use photondb_base::IndexKind;
use photondb_storage::{Batch, Engine, Snapshot};

use crate::catalog::{Applied, Catalog};
use crate::codec::{
    FORMAT_VERSION_ACCESS, FORMAT_VERSION_COLD_TIER, FORMAT_VERSION_DECLARATIONS, FORMAT_VERSION_DEFERRALS,
    FORMAT_VERSION_LONG_KEYS, FORMAT_VERSION_ORDINARY_PARTITIONS, FORMAT_VERSION_PLUGINS,
    FORMAT_VERSION_RESHAPINGS, FORMAT_VERSION_ROUTINES, FORMAT_VERSION_SYNC, put_header,
};
use crate::command::{Command, Edit};
use crate::error::CatalogError;
use crate::load::header;
use crate::model::Table;
use crate::state::{ClusterMember, State};

/// The level of this version.
pub const LEVEL: u64 = LEVEL_PARALLEL_COMMITS;
/// The level since which servers follow shard maps.
pub(crate) const LEVEL_SHARD_MAPS: u64 = 1;
/// The level since which servers know version 2 of text indexes, and their conversion.
const LEVEL_INDEX_CONVERSIONS: u64 = 2;
/// The level since which servers know version 2 of rollups.
pub(crate) const LEVEL_ROLLUP_SETUPS: u64 = 2;
/// The level since which servers know views.
pub(crate) const LEVEL_VIEWS: u64 = 2;
/// The level since which servers know roles, API keys, tokens and row rules.
const LEVEL_ACCESS: u64 = 2;
/// The level since which servers know long keys.
const LEVEL_LONG_KEYS: u64 = 2;
/// The level since which servers know declarations.
const LEVEL_DECLARATIONS: u64 = 2;
/// The level since which servers know storages and cold stubs.
const LEVEL_COLD_TIER: u64 = 2;
/// The level since which servers know the calls of procedures.
const LEVEL_PROCEDURES: u64 = 2;
/// The level since which servers run plugins.
const LEVEL_PLUGINS: u64 = 2;
/// The level since which servers know the scopes and audience lists of providers, and the encryption of storages.
const LEVEL_SERVICE_OPTIONS: u64 = 3;
/// The level since which servers end the connections of a user on request.
const LEVEL_DISCONNECTIONS: u64 = 3;
/// The level since which servers know leftovers, reshaped stubs, and decimals of more than 38 digits.
const LEVEL_RESHAPINGS: u64 = 3;
/// The level since which servers run several Raft groups.
const LEVEL_PARTITIONS: u64 = 3;
/// The level since which servers know volatile streams.
const LEVEL_VOLATILE_STREAMS: u64 = 3;
/// The level since which servers know rollups that continue earlier results.
const LEVEL_RESUMED_ROLLUPS: u64 = 3;
/// The level since which servers know the setting `graphql`.
const LEVEL_GRAPHQL: u64 = 3;

/// The level since which servers know deferred foreign keys, and the kinds of databases.
const LEVEL_SQL_OBJECTS: u64 = 3;
/// The level since which servers know the streams and spread collections of Redis.
const LEVEL_SPREAD_COLLECTIONS: u64 = 3;
/// The level since which servers know pushes, change logs, merge rules and the mutations of replicas.
const LEVEL_SYNC: u64 = 3;
/// The level since which a new leader waits for the catalog leases of the previous one.
const LEVEL_CATALOG_LEASES: u64 = 3;

/// The level since which a group holds several prepared commits, and groups prepare in parallel.
const LEVEL_PARALLEL_COMMITS: u64 = 4;
/// The level since which servers know templates of mails, invitations, login links and numbered refresh tokens.
const LEVEL_EXTENDED_ACCOUNTS: u64 = 4;
/// The level since which servers keep some trees off their disks.
const LEVEL_MEMORY_STREAMS: u64 = 4;
/// The level since which servers accept calls in binary envelopes.
pub const LEVEL_ENVELOPES: u64 = 4;
/// The level since which servers know writes with conditions, and inserts that ignore conflicts.
const LEVEL_CONDITIONAL_WRITES: u64 = 4;
/// The level since which servers keep the former names of columns.
const LEVEL_FORMER_COLUMNS: u64 = 4;
/// The level since which servers know the built-in functions of ReQL.
const LEVEL_BUILTINS: u64 = 4;
/// The level since which row rules can follow references.
const LEVEL_RULE_REFERENCES: u64 = 4;
/// The level since which partitioned tables have change logs, any unique index, definitions within transactions, feeds that
/// follow moves, increments and automatic placement.
const LEVEL_ORDINARY_PARTITIONS: u64 = 4;
/// The level since which servers know stored functions, triggers and generated columns.
const LEVEL_ROUTINES: u64 = 4;

impl Edit {
    /// Prepares the metadata for a stored function or a trigger. An earlier version would write without firing it.
    pub(crate) fn require_routines_level(&mut self) -> Result<(), CatalogError> {
        self.state.require_level(LEVEL_ROUTINES, "Stored functions, triggers and generated columns")?;
        self.state.require_format(FORMAT_VERSION_ROUTINES);
        Ok(())
    }

    /// Prepares the metadata for a feature of partitions that an earlier version would not enforce.
    pub(crate) fn require_ordinary_partitions_level(
        &mut self,
        feature: &'static str,
    ) -> Result<(), CatalogError> {
        self.state.require_level(LEVEL_ORDINARY_PARTITIONS, feature)?;
        self.state.require_format(FORMAT_VERSION_ORDINARY_PARTITIONS);
        Ok(())
    }

    /// Prepares the metadata for a change log or merge rules, which an earlier version would ignore.
    pub(crate) fn require_sync_level(&mut self) -> Result<(), CatalogError> {
        self.state.check_sync_level()?;
        self.state.require_format(FORMAT_VERSION_SYNC);
        Ok(())
    }

    /// Prepares the metadata for a deferrable foreign key, which an earlier version could not read.
    pub(crate) fn require_deferrals_level(&mut self) -> Result<(), CatalogError> {
        self.state.require_level(LEVEL_SQL_OBJECTS, "Deferrable foreign keys")?;
        self.state.require_format(FORMAT_VERSION_DEFERRALS);
        Ok(())
    }

    /// Prepares the metadata for roles, keys or rules. A server of an earlier version would ignore them, so this fails
    /// until the upgrade of a cluster is finished. `feature` is a plural for the message, such as `Roles`.
    pub(crate) fn require_access_level(&mut self, feature: &'static str) -> Result<(), CatalogError> {
        self.state.require_level(LEVEL_ACCESS, feature)?;
        self.state.require_format(FORMAT_VERSION_ACCESS);
        Ok(())
    }

    /// The same for rules with `references`, which an earlier version could not read.
    pub(crate) fn require_rule_references_level(&mut self) -> Result<(), CatalogError> {
        self.state.require_level(LEVEL_RULE_REFERENCES, "Rules with `references`")?;
        self.state.require_format(crate::codec::FORMAT_VERSION_RULE_REFERENCES);
        Ok(())
    }

    /// The same for a table with long keys, whose documents an earlier version could not address.
    pub(crate) fn require_long_keys_level(&mut self) -> Result<(), CatalogError> {
        self.state.require_level(LEVEL_LONG_KEYS, "Long keys")?;
        self.state.require_format(FORMAT_VERSION_LONG_KEYS);
        Ok(())
    }

    /// The same for the setting `graphql`, which an earlier version would drop.
    pub(crate) fn require_graphql_level(&mut self) -> Result<(), CatalogError> {
        self.state.require_level(LEVEL_GRAPHQL, "Tables with `graphql`")?;
        self.state.require_format(crate::codec::FORMAT_VERSION_GRAPHQL);
        Ok(())
    }

    /// The same for plugins, which an earlier version could not run.
    pub(crate) fn require_plugins_level(&mut self) -> Result<(), CatalogError> {
        self.state.require_level(LEVEL_PLUGINS, "Plugins")?;
        self.state.require_format(FORMAT_VERSION_PLUGINS);
        Ok(())
    }

    /// The same for storages and flush policies. An earlier version could not read cold documents.
    pub(crate) fn require_cold_tier_level(&mut self) -> Result<(), CatalogError> {
        self.state.require_level(LEVEL_COLD_TIER, "Storages and flush policies")?;
        self.state.require_format(FORMAT_VERSION_COLD_TIER);
        Ok(())
    }

    /// The same for leftovers, reshaped stubs and wide decimals, which an earlier version could not read.
    pub(crate) fn require_reshaping_level(&mut self, feature: &'static str) -> Result<(), CatalogError> {
        self.state.require_level(LEVEL_RESHAPINGS, feature)?;
        self.state.require_format(FORMAT_VERSION_RESHAPINGS);
        Ok(())
    }

    /// The same for partitioned tables, which an earlier version would take for empty.
    pub(crate) fn require_partitions_level(&mut self) -> Result<(), CatalogError> {
        self.state.require_level(LEVEL_PARTITIONS, "Partitioned tables")?;
        self.state.require_format(crate::codec::FORMAT_VERSION_PARTITIONS);
        Ok(())
    }

    /// The same for declarations, which an earlier version would not enforce.
    pub(crate) fn require_declarations_level(&mut self) -> Result<(), CatalogError> {
        self.state.require_level(LEVEL_DECLARATIONS, "Declarations")?;
        self.state.require_format(FORMAT_VERSION_DECLARATIONS);
        Ok(())
    }
}

impl Catalog {
    /// Raises the level of the cluster to that of this version, if all servers run it. Returns whether it was lower.
    pub fn raise_level(&self) -> Result<Applied<bool>, CatalogError> {
        Ok(self.edit().execute(Command::RaiseLevel)?.map(|old, new| old.level < new.level))
    }
}

impl State {
    /// Whether the cluster has the level of this version. A feature asks for its own level instead, or it would be lost
    /// during the next upgrade.
    pub fn is_upgraded(&self) -> bool {
        self.level >= LEVEL
    }

    /// Fails until every server that may become the leader can run procedures.
    pub fn check_procedures_level(&self) -> Result<(), CatalogError> {
        self.require_level(LEVEL_PROCEDURES, "The clients of this protocol")
    }

    /// Fails until all servers know change logs and the replicas of applications.
    pub fn check_sync_level(&self) -> Result<(), CatalogError> {
        self.require_level(LEVEL_SYNC, "Change logs and replicas in applications")
    }

    /// Whether providers and storages may have the options that servers of level 2 cannot read.
    pub fn allows_service_options(&self) -> bool {
        !self.is_member || self.level >= LEVEL_SERVICE_OPTIONS
    }

    /// Whether accounts may store what servers of level 3 cannot read.
    pub fn allows_extended_accounts(&self) -> bool {
        !self.is_member || self.level >= LEVEL_EXTENDED_ACCOUNTS
    }

    /// Whether all servers know the schemas, enums and sequences of SQL.
    pub fn allows_sql_objects(&self) -> bool {
        !self.is_member || self.level >= LEVEL_SQL_OBJECTS
    }

    /// Whether all servers know the streams and spread collections of Redis.
    pub fn allows_spread_collections(&self) -> bool {
        !self.is_member || self.level >= LEVEL_SPREAD_COLLECTIONS
    }

    /// Whether every server that may become the leader respects catalog leases.
    pub fn allows_catalog_leases(&self) -> bool {
        !self.is_member || self.level >= LEVEL_CATALOG_LEASES
    }

    /// Whether all servers accept calls in binary envelopes.
    pub fn allows_envelopes(&self) -> bool {
        !self.is_member || self.level >= LEVEL_ENVELOPES
    }

    /// Whether all servers can read writes with conditions, and inserts that ignore conflicts.
    pub fn allows_conditional_writes(&self) -> bool {
        !self.is_member || self.level >= LEVEL_CONDITIONAL_WRITES
    }

    /// Fails while a server of an earlier version would take a built-in function for a script.
    pub fn check_builtins_level(&self) -> Result<(), CatalogError> {
        self.require_level(LEVEL_BUILTINS, "Built-in functions")
    }

    /// Whether all servers keep the former names of columns.
    pub(crate) fn allows_former_columns(&self) -> bool {
        !self.is_member || self.level >= LEVEL_FORMER_COLUMNS
    }

    /// Whether all servers know the features of partitions that came with cluster level 4.
    pub fn allows_ordinary_partitions(&self) -> bool {
        !self.is_member || self.level >= LEVEL_ORDINARY_PARTITIONS
    }

    /// Whether columns may be changed in place.
    pub fn allows_reshaping(&self) -> bool {
        !self.is_member || self.level >= LEVEL_RESHAPINGS
    }

    /// Fails while a server of an earlier version might keep the connections of a disconnected user.
    pub(crate) fn check_disconnections_level(&self) -> Result<(), CatalogError> {
        self.require_level(LEVEL_DISCONNECTIONS, "Disconnections of users")
    }

    /// Fails while a server of an earlier version might have to read the type of a volatile stream.
    pub(crate) fn check_volatile_streams_level(&self) -> Result<(), CatalogError> {
        self.require_level(LEVEL_VOLATILE_STREAMS, "Volatile streams")
    }

    /// Fails while a server of an earlier version might store the rows of a stream in memory.
    pub(crate) fn check_memory_streams_level(&self) -> Result<(), CatalogError> {
        self.require_level(LEVEL_MEMORY_STREAMS, "Streams in memory")
    }

    /// Fails while a server of an earlier version might have to read the setup of a resumed rollup.
    pub(crate) fn check_resumed_rollups_level(&self) -> Result<(), CatalogError> {
        self.require_level(LEVEL_RESUMED_ROLLUPS, "Resumed rollups")
    }

    fn require_level(&self, level: u64, feature: &'static str) -> Result<(), CatalogError> {
        if self.is_member && self.level < level { Err(CatalogError::NeedsUpgrade(feature)) } else { Ok(()) }
    }

    /// Whether a table has row rules. Most directories have a lower format, and then no table is loaded for this.
    pub fn has_rules(&self) -> bool {
        self.format_version >= FORMAT_VERSION_ACCESS && self.tables().any(|table| table.rules.is_some())
    }

    /// Whether indexes must keep the entries that servers of the earlier version can use.
    pub(crate) fn keeps_previous_indexes(&self) -> bool {
        self.is_member && self.level < LEVEL_INDEX_CONVERSIONS
    }

    /// The tables whose indexes may need a conversion, if `newer` ends an upgrade. The leader opens them at once, because it
    /// would never use those that only followers search.
    pub(crate) fn tables_to_convert<'a>(&self, newer: &'a Self) -> impl Iterator<Item = &'a Arc<Table>> {
        let has_ended = self.keeps_previous_indexes() && !newer.keeps_previous_indexes();
        let tables = has_ended.then(|| newer.tables()).into_iter().flatten();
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
        edit.state.check_levels()?;
        edit.state.level = LEVEL;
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

/// Whether all servers know groups with several prepared commits, and the barriers of readers.
pub fn has_parallel_commits(snapshot: &dyn Snapshot) -> bool {
    stored_level(snapshot).is_ok_and(|level| level >= LEVEL_PARALLEL_COMMITS)
}
