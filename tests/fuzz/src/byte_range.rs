//! The header `Range` of downloads.

use photondb_web::Selection;

pub(crate) fn check(bytes: &[u8]) {
    let Ok(header) = str::from_utf8(bytes) else { return };
    for size in [0, 1, 1000, u64::MAX] {
        if let Selection::Some(range) = Selection::parse(header, size) {
            assert!(range.start < range.end && range.end <= size);
            let same = format!("bytes={}-{}", range.start, range.end - 1);
            assert_eq!(Selection::parse(&same, size), Selection::Some(range));
        }
    }
}
