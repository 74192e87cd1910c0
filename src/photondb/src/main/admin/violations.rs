//! The part of `photondb check` that needs SQL: generated columns, and the checks and unique indexes that only SQL evaluates.

use std::path::Path;
use std::sync::Arc;

use photondb::{CacheSize, Database, DatabaseOptions};
use photondb_catalog::{Table, stored_state};
use photondb_datum::{Datum, packed};
use photondb_member::group_engine;
use photondb_seal::KeyRing;
use photondb_server::database::local_tables;
use photondb_storage::{Direction, Engine, KeyRange, RealDisk, TreeId};
use photondb_table::TableError;
use photondb_table::limits::CHECK_PROBLEMS_MAX;

use super::check::{MeaningError, open};
use crate::data_directory;
use crate::output::counted;
use crate::printable::printable;

/// The cache for each partition. Its rows are read once.
const PARTITION_CACHE_BYTES: u64 = 16 << 20;

/// The rows that the directory has of a partitioned table. `None` for other tables, which the database reads.
type Rows<'a> = Option<&'a mut dyn Iterator<Item = Result<Datum, TableError>>>;

/// The rows of a directory that violate such constraints.
#[derive(Default)]
pub(super) struct Violations {
    /// The first ones of each table, and what was not checked.
    lines: Vec<String>,
    count: u64,
    /// Whether the directory does not suffice to check all rows.
    is_incomplete: bool,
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
        if let Err(error) = searched {
            found.lines.push(format!("the constraints of SQL were not checked: {error}"));
            found.is_incomplete = true;
        }
        found
    }

    /// Returns the number of problems.
    pub(super) fn print(&self) -> u64 {
        for line in &self.lines {
            println!("  {}", printable(line));
        }
        if self.is_incomplete {
            println!(
                "On a running server, `ALTER TABLE … VALIDATE CONSTRAINT …` tests a check, and `update({{}}, \
                 {{ignoreWriteHook: true}})` also mends generated columns and unique indexes."
            );
        }
        self.count
    }

    pub(super) fn is_incomplete(&self) -> bool {
        self.is_incomplete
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

        // As a copy without a directory, it expires no rows, and only reads cold files.
        photondb_server::cold::attach(engine.as_ref(), &data_directory::options(directory, keys))?;
        let options = DatabaseOptions { is_copy: true, ..DatabaseOptions::in_memory() };
        let database = Database::open_on(engine, &options, local_tables)?;
        for table in tables {
            let name = format!("{}.{}", state.database_name(table), table.name);
            let Some(home) = &table.partitioning.home else {
                self.search_table(&database, &name, table, None);
                continue;
            };

            let mut engines = Vec::new();
            for folder in home.groups().filter_map(|group| group_engine(directory, group)) {
                engines.push(open(RealDisk::open_unchanged(folder, keys)?, PARTITION_CACHE_BYTES)?);
            }
            let mut rows = engines.iter().flat_map(|engine| stored_rows(engine.as_ref(), table.tree));
            self.search_table(&database, &name, table, Some(&mut rows));
            if engines.len() < home.shards.len() {
                self.note_unchecked(&name, "some of its partitions are only on other servers");
            }
        }
        Ok(())
    }

    fn note_unchecked(&mut self, name: &str, reason: &str) {
        self.lines
            .push(format!("{name}: not all rows were checked against the constraints of SQL: {reason}"));
        self.is_incomplete = true;
    }

    fn search_table(&mut self, database: &Database, name: &str, table: &Arc<Table>, rows: Rows<'_>) {
        let mut count = 0;
        let mut report = |key: &Datum, fault: &str| {
            count += 1;
            if count <= CHECK_PROBLEMS_MAX as u64 {
                let key = key.print_truncated().split_whitespace().collect::<Vec<_>>().join(" ");
                self.lines.push(format!("{name}: the document with the primary key `{key}` {fault}"));
            }
        };
        let verified = verify(database, table, rows, &mut report);

        self.count += count;
        if let Some(left) = count.checked_sub(CHECK_PROBLEMS_MAX as u64).filter(|left| *left > 0) {
            self.lines.push(format!("{name}: and {} more", counted(left, "problem")));
        }
        if let Err(reason) = verified {
            self.note_unchecked(name, &reason);
        }
    }
}

fn stored_rows(engine: &dyn Engine, tree: TreeId) -> impl Iterator<Item = Result<Datum, TableError>> {
    let mut cursor = engine.snapshot().range(tree, KeyRange::all(), Direction::Forward);
    let entries = std::iter::from_fn(move || cursor.next().transpose());
    entries.map(|entry| Ok(packed::decode(entry?.1)?))
}

#[cfg(feature = "sql")]
fn verify(
    database: &Database,
    table: &Arc<Table>,
    rows: Rows<'_>,
    report: &mut dyn FnMut(&Datum, &str),
) -> Result<(), String> {
    photondb_sql_session::verify_constraints(&database.components(), table, rows, report)
        .map_err(|error| error.message().to_owned())
}

#[cfg(not(feature = "sql"))]
fn verify(_: &Database, _: &Arc<Table>, _: Rows<'_>, _: &mut dyn FnMut(&Datum, &str)) -> Result<(), String> {
    Err("this program was built without SQL".to_owned())
}
