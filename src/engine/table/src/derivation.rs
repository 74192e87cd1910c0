//! How a write to a replica has come by its values, which decides how they are merged with those of other writers.

use std::collections::BTreeMap;

use photondb_datum::{Datum, Text};

/// How a write uses the value that a field had before.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Derivation {
    /// It adds to the number.
    Counter,
    /// It adds elements to the array, or removes some.
    Set,
    /// It depends on the value in any other way, and so is only right while that is unchanged.
    Read,
}

/// The fields that a write has used, by their paths. The empty path is the whole row.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Derivations(BTreeMap<Vec<Text>, Derivation>);

/// What the rows before and after a write do not show.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Origin {
    /// The fields that it has used.
    pub derivations: Derivations,
    /// The fields of a new row that defaults have filled in.
    pub defaulted: Vec<Text>,
}

impl Derivation {
    const ALL: [Self; 3] = [Self::Counter, Self::Set, Self::Read];

    fn name(self) -> &'static str {
        match self {
            Self::Counter => "counter",
            Self::Set => "set",
            Self::Read => "read",
        }
    }
}

impl Derivations {
    /// Notes a use of a field. Unlike uses of one field cannot be merged.
    pub fn add(&mut self, path: Vec<Text>, derivation: Derivation) {
        let known = self.0.entry(path).or_insert(derivation);
        if *known != derivation {
            *known = Derivation::Read;
        }
    }

    /// Whether the write owes nothing to the former row.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Only those that never cause a conflict.
    #[must_use]
    pub fn without_reads(mut self) -> Self {
        self.0.retain(|_, derivation| *derivation != Derivation::Read);
        self
    }

    /// A list of `{path, kind}`.
    pub fn describe(&self) -> Datum {
        Datum::array(self.iter().map(|(path, derivation)| {
            let path = Datum::array(path.iter().cloned().map(Datum::String));
            Datum::object([("path", path), ("kind", Datum::from(derivation.name()))])
        }))
    }

    /// Reads the result of [`Derivations::describe`].
    pub fn read(list: &Datum) -> Option<Self> {
        let mut derivations = Self::default();
        for entry in list.as_array()?.iter() {
            let (path, kind) = entry.get("path").zip(entry.get("kind"))?;
            let path = path.as_array()?.iter().map(|name| name.as_text().cloned()).collect::<Option<_>>()?;
            derivations.add(path, Derivation::ALL.into_iter().find(|it| Some(it.name()) == kind.as_str())?);
        }
        Some(derivations)
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (&[Text], Derivation)> {
        self.0.iter().map(|(path, derivation)| (path.as_slice(), *derivation))
    }
}

impl Origin {
    /// The origin of two successive writes as one. `rows` are the row before, between and after them.
    pub(crate) fn then(&self, later: &Self, [before, between, after]: [Option<&Datum>; 3]) -> Self {
        let mut derivations = Derivations::default();
        let writes = [(self, later, [between, after]), (later, self, [before, between])];
        for (own, other, [other_old, other_new]) in writes {
            for (path, derivation) in own.derivations.iter() {
                let is_assigned_by_other = !other.derivations.0.contains_key(path)
                    && value_at(other_old, path) != value_at(other_new, path);
                derivations
                    .add(path.to_vec(), if is_assigned_by_other { Derivation::Read } else { derivation });
            }
        }

        let is_kept =
            |name: &&Text| between.and_then(|row| row.get(name)) == after.and_then(|row| row.get(name));
        let defaulted = self.defaulted.iter().filter(is_kept).chain(&later.defaulted).cloned().collect();
        Self { derivations, defaulted }
    }
}

/// The value at a path within another one.
pub(crate) fn value_at(outer: Option<&Datum>, path: &[Text]) -> Option<Datum> {
    path.iter().try_fold(outer?.clone(), |value, name| value.get(name))
}
