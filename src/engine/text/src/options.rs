//! The options of an index and of a search.

use photondb_datum::Datum;
use photondb_table::RowError;

use crate::highlight::Style;
use crate::language::Language;
use crate::limits::{EXCERPT_WORDS_MAX, FIELDS_MAX, TAG_BYTES_MAX, WEIGHT_MAX};
use crate::payload::Weights;

pub(crate) const ANALYZER: &str = "analyzer";
pub(crate) const LANGUAGE: &str = "language";
pub(crate) const SYNONYMS: &str = "synonyms";
pub(crate) const WEIGHTS: &str = "weights";
const TEXT: &str = "text";
const HIGHLIGHT: &str = "highlight";
const PREFIX: &str = "prefix";
const TYPOS: &str = "typos";
const ESCAPE: &str = "escape";
const LENGTH: &str = "length";
const TAGS: &str = "tags";

/// The options of an index.
pub(crate) const INDEX_OPTIONS: [&str; 4] = [ANALYZER, LANGUAGE, SYNONYMS, WEIGHTS];
/// The fields of a query object.
pub(crate) const SEARCH_FIELDS: [&str; 6] = [TEXT, HIGHLIGHT, PREFIX, SYNONYMS, TYPOS, WEIGHTS];

/// What `getNearest` was asked for.
pub(crate) struct SearchOptions {
    pub(crate) text: Datum,
    pub(crate) prefix: bool,
    pub(crate) typos: bool,
    /// They replace those of the index.
    pub(crate) synonyms: Option<Datum>,
    /// They replace those of the index.
    pub(crate) weights: Option<Weights>,
}

impl SearchOptions {
    /// Reads a string, or an object with options.
    pub(crate) fn parse(query: &Datum) -> Result<Self, RowError> {
        // Excerpts are written later, but their errors belong to the search.
        highlight(query)?;
        Ok(Self {
            text: if query.as_object().is_some() {
                query.get(TEXT).unwrap_or(Datum::Null)
            } else {
                query.clone()
            },
            prefix: flag(query, PREFIX)?.unwrap_or(false),
            typos: flag(query, TYPOS)?.unwrap_or(false),
            synonyms: query.get(SYNONYMS),
            weights: query.get(WEIGHTS).as_ref().map(weights).transpose()?,
        })
    }
}

/// Fails if an object has a field that is not known. `owner` is what the object describes.
pub(crate) fn check_names(object: &Datum, owner: &str, known: &[&str]) -> Result<(), RowError> {
    let unknown =
        object.as_object().and_then(|object| object.keys().find(|name| !known.contains(&name.as_str())));
    unknown.map_or(Ok(()), |name| {
        Err(RowError::new(format!("{owner} has no option `{name}`.  It can have `{}`.", known.join("`, `"))))
    })
}

pub(crate) fn language(name: &Datum) -> Result<Language, RowError> {
    name.as_str().and_then(Language::named).ok_or_else(|| {
        let known: Vec<&str> = Language::all().iter().map(|language| language.name).collect();
        RowError::new(format!(
            "Unknown language {}.  Known ones are {}.",
            name.print_truncated(),
            known.join(", ")
        ))
    })
}

pub(crate) fn weights(value: &Datum) -> Result<Weights, RowError> {
    let allowed = WEIGHT_MAX.recip()..=WEIGHT_MAX;
    let wrong = || {
        let (least, most) = (allowed.start(), allowed.end());
        RowError::new(format!(
            "`{WEIGHTS}` must be an array of at most {FIELDS_MAX} numbers from {least} to {most}, one for each text of the index."
        ))
    };
    let numbers = value.as_array().filter(|numbers| numbers.len() <= FIELDS_MAX).ok_or_else(wrong)?;
    let mut weights = Weights::default();
    for (weight, number) in weights.0.iter_mut().zip(numbers.iter()) {
        *weight = number.as_number().filter(|number| allowed.contains(number)).ok_or_else(wrong)? as f32;
    }
    Ok(weights)
}

fn flag(object: &Datum, name: &str) -> Result<Option<bool>, RowError> {
    match object.get(name) {
        None => Ok(None),
        Some(Datum::Bool(flag)) => Ok(Some(flag)),
        Some(other) => Err(RowError::new(format!("`{name}` must be a BOOL, not {}.", other.type_name()))),
    }
}

/// The style of the excerpts that a query asks for.
pub(crate) fn highlight(query: &Datum) -> Result<Option<Style>, RowError> {
    let options = match query.get(HIGHLIGHT) {
        None | Some(Datum::Bool(false)) => return Ok(None),
        Some(Datum::Bool(true)) => return Ok(Some(Style::default())),
        Some(options @ Datum::Object(_)) => options,
        Some(other) => {
            let found = other.type_name();
            return Err(RowError::new(format!("`{HIGHLIGHT}` must be a BOOL or an OBJECT, not {found}.")));
        }
    };
    check_names(&options, "`highlight`", &[ESCAPE, LENGTH, TAGS])?;
    let mut style = Style { is_escaped: flag(&options, ESCAPE)?.unwrap_or(true), ..Style::default() };
    if let Some(length) = options.get(LENGTH) {
        let is_allowed =
            |words: &f64| words.fract() == 0.0 && (1.0..=EXCERPT_WORDS_MAX as f64).contains(words);
        let wrong =
            || RowError::new(format!("`{LENGTH}` must be a number of words from 1 to {EXCERPT_WORDS_MAX}."));
        style.words = length.as_number().filter(is_allowed).ok_or_else(wrong)? as u32;
    }
    if let Some(value) = options.get(TAGS) {
        style.tags = tags(&value).ok_or_else(|| {
            RowError::new(format!(
                "`{TAGS}` must be an array of two strings of at most {TAG_BYTES_MAX} bytes, such as ['<b>', '</b>']."
            ))
        })?;
    }
    Ok(Some(style))
}

fn tags(value: &Datum) -> Option<[String; 2]> {
    let tag = |tag: Datum| tag.as_str().filter(|tag| tag.len() <= TAG_BYTES_MAX).map(str::to_owned);
    value.as_array()?.iter().take(3).map(tag).collect::<Option<Vec<_>>>()?.try_into().ok()
}
