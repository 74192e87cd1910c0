//! Reads the documents of a table for a dump or an export, also while its columns change.

use std::path::Path;

use photondb_archive::{TableDescription, TableSpool};
use photondb_catalog::describes_plain_view;
use photondb_client::Term;
use photondb_datum::Datum;
use photondb_reql::TermType;

use crate::command_error::CommandError;
use crate::progress::Progress;
use crate::session::{Rows, SessionPool};
use crate::transfer::dump::describe;
use crate::transfer::target::exact_times;

/// The parts of a table's description that its documents must agree with.
const SHAPE: [&str; 4] = ["id", "primary_key", "columns", "leftovers"];
/// Maximum number of times that a table is read because its columns have changed.
const READS_MAX: usize = 20;

/// What all tables of a dump are read with.
pub struct Reading<'a> {
    pub pool: &'a SessionPool,
    /// For temporary files.
    pub folder: &'a Path,
    pub read_outdated: bool,
    pub progress: &'a Progress,
}

impl Reading<'_> {
    /// Collects the results of [`query`]. If the table's columns have changed meanwhile, reads it again, and also returns
    /// its new description.
    pub fn table(
        &self,
        table: &TableDescription,
        rows: Rows<'_>,
    ) -> Result<(Option<TableDescription>, TableSpool), CommandError> {
        let name = format!("{}.{}", table.database, table.table);
        self.progress.set_message(name.clone());
        let mut spool = self.spool(rows, || self.progress.advance(1, 1));
        if table.settings(&["columns"]).is_none() {
            return Ok((None, spool?));
        }
        let mut session = self.pool.open()?;
        let term = Term::db(&table.database).table_of(&table.table);
        let mut changed = None;
        for _ in 0..READS_MAX {
            let current = match describe(&mut session, &term) {
                Ok((current, _)) => current,
                // The table has been dropped or renamed since.
                Err(error) if error.query().is_some() => return Ok((changed, spool?)),
                Err(error) => return Err(error),
            };
            if current.settings(&SHAPE) == changed.as_ref().unwrap_or(table).settings(&SHAPE) {
                if changed.is_some() {
                    self.progress.warn(&format!("table {name} was read again, because its columns changed"));
                }
                return Ok((changed, spool?));
            }
            spool =
                session.rows(&query(&current, self.read_outdated)).and_then(|rows| self.spool(rows, || {}));
            changed = Some(current);
        }
        Err(CommandError::Refused(format!(
            "the columns of table {name} keep changing; dump it after the migration"
        )))
    }

    fn spool(&self, rows: Rows<'_>, count: impl Fn()) -> Result<TableSpool, CommandError> {
        let mut spool = TableSpool::new(self.folder)?;
        for document in rows {
            spool.push(&document?)?;
            count();
        }
        Ok(spool)
    }
}

/// The query for the documents of a table in a dump.
pub fn query(table: &TableDescription, read_outdated: bool) -> Vec<u8> {
    if table.settings(&["sql"]).as_ref().is_some_and(describes_plain_view) {
        return Term::call(TermType::Range, &[Datum::from(0).into()], &[]).start();
    }
    let documents = in_order(table, read_outdated);
    exact_times(table).map_or_else(|| documents.start(), |times| times.query(documents.wire()))
}

/// Returns the term for the documents of a table in the order of their stored keys.
pub fn in_order(table: &TableDescription, read_outdated: bool) -> Term {
    let mut documents = Term::db(&table.database).table_of(&table.table);
    if read_outdated {
        documents = documents.option("read_mode", "outdated");
    }
    if !has_long_key(table) {
        let order = [("index", table.primary_key.as_str().into())];
        documents = Term::call(TermType::OrderBy, &[documents], &order);
    }
    match setting(table, "leftovers") {
        Some(fields) => Term::call(TermType::Without, &[documents, fields.into()], &[]),
        None => documents,
    }
}

/// Whether keys may be numbers in strings, which `orderBy` would have to sort in memory.
fn has_long_key(table: &TableDescription) -> bool {
    let columns = setting(table, "columns");
    columns.as_ref().and_then(Datum::as_array).into_iter().flatten().any(|column| {
        let text =
            |field| column.get(field).and_then(|value| value.as_str().map(str::to_owned)).unwrap_or_default();
        text("name") == table.primary_key
            && ["numeric", "bigint"].iter().any(|long| text("type").starts_with(long))
    })
}

fn setting(table: &TableDescription, name: &str) -> Option<Datum> {
    table.settings(&[name])?.get(name)
}
