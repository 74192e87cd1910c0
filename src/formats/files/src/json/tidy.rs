//! Correcting JSON that people and programs write, but its standard does not allow.

/// Numbers that JSON cannot express, as written by Python and JavaScript programs.
pub const NON_FINITE: [&[u8]; 6] = [b"-Infinity", b"Infinity", b"-NaN", b"NaN", b"-inf", b"inf"];
/// Replaces them, as in JavaScript.
const NULL: &[u8] = b"null";

/// A corrected text.
#[derive(Debug, PartialEq, Eq)]
pub struct Tidied {
    /// The text. Its lines are the same.
    pub text: Vec<u8>,
    /// The first number that became null because JSON cannot express it.
    pub non_finite: Option<String>,
}

/// Removes comments, code fences and commas before closing brackets. Replaces numbers that are not
/// finite by null.
pub fn tidy(text: &[u8]) -> Tidied {
    tidy_with(text, NULL)
}

/// The same with another replacement for these numbers.
pub fn tidy_with(text: &[u8], replacement: &[u8]) -> Tidied {
    let mut tidied = Tidied { text: Vec::with_capacity(text.len()), non_finite: None };
    let out = &mut tidied.text;
    let (mut at, mut comma) = (0, None::<usize>);
    while let Some((byte, rest)) = text.get(at..).and_then(|rest| Some((*rest.first()?, rest))) {
        let note = note_bytes(rest);
        if note > 0 || byte.is_ascii_whitespace() {
            let blank = |byte: &u8| if *byte == b'\n' { b'\n' } else { b' ' };
            out.extend(rest.iter().take(note.max(1)).map(blank));
            at += note.max(1);
            continue;
        }
        if let (Some(comma), b']' | b'}') = (comma.take(), byte) {
            out[comma] = b' ';
        }
        let is_word = |byte: Option<&u8>| byte.is_some_and(u8::is_ascii_alphanumeric);
        let number = NON_FINITE
            .iter()
            .find(|word| rest.starts_with(word) && !is_word(rest.get(word.len())) && !is_word(out.last()));
        if let Some(number) = number {
            out.extend_from_slice(replacement);
            at += number.len();
            tidied.non_finite.get_or_insert_with(|| String::from_utf8_lossy(number).into_owned());
            continue;
        }
        if byte == b',' {
            comma = Some(out.len());
        }
        let length = if byte == b'"' { string_bytes(rest) } else { 1 };
        out.extend(rest.iter().take(length));
        at += length;
    }
    tidied
}

/// Length of the comment or code fence at the start of a text.
fn note_bytes(text: &[u8]) -> usize {
    let until = |end: &[u8]| text.windows(end.len()).skip(2).position(|part| part == end).map(|at| at + 2);
    let length = match text {
        [b'/', b'*', ..] => until(b"*/").map(|end| end + 2),
        [b'/', b'/', ..] => until(b"\n"),
        [b'`', b'`', b'`', ..] => text.iter().position(|byte| *byte != b'`' && !byte.is_ascii_alphanumeric()),
        _ => Some(0),
    };
    length.unwrap_or(text.len())
}

/// Length of the string at the start of a text, with its quotes.
fn string_bytes(text: &[u8]) -> usize {
    let mut is_escaped = false;
    let end = text.iter().skip(1).position(|byte| {
        let is_end = *byte == b'"' && !is_escaped;
        is_escaped = *byte == b'\\' && !is_escaped;
        is_end
    });
    end.map_or(text.len(), |end| end + 2)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_is_invalid_changes() {
        for (text, expected) in [
            (r#"{"a": [1, 2], "b": "x, ] // \" NaN"}"#, r#"{"a": [1, 2], "b": "x, ] // \" NaN"}"#),
            ("{\"a\": [1, 2,], }", "{\"a\": [1, 2 ]  }"),
            ("{\"a\": 1, // one, \"}\n \"b\": 2 /* , } */ }", "{\"a\": 1,           \n \"b\": 2           }"),
            ("{\"a\": 1, // last\n}", "{\"a\": 1         \n}"),
            ("[NaN, -Infinity, Infinity, \"NaN\"]", "[null, null, null, \"NaN\"]"),
            ("{\"a\": NaNa, \"b\": xNaN}", "{\"a\": NaNa, \"b\": xNaN}"),
            ("```json\n{}\n```\n", "       \n{}\n   \n"),
            ("{\"a\": \"open", "{\"a\": \"open"),
        ] {
            assert_eq!(String::from_utf8_lossy(&tidy(text.as_bytes()).text), expected, "{text}");
        }
        assert_eq!(tidy(b"[1, -NaN, NaN]").non_finite.as_deref(), Some("-NaN"));
    }
}
