//! Responses of the server.

use photondb_base::limits::NESTING_DEPTH_MAX;
use photondb_datum::json::{self, ParseLimits};
use photondb_datum::packed::Duplicates;
use photondb_datum::{Datum, DatumError};
use photondb_reql::{Backtrace, ErrorKind, Frame, Reason, ReqlError};
use photondb_wire::{ResponseNote, ResponseType};

use crate::unreadable::{self, UnreadableRow};
use crate::{ClientError, groups, messages};

/// The server has checked the values. The response adds two nesting levels.
pub(crate) const LIMITS: ParseLimits = ParseLimits {
    depth_max: NESTING_DEPTH_MAX + 2,
    array_size_max: usize::MAX,
    duplicates: Duplicates::Reject,
};

/// A response without an error.
#[derive(Clone, Debug)]
pub struct Response {
    /// Its type.
    pub kind: ResponseType,
    /// The rows. A single value is one row. Grouped data is an array of `{group, reduction}`.
    pub rows: Vec<Datum>,
    /// Notes about the rows.
    pub notes: Vec<ResponseNote>,
    /// The profile, if it was requested.
    pub profile: Option<Datum>,
}

impl Response {
    /// Parses the body of a frame. Returns an error response as an error.
    pub fn parse(body: &[u8]) -> Result<Self, ClientError> {
        let (response, unreadable) = Self::parse_tolerantly(body)?;
        match unreadable.into_iter().next() {
            Some((_, row)) => Err(ClientError::UnreadableRow(row)),
            None => Ok(response),
        }
    }

    /// The same, but returns the rows that cannot be read apart from the others.
    pub(crate) fn parse_tolerantly(body: &[u8]) -> Result<(Self, Unreadable), ClientError> {
        let (answer, unreadable) = match value(body) {
            Ok(answer) => (answer, Vec::new()),
            Err(_) => row_by_row(body).ok_or(ClientError::Malformed("no JSON"))?,
        };
        let kind = answer
            .get("t")
            .and_then(|number| number.as_number())
            .and_then(|number| ResponseType::from_number(number as u8))
            .ok_or(ClientError::Malformed("no type"))?;
        let rows: Vec<Datum> = match answer.get("r") {
            Some(Datum::Array(rows)) => rows.iter().collect(),
            _ => return Err(ClientError::Malformed("no rows")),
        };
        if kind.is_error() {
            // The message may quote such a row.
            let mended = unreadable.first().and_then(|(_, message)| message.mended());
            return Err(error(kind, &answer, mended.as_ref().or(rows.first())).into());
        }
        let notes = match answer.get("n") {
            Some(Datum::Array(notes)) => {
                notes.iter().filter_map(|note| ResponseNote::from_number(note.as_number()? as u8)).collect()
            }
            _ => Vec::new(),
        };
        Ok((Self { kind, rows, notes, profile: answer.get("p") }, unreadable))
    }

    /// Whether more rows follow.
    pub fn is_partial(&self) -> bool {
        self.kind == ResponseType::SuccessPartial
    }
}

/// Rows with their positions among all rows of a response, in ascending order.
pub(crate) type Unreadable = Vec<(usize, UnreadableRow)>;

fn value(text: &[u8]) -> Result<Datum, DatumError> {
    match json::parse(text, LIMITS) {
        Err(error) if groups::cause(&error) => groups::parse(text, LIMITS),
        other => other,
    }
}

/// The fields of a response that cannot be parsed as a whole, with the rows that can be.
fn row_by_row(body: &[u8]) -> Option<(Datum, Unreadable)> {
    let text = unreadable::with_escapes(body);
    let mut rows = Vec::new();
    let mut unreadable = Vec::new();
    for (position, row) in unreadable::parts(unreadable::field(&text, "r")?).into_iter().enumerate() {
        match value(row.as_bytes()) {
            Ok(row) => rows.push(row),
            Err(error) => unreadable.push((position, UnreadableRow::new(row, &error))),
        }
    }

    let mut fields = vec![("r", Datum::array(rows))];
    for name in ["t", "e", "b", "n", "p", Reason::FIELD] {
        if let Some(field) = unreadable::field(&text, name) {
            fields.push((name, value(field.as_bytes()).ok()?));
        }
    }
    Some((Datum::object(fields), unreadable))
}

