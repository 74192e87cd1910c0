//! Administration: creating and dropping databases and tables, their settings and status.

mod placement;
mod reconfigure;
mod wait;

use std::sync::Arc;

use photondb_base::IdentifierFormat;
use photondb_catalog::{
    ADMIN, CatalogError, Database, NameKind, Permission, Permissions, PermissionsEdit, SYSTEM_DATABASE,
    SYSTEM_DATABASE_ID, Scope, State, Table, TableOptions, TimeToLive, check_name,
};
use photondb_datum::{Datum, Text};
use photondb_table::Declarations;

use crate::declarations::DeclarationTarget;
use crate::error::{EvalError, Result};
use crate::evaluate::Invocation;
use crate::request::system_table_id;
use crate::tables::Read;
use crate::terms::{table, write};
use crate::value::{DatabaseRef, Kind, Row, RowOrigin, TableRef, Value};
use placement::Placement;

pub(crate) use reconfigure::{rebalance, reconfigure};
pub(crate) use wait::wait;

fn one(name: &str, changes: Vec<Datum>, more: Option<(&str, Datum)>) -> Datum {
    let mut fields = vec![("config_changes", Datum::array(changes)), (name, Datum::Number(1.0))];
    fields.extend(more);
    Datum::object(fields)
}

fn change(old: Datum, new: Datum) -> Datum {
    Datum::object([("old_val", old), ("new_val", new)])
}

fn described(database: Option<&Arc<Database>>) -> Datum {
    database.map_or(Datum::Null, |database| database.describe())
}

/// The name of an object that the term creates or drops.
fn name_argument(call: &Invocation<'_>, position: usize, kind: NameKind) -> Result<Text> {
    let value = call.value(position)?;
    let site = value.site;
    let name = value.into_text()?;
    check_name(kind, &name).map_err(|error| EvalError::from(error).at(site))?;
    Ok(name)
}

fn special(refusal: &'static str) -> EvalError {
    CatalogError::SystemDatabase(refusal).into()
}

pub(crate) fn db_create(call: &Invocation<'_>) -> Result<Value> {
    let name = name_argument(call, 0, NameKind::Database)?;
    if name.as_str() == SYSTEM_DATABASE {
        return Err(CatalogError::DatabaseExists(name.to_string()).into());
    }
    call.env.query()?.check_permission(Permission::Config, Scope::Global)?;
    let applied = call.env.query()?.edit_catalog().create_database(&name)?;
    call.env.query()?.wrote(applied.position);
    let changes = vec![change(Datum::Null, described(applied.outcome.new.as_ref()))];
    call.answer(one("dbs_created", changes, None))
}

pub(crate) fn db_drop(call: &Invocation<'_>) -> Result<Value> {
    let name = name_argument(call, 0, NameKind::Database)?;
    if name.as_str() == SYSTEM_DATABASE {
        return Err(special("delete it"));
    }
    let state = call.env.query()?.catalog();
    let database = state.database_for(&call.env.query()?.principal, &name)?;
    check_whole_database(call, database.id, state.tables_of(database.id))?;
    let applied = call.env.query()?.edit_catalog().drop_database(&name)?;
    call.env.query()?.wrote(applied.position);
    let changes = vec![change(applied.outcome.database.describe(), Datum::Null)];
    let tables = Datum::Number(applied.outcome.tables.len() as f64);
    call.answer(one("dbs_dropped", changes, Some(("tables_dropped", tables))))
}

/// Checks the permission to configure a database and all its tables.
fn check_whole_database<'a>(
    call: &Invocation<'_>,
    database: photondb_base::DatabaseId,
    tables: impl IntoIterator<Item = &'a Arc<Table>>,
) -> Result<()> {
    call.env.query()?.check_permission(Permission::Config, Scope::Database(database))?;
    tables.into_iter().try_for_each(|table| {
        call.env.query()?.check_permission(Permission::Config, Scope::Table(database, table.id))
    })
}

pub(crate) fn db_list(call: &Invocation<'_>) -> Result<Value> {
    let query = call.env.query()?;
    let names = query.catalog().listed_databases(&query.principal);
    call.answer(Datum::array(names.into_iter().map(Datum::String)))
}

