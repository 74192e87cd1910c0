//! The one rule that decides whether a query has failed, or has an indeterminate outcome.
//!
//! Clients repeat a query after `ReqlOpFailedError`, so only one that has certainly written nothing may end with it. The
//! code that meets a problem reports it as failed. The code that knows what the query has done before applies this rule.

use crate::{ErrorKind, ReqlError, StartQuery, TERMS, TRANSACTION_CONFLICT};

/// Ends the messages of errors that will probably not occur again.
pub const RUN_AGAIN: &str = " Run the query again.";
/// Precedes another remedy in the messages of limits that other queries have used up.
pub const RUN_LATER: &str = "Try again when other queries have ended, or";
const HAS_WRITTEN: &str = "Some or all changes of this query may have taken effect.";
/// Parts of RethinkDB's messages about databases, tables and indexes. Programs compare these, so only their kind changes.
const ABOUT_NAMES: [&str; 3] = ["` already exists", "` does not exist", "` was not found"];

/// Returns the error with which a query ends. If it may have written, it has not simply failed, and the message does not
/// advise repeating it.
pub fn final_error(mut error: ReqlError, may_have_written: bool) -> ReqlError {
    match error.kind {
        ErrorKind::OpFailed if may_have_written => {
            if !is_about_names(&error) {
                let reason = error.message.strip_suffix(RUN_AGAIN).unwrap_or(&error.message);
                error.message = format!("{}. {HAS_WRITTEN}", reason.trim_end_matches('.'));
            }
            error.kind = ErrorKind::OpIndeterminate;
        }
        ErrorKind::ResourceLimit if may_have_written => {
            error.message = error.message.replace(RUN_LATER, &format!("{HAS_WRITTEN} To avoid this,"));
        }
        _ => {}
    }
    error
}

/// Whether an error is due to the state of the server or its cluster, and not to the query or its data.
pub fn is_fault_of_server(error: &ReqlError) -> bool {
    matches!(error.kind, ErrorKind::OpFailed | ErrorKind::OpIndeterminate | ErrorKind::Internal)
        && !is_about_names(error)
}

/// Whether a transaction has failed because of a conflict. It has written nothing, and can be repeated.
pub fn is_transaction_conflict(error: &ReqlError) -> bool {
    error.kind == ErrorKind::OpFailed && error.message.starts_with(TRANSACTION_CONFLICT)
}

/// Whether a query has named a transaction that is unknown or has ended.
pub fn is_transaction_not_open(error: &ReqlError) -> bool {
    error.kind == ErrorKind::OpFailed
        && error.message.strip_prefix("Transaction `").is_some_and(|rest| rest.contains("` is not open"))
}

fn is_about_names(error: &ReqlError) -> bool {
    ABOUT_NAMES.iter().any(|part| error.message.contains(part))
}

/// Whether a query has a term that changes something. For servers that cannot know what it has done.
pub fn may_write(query: &StartQuery) -> bool {
    !query.explain && TERMS.iter().any(|info| info.effect.may_change_something() && query.ast.has(info.term))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn queries_that_have_written_are_not_to_be_repeated() {
        let failed = ReqlError::op_failed(format!("Gone.{RUN_AGAIN}"));
        assert_eq!(final_error(failed.clone(), false), failed);
        let unknown = final_error(failed, true);
        assert_eq!(unknown, ReqlError::op_indeterminate(format!("Gone. {HAS_WRITTEN}")));
        assert_eq!(final_error(unknown.clone(), true), unknown);
        let exists = "Table `a.b` already exists.";
        assert_eq!(final_error(ReqlError::op_failed(exists), true), ReqlError::op_indeterminate(exists));
        let busy = final_error(ReqlError::resource_limit(format!("Busy. {RUN_LATER} pay.")), true);
        assert_eq!(busy, ReqlError::resource_limit(format!("Busy. {HAS_WRITTEN} To avoid this, pay.")));
        for other in [ReqlError::user(RUN_AGAIN), ReqlError::resource_limit("Too long.")] {
            assert_eq!(final_error(other.clone(), true), other);
        }
    }
}
