//! Inserts documents into a table in batches.

use std::collections::VecDeque;

use photondb_client::Term;
use photondb_client::messages::{is_duplicate_of, reason_of_first_error};
use photondb_datum::Datum;
use photondb_files::DeclaredColumns;
use photondb_reql::{Constraint, EXACT_TIMES, Reason};
use photondb_restore::JsonTexts;

use crate::command_error::CommandError;
use crate::session::{Session, Ticket};
use crate::transfer::postponed::Postponed;

const FOREIGN_KEY_HINT: &str =
    " To write documents in any order, remove the table's `foreign_keys`, and set them again afterwards.";
/// Maximum number of documents in an insert.
pub const BATCH_ROWS_MAX: usize = 1_000;
/// Size in bytes at which an insert is sent. A single document may be larger.
const BATCH_BYTES_MAX: usize = 1024 * 1024;
/// Maximum number of elements in an array. Effectively unlimited, because the documents exist
/// already; the server's limits still apply.
const ARRAY_SIZE_MAX: u32 = u32::MAX;

/// Length of a document's text beyond which it might not fit into a query.
const LITERAL_BYTES_MAX: usize = 32 * 1024 * 1024;
/// Maximum depth at which strings of such a document are sent as binary data.
const COMPACT_DEPTH_MAX: usize = 32;

/// What to do with a document whose key exists already.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, clap::ValueEnum)]
pub enum Conflict {
    /// Stop the import
    #[default]
    Error,
    /// Replace the existing document
    Replace,
    /// Merge the fields into the existing document
    Update,
    /// Keep the existing document
    Keep,
}

/// Options of inserts.
#[derive(Clone, Copy, Debug)]
pub struct LoadOptions {
    /// What to do with a document whose key exists already.
    pub conflict: Conflict,
    /// Whether each insert waits for the disk. Otherwise, only the end does.
    pub hard_durability: bool,
    /// Whether to skip the table's write hook, because it has already processed the documents.
    pub ignore_write_hook: bool,
    /// Whether times keep their microseconds also outside of declared columns.
    pub keeps_microseconds: bool,
    /// Maximum number of inserts without a response, so that the server can write while further
    /// documents are read.
    pub inserts_unanswered_max: usize,
}

/// Documents that could not be inserted.
#[derive(Debug, Default)]
pub struct Refused {
    /// Number of documents.
    pub documents: u64,
    /// The error of the first one.
    pub reason: String,
}

/// The numbers of documents that were not inserted, although they were no error.
#[derive(Clone, Copy, Debug, Default)]
pub struct NotInserted {
    /// Their key existed.
    pub conflicts: u64,
    /// A trigger has returned null for them.
    pub skipped: u64,
}

/// Inserts documents into one table.
pub struct Loader<'a> {
    session: &'a mut Session,
    table: Term,
    /// Name of the source in error messages.
    name: String,
    options: LoadOptions,
    batch: Batch,
    unanswered: VecDeque<(Ticket, Batch)>,
    /// Counts documents that cannot be inserted. If `None`, the first one is an error.
    refused: Option<Refused>,
    not_inserted: NotInserted,
    postponed: Option<Postponed>,
    json_texts: Option<JsonTexts>,
    /// The position of the first row that was postponed.
    first_postponed: Option<u64>,
}

/// The documents of an insert, with their positions in the source.
#[derive(Default)]
struct Batch {
    rows: Vec<(Datum, u64)>,
    terms: Vec<Term>,
    bytes: usize,
}

impl Batch {
    /// Returns the position of the document that the error for a duplicate key ends with. Of two
    /// equal documents, the second one is the duplicate.
    fn duplicate(&self, error: &str) -> Option<u64> {
        let quoted = self.rows.iter().filter(|(document, _)| is_duplicate_of(error, &document.print()));
        quoted.take(2).last().map(|(_, place)| *place)
    }
}

impl<'a> Loader<'a> {
    /// Creates a loader. `name` is the source in error messages.
    pub fn new(session: &'a mut Session, table: Term, name: String, options: LoadOptions) -> Self {
        let (batch, unanswered) = (Batch::default(), VecDeque::new());
        Self {
            session,
            table,
            name,
            options,
            batch,
            unanswered,
            refused: None,
            not_inserted: NotInserted::default(),
            postponed: None,
            json_texts: None,
            first_postponed: None,
        }
    }

    /// Counts documents that cannot be inserted instead of returning an error.
    #[must_use]
    pub fn counting_refused(mut self) -> Self {
        self.refused = Some(Refused::default());
        self
    }

