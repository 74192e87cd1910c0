//! Commands about tables.

use std::collections::BTreeMap;
use std::sync::Arc;

use photondb_base::{DatabaseId, IndexId, TableId};
use photondb_datum::{Datum, Text};
use photondb_storage::memory_trees::in_memory;
use photondb_table::PartitionBy;
use photondb_table::cold::FlushPolicy;
use photondb_table::{Durability, RollupRule};

use crate::catalog::{Applied, Catalog, CatalogEditor, new_uuid};
use crate::codec::{self, FORMAT_VERSION_LONG_KEYS};
use crate::cold;
use crate::command::{Command, Edit, TableChoice};
use crate::declarations::{self, Definition};
use crate::error::CatalogError;
use crate::expiry::{Expiry, TimeToLive};
use crate::graphql::{self, GraphqlSettings};
use crate::model::{ShardConfig, Table, WriteAcks};
use crate::names::{NameKind, check_name, check_sql_table_name};
use crate::placement::{Replicas, check_shards, place};
use crate::rules::{self, Rules};
use crate::staging::is_staged;
use crate::state::{SYSTEM_DATABASE, State};
use crate::sync::{self, SyncEdit, SyncSettings};
use crate::timers::{self, DUE, TimerRule, Timers, TimersEdit};
use crate::view::ViewDefinition;
use crate::{rollup, rollup_targets, users, views};

/// The options of `tableCreate`.
#[derive(Clone, Debug, PartialEq)]
pub struct TableOptions {
    /// The id of the table, if it is given. It must not be in use.
    pub id: Option<TableId>,
    /// Name of the primary key field.
    pub primary_key: Text,
    /// Whether primary keys may be longer than in RethinkDB.
    pub long_keys: bool,
    /// The durability of writes that do not specify one.
    pub durability: Durability,
    /// Number of shards.
    pub shards: usize,
    /// Replicas of each shard.
    pub replicas: Replicas,
    /// The servers of all shards. They are chosen by the two values above if this is missing.
    pub placement: Option<Vec<ShardConfig>>,
    /// Makes each shard a Raft group.
    pub partition: Option<PartitionBy>,
    /// Whether several shards or tags [imply](State::partition_for) the value above.
    pub implies_partition: bool,
    /// How many replicas must confirm a write.
    pub write_acks: WriteAcks,
    /// Arbitrary data that the user stores with the settings. Null if there is none.
    pub data: Datum,
    /// How documents expire, if they do.
    pub ttl: Option<TimeToLive>,
    /// When and where documents are flushed.
    pub cold: Option<FlushPolicy>,
    /// The tables with aggregates of this one.
    pub rollups: Vec<RollupRule>,
    /// The views whose source it is.
    pub views: Vec<ViewDefinition>,
    /// Which rows restricted users may read and write.
    pub rules: Option<Rules>,
    /// How GraphQL serves it, if it does.
    pub graphql: Option<GraphqlSettings>,
    /// What it declares about its documents.
    pub declarations: Definition,
    /// How others follow it.
    pub sync: SyncEdit,
}

impl Default for TableOptions {
    fn default() -> Self {
        Self {
            id: None,
            primary_key: Text::from("id"),
            long_keys: false,
            durability: Durability::Hard,
            shards: 1,
            replicas: Replicas::count(1),
            placement: None,
            partition: None,
            implies_partition: false,
            write_acks: WriteAcks::default(),
            data: Datum::Null,
            ttl: None,
            cold: None,
            rollups: Vec::new(),
            views: Vec::new(),
            rules: None,
            graphql: None,
            declarations: Definition::default(),
            sync: SyncEdit::default(),
        }
    }
}

