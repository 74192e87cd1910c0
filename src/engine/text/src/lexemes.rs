//! The method of indexes on SQL's `tsvector`.
//!
//! The index function returns an array. Each element is the text of a vector, or a pair of a configuration and the text
//! that `to_tsvector` would get. A search takes the text of a `tsquery`. Entries have neither positions nor weights, so it
//! finds candidates, which SQL tests again.

use std::collections::BTreeSet;

use bytes::Bytes;
use photondb_datum::Datum;
use photondb_table::{IndexEntry, IndexMethod, IndexReader, IndexValue, RowError, TableError};
use photondb_words::search::{Configuration, Node, Operand, Operator, TsQuery, TsVector};

use crate::layout::{self, SKIPPED_KEY, stem_key};
use crate::limits::{DOCUMENT_TERMS_MAX, QUERY_WORDS_MAX, WORD_BYTES_MAX};
use crate::payload::{Decoder, Weights};
use crate::postings::{Postings, Source, just_after};
use crate::query::refused;
use crate::union::TermSet;

/// The term that every document has. No lexeme is empty.
const EVERY_DOCUMENT: &str = "";

/// An index that finds the documents whose vectors may match a query.
pub struct LexemeMethod;

impl LexemeMethod {
    /// An index, which has no options.
    pub fn new(options: &Datum) -> Result<Self, RowError> {
        match options.as_object().and_then(|options| options.keys().next()) {
            None => Ok(Self),
            Some(name) => Err(RowError::new(format!("An index of lexemes has no option `{name}`."))),
        }
    }
}

impl IndexMethod for LexemeMethod {
    fn entries(&self, value: Datum, out: &mut Vec<IndexValue>) -> Result<(), RowError> {
        let entry = |key: Vec<u8>| IndexValue::Raw(IndexEntry::new(key, Vec::new()));
        match terms(&value) {
            Some(terms) => out.extend(terms.iter().map(|term| entry(stem_key(term)))),
            None => out.push(entry(SKIPPED_KEY.to_vec())),
        }
        Ok(())
    }

    layout::index_lifecycle!();

    fn search(
        &self,
        query: &Datum,
        index: &IndexReader<'_>,
        after: Option<&[u8]>,
        matches_max: usize,
    ) -> Result<Vec<Bytes>, TableError> {
        let source = Source::new(index, Decoder { weights: Weights::default() });
        let skipped = Candidates::with_key(&source, SKIPPED_KEY.to_vec())?;
        let mut candidates = Candidates::Any(vec![Candidates::new(&source, &required(query)?)?, skipped]);

        let mut found = Vec::new();
        let mut next = after.map(just_after).unwrap_or_default();
        while found.len() < matches_max
            && let Some(document) = candidates.first_from(&next)?
        {
            next = just_after(&document);
            found.push(document);
        }
        Ok(found)
    }

    fn matches(&self, query: &Datum, value: &Datum) -> Result<bool, TableError> {
        let query = required(query)?;
        let Some(terms) = terms(value) else { return Ok(true) };
        let contains = |operand: &Operand| {
            let term = shortened(&operand.text);
            let next = terms.range(term.to_owned()..).next();
            next.is_some_and(|next| if operand.is_prefix { next.starts_with(term) } else { next == term })
        };
        let combine =
            |operator, left, right| if operator == Operator::Or { left || right } else { left && right };
        Ok(fold(&query, |operand| Ok(contains(operand)), combine)?.unwrap_or(true))
    }
}

/// The different terms of an indexed value. `None` if they are too many, so that every search finds its document.
fn terms(value: &Datum) -> Option<BTreeSet<String>> {
    let mut terms = BTreeSet::from([EVERY_DOCUMENT.to_owned()]);
    let mut add = |lexeme: &str| {
        terms.insert(shortened(lexeme).to_owned());
        (terms.len() <= DOCUMENT_TERMS_MAX).then_some(())
    };
    for part in value.as_array().into_iter().flatten() {
        if let Some(Ok(vector)) = part.as_str().map(TsVector::parse) {
            vector.lexemes().iter().try_for_each(|lexeme| add(&lexeme.text))?;
        }
        let pair: Vec<Datum> = part.as_array().into_iter().flatten().collect();
        if let [Datum::String(name), Datum::String(text)] = &pair[..]
            && let Some(configuration) = Configuration::named(name)
        {
            configuration.lexemes(text).flatten().try_for_each(|lexeme| add(&lexeme))?;
        }
    }
    Some(terms)
}

