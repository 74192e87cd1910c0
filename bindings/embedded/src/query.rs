//! Queries as text.

use photondb_datum::Datum;
use photondb_datum::json::{self, ParseLimits};
use photondb_reql::{ErrorKind, ReqlError, TermType, encode_value};
use photondb_server::protocol::{QueryAnswer, RowCursor};

use crate::cursor::{Cursor, JsonRows, Source};
use crate::error::{Error, Result};
use crate::handle::Reply;
use crate::instance::components;
use crate::session::Session;
use crate::template::Template;

/// Maximum size of a sequence that is returned whole, in bytes of JSON. Strings in Node.js can have twice as many.
const RESULT_BYTES_MAX: usize = 256 << 20;
/// Run options that drivers carry out, or that change the form of the response.
const DRIVER_OPTIONS: [&str; 6] =
    ["binary_format", "geometry_format", "group_format", "noreply", "profile", "time_format"];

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
    let wire = Template::cached(text)?.fill(arguments, &session.options)?;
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

/// Converts an object of run options to its wire form. The value of `db` is a name.
pub(crate) fn encode_options(text: &str) -> Result<Vec<u8>> {
    let options = json::parse(text.as_bytes(), ParseLimits::default())?;
    let options =
        options.as_object().ok_or_else(|| Error::Invalid("Options must be an object.".to_owned()))?;
    let mut wire = vec![b'{'];
    for (name, value) in options.iter() {
        if DRIVER_OPTIONS.contains(&name.as_str()) {
            return Err(Error::Invalid(format!("The option `{name}` needs a driver's connection.")));
        }
        if wire.len() > 1 {
            wire.push(b',');
        }
        json::write_string(name.as_str(), &mut wire);
        wire.push(b':');
        if name.as_str() == "db" {
            wire.extend_from_slice(format!("[{},[", TermType::Db.id()).as_bytes());
            encode_value(&value, &mut wire);
            wire.extend_from_slice(b"]]");
        } else {
            encode_value(&value, &mut wire);
        }
    }
    wire.push(b'}');
    Ok(wire)
}
