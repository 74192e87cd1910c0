//! Matching bounds with indexes.

use std::ops::Bound::{Excluded, Included, Unbounded};

use photondb_datum::{Datum, ObjectBuilder};
use photondb_table::{DatumRange, Types};

use super::analysis::Analysis;
use super::bounds::Bounds;
use super::formula::Formula;
use super::table_facts::OrderedIndex;
use crate::explain::{is_unknown, is_unknown_range};
use crate::sequence::{TableRead, TableSource};

/// The entries of an index that are within some bounds.
pub(super) struct Candidate<'i> {
    pub(super) index: &'i OrderedIndex,
    /// The values of its first parts.
    pub(super) prefix: Vec<Datum>,
    /// The range of the next part.
    next: DatumRange,
    /// One bit for each bound that it uses.
    used: u32,
}

impl<'i> Candidate<'i> {
    /// The candidate of an index that is no multi index. It may be the whole index.
    pub(super) fn new(index: &'i OrderedIndex, bounds: &Bounds) -> Self {
        let mut candidate = Self { index, prefix: Vec::new(), next: DatumRange::all(), used: 0 };
        for part in index.parts() {
            let Some(position) = bounds.position(part) else { break };
            candidate.used |= 1 << position;

            let range = &bounds.all[position].range;
            let Some(value) = range.as_point() else {
                candidate.next = range.clone();
                break;
            };
            candidate.prefix.push(value.clone());
        }
        candidate
    }

    /// Whether all its entries have the same value, and so are in the order of their primary keys.
    pub(super) fn is_point(&self) -> bool {
        self.prefix.len() == self.index.parts().len()
    }

    /// Whether it uses no bound.
    pub(super) fn is_whole(&self) -> bool {
        self.used == 0
    }

    pub(super) fn uses_all(&self, bounds: &Bounds) -> bool {
        self.used.count_ones() as usize == bounds.all.len() && bounds.disjunctions.is_empty()
    }

    /// Whether it depends on values that an explained query does not know.
    pub(super) fn is_postponed(&self) -> bool {
        self.prefix.iter().any(is_unknown) || is_unknown_range(&self.next)
    }

    pub(super) fn range(&self) -> DatumRange {
        if !self.index.is_compound() {
            return self
                .prefix
                .first()
                .map_or_else(|| self.next.clone(), |value| DatumRange::point(value.clone()));
        }

        // An array sorts before the longer ones that begin with it.
        let key = |rest: &[&Datum]| Datum::array(self.prefix.iter().chain(rest.iter().copied()).cloned());
        if self.is_point() {
            return DatumRange::point(key(&[]));
        }
        let left = match &self.next.left {
            Included(value) => Included(key(&[value])),
            Excluded(value) => Excluded(key(&[value, &Datum::MaxVal])),
            Unbounded => Included(key(&[])),
        };
        let right = match &self.next.right {
            Included(value) => Included(key(&[value, &Datum::MaxVal])),
            Excluded(value) => Excluded(key(&[value])),
            Unbounded => Included(key(&[&Datum::MaxVal])),
        };
        DatumRange::new(left, right)
    }
}