    /// Gives `json` columns the texts that the documents of a dump carry.
    #[must_use]
    pub fn with_json_texts(self, json_texts: Option<JsonTexts>) -> Self {
        Self { json_texts, ..self }
    }

    /// Lets rows refer to later ones, if the table with this `info` refers to itself.
    #[must_use]
    pub fn allowing_later_parents(mut self, info: &Datum) -> Self {
        // It takes the permission to read to learn which rows were refused.
        if let Some(postponed) = Postponed::for_table(info)
            && self.session.run(&self.table.limit(1).count()).is_ok()
        {
            self.postponed = Some(postponed);
            // An insert must not overtake the one with its parents.
            self.options.inserts_unanswered_max = 1;
        }
        self
    }

    /// Adds a document. `place` is its line or row number in error messages.
    pub fn push(&mut self, document: Datum, place: u64) -> Result<(), CommandError> {
        let term = match &self.json_texts {
            Some(texts) => texts.term(&document, literal),
            None => literal(&document),
        };
        self.batch.bytes += term.wire().len();
        self.batch.terms.push(term);
        self.batch.rows.push((document, place));
        if self.batch.rows.len() >= BATCH_ROWS_MAX || self.batch.bytes >= BATCH_BYTES_MAX {
            self.send()?;
        }
        Ok(())
    }

    /// Inserts the remaining documents and waits until all of them are durable.
    pub fn finish(self) -> Result<(), CommandError> {
        self.finish_counted().map(drop)
    }

    /// Like [`finish`](Self::finish), but returns the numbers of documents that were not inserted.
    pub fn finish_with_conflicts(mut self) -> Result<NotInserted, CommandError> {
        self.flush()?;
        Ok(self.not_inserted)
    }

    /// Like [`finish`](Self::finish), but returns the number of documents that could not be
    /// inserted.
    pub fn finish_counted(mut self) -> Result<Refused, CommandError> {
        self.flush()?;
        Ok(self.refused.unwrap_or_default())
    }

    fn flush(&mut self) -> Result<(), CommandError> {
        self.send()?;
        while self.receive()? {}

        if let Some(postponed) = self.postponed.take() {
            for (document, place) in postponed.into_ordered() {
                self.push(document, place)?;
            }
            return self.flush();
        }
        self.session.run(&self.table.sync()).map(drop)
    }

    /// Ends the current batch, and sends its insert.
    pub fn send(&mut self) -> Result<(), CommandError> {
        let batch = std::mem::take(&mut self.batch);
        if batch.rows.is_empty() {
            return Ok(());
        }
        if self.unanswered.len() >= self.options.inserts_unanswered_max {
            self.receive()?;
        }
        if let Some(place) = self.postponed.as_ref().and_then(|rows| rows.first_repetition(&batch.rows)) {
            let error = "It has the key of an earlier document that refers to a later one.";
            return Err(self.failure(&place.to_string(), error, Reason::Violation(Constraint::ForeignKey)));
        }

        let mut insert = self.table.insert(Term::array(&batch.terms));
        if self.postponed.is_some() {
            insert = insert.option("return_changes", "always");
        }
        let insert = match self.options.conflict {
            Conflict::Error => insert.option("conflict", "error"),
            Conflict::Replace => insert.option("conflict", "replace"),
            Conflict::Update => insert.option("conflict", "update"),
            Conflict::Keep => insert.option("conflict", Term::function3(|_, old, _| old)),
        };
        let insert = insert
            .option("durability", if self.options.hard_durability { "hard" } else { "soft" })
            .option("ignore_write_hook", self.options.ignore_write_hook);
        let mut options = vec![("array_limit", ARRAY_SIZE_MAX.into())];
        options.extend(self.options.keeps_microseconds.then(|| (EXACT_TIMES.0, EXACT_TIMES.1.into())));
        let query = insert.start_with(&options);
        self.unanswered.push_back((self.session.send(&query)?, batch));
        Ok(())
    }

