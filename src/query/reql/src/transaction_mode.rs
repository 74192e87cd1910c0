//! The values of the run option `read_mode` that put a query into a transaction. Drivers refuse unknown options, but pass
//! on any value of a known one.

use photondb_datum::{Datum, Text};

use crate::{StartQuery, TermType, may_write};

/// The run option.
pub const READ_MODE: &str = "read_mode";
/// Its value for a query that is a transaction.
pub const SERIALIZABLE: &str = "serializable";
/// Its value for a query that reads all tables as of its start.
pub const SNAPSHOT: &str = "snapshot";
/// The field of its value that names an open transaction.
pub const TRANSACTION_FIELD: &str = "transaction";
/// The run option with which a write happens once, however often it is sent. It makes the query a transaction.
pub const IDEMPOTENCY_KEY: &str = "idempotency_key";

/// How a query belongs to a transaction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TransactionMode {
    /// It is the whole transaction.
    Whole,
    /// It only reads, from one snapshot, and its rows are streamed.
    Snapshot,
    /// It is a part of the open transaction with this id.
    Part(Text),
    /// It names a transaction by something else than a literal string.
    Malformed,
}

impl StartQuery {
    /// How the query belongs to a transaction, if it does.
    pub fn transaction_mode(&self) -> Option<TransactionMode> {
        let is_keyed = || self.optarg(IDEMPOTENCY_KEY).is_some() && may_write(self);
        self.requested_mode()
            .or_else(|| (self.ast.has(TermType::Call) || is_keyed()).then_some(TransactionMode::Whole))
    }

    fn requested_mode(&self) -> Option<TransactionMode> {
        let mode = self.optarg(READ_MODE)?;
        let id = match self.ast.constant(mode) {
            Some(Datum::String(mode)) => {
                return match mode.as_str() {
                    SERIALIZABLE => Some(TransactionMode::Whole),
                    SNAPSHOT => Some(TransactionMode::Snapshot),
                    _ => None,
                };
            }
            Some(fields) => Some(fields.get(TRANSACTION_FIELD)?),
            None if self.ast.term_type(mode) == TermType::MakeObj => {
                self.ast.constant(self.ast.optarg(mode, TRANSACTION_FIELD)?).cloned()
            }
            None => return None,
        };
        Some(match id {
            Some(Datum::String(id)) => TransactionMode::Part(id),
            _ => TransactionMode::Malformed,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Query, decode_query};

    #[test]
    fn modes() {
        let part = Some(TransactionMode::Part("a".into()));
        for (mode, expected) in [
            (r#""serializable""#, Some(TransactionMode::Whole)),
            (r#""snapshot""#, Some(TransactionMode::Snapshot)),
            (r#"{"transaction":"a"}"#, part.clone()),
            (r#"[3,[],{"transaction":"a"}]"#, part),
            (r#"{"transaction":null}"#, Some(TransactionMode::Malformed)),
            (r#"{"transaction":[24,["a","b"]]}"#, Some(TransactionMode::Malformed)),
            (r#""majority""#, None),
            (r#"{"other":"a"}"#, None),
            ("7", None),
        ] {
            let request = format!(r#"[1,1,{{"read_mode":{mode}}}]"#);
            let Ok(Query::Start(query)) = decode_query(request.as_bytes()) else { panic!("{request}") };
            assert_eq!(query.transaction_mode(), expected, "{mode}");
        }
    }
}
