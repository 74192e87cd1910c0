//! Views. A plain one is an empty table with a note, so it has a name, permissions and a place in dumps like any other.
//!
//! A materialized view holds the rows of its last refresh. With the parameter `live`, its query is compiled instead, and the
//! server keeps it up to date.

use std::sync::Arc;

use photondb_base::TableId;
use photondb_catalog::{
    CatalogError, Command, Permission, State, Table, ViewDefinition, ViewRule, is_temporary_database,
};
use photondb_exec::ViewQuery;
use photondb_sql_plan::{
    Action, BoundStatement, DELETED_COLUMN, ExprKind, Field, Plan, Scan, Stability, TableLockMode, TableName,
    ast, bind_query, bind_view_query, identifier, qualified_text, renaming_subquery, table_name,
};
use photondb_sql_value::{Error, Result, SqlState, parse_bool};
use photondb_table::{AccessLevel, Shards, TableType};

use super::tables::{add_result_columns, fill_new_table};
use super::{check_storage_parameter, check_storage_parameters, owners};
use crate::change::Change;
use crate::compile::LiveView;
use crate::dependents::{parse_query, view_note};
use crate::draft::{Content, Draft};
use crate::errors::{catalog_error, table_error};
use crate::host::Host;
use crate::lookup::{Lookup, RelationKind, TEMPORARY_SCHEMA};
use crate::notes::{Notes, TypeNote, ViewNote};
use crate::types::declared_type;

/// Checks the clauses of a statement, and returns the text to store with what that means.
fn bind(change: &mut Change<'_>, create: &ast::CreateView) -> Result<(String, BoundStatement)> {
    let host = change.host;
    let has_flags = create.or_alter || create.secure || create.copy_grants || create.with_no_schema_binding;
    if has_flags
        || create.temporary
        || create.params.is_some()
        || !create.cluster_by.is_empty()
        || create.materialized && create.or_replace
    {
        return Err(Error::unsupported("this form of CREATE VIEW"));
    }
    Parameters::read(create)?;
    let text = qualified_text(&create.query, host.schema(), host.environment())?;
    let bound = bind_query(&parse_query(&text)?, host.schema())?;
    let home = change.lookup().target_schema(&view_name(create, &bound)?)?;
    let text = crate::calls::bound_query(host, &home.name, text)?;
    change.read_tables.extend(bound.tables.iter().map(|table| TableId(table.id)));

    // The catalog cannot see from such a text that the columns have other names.
    if bound.has_wildcard && !create.columns.is_empty() {
        let names: Vec<_> = create.columns.iter().map(|column| identifier(&column.name)).collect();
        return Ok((renaming_subquery(&text, &names), bound));
    }
    Ok((text, bound))
}

/// What follows `WITH` in the definition of a materialized view.
struct Parameters {
    is_live: bool,
    /// False for `WITH NO DATA`.
    is_populated: bool,
}

impl Parameters {
    fn read(create: &ast::CreateView) -> Result<Self> {
        let mut parameters = Self { is_live: false, is_populated: true };
        let ast::CreateTableOptions::With(options) = &create.options else {
            return check_storage_parameters(&create.options).map(|()| parameters);
        };
        for option in options {
            let ast::SqlOption::KeyValue { key, value } = option else {
                check_storage_parameter(option)?;
                continue;
            };
            let name = table_name(key)?.name;
            let flag = || {
                parse_bool(value.to_string().trim_matches('\'')).ok_or_else(|| {
                    Error::invalid_parameter(format!("parameter \"{name}\" must be true or false"))
                })
            };
            match name.as_str() {
                "live" if create.materialized => parameters.is_live = flag()?,
                "populated" if create.materialized => parameters.is_populated = flag()?,
                _ => check_storage_parameter(option)?,
            }
        }
        Ok(parameters)
    }
}

