//! Inserts of files, which the same reader handles as for `photondb import`.

use std::borrow::Cow;

use axum::body::{Body, Bytes};
use axum::http::{HeaderMap, StatusCode};
use axum::response::Response;
use photondb_datum::Datum;
use photondb_files::{
    DeclaredColumns, Destination, Format, Message, ReadOptions, Rows, decode, has_more_values,
    may_lose_digits, notes_on_json, parse_json, with_exact_values,
};
use photondb_reql::TermType;
use photondb_server::protocol::{QueryAnswer, QueryError};

use super::advice::with_notes;
use super::bulk;
use super::insert_parameters::{InsertParameters, charset};
use super::outcome::respond;
use super::place::TablePath;
use super::query::QueryBuilder;
use super::upload::{Upload, refused};
use crate::caller::Caller;
use crate::endpoint::Shared;
use crate::error::HttpError;
use crate::limits::BODY_VALUES_MAX;
use crate::stack::with_room;

/// Maximum number of documents in a preview.
const PREVIEW_ROWS: usize = 20;

/// A request to insert a file.
pub(super) struct Import<'a> {
    pub shared: &'a Shared,
    pub caller: &'a Caller,
    pub path: &'a TablePath,
    pub parameters: &'a InsertParameters,
    pub headers: &'a HeaderMap,
}

impl Import<'_> {
    /// Inserts or previews the documents of a file. Documents before an error stay inserted.
    pub(super) async fn run(&self, body: Body) -> Result<Response, HttpError> {
        self.check_unrestricted()?;
        let mut upload = Upload::new(body);
        let summary = self.read(&mut upload).await;
        upload.discard().await;
        respond(StatusCode::OK, &summary?)
    }

    /// Inserts JSON that is not one value: several documents, gzip, or an
    /// array that is too long. As for other JSON, nothing is inserted if any part is invalid.
    pub(super) async fn run_for_json(&self, bytes: Bytes) -> Result<Response, HttpError> {
        self.check_unrestricted()?;
        let options = ReadOptions { refuses_non_finite: true, ..self.parameters.read(self.headers)? };
        let mut upload = Upload::new(Body::from(bytes.clone()));
        upload.validate(bytes, options).await?;
        respond(StatusCode::OK, &self.read(&mut upload).await?)
    }

    /// A file has no limit on its size, and is read outside of the limits of a query.
    fn check_unrestricted(&self) -> Result<(), HttpError> {
        match self.shared.metadata().is_restricted(&self.caller.principal()) {
            true => Err(HttpError::forbidden(
                "Files are closed to restricted users. Send a document or an array of documents as valid JSON.",
            )),
            false => Ok(()),
        }
    }

    async fn read(&self, upload: &mut Upload) -> Result<Datum, HttpError> {
        let format = self.parameters.format(self.headers)?;
        let options = self.parameters.read(self.headers)?;
        let mut destination = self.destination();
        // Programs send NDJSON in many small requests, which should not each read the table.
        if format != Some(Format::Ndjson) || self.parameters.asks_for_import() {
            // The table of a preview may not exist yet, and a user may only be allowed to write.
            self.sample(&mut destination).await.ok();
        }
        let options = ReadOptions { destination: Some(destination), ..options };
        let rows = upload.open(format, options, self.parameters.partial).await?;
        match self.parameters.preview {
            true => preview(upload, rows, self.parameters.partial).await,
            false => bulk::insert(self, upload, rows).await,
        }
    }

    fn destination(&self) -> Destination {
        let state = self.shared.metadata();
        let principal = self.caller.principal();
        let primary_key = self.path.primary_key(&state, &principal);
        if self.parameters.new_table {
            return Destination::planned(&primary_key);
        }
        Destination::new(&primary_key).with_columns(self.path.columns(&state, &principal))
    }

    /// Reads some documents of the table, with the permissions of the caller.
    async fn sample(&self, destination: &mut Destination) -> Result<(), QueryError> {
        let mut query = QueryBuilder::new();
        let table = query.table(&self.path.db, &self.path.table);
        let count = query.value(Destination::SAMPLE_DOCUMENTS);
        let root = query.term(TermType::Limit, &[table, count]);
        let session = self.caller.session(self.shared);
        let QueryAnswer::Rows(mut rows, mut rest) = session.run(query.finish(root)?).await?.answer else {
            return Ok(());
        };
        while rows.iter().all(|row| destination.add(row))
            && let Some(mut cursor) = rest
        {
            let batch = cursor.next().await?;
            rows = batch.rows;
            rest = batch.more.then_some(cursor);
        }
        Ok(())
    }
}

