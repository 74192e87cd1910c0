//! Excerpts of texts in which the words of a query are marked.

use std::ops::Range;

use photondb_datum::Datum;

use crate::analyzer::Analyzer;
use crate::document::each_text;
use crate::limits::EXCERPT_WORDS;
use crate::query::{Phrase, Query};

/// Stands for omitted text.
const OMISSION: &str = "…";
/// Number of words before the first marked one in an excerpt.
const CONTEXT_WORDS: usize = 5;
const MARK_START: &str = "<mark>";
const MARK_END: &str = "</mark>";

/// Marks the words of a query in texts.
pub(crate) struct Highlighter<'a> {
    query: &'a Query,
    analyzer: Analyzer,
}

/// A phrase of the query that was found in a text.
#[derive(Clone, Copy, PartialEq)]
struct FoundPhrase {
    /// The number of the phrase in the query.
    number: usize,
    /// The number of its first word in the text.
    start: usize,
}

/// A word of a text.
struct TextWord {
    word: String,
    place: Range<usize>,
    phrase: Option<FoundPhrase>,
}

/// An excerpt, and the number of different phrases in it.
type Excerpt = (usize, String);

impl<'a> Highlighter<'a> {
    pub(crate) fn new(query: &'a Query, analyzer: Analyzer) -> Self {
        Self { query, analyzer }
    }

    /// An array with an excerpt of each text in an indexed value, as HTML. Null stands for a text without
    /// words of the query.
    pub(crate) fn excerpts(&mut self, value: &Datum) -> Datum {
        match value {
            Datum::Array(items) => Datum::array(items.iter().map(|item| self.best_excerpt(&item))),
            text => Datum::array([self.best_excerpt(text)]),
        }
    }

    /// The excerpt with the most phrases from a text or an array of texts.
    fn best_excerpt(&mut self, value: &Datum) -> Datum {
        let mut best: Option<Excerpt> = None;
        each_text(value, &mut |text| {
            if let Some(excerpt) = self.excerpt(text)
                && best.as_ref().is_none_or(|best| excerpt.0 > best.0)
            {
                best = Some(excerpt);
            }
        });
        best.map_or(Datum::Null, |(_, text)| Datum::string(text))
    }

    fn excerpt(&mut self, text: &str) -> Option<Excerpt> {
        let mut words = Vec::new();
        self.analyzer.each_word(text, &mut |word, place| {
            words.push(TextWord { word: word.to_owned(), place, phrase: None });
        });
        for (number, phrase) in self.query.wanted.iter().enumerate() {
            mark(phrase, number, &mut words);
        }
        let (count, range) = best_range(&words)?;
        let shown = words.get(range.clone())?;
        // Punctuation before the first word and after the last one belongs to the excerpt.
        let start = if range.start == 0 { 0 } else { shown.first()?.place.start };
        let end = if range.end == words.len() { text.len() } else { shown.last()?.place.end };
        let mut out = String::new();
        if start > 0 {
            out.push_str(OMISSION);
        }
        write_marked(text, start..end, shown, &mut out);
        if end < text.len() {
            out.push_str(OMISSION);
        }
        Some((count, out))
    }
}

/// Marks the words at which a phrase occurs.
fn mark(phrase: &Phrase, number: usize, words: &mut [TextWord]) {
    let length = phrase.0.len();
    for start in 0..(words.len() + 1).saturating_sub(length) {
        let Some(found) = words.get_mut(start..start + length) else { return };
        if found.iter().zip(&phrase.0).all(|(found, wanted)| wanted.matches(&found.word)) {
            let phrase = FoundPhrase { number, start };
            found.iter_mut().for_each(|word| word.phrase = word.phrase.or(Some(phrase)));
        }
    }
}

/// The range of words with the most different phrases, and then the most marked words, with the number of
/// phrases. `None` if no word is marked.
fn best_range(words: &[TextWord]) -> Option<(usize, Range<usize>)> {
    let mut best: Option<((usize, usize), Range<usize>)> = None;
    for first in (0..words.len()).filter(|number| words[*number].phrase.is_some()) {
        // Some words before the first marked one show its context.
        let start = first.saturating_sub(CONTEXT_WORDS).min(words.len().saturating_sub(EXCERPT_WORDS));
        let range = start..words.len().min(start + EXCERPT_WORDS);
        let mut phrases: Vec<usize> =
            words[range.clone()].iter().filter_map(|word| Some(word.phrase?.number)).collect();
        let count = phrases.len();
        phrases.sort_unstable();
        phrases.dedup();
        let rating = (phrases.len(), count);
        if best.as_ref().is_none_or(|(known, _)| rating > *known) {
            best = Some((rating, range));
        }
    }
    best.map(|((phrases, _), range)| (phrases, range))
}

/// Writes a part of a text as HTML. Marked words that follow each other in a phrase are marked together.
fn write_marked(text: &str, part: Range<usize>, words: &[TextWord], out: &mut String) {
    let mut position = part.start;
    for run in words.chunk_by(|left, right| left.phrase.is_some() && left.phrase == right.phrase) {
        let (Some(first), Some(last)) = (run.first(), run.last()) else { continue };
        if first.phrase.is_some() {
            escape(&text[position..first.place.start], out);
            out.push_str(MARK_START);
            escape(&text[first.place.start..last.place.end], out);
            out.push_str(MARK_END);
            position = last.place.end;
        }
    }
    escape(&text[position..part.end], out);
}

