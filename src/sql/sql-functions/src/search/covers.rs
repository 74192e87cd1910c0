//! Covers: the shortest passages of a text that match a query.

use std::ops::RangeInclusive;

use photondb_sql_value::Result;
use photondb_sql_value::budget::check_time;
use photondb_sql_value::search::{Matcher, TsQuery};

/// A word of a text that a query names.
pub(super) struct Occurrence {
    pub position: u32,
    /// The numbers of the operands that it fits.
    pub operands: Vec<usize>,
}

/// The covers among occurrences with ascending positions. They may overlap, but none contains another.
pub(super) fn covers(query: &TsQuery, occurrences: &[Occurrence]) -> Result<Vec<RangeInclusive<usize>>> {
    let search = Search { matcher: Matcher::new(query), operands: query.operands().count(), occurrences };
    let mut covers = Vec::new();
    let mut start = 0;
    while let Some(last) = search.first_match(start..occurrences.len())? {
        let first = search.first_match((start..=last).rev())?.unwrap_or(start);
        covers.push(first..=last);
        start = first + 1;
    }
    Ok(covers)
}

struct Search<'a> {
    matcher: Matcher<'a>,
    operands: usize,
    occurrences: &'a [Occurrence],
}

impl Search<'_> {
    /// Adds occurrences to a passage until that matches, and returns the last one.
    fn first_match(&self, order: impl Iterator<Item = usize>) -> Result<Option<usize>> {
        let mut positions: Vec<Vec<u32>> = vec![Vec::new(); self.operands];
        for (length, index) in order.enumerate() {
            check_time(self.operands + length)?;
            let Occurrence { position, operands } = &self.occurrences[index];
            for operand in operands {
                if let Err(place) = positions[*operand].binary_search(position) {
                    positions[*operand].insert(place, *position);
                }
            }

            if self.matcher.matches_where(|operand, _| Some(positions[operand].clone())) {
                return Ok(Some(index));
            }
        }
        Ok(None)
    }
}
