//! `group`: determining the groups of rows.

use std::collections::BTreeMap;
use std::hash::{Hash, Hasher};
use std::sync::Arc;

use hashbrown::Equivalent;
use photondb_datum::{Datum, DatumRef, Grouped, hash_as_array};

use crate::environment::Environment;
use crate::error::Result;
use crate::function::Function;
use crate::row_expression::Fallback;
use crate::sequence::row_ref::RowWriter;

/// Maximum number of elements of a group that is determined without the evaluator.
pub(crate) const GROUP_PARTS_MAX: usize = 4;

/// The group of a row, borrowed from where its parts are stored.
#[derive(Clone, Copy)]
pub(crate) enum GroupRef<'a> {
    One(DatumRef<'a>),
    /// An array of these values.
    Array(&'a [DatumRef<'a>]),
}

impl GroupRef<'_> {
    pub(crate) fn to_datum(self) -> Datum {
        match self {
            Self::One(value) => value.to_datum(),
            Self::Array(parts) => Datum::array(parts.iter().map(|part| part.to_datum())),
        }
    }
}

impl Hash for GroupRef<'_> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        match self {
            Self::One(value) => value.hash_into(state),
            Self::Array(parts) => hash_as_array(parts, state),
        }
    }
}

impl Equivalent<Datum> for GroupRef<'_> {
    fn equivalent(&self, key: &Datum) -> bool {
        match (self, key.view()) {
            (Self::One(value), key) => *value == key,
            (Self::Array(parts), DatumRef::Array(key)) => {
                key.len() == parts.len() && key.iter().zip(*parts).all(|(key, part)| key == *part)
            }
            (Self::Array(_), _) => false,
        }
    }
}

/// The keys by which rows are grouped.
pub(crate) struct GroupStage {
    /// Whether to group by the value of the index that is read, before the functions.
    pub(crate) by_index: bool,
    pub(crate) functions: Vec<Arc<Function>>,
    /// Whether an array that a function returns stands for several groups.
    pub(crate) multi: bool,
}

impl GroupStage {
    /// The group of a row, if it can be determined without the evaluator. `parts` receives the elements of an
    /// array.
    pub(crate) fn known<'p, 'a: 'p>(
        &'a self,
        env: &Arc<Environment>,
        row: DatumRef<'a>,
        parts: &'p mut [DatumRef<'a>; GROUP_PARTS_MAX],
    ) -> Option<GroupRef<'p>> {
        if self.multi || self.by_index {
            return None;
        }
        let count = match self.functions.as_slice() {
            [function] => match function.answer(env, &[row]) {
                Err(Fallback::Unsure) => match function.answer_items(env, &[row], parts) {
                    Ok(count) => count,
                    Err(Fallback::Absent) => return Some(GroupRef::One(DatumRef::Null)),
                    Err(Fallback::Unsure) => return None,
                },
                Err(Fallback::Absent) => return Some(GroupRef::One(DatumRef::Null)),
                Ok(group) => return Some(group).filter(|group| can_be_group(*group)).map(GroupRef::One),
            },
            functions => {
                for (function, part) in functions.iter().zip(parts.get_mut(..functions.len())?) {
                    *part = match function.answer(env, &[row]) {
                        Ok(value) => value,
                        Err(Fallback::Absent) => DatumRef::Null,
                        Err(Fallback::Unsure) => return None,
                    };
                }
                functions.len()
            }
        };
        let parts = parts.get(..count)?;
        parts.iter().all(|part| can_be_group(*part)).then_some(GroupRef::Array(parts))
    }

    /// The group of a row, if it has to be built, and that is possible without the evaluator.
    pub(super) fn written(
        &self,
        env: &Arc<Environment>,
        row: DatumRef<'_>,
        writer: &mut RowWriter,
    ) -> Option<Datum> {
        let ([function], false) = (self.functions.as_slice(), self.multi || self.by_index) else {
            return None;
        };
        let group = writer.row(row, |out| function.write(env, &[row], out))?;
        (!group.view().contains_extremum()).then_some(group)
    }

    /// Whether the index value alone determines the groups.
    pub(crate) fn only_by_index(&self) -> bool {
        self.by_index && self.functions.is_empty()
    }

    /// Appends the groups of a row to `groups`.
    pub(crate) fn groups(
        &self,
        env: &Arc<Environment>,
        row: &Datum,
        index_value: Option<&Datum>,
        groups: &mut Vec<Datum>,
    ) -> Result<()> {
        let mut parts = Vec::with_capacity(self.functions.len() + 1);
        for function in &self.functions {
            parts.push(match function.datum(env, std::slice::from_ref(row)) {
                Ok(part) => part,
                Err(error) if error.is_absent() => Datum::Null,
                Err(error) => return Err(error),
            });
        }
        if self.by_index {
            parts.push(index_value.cloned().unwrap_or(Datum::Null));
        }
        if !self.multi {
            groups.push(one_key(parts));
            return Ok(());
        }
        self.combinations(env, &parts, groups)
    }

    /// Appends all combinations of the parts' elements. Equal elements each count.
    fn combinations(&self, env: &Arc<Environment>, parts: &[Datum], groups: &mut Vec<Datum>) -> Result<()> {
        let mut keys: Vec<Vec<Datum>> = vec![Vec::new()];
        for (position, part) in parts.iter().enumerate() {
            let choices = match part {
                // An empty array stands for the group null.
                Datum::Array(array) if array.is_empty() => vec![Datum::Null],
                Datum::Array(array) => array.to_vec(),
                other => vec![other.clone()],
            };
            let count = keys.len().saturating_mul(choices.len());
            env.check_cancelled()?;
            env.memory.check_room(
                count.saturating_mul(size_of::<Vec<Datum>>() + (position + 1) * size_of::<Datum>()),
            )?;
            let mut longer = Vec::with_capacity(count);
            for key in &keys {
                for choice in &choices {
                    longer.push(key.iter().chain([choice]).cloned().collect());
                }
            }
            keys = longer;
        }
        groups.extend(keys.into_iter().map(one_key));
        Ok(())
    }
}

/// Whether a value can be a group or a part of it. For others, the evaluator raises an error.
fn can_be_group(value: DatumRef<'_>) -> bool {
    !matches!(value, DatumRef::MinVal | DatumRef::MaxVal)
}

fn one_key(mut parts: Vec<Datum>) -> Datum {
    match (parts.len(), parts.pop()) {
        (1, Some(only)) => only,
        (_, Some(last)) => {
            parts.push(last);
            Datum::Array(parts.into())
        }
        (_, None) => Datum::Null,
    }
}

/// Converts groups to the value that clients receive.
pub(crate) fn into_grouped_datum(groups: BTreeMap<Datum, Datum>) -> Datum {
    Datum::Object(groups.into_iter().collect::<Grouped>().into_pseudo_type())
}
