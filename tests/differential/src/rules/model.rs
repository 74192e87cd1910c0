//! Random rules of a table, and what they allow.

use std::collections::BTreeSet;

use photondb_datum::{Datum, ObjectBuilder, Text, key};

use super::clause::{CONDITIONS, Clause, Condition, Origin, elements};
use super::subject::USER;
use crate::Dice;

const UPDATE: &str = "(auth, old, row) => row('n').eq(old('n'))";

/// The rule for inserts, updates or deletions.
#[derive(Clone, Copy, Debug)]
enum WriteRule {
    Missing,
    Visible,
    /// For updates, the function is always [`UPDATE`].
    Function(Condition),
}

/// The rules of a table.
#[derive(Clone, Debug)]
pub(super) struct Model {
    owner: Option<Clause>,
    pub(super) rows_max: Option<usize>,
    read: Vec<Clause>,
    /// For `insert`, `update` and `delete`.
    writes: [WriteRule; 3],
}

const WRITES: [&str; 3] = ["insert", "update", "delete"];

impl Model {
    /// Draws rules. A quota is close to the number of `rows` that the user owns.
    pub(super) fn draw(dice: &Dice, rows: &[Datum]) -> Self {
        let owner = dice.chance(40).then(|| Clause::of_owner(dice.pick(&["who", "who", "id[0]"])));
        let clauses = if owner.is_some() { dice.below(2) } else { 1 + dice.below(3) };
        let read = (0..clauses).map(|_| Clause::draw(dice)).collect();
        let writes = WRITES.map(|_| match dice.below(10) {
            0..=5 if owner.is_some() => WriteRule::Missing,
            0 => WriteRule::Missing,
            1..=6 => WriteRule::Visible,
            _ => WriteRule::Function(dice.pick(&CONDITIONS)),
        });
        let owned = |owner: &Clause| rows.iter().filter(|row| owner.holds(row)).count();
        let rows_max = owner.as_ref().filter(|_| dice.chance(50)).map(|owner| owned(owner) + 1);
        Self { owner, rows_max, read, writes }
    }

    /// Rules that allow everything.
    pub(super) fn unrestricted() -> Self {
        let all = Clause { field: None, origin: Origin::Literal, values: "database".into(), condition: None };
        Self { owner: None, rows_max: None, read: vec![all], writes: [WriteRule::Visible; 3] }
    }

    pub(super) fn is_visible(&self, row: &Datum) -> bool {
        !row.is_null() && self.owner.iter().chain(&self.read).any(|clause| clause.holds(row))
    }

    pub(super) fn is_owned(&self, row: &Datum) -> bool {
        self.owner.as_ref().is_some_and(|owner| owner.holds(row))
    }

    fn other_owners(&self, row: &Datum) -> BTreeSet<Datum> {
        let has_several = self.owner.as_ref().is_some_and(|owner| owner.field == Some("who"));
        let owners = row.get("who").filter(|_| has_several).as_ref().map(elements).unwrap_or_default();
        owners
            .into_iter()
            .filter(|owner| key::encode_secondary(owner).is_ok() && *owner != USER.into())
            .collect()
    }

    /// A new row with its owner.
    pub(super) fn completed(&self, row: Datum) -> Datum {
        match &self.owner {
            Some(Clause { field: Some("who"), .. }) if !row.is_null() && row.get("who").is_none() => {
                with_field(&row, "who", USER.into())
            }
            _ => row,
        }
    }

    /// The name of the rule that refuses a change, if one does.
    pub(super) fn refusal(&self, old: &Datum, new: &Datum) -> Option<&'static str> {
        let (kind, subject) = match (old.is_null(), new.is_null()) {
            (true, _) => (0, new),
            (false, false) => (1, new),
            (false, true) => (2, old),
        };
        let mut versions = [old, new].into_iter().filter(|row| !row.is_null());
        let is_allowed = match self.writes[kind] {
            WriteRule::Missing => {
                versions.all(|row| self.is_owned(row))
                    && (kind == 2 || self.other_owners(old) == self.other_owners(new))
            }
            WriteRule::Visible => versions.all(|row| self.is_visible(row)),
            WriteRule::Function(_) if kind == 1 => old.get("n").is_some() && old.get("n") == new.get("n"),
            WriteRule::Function((_, holds)) => holds(subject),
        };
        (!is_allowed).then_some(WRITES[kind])
    }

    /// The rules as they are stored for a table, and the rows of the table `members` that they read.
    pub(super) fn stored(&self, table: &str) -> (Datum, Vec<Datum>) {
        let (mut read, mut with, mut members) = (Vec::new(), Vec::new(), Vec::new());
        for (number, clause) in self.read.iter().enumerate() {
            let name = format!("{table}{number}");
            read.push(clause.stored(&name));
            if let Some((function, rows)) = clause.with(&name) {
                with.push((Text::from(name), Datum::string(function)));
                members.extend(rows);
            }
        }
        let mut fields = Vec::new();
        fields.extend((!read.is_empty()).then(|| ("read", Datum::array(read))));
        fields.extend((!with.is_empty()).then(|| ("with", Datum::object(with))));
        fields.extend(self.owner.as_ref().and_then(|owner| Some(("owner", owner.field?.into()))));
        fields.extend(self.rows_max.map(|rows| ("rows_max", Datum::Number(rows as f64))));
        for (name, rule) in WRITES.into_iter().zip(self.writes) {
            fields.extend(match rule {
                WriteRule::Missing => None,
                WriteRule::Visible => Some((name, true.into())),
                WriteRule::Function(_) if name == "update" => Some((name, UPDATE.into())),
                WriteRule::Function((text, _)) => Some((name, text.into())),
            });
        }
        (Datum::object(fields), members)
    }
}

/// A copy of an object with a field.
pub(super) fn with_field(row: &Datum, name: &str, value: Datum) -> Datum {
    let mut builder =
        row.as_object().cloned().map_or_else(ObjectBuilder::new, |fields| fields.into_builder());
    builder.insert(Text::from(name), value);
    Datum::Object(builder.build())
}
