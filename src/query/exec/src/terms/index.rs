//! Secondary indexes and write hooks: creating, dropping, renaming, waiting.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use photondb_base::{IndexFlags, IndexKind, Scheduler};
use photondb_catalog::{CatalogError, Index, IndexOptions, Permission, Scope, Table, WriteHookConfig};
use photondb_datum::{Datum, ObjectBuilder, Text};
use photondb_reql::index_function::IndexFunction;
use photondb_reql::{Ast, Determinism, print_index_create, print_write_hook};

use crate::error::{EvalError, Result};
use crate::evaluate::Invocation;
use crate::function::Function;
use crate::named_index;
use crate::stored_function;
use crate::tables::{Read, TableStore};
use crate::terms::table::table_argument;
use crate::terms::{builtin, time_zone};
use crate::value::{Kind, TableRef, Value, text};

/// Interval at which `indexWait` checks the status.
const WAIT_INTERVAL: Duration = Duration::from_millis(2);
/// Number of arguments of a write hook: the context, the old row and the new row.
const HOOK_PARAMETERS: usize = 3;

/// Fails if a server of the last release could become the leader, and would get other results from a stored function.
fn check_servers_agree(call: &Invocation<'_>, function: &Ast) -> Result<()> {
    if call.env.query()?.catalog().is_upgraded() || !crate::typed::has_new_conversion(function) {
        return Ok(());
    }
    Err(EvalError::logic(
        "The function converts a value to the type of a declared column, such as a date or a UUID. An index or a hook \
         cannot do that until the upgrade of the cluster is finished.",
    ))
}

/// The current settings of the table.
fn config(call: &Invocation<'_>, table: &TableRef) -> Result<Arc<Table>> {
    let state = call.env.query()?.catalog();
    let config = state.table_by_id(table.id).cloned();
    config.ok_or_else(|| EvalError::no_table(table.full_name()))
}

/// The same, to change them. Checks the permission.
fn config_to_change(call: &Invocation<'_>, table: &TableRef) -> Result<Arc<Table>> {
    let config = config(call, table)?;
    call.env.query()?.check_config(table)?;
    Ok(config)
}

fn status(name: &str) -> Datum {
    Datum::object([(name, Datum::Number(1.0))])
}

/// An argument with a name. Errors refer to the term.
fn name_argument(call: &Invocation<'_>) -> Result<Text> {
    text(&call.value(1)?.into_datum()?)
}

fn check_name(table: &TableRef, name: &Text) -> Result<()> {
    if *name == table.primary_key {
        Err(CatalogError::IndexIsPrimaryKey(name.to_string()).into())
    } else {
        Ok(())
    }
}

fn special(refusal: &'static str) -> EvalError {
    CatalogError::SystemDatabase(refusal).into()
}

/// The error for a missing index that should be dropped or renamed.
fn no_index(table: &TableRef, name: &Text) -> EvalError {
    let (database, table) = (table.database.name.to_string(), table.name.to_string());
    CatalogError::NoIndex { index: name.to_string(), database, table }.into()
}

