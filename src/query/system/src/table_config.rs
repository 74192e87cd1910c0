//! `table_config`: settings of tables.

use std::sync::Arc;

use photondb_base::{Clock, DatabaseId, IdentifierFormat, SystemClock, TableId};
use photondb_catalog::{
    Database, Definition, FORMER_COLUMNS, NEXT_IDENTITIES, Permission, Scope, ShardConfig, State, SyncEdit,
    Table, TableEdit, TableOptions, TimeToLive, TimersEdit, ViewRule, WriteAcks,
};
use photondb_datum::{Datum, Text};
use photondb_exec::{DeclarationTarget, SystemWrite};
use photondb_reql::ReqlError;
use photondb_table::PartitionBy;
use photondb_table::cold::FlushPolicy;
use photondb_table::{Declarations, Durability, MergeRules, Retention, RollupRule};

use super::fields::{self, Fields, within, wrong_format};
use super::shards::ServerNames;
use super::table_columns::{ColumnChange, DROPPED_COLUMNS, RENAMED_COLUMNS};
use super::table_files::check_files_stay;
use super::table_graphql::define_graphql;
use super::table_identities::NextIdentities;
use super::table_permissions::{check_move, check_rollups, require};
use super::table_rules::{define_rules, stored_rules};
use super::table_timers::timer_changes;
use super::table_views::{Source, define_views};
use super::{Sources, SystemTable, refused};

/// The table `table_config`.
pub struct TableConfig(pub Arc<Sources>);

/// The contents of a row that is being written. Fields that are optional in new rows may be
/// missing.
struct Row {
    name: Text,
    database: Arc<Database>,
    primary_key: Option<Text>,
    long_keys: bool,
    shards: Option<Vec<ShardConfig>>,
    partition: Option<PartitionBy>,
    write_acks: Option<WriteAcks>,
    durability: Option<Durability>,
    data: Datum,
    ttl: Option<TimeToLive>,
    cold: Option<FlushPolicy>,
    rollups: Vec<RollupRule>,
    views: Vec<ViewRule>,
    rules: Datum,
    /// Only the changed settings.
    sync: SyncEdit,
    /// The same.
    timers: TimersEdit,
}

impl SystemTable for TableConfig {
    fn name(&self) -> &'static str {
        "table_config"
    }

    fn returns_updates_as_written(&self) -> bool {
        true
    }

    fn rows(&self, format: IdentifierFormat) -> Result<Vec<Datum>, ReqlError> {
        let state = self.0.catalog.state();
        Ok(state.tables().map(|table| state.describe_table(table, format)).collect())
    }

    fn row(&self, key: &Datum, format: IdentifierFormat) -> Result<Datum, ReqlError> {
        let state = self.0.catalog.state();
        let table = key.as_str().and_then(TableId::parse).and_then(|id| state.table_by_id(id));
        Ok(table.map_or(Datum::Null, |table| state.describe_table(table, format)))
    }

    fn write(&self, write: &SystemWrite<'_>) -> Result<(), ReqlError> {
        let state = self.0.catalog.state();
        let id = write.key.as_str().and_then(TableId::parse);
        match (id.and_then(|id| state.table_by_id(id)), write.new.is_null()) {
            (None, true) => Ok(()),
            (Some(table), true) => {
                require(&state, write, Permission::Config, Scope::Table(table.database, table.id))?;
                self.0
                    .wait_until_durable(self.0.catalog.edit_as(write.principal).drop_table_by_id(table.id))
                    .map(drop)
            }
            (Some(table), false) => self.edit(&state, table, write),
            (None, false) => {
                let Some(id) = id.filter(|_| write.key_is_generated) else {
                    return Err(ReqlError::op_failed(
                        "There is no existing table with the given ID. To create a new table by inserting into \
                         `rethinkdb.table_config`, you must let the database generate the primary key \
                         automatically.",
                    ));
                };
                self.create(&state, id, write)
            }
        }
    }
}