impl Analysis<'_> {
    /// The bounds outside of which documents need not be read, as far as an index has a use for them.
    pub(super) fn proven_bounds(&self) -> Bounds {
        let steps = self.proven_steps(|step| self.mentions_indexed_value(&step.formula));
        let mut bounds = self.bounds(self.conditions(steps));
        bounds.is_loose |= steps < self.steps.len();
        bounds
    }

    fn mentions_indexed_value(&self, formula: &Formula) -> bool {
        let mut parts = self.base().indexes().iter().flat_map(OrderedIndex::parts);
        parts.any(|part| part.is_same(formula))
            || matches!(formula, Formula::Call(_, operands) if operands.iter().any(|it| self.mentions_indexed_value(it)))
    }

    /// The candidates that use some bounds. Those that use the most are first.
    fn all_candidates(&self, bounds: &Bounds) -> Vec<Candidate<'_>> {
        let mut candidates = Vec::new();
        for index in self.base().indexes() {
            if !index.is_multi {
                candidates
                    .extend(Some(Candidate::new(index, bounds)).filter(|candidate| candidate.used != 0));
                continue;
            }
            for (position, bound) in bounds.all.iter().enumerate() {
                if bound.is_element && bound.subject.is_same(&index.value) {
                    let prefix = bound.range.as_point().cloned().into_iter().collect();
                    candidates.push(Candidate {
                        index,
                        prefix,
                        next: DatumRange::all(),
                        used: 1 << position,
                    });
                }
            }
        }
        candidates.sort_by_key(|candidate| (candidate.used.count_zeros(), candidate.index.parts().len()));
        candidates
    }

    /// The candidates that contain all documents within some bounds, without those that only repeat a better one.
    pub(super) fn candidates(&self, bounds: &Bounds) -> Vec<Candidate<'_>> {
        let mut chosen: Vec<Candidate<'_>> = Vec::new();
        for candidate in self.all_candidates(bounds) {
            let is_redundant = chosen.iter().any(|better| candidate.used & !better.used == 0);
            if !is_redundant && self.covers(&candidate, bounds) {
                chosen.push(candidate);
            }
        }
        chosen
    }

    /// The candidates that contain all these documents only while their index is complete.
    pub(super) fn uncertain_candidates(&self, bounds: &Bounds) -> impl Iterator<Item = Candidate<'_>> {
        self.all_candidates(bounds).into_iter().filter(|candidate| !self.covers(candidate, bounds))
    }

    /// The candidates for each branch of a disjunction, if all its branches have some.
    pub(super) fn branch_candidates(&self, bounds: &Bounds) -> Option<Vec<Vec<Candidate<'_>>>> {
        let of_branch = |branch: &Bounds| {
            let own_bounds = u32::MAX >> (u32::BITS as usize - branch.all.len());
            let mut branch = branch.clone();
            bounds.all.iter().for_each(|common| branch.add(common.clone()));

            let mut candidates = self.candidates(&branch);
            candidates.retain(|candidate| candidate.used & own_bounds != 0);
            Some(candidates).filter(|candidates| !candidates.is_empty())
        };
        bounds.disjunctions.iter().find_map(|branches| branches.iter().map(of_branch).collect())
    }

    /// Whether a candidate has each document within some bounds. An index omits a document if any of its parts is
    /// missing, null or an object.
    pub(super) fn covers(&self, candidate: &Candidate<'_>, bounds: &Bounds) -> bool {
        let open_parts = &candidate.index.parts()[candidate.prefix.len()..];
        let harmless = |part| Types::INDEXED | bounds.range(part).map_or(Types::NONE, types_outside);
        let mut doubtful = open_parts.iter().filter(|part| harmless(part) != Types::ANY).peekable();
        if candidate.index.id.is_none() || doubtful.peek().is_none() {
            return true;
        }

        !self.is_static.get()
            && (self.base().is_complete(candidate.index)
                || doubtful.all(|part| self.is_within(part, harmless(part))))
    }

    /// Whether no document has two entries in a candidate.
    pub(super) fn has_documents_once(&self, index: &OrderedIndex) -> bool {
        !index.is_multi || self.is_within(&index.value, Types::SET | Types::NULL | Types::MISSING)
    }

    /// The candidate with the fewest entries, and their number.
    pub(super) fn smallest<'c, 'i>(
        &self,
        candidates: &'c [Candidate<'i>],
    ) -> Option<(&'c Candidate<'i>, u64)> {
        let counted =
            candidates.iter().filter_map(|it| Some((it, self.base().entries(it.index, it.range())?)));
        counted.min_by_key(|(_, entries)| *entries)
    }

    /// About how many documents the best index finds for some bounds, or else the read as it is written.
    pub(super) fn fewest_rows(&self, bounds: &Bounds) -> u64 {
        let table = self.base();
        let entries = |candidates: &Vec<Candidate<'_>>| self.smallest(candidates).map(|(_, entries)| entries);

        // Counting takes a round trip to partitions, so the first branches stand for all.
        let of_branches = self.branch_candidates(bounds).and_then(|branches| {
            let counted = branches.len().min(if table.is_partitioned { 1 } else { 32 });
            let sum: u64 = branches[..counted].iter().map(entries).sum::<Option<_>>()?;
            Some(sum * branches.len() as u64 / counted.max(1) as u64)
        });
        let counts = [entries(&self.candidates(bounds)), of_branches, table.source_rows()];
        counts.into_iter().flatten().min().unwrap_or(table.rows)
    }

    /// The read of the entries of a candidate.
    pub(super) fn read_of(&self, candidate: &Candidate<'_>) -> TableRead {
        let range = candidate.range();
        let source = match range.as_point() {
            _ if candidate.used == 0 => TableSource::All,
            Some(value) if candidate.index.id.is_some() => TableSource::Keys(vec![value.clone()]),
            _ => TableSource::Between(range),
        };
        TableRead { index: candidate.index.reference(), source, ..self.base().scan() }
    }
}

/// Of the types that an index may omit, those that no value in a range has. Its ends are [keys](super::bounds::is_key).
pub(super) fn types_outside(range: &DatumRange) -> Types {
    let mut types = Types::MISSING;
    if !range.contains(&Datum::Null) {
        types = types | Types::NULL;
    }

    // Arrays sort before all keys, and objects between the numbers and the times.
    if !matches!(range.left, Unbounded) {
        types = types | Types::ARRAYS;
    }
    if !range.contains(&Datum::Object(ObjectBuilder::new().build())) {
        types = types | Types::OBJECT;
    }
    if types.contains(Types::ARRAYS | Types::OBJECT) {
        types = types | Types::OTHER;
    }
    types
}
