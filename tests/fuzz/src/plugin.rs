//! The parsers of plugins. The input is a manifest, a reference, or the records of an analyzer for [`TEXT`].

use std::sync::Arc;

use photondb_catalog::plugins::{Manifest, Reference};
use photondb_datum::Datum;
use photondb_datum::json::{self, ParseLimits};
use photondb_exec::plugin::{read_words, write_word};
use photondb_table::IndexMethod;
use photondb_text::{AnalyzerError, CustomAnalyzer, TextMethod, Word};

const TEXT: &str = "a é 東京 😀 and some more words";

pub(crate) fn check(bytes: &[u8]) {
    if let Ok(value) = json::parse(bytes, ParseLimits::default())
        && let Ok(manifest) = Manifest::parse(&value)
    {
        assert_eq!(Manifest::parse(manifest.describe()).ok().as_ref(), Some(&manifest));
        for export in &manifest.exports {
            let text = format!("plugin:{}.{}", manifest.label(), export.name);
            let reference = Reference::parse(&text).expect("each export has a reference");
            assert!(
                reference.matches(&manifest.name, &manifest.version)
                    && reference.export == export.name.as_str()
            );
        }
    }
    for reference in Reference::in_stored_function(bytes) {
        assert_eq!(Reference::parse(&reference.to_string()).as_ref(), Some(&reference));
    }
    if let Ok(words) = read_words(bytes, TEXT) {
        let mut records = Vec::new();
        words.iter().for_each(|word| write_word(word, &mut records));
        assert_eq!(records, bytes);
        index_and_highlight(words);
    }
}

/// Any accepted words must be safe for entries and excerpts.
fn index_and_highlight(words: Vec<Word>) {
    let has_words = !words.is_empty();
    let options = Datum::object([("analyzer", Datum::from("fixed"))]);
    let method = TextMethod::with_analyzers(&options, |_| Ok(Arc::new(FixedWords(words)))).expect("a method");
    let mut entries = Vec::new();
    method.entries(Datum::from(TEXT), &mut entries).expect("entries");
    assert_eq!(entries.is_empty(), !has_words);
    let search = Datum::object([("highlight", Datum::Bool(true)), ("text", Datum::from("a b"))]);
    assert!(method.describe(&search, 1.0, &|| Some(Datum::from(TEXT))).get("highlights").is_some());
}

struct FixedWords(Vec<Word>);

impl CustomAnalyzer for FixedWords {
    fn words(&self, text: &str) -> Result<Vec<Word>, AnalyzerError> {
        Ok(if text == TEXT { self.0.clone() } else { vec![Word::new(0..text.len(), text)] })
    }
}
