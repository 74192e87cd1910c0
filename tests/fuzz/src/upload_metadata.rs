//! The header `Upload-Metadata` of resumable uploads.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use photondb_web::upload_metadata;

pub(crate) fn check(bytes: &[u8]) {
    let Ok(text) = str::from_utf8(bytes) else { return };
    assert!(upload_metadata(text).all(|(key, _)| !key.is_empty() && !key.contains([' ', ','])));

    // Any name arrives as it is, and adds no key.
    let header = format!("flag,filename {}", STANDARD.encode(text));
    let expected = (!text.is_empty()).then(|| ("filename", Some(text.to_owned())));
    assert!(upload_metadata(&header).eq(expected));
}
