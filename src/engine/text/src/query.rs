//! Queries: the words and phrases that documents should or must not contain.

use std::collections::HashSet;
use std::hash::Hash;

use photondb_datum::Datum;
use photondb_table::{RowError, TableError};

use crate::analyzer::{Analyzer, Terms};
use crate::characters::{Class, is_apostrophe};
use crate::hangul::longer_syllables;
use crate::limits::{QUERY_BYTES_MAX, QUERY_SYNONYM_WORDS_MAX, QUERY_WORDS_MAX};
use crate::synonyms::Synonyms;
use crate::syntax::{Part, parts};
use crate::tokens::Token;
use crate::typos::Misspelling;

/// Number of Chinese characters in a row from which each may be a word of its own.
const SENTENCE_IDEOGRAPHS_MIN: usize = 4;

/// A word to search for.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Word {
    /// It matches the words with one of these stems.
    pub(crate) stems: Vec<String>,
    /// It also matches the words whose form or stem begins with this.
    pub(crate) prefix: Option<String>,
}

impl Word {
    pub(crate) fn whole(terms: &Terms) -> Self {
        Self { stems: terms.stems().map(str::to_owned).collect(), prefix: None }
    }
}

/// Words that follow each other. Usually a single one.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Phrase(pub(crate) Vec<Word>);

/// Something that documents should contain, in one of several ways.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Clause {
    /// The phrase that was typed, and its synonyms.
    pub(crate) phrases: Vec<Phrase>,
    /// The typed phrase with its last word as a prefix.
    pub(crate) completion: Option<Phrase>,
    /// The typed word with typos.
    pub(crate) misspellings: Vec<Misspelling>,
}

/// How a query is interpreted.
#[derive(Clone, Copy, Default)]
pub(crate) struct Rules<'a> {
    /// Whether a document needs only some of the words.
    pub(crate) is_ranked: bool,
    /// Whether words may have typos.
    pub(crate) typos: bool,
    /// Whether the last word may be unfinished.
    pub(crate) prefix: bool,
    pub(crate) synonyms: Option<&'a Synonyms>,
}

/// A parsed query.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Query {
    /// What documents should contain, without repetitions.
    pub(crate) wanted: Vec<Clause>,
    /// What they must not contain.
    pub(crate) excluded: Vec<Phrase>,
}

impl Query {
    /// Parses a query that is given as a value.
    pub(crate) fn parse(
        value: &Datum,
        analyzer: &mut Analyzer,
        rules: Rules<'_>,
    ) -> Result<Self, TableError> {
        let text = value.as_str().ok_or_else(|| {
            refused(format!(
                "A text index is searched with a STRING such as 'rust \"object store\" -java data*', not with {}.",
                value.type_name()
            ))
        })?;
        if text.len() > QUERY_BYTES_MAX {
            let bytes = text.len();
            return Err(refused(format!(
                "The search has {bytes} bytes.  It can have at most {QUERY_BYTES_MAX}."
            )));
        }
        let mut typed: Vec<Typed<'_>> =
            parts(text).filter_map(|part| Typed::new(part, analyzer, rules)).collect();
        analyzer.check().map_err(|error| TableError::IndexQuery(error.into()))?;
        check(&typed)?;
        if let Some(synonyms) = rules.synonyms.filter(|synonyms| !synonyms.is_empty()) {
            add_synonyms(&mut typed, synonyms, rules.is_ranked)?;
        }
        let mut query = Self::default();
        for typed in typed {
            match typed.part.is_excluded {
                true => query.excluded.extend(typed.clause.phrases),
                false if rules.is_ranked && typed.is_sentence() => typed.divide(&mut query.wanted),
                false => query.wanted.push(typed.clause),
            }
        }
        remove_repetitions(&mut query.wanted);
        remove_repetitions(&mut query.excluded);
        Ok(query)
    }
}

pub(crate) fn refused(message: impl Into<String>) -> TableError {
    TableError::IndexQuery(RowError::new(message))
}

