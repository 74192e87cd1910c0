//! Differences of definitions and permissions, with the queries that remove them.

use std::collections::BTreeMap;

use photondb_client::Term;

use super::endpoint::unless_fatal;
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
    /// The queries for the destination. There are none if this run cannot or may not remove the difference.
    remedy: Vec<Term>,
}

impl Difference {
    pub(super) fn without_remedy(text: String) -> Self {
        Self { text, remedy: Vec::new() }
    }

    /// One whose remedy adds or replaces something.
    pub(super) fn addition(text: String, remedy: Vec<Term>, allowed: Action) -> Self {
        match allowed {
            Action::Compare => Self::without_remedy(text),
            Action::Write | Action::Mirror => Self { text, remedy },
        }
    }

    /// One whose remedy loses something that only the destination has.
    pub(super) fn removal(text: String, remedy: Term, allowed: Action) -> Self {
        match allowed {
            Action::Compare => Self::without_remedy(text),
            Action::Write => Self::without_remedy(format!("{text}; --delete makes it like the source")),
            Action::Mirror => Self { text, remedy: vec![remedy] },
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
            if let Err(error) = remedy.iter().try_for_each(|query| destination.write(query).map(drop)) {
                self.0.insert(text.clone(), unless_fatal(error)?);
            }
        }
        Ok(differences.iter().any(|difference| !difference.remedy.is_empty()))
    }

    /// The sentence for a difference that remains.
    pub(super) fn explain(&self, Difference { text, .. }: Difference) -> String {
        match self.0.get(&text) {
            Some(reason) => format!("{text}: {reason}"),
            None => text,
        }
    }
}