/// The database of a term, and the position of the next argument.
fn database_argument(call: &Invocation<'_>, with_name: bool) -> Result<(DatabaseRef, usize)> {
    let explicit = if with_name { call.count() > 1 } else { call.count() > 0 };
    if !explicit {
        return Ok((table::default_database(call)?, 0));
    }
    let value = call.value(0)?;
    match value.kind {
        Kind::Database(database) => Ok((database, 1)),
        kind => Err(Value::new(kind, value.site).type_error("DATABASE")),
    }
}

pub(crate) fn table_list(call: &Invocation<'_>) -> Result<Value> {
    let (database, _) = database_argument(call, false)?;
    if database.name.as_str() == SYSTEM_DATABASE {
        let names = call.env.query()?.services.system_tables.names();
        return call.answer(Datum::array(names.iter().map(|name| Datum::from(*name))));
    }
    let state = call.env.query()?.catalog();
    let principal = &call.env.query()?.principal;
    // Without limits, no table has to be loaded.
    let is_listed = |name: &Text| {
        principal.limits().is_none()
            || state.table(&database.name, name).is_ok_and(|table| state.lists_table(principal, table))
    };
    let names: Vec<Datum> = state
        .table_names(database.id)
        .filter(|name| !state.is_hidden_table(&database.name, name) && is_listed(name))
        .map(Datum::String)
        .collect();
    call.answer(Datum::array(names))
}

pub(crate) fn table_create(call: &Invocation<'_>) -> Result<Value> {
    let placement = Placement::from_options(call)?;
    let mut options = TableOptions::default();
    // RethinkDB's import tool sends null if no primary key was given.
    if let Some(primary_key) = call.option("primary_key")? {
        let site = primary_key.site;
        match primary_key.into_datum()? {
            Datum::Null => {}
            name => options.primary_key = crate::value::text(&name).map_err(|error| error.at(site))?,
        }
    }
    if let Some(durability) = write::durability_option(call)? {
        options.durability = durability;
    }
    if let Some(long_keys) = call.option("long_keys")? {
        options.long_keys = long_keys.into_bool()?;
    }
    options.data = call.option_datum("data")?.unwrap_or(Datum::Null);
    if let Some(ttl) = call.option("ttl")? {
        let site = ttl.site;
        options.ttl = TimeToLive::parse(&ttl.into_datum()?)
            .map_err(|error| EvalError::logic(error.to_string()).at(site))?;
    }
    let (database, position) = database_argument(call, true)?;
    // The catalog checks the name of a table of SQL, which a restore creates in this way.
    let name = match call.option_datum("sql")? {
        Some(Datum::Object(_)) => call.value(position)?.into_text()?,
        _ => name_argument(call, position, NameKind::Table)?,
    };
    if database.name.as_str() == SYSTEM_DATABASE {
        return Err(special("create new tables in it"));
    }
    call.env.query()?.check_permission(Permission::Config, Scope::Database(database.id))?;

    let state = call.env.query()?.catalog();
    let placement = placement.or_default_shards(&state, &database.name);
    options.partition = placement.partition.flatten();
    options.implies_partition = placement.partition.is_none();
    options.shards = placement.shards.unwrap_or(1);
    let is_divided = options.partition.is_some() || options.shards > 1;
    options.replicas = placement.replicas_or(if is_divided { state.default_partition_replicas() } else { 1 });

    declare(call, &database, &name, &mut options)?;
    let applied = call.env.query()?.edit_catalog().create_table(&database.name, &name, options)?;
    call.env.query()?.wrote(applied.position);
    let new = described_table(call, applied.outcome.new.as_ref())?;
    call.answer(one("tables_created", vec![change(Datum::Null, new)], None))
}