/// Returns the first documents of a file, with what was detected. The rest is read for its notes
/// and errors, unless the body is only a part of the file.
async fn preview(upload: &mut Upload, rows: Rows, is_partial: bool) -> Result<Datum, HttpError> {
    let (mut rows, mut batch) = upload.next_batch(rows).await?;
    let mut documents = std::mem::take(&mut batch.documents);
    documents.truncate(PREVIEW_ROWS);
    let is_enough = is_partial && !documents.is_empty();
    while !is_enough && !batch.is_last {
        if let Some(error) = &batch.error {
            return Err(refused(error));
        }
        (rows, batch) = upload.next_batch(rows).await?;
    }
    Ok(with_notes(described(documents, &rows), &rows.notes()))
}

/// Returns documents with the detected properties of their file.
fn described(documents: Vec<Datum>, rows: &Rows) -> Datum {
    let description = rows.description();
    let text = |text: &str| Datum::from(text);
    let columns = description
        .columns
        .iter()
        .map(|(name, kind)| Datum::object([("name", text(name)), ("type", text(kind))]));
    let needed = description.needed_columns.iter().map(|column| {
        Datum::object([("name", text(&column.name)), ("type", Datum::string(column.column_type.to_string()))])
    });
    let separator =
        description.separator.map(|separator| ("separator", Datum::string(separator.to_string())));
    let fields = [
        ("documents", Datum::array(documents)),
        ("columns", Datum::array(columns)),
        ("needed_columns", Datum::array(needed)),
        ("encoding", text(description.encoding)),
        ("notes", Datum::array([])),
        ("format", text(rows.format().name())),
    ];
    let sheet = description.sheet.as_deref().map(|sheet| ("sheet", text(sheet)));
    let primary_key = description.primary_key.map(|key| ("primary_key", text(key)));
    Datum::object(fields.into_iter().chain(separator).chain(sheet).chain(primary_key))
}

/// Converts JSON to UTF-8, and checks that parsing it takes a bounded amount of memory. Byte-order
/// marks are removed. The values of declared columns are rewritten so that they keep all digits.
pub(super) fn json_text<'a>(
    headers: &HeaderMap,
    bytes: &'a [u8],
    columns: impl FnOnce() -> DeclaredColumns,
) -> Result<Cow<'a, [u8]>, HttpError> {
    let text = match decode(bytes, charset(headers)?) {
        Ok(Cow::Borrowed(text)) => Cow::Borrowed(text.as_bytes()),
        Ok(Cow::Owned(text)) => Cow::Owned(text.into_bytes()),
        Err(error) => return Err(HttpError::bad_request(format!("The document cannot be read: {error}."))),
    };
    if has_more_values(&text, BODY_VALUES_MAX) {
        return Err(HttpError::too_large(format!("The body has more than {BODY_VALUES_MAX} values.")));
    }
    let columns = may_lose_digits(&text).then(columns).filter(|columns| !columns.is_empty());
    Ok(columns
        .map(|columns| with_room(|| with_exact_values(&text, &columns).into_owned()))
        .map_or(text, Cow::Owned))
}

/// Parses a body that is one JSON value, with the notes that the same file would get. `None` for
/// anything else, which [`Import::run_for_json`] then reads or explains.
pub(super) fn json_value(
    headers: &HeaderMap,
    bytes: &[u8],
    primary_key: &str,
    columns: impl FnOnce() -> DeclaredColumns,
) -> Option<(Datum, Vec<Message>)> {
    let text = json_text(headers, bytes, columns).ok()?;
    with_room(|| {
        let value = parse_json(&text).ok()?;
        let notes = notes_on_json(&text, &value, primary_key);
        Some((value, notes))
    })
}
