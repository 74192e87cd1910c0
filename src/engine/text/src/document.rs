//! The words of a document.

use photondb_datum::Datum;

use crate::analyzer::Analyzer;

/// Calls `visit` for each text of an indexed value: a string, or an array of strings and further arrays.
/// Everything else is ignored.
pub(crate) fn each_text(value: &Datum, visit: &mut dyn FnMut(&str)) {
    match value {
        Datum::String(text) => visit(text.as_str()),
        Datum::Array(items) => items.iter().for_each(|item| each_text(&item, visit)),
        _ => {}
    }
}

fn head(word: &str) -> u64 {
    match word.as_bytes().first_chunk() {
        Some(chunk) => u64::from_be_bytes(*chunk),
        None => word.bytes().enumerate().fold(0, |head, (at, byte)| head | u64::from(byte) << (56 - 8 * at)),
    }
}

/// The words of a document with their positions.
#[derive(Default)]
pub(crate) struct DocumentWords {
    /// All words, one after the other.
    text: String,
    /// The words with their positions in the document. Sorted by words and then by positions.
    words: Vec<Occurrence>,
}

struct Occurrence {
    /// The first eight bytes of the word as a number, in which most words differ.
    head: u64,
    start: u32,
    length: u32,
    position: u32,
}

impl Occurrence {
    fn word<'a>(&self, text: &'a str) -> &'a str {
        text.get(self.start as usize..(self.start + self.length) as usize).unwrap_or_default()
    }
}

impl DocumentWords {
    /// The words of an indexed value.
    pub(crate) fn of(value: &Datum, analyzer: &mut Analyzer) -> Self {
        let (mut text, mut words) = (String::new(), Vec::new());
        let mut position = 0;
        each_text(value, &mut |part| {
            analyzer.each_word(part, &mut |word, _| {
                let (start, length) = (text.len() as u32, word.len() as u32);
                words.push(Occurrence { head: head(word), start, length, position });
                text.push_str(word);
                position += 1;
            });
            // A phrase must not continue in the next text.
            position += 1;
        });
        words.sort_unstable_by(|left: &Occurrence, right| {
            let words = || left.word(&text).cmp(right.word(&text));
            left.head.cmp(&right.head).then_with(words).then(left.position.cmp(&right.position))
        });
        Self { text, words }
    }

    /// Number of words, including repetitions.
    pub(crate) fn length(&self) -> u32 {
        self.words.len() as u32
    }

    /// Calls `visit` for each different word in ascending order, with its positions.
    pub(crate) fn each_word(&self, visit: &mut dyn FnMut(&str, &mut dyn Iterator<Item = u32>)) {
        let same = |left: &Occurrence, right: &Occurrence| {
            left.head == right.head && left.word(&self.text) == right.word(&self.text)
        };
        for occurrences in self.words.chunk_by(same) {
            if let Some(first) = occurrences.first() {
                visit(first.word(&self.text), &mut occurrences.iter().map(|occurrence| occurrence.position));
            }
        }
    }

    /// The positions of the words that fulfil a condition, in ascending order.
    pub(crate) fn positions(&self, is_wanted: impl Fn(&str) -> bool) -> Vec<u32> {
        let wanted = self.words.iter().filter(|occurrence| is_wanted(occurrence.word(&self.text)));
        let mut positions: Vec<u32> = wanted.map(|occurrence| occurrence.position).collect();
        positions.sort_unstable();
        positions
    }
}