fn error(kind: ResponseType, answer: &Datum, message: Option<&Datum>) -> ReqlError {
    let code = answer.get("e").and_then(|code| code.as_number()).map(|code| code as u32);
    let kind = ErrorKind::from_wire(kind as u8, code).unwrap_or(ErrorKind::Internal);
    let message = message.and_then(Datum::as_str).unwrap_or_default();
    let backtrace: Backtrace = match answer.get("b") {
        Some(Datum::Array(frames)) => frames.iter().filter_map(frame).collect(),
        _ => Backtrace::new(),
    };
    let reason = match answer.get(Reason::FIELD) {
        Some(Datum::String(name)) => Reason::from_name(&name),
        _ => messages::reason_of_rethinkdb(kind, message),
    };
    ReqlError::new(kind, message).because(reason).at(backtrace)
}

fn frame(frame: Datum) -> Option<Frame> {
    match frame {
        Datum::Number(position) => Some(Frame::Position(position as u32)),
        Datum::String(name) => Some(Frame::Optarg(name)),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn answers() {
        let body = br#"{"t":3,"r":[1,{"a":null}],"n":[1,5,99],"p":[]}"#;
        let response = Response::parse(body).expect("an answer");
        assert!(response.is_partial());
        assert_eq!(response.rows, [Datum::Number(1.0), Datum::object([("a", Datum::Null)])]);
        assert_eq!(response.notes, [ResponseNote::SequenceFeed, ResponseNote::IncludesStates]);
        assert!(response.profile.is_some());
    }

    #[test]
    fn grouped_data_is_an_array_of_groups() {
        let body = br#"{"t":1,"r":[{"$reql_type$":"GROUPED_DATA","data":[[1,[{"a":1}]],["b",2]]}],"n":[]}"#;
        let group = |group: Datum, reduction| Datum::object([("group", group), ("reduction", reduction)]);
        let rows = Datum::array([Datum::object([("a", Datum::from(1))])]);
        let expected = Datum::array([group(1.into(), rows), group("b".into(), 2.into())]);
        assert_eq!(Response::parse(body).expect("an answer").rows, [expected]);
    }

    #[test]
    fn the_message_is_read_only_if_no_reason_is_sent() {
        for (field, expected) in [
            (r#","reason":"conflict""#, Reason::Conflict),
            (r#","reason":"other""#, Reason::Other),
            (r#","reason":"of_a_later_version""#, Reason::Other),
            ("", Reason::NameTaken),
        ] {
            let body = format!(r#"{{"t":18,"e":4100000,"r":["Table `a.b` already exists."]{field}}}"#);
            let error = Response::parse(body.as_bytes()).expect_err("an error");
            assert_eq!(error.query().map(|error| error.reason), Some(expected), "{body}");
            assert_eq!(error.is_conflict(), expected == Reason::Conflict);
        }
    }

    #[test]
    fn an_unreadable_row_costs_only_itself() {
        let body = b"{\"t\":3,\"r\":[1,{\"a\":\"\xed\xb8\x80 \\\\ud83d,\\ud83d\xff\\\"]\",\"id\":[7]},\
            {\"$reql_type$\":\"OTHER\"}, {\"id\":\"\xed\xb8\x80\"},[2]]}";
        let (response, unreadable) = Response::parse_tolerantly(body).expect("an answer");
        assert!(response.is_partial());
        assert_eq!(response.rows, [Datum::from(1), Datum::array([Datum::from(2)])]);

        let [(1, cut), (2, other), (3, key)] = unreadable.as_slice() else { panic!("{unreadable:?}") };
        assert_eq!(cut.field("id"), Some("[7]"));
        let text = cut.mended().and_then(|row| row.get("a")).expect("a field");
        assert!(text.as_str().is_some_and(|text| text.starts_with("\u{FFFD} \\ud83d,")), "{text:?}");
        assert_eq!((other.mended(), other.reason().contains("OTHER")), (None, true));
        assert_eq!(key.field("id"), Some("\"\\ude00\""));

        let error = Response::parse(body).expect_err("an error").to_string();
        assert!(error.contains("half of a surrogate pair") && error.contains("\"id\":[7]"), "{error}");
    }

    #[test]
    fn errors() {
        let body = br#"{"t":18,"e":3100000,"r":["No."],"b":[0,"index"]}"#;
        let place = vec![Frame::Position(0), Frame::Optarg("index".into())];
        let error = Response::parse(body).expect_err("an error");
        assert_eq!(error.query(), Some(&ReqlError::non_existence("No.").at(place)));
        for body in ["", "[]", r#"{"t":77,"r":[]}"#, r#"{"t":1}"#] {
            assert!(matches!(Response::parse(body.as_bytes()), Err(ClientError::Malformed(_))), "{body}");
        }
    }
}
