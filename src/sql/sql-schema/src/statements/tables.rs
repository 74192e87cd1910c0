//! `CREATE TABLE`, `TRUNCATE` and `COMMENT`.

use std::sync::Arc;

use photondb_catalog::{Permission, Table, is_temporary_database};
use photondb_sql_plan::ast::helpers::stmt_create_table::CreateTableBuilder;
use photondb_sql_plan::ast::{self, CommentObject};
use photondb_sql_plan::{BoundStatement, TableLockMode, bind_query, identifier, table_name};
use photondb_sql_value::{Error, Result, SqlState};

use super::options;
use crate::change::Change;
use crate::draft::{Content, Draft};
use crate::lookup::{Lookup, RelationKind, TEMPORARY_SCHEMA};
use crate::sequence::Sequence;

/// `TRUNCATE` does not try to delete more rows than this in a transaction.
const DELETED_ROWS_MAX: u64 = 1_000_000;

/// Fails if a statement has any clause but those that are implemented.
fn check_clauses(create: &ast::CreateTable) -> Result<()> {
    let plain = ast::CreateTable {
        if_not_exists: create.if_not_exists,
        columns: create.columns.clone(),
        constraints: create.constraints.clone(),
        table_options: create.table_options.clone(),
        query: create.query.clone(),
        with_data: create.with_data,
        on_commit: create.on_commit,
        ..CreateTableBuilder::new(create.name.clone()).build()
    };
    let missing = [
        (create.on_commit == Some(ast::OnCommit::DeleteRows), "ON COMMIT DELETE ROWS"),
        (create.partition_by.is_some() || create.partition_of.is_some(), "partitioning"),
        (create.inherits.is_some(), "INHERITS"),
        (create.like.is_some(), "CREATE TABLE with LIKE"),
        (plain.to_string() != create.to_string(), "this form of CREATE TABLE"),
    ];
    match missing.into_iter().find(|(is_used, _)| *is_used) {
        Some((_, feature)) => Err(Error::unsupported(feature)),
        None => Ok(()),
    }
}

/// Begins the table of a statement. `None` if it exists and may be skipped.
fn begin<'a, 'b>(change: &'b mut Change<'a>, create: &ast::CreateTable) -> Result<Option<&'b mut Draft<'a>>> {
    let name = table_name(&create.name)?;
    if create.on_commit.is_some() && name.schema.as_deref() != Some(TEMPORARY_SCHEMA) {
        return Err(Error::new(SqlState::INVALID_TABLE_DEFINITION, "ON COMMIT needs a temporary table"));
    }
    let Some(draft) = change.create(&name, create.if_not_exists)? else { return Ok(None) };
    draft.notes.drops_on_commit = create.on_commit == Some(ast::OnCommit::Drop);
    if create.like.is_none() {
        options::create(draft, &create.table_options)?;
    } else {
        options::place_by_default(draft)?;
    }
    Ok(Some(draft))
}

pub(super) fn create(change: &mut Change<'_>, create: &ast::CreateTable) -> Result<()> {
    if let Some(ast::CreateTableLikeKind::Plain(like)) = &create.like {
        return create_like(change, create, &like.name);
    }
    check_clauses(create)?;
    let Some(draft) = begin(change, create)? else { return Ok(()) };
    let mut constraints = Vec::new();
    for column in &create.columns {
        constraints.extend(draft.add_column(column)?);
    }
    constraints.extend(create.constraints.iter().cloned());
    draft.add_constraints(constraints)
}

/// `CREATE TABLE t (LIKE model INCLUDING ...)`. The parser has put what is included into the only option.
fn create_like(change: &mut Change<'_>, create: &ast::CreateTable, model: &ast::ObjectName) -> Result<()> {
    let options = create.table_options.to_string();
    let included = options.strip_prefix("WITH (including = '").and_then(|rest| rest.strip_suffix("')"));
    let included =
        included.ok_or_else(|| Error::new(SqlState::SYNTAX_ERROR, "LIKE must be in parentheses"))?;
    let table = change.lookup().any_relation(&table_name(model)?)?;
    change.lookup().require(&table, &[Permission::Read])?;
    let mut model = Draft::from_table(change.host, change.state, &table);
    model.infer_columns()?;
    let Some(draft) = begin(change, create)? else { return Ok(()) };
    draft.imitate(model, |part| included.split(' ').any(|name| name == part || name == "all"))
}

