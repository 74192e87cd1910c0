//! Reads the documents of all tables of a dump as of one moment, with descriptions that fit them.

use std::collections::{BTreeSet, VecDeque};
use std::path::Path;
use std::sync::mpsc::{Sender, sync_channel};
use std::thread;

use photondb_archive::{TableDescription, TableSpool};
use photondb_base::limits::THREAD_STACK_BYTES;
use photondb_catalog::{FILES_DATABASE, describes_plain_view};
use photondb_client::Term;
use photondb_datum::Datum;
use photondb_datum::pseudo::keeping_microseconds;
use photondb_reql::{ErrorKind, READ_MODE, Reason, SNAPSHOT, TermType};
use photondb_restore::{Cause, Denials, JsonTexts, Server, TableName, describe, files};

use crate::command_error::CommandError;
use crate::printable::printable;
use crate::progress::Progress;
use crate::session::{Rows, Session, SessionPool};
use crate::transfer::completeness::Completeness;
use crate::transfer::documents::{in_order, table_term};
use crate::transfer::dump::{add_deleted_rows, chosen_tables};
use crate::transfer::flaws::Flaws;
use crate::transfer::table_choice::TableChoice;
use crate::transfer::table_reader::read_tables;

/// The parts of a table's description that its documents must agree with.
const SHAPE: [&str; 4] = ["id", "primary_key", "columns", "leftovers"];
/// Maximum number of snapshots that are begun because tables have changed.
const SNAPSHOTS_MAX: usize = 20;

type Finished = (TableDescription, Contents);

/// What was read of a table.
pub struct Contents {
    pub documents: TableSpool,
    /// The files that they name, unless there are none.
    pub files: Option<TableSpool>,
}

/// What has happened to some tables since they were described.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Change {
    None,
    Reshaped,
    /// One was dropped or renamed.
    Gone,
}

/// What all tables of a dump are read with.
pub struct Reading<'a> {
    pub pool: &'a SessionPool,
    pub choices: &'a [TableChoice],
    pub completeness: Completeness,
    /// For temporary files.
    pub folder: &'a Path,
    pub read_outdated: bool,
    /// Number of sessions, if the server has no snapshots.
    pub clients: usize,
    pub progress: &'a Progress,
    /// Receives a sentence for each document that is left out.
    pub omissions: Sender<String>,
    /// Whether the server can return the texts of JSON, once it was asked.
    pub has_json_texts: std::sync::OnceLock<bool>,
    /// Whether it has the option `accept_incomplete`, once it was asked.
    pub accepts_incomplete: std::sync::OnceLock<bool>,
}

