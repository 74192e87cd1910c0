//! A check that has its condition both in SQL and as a function. Only the function is enforced.

use photondb_catalog::sql_text::has_name;
use photondb_restore::text;

use super::Planner;
use super::columns::{pending_renames, with_new_names};
use super::types::are_compared_alike;
use crate::error::Mistake;
use crate::files::sql_notes::CHECK_OF_SQL;
use crate::model::{Table, name_of};

struct Condition {
    sql: String,
    function: String,
}

/// `None` unless the check has both forms.
fn condition(table: &Table, check: &str) -> Option<Condition> {
    let function = text(&table.entry("checks", check)?, "function")?;
    let note = table.note("checks")?.get(check)?;

    // SQL ignores a note that was made for another function.
    if function == CHECK_OF_SQL || text(&note, "reql")? != function {
        return None;
    }
    Some(Condition { sql: text(&note, "sql")?, function })
}

/// A column in a condition that gets a type for which SQL may make another function.
fn retyped_column(sql: &str, present: &Table, wanted: &Table) -> Option<String> {
    let renames = pending_renames(present, wanted);
    wanted.list("columns").iter().find_map(|column| {
        let name = name_of(column);
        let former = renames.iter().find(|(_, new)| *new == name).map_or(&name, |(former, _)| former);
        let from = text(&present.entry("columns", former)?, "type")?;
        let to = text(column, "type")?;
        (!are_compared_alike(&from, &to) && has_name(sql, &name)).then_some(name)
    })
}

impl Planner {
    /// Fails if a check keeps a function that was made for another condition, or for another type of a column.
    pub(super) fn check_functions_of_checks(&self) -> Result<(), Mistake> {
        for (_, present, wanted) in self.kept_tables() {
            let renames = pending_renames(&present, &wanted);
            for (position, name) in wanted.list("checks").iter().map(name_of).enumerate() {
                let Some((former, new)) = condition(&present, &name).zip(condition(&wanted, &name)) else {
                    continue;
                };
                if with_new_names(&former.function, &renames) != new.function {
                    continue;
                }

                let is_renamed = former.function != new.function;
                let change = match retyped_column(&new.sql, &present, &wanted) {
                    Some(column) => format!("reads `{column}`, which gets another type"),
                    None if former.sql != new.sql && !is_renamed => "has another `sql`".to_owned(),
                    None => continue,
                };
                let message = format!(
                    "The check `{name}` {change}, but keeps its `function`, which is what is enforced. Make this \
                     change with SQL, and pull it. If the function is still right, give the check another name."
                );
                return Err(wanted.source.mistake(&format!("checks[{position}]"), message));
            }
        }
        Ok(())
    }
}
