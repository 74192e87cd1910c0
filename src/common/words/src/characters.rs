//! The roles that characters have in words, by their Unicode properties.

use std::sync::LazyLock;

use regex_syntax::hir::{Class as HirClass, HirKind};

/// The role of a character.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Class {
    /// Belongs to no word.
    Separator,
    /// A Latin letter.
    Latin,
    /// A digit, or a letter of another script that has spaces between words.
    Letter,
    /// A letter or syllable of a script that joins words without spaces.
    Unspaced,
    /// A Chinese character.
    Ideograph,
    /// Belongs to the character before it.
    Mark,
    /// Is ignored inside of words.
    Invisible,
    /// Begins an emoji.
    Emoji,
}

/// The characters of each class. Later lines override earlier ones.
const DEFINITIONS: [(Class, &str); 9] = [
    (Class::Emoji, r"[\p{Extended_Pictographic}\p{Regional_Indicator}--©®™‼⁉]"),
    // With the units that are written as one square, such as `㎞`.
    (Class::Letter, r"[\p{Alphabetic}\p{Number}\u{3371}-\u{337a}\u{3380}-\u{33df}]"),
    (Class::Latin, r"[\p{Latin}&&\p{Letter}]"),
    (
        Class::Unspaced,
        r"[[\p{Hiragana}\p{Katakana}\p{Hangul}\p{Bopomofo}\p{Yi}\p{Thai}\p{Lao}\p{Khmer}\p{Myanmar}\p{Tai_Le}\p{New_Tai_Lue}\p{Tai_Tham}\p{Tai_Viet}\p{Javanese}\p{Balinese}\p{Buginese}ーｰ〆〱-〵]&&\p{Letter}]",
    ),
    (Class::Ideograph, r"[\p{Han}\p{Tangut}\p{Nushu}]"),
    // With the vowels and final consonants of decomposed Hangul, and the voicing marks of half-width Katakana.
    (Class::Mark, r"[\p{Mark}\u{1160}-\u{11ff}\u{d7b0}-\u{d7ff}\u{ff9e}\u{ff9f}]"),
    (Class::Invisible, r"[\p{Format}\p{Default_Ignorable_Code_Point}]"),
    // The elongation signs of Arabic and N'Ko, the stress marks of Armenian, and the signs of transliterations,
    // as in `Hawaiʻi`.
    (Class::Invisible, r"[\u{640}\u{7fa}\u{55b}\u{55c}\u{55e}\u{2b9}-\u{2bb}\u{2bd}-\u{2bf}]"),
    // The zero-width space, and the apostrophe that counts as a letter.
    (Class::Separator, r"[\u{200b}\u{2bc}]"),
];

/// The first code point after the planes with scripts.
const TABLE_END: usize = 0x4_0000;

static TABLE: LazyLock<Box<[Class]>> = LazyLock::new(|| {
    let mut table = vec![Class::Separator; TABLE_END];
    for (class, pattern) in DEFINITIONS {
        let parsed = regex_syntax::parse(pattern).map(|hir| hir.into_kind());
        let Ok(HirKind::Class(HirClass::Unicode(characters))) = parsed else {
            unreachable!("`{pattern}` is a class of characters");
        };
        for range in characters.ranges() {
            let (start, end) = (range.start() as usize, range.end() as usize + 1);
            table[start.min(TABLE_END)..end.min(TABLE_END)].fill(class);
        }
    }
    table.into()
});

impl Class {
    /// The class of a character.
    #[inline]
    pub fn of(character: char) -> Self {
        match character {
            'a'..='z' | 'A'..='Z' => Self::Latin,
            '0'..='9' => Self::Letter,
            '\0'..='\x7f' => Self::Separator,
            // Tags and variation selectors.
            '\u{e0000}'..='\u{e0fff}' => Self::Invisible,
            _ => TABLE.get(character as usize).copied().unwrap_or(Self::Separator),
        }
    }
}

/// Whether a character is used as an apostrophe.
pub fn is_apostrophe(character: char) -> bool {
    matches!(character, '\'' | '’' | '‘' | 'ʼ' | '´' | '`' | '′' | '＇')
}

/// Whether a character is a double quotation mark, or has that role in a language.
pub fn is_quotation_mark(character: char) -> bool {
    matches!(character, '"' | '＂' | '“'..='‟' | '⹂' | '«' | '»' | '《'..='』' | '〝'..='〟' | '﹁'..='﹄' | '｢' | '｣')
}
