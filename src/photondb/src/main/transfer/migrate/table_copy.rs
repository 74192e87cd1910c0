//! What is known about the documents of one copy.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use photondb_datum::{Datum, json};

use super::definitions::Pair;
use super::difference::Action;
use super::documents::{Documents, KEYS_MAX, Mismatch};
use super::endpoint::{Servers, unless_fatal};
use super::scan::Comparison;
use crate::command_error::CommandError;
use crate::output::counted;

/// Maximum number of differing keys that are kept for a table. Further ones are only counted.
const MISMATCHES_MAX: usize = 10_000;
/// Maximum number of keys in a sentence.
const EXAMPLES_MAX: usize = 10;
/// A younger mismatch that was only compared may be a change that is still in the source's feed.
const LASTING: Duration = Duration::from_secs(3);

/// Waiting -> Comparing -> Current. A lost feed leads back to Waiting, and an error to Failed.
pub(super) enum State {
    Waiting,
    Comparing(Box<Comparison>),
    /// Every document was compared, and the feeds have named all that have changed since.
    Current,
    /// The next update of the schema begins again.
    Failed(String),
}

pub(super) struct TableCopy {
    pub(super) documents: Documents,
    pub(super) state: State,
    pub(super) allowed: Action,
    /// Number of documents in the last comparison, and of changed keys since it began.
    pub(super) compared: u64,
    pub(super) changes: u64,
    /// Those of the original and of the copy.
    ids: [Datum; 2],
    mismatches: BTreeMap<Datum, Pending>,
    /// Number of mismatches beyond the limit.
    unlisted: u64,
    /// Why the destination has last refused a write.
    refusal: Option<String>,
}

/// A key whose documents differed when they were last read.
struct Pending {
    mismatch: Mismatch,
    /// What another attempt may do.
    allowed: Action,
    since: Instant,
}

impl TableCopy {
    pub(super) fn new(pair: &Pair<'_>, servers: &Servers) -> Self {
        Self {
            documents: Documents::of(pair.name, pair.original, servers.texts(&pair.original.description)),
            state: State::Waiting,
            allowed: pair.allowed,
            compared: 0,
            changes: 0,
            ids: [pair.original.id(), pair.copy.id()],
            mismatches: BTreeMap::new(),
            unlisted: 0,
            refusal: None,
        }
    }

    /// Whether this knowledge still holds for the tables that have its name now.
    pub(super) fn describes(&self, pair: &Pair<'_>) -> bool {
        self.ids == [pair.original.id(), pair.copy.id()]
            && self.allowed == pair.allowed
            && !matches!(self.state, State::Failed(_))
    }

    pub(super) fn needs_comparison(&self) -> bool {
        matches!(self.state, State::Waiting | State::Comparing(_))
    }

    pub(super) fn has_mismatches(&self) -> bool {
        !self.mismatches.is_empty()
    }

    pub(super) fn has_lasting_mismatches(&self) -> bool {
        let is_lasting =
            |pending: &Pending| pending.allowed != Action::Compare || pending.since.elapsed() > LASTING;
        self.unlisted > 0
            || self.mismatches.values().any(is_lasting)
            || !self.documents.flaws.borrow().omissions().is_empty()
    }

    /// Forgets everything about the documents.
    pub(super) fn reset(&mut self, servers: &mut Servers, state: State) {
        if let State::Comparing(comparison) = std::mem::replace(&mut self.state, state) {
            comparison.close(servers);
        }
        self.documents.flaws.take();
        self.mismatches.clear();
        self.unlisted = 0;
        self.compared = 0;
    }

    /// Runs a step whose errors only fail this table, unless a connection is lost.
    pub(super) fn attempt(
        &mut self,
        servers: &mut Servers,
        step: impl FnOnce(&mut Self, &mut Servers) -> Result<(), CommandError>,
    ) -> Result<(), CommandError> {
        if let Err(error) = step(self, servers) {
            self.reset(servers, State::Failed(unless_fatal(error)?));
        }
        Ok(())
    }

    /// Begins or continues the comparison. The feeds must be open.
    pub(super) fn compare(&mut self, servers: &mut Servers, deadline: Instant) -> Result<(), CommandError> {
        if matches!(self.state, State::Waiting) {
            self.state = State::Comparing(Box::new(Comparison::start(servers, &self.documents)?));
        }
        while Instant::now() < deadline
            && let State::Comparing(comparison) = &mut self.state
        {
            let step = comparison.advance(servers, &self.documents, deadline)?;
            self.compared += step.compared;
            self.reconcile(servers, &step.suspects, self.allowed)?;
            if step.is_last {
                self.state = State::Current;
            }
        }
        Ok(())
    }

