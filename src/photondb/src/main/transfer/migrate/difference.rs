//! Differences of definitions and permissions, with the queries that remove them.

use std::collections::BTreeMap;

use photondb_client::Term;
use photondb_datum::Datum;
use photondb_restore::replace_index;

use super::endpoint::{ANSWER_TIMEOUT, unless_fatal};
use crate::command_error::CommandError;
use crate::session::Session;

/// What a run may do to a table or a user of the destination. Each includes the one before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Action {
    Compare,
    /// Add and replace what the source has.
    Write,
    /// Also delete what the source lacks.
    Mirror,
}

pub(super) struct Difference {
    text: String,
    /// `None` if this run cannot or may not remove the difference.
    remedy: Option<Remedy>,
}

/// What is done at the destination.
pub(super) enum Remedy {
    Queries(Vec<Term>),
    ReplaceIndex { table: Term, index: String, function: Datum },
}

impl From<Term> for Remedy {
    fn from(query: Term) -> Self {
        Self::Queries(vec![query])
    }
}

impl Remedy {
    fn run(&self, destination: &mut Session) -> Result<(), CommandError> {
        match self {
            Self::Queries(queries) => queries.iter().try_for_each(|query| destination.write(query).map(drop)),
            Self::ReplaceIndex { table, index, function } => {
                destination.set_timeout(None)?;
                let replaced = replace_index(destination, table, index, function);
                replaced.and(destination.set_timeout(Some(ANSWER_TIMEOUT)))
            }
        }
    }
}

impl Difference {
    pub(super) fn without_remedy(text: String) -> Self {
        Self { text, remedy: None }
    }

    /// One whose remedy adds or replaces something.
    pub(super) fn addition(text: String, remedy: impl Into<Remedy>, allowed: Action) -> Self {
        match allowed {
            Action::Compare => Self::without_remedy(text),
            Action::Write | Action::Mirror => Self { text, remedy: Some(remedy.into()) },
        }
    }

    /// One whose remedy loses something that only the destination has.
    pub(super) fn removal(text: String, remedy: impl Into<Remedy>, allowed: Action) -> Self {
        match allowed {
            Action::Compare => Self::without_remedy(text),
            Action::Write => Self::without_remedy(format!("{text}; --delete makes it like the source")),
            Action::Mirror => Self { text, remedy: Some(remedy.into()) },
        }
    }
}

/// Why remedies have failed, by the texts of their differences.
#[derive(Default)]
pub(super) struct Failures(BTreeMap<String, String>);

impl Failures {
    /// Runs the remedies, and returns whether there were any.
    pub(super) fn apply(
        &mut self,
        destination: &mut Session,
        differences: &[Difference],
    ) -> Result<bool, CommandError> {
        for Difference { text, remedy } in differences {
            if let Some(remedy) = remedy
                && let Err(error) = remedy.run(destination)
            {
                self.0.insert(text.clone(), unless_fatal(error)?);
            }
        }
        Ok(differences.iter().any(|difference| difference.remedy.is_some()))
    }

    /// The sentence for a difference that remains.
    pub(super) fn explain(&self, Difference { text, .. }: Difference) -> String {
        match self.0.get(&text) {
            Some(reason) => format!("{text}: {reason}"),
            None => text,
        }
    }
}