pub(crate) fn index_create(call: &Invocation<'_>) -> Result<Value> {
    let read = table_argument(call, 0)?;
    let name = name_argument(call)?;
    check_name(&read.table, &name)?;
    let mut index = IndexFunction::of_field(&name, IndexKind::PLAIN);
    if call.count() > 2 {
        let value = call.value(2)?;
        let site = value.site;
        match value.kind {
            Kind::Datum(Datum::Binary(blob)) => {
                index = IndexFunction::decode(&blob)
                    .map_err(|error| EvalError::logic(error.to_string()).at(site))?;
            }
            Kind::Function(function) => index.function = standalone(&function, "Index")?,
            kind => return Err(Value::new(kind, site).type_error("FUNCTION")),
        }
    }
    // Options of the term replace those in a binary function.
    let mut flags = index.kind.flags();
    flags.multi = call.option_bool("multi")?.unwrap_or(flags.multi);
    flags.geo = call.option_bool("geo")?.unwrap_or(flags.geo);
    flags.unique = call.option_bool("unique")?.unwrap_or(flags.unique);
    if read.table.system {
        return Err(special("create secondary indexes on the tables in it"));
    }
    let table = config_to_change(call, &read.table)?;
    // Whether the build succeeds would answer any question that the function asks about the documents.
    if flags.unique && index.field().is_none() {
        call.env.query()?.open_table::<Read>(&read.table)?;
    }
    let tables = &call.env.query()?.services.tables;
    index.kind = match named_kind(&index.function, tables) {
        None => flags.kind().ok_or(CatalogError::UniqueGeo)?,
        Some(kind) if flags == IndexFlags::default() => kind,
        Some(_) => {
            let message = "`multi`, `geo` and `unique` cannot be used with an index function that returns an \
                           object.";
            return Err(EvalError::logic(message));
        }
    };
    call.env.plugins()?.pin(&mut index.function)?;
    builtin::check_stored(&index.function)?;
    check_servers_agree(call, &index.function)?;
    time_zone::check_index_function(&index.function)?;
    let query = Text::from(print_index_create(&name, &index));
    let function = stored_function::blob(&index)?;
    tables.check_index(&index.kind, &function).map_err(|error| EvalError::logic(error.message))?;
    let options = IndexOptions { name, kind: index.kind, function, query };
    let applied = call.env.query()?.edit_catalog().create_index(table.id, options)?;
    call.env.query()?.wrote(applied.position);
    call.answer(status("created"))
}

/// The kind that an index function names: it returns an object literal with a field of that name.
fn named_kind(function: &Ast, tables: &TableStore) -> Option<IndexKind> {
    let mut kinds =
        named_index::fields(function).into_iter().map(|name| IndexKind::Named(name.as_str().into()));
    kinds.find(|kind| tables.has_index_kind(kind))
}

/// The syntax tree of a function that will be stored. It must be deterministic.
fn standalone(function: &Function, purpose: &str) -> Result<Ast> {
    if function.determinism() != Determinism::ALWAYS {
        return Err(EvalError::logic(format!(
            "Could not prove function deterministic.  {purpose} functions must be deterministic."
        ))
        .at(function.body_site()));
    }
    match function.as_closure() {
        Some((template, captures)) => Ok(stored_function::standalone(template, captures)),
        None => Err(EvalError::logic(format!("{purpose} functions must be ReQL functions."))),
    }
}

pub(crate) fn index_drop(call: &Invocation<'_>) -> Result<Value> {
    let read = table_argument(call, 0)?;
    let name = name_argument(call)?;
    if read.table.system {
        return Err(no_index(&read.table, &name));
    }
    let table = config_to_change(call, &read.table)?;
    let applied = call.env.query()?.edit_catalog().drop_index(table.id, &name)?;
    call.env.query()?.wrote(applied.position);
    call.answer(status("dropped"))
}

pub(crate) fn index_list(call: &Invocation<'_>) -> Result<Value> {
    let read = table_argument(call, 0)?;
    if read.table.system {
        return call.answer(Datum::array([]));
    }
    let table = config(call, &read.table)?;
    call.answer(Datum::array(table.indexes.keys().cloned().map(Datum::String)))
}

pub(crate) fn index_rename(call: &Invocation<'_>) -> Result<Value> {
    let read = table_argument(call, 0)?;
    let (old, new) = (call.value(1)?.into_text()?, call.value(2)?.into_text()?);
    check_name(&read.table, &old)?;
    check_name(&read.table, &new)?;
    let overwrite = call.option_bool("overwrite")?.unwrap_or(false);
    if read.table.system {
        return Err(no_index(&read.table, &old));
    }
    let table = config_to_change(call, &read.table)?;
    let applied = call.env.query()?.edit_catalog().rename_index(table.id, &old, &new, overwrite)?;
    call.env.query()?.wrote(applied.position);
    call.answer(Datum::object([("renamed", Datum::Number(f64::from(u8::from(applied.outcome))))]))
}

