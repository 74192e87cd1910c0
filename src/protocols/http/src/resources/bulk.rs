//! Inserting the documents of a file in batches.

use photondb_datum::Datum;
use photondb_files::{FileError, GivenNumbers, Message, Rows};

use super::advice::{query_string, refusal, with_notes};
use super::documents::insert_rows;
use super::files::Import;
use super::outcome::{count, first_error};
use super::transactions::{begin, commit, roll_back};
use super::upload::Upload;
use crate::caller::Caller;
use crate::error::HttpError;
use crate::transaction_header::RequestTransaction;

/// The counters of an insert's summary.
const COUNTS: [&str; 4] = ["inserted", "replaced", "unchanged", "errors"];
/// Maximum size of the documents of a request with an idempotency key, in bytes.
const KEYED_BYTES_MAX: usize = 16 << 20;

/// The results so far.
#[derive(Default)]
struct Progress {
    counts: [u64; COUNTS.len()],
    /// The documents for which a trigger has returned null.
    skipped: u64,
    first_error: Option<String>,
    /// The line of the last document that was read, from 1.
    line: u64,
    /// Whether an error undoes all batches.
    is_atomic: bool,
}

/// Inserts the documents of a file, and returns the summary. Documents before an error stay inserted, unless the request
/// is a transaction of its own.
pub(super) async fn insert(import: &Import<'_>, upload: &mut Upload, rows: Rows) -> Result<Datum, HttpError> {
    let mut given = import.given_numbers();
    let Caller { transaction, idempotency_key, .. } = import.caller;
    // With a key, the file is one query, which is a transaction already.
    let inserted = if *transaction == Some(RequestTransaction::Own) && idempotency_key.is_none() {
        insert_atomically(import, upload, rows, &mut given).await
    } else {
        insert_batches(import, upload, rows, Progress::default(), &mut given).await
    };

    // Also after an error, because the documents before it may have stayed.
    let refusal = import.continue_identities(&given).await;
    let (summary, mut notes) = inserted?;
    notes.extend(refusal);
    Ok(with_notes(summary, &notes))
}

/// Each batch is a query, so the file needs an open transaction.
async fn insert_atomically(
    import: &Import<'_>,
    upload: &mut Upload,
    rows: Rows,
    given: &mut GivenNumbers,
) -> Result<(Datum, Vec<Message>), HttpError> {
    let (shared, outside) = (import.shared, Caller { transaction: None, ..import.caller.clone() });
    let id = begin(shared, &outside).await?;
    let inside = Caller { transaction: Some(RequestTransaction::Open(id)), ..outside.clone() };
    let progress = Progress { is_atomic: true, ..Progress::default() };
    let summary = insert_batches(&Import { caller: &inside, ..*import }, upload, rows, progress, given).await;
    match summary {
        Ok(_) => commit(shared, &outside, id).await?,
        // The transaction may have ended already.
        Err(_) => drop(roll_back(shared, &outside, id).await),
    }
    summary
}

async fn insert_batches(
    import: &Import<'_>,
    upload: &mut Upload,
    mut rows: Rows,
    mut progress: Progress,
    given: &mut GivenNumbers,
) -> Result<(Datum, Vec<Message>), HttpError> {
    let Import { shared, caller, path, parameters, .. } = import;
    let write = parameters.write();
    let mut held = Vec::new();
    let mut held_bytes = 0;
    loop {
        let mut batch;
        (rows, batch) = upload.next_batch(rows).await.map_err(|error| progress.broken(&error))?;
        if caller.idempotency_key.is_some() {
            // The key belongs to one query, so no document is inserted before the last one has been read.
            held_bytes += batch.documents.iter().map(Datum::packed_bytes).sum::<usize>();
            if held_bytes > KEYED_BYTES_MAX {
                let most = KEYED_BYTES_MAX >> 20;
                return Err(HttpError::too_large(format!(
                    "With an idempotency key, the documents of a file may have {most} MiB. Nothing was inserted."
                )));
            }
            held.append(&mut batch.documents);
            if batch.is_last && batch.error.is_none() {
                batch.documents = std::mem::take(&mut held);
            }
        }
        if !batch.documents.is_empty() {
            progress.line = batch.line;
            let summary =
                insert_rows(shared, caller, path, &write, Datum::array(batch.documents.clone())).await;
            progress.add(&summary.map_err(|error| progress.broken(&error))?);
            batch.documents.iter().for_each(|document| given.add(document));
        }
        if let Some(error) = batch.error {
            return Err(progress.unreadable(&error));
        }
        if batch.is_last {
            return Ok((progress.summary(), rows.notes()));
        }
    }
}

impl Progress {
    fn add(&mut self, summary: &Datum) {
        for (total, name) in self.counts.iter_mut().zip(COUNTS) {
            *total += count(summary, name);
        }
        self.skipped += count(summary, "skipped");
        if self.first_error.is_none() {
            self.first_error = first_error(summary);
        }
    }

    fn summary(&self) -> Datum {
        let counts = COUNTS.iter().zip(self.counts).map(|(name, count)| (*name, Datum::Number(count as f64)));
        let error = self.first_error.as_deref().map(|error| ("first_error", Datum::from(error)));
        let skipped = (self.skipped > 0).then_some(("skipped", Datum::Number(self.skipped as f64)));
        Datum::object(counts.chain(skipped).chain(error))
    }

    /// Returns the error of a document that cannot be read, with its line and the progress so far.
    fn unreadable(&mut self, error: &FileError) -> HttpError {
        self.line = error.line_number().unwrap_or(self.line);
        let detail = error.message(query_string).render(query_string);
        self.broken(&refusal(error, format!("The document cannot be read: {detail}")))
    }

    /// Returns an error with its line and the progress so far.
    fn broken(&self, error: &HttpError) -> HttpError {
        let [inserted, replaced, ..] = self.counts;
        let progress = format!("{inserted} documents were inserted and {replaced} replaced");
        match self.line {
            0 => error.clone(),
            line if self.is_atomic => error.within(&format!("Line {line}, and nothing was inserted")),
            line => error.within(&format!("Line {line}, after {progress}")),
        }
    }
}
