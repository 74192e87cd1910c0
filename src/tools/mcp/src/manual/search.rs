//! Finds the passages of the manual that fit some words best, ranked by BM25.

use std::collections::{BTreeSet, HashMap};
use std::sync::LazyLock;

use super::{FENCE, PAGES, sections, title};
use crate::Output;

const RESULTS_MAX: usize = 6;
/// A longer section is divided, at the next end of a paragraph or of a table's row.
const PASSAGE_BYTES: usize = 900;
/// A word in a heading counts like this many in the text.
const HEADING_WEIGHT: f64 = 3.0;
/// BM25's `k1`: how soon repetitions of a word stop to matter.
const SATURATION: f64 = 1.2;
/// BM25's `b`: how much the length of a passage counts against it.
const LENGTH_WEIGHT: f64 = 0.5;

static PASSAGES: LazyLock<Vec<Passage>> =
    LazyLock::new(|| PAGES.iter().flat_map(|(name, page)| passages(name, page)).collect());

struct Passage {
    /// The page and the section, as `read_manual` takes them.
    link: String,
    text: String,
    /// How often each word occurs.
    counts: HashMap<String, f64>,
}

impl Passage {
    fn new(link: &str, headings: &str, text: &str) -> Self {
        let mut counts = HashMap::new();
        words(text).for_each(|word| *counts.entry(word).or_default() += 1.0);
        words(headings).for_each(|word| *counts.entry(word).or_default() += HEADING_WEIGHT);
        Self { link: link.to_owned(), text: text.trim().to_owned(), counts }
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

fn passages(name: &str, page: &'static str) -> Vec<Passage> {
    let mut passages = Vec::new();
    for section in sections(page) {
        let link = format!("{name}#{}", section.anchor());
        let headings = format!("{} {}", title(page), section.heading);
        let mut text = String::new();
        let mut is_code = false;

        for line in section.lines.iter().skip(1) {
            let is_boundary =
                !is_code && (line.is_empty() || line.starts_with("| ") || line.starts_with("* "));
            if is_boundary && text.len() >= PASSAGE_BYTES {
                passages.push(Passage::new(&link, &headings, &std::mem::take(&mut text)));
            }
            is_code ^= line.trim_start().starts_with(FENCE);
            text.extend([line, "\n"]);
        }
        if !text.trim().is_empty() {
            passages.push(Passage::new(&link, &headings, &text));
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

/// The rarer a word is, the more it tells. `None` for one that the manual lacks.
fn weight(word: &str) -> Option<f64> {
    let count = PASSAGES.iter().filter(|passage| passage.counts.contains_key(word)).count();
    (count > 0).then(|| (1.0 + PASSAGES.len() as f64 / count as f64).ln())
}

/// Writes the best passages, each below its link.
pub(crate) fn search(query: &str, output: &mut Output) {
    let wanted: BTreeSet<String> = words(query).collect();
    let weighted = |word: String| weight(&word).map(|weight| (word, weight));
    let weights: Vec<(String, f64)> = wanted.into_iter().filter_map(weighted).collect();
    if weights.is_empty() {
        output.remark("The manual has none of these words. Without `page`, read_manual lists its pages.");
        return;
    }

    let scored = PASSAGES.iter().map(|passage| (passage.score(&weights), passage));
    let mut found: Vec<(f64, &Passage)> = scored.filter(|(score, _)| *score > 0.0).collect();
    found.sort_by(|left, right| right.0.total_cmp(&left.0));

    for (_, passage) in found.iter().take(RESULTS_MAX) {
        output.push_line(&format!("## {}\n\n{}\n", passage.link, passage.text));
    }
}