/// The name of a new view. One that reads a temporary table is temporary, too.
fn view_name(create: &ast::CreateView, query: &BoundStatement) -> Result<TableName> {
    let name = table_name(&create.name)?;
    let is_temporary = name
        .schema
        .as_deref()
        .is_some_and(|schema| schema == TEMPORARY_SCHEMA || is_temporary_database(schema));
    if !is_temporary && !query.tables.iter().any(|table| is_temporary_database(&table.schema)) {
        return Ok(name);
    }
    if create.materialized {
        return Err(Error::unsupported("a materialized view that is temporary, or reads a temporary table,"));
    }
    if !is_temporary && name.schema.is_some() {
        return Err(Error::new(
            SqlState::INVALID_TABLE_DEFINITION,
            "a permanent view cannot read a temporary table",
        ));
    }
    Ok(TableName { schema: Some(TEMPORARY_SCHEMA.to_owned()), ..name })
}

fn set_note(draft: &mut Draft<'_>, query: String, is_materialized: bool) {
    let columns =
        draft.table.columns.iter().map(|column| (column.name.clone(), TypeNote::new(column.ty))).collect();
    draft.notes.view =
        Some(ViewNote { query, is_materialized, columns, calls_functions: false, is_unpopulated: false });
}

/// Notes whether the rows of a snapshot may come from tables that its query does not name.
fn note_functions(draft: &mut Draft<'_>, query: &BoundStatement) {
    if let Some(note) = &mut draft.notes.view {
        note.calls_functions = query.routines.is_some_and(|stability| stability != Stability::Immutable);
    }
}

/// Whether a query reads tables, and only those whose type opens them to every user. The reader of a plain view still needs
/// the right to read its tables.
fn reads_open_tables(change: &Change<'_>, query: &BoundStatement) -> bool {
    let is_open = |table: &Table| match table.declarations().table_type {
        Some(TableType::User | TableType::Shared(AccessLevel::Public)) => true,
        Some(TableType::Stream { .. }) => table.rules.is_some(),
        Some(_) => false,
        None => RelationKind::View.check(table).is_ok() && table.rules.is_some(),
    };
    let mut stored = query.tables.iter().map(|table| change.state.table_by_id(TableId(table.id)));
    !query.tables.is_empty() && stored.all(|table| table.is_some_and(|table| is_open(table)))
}

pub(super) fn create(change: &mut Change<'_>, create: &ast::CreateView) -> Result<()> {
    let (text, query) = bind(change, create)?;
    let name = view_name(create, &query)?;
    let database = change.lookup().target_schema(&name)?;
    let old = change.state.table_in(&database, &name.name).ok().filter(|_| create.or_replace);
    let is_open = !is_temporary_database(&database.name) && reads_open_tables(change, &query);
    let draft = match old {
        Some(old) => RelationKind::View.check(old).and_then(|()| change.alter(old).map(Some))?,
        None => change.create(&name, create.if_not_exists)?,
    };
    let Some(draft) = draft else { return Ok(()) };
    if query.tables.iter().any(|table| table.id == draft.id.0) {
        return Err(Error::new(
            SqlState::INVALID_OBJECT_DEFINITION,
            format!("view \"{name}\" would read itself"),
        ));
    }
    draft.settings.is_open_view = is_open;
    draft.table.columns.clear();
    add_result_columns(draft, &query, create.columns.iter().map(|column| &column.name))?;
    let mut columns = draft.table.columns.iter();
    if let Some(lost) = draft
        .old_columns
        .iter()
        .find(|old| columns.next().is_none_or(|new| new.name != old.name || new.ty != old.ty))
    {
        let message = format!("cannot drop, rename or retype column \"{}\" of view \"{name}\"", lost.name);
        return Err(Error::new(SqlState::INVALID_TABLE_DEFINITION, message));
    }
    draft.refuse_rows("a view");
    set_note(draft, text, false);
    old.map_or(Ok(()), |old| change.follow_columns(old, false))
}

