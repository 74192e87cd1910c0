//! The form in which jobs and logs get a SQL statement, instead of the wire form of a query.

use bytes::Bytes;

use super::query::{RecordedQuery, mentions_password, shortened};

/// No query in JSON begins with this.
const MARK: &str = "sql\0";

impl RecordedQuery {
    /// The form of a SQL statement for [`Jobs::begin`](crate::Jobs::begin). Its `outline` has no values.
    pub fn encode_statement(outline: &str, text: &str) -> Bytes {
        [MARK, outline, "\0", text].concat().into()
    }

    /// Whether the query of a job is a statement of SQL other than `SELECT`, so that it probably writes.
    pub fn is_command(wire: &[u8]) -> bool {
        let verb = wire.strip_prefix(MARK.as_bytes()).and_then(<[u8]>::first_chunk::<6>);
        verb.is_some_and(|verb| !verb.eq_ignore_ascii_case(b"select"))
    }

    /// Reads what [`RecordedQuery::encode_statement`] returns. `None` for anything else.
    pub(crate) fn of_statement(wire: &[u8], length_max: usize) -> Option<Self> {
        let (outline, text) = str::from_utf8(wire.strip_prefix(MARK.as_bytes())?).ok()?.split_once('\0')?;
        Some(Self {
            outline: shortened(outline.to_owned(), length_max),
            with_values: (!mentions_password(wire)).then(|| shortened(text.to_owned(), length_max)),
            database: None,
        })
    }
}
