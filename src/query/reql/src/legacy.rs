//! The only module that reads the messages of errors. It serves where no [`Reason`] can arrive: from RethinkDB, from servers
//! of earlier versions, and through released types and formats that have no room for one.
//!
//! Only the fixed beginning of a message decides, and names that cannot contain a backtick. Data follows those, so it cannot
//! make one error look like another.

use crate::{Constraint, Entity, ErrorKind, Reason, public};

/// The errors of a leader to which a session of SQL reacts.
const SQL_SESSIONS: [(&str, Reason); 4] = [
    ("the transaction was lost, because ", Reason::TransactionLost),
    ("the temporary tables of this session were lost", Reason::TemporaryTablesLost),
    ("this request cannot be a part of a transaction", Reason::NotTransactional),
    ("another server has sent a message that this one cannot read", Reason::UnreadableMessage),
];

const FAILURES: [(&str, Reason); 8] = [
    ("The position is lost", Reason::PositionLost),
    ("The table has no change log", Reason::PositionLost),
    ("Transaction conflict", Reason::Conflict),
    ("Transaction `", Reason::NoTransaction),
    ("Query terminated by ", Reason::Cancelled),
    ("The server is shutting down.", Reason::Stopping),
    ("Changefeed aborted (server shutting down).", Reason::Stopping),
    ("This server has no procedure `", Reason::NoProcedure),
];

const LIMITS: [(&str, Reason); 6] = [
    ("Too many queries: ", Reason::RateLimited),
    ("Limit reached: too many queries. ", Reason::RateLimited),
    ("Query over its memory limit ", Reason::OutOfMemory),
    ("Server over its memory limit ", Reason::Overloaded),
    ("Limit reached: query over its memory limit ", Reason::OutOfMemory),
    ("Limit reached: the server has too little memory ", Reason::Overloaded),
];

const REFUSED_ROWS: [(&str, Reason); 3] = [
    ("Duplicate primary key `", Reason::Violation(Constraint::PrimaryKey)),
    ("Duplicate value ", Reason::Violation(Constraint::Unique)),
    ("Foreign key `", Reason::Violation(Constraint::ForeignKey)),
];

const UNKNOWN_REQUESTS: [(&str, Reason); 2] = [
    ("Unrecognized QueryType", Reason::NoProcedure),
    ("Only servers may call procedures.", Reason::NoProcedure),
];

/// The reason of an error that has come without one.
pub fn reason(kind: ErrorKind, message: &str) -> Reason {
    match kind {
        ErrorKind::OpFailed => about_name(message).unwrap_or_else(|| by_beginning(&FAILURES, message)),
        ErrorKind::OpIndeterminate if message == "Query terminated by the `rethinkdb.jobs` table." => {
            Reason::Cancelled
        }
        ErrorKind::OpIndeterminate => about_name(message).unwrap_or_default(),
        ErrorKind::ResourceLimit => by_beginning(&LIMITS, message),
        ErrorKind::QueryLogic => reason_of_summary(message),
        ErrorKind::Client | ErrorKind::Compile => by_beginning(&UNKNOWN_REQUESTS, message),
        ErrorKind::Permission if message == "The token or key has expired." => Reason::Expired,
        ErrorKind::Permission | ErrorKind::Internal | ErrorKind::NonExistence | ErrorKind::User => {
            Reason::Other
        }
    }
}

/// The reason of an error in its exported form.
pub fn reason_of(error: &public::ReqlError) -> Reason {
    reason(error.kind, &error.message)
}

/// The reason of the `first_error` of a write that has no function, which could raise any text.
pub fn reason_of_summary(first_error: &str) -> Reason {
    by_beginning(&REFUSED_ROWS, first_error)
}

/// Whether a `first_error` says that the primary key of this printed document is taken.
pub fn is_duplicate_of(first_error: &str, document: &str) -> bool {
    reason_of_summary(first_error) == Reason::Violation(Constraint::PrimaryKey)
        && first_error.strip_suffix(document).is_some_and(|rest| rest.ends_with('\n'))
}

/// The reason of an error of SQL in the procedure `sql1`, whose readers refuse further fields.
pub fn reason_of_sql(state: &str, message: &str) -> Reason {
    let limit = message.strip_prefix("the limit of ").and_then(|rest| rest.split_once(' '));
    match (state, limit) {
        ("0A000", _) if message == "cached plan must not change result type" => Reason::OutdatedStatement,
        ("54000", Some((_, "MiB of documents and index entries in one transaction was reached"))) => {
            Reason::TransactionTooLarge
        }
        ("40001" | "55000" | "XX000", _) => by_beginning(&SQL_SESSIONS, message),
        _ => Reason::Other,
    }
}

/// The names in an error with [`Reason::Missing`]: what is missing, and then the table of an index.
pub fn missing_names(error: &public::ReqlError) -> impl Iterator<Item = &str> {
    error.message.split('`').skip(1).step_by(2)
}

fn by_beginning(known: &[(&str, Reason)], message: &str) -> Reason {
    known.iter().find(|(start, _)| message.starts_with(start)).map_or(Reason::Other, |(_, reason)| *reason)
}

fn about_name(message: &str) -> Option<Reason> {
    let (subject, rest) = message.split_once(" `")?;
    let entity = match subject {
        "Database" => Entity::Database,
        "Table" => Entity::Table,
        "Index" => Entity::Index,
        _ => return None,
    };
    let (_, predicate) = rest.split_once("` ")?;
    let missing = Reason::Missing(entity);
    let known =
        [("does not exist", missing), ("was not found", missing), ("already exists", Reason::NameTaken)];
    Some(by_beginning(&known, predicate))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ReqlError;

    #[test]
    fn messages_of_earlier_versions_are_understood() {
        for (message, expected) in [
            ("Table `a.b` does not exist.", Reason::Missing(Entity::Table)),
            ("Index `i` was not found on table `a.b`.", Reason::Missing(Entity::Index)),
            ("Database `a` already exists.", Reason::NameTaken),
            ("Transaction `1` is not open: it was committed.", Reason::NoTransaction),
        ] {
            assert_eq!(reason(ErrorKind::OpFailed, message), expected);
            assert_eq!(reason(ErrorKind::User, message), Reason::Other);
        }
        for error in [ReqlError::conflict("why."), ReqlError::stopping()] {
            assert_eq!(reason_of(&error.clone().into()), error.reason);
        }
    }

    #[test]
    fn quoted_data_decides_nothing() {
        let quoting = "Index `i` on table `a.b` can't be used: Duplicate value `x` does not exist.";
        assert_eq!(reason(ErrorKind::OpFailed, quoting), Reason::Other);
        assert_eq!(reason_of_summary("Error in write hook: Duplicate value `1`"), Reason::Other);
        assert_eq!(reason_of_sql("54000", "Primary key too long: \"transaction\""), Reason::Other);
    }
}
