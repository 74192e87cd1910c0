//! Which writes a view allows.

use std::collections::BTreeSet;
use std::fmt;

use photondb_catalog::{RuleField, Rules, WriteRule};
use photondb_datum::{Datum, DatumRef};

use super::RowView;
use super::compiled::WriteFunction;
use super::function::{Refusal, decide};
use crate::environment::Environment;
use crate::function::Function;

/// What a write does to a row.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum WriteKind {
    Insert,
    Update,
    Delete,
}

/// Why a write is refused. It quotes no data.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Denial {
    pub(crate) rule: &'static str,
    /// `db.table`
    pub(crate) table: String,
    pub(crate) reason: String,
}

impl fmt::Display for Denial {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "The rule `{}` of table `{}` refuses this row: {}.", self.rule, self.table, self.reason)
    }
}

impl WriteKind {
    /// The name of its rule.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Insert => "insert",
            Self::Update => "update",
            Self::Delete => "delete",
        }
    }

    pub(crate) fn rule(self, rules: &Rules) -> &WriteRule {
        match self {
            Self::Insert => &rules.insert,
            Self::Update => &rules.update,
            Self::Delete => &rules.delete,
        }
    }

    /// The parameters of its function.
    pub(super) fn parameters(self) -> &'static [&'static str] {
        match self {
            Self::Insert => &["auth", "row"],
            Self::Update => &["auth", "old", "row"],
            Self::Delete => &["auth", "old"],
        }
    }
}

impl RowView {
    /// Decides whether the principal may replace `old` by `new`. The row that an insert or a deletion lacks is ignored.
    pub(crate) fn allows_write(&self, kind: WriteKind, old: &Datum, new: &Datum) -> Result<(), Denial> {
        let old = (kind != WriteKind::Insert).then_some(old);
        let new = (kind != WriteKind::Delete).then_some(new);
        let objection = new
            .and_then(|new| self.objection_of_references(old, new))
            .or_else(|| self.objection(kind, old, new));
        if let Some((report, row)) = self.report.as_ref().zip(new.or(old)) {
            report.note_write(kind, row, objection.clone());
        }
        match objection {
            None => Ok(()),
            Some(reason) => Err(Denial { rule: kind.name(), table: self.table_name(), reason }),
        }
    }

    fn objection(&self, kind: WriteKind, old: Option<&Datum>, new: Option<&Datum>) -> Option<String> {
        let reason = match kind.rule(self.rules().stored()) {
            WriteRule::Deny => "the table has no such rule",
            _ if old.is_some_and(|old| !self.is_visible(old)) => "you cannot read it",
            WriteRule::Visible if new.is_some_and(|new| !self.is_visible(new)) => {
                "you could not read it afterwards"
            }
            WriteRule::Visible => return None,
            WriteRule::Owned => return self.objection_of_owner(old, new),
            WriteRule::Function(_) => return self.call(kind, old, new).err().map(Refusal::describe),
        };
        Some(reason.to_owned())
    }

    /// A write may only add references to visible rows. Otherwise anyone could show rows to the readers of any other.
    fn objection_of_references(&self, old: Option<&Datum>, new: &Datum) -> Option<String> {
        let references =
            || self.clauses().iter().filter_map(|clause| clause.field().zip(clause.reference.as_deref()));
        for (field, reference) in references() {
            let Some(key) = field.value(new.view()) else { continue };
            if key.is_null() || old.and_then(|old| field.value(old.view())) == Some(key) {
                continue;
            }

            // Several clauses can give one field several tables.
            if !references().any(|(other, target)| other == field && target.shows(key)) {
                return Some(format!(
                    "`{}` refers to no row of `{}` that you can read",
                    field.text(),
                    reference.table.name
                ));
            }
        }
        None
    }

    /// The decision for a write that `owner` implies.
    fn objection_of_owner(&self, old: Option<&Datum>, new: Option<&Datum>) -> Option<String> {
        let Some((owner, field)) = self.owner_clause().zip(self.rules().owner()) else {
            return Some("you are not logged in, so you own no rows".to_owned());
        };
        if old.is_some_and(|old| !owner.matches(old.view())) {
            return Some("you are not its owner".to_owned());
        }
        let (new, name) = (new?, field.text());
        if !owner.matches(new.view()) {
            return Some(format!("you would not be its owner, because `{name}` would not have your `uid`"));
        }
        // Otherwise anyone could put rows among those of another user, and use up their quota.
        let others = |row: Option<&Datum>| -> BTreeSet<Datum> {
            let values = row.into_iter().flat_map(|row| field.values(row.view()));
            let is_other = |value: &DatumRef<'_>| owner.values().iter().all(|uid| uid.view() != *value);
            values.filter(is_other).map(|value| value.to_datum()).filter(RuleField::is_comparable).collect()
        };
        (others(old) != others(Some(new)))
            .then(|| format!("you cannot add or remove other owners in `{name}`"))
    }

    fn call(&self, kind: WriteKind, old: Option<&Datum>, new: Option<&Datum>) -> Result<(), Refusal> {
        let arguments: Vec<Datum> = [self.auth()].into_iter().chain(old).chain(new).cloned().collect();
        match self.rules().write_function(kind).ok_or(Refusal::Failed)? {
            WriteFunction::Deterministic(function) => decide(function, &self.rules().env, &arguments),
            WriteFunction::Timed(template) => decide(
                &Function::standalone(template.clone()),
                &Environment::of_rules(self.now_seconds),
                &arguments,
            ),
        }
    }
}
