//! Inserting the rows of `COPY FROM`.

use photondb_sql_exec::{Context, PreparedExpressions, Row};
use photondb_sql_plan::{Field, Schema, Table, bind_table_expression, parse_expression};
use photondb_sql_tables::{Tables, Visibility, insert_rows};
use photondb_sql_value::Result;

/// Inserts rows, and returns their number. The session computes the defaults that read the clock or a sequence.
pub(super) fn copy_rows(
    tables: &Tables,
    context: &Context,
    schema: &dyn Schema,
    table: &Table,
    fields: &[Field],
    rows: &[Row],
    visibility: &Visibility,
) -> Result<u64> {
    let mut fields = fields.to_vec();
    let mut defaults = Vec::new();
    for (position, column) in
        table.columns.iter().enumerate().filter(|(_, column)| column.has_session_default)
    {
        if let Some(text) = &column.default_in(&table.schema)
            && !fields.contains(&Field::Column(position))
            && !fields.contains(&Field::Document)
        {
            fields.push(Field::Column(position));
            let home = Table { schema: table.schema.clone(), ..Table::default() };
            defaults.push(bind_table_expression(&parse_expression(text)?, &home, Some(column.ty), schema)?);
        }
    }
    let defaults = match defaults.is_empty() {
        true => None,
        false => Some(PreparedExpressions::new(defaults, &[], tables)?.start(context)),
    };
    insert_rows(tables, table, &fields, rows, defaults.as_ref(), visibility, context.environment.as_ref())
}
