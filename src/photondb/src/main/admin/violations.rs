//! The part of `photondb check` that needs SQL: generated columns, and the checks and unique indexes that only SQL evaluates.

use std::path::Path;
use std::sync::Arc;

use photondb::{CacheSize, Database, DatabaseOptions};
use photondb_catalog::{Table, stored_state};
use photondb_datum::Datum;
use photondb_seal::KeyRing;
use photondb_server::database::local_tables;
use photondb_storage::RealDisk;
use photondb_table::limits::CHECK_PROBLEMS_MAX;

use super::check::{MeaningError, open};
use crate::output::counted;
use crate::printable::printable;

/// The rows of a directory that violate such constraints.
#[derive(Default)]
pub(super) struct Violations {
    /// The first ones of each table, and what was not checked.
    lines: Vec<String>,
    count: u64,
    /// Why no table could be checked.
    failure: Option<MeaningError>,
}

impl Violations {
    pub(super) fn find(directory: &Path, keys: Option<&KeyRing>) -> Self {
        let mut found = Self::default();

        // Functions of users may be deeply nested.
        let searched = std::thread::scope(|scope| {
            let thread = std::thread::Builder::new().stack_size(photondb_base::limits::THREAD_STACK_BYTES);
            let search = thread.spawn_scoped(scope, || found.search(directory, keys))?;
            search.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
        });
        Self { failure: searched.err(), ..found }
    }

    /// Returns the number of problems. The directory of a member may need its cluster to be opened, which is none.
    pub(super) fn print(&self, is_member: bool) -> u64 {
        for line in &self.lines {
            println!("  {}", printable(line));
        }
        let Some(error) = &self.failure else { return self.count };
        println!("  the constraints of SQL were not checked: {error}");
        self.count + u64::from(!is_member)
    }

    fn search(&mut self, directory: &Path, keys: Option<&KeyRing>) -> Result<(), MeaningError> {
        let engine = open(RealDisk::open_unchanged(directory, keys)?, CacheSize::Automatic.bytes())?;
        let Some(state) = stored_state(engine.snapshot().as_ref())? else { return Ok(()) };
        let has_constraints =
            |table: &&Arc<Table>| table.declarations().has_sql_constraints() && !table.sync.is_replica;
        let tables: Vec<_> = state.tables().filter(has_constraints).collect();
        if tables.is_empty() {
            return Ok(());
        }

        // As a copy without a directory, it expires no rows and touches no files.
        let options = DatabaseOptions { is_copy: true, ..DatabaseOptions::in_memory() };
        let database = Database::open_on(engine, &options, local_tables)?;
        for table in tables {
            self.search_table(&database, &format!("{}.{}", state.database_name(table), table.name), table);
        }
        Ok(())
    }

    fn search_table(&mut self, database: &Database, name: &str, table: &Arc<Table>) {
        let mut count = 0;
        let mut report = |key: &Datum, fault: &str| {
            count += 1;
            if count <= CHECK_PROBLEMS_MAX as u64 {
                let key = key.print_truncated().split_whitespace().collect::<Vec<_>>().join(" ");
                self.lines.push(format!("{name}: the document with the primary key `{key}` {fault}"));
            }
        };
        let verified = match table.partitioning.home {
            Some(_) => Err("its rows are in partitions".to_owned()),
            None => verify(database, table, &mut report),
        };

        self.count += count;
        if let Some(left) = count.checked_sub(CHECK_PROBLEMS_MAX as u64).filter(|left| *left > 0) {
            self.lines.push(format!("{name}: and {} more", counted(left, "problem")));
        }
        if let Err(reason) = verified {
            self.lines
                .push(format!("{name}: not all rows were checked against the constraints of SQL: {reason}"));
        }
    }
}

#[cfg(feature = "sql")]
fn verify(
    database: &Database,
    table: &Arc<Table>,
    report: &mut dyn FnMut(&Datum, &str),
) -> Result<(), String> {
    photondb_sql_session::verify_constraints(&database.components(), table, report)
        .map_err(|error| error.message().to_owned())
}

#[cfg(not(feature = "sql"))]
fn verify(_: &Database, _: &Arc<Table>, _: &mut dyn FnMut(&Datum, &str)) -> Result<(), String> {
    Err("this program was built without SQL".to_owned())
}
