//! The headers that keep a user's file from acting as a page of this server.

use std::fmt::Write as _;

use axum::http::HeaderValue;

/// The types that browsers only show or play. All others are saved.
const INLINE_TYPES: [&str; 19] = [
    "image/apng",
    "image/avif",
    "image/bmp",
    "image/gif",
    "image/jpeg",
    "image/png",
    "image/webp",
    "audio/aac",
    "audio/flac",
    "audio/mp4",
    "audio/mpeg",
    "audio/ogg",
    "audio/wav",
    "audio/webm",
    "video/mp4",
    "video/ogg",
    "video/quicktime",
    "video/webm",
    "text/plain",
];

/// Applies if a browser opens a file nevertheless.
pub(super) const POLICY: HeaderValue = HeaderValue::from_static(
    "default-src 'none'; img-src 'self'; media-src 'self'; style-src 'unsafe-inline'; sandbox",
);

/// Whether the client has asked to save a file.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Purpose {
    Show,
    Save,
}

/// The `Content-Type`. Scripts and styles are loaded whatever their disposition is, so they lose their types.
pub(super) fn content_type(media_type: &str) -> HeaderValue {
    let is_code =
        media_type.ends_with("script") || media_type.contains("javascript") || media_type == "text/css";
    match HeaderValue::from_str(media_type) {
        _ if media_type == "text/plain" => HeaderValue::from_static("text/plain; charset=utf-8"),
        Ok(value) if !is_code => value,
        _ => HeaderValue::from_static("application/octet-stream"),
    }
}

/// The `Content-Disposition`, with a plain name for old clients and the true one as RFC 8187 encodes it.
pub(super) fn disposition(name: &str, media_type: &str, purpose: Purpose) -> HeaderValue {
    let kind =
        if purpose == Purpose::Show && INLINE_TYPES.contains(&media_type) { "inline" } else { "attachment" };
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-._~".contains(&byte);
    let plain: String = name
        .chars()
        .map(|it| if it == ' ' || u8::try_from(it).is_ok_and(is_plain) { it } else { '_' })
        .collect();

    let mut value = format!("{kind}; filename=\"{plain}\"; filename*=UTF-8''");
    for byte in name.bytes() {
        if is_plain(byte) {
            value.push(byte.into());
        } else {
            _ = write!(value, "%{byte:02X}");
        }
    }
    HeaderValue::try_from(value).unwrap_or(HeaderValue::from_static("attachment"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_stay_text_and_only_media_is_inline() {
        assert_eq!(
            disposition("../a\"; é.png", "image/png", Purpose::Show),
            "inline; filename=\".._a__ _.png\"; filename*=UTF-8''..%2Fa%22%3B%20%C3%A9.png"
        );
        for media_type in
            ["text/html", "image/svg+xml", "application/pdf", "video/x+xml", "application/xhtml+xml"]
        {
            assert!(disposition("a", media_type, Purpose::Show).as_bytes().starts_with(b"attachment;"));
        }
        for media_type in ["text/javascript", "text/javascript1.5", "application/x-ecmascript", "text/css"] {
            assert_eq!(content_type(media_type), "application/octet-stream");
        }
    }
}
