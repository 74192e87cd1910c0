//! The languages in which users read their mails.

use std::cmp::Reverse;

use serde::{Deserialize, Serialize};

use crate::error::{AccountError, Result, invalid};

const TAG_BYTES_MAX: usize = 35;
const SUBTAG_BYTES_MAX: usize = 8;
/// Number of entries of `Accept-Language` that are read.
const ACCEPTED_MAX: usize = 16;

/// A language tag in lower case, such as `de` or `pt-br`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "String")]
pub(crate) struct Language(String);

impl TryFrom<String> for Language {
    type Error = AccountError;

    fn try_from(tag: String) -> Result<Self> {
        Self::parse(&tag)
    }
}

impl Language {
    pub(crate) fn english() -> Self {
        Self("en".to_owned())
    }

    /// Also takes the form of locales, `pt_BR`.
    pub(crate) fn parse(tag: &str) -> Result<Self> {
        let language = Self(tag.to_ascii_lowercase().replace('_', "-"));
        let primary = language.primary();
        let has_primary =
            matches!(primary.len(), 2 | 3) && primary.bytes().all(|byte| byte.is_ascii_alphabetic());
        let is_subtag = |subtag: &str| {
            (1..=SUBTAG_BYTES_MAX).contains(&subtag.len())
                && subtag.bytes().all(|byte| byte.is_ascii_alphanumeric())
        };

        if has_primary && tag.len() <= TAG_BYTES_MAX && language.0.split('-').all(is_subtag) {
            return Ok(language);
        }
        Err(invalid("A language is a tag such as `de` or `pt-BR`."))
    }

    /// The languages of a header `Accept-Language`, the preferred one first. Malformed entries are skipped.
    pub(crate) fn accepted(header: &str) -> Vec<Self> {
        let mut entries: Vec<_> = header.split(',').take(ACCEPTED_MAX).filter_map(Self::weighted).collect();
        entries.sort_by_key(|(_, weight)| Reverse(*weight));
        entries.into_iter().map(|(language, _)| language).collect()
    }

    /// An entry of that header, with its weight in thousandths. The weight 0 declines a language.
    fn weighted(entry: &str) -> Option<(Self, u16)> {
        let (tag, parameter) = entry.split_once(';').unwrap_or((entry, "q=1"));
        let weight: f32 = parameter.trim().strip_prefix(['q', 'Q'])?.strip_prefix('=')?.parse().ok()?;
        let language = Self::parse(tag.trim()).ok()?;
        (weight > 0.0).then_some((language, (weight * 1000.0).round() as u16))
    }

    /// The language without its script and region.
    pub(crate) fn primary(&self) -> &str {
        self.0.split('-').next().unwrap_or_default()
    }

    /// This tag and its shorter forms, as RFC 4647 looks them up: `zh-hant-tw`, `zh-hant`, `zh`.
    pub(crate) fn with_fallbacks(&self) -> impl Iterator<Item = Self> {
        std::iter::successors(Some(self.clone()), |tag| Some(Self(tag.0.rsplit_once('-')?.0.to_owned())))
    }
}
