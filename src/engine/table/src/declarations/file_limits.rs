//! What a column of files accepts.

use photondb_datum::{Datum, Text};

use super::parse::{DeclarationError, Entry};
use crate::files::{FILE_BYTES_MAX, is_media_type};

/// Maximum number of sizes of a column's thumbnails.
const THUMBNAILS_MAX: usize = 8;
/// Maximum length of a thumbnail's longer side.
const THUMBNAIL_PIXELS_MAX: u32 = 2048;

/// The settings of a column of files. Other columns have the default.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FileLimits {
    /// The size of the largest file.
    pub bytes_max: Option<u64>,
    /// The allowed media types, such as `application/pdf` or `image/*`. Empty allows all.
    pub types: Vec<Text>,
    /// The longer sides of the thumbnails that may be requested, in pixels.
    pub thumbnails: Vec<u32>,
}

impl FileLimits {
    /// Their fields in the description of a column.
    pub const FIELDS: [&'static str; 3] = ["bytes_max", "types", "thumbnails"];

    /// Whether a file may have a media type.
    pub fn allows_type(&self, media_type: &str) -> bool {
        let covers = |allowed: &Text| match allowed.strip_suffix('*') {
            Some(family) => media_type.starts_with(family),
            None => allowed.as_str() == media_type,
        };
        self.types.is_empty() || self.types.iter().any(covers)
    }

    /// The end of a sentence about a column that refuses a file. `None` if it accepts the file.
    pub fn refusal(&self, media_type: &str, bytes: u64) -> Option<String> {
        if !self.allows_type(media_type) {
            let allowed: Vec<_> = self.types.iter().map(Text::as_str).collect();
            return Some(format!("accepts files of the types {}, but not {media_type}", allowed.join(", ")));
        }
        let bytes_max = self.bytes_max.filter(|bytes_max| bytes > *bytes_max)?;
        Some(format!("accepts files of up to {bytes_max} bytes, but this one has {bytes}"))
    }

    pub(super) fn parse(entry: &Entry<'_>) -> Result<Self, DeclarationError> {
        let bytes_max = entry.get("bytes_max").map(|bytes| {
            let problem = format!("Expected a number of bytes from 1 to {FILE_BYTES_MAX}.");
            whole_number(&bytes, FILE_BYTES_MAX).ok_or_else(|| entry.invalid("bytes_max", problem))
        });

        let types = elements(entry, "types", |item| {
            let name = item.as_str()?.to_ascii_lowercase();
            let example = name.strip_suffix("/*").map(|family| format!("{family}/any"));
            is_media_type(example.as_ref().unwrap_or(&name)).then(|| name.into())
        });
        let types = types.ok_or_else(|| {
            entry.invalid(
                "types",
                "Expected an array of media types, such as \"application/pdf\" or \"image/*\".",
            )
        })?;

        let thumbnails = elements(entry, "thumbnails", |item| {
            Some(whole_number(item, THUMBNAIL_PIXELS_MAX.into())? as u32)
        });
        let thumbnails = thumbnails.filter(|sizes| sizes.len() <= THUMBNAILS_MAX).ok_or_else(|| {
            let problem = format!(
                "Expected an array of up to {THUMBNAILS_MAX} sizes from 1 to {THUMBNAIL_PIXELS_MAX} pixels."
            );
            entry.invalid("thumbnails", problem)
        })?;
        Ok(Self { bytes_max: bytes_max.transpose()?, types, thumbnails })
    }

    /// The fields that are set.
    pub(super) fn describe(&self) -> Vec<(&'static str, Datum)> {
        let mut fields = Vec::new();
        fields.extend(self.bytes_max.map(|bytes| ("bytes_max", Datum::Number(bytes as f64))));
        if !self.types.is_empty() {
            fields.push(("types", Datum::array(self.types.iter().cloned().map(Datum::String))));
        }
        if !self.thumbnails.is_empty() {
            let sizes = self.thumbnails.iter().map(|pixels| Datum::Number((*pixels).into()));
            fields.push(("thumbnails", Datum::array(sizes)));
        }
        fields
    }
}

fn whole_number(value: &Datum, max: u64) -> Option<u64> {
    let number = value.as_number()?;
    (number.fract() == 0.0 && (1.0..=max as f64).contains(&number)).then_some(number as u64)
}

/// The elements of an optional array. `None` if it is no array, or one of them is invalid.
fn elements<T>(entry: &Entry<'_>, field: &str, parse: impl Fn(&Datum) -> Option<T>) -> Option<Vec<T>> {
    match entry.get(field) {
        None => Some(Vec::new()),
        Some(items) => items.as_array()?.iter().map(|item| parse(&item)).collect(),
    }
}