fn remove_repetitions<T: Eq + Hash>(items: &mut Vec<T>) {
    if items.len() > 1 {
        let mut known = HashSet::new();
        let mut is_new = items.iter().map(|item| known.insert(item)).collect::<Vec<_>>().into_iter();
        items.retain(|_| is_new.next().unwrap_or(true));
    }
}

fn check(typed: &[Typed<'_>]) -> Result<(), TableError> {
    let mut different: Vec<_> = typed.iter().map(|typed| (typed.part.is_excluded, typed.words())).collect();
    remove_repetitions(&mut different);
    let count: usize = different.iter().map(|(_, words)| words.len()).sum();
    if count > QUERY_WORDS_MAX {
        return Err(refused(format!(
            "The search has {count} words.  It can have at most {QUERY_WORDS_MAX}."
        )));
    }
    if count > 0 && typed.iter().all(|typed| typed.part.is_excluded) {
        return Err(refused("The search only excludes words.  Add a word that documents must contain."));
    }
    Ok(())
}

/// A part of a query with its words.
struct Typed<'a> {
    part: Part<'a>,
    tokens: Vec<Token>,
    clause: Clause,
}

impl<'a> Typed<'a> {
    /// `None` if there are no words.
    fn new(mut part: Part<'a>, analyzer: &mut Analyzer, rules: Rules<'_>) -> Option<Self> {
        let mut tokens = analyzer.tokens(part.text);
        if !part.is_quoted {
            remove_clitics(&mut part, &mut tokens, analyzer);
        }
        let (last, others) = tokens.split_last()?;
        let mut words: Vec<Word> =
            others.iter().map(|token| Word::whole(analyzer.terms(part.text, token))).collect();
        let terms = analyzer.terms(part.text, last);
        let prefix = Word { prefix: Some(terms.form.clone()), ..Word::whole(terms) };
        let is_unfinished = rules.prefix && part.is_open && !part.is_prefix;
        let mut clause = Clause::default();
        if is_unfinished {
            let mut last = prefix.clone();
            last.stems.extend(longer_syllables(&terms.form).map(String::from));
            clause.completion = Some(Phrase([words.as_slice(), &[last]].concat()));
        }
        if rules.typos
            && others.is_empty()
            && !part.is_quoted
            && matches!(last.class, Class::Latin | Class::Letter)
        {
            clause.misspellings = Misspelling::all(terms, is_unfinished || part.is_prefix);
        }
        words.push(if part.is_prefix { prefix } else { Word { prefix: None, ..prefix } });
        clause.phrases.push(Phrase(words));
        Some(Self { part, tokens, clause })
    }

    fn words(&self) -> &[Word] {
        &self.clause.phrases[0].0
    }

    /// Whether it is in a script without spaces, and may thus consist of several words.
    fn is_sentence(&self) -> bool {
        !self.part.is_quoted && self.tokens.len() > 1 && self.tokens.iter().any(Token::is_unspaced)
    }

    /// Adds the synonyms of words inside of a sentence. If it is not divided, they replace these words in all combinations.
    fn add_inner_synonyms(
        &mut self,
        synonyms: &Synonyms,
        is_divided: bool,
        added: &mut usize,
    ) -> Result<(), TableError> {
        let words = self.words().to_vec();
        // Each with the number of its first words that are as typed.
        let mut variants = vec![(words.clone(), words.len())];
        for start in (0..words.len()).rev() {
            for (length, group) in synonyms.at(&words[start..]).filter(|(length, _)| *length < words.len()) {
                let end = start + length;
                for Phrase(other) in group.iter().filter(|phrase| phrase.0 != words[start..end]) {
                    let replaced =
                        |(words, _): &(Vec<Word>, usize)| [&words[..start], other, &words[end..]].concat();
                    let new = match is_divided {
                        true => vec![other.clone()],
                        false => variants.iter().filter(|(_, typed)| *typed >= end).map(replaced).collect(),
                    };
                    count_synonym(added, new.iter().map(Vec::len).sum())?;
                    variants.extend(new.into_iter().map(|words| (words, start)));
                }
            }
        }
        // No phrase is longer than a search.
        let variants = variants.into_iter().skip(1).filter(|(words, _)| words.len() <= QUERY_WORDS_MAX);
        self.clause.phrases.extend(variants.map(|(words, _)| Phrase(words)));
        Ok(())
    }

