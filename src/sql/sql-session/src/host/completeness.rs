//! Statements that must see everything or fail: those with `row_security = off`, and those of `pg_dump`.

use photondb_sql_plan::{Table, TableKind};
use photondb_sql_schema::HIDDEN_KEY;
use photondb_sql_value::{Error, Result, SqlState};

use super::execution::Resources;
use super::names::{Names, UsedTable};
use super::plans::{Operation, Plan};
use crate::errors::require_worker;

impl Resources {
    /// Fails if a plan would leave out rows or fields, although the session relies on having all.
    pub(super) fn check_sees_everything(&self, plan: &Plan) -> Result<()> {
        let names = &self.environment.names;
        plan.used.iter().try_for_each(|used| names.check_row_security(&used.table))?;

        // The fields of hidden rows are hidden, too.
        let is_dumped = names.facts.settings.is_pg_dump()
            && matches!(plan.operation, Operation::Query(_))
            && names.caller.restricted_limits().is_none();
        if is_dumped {
            plan.used.iter().try_for_each(|used| self.check_has_all_fields(plan, used))?;
        }
        Ok(())
    }

    /// Fails if a document has a field that is no column of the result, and that loading the dump would not compute.
    fn check_has_all_fields(&self, plan: &Plan, UsedTable { stored, table }: &UsedTable) -> Result<()> {
        if !matches!(table.kind, TableKind::Stored | TableKind::MaterializedView) || table.is_per_user() {
            return Ok(());
        }
        require_worker()?;
        let fields = self.environment.names.descriptions.all_fields(&self.handle, stored.id)?;

        let is_saved = |field: &str| {
            plan.description.columns.iter().flatten().any(|column| column.name == field)
                || field == HIDDEN_KEY && stored.primary_key.as_str() == HIDDEN_KEY
                || stored.declarations().column(field).is_some()
                || stored.leftovers().iter().any(|name| name.as_str() == field)
                || table
                    .indexes
                    .iter()
                    .flat_map(|index| &index.computed_fields)
                    .any(|(name, _)| name == field)
        };
        let Some((field, _)) = fields.iter().find(|(field, _)| !is_saved(field)) else { return Ok(()) };

        let message = format!(
            "rows of table \"{}\" have fields that are no columns, which pg_dump would lose",
            table.name
        );
        Err(Error::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, message)
            .with_detail(format!("One of them is \"{field}\"."))
            .with_hint("Declare them with ALTER TABLE … ADD COLUMN, or use photondb dump."))
    }
}

impl Names {
    /// Fails if `row_security` is off, and the caller has only some rows of a table.
    pub(super) fn check_row_security(&self, table: &Table) -> Result<()> {
        if self.facts.settings.has_row_security() || matches!(table.kind, TableKind::View(_)) {
            return Ok(());
        }
        let hint = if table.is_per_user() {
            "In SQL, a user table has only the caller's rows. photondb dump saves those of all users."
        } else if self.caller.restricted_limits().is_some() {
            "Row rules apply to this user. Log in as one with the role service, dba or system."
        } else {
            return Ok(());
        };

        let message =
            format!("query would be affected by row-level security policy for table \"{}\"", table.name);
        Err(Error::new(SqlState::INSUFFICIENT_PRIVILEGE, message).with_hint(hint))
    }
}