    /// Waits for the oldest insert. Returns false if there is none.
    fn receive(&mut self) -> Result<bool, CommandError> {
        let Some((ticket, batch)) = self.unanswered.pop_front() else { return Ok(false) };
        let Some(summary) = self.session.receive(ticket)?.next() else { return Ok(true) };
        let summary = summary?;
        let count = |name| summary.get(name).and_then(|count| count.as_number()).unwrap_or_default() as u64;
        self.not_inserted.conflicts += count("replaced") + count("unchanged");
        self.not_inserted.skipped += count("skipped");
        let first_error = summary.get("first_error");
        match (first_error.as_ref().and_then(Datum::as_str), &mut self.refused) {
            (None, _) => Ok(true),
            (Some(error), Some(refused)) => {
                if refused.documents == 0 {
                    error.clone_into(&mut refused.reason);
                }
                refused.documents +=
                    summary.get("errors").and_then(|count| count.as_number()).unwrap_or(1.0) as u64;
                Ok(true)
            }
            (Some(error), None) => {
                if let Some(first) =
                    self.postponed.as_mut().and_then(|rows| rows.keep_refused(&batch.rows, &summary))
                {
                    self.first_postponed.get_or_insert(first);
                    return Ok(true);
                }

                let place = self.place_of_failure(&batch, error);
                // It is unknown whether the pending inserts are executed, so a continued import may
                // insert their documents again.
                Err(self.failure(&place, error, reason_of_first_error(error)))
            }
        }
    }

    fn failure(&self, place: &str, error: &str, reason: Reason) -> CommandError {
        let mut message = format!("{} {place}: the document cannot be inserted: {error}", self.name);
        if reason == Reason::Violation(Constraint::ForeignKey) {
            message.push_str(FOREIGN_KEY_HINT);
        }
        if let Some(first) = self.first_postponed {
            message.push_str(&format!(" Documents that have waited for later ones may be missing from line {first} on, so continue from that line."));
        }
        CommandError::Document { message, reason }
    }

    /// Returns the position of the document of a batch that has caused an error, or else a range.
    fn place_of_failure(&mut self, batch: &Batch, error: &str) -> String {
        let exact = batch.duplicate(error).or_else(|| self.first_missing(batch));
        let places = batch.rows.first().zip(batch.rows.last());
        match (exact, places) {
            (Some(place), _) => place.to_string(),
            (None, Some(((_, first), (_, last)))) => format!("{first} to {last}"),
            (None, None) => String::new(),
        }
    }

    /// Returns the position of the first document of a batch that is not in the table.
    fn first_missing(&mut self, batch: &Batch) -> Option<u64> {
        let info = self.session.run(&self.table.info()).ok()?;
        let primary_key = info.get("primary_key")?;
        let columns = DeclaredColumns::from_info(&info);
        for (document, place) in &batch.rows {
            let Some(key) = document.get(primary_key.as_str()?) else { continue };
            let key_column = columns.get(primary_key.as_str()?);
            // A time with microseconds cannot be looked up.
            if key_column.is_some_and(|column| column.has_timestamps()) && !key.is_time() {
                return None;
            }
            // Reading fails for an invalid key, which is the error being searched.
            match self.session.run(&self.table.get(&key)) {
                Ok(stored) if is_stored(document, &stored, &columns) => {}
                _ => return Some(*place),
            }
        }
        None
    }
}

/// A term for a value that fits into a query if it can.
fn literal(value: &Datum) -> Term {
    let term = Term::from(value);
    if term.wire().len() > LITERAL_BYTES_MAX { compact(value, COMPACT_DEPTH_MAX) } else { term }
}

/// A term for a value, with strings as binary data where that is shorter. JSON takes six bytes for a control character.
fn compact(value: &Datum, depth: usize) -> Term {
    match value {
        Datum::String(text) => {
            let literal = Term::from(value);
            let binary = Term::from(Datum::Binary(text.as_bytes().to_vec().into())).coerce_to("string");
            if binary.wire().len() < literal.wire().len() { binary } else { literal }
        }
        Datum::Array(items) if depth > 0 => {
            Term::array(&items.iter().map(|item| compact(&item, depth - 1)).collect::<Vec<_>>())
        }
        Datum::Object(object) if depth > 0 && object.pseudo_type().is_none() => {
            let fields: Vec<_> = object.iter().collect();
            let fields = fields.iter().map(|(name, value)| (name.as_str(), compact(value, depth - 1)));
            Term::object(&fields.collect::<Vec<_>>())
        }
        _ => value.into(),
    }
}

/// Whether a stored document has the values of another. It may have more, such as defaults.
fn is_stored(document: &Datum, stored: &Datum, columns: &DeclaredColumns) -> bool {
    let is_rounded = |name: &str| columns.get(name).is_some_and(|column| column.has_timestamps());
    let mut fields = document.as_object().into_iter().flat_map(|object| object.iter());
    !stored.is_null() && fields.all(|(name, value)| is_rounded(&name) || stored.get(&name) == Some(value))
}
