//! Running a statement that has writes within `WITH`.

use photondb_exec::StatementTables;
use photondb_sql_exec::Context;
use photondb_sql_tables::{Tables, Written, access_error};
use photondb_sql_value::{Error, Result, Value};

use super::plans::{Operation, Plan};

use crate::request::row_bytes;

/// Runs the steps on one snapshot, and returns the result of the last. Each gets the columns of the earlier ones as
/// further parameters.
pub(super) fn run(
    plan: &Plan,
    steps: &[(Operation, usize)],
    handle: &StatementTables,
    tables: &Tables,
    mut context: Context,
) -> Result<Written> {
    plan.targets().try_for_each(|table| handle.take_snapshot(table.id)).map_err(access_error)?;
    let mut parameters = context.parameters[..plan.description.parameters.len()].to_vec();
    let mut memory = handle.row_memory();
    let mut result = Written::default();
    for (step, width) in steps {
        context.parameters = parameters.as_slice().into();
        result = match step {
            Operation::Write(write) => write.run(tables, &context)?,
            Operation::Query(query) => {
                let mut source = query.run(&context)?;
                let mut rows = Vec::new();
                while let Some(batch) = source.next_batch()? {
                    memory.grow(batch.iter().map(|row| row_bytes(row)).sum()).map_err(access_error)?;
                    rows.extend(batch);
                }
                Written { count: rows.len() as u64, rows }
            }
            Operation::Steps(_) | Operation::Copy(..) => return Err(Error::internal("this is no step")),
        };
        for position in 0..*width {
            let column = Value::Array(result.rows.iter().map(|row| row[position].clone()).collect());
            memory.grow(column.size_bytes()).map_err(access_error)?;
            parameters.push(column);
        }
    }
    Ok(result)
}