impl TableConfig {
    fn create(&self, state: &State, id: TableId, write: &SystemWrite<'_>) -> Result<(), ReqlError> {
        let row = Row::parse(write, state, None).map_err(wrong_format(self.name()))?;
        require(state, write, Permission::Config, Scope::Database(row.database.id))?;
        check_rollups(&self.0, state, write, row.database.id, None, &row.rollups)?;
        let defaults = TableOptions::default();
        let source = Source { id, name: &row.name, database: &row.database };
        let views = define_views(&self.0, state, write, &source, row.views)?;
        let primary_key = row.primary_key.unwrap_or(defaults.primary_key);
        let rules = define_rules(state, write, None, &row.database, &primary_key, &row.rules)?;
        let declarations = self.declare(state, write, (id, row.database.id), &row.name, &primary_key)?;
        let shards = match row.shards {
            Some(shards) => shards,
            None => self.0.catalog.shards(None, defaults.shards, &defaults.replicas).map_err(|error| {
                let error = refused(&error);
                let message = &error.message;
                let message =
                    format!("Unable to automatically generate configuration for new table: {message}");
                ReqlError { message, ..error }
            })?,
        };
        let options = TableOptions {
            id: Some(id),
            primary_key,
            long_keys: row.long_keys,
            durability: row.durability.unwrap_or(defaults.durability),
            shards: defaults.shards,
            replicas: defaults.replicas,
            placement: Some(shards),
            partition: row.partition,
            implies_partition: write.new.get("partition").is_none(),
            write_acks: row.write_acks.unwrap_or_default(),
            data: row.data,
            ttl: row.ttl,
            cold: row.cold,
            rollups: row.rollups,
            views,
            rules,
            graphql: define_graphql(&self.0, state, write, None, &row.database)?,
            declarations: declarations.unwrap_or_default(),
            sync: row.sync,
        };
        self.0
            .wait_until_durable(self.0.catalog.edit_as(write.principal).create_table(
                &row.database.name,
                &row.name,
                options,
            ))
            .map(drop)
    }

    fn edit(&self, state: &State, table: &Arc<Table>, write: &SystemWrite<'_>) -> Result<(), ReqlError> {
        require(state, write, Permission::Config, Scope::Table(table.database, table.id))?;
        let row = Row::parse(write, state, Some(table)).map_err(wrong_format(self.name()))?;
        if row.database.id != table.database {
            check_move(state, write, table, row.database.id)?;
        }
        if row.primary_key.is_some_and(|primary_key| primary_key != table.primary_key) {
            return Err(ReqlError::op_failed("It's illegal to change a table's primary key"));
        }
        if table.long_keys && !row.long_keys {
            return Err(ReqlError::op_failed(
                "`long_keys` can't be turned off, because documents may have such keys.",
            ));
        }
        let ttl = table.expiry.as_ref().map(|expiry| &expiry.ttl);
        if row.ttl.is_some() && row.ttl.as_ref() != ttl {
            for permission in [Permission::Write, Permission::Delete] {
                require(state, write, permission, Scope::Table(table.database, table.id))?;
            }
        }
        let has_rollups = row.rollups.iter().eq(table.rollups.iter().map(|rollup| &rollup.rule));
        check_rollups(&self.0, state, write, row.database.id, Some(table), &row.rollups)?;
        let has_views = row.views.iter().eq(table.views().map(|view| &view.rule));
        let source = Source { id: table.id, name: &row.name, database: &row.database };
        let views =
            (!has_views).then(|| define_views(&self.0, state, write, &source, row.views)).transpose()?;
        let rules = define_rules(state, write, Some(table), &row.database, &table.primary_key, &row.rules)?;
        let graphql = define_graphql(&self.0, state, write, Some(table), &row.database)?;
        let mut declarations =
            self.declare(state, write, (table.id, table.database), &row.name, &table.primary_key)?;
        let former_columns = fields::names(write.new.get(FORMER_COLUMNS)).map_err(within(FORMER_COLUMNS))?;
        let column_change = ColumnChange::parse(state, write, table)?;
        if let Some(given) = &declarations {
            check_files_stay(&self.0, state, table, &given.declarations, column_change.as_ref())?;
        }
        NextIdentities::parse(state, write, table)?.set(&self.0, table)?;
        if let Some(change) = column_change {
            change.run(&self.0, state, write, table, declarations.take())?;
        }
        // Unchanged settings are left out, so that concurrent changes of them are not lost.
        let edit = TableEdit {
            name: (row.name != table.name).then_some(row.name),
            database: (row.database.id != table.database).then_some(row.database.id),
            allows_long_keys: row.long_keys && !table.long_keys,
            durability: row.durability.filter(|durability| *durability != table.durability),
            write_acks: row.write_acks.filter(|acks| *acks != table.write_acks),
            shards: row
                .shards
                .filter(|shards| !ShardConfig::have_same_servers(shards, &state.listed_shards(table))),
            partition: (row.partition != table.partitioning.by).then_some(row.partition),
            data: (row.data != table.data).then_some(row.data),
            ttl: (row.ttl.as_ref() != ttl).then_some(row.ttl),
            cold: (row.cold != table.cold).then_some(row.cold),
            rollups: (!has_rollups).then_some(row.rollups),
            views,
            rules: (rules.as_ref() != stored_rules(table)).then_some(rules),
            graphql: (graphql.as_ref() != table.graphql.as_deref()).then_some(graphql),
            declarations,
            former_columns,
            sync: row.sync,
            timers: row.timers,
        };
        self.0
            .wait_until_durable(self.0.catalog.edit_as(write.principal).configure_table(table.id, edit))
            .map(drop)
    }