    /// Appends clauses for what may be the words of a sentence: all pairs of neighboring characters, their whole run,
    /// single Chinese characters, and what is in other scripts.
    fn divide(mut self, out: &mut Vec<Clause>) {
        let Phrase(words) = self.clause.phrases.remove(0);
        let completed = self.clause.completion.take().map(|phrase| phrase.0);
        let mut add = |start: usize, end: usize| {
            let completion = completed
                .as_ref()
                .filter(|_| end == words.len())
                .map(|words| Phrase(words[start..].to_vec()));
            out.push(Clause {
                phrases: vec![Phrase(words[start..end].to_vec())],
                completion,
                misspellings: Vec::new(),
            });
        };
        let is_joined = |left: &Token, right: &Token| match (left.is_unspaced(), right.is_unspaced()) {
            (true, true) => left.place.end == right.place.start,
            (left, right) => left == right,
        };
        let mut start = 0;
        for run in self.tokens.chunk_by(is_joined) {
            if run.len() == 1 || !run[0].is_unspaced() {
                add(start, start + run.len());
            } else {
                (start..start + run.len() - 1).for_each(|first| add(first, first + 2));
            }
            if run.len() > 2 && run[0].is_unspaced() {
                add(start, start + run.len());
            }
            if run.len() >= SENTENCE_IDEOGRAPHS_MIN {
                let ideographs = (start..).zip(run).filter(|(_, token)| token.class == Class::Ideograph);
                ideographs.for_each(|(first, _)| add(first, first + 1));
            }
            start += run.len();
        }
        // Its synonyms remain.
        if !self.clause.phrases.is_empty() {
            out.push(self.clause);
        }
    }
}

/// Removes an elided article before the words, as in `l'hôpital`, and an ending after them, as in `ocean's`.
fn remove_clitics(part: &mut Part<'_>, tokens: &mut Vec<Token>, analyzer: &mut Analyzer) {
    let (Some(language), text) = (analyzer.language(), part.text) else { return };
    let is_attached = |left: &Token, right: &Token| {
        text[left.place.end..right.place.start].strip_prefix(is_apostrophe) == Some("")
    };
    if let [first, second, ..] = tokens.as_slice()
        && is_attached(first, second)
        && language.is_elided(&analyzer.terms(text, first).form)
    {
        tokens.remove(0);
    }
    if let [.., word, last] = tokens.as_slice()
        && is_attached(word, last)
        && language.is_ending(&analyzer.terms(text, last).form)
    {
        tokens.pop();
        (part.is_prefix, part.is_open) = (false, false);
    }
}