/// Changes of a table's settings. `None` keeps the current value.
#[derive(Clone, Debug, Default)]
pub struct TableEdit {
    /// Its name.
    pub name: Option<Text>,
    /// Its database.
    pub database: Option<DatabaseId>,
    /// Whether to allow long primary keys from now on. That cannot be undone.
    pub allows_long_keys: bool,
    /// The durability of writes that do not specify one.
    pub durability: Option<Durability>,
    /// How many replicas must confirm a write.
    pub write_acks: Option<WriteAcks>,
    /// The servers with its documents.
    pub shards: Option<Vec<ShardConfig>>,
    /// Makes each shard a Raft group. The inner `None` returns the table to the root.
    pub partition: Option<Option<PartitionBy>>,
    /// Arbitrary data that the user stores with the settings.
    pub data: Option<Datum>,
    /// How documents expire. The inner `None` means never.
    pub ttl: Option<Option<TimeToLive>>,
    /// When a stored function is called for it.
    pub timers: TimersEdit,
    /// When and where documents are flushed. The inner `None` brings the cold ones back.
    pub cold: Option<Option<FlushPolicy>>,
    /// The tables with aggregates of this one.
    pub rollups: Option<Vec<RollupRule>>,
    /// The views whose source it is.
    pub views: Option<Vec<ViewDefinition>>,
    /// Which rows restricted users may read and write. The inner `None` closes the table to them.
    pub rules: Option<Option<Rules>>,
    /// How GraphQL serves it. The inner `None` hides it.
    pub graphql: Option<Option<GraphqlSettings>>,
    /// What it declares about its documents.
    pub declarations: Option<Definition>,
    /// The names that its columns once had.
    pub former_columns: Option<Vec<Text>>,
    /// How others follow it.
    pub sync: SyncEdit,
}

/// A table before and after a command.
#[derive(Clone, Debug)]
pub struct TableChange {
    /// `None` if the command created it.
    pub old: Option<Arc<Table>>,
    /// `None` if the command dropped it.
    pub new: Option<Arc<Table>>,
    /// The name of its database at that time.
    pub database_name: Text,
}