pub(super) fn create_from_query(mut change: Change<'_>, create: &ast::CreateTable) -> Result<String> {
    const TAG: &str = "CREATE TABLE AS";
    check_clauses(create)?;
    let is_untyped = create.columns.iter().all(|column| column.data_type.to_string() == "unknown");
    let Some(query) = create.query.as_ref().filter(|_| is_untyped && create.constraints.is_empty()) else {
        return Err(Error::new(SqlState::SYNTAX_ERROR, "CREATE TABLE AS takes no types and constraints"));
    };
    let query = bind_query(query, change.host.schema())?;
    let Some(draft) = begin(&mut change, create)? else {
        return Ok(TAG.to_owned());
    };
    for name in add_result_columns(draft, &query, create.columns.iter().map(|column| &column.name))? {
        draft.declare(&name)?;
    }
    if create.with_data.is_some_and(|with| !with.data) {
        return change.commit().map(|_| TAG.to_owned());
    }
    fill_new_table(draft, query)?;
    Ok(format!("SELECT {}", change.commit()?))
}

/// Lets a new table begin with the rows of a query.
pub(super) fn fill_new_table(draft: &mut Draft<'_>, query: BoundStatement) -> Result<()> {
    let lookup = Lookup { host: draft.host, state: &draft.state };
    lookup.require_first_rows(draft.database, &draft.table.schema)?;
    draft.content = Content::Query(Box::new(query));
    Ok(())
}

/// Adds the columns of a query, the first of which get other names, and returns all names.
pub(super) fn add_result_columns<'a>(
    draft: &mut Draft<'_>,
    query: &BoundStatement,
    mut aliases: impl Iterator<Item = &'a ast::Ident>,
) -> Result<Vec<String>> {
    if !query.parameters.is_empty() {
        return Err(Error::unsupported("a parameter in a definition"));
    }
    let mut names = Vec::new();
    for column in query.columns.iter().flatten() {
        let name = aliases.next().map_or_else(|| column.name.clone(), identifier);
        draft.add_field(&name, column.ty)?;
        names.push(name);
    }
    aliases.next().map_or(Ok(names), |_| {
        Err(Error::new(SqlState::SYNTAX_ERROR, "there are more column names than columns"))
    })
}

pub(super) fn truncate(mut change: Change<'_>, truncate: &ast::Truncate) -> Result<()> {
    let host = change.host;
    let mut owned_sequences = Vec::new();
    empty(&mut change, truncate, &mut owned_sequences)?;
    change.commit()?;
    owned_sequences.into_iter().try_for_each(|sequence| sequence.restart(host, None))
}

/// The same within a function, which can only delete the rows in the transaction of its statement.
pub(super) fn truncate_on_fork(
    change: &Change<'_>,
    truncate: &ast::Truncate,
    fork: &photondb_table::Transaction,
    delete: &dyn Fn(&[photondb_base::TableId]) -> Result<()>,
) -> Result<()> {
    let mut sequences = Vec::new();
    let (tables, restarts) = lock_for_truncation(change, truncate, &mut sequences)?;
    if let Some(table) = tables.iter().find(|table| restarts && table.declarations().is_per_user()) {
        return Err(shared_by_users(table));
    }

    delete(&tables.iter().map(|table| table.id).collect::<Vec<_>>())?;
    if restarts {
        let identities = tables.iter().flat_map(|table| Sequence::all(table));
        identities.for_each(|sequence| sequence.restart_on(fork));
    }
    sequences.into_iter().for_each(|sequence| sequence.restart_on(fork));
    Ok(())
}

fn shared_by_users(table: &Table) -> Error {
    let message = format!("cannot truncate user table \"{}\" without affecting other users", table.name);
    Error::new(SqlState::FEATURE_NOT_SUPPORTED, message).with_hint("Use DELETE.")
}

