//! Excerpts of texts in which the words of a query are marked.
//!
//! A text is read twice, word by word: to choose the excerpt, and to write it. So the memory does not depend on the
//! length of the text.

use std::collections::VecDeque;
use std::ops::Range;

use photondb_base::Cancel;
use photondb_datum::Datum;

use crate::analyzer::Analyzer;
use crate::document::{each_field, each_text};
use crate::finder::{Finder, Hit};
use crate::limits::{EXCERPT_WORDS, QUERY_WORDS_MAX};
use crate::query::Query;

/// Stands for omitted text.
const OMISSION: &str = "…";
/// One in this many words of an excerpt precedes the first marked one, to show its context.
const CONTEXT_SHARE: u32 = 6;

/// How excerpts look.
pub(crate) struct Style {
    /// Maximum number of words.
    pub(crate) words: u32,
    /// What is written before and after marked words.
    pub(crate) tags: [String; 2],
    /// Whether the text is escaped for HTML.
    pub(crate) is_escaped: bool,
}

impl Default for Style {
    fn default() -> Self {
        Self { words: EXCERPT_WORDS as u32, tags: ["<mark>".into(), "</mark>".into()], is_escaped: true }
    }
}

/// Marks the words of a query in texts.
pub(crate) struct Highlighter<'a> {
    finder: Finder<'a>,
    clauses: usize,
    analyzer: Analyzer,
    style: &'a Style,
    /// The position of the last word that the finder has read. Each pass over a text begins after a gap.
    position: u32,
}

/// The numbers of different clauses and of hits in an excerpt.
type Rating = (usize, usize);

impl<'a> Highlighter<'a> {
    pub(crate) fn new(query: &'a Query, analyzer: Analyzer, style: &'a Style) -> Self {
        Self { finder: Finder::new(query), clauses: query.wanted.len(), analyzer, style, position: 0 }
    }

    /// An array with an excerpt of each field of an indexed value. Null stands for a field without words of the
    /// query.
    pub(crate) fn excerpts(&mut self, value: &Datum) -> Datum {
        let mut excerpts = Vec::new();
        each_field(value, &mut |_, field| excerpts.push(self.best_excerpt(field)));
        Datum::array(excerpts)
    }

    /// The excerpt with the most clauses from a text or an array of texts.
    fn best_excerpt(&mut self, field: &Datum) -> Datum {
        let mut best: Option<(usize, String)> = None;
        each_text(field, &mut |text| {
            if let Some(((clauses, _), words)) = self.best_words(text)
                && best.as_ref().is_none_or(|(most, _)| clauses > *most)
            {
                best = Some((clauses, self.excerpt(text, words)));
            }
        });
        best.map_or(Datum::Null, |(_, text)| Datum::string(text))
    }

    /// Calls `visit` for the hits in some words of a text, with the numbers of the words in the text as positions.
    /// Returns the number after that of the last word.
    fn find(&mut self, text: &str, words: Range<u32>, visit: &mut dyn FnMut(Hit)) -> u32 {
        let (offset, mut end) = (self.position + 2, words.start);
        for (number, token) in words.clone().zip(self.analyzer.stream(text).skip(words.start as usize)) {
            // The result is not needed then.
            if Cancel::is_current_cancelled() {
                break;
            }
            (self.position, end) = (offset + (number - words.start), number + 1);
            let in_text = |position: u32| position - offset + words.start;
            self.finder.read(self.analyzer.terms(text, &token), self.position, &mut |hit| {
                visit(Hit { first: in_text(hit.first), last: in_text(hit.last), ..hit });
            });
        }
        end
    }

