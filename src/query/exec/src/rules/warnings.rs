//! Warnings about rules that are valid, but probably mistaken.

use std::sync::Arc;

use photondb_base::{IdentifierFormat, TableId};
use photondb_catalog::{ReadClause, Rules, State, Table};
use photondb_datum::Datum;
use photondb_table::{Budget, ReadOp};

use super::{LookedUpTable, check_rules};
use crate::environment::QueryContext;
use crate::error::Result;
use crate::tables::Read;
use crate::value::{DatabaseRef, TableRef};

/// Number of places in a table from which rows are sampled.
const SAMPLE_PLACES: u64 = 20;
/// Number of rows that are read at each of them.
const SAMPLE_PLACE_ROWS: usize = 25;

/// The warnings for a row of `table_config` that has been written.
pub(crate) fn warnings(query: &QueryContext, old: &Datum, new: &Datum) -> Vec<String> {
    let mut warnings = of_new_rules(query, old, new);
    warnings.extend(left_out_fields(&query.catalog(), new));
    warnings
}

/// Says why GraphQL lacks fields that the row had, or that a sample would have given it.
fn left_out_fields(state: &State, new: &Datum) -> Option<String> {
    let table =
        state.table_by_id(TableId::parse(new.get("id")?.as_str()?)?).filter(|table| table.hides_rows())?;
    let kept = table.graphql.as_ref()?.fields.as_ref()?;
    let mut warning = "The rules hide rows, so GraphQL leaves out the fields that a sample has found. Name those that every \
                       user may know in `graphql.fields`, or declare columns."
        .to_owned();

    let written = new.get("graphql")?.get("fields");
    let Some(written) = written.as_ref().and_then(Datum::as_object) else { return Some(warning) };
    let left_out = written.iter().filter(|(name, value)| !value.is_null() && !kept.contains_key(name));
    let names: Vec<String> = left_out.map(|(name, _)| format!("`{name}`")).collect();
    warning += &format!(" Left out: {}.", names.join(", "));
    (!names.is_empty()).then_some(warning)
}

fn of_new_rules(query: &QueryContext, old: &Datum, new: &Datum) -> Vec<String> {
    let state = query.catalog();
    let id = new.get("id").filter(|_| new.get("rules") != old.get("rules"));
    let table = id.and_then(|id| state.table_by_id(TableId::parse(id.as_str()?)?));
    let Some((table, stored)) = table.and_then(|table| Some((table, table.rules.as_ref()?))) else {
        return Vec::new();
    };
    // The rules are stored, whatever happens here.
    let rows = sample(query, &state, table).unwrap_or_default();
    let mut warnings: Vec<_> =
        stored.rules.read.iter().filter_map(|clause| unused_field(clause, &rows)).collect();
    let tables = check_rules(&stored.rules).unwrap_or_default();
    warnings.extend(tables.iter().filter_map(|read| unusable_table(&state, table, &stored.rules, read)));
    warnings.dedup();
    warnings
}

/// Some rows from all parts of a table.
fn sample(query: &QueryContext, state: &State, table: &Arc<Table>) -> Result<Vec<Datum>> {
    let table = TableRef {
        id: table.id,
        database: DatabaseRef { id: table.database, name: state.database_name(table) },
        name: table.name.clone(),
        primary_key: table.primary_key.clone(),
        system: false,
        identifiers: IdentifierFormat::Name,
        configuration: false,
        view: None,
        needs_caller: false,
        may_fire_triggers: false,
        is_plain_view: false,
        may_lack_documents: false,
        conditions: None,
    };
    let (handle, all) = (query.open_table::<Read>(&table)?, ReadOp::all(table.id));
    let gap = (handle.estimate(&all)? / SAMPLE_PLACES).saturating_sub(SAMPLE_PLACE_ROWS as u64);
    let (mut stream, mut rows) = (handle.read(all)?, Vec::new());
    for _ in 0..SAMPLE_PLACES {
        if !stream.next_batch(Budget { rows_max: SAMPLE_PLACE_ROWS, ..Budget::default() }, &mut rows)? {
            break;
        }
        stream.skip(gap)?;
    }
    Ok(rows)
}

fn unused_field(clause: &ReadClause, rows: &[Datum]) -> Option<String> {
    let field = clause.field()?;
    let is_unused = !rows.is_empty() && rows.iter().all(|row| field.value(row.view()).is_none());
    is_unused.then(|| {
        let (place, field, count) = (&clause.name, field.text(), rows.len());
        format!("`rules.{place}` compares the field `{field}`, which no sampled row has ({count} sampled).")
    })
}

fn unusable_table(state: &State, table: &Table, rules: &Rules, read: &LookedUpTable) -> Option<String> {
    let database = read.database.clone().unwrap_or_else(|| state.database_name(table));
    let is_referenced = rules.referenced_tables().any(|referenced| referenced == read);
    let problem = match state.table(&database, &read.name) {
        Err(_) => "does not exist",
        Ok(found) if is_referenced && found.rules.is_none() => "has no rules, and so no visible rows",
        Ok(_) => return None,
    };

    let subject = if is_referenced { "`rules.read` refers to" } else { "`rules.with` reads" };
    Some(format!("{subject} the table `{database}.{}`, which {problem}.", read.name))
}
