//! Queries as text.

use photondb_datum::Datum;
use photondb_datum::json::{self, ParseLimits};
use photondb_reql::template::Template;
use photondb_reql::{ErrorKind, ReqlError};
use photondb_server::protocol::{QueryAnswer, RowCursor};

use crate::cursor::{Cursor, JsonRows, Source};
use crate::error::{Error, Result};
use crate::handle::Reply;
use crate::instance::components;
use crate::session::Session;

/// Maximum size of a sequence that is returned whole, in bytes of JSON. Strings in Node.js can have twice as many.
const RESULT_BYTES_MAX: usize = 256 << 20;

/// Returns a value, all rows of a sequence, or the cursor of a changefeed.
pub(crate) async fn run(session: &Session, text: &str, arguments: &str) -> Result<Reply> {
    match start(session, text, arguments).await? {
        QueryAnswer::Atom(value) => Reply::value(&value),
        QueryAnswer::Rows(first, rest) => Box::pin(read_all(first, rest)).await,
        QueryAnswer::Feed(feed) => Ok(Cursor::start(&session.lease, None, Source::Feed(Box::new(feed)))),
    }
}

/// Returns a cursor for any result. The items of an array are rows, and another value is one row.
pub(crate) async fn cursor(session: &Session, text: &str, arguments: &str) -> Result<Reply> {
    let (first, rest) = match start(session, text, arguments).await? {
        QueryAnswer::Atom(Datum::Array(items)) => (items.iter().collect(), Source::Ended),
        QueryAnswer::Atom(value) => (vec![value], Source::Ended),
        QueryAnswer::Rows(first, rest) => (first, rest.map(Box::new).map_or(Source::Ended, Source::Rows)),
        QueryAnswer::Feed(feed) => (Vec::new(), Source::Feed(Box::new(feed))),
    };
    Ok(Cursor::start(&session.lease, Some(JsonRows::encode(first)?), rest))
}

async fn start(session: &Session, text: &str, arguments: &str) -> Result<QueryAnswer> {
    let client = session.client().await?;
    let wire = Template::cached(text)?.fill(arguments, &session.options).map_err(Error::invalid)?;
    match client.run_wire_on(components(client.context())?, wire.into()).await {
        // Only the arguments have not been parsed before.
        Err(error) if error.kind == ErrorKind::Client && !arguments.is_empty() => {
            let limits = ParseLimits { array_size_max: usize::MAX, ..ParseLimits::default() };
            let reason = arguments.lines().find_map(|line| json::parse(line.as_bytes(), limits).err());
            Err(reason.map_or(error.into(), |reason| Error::Invalid(format!("Invalid argument: {reason}"))))
        }
        reply => Ok(reply?.answer),
    }
}

async fn read_all(first: Vec<Datum>, mut rest: Option<RowCursor>) -> Result<Reply> {
    let mut rows = JsonRows::default();
    rows.extend(first)?;
    while let Some(mut cursor) = rest {
        if rows.bytes() > RESULT_BYTES_MAX {
            let message =
                format!("The result has more than {} MiB. Read it with `cursor`.", RESULT_BYTES_MAX >> 20);
            return Err(ReqlError::resource_limit(message).into());
        }
        let batch = cursor.next().await?;
        rows.extend(batch.rows)?;
        rest = batch.more.then_some(cursor);
    }
    rows.finish().map(Reply::Text)
}
