//! Responses of the server.

use photondb_base::limits::NESTING_DEPTH_MAX;
use photondb_datum::Datum;
use photondb_datum::json::{self, ParseLimits};
use photondb_datum::packed::Duplicates;
use photondb_reql::{Backtrace, ErrorKind, Frame, Reason, ReqlError};
use photondb_wire::{ResponseNote, ResponseType};

use crate::{ClientError, groups, messages};

/// The server has checked the values. The response adds two nesting levels.
const LIMITS: ParseLimits = ParseLimits {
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
        let answer = match json::parse(body, LIMITS) {
            Err(error) if groups::cause(&error) => groups::parse(body, LIMITS),
            other => other,
        };
        let answer = answer.map_err(|_| ClientError::Malformed("no JSON"))?;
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
            return Err(error(kind, &answer, &rows).into());
        }
        let notes = match answer.get("n") {
            Some(Datum::Array(notes)) => {
                notes.iter().filter_map(|note| ResponseNote::from_number(note.as_number()? as u8)).collect()
            }
            _ => Vec::new(),
        };
        Ok(Self { kind, rows, notes, profile: answer.get("p") })
    }

    /// Whether more rows follow.
    pub fn is_partial(&self) -> bool {
        self.kind == ResponseType::SuccessPartial
    }
}

fn error(kind: ResponseType, answer: &Datum, rows: &[Datum]) -> ReqlError {
    let code = answer.get("e").and_then(|code| code.as_number()).map(|code| code as u32);
    let kind = ErrorKind::from_wire(kind as u8, code).unwrap_or(ErrorKind::Internal);
    let message = rows.first().and_then(Datum::as_str).unwrap_or_default();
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
