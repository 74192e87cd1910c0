//! Finds the passages of the manual that fit some words best, ranked by BM25.

use std::collections::{BTreeSet, HashMap};
use std::sync::LazyLock;

use crate::page::{FENCE, Page, Section, pages};

/// Further words of a query are ignored.
const WORDS_MAX: usize = 32;
/// A longer section is divided, at the next end of a paragraph or of a table's row.
const PASSAGE_BYTES: usize = 900;
/// A word in a heading counts like this many in the text.
const HEADING_WEIGHT: f64 = 3.0;
/// Multiplies the score of a passage whose heading consists of the words of the query.
const NAMED_FACTOR: f64 = 2.0;
/// BM25's `k1`: how soon repetitions of a word stop to matter.
const SATURATION: f64 = 1.2;
/// BM25's `b`: how much the length of a passage counts against it.
const LENGTH_WEIGHT: f64 = 0.5;
/// The words of a question that say nothing about its subject. They are rare in a manual, so they would count most.
const FILLERS: &str = "a an are can do does how i is me my should the to we what why you";

static PASSAGES: LazyLock<Vec<Passage>> =
    LazyLock::new(|| pages().iter().filter(|page| page.is_about_use()).flat_map(passages).collect());

/// A section, or a part of a long one.
#[derive(Debug)]
#[non_exhaustive]
pub struct Passage {
    /// The name of the page and the anchor of the section, with `#` between them.
    pub link: String,
    /// The title of the page.
    pub title: &'static str,
    /// The heading of the section.
    pub heading: &'static str,
    /// The Markdown.
    pub text: String,
    heading_words: BTreeSet<String>,
    /// How often each word occurs.
    counts: HashMap<String, f64>,
}

impl Passage {
    fn new(page: &Page, section: &Section, text: &str) -> Self {
        let title = page.title();
        let heading = section.heading;

        let mut counts = HashMap::new();
        words(text).for_each(|word| *counts.entry(word).or_default() += 1.0);
        words(title)
            .chain(words(heading))
            .for_each(|word| *counts.entry(word).or_default() += HEADING_WEIGHT);

        let link = format!("{}#{}", page.name, section.anchor);
        Self { link, title, heading, text: text.trim().to_owned(), heading_words: subject(heading), counts }
    }

    /// How well it fits words with these weights.
    fn score(&self, weights: &[(String, f64)]) -> f64 {
        let length = self.text.len() as f64 / PASSAGE_BYTES as f64;
        let damping = SATURATION * (1.0 - LENGTH_WEIGHT + LENGTH_WEIGHT * length);
        let part = |(word, weight): &(String, f64)| {
            self.counts.get(word).map_or(0.0, |count| weight * count / (count + damping))
        };
        weights.iter().map(part).sum()
    }
}

fn passages(page: &Page) -> Vec<Passage> {
    let mut passages = Vec::new();
    for section in page.sections() {
        let mut text = String::new();
        let mut is_code = false;

        for line in section.lines.iter().skip(1) {
            let is_boundary =
                !is_code && (line.is_empty() || line.starts_with("| ") || line.starts_with("* "));
            if is_boundary && text.len() >= PASSAGE_BYTES {
                passages.push(Passage::new(page, &section, &std::mem::take(&mut text)));
            }
            is_code ^= line.trim_start().starts_with(FENCE);
            text.extend([line, "\n"]);
        }
        if !text.trim().is_empty() {
            passages.push(Passage::new(page, &section, &text));
        }
    }
    passages
}

/// The words in a form that makes `getAll` equal to `get_all`, and `indexes` to `index`.
fn words(text: &str) -> impl Iterator<Item = String> {
    let words = text.split(|character: char| !character.is_alphanumeric() && character != '_');
    words.filter(|word| !word.is_empty()).map(|word| {
        let mut word = word.to_lowercase().replace('_', "");
        for ending in ["s", "ing", "ed", "e"] {
            if word.len() > ending.len() + 2 && word.ends_with(ending) {
                word.truncate(word.len() - ending.len());
            }
        }
        word
    })
}

/// The rarer a word is, the more it counts. `None` for one that the manual lacks.
fn weight(word: &str) -> Option<f64> {
    let count = PASSAGES.iter().filter(|passage| passage.counts.contains_key(word)).count();
    (count > 0).then(|| (1.0 + PASSAGES.len() as f64 / count as f64).ln())
}

/// The words of a query without its fillers, unless it has no others: `do` is also a term.
fn subject(query: &str) -> BTreeSet<String> {
    let all: BTreeSet<String> = words(query).take(WORDS_MAX).collect();
    let subject: BTreeSet<String> = all.difference(&words(FILLERS).collect()).cloned().collect();
    if subject.is_empty() { all } else { subject }
}

/// The passages that have any of the first 32 words of `query`, the best one first.
pub fn search(query: &str) -> Vec<&'static Passage> {
    let wanted = subject(query);
    let weighted = |word: &String| weight(word).map(|weight| (word.clone(), weight));
    let weights: Vec<(String, f64)> = wanted.iter().filter_map(weighted).collect();

    let mut found: Vec<(f64, &'static Passage)> = Vec::new();
    for passage in PASSAGES.iter() {
        let score = passage.score(&weights);
        if score > 0.0 {
            // The name of a term, such as `between`, may be a common word.
            let is_named = passage.heading_words == wanted;
            found.push((if is_named { score * NAMED_FACTOR } else { score }, passage));
        }
    }
    found.sort_by(|left, right| right.0.total_cmp(&left.0));
    found.into_iter().map(|(_, passage)| passage).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_section_is_found_first_by_its_heading() {
        let page = crate::page("guide/backup.md").expect("the page");
        let first = search(page.title())[0];
        assert_eq!(first.heading_words, subject(page.title()), "{}", first.link);
    }

    #[test]
    fn a_question_finds_its_subject() {
        let first = |query| search(query)[0];
        for (question, word) in [
            ("how do I make a backup", "backup"),
            ("how do I add a user", "user"),
            ("How do I create an index?", "index"),
        ] {
            assert!(first(question).text.contains(word), "{question}: {}", first(question).link);
        }
        assert_eq!(first("do").heading_words, subject("do"));
    }

    #[test]
    fn the_spellings_of_drivers_find_the_same() {
        let links = |query| search(query).iter().map(|passage| passage.link.clone()).collect::<Vec<_>>();
        assert!(!links("getAll").is_empty());
        assert_eq!(links("getAll"), links("get_all"));
        assert!(links("qqqzzz").is_empty());
    }
}
