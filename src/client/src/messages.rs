//! The only module that reads the messages of errors. It serves where no [`Reason`] arrives: in the answers of RethinkDB, and in
//! the `first_error` of a write.
//!
//! Only the fixed beginning of a message decides, and names that cannot contain a backtick. Data follows those, so it cannot
//! make one error look like another.

use photondb_reql::{Constraint, Entity, ErrorKind, Reason, ReqlError};

const REFUSED_ROWS: [(&str, Reason); 3] = [
    ("Duplicate primary key `", Reason::Violation(Constraint::PrimaryKey)),
    ("Duplicate value ", Reason::Violation(Constraint::Unique)),
    ("Foreign key `", Reason::Violation(Constraint::ForeignKey)),
];

/// The reason of an error of RethinkDB.
pub(crate) fn reason_of_rethinkdb(kind: ErrorKind, message: &str) -> Reason {
    match kind {
        ErrorKind::OpFailed | ErrorKind::OpIndeterminate => about_name(message)
            .unwrap_or_else(|| by_beginning(&[("Query terminated by ", Reason::Cancelled)], message)),
        ErrorKind::Client | ErrorKind::Compile => {
            let problem = message.strip_prefix("Server could not parse query: ").unwrap_or(message);
            by_beginning(&[("Unrecognized QueryType", Reason::NoProcedure)], problem)
        }
        _ => Reason::Other,
    }
}

/// The reason of the `first_error` of a write that has no function, which could raise any text.
pub fn reason_of_first_error(first_error: &str) -> Reason {
    by_beginning(&REFUSED_ROWS, first_error)
}

/// Whether a `first_error` says that the primary key of this printed document is taken.
pub fn is_duplicate_of(first_error: &str, document: &str) -> bool {
    reason_of_first_error(first_error) == Reason::Violation(Constraint::PrimaryKey)
        && first_error.strip_suffix(document).is_some_and(|rest| rest.ends_with('\n'))
}

/// The names in an error with [`Reason::Missing`]: what is missing, and then the table of an index.
pub fn missing_names(error: &ReqlError) -> impl Iterator<Item = &str> {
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

    #[test]
    fn messages_of_rethinkdb_are_understood() {
        for (message, expected) in [
            ("Table `a.b` does not exist.", Reason::Missing(Entity::Table)),
            ("Index `i` was not found on table `a.b`.", Reason::Missing(Entity::Index)),
            ("Database `a` already exists.", Reason::NameTaken),
            ("Query terminated by the `rethinkdb.jobs` table.", Reason::Cancelled),
        ] {
            assert_eq!(reason_of_rethinkdb(ErrorKind::OpFailed, message), expected);
            assert_eq!(reason_of_rethinkdb(ErrorKind::User, message), Reason::Other);
        }

        let unknown = "Server could not parse query: Unrecognized QueryType: 99.";
        assert_eq!(reason_of_rethinkdb(ErrorKind::Client, unknown), Reason::NoProcedure);
    }

    #[test]
    fn quoted_data_decides_nothing() {
        let quoting = "Index `i` on table `a.b` can't be used: Duplicate value `x` does not exist.";
        assert_eq!(reason_of_rethinkdb(ErrorKind::OpFailed, quoting), Reason::Other);
        assert_eq!(reason_of_first_error("Error in write hook: Duplicate value `1`"), Reason::Other);
    }
}
