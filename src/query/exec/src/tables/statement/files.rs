//! Who may read a file, and put it into a row: whoever may read a row that names it, and until then its uploader.

use std::sync::Arc;

use photondb_base::Cancel;
use photondb_catalog::{HiddenIndex, Permission, Principal, Scope, Table};
use photondb_datum::Datum;
use photondb_reql::{ErrorKind, ReqlError};
use photondb_table::files::{self, UPLOADER};
use photondb_table::{Budget, FileLimits, ProgramError, ReadMode, TableError};

use super::{AccessError, Result, StatementTables};
use crate::environment::{QueryContext, QueryServices};
use crate::error::EvalError;
use crate::executor::Executor;
use crate::tables::Read;

/// The rows of a batch after the first, which usually decides alone.
const LATER_ROWS: usize = 256;

/// A principal, as the reader of files.
pub struct FileReader {
    services: Arc<QueryServices>,
    principal: Principal,
}

/// Whether the rows that a table keeps after their deletion count.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Deleted {
    Included,
    Ignored,
}

impl Executor {
    /// The files as a principal sees them.
    pub fn file_reader(&self, principal: &Principal) -> FileReader {
        let executor = if self.restricted_limits(principal).is_some() { self.for_restricted() } else { self };
        FileReader { services: executor.services(), principal: principal.clone() }
    }
}

impl FileReader {
    pub(in crate::tables) fn of_query(query: &QueryContext) -> Self {
        Self { services: Arc::clone(&query.services), principal: query.principal.clone() }
    }

    /// The value of a file that the principal sees in a column whose limits `is_wanted` accepts.
    pub fn find(
        &self,
        id: &str,
        is_wanted: &dyn Fn(&FileLimits) -> bool,
    ) -> std::result::Result<Option<Datum>, ReqlError> {
        self.search(id, Deleted::Ignored, is_wanted).map_err(|error| match error {
            AccessError::Query(error) => error,
            AccessError::Refused(row) => ReqlError::op_failed(row.message),
        })
    }

    /// Whether the principal has uploaded the file of a record, and no row has claimed it yet.
    pub fn has_uploaded(&self, record: &Datum) -> bool {
        record.get(UPLOADER).is_some_and(|uploader| self.principal.uid().map(Datum::String) == Some(uploader))
    }

    pub(in crate::tables) fn may_name(&self, record: &Datum) -> std::result::Result<bool, TableError> {
        if record.get(UPLOADER).is_some() {
            return Ok(self.has_uploaded(record));
        }

        // A restore stores its files before their rows.
        let state = self.services.catalog.state();
        let scope = state.file_store().map(|store| Scope::Table(store.parts.database, store.parts.id));
        if scope.is_some_and(|scope| state.check_access(&self.principal, Permission::Read, scope).is_ok()) {
            return Ok(true);
        }

        match self.search(&files::id_of(record), Deleted::Included, &|_| true) {
            Err(AccessError::Query(error)) => Err(ProgramError::from(EvalError::from(error)).into()),
            found => Ok(matches!(found, Ok(Some(_)))),
        }
    }

    fn search(
        &self,
        id: &str,
        deleted: Deleted,
        is_wanted: &dyn Fn(&FileLimits) -> bool,
    ) -> Result<Option<Datum>> {
        let state = self.services.catalog.state();
        let mut places = Vec::new();
        for table in state.tables_with_files().map_err(EvalError::from)? {
            if table.is_staged() || table.holds_deleted_rows() && deleted == Deleted::Ignored {
                continue;
            }
            let is_searched = |index: &&HiddenIndex| {
                let column = table.declarations().column(&index.field);
                column.is_some_and(|column| column.holds_files() && is_wanted(&column.files))
            };
            places.extend(table.file_indexes.iter().filter(is_searched).map(|index| (table, index)));
        }

        // An index that is being built costs a scan of its table.
        places.sort_by_key(|(_, index)| !index.ready);
        for (table, index) in places {
            match self.search_column(table, index, id) {
                Ok(None) => {}
                Err(AccessError::Query(error)) if error.kind == ErrorKind::Permission => {}
                found => return found,
            }
        }
        Ok(None)
    }

    fn search_column(&self, table: &Table, index: &HiddenIndex, id: &str) -> Result<Option<Datum>> {
        let file_in = |row: &Datum| {
            files::named_in(row, &index.field).into_iter().find(|file| files::id_of(file).as_str() == id)
        };
        let mut stream = self.services.tables.shards.read(table.rows_under(index, id))?;
        let mut opened = None;
        let mut rows_max = 1;
        loop {
            let mut rows = Vec::new();
            let has_more = stream.next_batch(Budget { rows_max, ..Budget::default() }, &mut rows)?;
            for row in rows.iter().filter(|row| file_in(row).is_some()) {
                // The rules may look up other tables, so they are only bound once there is a row.
                let opened = match &opened {
                    Some(opened) => opened,
                    None => opened.insert(self.statement().open_with(table.id, None)?),
                };
                let handle = opened.handle::<Read>()?;
                let seen = match row.get(&table.primary_key) {
                    Some(key) if opened.has_row_rules() => handle.get(&key, ReadMode::Single)?,
                    _ => Some(row.clone()),
                };
                if let Some(file) = seen.as_ref().and_then(file_in) {
                    return Ok(Some(file));
                }
            }
            if !has_more {
                return Ok(None);
            }
            rows_max = LATER_ROWS;
        }
    }

    fn statement(&self) -> StatementTables {
        let services = Arc::clone(&self.services);
        StatementTables::new(
            services,
            Arc::default(),
            self.principal.clone(),
            Cancel::default(),
            Arc::default(),
        )
    }
}
