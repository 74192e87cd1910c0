//! The strings of `jsonb`.

use std::ops::Deref;
use std::sync::Arc;

use photondb_datum::Datum;

/// A string, which may stand for a time or for binary data in a document. If it is stored unchanged, it becomes that again.
#[derive(Clone, Debug)]
pub struct JsonString {
    text: Arc<str>,
    /// SQL cannot see it, so it does not count in comparisons.
    original: Option<Arc<Datum>>,
}

impl JsonString {
    pub(crate) fn standing_for(self, original: Datum) -> Self {
        Self { original: Some(Arc::new(original)), ..self }
    }

    pub(crate) fn original(&self) -> Option<&Datum> {
        self.original.as_deref()
    }

    /// Its characters alone.
    pub fn into_text(self) -> Arc<str> {
        self.text
    }
}

impl<T: Into<Arc<str>>> From<T> for JsonString {
    fn from(text: T) -> Self {
        Self { text: text.into(), original: None }
    }
}

impl Deref for JsonString {
    type Target = str;

    fn deref(&self) -> &str {
        &self.text
    }
}

impl PartialEq for JsonString {
    fn eq(&self, other: &Self) -> bool {
        self.text == other.text
    }
}

impl Eq for JsonString {}
