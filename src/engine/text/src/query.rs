//! Queries: `rust "object store" -java data*`.

use photondb_datum::Datum;
use photondb_table::{RowError, TableError};

use crate::analyzer::Analyzer;
use crate::limits::QUERY_WORDS_MAX;

/// A word to search for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Word {
    /// In the form in which the index contains it.
    Whole(String),
    /// All words that begin with `start`.
    Prefix {
        start: String,
        /// The text as a whole word. Its stem may begin differently.
        whole: String,
    },
}

impl Word {
    /// Whether a word of the index matches this one.
    pub(crate) fn matches(&self, word: &str) -> bool {
        match self {
            Self::Whole(whole) => word == whole,
            Self::Prefix { start, whole } => word == whole || word.starts_with(start.as_str()),
        }
    }
}

/// Words that follow each other. Usually a single one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Phrase(pub(crate) Vec<Word>);

/// A parsed query.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Query {
    /// What documents should contain, without repetitions.
    pub(crate) wanted: Vec<Phrase>,
    /// What they must not contain.
    pub(crate) excluded: Vec<Phrase>,
}

impl Query {
    /// Parses a query. There are no syntax errors, because users type queries: characters that belong to no
    /// word are ignored, and a missing quotation mark is added at the end.
    pub(crate) fn parse(text: &str, analyzer: &mut Analyzer) -> Result<Self, TableError> {
        let mut query = Self::default();
        let mut rest = text;
        while let Some(clause) = Clause::take(&mut rest) {
            let Some(phrase) = clause.phrase(analyzer) else { continue };
            let phrases = if clause.is_excluded { &mut query.excluded } else { &mut query.wanted };
            if !phrases.contains(&phrase) {
                phrases.push(phrase);
            }
        }
        let count = query.wanted.iter().chain(&query.excluded).map(|phrase| phrase.0.len()).sum::<usize>();
        if count > QUERY_WORDS_MAX {
            let message = format!("The search has {count} words.  It can have at most {QUERY_WORDS_MAX}.");
            return Err(refused(message));
        }
        if query.wanted.is_empty() && !query.excluded.is_empty() {
            return Err(refused("The search only excludes words.  Add a word that documents must contain."));
        }
        Ok(query)
    }

    /// Parses a query that is given as a value.
    pub(crate) fn of(value: &Datum, analyzer: &mut Analyzer) -> Result<Self, TableError> {
        match value {
            Datum::String(text) => Self::parse(text.as_str(), analyzer),
            other => Err(refused(format!(
                "A text index is searched with a STRING such as 'rust \"object store\" -java data*', not with {}.",
                other.type_name()
            ))),
        }
    }
}

pub(crate) fn refused(message: impl Into<String>) -> TableError {
    TableError::IndexQuery(RowError::new(message))
}

/// A part of a query.
struct Clause<'a> {
    text: &'a str,
    is_excluded: bool,
    /// Whether the last word is a prefix.
    is_prefix: bool,
}

impl<'a> Clause<'a> {
    /// Removes the first part of a query: a text in quotation marks, or one without spaces.
    fn take(rest: &mut &'a str) -> Option<Self> {
        let text = rest.trim_start();
        if text.is_empty() {
            return None;
        }
        let (is_excluded, text) = match text.strip_prefix('-') {
            Some(excluded) => (true, excluded),
            None => (false, text),
        };
        let (text, after) = match text.strip_prefix('"') {
            Some(quoted) => quoted.split_once('"').unwrap_or((quoted, "")),
            None => {
                let end = text.find(|character: char| character.is_whitespace() || character == '"');
                text.split_at(end.unwrap_or(text.len()))
            }
        };
        let (text, after, is_prefix) = match (text.strip_suffix('*'), after.strip_prefix('*')) {
            (Some(text), _) => (text, after, true),
            (None, Some(after)) => (text, after, true),
            (None, None) => (text, after, false),
        };
        *rest = after;
        Some(Self { text, is_excluded, is_prefix })
    }

    /// The words. `None` if there are none.
    fn phrase(&self, analyzer: &mut Analyzer) -> Option<Phrase> {
        let (mut words, mut last) = (Vec::new(), 0..0);
        analyzer.each_word(self.text, &mut |word, place| {
            words.push(Word::Whole(word.to_owned()));
            last = place;
        });
        if self.is_prefix
            && last.end == self.text.len()
            && let Some(Word::Whole(whole)) = words.pop()
        {
            let start = analyzer.comparable_prefix(&self.text[last]).to_owned();
            words.push(Word::Prefix { start, whole });
        }
        (!words.is_empty()).then_some(Phrase(words))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::language::Language;

    fn parse(text: &str) -> String {
        let mut analyzer = Analyzer::new(Language::named("english"));
        let query = match Query::parse(text, &mut analyzer) {
            Ok(query) => query,
            Err(error) => return error.to_string(),
        };
        let word = |word: &Word| match word {
            Word::Whole(word) => word.clone(),
            Word::Prefix { start, whole } => format!("{start}*{whole}"),
        };
        let phrase = |phrase: &Phrase| phrase.0.iter().map(word).collect::<Vec<_>>().join("+");
        let wanted = query.wanted.iter().map(phrase);
        let excluded = query.excluded.iter().map(|excluded| format!("-{}", phrase(excluded)));
        wanted.chain(excluded).collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn queries_are_parsed() {
        let cases = [
            ("rust \"object stores\" -java data*", "rust object+store data*data -java"),
            ("Rust RUST  rust", "rust"),
            ("e-mail a.b", "e+mail a+b"),
            ("-\"a b\" c", "c -a+b"),
            ("\"never closed", "never+close"),
            ("databases*", "databases*databas"),
            ("\"object sto\"* \"object sto*\"", "object+sto*sto"),
            ("a\"b c\"d", "a b+c d"),
            ("* - \"\" -* … \"", ""),
            ("", ""),
            ("c++ c# -", "c"),
            ("-java", "The search only excludes words.  Add a word that documents must contain."),
        ];
        for (text, expected) in cases {
            assert_eq!(parse(text), expected, "{text}");
        }
        let many: String = (0..300).map(|number| format!("{number} ")).collect();
        assert_eq!(parse(&many), "The search has 300 words.  It can have at most 256.");
    }

    #[test]
    fn any_text_is_a_query() {
        for text in ["-\"*", "\"*\"*", "é*", "-é\"ü*\"", "\u{200d}*", "* *a*b*", "京都*"] {
            parse(text);
        }
    }
}
