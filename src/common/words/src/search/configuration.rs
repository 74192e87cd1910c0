//! `regconfig`: the rules by which texts become lexemes.

use std::collections::BTreeMap;
use std::fmt;

use unicode_normalization::UnicodeNormalization;

use super::pieces::{Piece, PieceKind, pieces};
use super::stop_words::is_stop_word;
use super::vector::{VECTOR_BYTES_MAX, too_large};
use super::{Error, LEXEME_BYTES_MAX, Lexeme, Position, TsVector, Weight};
use crate::characters::Class;
use crate::language::Language;

/// The OID of `simple`, as in PostgreSQL.
const SIMPLE_OID: u32 = 3748;
/// The OID of the first language.
const FIRST_LANGUAGE_OID: u32 = 13_300;
/// Longer words have no endings that matter.
const STEMMED_BYTES_MAX: usize = 1000;
/// `to_tsvector` keeps only the first positions of a lexeme.
const POSITIONS_MAX: usize = 255;

/// A language, or `simple`, which has neither stems nor stop words.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Configuration(Option<Language>);

impl Configuration {
    /// All configurations.
    pub fn all() -> impl Iterator<Item = Self> {
        [None].into_iter().chain(Language::all().iter().copied().map(Some)).map(Self)
    }

    /// The configuration with a name as SQL writes it, perhaps in quotes or with the schema `pg_catalog`.
    pub fn named(name: &str) -> Option<Self> {
        let is = |written: &str, name: &str| match written.trim().strip_prefix('"') {
            Some(quoted) => quoted.strip_suffix('"') == Some(name),
            None => written.trim().eq_ignore_ascii_case(name),
        };
        let name = name
            .split_once('.')
            .filter(|(schema, _)| is(schema, "pg_catalog"))
            .map_or(name, |(_, name)| name);
        Self::all().find(|configuration| is(name, configuration.name()))
    }

    /// The configuration with an OID.
    pub fn with_oid(oid: u32) -> Option<Self> {
        Self::all().find(|configuration| configuration.oid() == oid)
    }

    /// Its name.
    pub fn name(self) -> &'static str {
        self.0.map_or("simple", |language| language.name)
    }

    /// Its OID, which nothing stores.
    pub fn oid(self) -> u32 {
        let position = Language::all().iter().position(|language| Some(*language) == self.0);
        position.map_or(SIMPLE_OID, |position| FIRST_LANGUAGE_OID + position as u32)
    }

    /// The lexeme for a piece of a text. Tags, stop words and very long words have none.
    pub fn lexeme(self, text: &str, piece: &Piece) -> Option<String> {
        let written = &text[piece.place.clone()];
        if piece.kind == PieceKind::Tag || written.len() > LEXEME_BYTES_MAX {
            return None;
        }

        let word = self.lower_case(written);
        let has_stem = matches!(piece.kind, PieceKind::Word | PieceKind::Compound)
            && word.len() <= STEMMED_BYTES_MAX
            && !word.contains(|character: char| character.is_ascii_digit());
        // As in PostgreSQL, Latin words in Russian texts are taken for English.
        let is_foreign = word.is_ascii() && self.name() == "russian";
        let language = if is_foreign { Language::named("english") } else { self.0 };

        let lexeme = match language {
            Some(language) if has_stem && is_stop_word(language, &word) => return None,
            Some(language) if has_stem => language.stem(&word).into_owned(),
            _ => word,
        };
        (1..=LEXEME_BYTES_MAX).contains(&lexeme.len()).then_some(lexeme)
    }

    fn lower_case(self, word: &str) -> String {
        let is_turkish = self.0.is_some_and(Language::is_turkish);
        if word.is_ascii() && !is_turkish {
            return word.to_ascii_lowercase();
        }

        let visible = word.chars().filter(|character| Class::of(*character) != Class::Invisible);
        let dotless = |character| match character {
            'I' if is_turkish => 'ı',
            'İ' => 'i',
            other => other,
        };
        visible.nfc().map(dotless).flat_map(char::to_lowercase).collect()
    }

    /// One item for each position of a text: its lexeme, if it has one.
    pub fn lexemes(self, text: &str) -> impl Iterator<Item = Option<String>> {
        pieces(text).filter(|piece| piece.kind != PieceKind::Tag).map(move |piece| self.lexeme(text, &piece))
    }

    /// The vector of some texts, as `to_tsvector` makes it. No phrase continues in the next text.
    pub fn vector<'a>(self, texts: impl IntoIterator<Item = &'a str>) -> Result<TsVector<'static>, Error> {
        let mut found = BTreeMap::<String, Vec<Position>>::new();
        let mut number = 0_u32;
        let mut bytes = 0;
        for text in texts {
            let mut has_lexeme = false;
            for lexeme in self.lexemes(text) {
                number = number.saturating_add(1);
                let Some(lexeme) = lexeme else { continue };
                has_lexeme = true;

                let length = lexeme.len();
                let positions = found.entry(lexeme).or_default();
                bytes += if positions.is_empty() { length } else { 0 };
                if bytes > VECTOR_BYTES_MAX {
                    return Err(too_large());
                }
                if positions.len() < POSITIONS_MAX {
                    positions.push(Position::new(number, Weight::D));
                }
            }
            number = number.saturating_add(has_lexeme.into());
        }
        TsVector::new(
            found.into_iter().map(|(text, positions)| Lexeme { text: text.into(), positions }).collect(),
        )
    }
}

impl fmt::Display for Configuration {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(self.name())
    }
}