    /// Copies the documents that have changed at the source.
    pub(super) fn apply(&mut self, servers: &mut Servers, keys: &[Datum]) -> Result<(), CommandError> {
        self.changes += keys.len() as u64;
        // The source has had these keys during this run, so no other data is deleted with them.
        let allowed = if self.allowed == Action::Compare { Action::Compare } else { Action::Mirror };
        self.reconcile_changes(servers, keys, allowed)
    }

    /// Compares the documents that have changed at the destination. If an application has switched too early, its
    /// writes are reported, and not undone.
    pub(super) fn inspect(&mut self, servers: &mut Servers, keys: &[Datum]) -> Result<(), CommandError> {
        self.reconcile_changes(servers, keys, Action::Compare)
    }

    fn reconcile_changes(
        &mut self,
        servers: &mut Servers,
        keys: &[Datum],
        allowed: Action,
    ) -> Result<(), CommandError> {
        if matches!(self.state, State::Waiting | State::Failed(_)) {
            return Ok(());
        }
        let was_complete = self.unlisted == 0;
        self.reconcile(servers, keys, allowed)?;
        if was_complete && self.unlisted > 0 {
            // These mismatches may pass, which only a comparison can tell without their keys.
            self.reset(servers, State::Waiting);
        }
        Ok(())
    }

    /// Gives the keys that differ another attempt.
    pub(super) fn retry(&mut self, servers: &mut Servers) -> Result<(), CommandError> {
        for allowed in [Action::Mirror, Action::Write, Action::Compare] {
            let pending = self.mismatches.iter().filter(|(_, pending)| pending.allowed == allowed);
            let keys: Vec<Datum> = pending.map(|(key, _)| key.clone()).collect();
            self.reconcile(servers, &keys, allowed)?;
        }
        if self.mismatches.is_empty() && self.unlisted > 0 {
            // Whatever has held up the listed keys is gone.
            self.reset(servers, State::Waiting);
        }
        Ok(())
    }

    fn reconcile(
        &mut self,
        servers: &mut Servers,
        keys: &[Datum],
        allowed: Action,
    ) -> Result<(), CommandError> {
        for keys in keys.chunks(KEYS_MAX) {
            let result = self.documents.reconcile(servers, keys, allowed)?;
            for key in keys {
                let earlier = self.mismatches.remove(key);
                let Some(&mismatch) = result.mismatches.get(key) else { continue };
                if self.mismatches.len() == MISMATCHES_MAX {
                    self.unlisted += 1;
                    continue;
                }
                let pending = match earlier {
                    Some(earlier) => Pending { mismatch, allowed: allowed.max(earlier.allowed), ..earlier },
                    None => Pending { mismatch, allowed, since: Instant::now() },
                };
                self.mismatches.insert(key.clone(), pending);
            }
            if result.refusal.is_some() || self.mismatches.is_empty() {
                self.refusal = result.refusal;
            }
        }
        Ok(())
    }

    /// Sentences for all that keeps this copy from being known as equal.
    pub(super) fn differences(&self) -> Vec<String> {
        let mut found = match &self.state {
            State::Current => Vec::new(),
            State::Waiting | State::Comparing(_) => vec!["it was not compared to its end".to_owned()],
            State::Failed(reason) => vec![reason.clone()],
        };

        for (kind, words) in [
            (Mismatch::Missing, "missing"),
            (Mismatch::Changed, "with other content"),
            (Mismatch::Extra, "only at the destination"),
        ] {
            let keys: Vec<&Datum> = self
                .mismatches
                .iter()
                .filter(|(_, pending)| pending.mismatch == kind)
                .map(|(key, _)| key)
                .collect();
            if keys.is_empty() {
                continue;
            }
            let mut examples: Vec<String> =
                keys.iter().take(EXAMPLES_MAX).filter_map(|key| json::to_string(key).ok()).collect();
            examples.extend((keys.len() > EXAMPLES_MAX).then(|| "…".to_owned()));
            let hint = if kind == Mismatch::Extra && self.allowed == Action::Write {
                "; --delete removes such documents"
            } else {
                ""
            };
            found.push(format!(
                "{} {words}: {}{hint}",
                counted(keys.len() as u64, "document"),
                examples.join(", ")
            ));
        }

        found.extend(self.documents.flaws.borrow().omissions());
        if self.unlisted > 0 {
            found.push(format!("{} with differences", counted(self.unlisted, "further document")));
        }
        if self.has_mismatches() {
            found.extend(self.refusal.iter().map(|reason| format!("a write was refused: {reason}")));
        }
        found.into_iter().map(|sentence| format!("table {}: {sentence}", self.documents.name)).collect()
    }
}