pub(crate) fn index_status(call: &Invocation<'_>) -> Result<Value> {
    let read = table_argument(call, 0)?;
    let names = wanted_names(call)?;
    let rows = match indexes(call, &read.table, &names)? {
        None => Vec::new(),
        Some(indexes) => describe_all(call, &read.table, &indexes)?,
    };
    call.answer(Datum::array(rows))
}

pub(crate) fn index_wait(call: &Invocation<'_>) -> Result<Value> {
    let read = table_argument(call, 0)?;
    let names = wanted_names(call)?;
    let is_in_cluster = !call.env.query()?.catalog().members().is_empty();
    loop {
        call.env.check_cancelled()?;
        let Some(indexes) = indexes(call, &read.table, &names)? else {
            return call.answer(Datum::array([]));
        };
        let mut ready = true;
        for index in &indexes {
            let progress = call.env.query()?.index_progress(&read.table, index.id)?;
            if let Some(error) = progress.error.filter(|_| !progress.ready) {
                return Err(unusable(&index.name, &read.table, &error));
            }
            // In a cluster, the other servers can also use an index when that is recorded.
            ready &= progress.ready && (index.ready || !is_in_cluster);
        }
        if ready {
            let rows = describe_all(call, &read.table, &indexes)?;
            return call.answer(Datum::array(rows));
        }
        Scheduler::current().wait(WAIT_INTERVAL);
    }
}

/// The error for an index that will never be ready.
pub(crate) fn unusable(index: &Text, table: &TableRef, error: &str) -> EvalError {
    EvalError::failed(format!("Index `{index}` on table `{}` can't be used: {error}", table.full_name()))
}

/// The sorted names of indexes in the arguments, without repetitions.
fn wanted_names(call: &Invocation<'_>) -> Result<BTreeSet<Text>> {
    (1..call.count()).map(|position| call.value(position)?.into_text()).collect()
}

/// The named indexes of a table, or all of them, sorted by name. `None` for a system table, which
/// has no indexes.
fn indexes(
    call: &Invocation<'_>,
    table: &TableRef,
    names: &BTreeSet<Text>,
) -> Result<Option<Vec<Arc<Index>>>> {
    if table.system {
        let Some(name) = names.first() else { return Ok(None) };
        let (database, table) = (table.database.name.to_string(), table.name.to_string());
        return Err(CatalogError::IndexNotFound { index: name.to_string(), database, table }.into());
    }
    let config = config(call, table)?;
    let found = match names.is_empty() {
        true => config.indexes.values().cloned().collect(),
        false => {
            let state = call.env.query()?.catalog();
            names.iter().map(|name| Ok(Arc::clone(state.index(&config, name)?))).collect::<Result<_>>()?
        }
    };
    Ok(Some(found))
}

fn describe_all(call: &Invocation<'_>, table: &TableRef, indexes: &[Arc<Index>]) -> Result<Vec<Datum>> {
    indexes.iter().map(|index| describe(call, table, index)).collect()
}

