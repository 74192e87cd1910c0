//! Reading the features of a GeoJSON collection as separate documents.

use photondb_datum::Datum;

use super::lexer::{Lexeme, Lexer};
use super::parse_json;

/// The member of a collection that contains the features.
const FEATURES: &[u8] = b"features\"";
/// The member of a collection that names its coordinate reference system.
const CRS: &[u8] = b"crs\"";
/// Maximum length of its value in bytes.
const CRS_BYTES_MAX: usize = 1024;
/// Only the start of longer member names is kept, because they cannot be relevant.
const NAME_BYTES_MAX: usize = 16;

/// Parses brackets and strings of JSON to find the members of the outermost object.
#[derive(Clone, Debug, Default)]
struct Members {
    depth: usize,
    lexer: Lexer,
    /// The last string in the outermost object with its closing quote, truncated.
    string: Vec<u8>,
    /// Whether the value of the member `features` follows.
    is_wanted: bool,
    /// Whether the value of the member `crs` follows.
    is_crs: bool,
}

impl Members {
    /// Processes a byte. Returns whether it opens the array of features.
    fn opens_features(&mut self, byte: u8) -> bool {
        let lexeme = self.lexer.push(byte);
        match byte {
            _ if lexeme == Lexeme::StringStart => self.string.clear(),
            _ if lexeme == Lexeme::String && self.depth == 1 && self.string.len() < NAME_BYTES_MAX => {
                self.string.push(byte)
            }
            _ if lexeme != Lexeme::Plain => {}
            b':' if self.depth == 1 => {
                self.is_wanted = self.string == FEATURES;
                self.is_crs = self.string == CRS;
            }
            b',' if self.depth == 1 => {
                self.is_wanted = false;
                self.is_crs = false;
            }
            b'{' | b'[' => {
                self.depth += 1;
                return byte == b'[' && self.depth == 2 && self.is_wanted;
            }
            b'}' | b']' => self.depth = self.depth.saturating_sub(1),
            _ => {}
        }
        false
    }
}

/// Whether the start of a JSON text looks like a feature collection.
pub fn are_features(head: &[u8]) -> bool {
    let mut members = Members::default();
    let has = |word: &[u8]| head.windows(word.len()).any(|part| part == word);
    head.iter().any(|byte| members.opens_features(*byte))
        && (has(b"\"FeatureCollection\"") || has(b"\"Feature\""))
}

/// Replaces everything outside of the array of features by spaces, so that lines and offsets in
/// errors stay correct.
#[derive(Default)]
pub struct FeatureFilter {
    members: Members,
    is_inside: bool,
    /// The text of the member `crs`, without its closing brace.
    crs: Vec<u8>,
}

impl FeatureFilter {
    /// The member `crs` of the collection, if it was found so far.
    pub fn crs(&self) -> Option<Datum> {
        parse_json(&[&self.crs, b"}".as_slice()].concat()).ok()
    }

    /// Processes the next part of the text.
    pub fn apply(&mut self, text: &mut [u8]) {
        for byte in text {
            if self.members.opens_features(*byte) {
                self.is_inside = true;
            } else if self.is_inside && self.members.depth == 1 {
                // This bracket closes the array.
                self.is_inside = false;
                continue;
            }
            if self.members.is_crs && self.members.depth > 1 && self.crs.len() < CRS_BYTES_MAX {
                self.crs.push(*byte);
            }
            if !self.is_inside && *byte != b'\n' {
                *byte = b' ';
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const COLLECTION: &str = "// a \"comment\" {\n/* and \" */ {\"crs\": {\"features\": [1]},\n \"x\": \"features\", \"features\" : [\n{\"a\": [\"]\"]},\n{\"type\":\"Feature\"}], \"type\":\"FeatureCollection\"}\n";

    #[test]
    fn only_features_become_documents() {
        assert!(are_features(COLLECTION.as_bytes()));
        let (mut text, mut filter) = (COLLECTION.as_bytes().to_vec(), FeatureFilter::default());
        text.chunks_mut(5).for_each(|part| filter.apply(part));
        let text = String::from_utf8(text).expect("is text");
        assert_eq!(text.trim(), "[\n{\"a\": [\"]\"]},\n{\"type\":\"Feature\"}]");
        assert_eq!(text.matches('\n').count(), COLLECTION.matches('\n').count());
        for other in
            ["[{\"features\":[]}]", "{\"features\":[1,2]}", "{\"a\":{\"features\":[\"Feature\"]}}", ""]
        {
            assert!(!are_features(other.as_bytes()), "{other}");
        }
    }
}
