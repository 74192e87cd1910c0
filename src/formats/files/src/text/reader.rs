//! Converting text to UTF-8 in parts.

use std::io::{self, Read};

use encoding_rs::{Decoder, DecoderResult};

use super::encoding::{Encoding, EncodingError};

/// Number of bytes read at once.
const READ_BYTES: usize = 64 * 1024;

/// Converts text to UTF-8 in parts. Removes the byte order mark.
pub struct Transcoder {
    encoding: Encoding,
    decoder: Decoder,
    lines: u64,
}

impl Transcoder {
    /// Converts from this encoding.
    pub fn new(encoding: Encoding) -> Self {
        Self { encoding, decoder: encoding.0.new_decoder_with_bom_removal(), lines: 0 }
    }

    /// Converts the next part and appends it to `out`.
    pub fn push(&mut self, mut part: &[u8], is_last: bool, out: &mut Vec<u8>) -> Result<(), EncodingError> {
        loop {
            let start = out.len();
            let room = self.decoder.max_utf8_buffer_length_without_replacement(part.len());
            out.resize(start + room.unwrap_or(READ_BYTES), 0);
            let space = out.get_mut(start..).unwrap_or_default();
            let (result, read, written) =
                self.decoder.decode_to_utf8_without_replacement(part, space, is_last);
            out.truncate(start + written);
            let new = out.get(start..).unwrap_or_default();
            self.lines += memchr::memchr_iter(b'\n', new).count() as u64;
            part = part.get(read..).unwrap_or_default();
            match result {
                DecoderResult::InputEmpty => return Ok(()),
                DecoderResult::OutputFull => {}
                DecoderResult::Malformed(..) => {
                    return Err(EncodingError::Invalid { encoding: self.encoding, line: self.lines + 1 });
                }
            }
        }
    }
}

/// Reads a text as UTF-8. For invalid text, the error contains an [`EncodingError`].
pub struct TextReader<R> {
    source: R,
    transcoder: Transcoder,
    input: Vec<u8>,
    text: Vec<u8>,
    /// The start of the text that the caller has not read yet.
    start: usize,
    at_end: bool,
    /// The error that follows the unread text.
    error: Option<EncodingError>,
}

impl<R: Read> TextReader<R> {
    /// Reads a source in an encoding.
    pub fn new(source: R, encoding: Encoding) -> Self {
        let transcoder = Transcoder::new(encoding);
        Self {
            source,
            transcoder,
            input: vec![0; READ_BYTES],
            text: Vec::new(),
            start: 0,
            at_end: false,
            error: None,
        }
    }
}

impl<R: Read> Read for TextReader<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.start == self.text.len() && !self.at_end {
            if let Some(error) = self.error {
                return Err(io::Error::new(io::ErrorKind::InvalidData, error));
            }
            self.text.clear();
            self.start = 0;
            let count = self.source.read(&mut self.input)?;
            let part = self.input.get(..count).unwrap_or_default();
            self.error = self.transcoder.push(part, count == 0, &mut self.text).err();
            self.at_end = count == 0 && self.error.is_none();
        }
        let mut unread = self.text.get(self.start..).unwrap_or_default();
        let count = unread.read(buffer)?;
        self.start += count;
        Ok(count)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::error::FileError;

    #[test]
    fn texts_are_converted_to_utf_8() {
        let text = "\u{feff}id,名前\n1,Zoë\n";
        let wide: Vec<u8> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
        for (bytes, encoding) in [(text.as_bytes().to_vec(), "utf-8"), (wide, "utf-16le")] {
            let encoding: Encoding = encoding.parse().expect("known");
            assert_eq!(io::read_to_string(TextReader::new(&*bytes, encoding)).expect("reads"), &text[3..]);
            // The result is the same if the text is divided into single bytes.
            let (mut transcoder, mut out) = (Transcoder::new(encoding), Vec::new());
            bytes.chunks(1).for_each(|part| transcoder.push(part, false, &mut out).expect("is text"));
            transcoder.push(&[], true, &mut out).expect("is text");
            assert_eq!(out, &text.as_bytes()[3..]);
        }
    }

    #[test]
    fn invalid_bytes_are_errors_with_a_line() {
        let error = io::read_to_string(TextReader::new(b"a\nb\n\xff".as_slice(), Encoding::UTF_8));
        let error = FileError::reading("a.csv", error.expect_err("no UTF-8"));
        assert!(error.to_string().starts_with("a.csv: line 3: the text is not UTF-8"), "{error}");
    }
}