impl CatalogEditor<'_> {
    /// Executes `tableCreate`.
    pub fn create_table(
        &self,
        database: &str,
        name: &str,
        options: TableOptions,
    ) -> Result<Applied<TableChange>, CatalogError> {
        check_table_name(name, &options.declarations.declarations)?;
        if database == SYSTEM_DATABASE {
            return Err(CatalogError::SystemDatabase("create new tables in it"));
        }
        let id = options.id.unwrap_or_else(|| TableId(new_uuid(self.catalog.random.as_ref())));
        let expiry = IndexId(new_uuid(self.catalog.random.as_ref()));
        let rollups = self.rollup_ids(Some(&options.rollups));
        let (database, name, options) = (Text::from(database), Text::from(name), Box::new(options));
        let done = self.execute(Command::CreateTable { id, database, name, options, expiry, rollups })?;
        Ok(done.map(|old, new| TableChange::new(old, new, id)))
    }

    /// Executes `tableDrop`.
    pub fn drop_table(&self, database: &str, name: &str) -> Result<Applied<TableChange>, CatalogError> {
        if self.catalog.state().table(database, name).is_err() {
            check_name(NameKind::Table, name)?;
        }
        if database == SYSTEM_DATABASE {
            return Err(CatalogError::SystemDatabase("drop tables in it"));
        }
        self.drop_chosen_table(TableChoice::Name(Text::from(database), Text::from(name)))
    }

    /// The same for a table id.
    pub fn drop_table_by_id(&self, id: TableId) -> Result<Applied<TableChange>, CatalogError> {
        self.drop_chosen_table(TableChoice::Id(id))
    }

    fn drop_chosen_table(&self, choice: TableChoice) -> Result<Applied<TableChange>, CatalogError> {
        self.execute(Command::DropTable(choice.clone()))?
            .try_map(|old, new| Ok(TableChange::new(old, new, choice.find(old)?.id)))
    }

    /// Changes the settings of a table. New declarations are verified first, which may take as long as reading the table.
    pub fn configure_table(
        &self,
        id: TableId,
        edit: TableEdit,
    ) -> Result<Applied<TableChange>, CatalogError> {
        if let Some(name) = &edit.name
            && let Some(table) = self.catalog.state().table_by_id(id)
            && table.name != *name
        {
            let proposed = edit.declarations.as_ref().map(|definition| &definition.declarations);
            check_table_name(name, proposed.unwrap_or(table.declarations()))?;
        }
        self.check_edit(id, &edit)?;

        let expiry = IndexId(new_uuid(self.catalog.random.as_ref()));
        let rollups = self.rollup_ids(edit.rollups.as_deref());
        let definition = edit.declarations.clone();
        let sets_change_log = matches!(edit.sync.change_log, Some(Some(_)));
        let configure = |proposal| {
            self.execute(Command::ConfigureTable { id, edit: Box::new(edit), expiry, rollups, proposal })
        };
        let done = match definition {
            Some(definition) => self.with_proposal(id, definition, configure)?,
            None => configure(0)?,
        };

        // Until its groups know the log, they accept writes that pass it by. A fence makes them follow the catalog.
        if sets_change_log && done.new.is_partitioned(id) {
            drop(self.catalog.tables.freeze(&[id])?);
        }
        Ok(done.map(|old, new| TableChange::new(old, new, id)))
    }

    /// Fails if new declarations take a column from its readers, or if a document does not fit a new `ttl` or `due`.
    fn check_edit(&self, id: TableId, edit: &TableEdit) -> Result<(), CatalogError> {
        let state = self.catalog.state();
        let Some(table) = state.table_by_id(id) else { return Ok(()) };
        if let Some(definition) = &edit.declarations {
            crate::dependencies::columns::check(&state, table, &definition.declarations)?;
        }

        // Unlike an index, it cannot be tried out, because it deletes at once.
        if let Some(Some(ttl)) = &edit.ttl
            && table.expiry.as_ref().is_none_or(|former| former.ttl.field != ttl.field)
            && !table.has_foreign_documents()
            && let Some(reason) = self.catalog.tables.verify_times(id, "ttl", &ttl.field)?
        {
            return Err(self.unfit(table, "The `ttl` was not set.", &reason));
        }
        if let Some(Some(TimerRule::Due { field, .. })) = &edit.timers.rule
            && !matches!(&table.timers.rule, Some(TimerRule::Due { field: former, .. }) if former == field)
            && !table.has_foreign_documents()
            && let Some(reason) = self.catalog.tables.verify_times(id, DUE, field)?
        {
            return Err(self.unfit(table, "`due` was not set.", &reason));
        }
        Ok(())
    }

    fn rollup_ids(&self, rules: Option<&[RollupRule]>) -> Vec<IndexId> {
        let rules = rules.unwrap_or_default();
        rules.iter().map(|_| IndexId(new_uuid(self.catalog.random.as_ref()))).collect()
    }
}

impl Catalog {
    /// The servers for the shards of a new table, or of an existing one that is placed again.
    pub fn shards(
        &self,
        table: Option<&Table>,
        shards: usize,
        replicas: &Replicas,
    ) -> Result<Vec<ShardConfig>, CatalogError> {
        let state = self.state();
        let old = table.map(|table| state.placement(table));
        place(&state, &state.work_without(table), old.as_deref(), shards, replicas)
    }
}

/// ReQL has RethinkDB's rule. A table with the setting `sql` may have most of PostgreSQL's names.
fn check_table_name(name: &str, declarations: &photondb_table::Declarations) -> Result<(), CatalogError> {
    if declarations.sql.is_some() { check_sql_table_name(name) } else { check_name(NameKind::Table, name) }
}

impl TableChange {
    fn new(old: &State, new: &State, id: TableId) -> Self {
        let (before, after) = (old.table_by_id(id), new.table_by_id(id));
        let database_name = match (before, after) {
            (_, Some(table)) => new.database_name(table),
            (Some(table), None) => old.database_name(table),
            (None, None) => Text::default(),
        };
        Self { old: before.cloned(), new: after.cloned(), database_name }
    }
}

