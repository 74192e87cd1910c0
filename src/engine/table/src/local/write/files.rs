//! Which files a writer may put into a row.

use photondb_datum::{Datum, Text};

use super::Writer;
use crate::error::TableError;
use crate::files;
use crate::local::table::TableState;
use crate::local::transaction::Transaction;
use crate::violation::{RefusedRow, Violation};

impl Writer<'_> {
    /// The error for a changed row that names a file which the writer may not name, or names it wrongly.
    #[inline]
    pub(super) fn misnamed_file(
        &self,
        state: &TableState,
        old: &Datum,
        new: &Datum,
    ) -> Result<Option<RefusedRow>, TableError> {
        if state.file_columns().is_empty() || self.reshapes.is_some() {
            return Ok(None);
        }
        for (column, file) in state.added_files(Some(old), Some(new)) {
            let transaction = self.transaction.ok_or(TableError::ReadOnly)?;
            if let Some(refusal) = self.refusal_of_file(transaction, column, &file)? {
                return Ok(Some(refusal));
            }
        }
        Ok(None)
    }

    fn refusal_of_file(
        &self,
        transaction: &Transaction,
        column: &Text,
        file: &Datum,
    ) -> Result<Option<RefusedRow>, TableError> {
        let id = files::id_of(file);
        let record = match transaction.file_record(&id)? {
            Some(record) if transaction.has_file_in_hand(&id) || self.may_name(&record)? => record,
            // The error is the same for a file of others, whose existence stays secret.
            _ => {
                let message = format!(
                    "Column `{column}` names a file that you have neither uploaded nor may read, or that this server does not have."
                );
                return Ok(Some(RefusedRow::new(Violation::Rule, message)));
            }
        };

        if files::value_of(&record).as_ref() == Some(file) {
            return Ok(None);
        }
        let message = format!("Column `{column}` needs the file exactly as its upload has returned it.");
        Ok(Some(RefusedRow::new(Violation::WrongType(column.clone()), message)))
    }

    fn may_name(&self, record: &Datum) -> Result<bool, TableError> {
        match &self.op.rules {
            Some(rules) => rules.may_name_file(record),
            // The server itself copies rows, which it does past their hooks.
            None => Ok(self.op.skip.hook()),
        }
    }
}
