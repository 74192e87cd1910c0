//! Gives paths the values of one run.

use std::cmp::Ordering;
use std::ops::Bound;

use photondb_sql_plan::{Index, Table};
use photondb_sql_value::{Result, Type, Value};
use smallvec::SmallVec;

use super::{ColumnKeys, keys_for};
use crate::Row;
use crate::expression::{Scalar, sorted_set};
use crate::optimizer::{Constraints, LOWER_BOUNDS, Path, Test, UPPER_BOUNDS, lexeme_part};
use crate::reader::{Access, Nulls};
use crate::scope::Scope;

/// Lists of values for several columns are combined into at most this many keys.
const COMBINED_KEYS_MAX: usize = 10_000;

/// An [`Access`] that owns its values.
pub(super) enum Selection {
    All,
    Keys { index: usize, keys: SmallVec<[Row; 1]> },
    Range(Box<Range>),
    Lexemes { index: usize, query: Option<String> },
}

pub(super) struct Range {
    pub index: usize,
    prefix: Row,
    lower: Bound<Value>,
    upper: Bound<Value>,
    is_reverse: bool,
    nulls: Nulls,
    pub within: Option<(usize, Row)>,
}

impl Selection {
    fn nothing(index: usize) -> Self {
        Self::Keys { index, keys: SmallVec::new() }
    }

    pub fn access(&self) -> Access<'_> {
        match self {
            Self::All => Access::All,
            Self::Keys { index, keys } => Access::Keys { index: *index, keys },
            Self::Lexemes { index, query } => Access::Lexemes { index: *index, query: query.as_deref() },
            Self::Range(range) => Access::Range {
                index: range.index,
                prefix: &range.prefix,
                lower: range.lower.as_ref(),
                upper: range.upper.as_ref(),
                is_reverse: range.is_reverse,
                nulls: range.nulls,
                within: range.within.as_ref().map(|(index, key)| (*index, &key[..])),
            },
        }
    }
}

/// Evaluates the constraints of a scan.
pub(super) struct Selector<'a> {
    pub table: &'a Table,
    pub constraints: &'a Constraints<Scalar>,
    pub scope: &'a Scope,
}

impl Selector<'_> {
    /// Whether the index of a path has all matching rows.
    pub fn passes_guard(&self, path: &Path) -> bool {
        let guard = path.index().and_then(|index| self.constraints.guard(index));
        guard.is_none_or(|guard| self.scope.frame(&[]).is_true(guard).unwrap_or(false))
    }

    pub fn select(&self, path: &Path) -> Result<Selection> {
        match *path {
            Path::Keys { index, length } => self.keys(index, length, &[]),
            Path::Range { index, length, is_reverse, nulls } => self.range(index, length, is_reverse, nulls),
            Path::Nulls { index } => Ok(Selection::Keys { index, keys: [vec![Value::Null]].into() }),
            Path::Lexemes { index } => self.lexemes(index),
            Path::All | Path::Search { .. } | Path::Nearest { .. } => Ok(Selection::All),
        }
    }

    pub fn keys(&self, index: usize, length: usize, join_keys: &ColumnKeys<'_>) -> Result<Selection> {
        let described: &Index = &self.table.indexes[index];
        let mut keys: SmallVec<[Row; 1]> = [Vec::new()].into();
        for &column in &described.parts()[..length] {
            if self.constraints.fixes(described, column) {
                let Some(value) = self.fixed_value(column)? else { return Ok(Selection::nothing(index)) };
                keys.iter_mut().for_each(|key| key.push(value.clone()));
                continue;
            }
            let mut values = match keys_for(join_keys, column) {
                Some(keys) => keys.values()?,
                None => self.shortest_list(column)?,
            };
            values.retain(|value| !value.is_null());
            if keys.len() > 1 && keys.len() * values.len() > COMBINED_KEYS_MAX {
                break;
            }
            keys = keys
                .iter()
                .flat_map(|key| values.iter().map(move |value| key.iter().chain([value]).cloned().collect()))
                .collect();
        }
        Ok(Selection::Keys { index, keys })
    }

    /// The search for one of the queries that the vectors of an index must match.
    fn lexemes(&self, index: usize) -> Result<Selection> {
        let mut queries = Vec::new();
        for query in self.operands(lexeme_part(index), Test::Matches) {
            match query?.as_text() {
                None | Some("") => return Ok(Selection::Lexemes { index, query: None }),
                Some(query) => queries.push(query.to_owned()),
            }
        }
        // The longest query is likely to find the fewest rows.
        Ok(Selection::Lexemes { index, query: queries.into_iter().max_by_key(String::len) })
    }

    fn range(&self, index: usize, length: usize, is_reverse: bool, nulls: Nulls) -> Result<Selection> {
        let parts = self.table.indexes[index].parts();
        let prefix = parts[..length].iter().map(|column| self.fixed_value(*column)).collect::<Result<_>>()?;
        let lower = self.tightest_bound(parts[length], LOWER_BOUNDS, Ordering::Greater)?;
        let upper = self.tightest_bound(parts[length], UPPER_BOUNDS, Ordering::Less)?;
        let (Some(prefix), Some(lower), Some(upper)) = (prefix, lower, upper) else {
            return Ok(Selection::nothing(index));
        };
        Ok(Selection::Range(Box::new(Range { index, prefix, lower, upper, is_reverse, nulls, within: None })))
    }

    fn operands(&self, column: usize, test: Test) -> impl Iterator<Item = Result<Value>> {
        self.constraints.all(column, test).map(|scalar| self.scope.frame(&[]).value(scalar))
    }

    /// The value of a column that has only one. `None` if it must equal null, which nothing does.
    fn fixed_value(&self, column: usize) -> Result<Option<Value>> {
        let Some(value) = self.operands(column, Test::Equal).next() else { return Ok(Some(Value::Null)) };
        Ok(Some(value?).filter(|value| !value.is_null()))
    }

    fn shortest_list(&self, column: usize) -> Result<Vec<Value>> {
        let lists: Vec<Value> = self.operands(column, Test::Member).collect::<Result<_>>()?;
        // No index serves a column of arrays, so nested ones can only be further dimensions of the list.
        let elements =
            lists.iter().map(|list| list.flat_elements(list.dimensions(Type::default().array()).len()));
        let shortest = elements.min_by_key(Vec::len).unwrap_or_default();
        Ok(sorted_set(shortest.into_iter().cloned().collect()))
    }

    /// `None` if one of the bounds is null.
    fn tightest_bound(
        &self,
        column: usize,
        [excluded, included]: [Test; 2],
        tighter: Ordering,
    ) -> Result<Option<Bound<Value>>> {
        let mut tightest = Bound::Unbounded;
        for test in [excluded, included] {
            for value in self.operands(column, test) {
                let value = value?;
                match &tightest {
                    _ if value.is_null() => return Ok(None),
                    Bound::Excluded(known) | Bound::Included(known) if value.compare(known) != tighter => {}
                    _ if test == excluded => tightest = Bound::Excluded(value),
                    _ => tightest = Bound::Included(value),
                }
            }
        }
        Ok(Some(tightest))
    }
}
