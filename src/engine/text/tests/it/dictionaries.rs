//! Real words of each language, from the vocabularies in Debian's package `snowball-data`.

use std::collections::HashMap;
use std::fs::File;
use std::io::{BufRead, BufReader, Read};
use std::path::Path;

use flate2::read::GzDecoder;
use photondb_base::{Random, SeededRandom};
use photondb_datum::Datum;
use photondb_text::Language;
use unicode_normalization::UnicodeNormalization;
use unicode_normalization::char::is_combining_mark;

use crate::support::{Table, language};

const FOLDER: &str = "/usr/share/snowball/data";
/// Number of words of a vocabulary from which some are chosen. The Arabic one has millions.
const WORDS_READ_MAX: usize = 100_000;
/// Languages that are indexed without the option `language`.
const UNSTEMMED: [&str; 8] =
    ["armenian", "basque", "catalan", "hindi", "irish", "lithuanian", "serbian", "yiddish"];

fn vocabulary(name: &str) -> Vec<String> {
    let folder = Path::new(FOLDER).join(name);
    let file: Box<dyn Read> = match File::open(folder.join("voc.txt")) {
        Ok(file) => Box::new(file),
        Err(_) => Box::new(GzDecoder::new(File::open(folder.join("voc.txt.gz")).expect("a vocabulary"))),
    };
    let lines = BufReader::new(file).lines().take(WORDS_READ_MAX).map(|line| line.expect("UTF-8"));
    lines.filter(|word| word.starts_with(char::is_alphabetic) && !word.contains(['"', ' '])).collect()
}

/// A word as it is typed on a keyboard without accents.
fn without_accents(word: &str) -> String {
    if word.contains(|letter| matches!(letter, 'а'..='я' | 'ё')) {
        return word.replace('ё', "е");
    }
    let letters = word.nfd().filter(|mark| !matches!(mark, '\u{300}'..='\u{36f}' | '\u{64b}'..='\u{655}'));
    let plain = [("ø", "o"), ("æ", "ae"), ("œ", "oe"), ("ß", "ss"), ("ı", "i"), ("đ", "d")];
    plain.iter().fold(letters.nfc().collect(), |word: String, (letter, plain)| word.replace(letter, plain))
}

/// The searches that do not find their word.
fn misses(name: &str, words: &[&str]) -> Vec<String> {
    let plain: Vec<String> = words.iter().map(|word| without_accents(word)).collect();
    let texts = words.iter().copied().chain(plain.iter().map(String::as_str));
    let options = language(if UNSTEMMED.contains(&name) { "" } else { name });
    let table = Table::new(&options, texts.map(Datum::string));
    let (mut results, mut misses) = (HashMap::new(), Vec::new());
    for (id, word) in words.iter().enumerate() {
        let capitals =
            if name == "turkish" { word.replace('i', "İ") } else { (*word).to_owned() }.to_uppercase();
        let prefixes =
            word.char_indices().map(|(at, letter)| format!("{}*", &word[..at + letter.len_utf8()]));
        for search in [(*word).to_owned(), plain[id].clone(), capitals.clone()].into_iter().chain(prefixes) {
            // In capitals, the iota subscript becomes a letter, which the word without accents lacks.
            let adds_letter = search == capitals && word.nfd().any(|mark| mark == '\u{345}');
            let expected: &[usize] = if adds_letter { &[id] } else { &[id, words.len() + id] };
            let found = results.entry(search.clone()).or_insert_with(|| table.all(&search));
            if expected.iter().any(|id| found.binary_search(id).is_err()) {
                misses.push(format!("{name}: {search} for {word}"));
            }
        }
    }
    misses
}

#[test]
#[ignore = "long run; needs snowball-data"]
fn words_are_found_in_each_spelling_and_by_each_prefix() {
    assert!(Path::new(FOLDER).exists(), "Debian's package snowball-data is not installed");
    let count = photondb_sample::size(150, 5000, "words of each language");
    let random = SeededRandom::new(photondb_sample::seed());
    let mut all_misses = Vec::new();
    for name in Language::all().iter().map(|language| language.name).chain(UNSTEMMED) {
        let vocabulary = vocabulary(name);
        assert!(vocabulary.len() > 10_000, "{name}");
        let word = |_| vocabulary[(random.next_u64() % vocabulary.len() as u64) as usize].as_str();
        // No word begins with a vowel sign without its consonant.
        let words = (0..count).map(word).filter(|word| !word.starts_with(is_combining_mark));
        all_misses.extend(misses(name, &words.collect::<Vec<_>>()));
    }
    assert!(
        all_misses.is_empty(),
        "{} misses: {:?}",
        all_misses.len(),
        &all_misses[..all_misses.len().min(50)]
    );
}

#[test]
fn words_with_an_iota_subscript_are_found() {
    assert_eq!(misses("greek", &["ᾧ"]), Vec::<String>::new());
}
