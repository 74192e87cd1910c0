//! The header `Range`.

use std::ops::Range;

/// The bytes that a request asks for.
#[derive(Debug, PartialEq, Eq)]
pub enum Selection {
    /// The whole content.
    All,
    /// At least one byte of it.
    Some(Range<u64>),
    /// None that it has.
    BeyondEnd,
}

impl Selection {
    /// Reads the header for a content of some size. RFC 9110 lets a server ignore one that is malformed, or has several ranges.
    pub fn parse(header: &str, size: u64) -> Self {
        if size == 0 {
            return Self::All;
        }

        let bounds = header.strip_prefix("bytes=").and_then(|bounds| bounds.split_once('-'));
        let range = bounds.and_then(|bounds| match bounds {
            ("", count) => Some(size.saturating_sub(count.parse().ok()?)..size),
            (first, "") => Some(first.parse().ok()?..size),
            (first, last) => {
                let (first, last): (u64, u64) = (first.parse().ok()?, last.parse().ok()?);
                (first <= last).then(|| first..last.saturating_add(1).min(size))
            }
        });
        match range {
            None => Self::All,
            Some(range) if range.is_empty() => Self::BeyondEnd,
            Some(range) => Self::Some(range),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ranges_follow_rfc_9110() {
        for (header, expected) in [
            ("bytes=0-0", Selection::Some(0..1)),
            ("bytes=4-", Selection::Some(4..10)),
            ("bytes=4-18446744073709551615", Selection::Some(4..10)),
            ("bytes=-3", Selection::Some(7..10)),
            ("bytes=-30", Selection::Some(0..10)),
            ("bytes=-0", Selection::BeyondEnd),
            ("bytes=10-", Selection::BeyondEnd),
            ("bytes=12-14", Selection::BeyondEnd),
            ("bytes=5-4", Selection::All),
            ("bytes=0-1,4-5", Selection::All),
            ("bytes=-", Selection::All),
            ("lines=1-2", Selection::All),
        ] {
            assert_eq!(Selection::parse(header, 10), expected, "{header}");
        }
    }
}