/// Adds the declarations in the options of `tableCreate`, if there are any.
fn declare(
    call: &Invocation<'_>,
    database: &DatabaseRef,
    name: &Text,
    options: &mut TableOptions,
) -> Result<()> {
    let mut settings = Vec::new();
    for setting in Declarations::SETTINGS {
        settings.extend(call.option_datum(setting)?.map(|value| (setting, value)));
    }
    if settings.is_empty() {
        return Ok(());
    }
    let query = call.env.query()?;
    let target = DeclarationTarget {
        state: &query.catalog(),
        principal: &query.principal,
        id: *options.id.insert(query.services.catalog.new_table_id()),
        database: database.id,
        name,
        primary_key: &options.primary_key,
    };
    options.declarations =
        target.define(&Datum::object(settings), call.env.now_seconds())?.unwrap_or_default();
    Ok(())
}

fn described_table(call: &Invocation<'_>, table: Option<&Arc<Table>>) -> Result<Datum> {
    let state = call.env.query()?.catalog();
    Ok(table.map_or(Datum::Null, |table| state.describe_table(table, IdentifierFormat::Name)))
}

pub(crate) fn table_drop(call: &Invocation<'_>) -> Result<Value> {
    let (database, position) = database_argument(call, true)?;
    let name = table::table_name(call, &database, call.value(position)?)?;
    if database.name.as_str() == SYSTEM_DATABASE {
        return Err(special("drop tables in it"));
    }
    let state = call.env.query()?.catalog();
    let table = state.table_for(&call.env.query()?.principal, &database.name, &name)?;
    call.env.query()?.check_permission(Permission::Config, Scope::Table(database.id, table.id))?;
    let applied = call.env.query()?.edit_catalog().drop_table(&database.name, &name)?;
    call.env.query()?.wrote(applied.position);
    let old = applied
        .outcome
        .old
        .as_ref()
        .map_or(Datum::Null, |table| state.describe_table(table, IdentifierFormat::Name));
    call.answer(one("tables_dropped", vec![change(old, Datum::Null)], None))
}

/// The object of an administrative term.
enum Target {
    Database(DatabaseRef),
    Table(Arc<TableRef>),
}

impl Target {
    /// The first argument, which is required.
    fn of(call: &Invocation<'_>, method: &str) -> Result<Self> {
        if call.count() == 0 {
            table::default_database(call)?;
            return Err(EvalError::logic(format!("`{method}` can only be called on a table or database.")));
        }
        let value = call.value(0)?;
        match value.kind {
            Kind::Database(database) => Ok(Self::Database(database)),
            Kind::Table(read) => Ok(Self::Table(read.table)),
            kind => Err(Value::new(kind, value.site).type_error("TABLE")),
        }
    }

    fn is_special(&self) -> bool {
        let database = match self {
            Self::Database(database) => database,
            Self::Table(table) => &table.database,
        };
        database.name.as_str() == SYSTEM_DATABASE
    }

    /// The tables of this object. The system database has none that can be configured.
    fn tables(&self, state: &State) -> Result<Vec<Arc<Table>>> {
        match self {
            Self::Database(database) => Ok(state.tables_of(database.id).cloned().collect()),
            Self::Table(table) => existing(state, table).map(|table| vec![table]),
        }
    }

    /// Checks the permission to configure the object.
    fn check_config(&self, call: &Invocation<'_>, tables: &[Arc<Table>]) -> Result<()> {
        match self {
            Self::Database(database) => check_whole_database(call, database.id, tables),
            Self::Table(table) => call.env.query()?.check_config(table),
        }
    }
}

fn existing(state: &State, table: &TableRef) -> Result<Arc<Table>> {
    let missing = || EvalError::no_table(table.full_name());
    state.table_by_id(table.id).cloned().ok_or_else(missing)
}

/// A row of a system table.
fn system_row(call: &Invocation<'_>, name: &str, key: Datum, configuration: bool) -> Result<Value> {
    let tables = &call.env.query()?.services.system_tables;
    let missing = || EvalError::no_table(format!("rethinkdb.{name}"));
    let primary_key = tables.primary_key(name).ok_or_else(missing)?;
    let datum = tables
        .row(name, &key, IdentifierFormat::Name, &call.env.query()?.principal)
        .ok_or_else(missing)??;
    let database = table::database(call, &Text::from(SYSTEM_DATABASE))?;
    let table = Arc::new(TableRef {
        id: system_table_id(name),
        database,
        name: Text::from(name),
        primary_key: Text::from(primary_key),
        system: true,
        identifiers: IdentifierFormat::Name,
        configuration,
        view: None,
        needs_caller: false,
        may_fire_triggers: false,
        is_plain_view: false,
        may_lack_documents: false,
        conditions: None,
    });
    Ok(Value::new(Kind::Row(Box::new(Row { table, key, datum, origin: RowOrigin::Key })), call.site))
}