    /// The declarations in a row, if they change.
    fn declare(
        &self,
        state: &State,
        write: &SystemWrite<'_>,
        (id, database): (TableId, DatabaseId),
        name: &Text,
        primary_key: &Text,
    ) -> Result<Option<Definition>, ReqlError> {
        let target = DeclarationTarget { state, principal: write.principal, id, database, name, primary_key };
        target.define(write.new, SystemClock::default().now_seconds())
    }
}

impl Row {
    fn parse(write: &SystemWrite<'_>, state: &State, table: Option<&Table>) -> Result<Self, ReqlError> {
        let is_new = table.is_none();
        let format = write.identifiers;
        let mut fields = Fields::of(write.new)?;
        let has_sql_notes =
            write.new.get("sql").is_some() || table.is_some_and(|table| table.declarations().sql.is_some());
        let name = match fields.require("name")? {
            // A table of SQL can have other names, which the catalog checks.
            Datum::String(name) if has_sql_notes => name,
            name => fields::name(&name, "table name").map_err(within("name"))?,
        };
        let database = fields::database(&fields.require("db")?, state, format)?;
        fields.require("id")?;
        check_indexes(&mut fields, table)?;
        let primary_key = fields.require_unless(is_new, "primary_key")?;
        let primary_key =
            primary_key.map(|datum| fields::text(&datum)).transpose().map_err(within("primary_key"))?;
        let shards = fields.require_unless(is_new, "shards")?;
        let servers = ServerNames::new(state, table, format);
        let shards = shards.map(|datum| servers.shards(&datum)).transpose()?;
        let partition = match fields.take("partition") {
            Some(setting) => {
                PartitionBy::parse(&setting).map_err(|error| ReqlError::op_failed(error.message))?
            }
            None => implied_by_shards(state, table, shards.as_deref()),
        };
        let write_acks = fields.require_unless(is_new, "write_acks")?;
        let write_acks = write_acks
            .map(|acks| {
                fields::one_of(&acks, [("single", WriteAcks::Single), ("majority", WriteAcks::Majority)])
            })
            .transpose()
            .map_err(within("write_acks"))?;
        let durability = fields.require_unless(is_new, "durability")?;
        let durability = durability
            .map(|durability| {
                fields::one_of(&durability, [("soft", Durability::Soft), ("hard", Durability::Hard)])
            })
            .transpose()
            .map_err(within("durability"))?;
        check_flush_interval(fields.take("flush_interval")).map_err(within("flush_interval"))?;
        check_write_hook(&mut fields, write, table)?;
        let long_keys = long_keys(fields.take("long_keys")).map_err(within("long_keys"))?;
        let data = fields.take("data").unwrap_or(Datum::Null);
        let ttl = TimeToLive::parse(&fields.take("ttl").unwrap_or(Datum::Null))
            .map_err(|error| ReqlError::op_failed(error.to_string()))?;
        let cold = FlushPolicy::parse(&fields.take("cold").unwrap_or(Datum::Null))
            .map_err(|error| ReqlError::op_failed(error.0))?;
        let rollups = RollupRule::parse_all(&fields.take("rollups").unwrap_or(Datum::Null))
            .map_err(|error| ReqlError::op_failed(error.to_string()))?;
        let views = ViewRule::parse_all(&fields.take("views").unwrap_or(Datum::Null))
            .map_err(|error| ReqlError::op_failed(error.to_string()))?;
        fields.take("graphql");
        let rules = fields.take("rules").unwrap_or(Datum::Null);
        let sync = sync_changes(&mut fields, table)?;
        let timers = timer_changes(&mut fields, table)?;
        Declarations::SETTINGS.into_iter().for_each(|setting| drop(fields.take(setting)));
        if !is_new {
            for field in [NEXT_IDENTITIES, FORMER_COLUMNS, RENAMED_COLUMNS, DROPPED_COLUMNS] {
                fields.take(field);
            }
        }
        fields.finish()?;
        Ok(Self {
            name,
            database,
            primary_key,
            long_keys,
            shards,
            partition,
            write_acks,
            durability,
            data,
            ttl,
            cold,
            rollups,
            views,
            rules,
            sync,
            timers,
        })
    }
}

