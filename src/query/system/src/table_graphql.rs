//! The setting `graphql` of `table_config`.

use photondb_catalog::graphql::GraphqlSettings;
use photondb_catalog::{Database, Permission, Scope, State, Table};
use photondb_datum::Datum;
use photondb_exec::SystemWrite;
use photondb_reql::ReqlError;
use photondb_table::{Budget, ReadOp, TableError};

use super::table_permissions::require;
use super::{Sources, refused};

/// Number of places in a table from which rows are sampled.
const SAMPLE_PLACES: u64 = 20;
/// Number of rows that are read at each of them.
const SAMPLE_PLACE_ROWS: usize = 50;

/// Parses the setting in a row. Without columns or `fields`, a sample of the table gives the types. `table` is the table
/// before the write, and `database` is where it will be.
pub(super) fn define_graphql(
    sources: &Sources,
    state: &State,
    write: &SystemWrite<'_>,
    table: Option<&Table>,
    database: &Database,
) -> Result<Option<GraphqlSettings>, ReqlError> {
    let parsed = GraphqlSettings::parse(&write.new.get("graphql").unwrap_or(Datum::Null));
    let Some(mut settings) = parsed.map_err(|error| refused(&error))? else { return Ok(None) };
    let former = table.and_then(|table| table.graphql.as_deref());
    settings.check_relations(state, database, former).map_err(|error| refused(&error))?;
    if let Some(former) = former {
        settings.inherit_sample(former);
    }

    let has_columns =
        write.new.get("columns").is_some_and(|it| it.as_array().is_some_and(|it| !it.is_empty()));
    if settings.fields.is_none() && !has_columns {
        let mut rows = Vec::new();
        if let Some(table) = table {
            // The names of fields are data.
            require(state, write, Permission::Read, Scope::Table(table.database, table.id))?;
            rows = sample(sources, table).map_err(|error| refused(&error.into()))?;
        }
        settings.infer_fields(&rows);
    }
    Ok(Some(settings))
}

/// Some rows from all parts of a table.
fn sample(sources: &Sources, table: &Table) -> Result<Vec<Datum>, TableError> {
    let all = ReadOp::all(table.id);
    let gap = (sources.shards.estimate(&all)? / SAMPLE_PLACES).saturating_sub(SAMPLE_PLACE_ROWS as u64);
    let mut stream = sources.shards.read(all)?;
    let mut rows = Vec::new();
    for _ in 0..SAMPLE_PLACES {
        if !stream.next_batch(Budget { rows_max: SAMPLE_PLACE_ROWS, ..Budget::default() }, &mut rows)? {
            break;
        }
        stream.skip(gap)?;
    }
    Ok(rows)
}
