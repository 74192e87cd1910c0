//! The encodings of files. Apart from UTF-8 they have one byte for each character, so pieces are converted alone.

use std::borrow::Cow;

use encoding_rs::mem::{decode_latin1, encode_latin1_lossy, is_str_latin1};
use photondb_sql_value::{Error, Result, SqlState};

use crate::request::check_text;

#[derive(Clone, Copy, Debug)]
pub(super) enum Encoding {
    Utf8,
    Latin1,
    CodePage(&'static encoding_rs::Encoding),
}

impl Encoding {
    pub(super) fn parse(name: &str) -> Result<Self> {
        Ok(match name.to_ascii_lowercase().replace(['-', '_'], "").as_str() {
            "utf8" | "unicode" | "sqlascii" => Self::Utf8,
            "latin1" | "iso88591" => Self::Latin1,
            "latin2" | "iso88592" => Self::CodePage(encoding_rs::ISO_8859_2),
            "latin9" | "iso885915" => Self::CodePage(encoding_rs::ISO_8859_15),
            "win1250" | "windows1250" => Self::CodePage(encoding_rs::WINDOWS_1250),
            "win1251" | "windows1251" => Self::CodePage(encoding_rs::WINDOWS_1251),
            "win1252" | "windows1252" => Self::CodePage(encoding_rs::WINDOWS_1252),
            _ => {
                let hint = "Available encodings: UTF8, LATIN1, LATIN2, LATIN9, WIN1250, WIN1251, WIN1252.";
                return Err(Error::unsupported(format_args!("the encoding \"{name}\"")).with_hint(hint));
            }
        })
    }

    /// Appends bytes as UTF-8.
    pub(super) fn decode(self, bytes: &[u8], output: &mut Vec<u8>) {
        match self {
            Self::Utf8 => output.extend(bytes),
            Self::Latin1 => output.extend(decode_latin1(bytes).as_bytes()),
            Self::CodePage(page) => output.extend(page.decode_without_bom_handling(bytes).0.as_bytes()),
        }
    }

    pub(super) fn encode(self, utf8: &[u8]) -> Result<Cow<'_, [u8]>> {
        let encoded = match self {
            Self::Utf8 => Some(Cow::Borrowed(utf8)),
            Self::Latin1 => {
                Some(check_text(utf8)?).filter(|text| is_str_latin1(text)).map(encode_latin1_lossy)
            }
            Self::CodePage(page) => {
                let (bytes, _, has_replacements) = page.encode(check_text(utf8)?);
                (!has_replacements).then_some(bytes)
            }
        };
        let message = "a character has no equivalent in the encoding of COPY";
        encoded.ok_or_else(|| Error::new(SqlState::UNTRANSLATABLE_CHARACTER, message))
    }
}
