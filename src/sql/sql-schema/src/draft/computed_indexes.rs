//! Unique indexes that ReQL cannot evaluate. SQL stores their values in undeclared fields, as it does generated columns.

use photondb_sql_plan::{Expr, parse_expression};
use photondb_sql_value::{Kind, Result};

use super::indexes::{listed, wrapped};
use super::{Draft, Step};
use crate::compile::quoted;
use crate::notes::IndexNote;

impl Draft<'_> {
    /// Whether the values can be keys, and their fields would not appear as columns.
    pub(super) fn can_compute_index(&self, parts: &[Expr]) -> bool {
        let is_key = |part: &Expr| !part.ty.is_array && part.ty.kind != Kind::Jsonb;
        let infers_columns = self.notes.infers_columns.unwrap_or(self.table.is_sampled);
        parts.iter().all(is_key) && !infers_columns && self.declarations.table_type.is_none()
    }

    /// Has the fields of an index filled, and returns the body of the function that reads them.
    pub(super) fn computed_index_value(
        &mut self,
        name: &str,
        note: &mut IndexNote,
        parts: &[Expr],
    ) -> Result<String> {
        // The values stay if the index is only compiled again because a column has a new name.
        let is_filled =
            note.field_prefix.is_some() && self.steps().iter().any(|step| matches!(step, Step::Rename(..)));
        if note.field_prefix.is_none() {
            note.field_prefix = Some(self.unused_field_prefix(name));
            self.host.notice(format!(
                "only SQL can evaluate the index \"{name}\", so only servers with SQL can write to the table"
            ));
        }
        note.columns.clear();

        let fields = note.computed_fields();
        let types = parts.iter().map(|part| part.ty.without_modifier()).chain([Kind::Bool.into()]);
        for ((field, text), ty) in fields.iter().zip(types) {
            if !is_filled
                && let Some(value) =
                    self.bind_for_stored_rows(&parse_expression(text)?, ty, "this unique index")?
            {
                self.needs_copy = true;
                self.rewrite(Some(Step::Compute(field.as_str().into(), ty, value)));
            }
        }

        let mut values: Vec<String> =
            fields.iter().map(|(field, _)| format!("row({})", quoted(field))).collect();
        let predicate = values.split_off(parts.len()).pop();
        if note.are_nulls_equal {
            values = values.iter().map(|value| wrapped(value)).collect();
        }
        Ok(match predicate {
            Some(predicate) => format!("r.branch({predicate}, {}, null)", listed(values)),
            None => listed(values),
        })
    }

    /// An index keeps its fields when it is renamed, so another one may have this name now.
    fn unused_field_prefix(&self, name: &str) -> String {
        let mut prefix = format!("_index:{name}:");
        while self.notes.indexes.values().any(|other| other.field_prefix.as_ref() == Some(&prefix)) {
            prefix.push(':');
        }
        prefix
    }

    /// Removes the fields of an index from the stored rows.
    pub(super) fn remove_computed_fields(&mut self, note: &mut IndexNote) {
        for (field, _) in note.computed_fields() {
            self.rewrite(Some(Step::Remove(field.as_str().into())));
        }
        note.field_prefix = None;
    }
}