impl TableChoice {
    fn find(&self, state: &State) -> Result<Arc<Table>, CatalogError> {
        match self {
            Self::Id(id) => state.table_by_id(*id).cloned().ok_or(CatalogError::TableGone),
            Self::Name(database, name) => state.table(database, name).cloned(),
        }
    }
}

pub(crate) fn create(
    edit: &mut Edit,
    id: TableId,
    database: &str,
    name: Text,
    options: TableOptions,
    expiry: IndexId,
    rollups: &[IndexId],
) -> Result<(), CatalogError> {
    let parent = edit.state.database(database)?.clone();
    match edit.state.table_in(&parent, &name) {
        Ok(_) => return Err(exists(database, &name)),
        Err(CatalogError::NoTable { .. }) => {}
        Err(error) => return Err(error),
    }
    let is_chosen = options.placement.is_none();
    let shards = match options.placement {
        Some(placement) => placement,
        None => {
            let work = edit.state.work_without(None);
            let shards = place(&edit.state, &work, None, options.shards, &options.replicas)?;
            edit.state.work = Some(Arc::new(work)).filter(|_| !edit.state.others.is_empty());
            shards
        }
    };
    check_shards(&shards)?;
    if options.long_keys {
        edit.state.require_format(FORMAT_VERSION_LONG_KEYS);
    }
    let is_in_memory = options.declarations.declarations.is_in_memory();
    let mut new_tree = || if is_in_memory { in_memory(edit.new_tree()) } else { edit.new_tree() };
    // The index of expiry times is complete, because the table has no documents yet.
    let expiry = options.ttl.map(|ttl| Expiry { ttl, id: expiry, tree: new_tree(), ready: true });
    let mut table = Table {
        id,
        database: parent.id,
        name,
        primary_key: options.primary_key,
        long_keys: options.long_keys,
        tree: new_tree(),
        durability: options.durability,
        write_acks: options.write_acks,
        shards,
        indexes: BTreeMap::new(),
        partitioning: crate::Partitioning::default(),
        write_hook: None,
        expiry,
        timers: Timers::default(),
        rollups: Vec::new(),
        view: None,
        dependents: Vec::new(),
        rules: None,
        graphql: None,
        declared: None,
        file_indexes: Vec::new(),
        proposal: None,
        cold: None,
        is_tiered: false,
        sync: SyncSettings::default(),
        data: options.data,
    };
    crate::partitions::set(edit, &mut table, options.partition)?;
    declarations::set_initial(edit, &mut table, options.declarations)?;
    rules::set(edit, &mut table, options.rules, true)?;
    graphql::set(edit, &mut table, options.graphql)?;
    graphql::forget_hidden_sample(&mut table);
    cold::set_policy(edit, &mut table, options.cold)?;
    sync::set(edit, &mut table, options.sync)?;
    rollup::set(edit, &mut table, options.rollups, rollups)?;
    rollup_targets::bind(&edit.state, None, &mut table)?;

    if options.implies_partition {
        let by = edit.state.partition_for(&table, table.shards.len(), options.replicas.names_tags());
        crate::partitions::set(edit, &mut table, by)?;
    }
    if table.partitioning.by.is_some() {
        let shards = match is_chosen {
            true => edit.state.place_partitions(parent.id, None, options.shards, &options.replicas)?,
            false => table.shards.clone(),
        };
        crate::partitions::set_shards(edit, &mut table, shards)?;
    }
    store(edit, table);
    views::set(edit, id, options.views)
}

pub(crate) fn remove(edit: &mut Edit, choice: &TableChoice) -> Result<(), CatalogError> {
    let table = choice.find(&edit.state)?;
    views::detach(edit, &table)?;
    let table = choice.find(&edit.state)?;
    codec::delete_table(&mut edit.batch, &table);
    users::edit_grants(edit, |grants| grants.forget_table(table.id));
    edit.state.tables.remove(&table);
    edit.state.note_work(Some(&table), None);
    Ok(())
}