fn sync_changes(fields: &mut Fields<'_>, table: Option<&Table>) -> Result<SyncEdit, ReqlError> {
    let current = table.map(|table| table.sync.clone()).unwrap_or_default();
    let retention = Retention::parse(&fields.take("change_log").unwrap_or(Datum::Null))
        .map_err(|error| ReqlError::op_failed(error.message))?;
    let merge = MergeRules::parse(&fields.take("merge").unwrap_or(Datum::Null))
        .map_err(|error| ReqlError::op_failed(error.message))?;
    Ok(SyncEdit {
        change_log: (retention != current.retention()).then_some(retention),
        merge: (merge != current.merge).then_some(merge),
        replica_key: None,
    })
}

fn long_keys(specified: Option<Datum>) -> Result<bool, ReqlError> {
    match specified {
        None => Ok(false),
        Some(Datum::Bool(long_keys)) => Ok(long_keys),
        Some(other) => Err(ReqlError::op_failed(format!("Expected a boolean; got {}", other.print()))),
    }
}

/// Checks that the row does not change the indexes, which only index terms can change.
fn check_indexes(fields: &mut Fields<'_>, table: Option<&Table>) -> Result<(), ReqlError> {
    let Some(specified) = fields.require_unless(table.is_none(), "indexes")? else { return Ok(()) };
    let Datum::Array(specified) = &specified else {
        return Err(within("indexes")(ReqlError::op_failed(format!(
            "Expected an array, got {}",
            specified.print()
        ))));
    };
    let mut names = specified
        .iter()
        .map(|name| fields::text(&name))
        .collect::<Result<Vec<_>, _>>()
        .map_err(within("indexes"))?;
    names.sort();
    let same = match table {
        Some(table) => names.iter().eq(table.indexes.keys()),
        None => names.is_empty(),
    };
    match (same, table.is_some()) {
        (true, _) => Ok(()),
        (false, true) => Err(ReqlError::op_failed(
            "The `indexes` field is read-only and can't be used to create or drop indexes.",
        )),
        (false, false) => {
            Err(ReqlError::op_failed("The `indexes` field is read-only and can't be used to create indexes."))
        }
    }
}

/// Checks that the row does not change the write hook, which only `setWriteHook` can change.
fn check_write_hook(
    fields: &mut Fields<'_>,
    write: &SystemWrite<'_>,
    table: Option<&Table>,
) -> Result<(), ReqlError> {
    let Some(specified) = fields.require_unless(table.is_none(), "write_hook")? else { return Ok(()) };
    if specified == write.old.get("write_hook").unwrap_or(Datum::Null) {
        return Ok(());
    }
    Err(ReqlError::op_failed(
        "The `write_hook` field is read-only and can't be used to create or drop a write hook function.",
    ))
}

/// Checks the field with the flush interval of soft writes, which exists in versions after
/// RethinkDB 2.4. This server writes them to the log immediately, so only the default value is
/// valid, and it is not stored.
fn check_flush_interval(specified: Option<Datum>) -> Result<(), ReqlError> {
    match specified {
        None => Ok(()),
        Some(Datum::String(word)) if matches!(word.as_str(), "default" | "never") => Ok(()),
        Some(Datum::Number(seconds)) if !seconds.is_sign_negative() => Ok(()),
        Some(other @ Datum::Number(_)) => {
            Err(ReqlError::op_failed(format!("Expected non-negative number, got: {}", other.print())))
        }
        Some(other) => Err(ReqlError::op_failed(format!(
            "Expected \"default\", \"never\", or a non-negative number, got: {}",
            other.print()
        ))),
    }
}

/// The setting `partition` of an existing table whose row lacks it, as the rows that RethinkDB's tools write do.
fn implied_by_shards(
    state: &State,
    table: Option<&Table>,
    shards: Option<&[ShardConfig]>,
) -> Option<PartitionBy> {
    let (table, shards) = table.zip(shards)?;
    let is_unchanged = ShardConfig::have_same_servers(shards, &state.listed_shards(table));
    if is_unchanged { table.partitioning.by } else { state.partition_for(table, shards.len(), false) }
}