pub(super) fn create_materialized(mut change: Change<'_>, create: &ast::CreateView) -> Result<String> {
    let host = change.host;
    let (text, query) = bind(&mut change, create)?;
    if query.tables.iter().any(|table| table.is_per_user()) {
        return Err(Error::unsupported("a materialized view of a user table")
            .with_hint("A plain view shows each user their own rows."));
    }
    let name = view_name(create, &query)?;
    let lookup = change.lookup();
    let Some(draft) = change.create(&name, create.if_not_exists)? else {
        return Ok("CREATE MATERIALIZED VIEW".to_owned());
    };
    let names = add_result_columns(draft, &query, create.columns.iter().map(|column| &column.name))?;
    draft.table.columns.iter().try_for_each(|column| declared_type(column.ty).map(drop))?;
    let Action::Query(plan) = &query.action else {
        return Err(Error::internal("a query was bound as a write"));
    };
    let compile = || {
        owners::check_live_view(lookup, draft.database, &query)?;
        check_stored_columns(plan).and_then(|()| LiveView::compile(host, &draft.table.schema, plan, &names))
    };
    let parameters = Parameters::read(create)?;
    if !parameters.is_live {
        set_note(draft, text, true);
        note_functions(draft, &query);
        if !parameters.is_populated {
            leave_unpopulated(draft)?;
            return change.commit().map(|_| "CREATE MATERIALIZED VIEW".to_owned());
        }
        fill_new_table(draft, query)?;
        return Ok(format!("SELECT {}", change.commit()?));
    }

    // It is filled even `WITH NO DATA`, which `pg_dump` writes for every materialized view.
    let live = compile().map_err(|error| match error.state() {
        SqlState::FEATURE_NOT_SUPPORTED => {
            error.with_hint("Without the parameter live, REFRESH updates the view.")
        }
        _ => error,
    })?;
    draft.table.columns.iter_mut().zip(&live.types).for_each(|(column, ty)| column.ty = *ty);
    draft.primary_key = live.primary_key.into();
    set_note(draft, text, true);
    let id = draft.id;
    let view = start(draft, &live)?;
    change.commands.push(view);
    change.commit()?;
    if let Some(work) = host.open_work() {
        work.refresh_live_view(id);
        let mut count = 0;
        host.run_query(query, &mut |_| {
            count += 1;
            Ok(())
        })?;
        return Ok(format!("SELECT {count}"));
    }
    let count = catch_up(host, id).inspect_err(|_| drop(host.catalog().edit().drop_table_by_id(id)))?;
    Ok(format!("SELECT {count}"))
}

fn leave_unpopulated(draft: &mut Draft<'_>) -> Result<()> {
    // A server of the last release would take the view for an empty one.
    if !draft.state.is_upgraded() {
        return Err(Error::unsupported("WITH NO DATA during an upgrade")
            .with_hint("Run photondb cluster finish-upgrade first."));
    }
    if let Some(note) = &mut draft.notes.view {
        note.is_unpopulated = true;
    }
    Ok(())
}

/// Fails if a plan reads `_deleted`, which is no field of documents.
fn check_stored_columns(plan: &Plan) -> Result<()> {
    let mut read: Vec<_> = plan.columns().iter().map(|column| column.id).collect();
    plan.visit_expressions(&mut |expr| {
        if let ExprKind::Column(id) = expr.kind {
            read.push(id);
        }
    });
    let mut pending = vec![plan];
    while let Some(part) = pending.pop() {
        pending.extend(part.inputs());
        let Plan::Scan(Scan { table, columns, .. }) = part else { continue };
        let is_deleted = |field: Field| matches!(field, Field::Column(position) if table.columns[position].name == DELETED_COLUMN);
        if table.keeps_deleted_rows()
            && columns.iter().any(|(column, field)| is_deleted(*field) && read.contains(&column.id))
        {
            return Err(Error::unsupported("the column _deleted in a live view"));
        }
    }
    Ok(())
}

/// The command that makes a new table a live view. It needs the same permissions as in ReQL.
fn start(draft: &Draft<'_>, live: &LiveView) -> Result<Command> {
    let state = &draft.state;
    let lookup = Lookup { host: draft.host, state };
    lookup.require_first_rows(draft.database, &draft.table.schema)?;
    let query = ViewQuery::parse(&live.query)
        .map_err(|error| Error::unsupported("this view").with_detail(error.message))?;
    let mut inputs = Vec::new();
    for input in query.tables() {
        let table = state.table(&draft.table.schema, &input.name).map_err(catalog_error)?;
        lookup.require(
            table,
            if inputs.is_empty() { &[Permission::Read, Permission::Config] } else { &[Permission::Read] },
        )?;
        inputs.push((table.id, input.indexes.clone()));
    }
    let rule = ViewRule { into: draft.table.name.as_str().into(), query: live.query.as_str().into() };
    Ok(Command::StartView(Box::new(ViewDefinition {
        rule,
        target: draft.id,
        primary_key: query.primary_key(),
        inputs,
    })))
}