pub(crate) fn configure(
    edit: &mut Edit,
    id: TableId,
    changes: TableEdit,
    expiry: IndexId,
    rollups: &[IndexId],
    proposal: u64,
) -> Result<(), CatalogError> {
    let old = edit
        .state
        .table_by_id(id)
        .filter(|table| !is_staged(&table.name))
        .ok_or(CatalogError::TableGone)?
        .clone();
    let mut table = (*old).clone();
    table.name = changes.name.unwrap_or(table.name);
    table.database = changes.database.unwrap_or(table.database);
    table.durability = changes.durability.unwrap_or(table.durability);
    table.write_acks = changes.write_acks.unwrap_or(table.write_acks);
    table.data = changes.data.unwrap_or(table.data);
    if changes.allows_long_keys {
        edit.state.require_format(FORMAT_VERSION_LONG_KEYS);
        table.long_keys = true;
    }
    if let Some(ttl) = changes.ttl
        && old.expiry.as_ref().map(|expiry| &expiry.ttl) != ttl.as_ref()
    {
        if let Some(former) = &old.expiry {
            edit.batch.drop_tree(former.tree);
        }
        table.expiry =
            ttl.map(|ttl| Expiry { ttl, id: expiry, tree: edit.new_tree_beside(old.tree), ready: false });
    }
    timers::set(edit, &mut table, changes.timers)?;
    changes.cold.map_or(Ok(()), |policy| cold::set_policy(edit, &mut table, policy))?;
    sync::set(edit, &mut table, changes.sync)?;
    if let Some(rules) = changes.rollups {
        rollup::set(edit, &mut table, rules, rollups)?;
    }
    changes.graphql.map_or(Ok(()), |settings| graphql::set(edit, &mut table, settings))?;
    if let Some(rules) = changes.rules {
        rules::set(edit, &mut table, rules, false)?;
    }
    // A pause keeps the sample that the former rules have allowed, for the next ones to judge.
    if !table.is_paused() || old.rules.is_none() {
        graphql::forget_hidden_sample(&mut table);
    }
    if let Some(definition) = changes.declarations {
        declarations::confirm(edit, &mut table, definition, proposal)?;
    }
    if let Some(names) = &changes.former_columns {
        table.set_former_columns(names);
    }
    changes.partition.map_or(Ok(()), |by| crate::partitions::set(edit, &mut table, by))?;
    if changes.shards.is_some() || table.partitioning.by != old.partitioning.by {
        let shards = changes.shards.unwrap_or_else(|| old.for_each_shard(&old.shards));
        crate::partitions::set_shards(edit, &mut table, shards)?;
    }
    let parent = edit.state.database_by_id(table.database).ok_or(CatalogError::DatabaseGone)?.clone();
    match edit.state.table_in(&parent, &table.name) {
        Ok(other) if other.id != id => {
            let full_name = |table: &Table| format!("{}.{}", edit.state.database_name(table), table.name);
            return Err(CatalogError::TableRename { old: full_name(&old), new: full_name(&table) });
        }
        Ok(_) | Err(CatalogError::NoTable { .. }) => {}
        Err(error) => return Err(error),
    }
    rollup_targets::bind(&edit.state, Some(&old), &mut table)?;
    if table.database != old.database {
        users::edit_grants(edit, |grants| grants.move_table(id, old.database, table.database));
    }
    store(edit, table);
    changes.views.map_or(Ok(()), |views| views::set(edit, id, views))
}

pub(crate) fn store(edit: &mut Edit, mut table: Table) {
    table.partitioning.note_change(&edit.state);
    codec::put_table(&mut edit.batch, &table);
    if edit.state.work.is_some() {
        let old = edit.state.table_by_id(table.id).cloned();
        edit.state.note_work(old.as_deref(), Some(&table));
    }
    edit.state.tables.put(Arc::new(table));
}

pub(crate) fn exists(database: &str, table: &str) -> CatalogError {
    CatalogError::TableExists { database: database.to_owned(), table: table.to_owned() }
}