impl Reading<'_> {
    /// Calls `done` with each table, while the next ones are read.
    pub fn all(
        &self,
        tables: Vec<TableDescription>,
        mut done: impl FnMut(&TableDescription, Contents) -> Result<(), CommandError>,
    ) -> Result<(), CommandError> {
        let mut done = |table: &TableDescription, spool| match self.json_texts(table) {
            Some(texts) => done(&texts.announce(table.clone()), spool),
            None => done(table, spool),
        };

        if self.read_outdated || !self.has_snapshots(&tables)? {
            if tables.len() > 1 {
                self.progress
                    .note("note: the tables are read one by one, so they may show different moments");
            }
            let queries: Vec<_> = tables.iter().map(|table| self.contents(table).start()).collect();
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

    /// RethinkDB has none.
    fn has_snapshots(&self, tables: &[TableDescription]) -> Result<bool, CommandError> {
        let Some(first) = tables.first() else { return Ok(true) };
        let probe = name_of(first).term().type_of().start_with(&[(READ_MODE, SNAPSHOT.into())]);
        match self.pool.open()?.value(&probe) {
            Err(error) if is_unknown_feature(&error) => Ok(false),
            Err(error) if Session::cause(&error) == Cause::Denied => self
                .completeness
                .excuse(format!("the tables cannot be read at one moment: {error}"))
                .map(|()| false),
            // The table has been dropped since, which the first snapshot notices.
            Err(error) if matches!(error.reason(), Reason::Missing(_)) => Ok(true),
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
        let mut has_finished_any = false;
        for _ in 0..SNAPSHOTS_MAX {
            if rest.is_empty() {
                return Ok(());
            }
            let rows = reader.documents(&self.query(&rest));

            // The snapshot lies between both descriptions, and the identities of the second continue beyond its rows.
            let mut change =
                self.describe_again(&mut describer, &mut rest, |table| table.field("columns").is_some())?;
            if change == Change::None {
                let read = rows.and_then(|mut rows| {
                    while let Some(table) = rest.front() {
                        let spool = self.spool(table, &mut rows)?;
                        has_finished_any = true;
                        if !rest.pop_front().is_some_and(|table| finish((table, spool))) {
                            break;
                        }
                    }
                    Ok(())
                });
                let Err(error) = read else { return Ok(()) };
                if error.query().is_some() {
                    change = self.describe_again(&mut describer, &mut rest, |_| true)?;
                }
                if change == Change::None {
                    return Err(error);
                }
            }

            if has_finished_any {
                let text = "a table was replaced, renamed or dropped during the dump, so its tables show different moments";
                self.progress.suspend(|| self.completeness.excuse(text.to_owned()))?;
            } else if change == Change::Gone {
                self.add_renamed(&mut describer, &mut rest)?;
            }
        }
        Err(CommandError::Refused("the tables keep changing; dump them after the migration".to_owned()))
    }

    /// Replaces some descriptions by current ones, and removes those of tables that are gone.
    fn describe_again(
        &self,
        session: &mut Session,
        tables: &mut VecDeque<TableDescription>,
        is_wanted: impl Fn(&TableDescription) -> bool,
    ) -> Result<Change, CommandError> {
        let denials = Denials::read(session)?.unwrap_or_default();
        let mut change = Change::None;
        for table in std::mem::take(tables) {
            if !is_wanted(&table) {
                tables.push_back(table);
                continue;
            }
            match describe(session, &name_of(&table), &denials) {
                Ok(current) => {
                    if current.description.settings(&SHAPE) != table.settings(&SHAPE) {
                        change = change.max(Change::Reshaped);
                    }
                    tables.push_back(current.description);
                }
                Err(error) if matches!(error.reason(), Reason::Missing(_)) => change = Change::Gone,
                Err(error) => return Err(error),
            }
        }
        Ok(change)
    }

    /// Adds the chosen tables that are not among these. A table that is gone may be one of them.
    fn add_renamed(
        &self,
        session: &mut Session,
        tables: &mut VecDeque<TableDescription>,
    ) -> Result<(), CommandError> {
        let known: BTreeSet<_> = tables.iter().map(name_of).collect();
        let denials = Denials::read(session)?.unwrap_or_default();

        let mut added = Vec::new();
        for name in chosen_tables(session, self.choices, "--export")? {
            if !known.contains(&name) {
                let described = describe(session, &name, &denials)?;
                described
                    .omissions
                    .into_iter()
                    .try_for_each(|omission| self.completeness.excuse(omission))?;
                added.push(described.description);
            }
        }
        add_deleted_rows(session, &mut added, &denials)?;
        tables.extend(added);
        Ok(())
    }

    /// The documents of one table after the other, each followed by a number.
    fn query(&self, tables: &VecDeque<TableDescription>) -> Vec<u8> {
        let parts: Vec<_> = tables.iter().flat_map(|table| [self.contents(table), end()]).collect();
        in_sequence(&parts).start_with(&[(READ_MODE, SNAPSHOT.into())])
    }

    /// The documents of a table. If it has columns of files, a number and those files follow.
    fn contents(&self, table: &TableDescription) -> Term {
        match self.files(table) {
            Some(files) => in_sequence(&[self.documents(table), end(), files]),
            None => self.documents(table),
        }
    }

    fn files(&self, table: &TableDescription) -> Option<Term> {
        if table.is_in_memory() {
            return None;
        }
        files::select(table, &table_term(table, self.read_outdated))
    }

    fn json_texts(&self, table: &TableDescription) -> Option<JsonTexts> {
        let texts = JsonTexts::for_table(table)?;
        let probe =
            || self.pool.open().is_ok_and(|mut session| session.value(&JsonTexts::probe().start()).is_ok());
        (JsonTexts::are_essential(table) || *self.has_json_texts.get_or_init(probe)).then_some(texts)
    }

    /// The term for what a table has stored, even if it is a view or a rollup that lacks documents.
    fn stored(&self, table: &TableDescription) -> Term {
        let plain = table_term(table, self.read_outdated);
        let accepting = plain.option("accept_incomplete", true);

        // RethinkDB and earlier releases lack the option, and read such tables without it. Restricted users, the only
        // ones who are denied snapshots, are denied the option, too.
        let probe = || {
            // The query has to take the way of the real one, which may end at a leader of another release.
            let mode = if self.read_outdated { "outdated" } else { SNAPSHOT };
            let query = accepting.type_of().start_with(&[(READ_MODE, mode.into())]);
            match self.pool.open().and_then(|mut session| session.value(&query)) {
                Err(error) => !is_unknown_feature(&error) && Session::cause(&error) != Cause::Denied,
                Ok(_) => true,
            }
        };
        if *self.accepts_incomplete.get_or_init(probe) { accepting } else { plain }
    }

    fn documents(&self, table: &TableDescription) -> Term {
        match table.is_in_memory() || table.settings(&["sql"]).as_ref().is_some_and(describes_plain_view) {
            true => Term::call(TermType::Range, &[0.into()], &[]),
            false => {
                let documents = in_order(table, self.stored(table));
                self.json_texts(table).map(|texts| texts.select(&documents)).unwrap_or(documents)
            }
        }
    }

    fn spool(&self, table: &TableDescription, rows: &mut Rows<'_>) -> Result<Contents, CommandError> {
        let documents = self.spool_documents(table, rows)?;
        if self.files(table).is_none() {
            return Ok(Contents { documents, files: None });
        }

        let mut files = TableSpool::new(self.folder)?;
        for row in rows {
            match row {
                Ok(row @ Datum::Object(_)) => files.push(&row)?,
                Ok(_) => break,
                Err(error) if Session::cause(&error) == Cause::Denied => {
                    return Err(files_denied(table, &error));
                }
                Err(error) => return Err(error),
            }
        }
        Ok(Contents { documents, files: (files.documents() > 0).then_some(files) })
    }

    /// Collects the documents up to the end, or up to the next number.
    fn spool_documents(
        &self,
        table: &TableDescription,
        rows: &mut Rows<'_>,
    ) -> Result<TableSpool, CommandError> {
        self.progress.set_message(name_of(table).to_string());
        let mut spool = TableSpool::new(self.folder)?;
        let mut flaws = Flaws::default();
        for row in rows {
            match flaws.document(row, &table.primary_key)? {
                Some(document @ Datum::Object(_)) => spool.push(&document)?,
                Some(_) => break,
                None => {}
            }
            self.progress.advance(1, 1);
        }

        let name = name_of(table);
        for sentence in flaws.replacements() {
            self.progress.warn(&printable(&format!("warning: table {name}: {sentence}")));
        }
        for sentence in flaws.omissions() {
            drop(self.omissions.send(format!("table {name}: {sentence}")));
        }
        Ok(spool)
    }
}

/// The sequence with one number, which ends the rows before it.
fn end() -> Term {
    Term::call(TermType::Range, &[1.into()], &[])
}

fn in_sequence(parts: &[Term]) -> Term {
    Term::call(TermType::Union, parts, &[("interleave", false.into())])
}

fn files_denied(table: &TableDescription, error: &CommandError) -> CommandError {
    CommandError::Refused(format!(
        "cannot read the files of {}: {error}\nLog in with the role `dba`, or with `read` on the database {FILES_DATABASE}",
        name_of(table)
    ))
}

/// Whether a server has not understood a query, as opposed to being unable to answer it now.
fn is_unknown_feature(error: &CommandError) -> bool {
    error.query().is_some_and(|error| matches!(error.kind, ErrorKind::Compile | ErrorKind::QueryLogic))
}

fn name_of(table: &TableDescription) -> TableName {
    TableName::new(&table.database, &table.table)
}
