//! The results of a search: the best match of each group, and the combination of several indexes.
//!
//! The order never depends on the number of results, so a shorter result is the beginning of a longer one.

use std::sync::Arc;

use hashbrown::{HashMap, HashSet};
use photondb_datum::{Datum, Object, Text};

use crate::environment::Environment;
use crate::error::Result;
use crate::function::Function;
use crate::memory::{Purpose, Reservation};

/// The field of a match with its document.
pub(super) const DOCUMENT: &str = "doc";
/// The field of a match with its distance.
pub(super) const DISTANCE: &str = "dist";
/// The field of a match with its score.
const SCORE: &str = "score";
/// The field that replaces it under row rules. The best match has 1.
const RANK: &str = "rank";

/// Number of matches of each index whose contributions to the combined score are added up. A document that no index
/// ranks this high only gets that of its best rank.
pub(super) const ADDED_RANKS: usize = 200;
/// A match contributes the reciprocal of its rank and this number to the combined score. The larger
/// the number, the more does a document gain from being found by several indexes.
const RANK_OFFSET: f64 = 60.0;

/// A document that an index has found.
struct Match {
    /// The position among all matches of the index, from 0.
    rank: usize,
    /// The document, and what the index reports about it.
    row: Object,
    /// `None` if the document belongs to no group.
    group: Option<Datum>,
}

/// Collects the matches of one index that can be results.
pub(super) struct Ranking<'a> {
    group: Option<&'a Function>,
    results_max: usize,
    /// So many matches are kept even if their groups have better ones, because other indexes can raise them.
    depth: usize,
    matches: Vec<Match>,
    groups: HashSet<Datum>,
    /// Number of matches that were the first of their group, or had none.
    results: usize,
    offered: usize,
    memory: Reservation,
}

impl<'a> Ranking<'a> {
    pub(super) fn new(group: Option<&'a Function>, results_max: usize, depth: usize) -> Self {
        let (matches, groups, memory) = (Vec::new(), HashSet::new(), Reservation::new(Purpose::Rows));
        Self { group, results_max, depth, matches, groups, results: 0, offered: 0, memory }
    }

    /// Number of matches that were offered.
    pub(super) fn offered(&self) -> usize {
        self.offered
    }

    /// Whether further matches cannot change the results.
    pub(super) fn is_complete(&self) -> bool {
        self.results >= self.results_max && self.offered >= self.depth
    }

    /// Considers the next best match.
    pub(super) fn offer(&mut self, env: &Arc<Environment>, row: Datum) -> Result<()> {
        let group =
            match self.group.zip(row.get(DOCUMENT)).map(|(group, document)| group.datum(env, &[document])) {
                Some(Err(error)) if error.is_absent() => None,
                group => group.transpose()?.filter(|group| !group.is_null()),
            };
        let rank = self.offered;
        self.offered += 1;
        let is_first = group.as_ref().is_none_or(|group| self.groups.insert(group.clone()));
        self.results += usize::from(is_first);
        if is_first || rank < self.depth {
            let bytes =
                size_of::<Match>() + row.memory_bytes() + group.as_ref().map_or(0, Datum::memory_bytes);
            self.memory.grow(&env.memory, bytes)?;
            if let Datum::Object(row) = row {
                self.matches.push(Match { rank, row, group });
            }
        }
        Ok(())
    }

    /// The results of a search in this index alone. Under row rules they have ranks instead of scores, which a
    /// partition on a server of an earlier version computes from hidden rows, too.
    pub(super) fn into_results(self, hides_scores: bool) -> Vec<Datum> {
        let result =
            |(position, Match { row, .. }): (usize, Match)| match hides_scores && row.contains_key(SCORE) {
                true => row.without(SCORE).with(Text::from(RANK), Datum::Number((position + 1) as f64)),
                false => row,
            };
        self.matches.into_iter().enumerate().map(result).map(Datum::Object).collect()
    }
}

/// Combines matches by reciprocal rank fusion, which compares only ranks: the scores of different
/// indexes have no common scale.
pub(super) fn combined(rankings: Vec<Ranking<'_>>, primary_key: &Text, results_max: usize) -> Vec<Datum> {
    let gain = |rank: usize| 1.0 / (RANK_OFFSET + 1.0 + rank as f64);
    // The sum of the gains of each document, and its match with the best rank.
    let mut documents: HashMap<Datum, (f64, Match)> = HashMap::new();
    for Match { rank, row, group } in rankings.into_iter().flat_map(|ranking| ranking.matches) {
        let key = row.get(DOCUMENT).and_then(|document| document.get(primary_key)).unwrap_or(Datum::Null);
        let row = row.without(SCORE).without(DISTANCE);
        let (sum, all) =
            documents.entry(key).or_insert_with(|| (0.0, Match { rank, row: row.clone(), group }));
        *sum += if rank < ADDED_RANKS { gain(rank) } else { 0.0 };
        all.rank = all.rank.min(rank);
        for (name, value) in row.iter() {
            if all.row.get(&name).is_none() {
                all.row = all.row.clone().with(name, value);
            }
        }
    }
    let scored = |(key, (sum, found)): (Datum, (f64, Match))| (sum.max(gain(found.rank)), key, found);
    let mut documents: Vec<_> = documents.into_iter().map(scored).collect();
    documents.sort_by(|left, right| right.0.total_cmp(&left.0).then_with(|| left.1.cmp(&right.1)));
    let mut groups = HashSet::new();
    documents.retain_mut(|(_, _, found)| found.group.take().is_none_or(|group| groups.insert(group)));
    let result = |(score, _, found): (f64, Datum, Match)| {
        Datum::Object(found.row.with(Text::from(SCORE), Datum::Number(score)))
    };
    documents.into_iter().take(results_max).map(result).collect()
}