fn describe(call: &Invocation<'_>, table: &TableRef, index: &Index) -> Result<Datum> {
    let progress = call.env.query()?.index_progress(table, index.id)?;
    let flags = index.kind.flags();
    let mut row = ObjectBuilder::new();
    row.insert(Text::from("index"), Datum::String(index.name.clone()));
    row.insert(Text::from("ready"), Datum::Bool(progress.ready));
    row.insert(Text::from("outdated"), Datum::Bool(progress.outdated));
    row.insert(Text::from("multi"), Datum::Bool(flags.multi));
    row.insert(Text::from("geo"), Datum::Bool(flags.geo));
    // A function can contain values.
    let scope = Scope::Table(table.database.id, table.id);
    let context = call.env.query()?;
    if context.check_permission(Permission::Read, scope).is_ok() || context.check_config(table).is_ok() {
        row.insert(Text::from("function"), Datum::Binary(index.function.clone()));
        // Create the text now, because the index may have been renamed.
        let query = IndexFunction::decode(&index.function).map_or_else(
            |_| index.query.clone(),
            |stored| Text::from(print_index_create(&index.name, &stored)),
        );
        row.insert(Text::from("query"), Datum::String(query));
    }
    // Fields that RethinkDB does not have are only included for indexes that use them.
    if flags.unique {
        row.insert(Text::from("unique"), Datum::Bool(true));
    }
    if let IndexKind::Named(kind) = &index.kind {
        row.insert(Text::from("kind"), Datum::string(kind.to_string()));
    }
    // The number depends on the contents of the documents.
    if let Ok(table) = call.env.query()?.open_table::<Read>(table)
        && let Some(skipped) = table.index_skipped(index.id)?
    {
        row.insert(Text::from("skipped"), Datum::Number(skipped as f64));
    }
    if progress.ready
        && let Some(failures) = context.index_failures(table, index.id)?
    {
        let fields = [
            ("error", Datum::string(failures.error)),
            ("failed", Datum::Number(failures.failed as f64)),
            ("sampled", Datum::Number(failures.sampled as f64)),
        ];
        row.insert(Text::from("failures"), Datum::object(fields));
    }
    if let Some(error) = &progress.error {
        row.insert(Text::from("error"), Datum::string(error));
    }
    if !progress.ready {
        row.insert(Text::from("progress"), Datum::Number(progress.fraction()));
    }
    Ok(Datum::Object(row.build()))
}

pub(crate) fn set_write_hook(call: &Invocation<'_>) -> Result<Value> {
    let read = table_argument(call, 0)?;
    let value = call.value(1)?;
    let mut function = match value.kind {
        Kind::Datum(Datum::Null) => None,
        Kind::Datum(Datum::Binary(blob)) => {
            Some(stored_function::read_hook(&blob).map_err(|error| EvalError::logic(error.to_string()))?)
        }
        Kind::Function(function) => Some(standalone(&function, "Write hook")?),
        kind => return Err(Value::new(kind, value.site).type_error("FUNCTION")),
    };
    let parameters = |function: &Ast| function.parameters(function.root()).map_or(0, |all| all.len());
    if function.as_ref().is_some_and(|function| parameters(function) != HOOK_PARAMETERS) {
        return Err(EvalError::logic("Write hook functions must expect 3 arguments."));
    }
    if read.table.system {
        return Err(special("set a write hook on the tables in it"));
    }
    let table = config_to_change(call, &read.table)?;
    if let Some(function) = &mut function {
        call.env.plugins()?.pin(function)?;
        builtin::check_stored(function)?;
        check_servers_agree(call, function)?;
    }
    let hook = match function {
        None => None,
        Some(function) => Some(WriteHookConfig {
            query: Text::from(print_write_hook(&function, function.root())),
            function: stored_function::hook_blob(&function)?,
        }),
    };
    let removed = hook.is_none();
    let applied = call.env.query()?.edit_catalog().set_write_hook(table.id, hook)?;
    call.env.query()?.wrote(applied.position);
    call.answer(status(match (removed, applied.outcome.old.is_some()) {
        (true, _) => "deleted",
        (false, true) => "replaced",
        (false, false) => "created",
    }))
}

pub(crate) fn get_write_hook(call: &Invocation<'_>) -> Result<Value> {
    let read = table_argument(call, 0)?;
    if read.table.system {
        return call.answer(Datum::Null);
    }
    let table = config_to_change(call, &read.table)?;
    call.answer(table.write_hook.as_ref().map_or(Datum::Null, WriteHookConfig::describe))
}