fn shortened(lexeme: &str) -> &str {
    &lexeme[..lexeme.floor_char_boundary(WORD_BYTES_MAX)]
}

/// The lexemes that the matches of a query must have. Empty if all documents are candidates.
fn required(query: &Datum) -> Result<TsQuery, TableError> {
    let Some(Ok(query)) = query.as_str().map(TsQuery::parse) else {
        return Err(refused(
            "An index of lexemes is searched with the text of a tsquery, such as 'cat & dog'.",
        ));
    };
    let required = query.without_negations();
    // This bounds the memory of a search, and the depth of `Candidates`.
    Ok(if required.operands().count() <= QUERY_WORDS_MAX { required } else { TsQuery::default() })
}

/// Evaluates a query without negations. `None` if it is empty.
fn fold<T>(
    query: &TsQuery,
    mut leaf: impl FnMut(&Operand) -> Result<T, TableError>,
    combine: impl Fn(Operator, T, T) -> T,
) -> Result<Option<T>, TableError> {
    let mut stack = Vec::new();
    for node in query.nodes() {
        let value = match node {
            Node::Operand(operand) => Some(leaf(operand)?),
            Node::Binary(operator) => {
                stack.pop().zip(stack.pop()).map(|(right, left)| combine(*operator, left, right))
            }
            Node::Not => unreachable!("what a query requires has no negations"),
        };
        stack.extend(value);
    }
    Ok(stack.pop())
}

/// Documents in ascending order.
enum Candidates {
    Listed(Postings),
    Any(Vec<Self>),
    Both(Box<[Self; 2]>),
}

impl Candidates {
    fn new(source: &Source<'_>, query: &TsQuery) -> Result<Self, TableError> {
        let all = || Self::with_key(source, stem_key(EVERY_DOCUMENT));
        let leaf = |operand: &Operand| {
            let term = shortened(&operand.text);
            if !operand.is_prefix {
                return Self::with_key(source, stem_key(term));
            }
            match source.terms(&TermSet { keys: Vec::new(), prefixes: vec![term.to_owned()] }) {
                // The prefix stands for too many lexemes. An index must not fail a statement that works without it.
                Err(TableError::IndexQuery(_)) => all(),
                postings => postings.map(Self::Listed),
            }
        };
        let combine = |operator, left, right| match operator {
            Operator::Or => Self::Any(vec![left, right]),
            _ => Self::Both(Box::new([left, right])),
        };
        fold(query, leaf, combine)?.map_or_else(all, Ok)
    }

    fn with_key(source: &Source<'_>, key: Vec<u8>) -> Result<Self, TableError> {
        source.terms(&TermSet { keys: vec![key], prefixes: Vec::new() }).map(Self::Listed)
    }

    /// The first document that is not before another one. Later calls must not ask for an earlier one.
    fn first_from(&mut self, start: &[u8]) -> Result<Option<Bytes>, TableError> {
        TableError::check_cancelled()?;
        match self {
            Self::Listed(postings) => postings.seek(start).map(|()| postings.document().cloned()),
            Self::Any(parts) => {
                let firsts = parts.iter_mut().map(|part| part.first_from(start));
                Ok(firsts.collect::<Result<Vec<_>, _>>()?.into_iter().flatten().min())
            }
            Self::Both(parts) => {
                let [left, right] = &mut **parts;
                let mut candidate = left.first_from(start)?;
                while let Some(document) = candidate {
                    let Some(other) = right.first_from(&document)? else { break };
                    if other == document {
                        return Ok(Some(document));
                    }
                    candidate = left.first_from(&other)?;
                }
                Ok(None)
            }
        }
    }
}
