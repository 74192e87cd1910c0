//! Merges the change that a replica has made to its copy of a row into the current row.

use std::borrow::Cow;
use std::cmp::{max_by_key, min_by_key};
use std::collections::{BTreeMap, BTreeSet};

use photondb_base::stack::descend;
use photondb_datum::{Datum, Object, Text};

use crate::declarations::Column;
use crate::derivation::{Derivation, Derivations, value_at};
use crate::error::RowError;
use crate::files;

/// Maximum number of rules of a table.
const RULES_MAX: usize = 1000;

/// How concurrent changes of a field are combined.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    Counter,
    Set,
    Max,
    Min,
    Strict,
}

const KINDS: [(&str, Kind); 5] = [
    ("counter", Kind::Counter),
    ("set", Kind::Set),
    ("max", Kind::Max),
    ("min", Kind::Min),
    ("strict", Kind::Strict),
];

/// The setting `merge` of a table. In all other fields, the last change wins.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MergeRules(BTreeMap<Vec<Text>, Kind>);

/// A value in three versions of a row. `None` means that it is missing.
#[derive(Clone, Copy, Debug)]
pub struct Versions<'a> {
    /// The one that is stored now.
    pub current: Option<&'a Datum>,
    /// The one that the replica has changed.
    pub old: Option<&'a Datum>,
    /// The result of that change.
    pub new: Option<&'a Datum>,
}

impl MergeRules {
    /// Parses the setting. Null means no rule, also for a single field.
    pub fn parse(setting: &Datum) -> Result<Self, RowError> {
        let mut rules = BTreeMap::new();
        if !setting.is_null() && plain(Some(setting)).is_none_or(|fields| fields.len() > RULES_MAX) {
            return Err(RowError::new(format!(
                "`merge` must be null, or an object of at most {RULES_MAX} fields, such as `{{likes: \"counter\"}}`."
            )));
        }
        for (name, kind) in
            setting.as_object().into_iter().flat_map(Object::iter).filter(|(_, kind)| !kind.is_null())
        {
            let path: Vec<Text> = name.split('.').map(Text::from).collect();
            let kind = KINDS.iter().find(|(known, _)| kind.as_str() == Some(known));
            let Some((_, kind)) = kind.filter(|_| path.iter().all(|part| !part.is_empty())) else {
                return Err(RowError::new(format!(
                    "Invalid rule for `{name}` in `merge`. A field, or a path such as `meta.tags`, has one of \"counter\", \
                     \"set\", \"max\", \"min\" and \"strict\"."
                )));
            };
            rules.insert(path, *kind);
        }
        if let Some((outer, _)) =
            rules.keys().zip(rules.keys().skip(1)).find(|(outer, inner)| inner.starts_with(outer))
        {
            return Err(RowError::new(format!(
                "`merge` has rules for `{}` and for a field within it.",
                dotted(outer)
            )));
        }
        Ok(Self(rules))
    }

    /// The setting.
    pub fn describe(&self) -> Datum {
        Datum::object(self.0.iter().filter_map(|(path, kind)| {
            let (name, _) = KINDS.iter().find(|(_, known)| known == kind)?;
            Some((dotted(path), Datum::from(*name)))
        }))
    }

    /// Whether there are no rules.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The top-level fields that have rules.
    pub fn fields(&self) -> impl Iterator<Item = &Text> {
        self.0.keys().filter_map(|path| path.first())
    }

    /// The same rules, except that the last change wins in `strict` fields.
    #[must_use]
    pub fn without_strict(mut self) -> Self {
        self.0.retain(|_, kind| *kind != Kind::Strict);
        self
    }

