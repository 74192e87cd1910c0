//! The checks that depend on the time zone of the session, such as `at <= now()` for a `timestamp`.

use std::fmt;
use std::sync::Arc;

use photondb_datum::Datum;
use photondb_sql_exec::RowExpression;
use photondb_sql_plan::{Column, ColumnId, ExprKind, Table};
use photondb_sql_value::{Environment, FixedEnvironment, Result, Type, Value, stored};
use photondb_table::{OwnChecks, RowError};

/// Those of one table, for one statement.
struct ZonedChecks {
    checks: Vec<ZonedCheck>,
    environment: FixedEnvironment,
}

struct ZonedCheck {
    name: String,
    /// The columns that the condition reads.
    inputs: Vec<(String, Type)>,
    condition: RowExpression,
}

/// The checks that a statement must evaluate itself. In UTC, the functions of the table are right.
pub(super) fn zoned_checks(
    table: &Table,
    environment: &dyn Environment,
) -> Result<Option<Arc<dyn OwnChecks>>> {
    if environment.time_zone().name() == "UTC" {
        return Ok(None);
    }

    let mut checks = Vec::new();
    for check in &table.checks {
        let Some(condition) = &check.in_zone else { continue };
        let mut columns: Vec<Column> = Vec::new();
        condition.visit(&mut |part| {
            if let ExprKind::Column(id) = part.kind {
                columns.push(Column { id, ty: part.ty });
            }
        });
        let input = |&Column { id: ColumnId(position), .. }: &Column| {
            let column = &table.columns[position as usize];
            (column.name.clone(), column.ty)
        };
        checks.push(ZonedCheck {
            name: check.name.clone(),
            inputs: columns.iter().map(input).collect(),
            condition: RowExpression::new(condition, &columns)?,
        });
    }
    if checks.is_empty() {
        return Ok(None);
    }

    let time = environment.transaction_time();
    let environment = FixedEnvironment { time_zone: environment.time_zone().clone(), time };
    Ok(Some(Arc::new(ZonedChecks { checks, environment })))
}

impl OwnChecks for ZonedChecks {
    fn passes(&self, name: &str, row: &Datum) -> Option<Result<bool, RowError>> {
        let check = self.checks.iter().find(|check| check.name == name)?;
        let value =
            |(name, ty): &(String, Type)| stored::from_datum(&row.get(name).unwrap_or(Datum::Null), *ty);
        let values: Vec<Value> = check.inputs.iter().map(value).collect::<Option<_>>()?;

        let result = check.condition.evaluate(&values, &self.environment);
        Some(result.map(|value| value != Value::Bool(false)).map_err(|error| RowError::new(error.message())))
    }
}

impl fmt::Debug for ZonedChecks {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_list().entries(self.checks.iter().map(|check| &check.name)).finish()
    }
}
