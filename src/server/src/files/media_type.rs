//! The media type that a file gets.

use photondb_datum::Text;
use photondb_table::files::is_media_type;

use super::{FileError, Result};

pub(super) const UNKNOWN: &str = "application/octet-stream";
/// What curl sends unless it is told otherwise.
const FORM: &str = "application/x-www-form-urlencoded";

/// The type that the client has announced, or else that of the name's extension.
pub(super) fn announced(name: &str, header: Option<&str>) -> Result<String> {
    let given =
        header.and_then(|header| header.split(';').next()).unwrap_or_default().trim().to_ascii_lowercase();
    if ["", UNKNOWN, FORM].contains(&given.as_str()) {
        return Ok(mime_guess::from_path(name).first_raw().unwrap_or(UNKNOWN).to_ascii_lowercase());
    }
    if given == "multipart/form-data" {
        return Err(FileError::Invalid("Send the file itself as the body, and not a form.".to_owned()));
    }
    if !is_media_type(&given) {
        return Err(FileError::Invalid("Expected a media type such as image/png.".to_owned()));
    }
    Ok(given)
}

/// Whether a file of an unknown type may yet turn out to have one of these, which are as a column lists them.
pub(super) fn may_reveal(types: &[Text]) -> bool {
    types.iter().any(|name| *name == *"image/*" || has_signature(name))
}

fn has_signature(name: &str) -> bool {
    (name.starts_with("image/") || name == "application/pdf") && infer::is_mime_supported(name)
}

/// Corrects the type of an image or a PDF by its first bytes. A photo often has the wrong extension.
pub(super) fn confirmed<'a>(announced: &'a str, head: &[u8]) -> &'a str {
    if announced != UNKNOWN && (!has_signature(announced) || infer::is_mime(head, announced)) {
        return announced;
    }
    infer::get(head).map(|found| found.mime_type()).filter(|found| has_signature(found)).unwrap_or(UNKNOWN)
}

/// The media type of a thumbnail's bytes.
pub fn type_of_thumbnail(bytes: &[u8]) -> &'static str {
    confirmed(UNKNOWN, bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_type_comes_from_the_header_the_name_or_the_bytes() {
        let (jpeg, page) = (&b"\xff\xd8\xff\xe0\0\x10JFIF\0"[..], &b"<html><script>"[..]);
        for (name, header, head, expected) in [
            ("a.txt", Some("Text/CSV; charset=utf-8"), page, "text/csv"),
            ("A.PDF", Some(FORM), b"%PDF-1.7", "application/pdf"),
            ("photo.png", None, jpeg, "image/jpeg"),
            ("photo", None, jpeg, "image/jpeg"),
            ("photo.png", Some("image/png"), page, UNKNOWN),
            ("drawing.svg", None, b"<?xml version=\"1.0\"?><svg/>", "image/svg+xml"),
            ("empty", None, b"", UNKNOWN),
        ] {
            assert_eq!(confirmed(&announced(name, header).unwrap(), head), expected, "{name}");
        }
        for header in ["png", "image/png\r\nx: y", "a/b/c", "multipart/form-data; boundary=x"] {
            assert!(announced("a", Some(header)).is_err(), "{header}");
        }
    }
}