    /// The numbers of the words of the best excerpt. `None` if nothing is marked.
    fn best_words(&mut self, text: &str) -> Option<(Rating, Range<u32>)> {
        let length = self.style.words;
        let start_for = |hit: &Hit| hit.first.saturating_sub(length / CONTEXT_SHARE);
        // The last hits that fit into an excerpt, and how many of them each clause has.
        let (mut window, mut counts, mut clauses) = (VecDeque::new(), vec![0u32; self.clauses], 0);
        let mut best: Option<(Rating, u32)> = None;
        let total = self.find(text, 0..u32::MAX, &mut |hit| {
            while let Some(old) = window.pop_front_if(|old: &mut Hit| hit.last >= start_for(old) + length) {
                counts[old.clause] -= 1;
                clauses -= usize::from(counts[old.clause] == 0);
            }
            // A word can match a clause in several ways.
            if window
                .iter()
                .rev()
                .take_while(|known| known.last == hit.last)
                .any(|known| known.clause == hit.clause)
            {
                return;
            }
            clauses += usize::from(counts[hit.clause] == 0);
            counts[hit.clause] += 1;
            window.push_back(hit);
            if best.is_none_or(|(rating, _)| (clauses, window.len()) > rating) {
                best = Some(((clauses, window.len()), start_for(&window[0])));
            }
        });
        let (rating, start) = best?;
        let start = start.min(total.saturating_sub(length));
        Some((rating, start..total.min(start + length)))
    }

    /// The bytes to mark among some words with these places. Hits that overlap or touch are marked together.
    fn marks(&mut self, text: &str, words: &Range<u32>, places: &[Range<usize>]) -> Vec<Range<usize>> {
        // A phrase can reach into the excerpt, or out of it.
        let margin = QUERY_WORDS_MAX as u32;
        let mut marks: Vec<Range<usize>> = Vec::new();
        self.find(text, words.start.saturating_sub(margin)..words.end + margin, &mut |hit| {
            if hit.last < words.start || hit.first >= words.end {
                return;
            }
            let place =
                |number: u32| &places[(number.clamp(words.start, words.end - 1) - words.start) as usize];
            let mut mark = place(hit.first).start..place(hit.last).end;
            while let Some(earlier) = marks.pop_if(|earlier| earlier.end >= mark.start) {
                mark.start = mark.start.min(earlier.start);
            }
            marks.push(mark);
        });
        marks
    }

    fn excerpt(&mut self, text: &str, words: Range<u32>) -> String {
        let mut tokens = self.analyzer.stream(text).skip(words.start as usize);
        let places: Vec<_> = tokens.by_ref().take(words.len()).map(|token| token.place).collect();
        let (Some(first), Some(last)) = (places.first(), places.last()) else { return String::new() };
        // Punctuation before the first word of the text and after its last one belongs to the excerpt.
        let mut written = if words.start == 0 { 0 } else { first.start };
        let end = if tokens.next().is_none() { text.len() } else { last.end };
        let Style { tags: [before, after], is_escaped, .. } = self.style;
        let write =
            |part: &str, out: &mut String| if *is_escaped { escape(part, out) } else { out.push_str(part) };
        let mut out = String::from(if written > 0 { OMISSION } else { "" });
        for mark in self.marks(text, &words, &places) {
            write(&text[written..mark.start], &mut out);
            out.push_str(before);
            write(&text[mark.clone()], &mut out);
            out.push_str(after);
            written = mark.end;
        }
        write(&text[written..end], &mut out);
        if end < text.len() {
            out.push_str(OMISSION);
        }
        out
    }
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
    use super::*;
    use crate::language::Language;
    use crate::query::Rules;

    fn excerpts(query: &str, value: Datum) -> Vec<Option<String>> {
        let mut analyzer = Analyzer::new(Language::named("english"));
        let rules = Rules { is_ranked: true, ..Rules::default() };
        let query = Query::parse(&Datum::string(query), &mut analyzer, rules).expect("a query");
        let excerpts = Highlighter::new(&query, analyzer, &Style::default()).excerpts(&value);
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
            ("configura*", "A configuration", Some("A <mark>configuration</mark>")),
            ("图书馆", "市图书馆九点", Some("市<mark>图书馆</mark>九点")),
            ("brulee", "Crème brûlée!", Some("Crème <mark>brûlée</mark>!")),
        ];
        for (query, text, expected) in cases {
            assert_eq!(excerpt(query, text).as_deref(), expected, "{query}");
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
