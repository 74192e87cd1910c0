//! Finding all documents that contain every word of a query.

use bytes::Bytes;
use photondb_datum::Datum;
use photondb_table::TableError;

use crate::analyzer::Analyzer;
use crate::document::each_word;
use crate::finder::Finder;
use crate::postings::{Source, just_after};
use crate::query::Query;

/// Returns the first matching documents after another one, in ascending order.
pub(crate) fn search(
    source: &Source<'_>,
    query: &Query,
    after: Option<&[u8]>,
    matches_max: usize,
) -> Result<Vec<Bytes>, TableError> {
    let mut counted = Vec::with_capacity(query.wanted.len());
    for clause in &query.wanted {
        let count =
            clause.phrases.iter().map(|phrase| source.phrase_count(phrase)).sum::<Result<u64, _>>()?;
        // Without an entry of each word, no document matches.
        if count == 0 {
            return Ok(Vec::new());
        }
        counted.push((count, clause));
    }
    // The rarest word decides which documents are examined.
    counted.sort_by_key(|(count, _)| *count);
    let wanted = counted.iter().map(|(_, clause)| source.phrases(&clause.phrases));
    let mut wanted = wanted.collect::<Result<Vec<_>, _>>()?;
    let mut excluded = source.phrases(&query.excluded)?;

    let Some((rarest, others)) = wanted.split_first_mut() else { return Ok(Vec::new()) };
    if let Some(after) = after {
        rarest.seek(&just_after(after))?;
    }
    let mut found = Vec::new();
    'documents: while found.len() < matches_max
        && let Some(document) = rarest.document().cloned()
    {
        TableError::check_cancelled()?;
        for other in &mut *others {
            if !other.contains(&document)? {
                let Some(next) = other.document() else { break 'documents };
                rarest.seek(next)?;
                continue 'documents;
            }
        }
        if !excluded.contains(&document)? {
            found.push(document);
        }
        rarest.advance()?;
    }
    Ok(found)
}

/// Whether an indexed value matches a query.
pub(crate) fn matches(query: &Query, value: &Datum, analyzer: &mut Analyzer) -> bool {
    let mut finder = Finder::new(query);
    // The exclusions are one more clause.
    finder.add(query.wanted.len(), &query.excluded);
    let mut is_found = vec![false; query.wanted.len() + 1];
    each_word(value, analyzer, &mut |word, position| {
        finder.read(word, position, &mut |hit| is_found[hit.clause] = true);
    });
    is_found.pop() == Some(false) && !is_found.is_empty() && !is_found.contains(&false)
}
