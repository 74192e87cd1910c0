//! The definitions that only SQL can apply to the rows that a table already has.

use photondb_client::Term;
use photondb_reql::TermType;
use photondb_restore::{items, method, text};

use super::{Planner, guarded};
use crate::files::sql_notes::CHECK_OF_SQL;
use crate::model::{Table, fields};

/// The generated columns, and the checks and unique indexes that only SQL evaluates. Each has its name for people, and its expressions.
fn computed_by_sql(table: &Table) -> Vec<(String, String)> {
    let mut found = Vec::new();
    for (name, column) in fields(table.note("columns")) {
        found.extend(text(&column, "generated").map(|sql| (format!("the generated column `{name}`"), sql)));
    }
    for (name, check) in fields(table.note("checks")) {
        if text(&check, "reql").as_deref() == Some(CHECK_OF_SQL) {
            found.push((format!("the check `{name}`"), text(&check, "sql").unwrap_or_default()));
        }
    }
    for (name, index) in fields(table.note("indexes")) {
        if let Some(prefix) = text(&index, "field_prefix") {
            let expressions =
                format!("{prefix} {:?} {:?}", items(index.get("parts")), index.get("predicate"));
            found.push((format!("the unique index `{name}`"), expressions));
        }
    }
    found
}

impl Planner {
    /// Makes sure, before anything has changed, that no stored row would lack a value or miss a check.
    pub(super) fn look_for_uncomputed_rows(&mut self) {
        for (name, present) in self.present.tables.clone() {
            let Some(wanted) = self.wanted_for(&name) else { continue };
            if self.replaced.contains(self.final_name(&name)) {
                continue;
            }

            let known = computed_by_sql(&present);
            for (what, _) in computed_by_sql(wanted).into_iter().filter(|new| !known.contains(new)) {
                let message = format!(
                    "Only SQL can apply {what} to the rows that {name} has. Add it on this server with SQL, and apply the files again."
                );
                let query = guarded(method(TermType::IsEmpty, &name.term()), Term::object(&[]), &message);
                let action = format!("check that the table is empty, because it gets {what}");
                self.add(&name, "sql", action, query).is_check = true;
            }
        }
    }
}