pub(crate) fn config(call: &Invocation<'_>) -> Result<Value> {
    let target = Target::of(call, "config")?;
    match &target {
        Target::Database(_) if target.is_special() => Err(special("configure it")),
        Target::Table(_) if target.is_special() => Err(special("configure the tables in it")),
        Target::Database(database) => {
            call.env.query()?.check_permission(Permission::Config, Scope::Database(database.id))?;
            system_row(call, "db_config", Datum::string(database.id.to_string()), true)
        }
        Target::Table(table) => {
            let table = existing(&call.env.query()?.catalog(), table)?;
            call.env.query()?.check_permission(Permission::Config, Scope::Table(table.database, table.id))?;
            system_row(call, "table_config", Datum::string(table.id.to_string()), true)
        }
    }
}

pub(crate) fn status(call: &Invocation<'_>) -> Result<Value> {
    let read = table::table_argument(call, 0)?;
    if read.table.system {
        return Err(EvalError::failed(
            "Database `rethinkdb` is special; the system tables in it don't have meaningful status information.",
        ));
    }
    let table = existing(&call.env.query()?.catalog(), &read.table)?;
    system_row(call, "table_status", Datum::string(table.id.to_string()), false)
}

/// The approximate number of documents in each shard of a table, as in `info`.
pub(crate) fn document_estimates(call: &Invocation<'_>, table: &TableRef) -> Result<Datum> {
    if table.system {
        let query = call.env.query()?;
        query.catalog().check_limits(
            &query.principal,
            Permission::Read,
            Scope::Database(SYSTEM_DATABASE_ID),
        )?;
        let rows = query.services.system_tables.rows(&table.name, IdentifierFormat::Uuid, &query.principal);
        let count = rows.transpose()?.map_or(0, |rows| rows.len());
        return Ok(Datum::array([Datum::Number(count as f64)]));
    }
    let rows = call.env.query()?.open_table_or_view::<Read>(table)?.rows_by_shard()?;
    Ok(Datum::array(rows.into_iter().map(|rows| Datum::Number(rows as f64))))
}

pub(crate) fn grant(call: &Invocation<'_>) -> Result<Value> {
    let last = call.count() - 1;
    // The scope is the first argument, but is checked last.
    let scope = if last > 1 { Some(call.value(0)?) } else { None };
    let user = call.value(last - 1)?.into_text()?;
    let asked = call.value(last)?.into_datum()?;
    let scope = match scope {
        None => Scope::Global,
        Some(value) => match value.kind {
            Kind::Database(database) => Scope::Database(database.id),
            Kind::Table(read) => Scope::Table(read.table.database.id, read.table.id),
            kind => return Err(Value::new(kind, value.site).type_error("TABLE")),
        },
    };
    if user.as_str() == ADMIN {
        return Err(CatalogError::AdminGrant.into());
    }
    // This term writes to the `permissions` table, so it needs the permissions for that.
    let permissions = Scope::Table(SYSTEM_DATABASE_ID, system_table_id("permissions"));
    call.env.query()?.check_permission(Permission::Read, permissions)?;
    call.env.query()?.check_permission(Permission::Write, permissions)?;
    if call.env.query()?.catalog().user(&user).is_none() {
        return Err(CatalogError::NoUser(user.to_string()).into());
    }
    let edit = PermissionsEdit::parse(&asked, scope).map_err(|error| EvalError::failed(error.to_string()))?;
    let applied = call.env.query()?.edit_catalog().grant(&user, scope, edit)?;
    call.env.query()?.wrote(applied.position);
    let (old, new) = applied.outcome;
    let described = |granted: Permissions| if granted.is_empty() { Datum::Null } else { granted.describe() };
    let changes = Datum::array([change(described(old), described(new))]);
    call.answer(Datum::object([("granted", Datum::Number(1.0)), ("permissions_changes", changes)]))
}