    /// The rules for one write. Where the table has none, they follow from how the write has used the row. Fails if it
    /// has read a value that has changed since.
    pub fn for_write(&self, derivations: &Derivations, row: Versions<'_>) -> Result<Cow<'_, Self>, RowError> {
        let mut rules = Cow::Borrowed(self);
        let has_rule = |path: &[Text]| (1..=path.len()).any(|length| self.0.contains_key(&path[..length]));
        for (path, derivation) in derivations.iter().filter(|(path, _)| !has_rule(path)) {
            let kind = match derivation {
                Derivation::Counter => Kind::Counter,
                Derivation::Set => Kind::Set,
                Derivation::Read if row.current.is_none() || row.old.is_none() => continue,
                Derivation::Read if value_at(row.current, path) == value_at(row.old, path) => continue,
                Derivation::Read => return Err(changed_meanwhile(path)),
            };
            rules.to_mut().0.insert(path.to_vec(), kind);
        }
        Ok(rules)
    }

    /// The row to store, from versions whose `columns` have their stored forms. The error describes a conflict, and quotes
    /// no values.
    pub fn merge(&self, row: Versions<'_>, columns: &[Column]) -> Result<Option<Datum>, RowError> {
        match (row.current, row.old, row.new) {
            (Some(_), None, Some(_)) => Err(RowError::new("A row with this key exists already.")),
            (None, Some(_), Some(_)) => Err(RowError::new("The row has been deleted.")),
            (None, _, new) => Ok(new.cloned()),
            (Some(_), _, new) => self.merge_at(&mut Vec::new(), row, columns, new.map_or(0, Datum::depth)),
        }
    }

    fn merge_at(
        &self,
        path: &mut Vec<Text>,
        value: Versions<'_>,
        columns: &[Column],
        depth: usize,
    ) -> Result<Option<Datum>, RowError> {
        let rule = self.0.get(path);
        // Comparing objects at each level would take quadratic time.
        let are_objects = [value.current, value.old, value.new].into_iter().all(|it| plain(it).is_some());
        if (rule.is_some() || !are_objects) && value.old == value.new {
            return Ok(value.current.cloned());
        }
        if let Some(kind) = rule {
            let column = columns.iter().find(|column| std::slice::from_ref(&column.name) == path.as_slice());
            return kind.merge(value, column).ok_or_else(|| changed_meanwhile(path));
        }
        let Some(new) = plain(value.new) else {
            self.check_strict_within(path, value)?;
            return Ok(value.new.cloned());
        };
        let old = plain(value.old).cloned().unwrap_or_else(Object::empty);
        let mut merged: BTreeMap<Text, Datum> =
            plain(value.current).into_iter().flat_map(Object::iter).collect();
        for name in new.keys().chain(old.keys().filter(|name| !new.contains_key(name))) {
            let versions = [merged.remove(&name), old.get(&name), new.get(&name)];
            let [current, old, new] = versions.each_ref().map(Option::as_ref);
            path.push(name);
            let field =
                descend(depth, || self.merge_at(path, Versions { current, old, new }, columns, depth))?;
            merged.extend(path.pop().zip(field));
        }
        Ok(Some(Datum::object(merged)))
    }

    /// Removing an object changes all fields within it.
    fn check_strict_within(&self, path: &[Text], value: Versions<'_>) -> Result<(), RowError> {
        for (strict, _) in self.0.iter().filter(|(_, kind)| **kind == Kind::Strict) {
            let Some(rest) = strict.strip_prefix(path) else { continue };
            if value_at(value.current, rest) != value_at(value.old, rest) {
                return Err(changed_meanwhile(strict));
            }
        }
        Ok(())
    }
}

impl Kind {
    /// The value of a field that the replica has changed. The outer `None` is a conflict.
    fn merge(self, value: Versions<'_>, column: Option<&Column>) -> Option<Option<Datum>> {
        let magnitude = |value: &&Datum| {
            column.map_or_else(|| Datum::clone(value), |column| column.column_type.magnitude(value))
        };
        let [current, old, new] =
            [value.current, value.old, value.new].map(|it| it.filter(|it| !it.is_null()));
        let merged = match (self, current, new) {
            (Self::Max, Some(current), Some(new)) => max_by_key(current, new, magnitude).clone(),
            (Self::Min, Some(current), Some(new)) => min_by_key(current, new, magnitude).clone(),
            (Self::Max | Self::Min, ..) => return Some(value.new.cloned()),
            _ if value.current == value.old => return Some(value.new.cloned()),
            (Self::Counter | Self::Set, ..) if value.current.is_none() && value.new.is_none() => {
                return Some(None);
            }
            (Self::Strict, ..) => return None,
            (Self::Counter, ..) => {
                let number = |value: Option<&Datum>| value.map_or(Some(0.0), Datum::as_number);
                Datum::number(number(current)? + (number(new)? - number(old)?)).ok()?
            }
            (Self::Set, ..) => {
                let items = |value: Option<&Datum>| {
                    value.map_or(Some(Vec::new()), |it| Some(it.as_array()?.to_vec()))
                };
                merge_sets(&items(current)?, &items(old)?, &items(new)?)
            }
        };
        Some(Some(merged))
    }
}

fn merge_sets(current: &[Datum], old: &[Datum], new: &[Datum]) -> Datum {
    let before: BTreeSet<_> = old.iter().collect();
    let after: BTreeSet<_> = new.iter().collect();
    let kept = current.iter().filter(|item| after.contains(item) || !before.contains(item));
    let added = new.iter().filter(|item| !before.contains(item));
    let mut seen = BTreeSet::new();
    Datum::array(kept.chain(added).filter(|item| seen.insert(*item)).cloned())
}

/// An object whose fields are merged one by one. A mixture of two files would be none.
fn plain(value: Option<&Datum>) -> Option<&Object> {
    value.filter(|value| !files::is_value(value))?.as_object().filter(|fields| !fields.is_pseudo())
}

fn dotted(path: &[Text]) -> String {
    path.iter().map(Text::as_str).collect::<Vec<_>>().join(".")
}

fn changed_meanwhile(path: &[Text]) -> RowError {
    match path {
        [] => RowError::new("The row has been changed meanwhile."),
        _ => RowError::new(format!("The field `{}` has been changed meanwhile.", dotted(path))),
    }
}
