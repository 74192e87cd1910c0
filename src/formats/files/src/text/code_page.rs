//! Detecting the legacy code pages of Windows.

use chardetng::{EncodingDetector, Iso2022JpDetection, Utf8Detection};
use encoding_rs::{WINDOWS_1250, WINDOWS_1252, WINDOWS_1254};

use super::encoding::Encoding;
use crate::error::FileError;
use crate::message::{Advice, Message, OptionName};

/// The Hungarian letters ő and ű, which are õ and û in the code page of Western Europe.
const HUNGARIAN: [u8; 4] = [0xd5, 0xdb, 0xf5, 0xfb];
/// Number of bytes that errors show around the first one that is not UTF-8.
const EXCERPT_BYTES: usize = 40;

/// Examines a text that is not UTF-8, part by part.
pub(super) struct CodePages {
    detector: EncodingDetector,
    /// Marks the bytes above 127 that occur.
    seen: [bool; 256],
    /// The end of a part, if it may be the start of a character.
    cut: Vec<u8>,
    lines: u64,
    /// The line and the text of the first part that is not UTF-8.
    first: Option<(u64, Vec<u8>)>,
    /// Number of valid UTF-8 characters beyond ASCII. Two bytes of another encoding may look like
    /// one.
    valid: u64,
    /// Number of parts that are not UTF-8.
    invalid: u64,
}

impl CodePages {
    pub(super) fn new() -> Self {
        Self {
            detector: EncodingDetector::new(Iso2022JpDetection::Deny),
            seen: [false; 256],
            cut: Vec::new(),
            lines: 0,
            first: None,
            valid: 0,
            invalid: 0,
        }
    }

    /// Adds the next part.
    pub(super) fn feed(&mut self, part: &[u8], is_last: bool) {
        self.detector.feed(part, is_last);
        part.iter().filter(|byte| !byte.is_ascii()).for_each(|byte| self.seen[usize::from(*byte)] = true);
        let mut part = [std::mem::take(&mut self.cut), part.to_vec()].concat();
        if let Err(error) = std::str::from_utf8(&part)
            && error.error_len().is_none()
            && !is_last
        {
            self.cut = part.split_off(error.valid_up_to());
        }
        let mut offset = 0;
        for chunk in part.utf8_chunks() {
            let text = chunk.valid();
            self.lines += text.matches('\n').count() as u64;
            self.valid += text.chars().filter(|character| !character.is_ascii()).count() as u64;
            offset += text.len();
            if !chunk.invalid().is_empty() && self.first.is_none() {
                self.first = Some((self.lines + 1, word_around(&part, offset).to_vec()));
            }
            self.invalid += u64::from(!chunk.invalid().is_empty());
            offset += chunk.invalid().len();
        }
    }

    /// The encoding. If it is ambiguous, the error explains what to do.
    pub(super) fn encoding(&self, name: &str) -> Result<Encoding, FileError> {
        let Some((line, word)) = &self.first else { return Ok(Encoding::UTF_8) };
        let guess = self.detector.guess(None, Utf8Detection::Deny);
        let shown = |encoding: &'static encoding_rs::Encoding| encoding.decode(word).0.trim().to_owned();
        if self.valid >= self.invalid {
            let text = format!(
                "`{}` is not UTF-8, but other parts of the file are, so the line may need to be corrected",
                String::from_utf8_lossy(word).trim()
            );
            return Err(FileError::advised(name, *line, Message::new(text).with(Advice::other_encoding())));
        }
        if guess == WINDOWS_1252 && self.is_western() {
            return Ok(Encoding(WINDOWS_1252));
        }
        let other = other_than(guess);
        let text = format!(
            "the text is not UTF-8; in {} this would be `{}`, in {} `{}`",
            guess.name(),
            shown(guess),
            other.name(),
            shown(other)
        );
        let choice = |name: &str| Advice::set(OptionName::Encoding, name.to_ascii_lowercase(), "");
        let message = Message::new(text).with(choice(guess.name())).with(choice(other.name()));
        Err(FileError::advised(name, *line, message.with(Advice::other_encoding())))
    }

