//! Finding all documents that contain every word of a query.

use bytes::Bytes;
use photondb_table::{IndexReader, TableError};

use crate::document::DocumentWords;
use crate::phrase;
use crate::postings::{Postings, document_count, just_after};
use crate::query::{Phrase, Query};
use crate::ranking::is_in_any;

/// Returns the first matching documents after another one, in ascending order.
pub(crate) fn search(
    index: &IndexReader<'_>,
    query: &Query,
    after: Option<&[u8]>,
    matches_max: usize,
) -> Result<Vec<Bytes>, TableError> {
    let mut counted = Vec::with_capacity(query.wanted.len());
    for phrase in &query.wanted {
        let mut rarest = u64::MAX;
        for word in &phrase.0 {
            rarest = rarest.min(document_count(index, word)?);
        }
        // Without an entry of each word, no document matches.
        if rarest == 0 {
            return Ok(Vec::new());
        }
        counted.push((rarest, phrase));
    }
    // The rarest word decides which documents are examined.
    counted.sort_by_key(|(count, _)| *count);
    let wanted = counted.iter().map(|(_, phrase)| Postings::of_phrase(index, phrase));
    let mut wanted = wanted.collect::<Result<Vec<_>, _>>()?;
    let excluded = query.excluded.iter().map(|phrase| Postings::of_phrase(index, phrase));
    let mut excluded = excluded.collect::<Result<Vec<_>, _>>()?;

    let Some((rarest, others)) = wanted.split_first_mut() else { return Ok(Vec::new()) };
    if let Some(after) = after {
        rarest.seek(&just_after(after))?;
    }
    let mut found = Vec::new();
    'documents: while found.len() < matches_max
        && let Some(document) = rarest.document().cloned()
    {
        for other in &mut *others {
            if !other.contains(&document)? {
                let Some(next) = other.document() else { break 'documents };
                rarest.seek(next)?;
                continue 'documents;
            }
        }
        if !is_in_any(&mut excluded, &document)? {
            found.push(document);
        }
        rarest.advance()?;
    }
    Ok(found)
}

/// Whether a document matches a query, given its words.
pub(crate) fn matches(query: &Query, words: &DocumentWords) -> bool {
    let contains = |phrase: &Phrase| {
        let positions = phrase.0.iter().map(|wanted| words.positions(|word| wanted.matches(word)));
        phrase::is_in(&positions.collect::<Vec<_>>())
    };
    !query.wanted.is_empty() && query.wanted.iter().all(contains) && !query.excluded.iter().any(contains)
}
