//! The named sets of characters in RE2, as classes of the `regex` crate.

use regex_automata::util::syntax;

/// The class without characters.
pub(super) const NOTHING: &str = "[a&&b]";

const POSIX: &str = "alnum alpha ascii blank cntrl digit graph lower print punct space upper word xdigit";

/// The categories and scripts of Unicode 6.3, under the only names that RethinkDB knows.
const UNICODE_IN_RETHINKDB: &str = "Any Arabic Armenian Avestan Balinese Bamum Batak Bengali Bopomofo Brahmi Braille Buginese Buhid C \
    Canadian_Aboriginal Carian Cc Cf Chakma Cham Cherokee Co Common Coptic Cs Cuneiform Cypriot Cyrillic \
    Deseret Devanagari Egyptian_Hieroglyphs Ethiopic Georgian Glagolitic Gothic Greek Gujarati Gurmukhi \
    Han Hangul Hanunoo Hebrew Hiragana Imperial_Aramaic Inherited Inscriptional_Pahlavi \
    Inscriptional_Parthian Javanese Kaithi Kannada Katakana Kayah_Li Kharoshthi Khmer L Lao Latin Lepcha \
    Limbu Linear_B Lisu Ll Lm Lo Lt Lu Lycian Lydian M Malayalam Mandaic Mc Me Meetei_Mayek \
    Meroitic_Cursive Meroitic_Hieroglyphs Miao Mn Mongolian Myanmar N Nd New_Tai_Lue Nko Nl No Ogham \
    Ol_Chiki Old_Italic Old_Persian Old_South_Arabian Old_Turkic Oriya Osmanya P Pc Pd Pe Pf Phags_Pa \
    Phoenician Pi Po Ps Rejang Runic S Samaritan Saurashtra Sc Sharada Shavian Sinhala Sk Sm So \
    Sora_Sompeng Sundanese Syloti_Nagri Syriac Tagalog Tagbanwa Tai_Le Tai_Tham Tai_Viet Takri Tamil \
    Telugu Thaana Thai Tibetan Tifinagh Ugaritic Vai Yi Z Zl Zp Zs";

/// The class for the letter of `\d` and its relatives, which only contain ASCII.
pub(super) fn perl(letter: u8) -> Option<&'static str> {
    Some(match letter {
        b'd' => "[0-9]",
        b'D' => "[^0-9]",
        b's' => "[\\t\\n\\f\\r ]",
        b'S' => "[^\\t\\n\\f\\r ]",
        b'w' => "[0-9A-Za-z_]",
        b'W' => "[^0-9A-Za-z_]",
        _ => return None,
    })
}

/// Whether `[:name:]` is a class.
pub(super) fn is_posix(name: &str) -> bool {
    POSIX.split(' ').any(|known| known == name.strip_prefix('^').unwrap_or(name))
}

/// The class for `\p{name}`.
pub(super) struct UnicodeClass {
    pub(super) text: String,
    pub(super) is_in_rethinkdb: bool,
}

impl UnicodeClass {
    pub(super) fn named(name: &str, is_negated: bool) -> Option<Self> {
        let negation = if is_negated { "^" } else { "" };
        let text = match name {
            // RE2 leaves out the code points that are not assigned.
            "C" => format!("[{negation}\\p{{Cc}}\\p{{Cf}}\\p{{Co}}]"),
            "Cs" => format!("[{negation}{NOTHING}]"),
            _ => format!("\\{}{{{name}}}", if is_negated { 'P' } else { 'p' }),
        };
        syntax::parse(&text).ok()?;
        Some(Self { text, is_in_rethinkdb: UNICODE_IN_RETHINKDB.split(' ').any(|known| known == name) })
    }
}
