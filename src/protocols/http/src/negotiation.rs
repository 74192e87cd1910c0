//! Content negotiation: chooses the format of a response by `Accept` as defined in RFC 9110.

use axum::http::HeaderMap;
use axum::http::header::ACCEPT;

/// Returns the offered media type that the client prefers. The first one is the default, also if
/// the client accepts none of them.
pub(crate) fn preferred(headers: &HeaderMap, offers: &[&'static str]) -> &'static str {
    let lines = headers.get_all(ACCEPT).iter().filter_map(|line| line.to_str().ok());
    let ranges: Vec<Range<'_>> = lines.flat_map(|line| split(line, ',')).filter_map(Range::parse).collect();
    let default = offers.first().copied().unwrap_or_default();
    let mut best: Option<(Preference, &'static str)> = None;
    for offer in offers {
        // The most specific range decides, not the one with the highest weight.
        let matching = ranges.iter().enumerate().filter_map(|(place, range)| range.preference(offer, place));
        let preference = matching.max_by_key(|found| found.precision).filter(|found| found.weight > 0);
        if let Some(preference) = preference
            && best.is_none_or(|(best, _)| preference.order() > best.order())
        {
            best = Some((preference, offer));
        }
    }
    best.map_or(default, |(_, offer)| offer)
}

/// An element of `Accept`: a media type or a pattern, and its weight in thousandths.
struct Range<'a> {
    kind: &'a str,
    subtype: &'a str,
    weight: u16,
}

/// The client's preference for a media type.
#[derive(Clone, Copy)]
struct Preference {
    weight: u16,
    precision: u8,
    /// Position of the range in the header.
    place: usize,
}

impl Preference {
    /// A key that is larger for types with a higher preference. Of equal weights, a specific type
    /// precedes a pattern, and then the first one in the header wins.
    fn order(self) -> (u16, u8, usize) {
        (self.weight, self.precision, usize::MAX - self.place)
    }
}

impl<'a> Range<'a> {
    fn parse(text: &'a str) -> Option<Self> {
        let mut parts = split(text, ';').map(str::trim);
        let (kind, subtype) = parts.next()?.split_once('/')?;
        let weight = parts.find_map(|parameter| {
            let (name, value) = parameter.split_once('=')?;
            name.trim().eq_ignore_ascii_case("q").then_some(value.trim())
        });
        let weight = weight.map_or(Some(1.0), |weight| weight.parse::<f32>().ok())?;
        Some(Self { kind, subtype, weight: (weight.clamp(0.0, 1.0) * 1000.0) as u16 })
    }

    fn preference(&self, media_type: &str, place: usize) -> Option<Preference> {
        let (kind, subtype) = media_type.split_once('/')?;
        let precision = match (self.kind, self.subtype) {
            ("*", "*") => 0,
            (known, "*") if known.eq_ignore_ascii_case(kind) => 1,
            (known, exact) if known.eq_ignore_ascii_case(kind) && exact.eq_ignore_ascii_case(subtype) => 2,
            _ => return None,
        };
        Some(Preference { weight: self.weight, precision, place })
    }
}

/// Splits a header at separators that are not within quotes.
fn split(text: &str, separator: char) -> impl Iterator<Item = &str> {
    let mut is_quoted = false;
    text.split(move |character| {
        is_quoted ^= character == '"';
        character == separator && !is_quoted
    })
}

#[cfg(test)]
mod tests {
    use axum::http::HeaderValue;

    use super::*;

    #[test]
    fn preferred_type_is_chosen() {
        let (json, pack, lines) = ("application/json", "application/msgpack", "application/x-ndjson");
        for (accept, expected) in [
            ("", json),
            ("*/*", json),
            ("application/*", json),
            ("application/msgpack", pack),
            ("Application/MsgPack", pack),
            ("application/json, application/msgpack;q=0.1", json),
            ("application/msgpack;q=0.2, application/x-ndjson;q=0.3", lines),
            ("application/msgpack, application/json", pack),
            ("application/json, text/plain, */*", json),
            ("application/msgpack, */*", pack),
            ("application/msgpack;q=0, */*", json),
            ("application/json;q=0.5, */*;q=0.8", pack),
            ("application/msgpack;profile=\"a,b;q=0\";q=0.9, application/json;q=0.8", pack),
            ("text/html", json),
            ("application/json;q=0", json),
            ("application/msgpack;q=much", json),
        ] {
            let mut headers = HeaderMap::new();
            if !accept.is_empty() {
                headers.insert(ACCEPT, HeaderValue::from_static(accept));
            }
            assert_eq!(preferred(&headers, &[json, pack, lines]), expected, "{accept}");
        }
    }

    #[test]
    fn repeated_headers_are_combined() {
        let mut headers = HeaderMap::new();
        headers.append(ACCEPT, HeaderValue::from_static("text/html;q=0.5"));
        headers.append(ACCEPT, HeaderValue::from_static("text/plain"));
        assert_eq!(preferred(&headers, &["text/html", "text/plain"]), "text/plain");
    }
}