/// Adds the synonyms of parts without quotation marks. A synonym of several parts is an alternative to each.
fn add_synonyms(typed: &mut [Typed<'_>], synonyms: &Synonyms, is_ranked: bool) -> Result<(), TableError> {
    let is_plain = |typed: &Typed<'_>| !typed.part.is_quoted && !typed.part.is_prefix;
    let continues = |left: &Typed<'_>, right: &Typed<'_>| {
        [left, right].into_iter().all(|typed| is_plain(typed) && !typed.part.is_excluded)
    };
    let mut added = 0;
    for run in typed.chunk_by_mut(continues).filter(|run| is_plain(&run[0])) {
        let words: Vec<Word> = run.iter().flat_map(Typed::words).cloned().collect();
        let mut starts = vec![0];
        starts.extend(run.iter().scan(0, |end, typed| {
            *end += typed.tokens.len();
            Some(*end)
        }));
        for (first, start) in starts.iter().enumerate() {
            TableError::check_cancelled()?;
            for (length, group) in synonyms.at(&words[*start..]) {
                let Ok(end) = starts.binary_search(&(start + length)) else { continue };
                for phrase in group.iter().filter(|phrase| phrase.0 != words[*start..start + length]) {
                    count_synonym(&mut added, phrase.0.len() * (end - first))?;
                    run[first..end].iter_mut().for_each(|typed| typed.clause.phrases.push(phrase.clone()));
                }
            }
        }
    }
    for typed in typed.iter_mut().filter(|typed| is_plain(typed) && typed.is_sentence()) {
        typed.add_inner_synonyms(synonyms, is_ranked && !typed.part.is_excluded, &mut added)?;
    }
    Ok(())
}

/// Counts the words that a synonym adds to a query.
fn count_synonym(added: &mut usize, words: usize) -> Result<(), TableError> {
    *added += words;
    if *added > QUERY_SYNONYM_WORDS_MAX {
        return Err(refused(format!(
            "Synonyms add more than {QUERY_SYNONYM_WORDS_MAX} words to the search."
        )));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::language::Language;

    fn parse(text: &str, rules: Rules<'_>) -> String {
        let mut analyzer = Analyzer::new(Language::named("english"));
        let query = match Query::parse(&Datum::string(text), &mut analyzer, rules) {
            Ok(query) => query,
            Err(error) => return error.to_string(),
        };
        let word = |word: &Word| match &word.prefix {
            None => word.stems.join("/"),
            Some(prefix) => format!("{prefix}*{}", word.stems.join("/")),
        };
        let phrase = |phrase: &Phrase| phrase.0.iter().map(word).collect::<Vec<_>>().join("_");
        let clause = |clause: &Clause| {
            clause.phrases.iter().chain(&clause.completion).map(phrase).collect::<Vec<_>>().join("|")
        };
        let excluded = query.excluded.iter().map(|excluded| format!("-{}", phrase(excluded)));
        query.wanted.iter().map(clause).chain(excluded).collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn queries_are_parsed() {
        let cases = [
            ("rust \"object stores\" -java data*", "rust object_store data*data -java"),
            ("Rust RUST  rust", "rust"),
            ("e-mail a.b", "e_mail a_b"),
            ("-\"a b\" c", "c -a_b"),
            ("\"never closed", "never_close"),
            ("databases*", "databases*databas"),
            ("\"object sto\"* \"object sto*\"", "object_sto*sto"),
            ("a\"b c\"d", "a b_c d"),
            ("“a b” „c d“ « e f » -「g h」 ”i j”-k", "a_b c_d e_f i_j k -g_h"),
            ("push --force -x", "push forc -x"),
            ("ocean's \"ocean's\" ocean’s* o'clock", "ocean ocean_s o_clock"),
            ("* - \"\" -* … \"", ""),
            ("", ""),
            ("c++ c# c+* -", "c++ c# c*c"),
            ("软件包", "软_件_包"),
            ("-java", "The search only excludes words.  Add a word that documents must contain."),
        ];
        for (text, expected) in cases {
            assert_eq!(parse(text, Rules::default()), expected, "{text}");
        }
    }

    #[test]
    fn long_queries_are_refused() {
        let many: String = (0..300).map(|number| format!("{number} ")).collect();
        assert_eq!(parse(&many, Rules::default()), "The search has 300 words.  It can have at most 256.");
        let long = "x-".repeat(QUERY_BYTES_MAX);
        assert_eq!(
            parse(&long, Rules::default()),
            "The search has 131072 bytes.  It can have at most 65536."
        );
    }

    #[test]
    fn ranked_queries_divide_sentences_and_complete_the_last_word() {
        let cases = [
            ("软件包 ", "软_件 件_包 软_件_包"),
            ("猫在哪里？linux를 ", "猫_在 在_哪 哪_里 猫_在_哪_里 猫 在 哪 里 linux 를"),
            ("\"软件包\"", "软_件_包"),
            ("red sho", "red sho|sho*sho"),
            ("\"red sho", "red_sho|red_sho*sho"),
            ("red shoe ", "red shoe"),
            ("red -sho", "red -sho"),
        ];
        for (text, expected) in cases {
            assert_eq!(
                parse(text, Rules { is_ranked: true, prefix: true, ..Rules::default() }),
                expected,
                "{text}"
            );
        }
    }
}