fn escape(text: &str, out: &mut String) {
    for character in text.chars() {
        match character {
            '&' => out.push_str("&amp;"),
            '<' => out.push_str("&lt;"),
            '>' => out.push_str("&gt;"),
            other => out.push(other),
        }
    }
}

#[cfg(test)]
mod tests {
    use photondb_base::{Random, SeededRandom};

    use super::*;
    use crate::document::DocumentWords;
    use crate::language::Language;

    fn excerpts(query: &str, value: Datum) -> Vec<Option<String>> {
        let mut analyzer = Analyzer::new(Language::named("english"));
        let query = Query::parse(query, &mut analyzer).expect("a query");
        let excerpts = Highlighter::new(&query, analyzer).excerpts(&value);
        let texts = excerpts.as_array().expect("an array").iter();
        texts.map(|text| text.as_str().map(str::to_owned)).collect()
    }

    fn excerpt(query: &str, text: &str) -> Option<String> {
        excerpts(query, Datum::string(text)).remove(0)
    }

    #[test]
    fn words_are_marked() {
        let cases = [
            ("database", "Two Databases.", Some("Two <mark>Databases</mark>.")),
            (
                "\"object store\" rust",
                "Object stores in Rust",
                Some("<mark>Object stores</mark> in <mark>Rust</mark>"),
            ),
            ("\"object store\"", "A store of objects", None),
            ("dat*", "The data <b>& date", Some("The <mark>data</mark> &lt;b&gt;&amp; <mark>date</mark>")),
            ("rust -java", "rust, rust", Some("<mark>rust</mark>, <mark>rust</mark>")),
            ("brulee", "Crème brûlée!", Some("Crème <mark>brûlée</mark>!")),
        ];
        for (query, text, expected) in cases {
            assert_eq!(excerpt(query, text).as_deref(), expected, "{query}");
        }
    }

    /// Letters and marks of many scripts, endings of words, punctuation, and parts of queries.
    const PIECES: [&str; 48] = [
        "a",
        "e",
        "i",
        "s",
        "ing",
        "tion",
        "é",
        "e\u{301}",
        "ß",
        "İ",
        "ı",
        "ﬁ",
        "Å",
        "ø",
        "й",
        "ё",
        "ами",
        "ость",
        "Σ",
        "ς",
        "ά",
        "ع",
        "ال",
        "ة",
        "\u{64b}",
        "ש",
        "ก",
        "ำ",
        "த",
        "ன்",
        "हि",
        "न्दी",
        "京",
        "タ",
        "が",
        "한",
        "\u{200d}",
        "👩\u{200d}🚀",
        "²",
        "’",
        "'",
        "-",
        "\"",
        "*",
        " ",
        ".",
        "\u{301}",
        "1",
    ];

    #[test]
    fn any_text_can_be_searched_in_any_language() {
        let random = SeededRandom::new(5);
        let text = |pieces_max: u64| {
            let count = random.next_u64() % pieces_max;
            let pieces = (0..count).map(|_| PIECES[(random.next_u64() % PIECES.len() as u64) as usize]);
            pieces.collect::<String>()
        };
        let languages: Vec<_> =
            Language::all().iter().map(|language| Some(*language)).chain([None]).collect();
        for _ in 0..500 {
            let (wanted, searched) = (text(8), text(30));
            for language in &languages {
                let mut analyzer = Analyzer::new(*language);
                let words = DocumentWords::of(&Datum::string(&searched), &mut analyzer);
                let Ok(query) = Query::parse(&wanted, &mut analyzer) else { continue };
                let excerpt = Highlighter::new(&query, analyzer).excerpts(&Datum::string(&searched));
                let is_marked = excerpt != Datum::array([Datum::Null]);
                if crate::matching::matches(&Query { excluded: Vec::new(), ..query }, &words) {
                    assert!(is_marked, "{wanted:?} in {searched:?}, {language:?}");
                }
            }
        }
    }

    #[test]
    fn each_text_has_an_excerpt() {
        let tags = Datum::array([Datum::string("java"), Datum::string("rust")]);
        let value = Datum::array([Datum::string("Rust"), Datum::Null, tags, Datum::string("C")]);
        let expected = [Some("<mark>Rust</mark>"), None, Some("<mark>rust</mark>"), None];
        assert_eq!(excerpts("rust", value), expected.map(|text| text.map(str::to_owned)));
    }

    #[test]
    fn long_texts_are_cut_off_around_the_best_part() {
        let filler = "word ".repeat(100);
        let text = format!("Rust. {filler}A rust database. {filler}");
        let excerpt = excerpt("rust database", &text).expect("an excerpt");
        assert!(excerpt.contains("A <mark>rust</mark> <mark>database</mark>. word"), "{excerpt}");
        assert!(excerpt.starts_with(OMISSION) && excerpt.ends_with(OMISSION), "{excerpt}");
        assert!(excerpt.split_whitespace().count() <= EXCERPT_WORDS + 1, "{excerpt}");
    }
}
