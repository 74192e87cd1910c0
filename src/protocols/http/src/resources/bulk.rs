//! Inserting the documents of a file in batches.

use photondb_datum::Datum;
use photondb_files::{FileError, Rows};

use super::advice::{query_string, refusal, with_notes};
use super::documents::insert_rows;
use super::files::Import;
use super::outcome::{count, first_error};
use super::upload::Upload;
use crate::error::HttpError;

/// The counters of an insert's summary.
const COUNTS: [&str; 4] = ["inserted", "replaced", "unchanged", "errors"];

/// The results so far.
#[derive(Default)]
struct Progress {
    counts: [u64; COUNTS.len()],
    first_error: Option<String>,
    /// The line of the last document that was read, from 1.
    line: u64,
}

/// Inserts the documents of a file, and returns the summary. Documents before an error stay inserted.
pub(super) async fn insert(
    import: &Import<'_>,
    upload: &mut Upload,
    mut rows: Rows,
) -> Result<Datum, HttpError> {
    let Import { shared, caller, path, parameters, .. } = import;
    let write = parameters.write();
    let mut progress = Progress::default();
    loop {
        let batch;
        (rows, batch) = upload.next_batch(rows).await.map_err(|error| progress.broken(&error))?;
        if !batch.documents.is_empty() {
            progress.line = batch.line;
            let summary = insert_rows(shared, caller, path, &write, Datum::array(batch.documents)).await;
            progress.add(&summary.map_err(|error| progress.broken(&error))?);
        }
        if let Some(error) = batch.error {
            return Err(progress.unreadable(&error));
        }
        if batch.is_last {
            return Ok(with_notes(progress.summary(), &rows.notes()));
        }
    }
}

impl Progress {
    fn add(&mut self, summary: &Datum) {
        for (total, name) in self.counts.iter_mut().zip(COUNTS) {
            *total += count(summary, name);
        }
        if self.first_error.is_none() {
            self.first_error = first_error(summary);
        }
    }

    fn summary(&self) -> Datum {
        let counts = COUNTS.iter().zip(self.counts).map(|(name, count)| (*name, Datum::Number(count as f64)));
        let error = self.first_error.as_deref().map(|error| ("first_error", Datum::from(error)));
        Datum::object(counts.chain(error))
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
            line => error.within(&format!("Line {line}, after {progress}")),
        }
    }
}