/// Waits until a live view includes all earlier writes, and returns the number of its rows.
fn catch_up(host: &dyn Host, view: TableId) -> Result<u64> {
    host.shards().sync(view).map_err(table_error)?;
    let state = host.catalog().state();
    let table = state.table_by_id(view).ok_or_else(|| catalog_error(CatalogError::TableGone))?;
    check_complete(&state, host.shards(), table)?;
    Ok(host.shards().statistics(view).map_err(table_error)?.rows)
}

/// Fails if a table is a view or a rollup that lacks rows.
pub fn check_complete(state: &State, shards: &dyn Shards, table: &Table) -> Result<()> {
    if Notes::field(table, "view").is_some_and(|view| view.get("is_unpopulated").is_some()) {
        let message = format!("materialized view \"{}\" has not been populated", table.name);
        return Err(Error::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, message)
            .with_hint("Use the REFRESH MATERIALIZED VIEW command."));
    }
    if !state.may_lack_documents(table) || !state.lacks_documents(table, shards).map_err(table_error)? {
        return Ok(());
    }
    if view_note(table).is_none() {
        let message =
            format!("\"{}\" leaves out documents for which its query or its rule fails", table.name);
        return Err(Error::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, message)
            .with_hint("Correct these documents. The system table current_issues has details."));
    }
    let message = format!(
        "materialized view \"{}\" lacks rows, because a value or a sum is too large for it",
        table.name
    );
    Err(Error::new(SqlState::NUMERIC_VALUE_OUT_OF_RANGE, message)
        .with_hint("The sums of a live view have at most 15 digits. Query its tables instead."))
}

pub(super) fn refresh(change: Change<'_>, name: &TableName) -> Result<()> {
    let host = change.host;
    let table = change.lookup().relation(name, RelationKind::MaterializedView)?;
    change.lookup().require(&table, &[Permission::Write])?;
    let Some(note) = view_note(&table).filter(|_| table.view.is_none()) else {
        return refresh_live(&change, &table);
    };
    host.lock(table.id, TableLockMode::Exclusive)?;
    if let Some(work) = host.open_work()
        && with_new_rows(Change::new(host, change.state), &table, &note)?.refill(&table, work)?
    {
        return Ok(());
    }
    with_new_rows(change, &table, &note)?.commit().map(drop)
}

/// The stored rows of a live view follow only committed writes.
fn refresh_live(change: &Change<'_>, view: &Table) -> Result<()> {
    match change.host.open_work().filter(|work| work.fork().changes() > 0) {
        Some(work) => {
            if view_note(view).is_none() {
                change.host.notice(format!(
                    "view \"{}\" shows the writes of this transaction after its commit",
                    view.name
                ));
            }
            work.refresh_live_view(view.id);
            Ok(())
        }
        None => catch_up(change.host, view.id).map(drop),
    }
}

fn with_new_rows<'a>(mut change: Change<'a>, table: &Arc<Table>, note: &ViewNote) -> Result<Change<'a>> {
    let name = &table.name;
    let query = bind_view_query(
        &parse_query(&note.query)?,
        &change.state.database_name(table),
        change.host.schema(),
    )?;
    owners::check_refresh(change.lookup(), table, &query)?;
    let draft = change.alter(table)?;
    let types = query.columns.iter().flatten().map(|column| column.ty.without_modifier());
    if !types.eq(draft.table.columns.iter().map(|column| column.ty.without_modifier())) {
        return Err(Error::new(
            SqlState::DATATYPE_MISMATCH,
            format!("the query of \"{name}\" has other columns now"),
        ));
    }
    // A live view that was restored from a dump has the key of its groups.
    draft.primary_key = crate::HIDDEN_KEY.into();
    note_functions(draft, &query);
    if let Some(note) = &mut draft.notes.view {
        note.is_unpopulated = false;
    }
    draft.content = Content::Query(Box::new(query));
    Ok(change)
}