/// Finds and locks the tables, and lists the sequences of their own that have to restart afterwards. Also returns whether
/// their identities restart.
fn lock_for_truncation<'a>(
    change: &Change<'a>,
    truncate: &ast::Truncate,
    owned_sequences: &mut Vec<Sequence<'a>>,
) -> Result<(Vec<Arc<Table>>, bool)> {
    if truncate.partitions.is_some() || truncate.on_cluster.is_some() || truncate.if_exists {
        return Err(Error::unsupported("this form of TRUNCATE"));
    }
    let lookup = change.lookup();
    let named = truncate
        .table_names
        .iter()
        .map(|target| lookup.relation(&table_name(&target.name)?, RelationKind::Table));
    let mut tables: Vec<_> = named.collect::<Result<_>>()?;
    let mut next = 0;
    while let Some(table) = tables.get(next).cloned() {
        next += 1;
        lookup.require(&table, &[Permission::Write, Permission::Delete, Permission::Truncate])?;
        // The hook does not see these deletions.
        if table.write_hook.is_some() {
            lookup.require(&table, &[Permission::Config])?;
        }
        for referrer in change.referrers(&table) {
            if tables.iter().any(|known| known.id == referrer.id) {
                continue;
            }
            if truncate.cascade != Some(ast::CascadeOption::Cascade) {
                let message = format!(
                    "cannot truncate table \"{}\", because table \"{}\" refers to it",
                    table.name, referrer.name
                );
                return Err(Error::new(SqlState::FEATURE_NOT_SUPPORTED, message)
                    .with_hint("Name both tables, or add CASCADE."));
            }
            change.host.notice(format!("truncate cascades to table \"{}\"", referrer.name));
            tables.push(referrer.clone());
        }
    }
    if truncate.identity == Some(ast::TruncateIdentityOption::Restart) {
        for owned in tables.iter().flat_map(|table| change.owned_sequences(table, None)) {
            lookup.require(owned, &[Permission::Config])?;
            owned_sequences.extend(Sequence::all(owned));
        }
    }
    let restarts = truncate.identity == Some(ast::TruncateIdentityOption::Restart)
        && tables.iter().any(|table| Sequence::all(table).next().is_some());
    if restarts {
        tables.iter().try_for_each(|table| lookup.require(table, &[Permission::Config]))?;
    }
    for table in &tables {
        // The other users of a user table keep their rows.
        let is_shared = !table.declarations().is_per_user();
        change.host.lock(
            table.id,
            if is_shared { TableLockMode::AccessExclusive } else { TableLockMode::RowExclusive },
        )?;
    }
    Ok((tables, restarts))
}

fn empty<'a>(
    change: &mut Change<'a>,
    truncate: &ast::Truncate,
    owned_sequences: &mut Vec<Sequence<'a>>,
) -> Result<()> {
    let (tables, restarts) = lock_for_truncation(change, truncate, owned_sequences)?;
    let lookup = change.lookup();
    let user_table = tables.iter().find(|table| table.declarations().is_per_user());
    let is_in_transaction = change.host.open_work().is_some();
    if (!restarts || is_in_transaction && user_table.is_none()) && delete_rows(change, &tables)? {
        let mut sequences = tables.iter().filter(|_| restarts).flat_map(|table| Sequence::all(table));
        return sequences.try_for_each(|sequence| sequence.restart(change.host, None));
    }
    if let Some(table) = user_table {
        return Err(shared_by_users(table));
    }
    let is_permanent = |table: &Arc<Table>| !is_temporary_database(&lookup.state.database_name(table));

    for table in tables {
        if is_permanent(&table) {
            change.host.notice(format!("table \"{}\" is replaced, which ends its changefeeds", table.name));
        }
        let draft = change.adapt(&table);
        draft.content = Content::Empty;
        if restarts {
            let mut identities = table.declarations().columns.iter().filter(|column| column.is_identity());
            identities.try_for_each(|column| draft.restart_identity(&column.name, None))?;
        }
    }
    Ok(())
}

/// Empties tables with a transaction, so that their changefeeds see the deletions. Returns whether that was possible.
fn delete_rows(change: &Change<'_>, tables: &[Arc<Table>]) -> Result<bool> {
    // Only the rows of the caller are deleted from a user table.
    let shared = tables.iter().filter(|table| !table.declarations().is_per_user());
    let statistics = shared.filter_map(|table| change.host.shards().statistics(table.id).ok());
    if statistics.map(|table| table.rows).sum::<u64>() > DELETED_ROWS_MAX {
        return Ok(false);
    }
    change.host.delete_rows(tables)
}

pub(super) fn comment(
    change: &mut Change<'_>,
    kind: CommentObject,
    name: &ast::ObjectName,
    text: Option<String>,
) -> Result<()> {
    let text = text.filter(|text| !text.is_empty());
    let kind = match kind {
        CommentObject::Table => RelationKind::Table,
        CommentObject::View => RelationKind::View,
        CommentObject::MaterializedView => RelationKind::MaterializedView,
        CommentObject::Column => {
            let mut name = name.clone();
            let column = name.0.pop().and_then(|part| part.as_ident().map(identifier)).unwrap_or_default();
            let draft = change.alter(&change.lookup().any_relation(&table_name(&name)?)?)?;
            draft.position(&column)?;
            draft.notes.column(&column).comment = text;
            return Ok(());
        }
        other => return Err(Error::unsupported(format!("COMMENT ON {other}"))),
    };
    change.alter(&change.lookup().relation(&table_name(name)?, kind)?)?.notes.comment = text;
    Ok(())
}
