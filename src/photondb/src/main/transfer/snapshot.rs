//! Reads the documents of all tables of a dump as of one moment, with descriptions that fit them.

use std::collections::VecDeque;
use std::path::Path;
use std::sync::mpsc::sync_channel;
use std::thread;

use photondb_archive::{TableDescription, TableSpool};
use photondb_base::limits::THREAD_STACK_BYTES;
use photondb_catalog::describes_plain_view;
use photondb_client::Term;
use photondb_datum::Datum;
use photondb_datum::pseudo::keeping_microseconds;
use photondb_reql::{READ_MODE, Reason, SNAPSHOT, TermType};
use photondb_restore::{Denials, TableName, describe};

use crate::command_error::CommandError;
use crate::progress::Progress;
use crate::session::{Rows, Session, SessionPool};
use crate::transfer::documents::in_order;
use crate::transfer::table_reader::read_tables;

/// The parts of a table's description that its documents must agree with.
const SHAPE: [&str; 4] = ["id", "primary_key", "columns", "leftovers"];
/// Maximum number of snapshots that are begun because tables have changed.
const SNAPSHOTS_MAX: usize = 20;

type Finished = (TableDescription, TableSpool);

/// What all tables of a dump are read with.
pub struct Reading<'a> {
    pub pool: &'a SessionPool,
    pub denials: &'a Denials,
    /// For temporary files.
    pub folder: &'a Path,
    pub read_outdated: bool,
    /// Number of sessions, if the server has no snapshots.
    pub clients: usize,
    pub progress: &'a Progress,
}

impl Reading<'_> {
    /// Calls `done` with each table, while the next ones are read.
    pub fn all(
        &self,
        tables: Vec<TableDescription>,
        mut done: impl FnMut(&TableDescription, TableSpool) -> Result<(), CommandError>,
    ) -> Result<(), CommandError> {
        if self.read_outdated || !self.has_snapshots(&tables)? {
            if tables.len() > 1 {
                self.progress
                    .note("note: the tables are read one by one, so they may show different moments");
            }
            let queries: Vec<_> = tables.iter().map(|table| self.documents(table).start()).collect();
            let take = |position, mut rows: Rows<'_>| self.spool(&tables[position], &mut rows);
            return read_tables(self.pool, self.clients, &queries, take, |position, spool| {
                done(&tables[position], spool)
            });
        }
        let (sender, receiver) = sync_channel(1);
        thread::scope(|scope| {
            let read =
                move || keeping_microseconds(|| self.read(tables.into(), |table| sender.send(table).is_ok()));
            // Documents may be deeply nested.
            let reader = thread::Builder::new().stack_size(THREAD_STACK_BYTES).spawn_scoped(scope, read);
            let reader = reader.map_err(CommandError::Thread)?;
            receiver.into_iter().try_for_each(|(table, spool): Finished| done(&table, spool))?;
            reader.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
        })
    }

    /// RethinkDB and earlier versions have none.
    fn has_snapshots(&self, tables: &[TableDescription]) -> Result<bool, CommandError> {
        let Some(first) = tables.first() else { return Ok(true) };
        let probe = name_of(first).term().type_of().start_with(&[(READ_MODE, SNAPSHOT.into())]);
        match self.pool.open()?.value(&probe) {
            Err(error) if error.query().is_some() => Ok(false),
            result => result.map(|_| true),
        }
    }

    /// Passes the tables to `finish`, as long as that returns true.
    fn read(
        &self,
        mut rest: VecDeque<TableDescription>,
        finish: impl Fn(Finished) -> bool,
    ) -> Result<(), CommandError> {
        let (mut reader, mut describer) = (self.pool.open()?, self.pool.open()?);
        let count = rest.len();
        for _ in 0..SNAPSHOTS_MAX {
            if rest.is_empty() {
                return Ok(());
            }
            let rows = reader.rows(&self.query(&rest));
            // The snapshot lies between both descriptions, and the identities of the second continue beyond its rows.
            if self.describe_again(&mut describer, &mut rest, |table| table.field("columns").is_some())? {
                continue;
            }
            let read = rows.and_then(|mut rows| {
                while let Some(table) = rest.front() {
                    let spool = self.spool(table, &mut rows)?;
                    if !rest.pop_front().is_some_and(|table| finish((table, spool))) {
                        break;
                    }
                }
                Ok(())
            });
            let Err(error) = read else { return Ok(()) };
            let has_finished_any = rest.len() < count;
            if error.query().is_none() || !self.describe_again(&mut describer, &mut rest, |_| true)? {
                return Err(error);
            }
            if let Some(next) = rest.front().filter(|_| has_finished_any) {
                self.progress.warn(&format!(
                    "warning: a table was replaced or dropped, so {} and those after it show a later moment",
                    name_of(next)
                ));
            }
        }
        Err(CommandError::Refused("the tables keep changing; dump them after the migration".to_owned()))
    }

    /// Replaces some descriptions by current ones. Returns whether one has another shape, or is gone.
    fn describe_again(
        &self,
        session: &mut Session,
        tables: &mut VecDeque<TableDescription>,
        is_wanted: impl Fn(&TableDescription) -> bool,
    ) -> Result<bool, CommandError> {
        let mut has_changed = false;
        for table in std::mem::take(tables) {
            if !is_wanted(&table) {
                tables.push_back(table);
                continue;
            }
            let name = name_of(&table);
            match describe(session, &name, self.denials) {
                Ok(current) => {
                    has_changed |= current.description.settings(&SHAPE) != table.settings(&SHAPE);
                    tables.push_back(current.description);
                }
                Err(error) if matches!(error.reason(), Reason::Missing(_)) => {
                    self.progress
                        .warn(&format!("warning: table {name} is left out: it was dropped or renamed"));
                    has_changed = true;
                }
                Err(error) => return Err(error),
            }
        }
        Ok(has_changed)
    }

    /// The documents of one table after the other, each followed by a number.
    fn query(&self, tables: &VecDeque<TableDescription>) -> Vec<u8> {
        let end = Term::call(TermType::Range, &[1.into()], &[]);
        let parts: Vec<_> = tables.iter().flat_map(|table| [self.documents(table), end.clone()]).collect();
        Term::call(TermType::Union, &parts, &[("interleave", false.into())])
            .start_with(&[(READ_MODE, SNAPSHOT.into())])
    }

    fn documents(&self, table: &TableDescription) -> Term {
        match table.is_in_memory() || table.settings(&["sql"]).as_ref().is_some_and(describes_plain_view) {
            true => Term::call(TermType::Range, &[0.into()], &[]),
            false => in_order(table, self.read_outdated),
        }
    }

    /// Collects the documents up to the end, or up to the next number.
    fn spool(&self, table: &TableDescription, rows: &mut Rows<'_>) -> Result<TableSpool, CommandError> {
        self.progress.set_message(name_of(table).to_string());
        let mut spool = TableSpool::new(self.folder)?;
        while let Some(document @ Datum::Object(_)) = rows.next().transpose()? {
            spool.push(&document)?;
            self.progress.advance(1, 1);
        }
        Ok(spool)
    }
}

fn name_of(table: &TableDescription) -> TableName {
    TableName::new(&table.database, &table.table)
}