    /// Whether the letters that differ between the code pages of Western Europe, Hungary and Turkey
    /// are Western European.
    fn is_western(&self) -> bool {
        let differing = |other: &'static encoding_rs::Encoding| {
            (0x80..=0xff_u8).filter(move |byte| {
                let byte = [*byte];
                self.seen[usize::from(byte[0])] && WINDOWS_1252.decode(&byte).0 != other.decode(&byte).0
            })
        };
        let is_turkish = differing(WINDOWS_1254).next().is_some();
        let is_hungarian = differing(WINDOWS_1250).next().is_some()
            && differing(WINDOWS_1250).all(|byte| HUNGARIAN.contains(&byte));
        !is_turkish && !is_hungarian
    }
}

/// Another code page to compare with.
fn other_than(guess: &'static encoding_rs::Encoding) -> &'static encoding_rs::Encoding {
    if guess == WINDOWS_1252 { WINDOWS_1250 } else { WINDOWS_1252 }
}

/// The text between the separators around an offset.
fn word_around(text: &[u8], at: usize) -> &[u8] {
    let is_border = |byte: &u8| b",;\t|\"\r\n".contains(byte);
    let start = at.saturating_sub(EXCERPT_BYTES);
    let before = text.get(start..at).unwrap_or_default();
    let after = text.get(at..text.len().min(at + EXCERPT_BYTES)).unwrap_or_default();
    let start = before.iter().rposition(is_border).map_or(start, |border| start + border + 1);
    let end = at + after.iter().position(is_border).unwrap_or(after.len());
    text.get(start..end).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn found(label: &str, word: &str) -> Result<Encoding, String> {
        let encoding = encoding_rs::Encoding::for_label(label.as_bytes()).expect("known");
        let (bytes, _, _) = encoding.encode(word);
        let text = [b"id,name,age\n1,Ann,30\n2,", &*bytes, b",41\n3,Bob,50\n"].concat();
        let mut pages = CodePages::new();
        text.chunks(64).for_each(|part| pages.feed(part, false));
        pages.feed(&[], true);
        pages.encoding("a.csv").map_err(|error| error.to_string())
    }

    #[test]
    fn western_european_text_is_recognised() {
        for word in
            ["Zoë", "Müller", "père", "Muñoz", "Sørensen", "Åse", "São João", "Straße", "20 °C", "5 €"]
        {
            assert_eq!(found("windows-1252", word).map(Encoding::name), Ok("windows-1252"), "{word}");
        }
    }

    #[test]
    fn other_code_pages_must_be_specified() {
        for (label, word) in [
            ("windows-1250", "Dvořák"),
            ("windows-1250", "Győr"),
            ("windows-1251", "Москва"),
            ("windows-1254", "Beyoğlu"),
            ("gbk", "北京上海"),
            ("shift_jis", "東京表カタカナ"),
            ("euc-kr", "서울 부산"),
        ] {
            let error = found(label, word).expect_err(word);
            assert!(error.starts_with("a.csv: line 3: the text is not UTF-8"), "{error}");
            assert!(error.contains("encoding="), "{error}");
        }
        assert!(found("windows-1251", "Москва").expect_err("it is open").contains("`Москва`"));
    }

    #[test]
    fn invalid_bytes_are_errors_with_a_line() {
        let mut pages = CodePages::new();
        pages.feed("id,name\n1,Zoë\n2,".as_bytes(), false);
        pages.feed(b"Zo\xeb\n", true);
        let error = pages.encoding("a.csv").expect_err("mixed").to_string();
        assert!(error.starts_with("a.csv: line 3: `Zo\u{fffd}` is not UTF-8, but other parts"), "{error}");
    }
}
