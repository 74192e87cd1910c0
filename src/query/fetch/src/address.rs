//! URLs: parsing, redirects, and their form in requests.

use percent_encoding::{AsciiSet, CONTROLS, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};
use photondb_exec::FetchError;
use url::{Position, Url};

/// Characters that are escaped before a URL is parsed. Like a browser, `url` would remove line breaks and tabs, turn
/// backslashes into slashes, and leave the others in places where some servers reject them.
const ESCAPED_IN_URLS: &AsciiSet = &CONTROLS.add(b'\\').add(b'^').add(b'`').add(b'{').add(b'|').add(b'}');
/// Characters that are escaped in the names and values of forms: all except the unreserved ones of RFC 3986.
const ESCAPED_IN_FORMS: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');

/// The address of a request: an `http` or `https` URL without a fragment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Address(Url);

impl Address {
    /// Parses a URL. The default scheme is `http`.
    pub(crate) fn parse(text: &str) -> Result<Self, FetchError> {
        let (scheme, rest) = split_scheme(text);
        if !["http", "https"].iter().any(|known| scheme.eq_ignore_ascii_case(known)) {
            return Err(FetchError::UnsupportedProtocol);
        }
        // `url` would take the first segment of the path for the missing host.
        if rest.starts_with('/') {
            return Err(FetchError::MalformedUrl);
        }
        Self::resolve(None, &format!("{scheme}://{rest}"))
    }

    /// The address to which a redirect leads.
    pub(crate) fn join(&self, location: &str) -> Result<Self, FetchError> {
        Self::resolve(Some(&self.0), location.trim())
    }

    fn resolve(base: Option<&Url>, text: &str) -> Result<Self, FetchError> {
        let escaped = utf8_percent_encode(text, ESCAPED_IN_URLS).to_string();
        let mut url = Url::options().base_url(base).parse(&escaped).map_err(|_| FetchError::MalformedUrl)?;
        if !matches!(url.scheme(), "http" | "https") {
            return Err(FetchError::UnsupportedProtocol);
        }
        // Parsers disagree about the host of `http://a\@b/`.
        if text.contains('\\') && url[..Position::BeforeHost].contains("%5C") {
            return Err(FetchError::MalformedUrl);
        }
        url.set_fragment(None);
        Ok(Self(url))
    }

    /// Appends parameters to the query string.
    pub(crate) fn with_parameters(mut self, parameters: &[(String, String)]) -> Self {
        if !parameters.is_empty() {
            let query = self.0.query().unwrap_or_default();
            let separator = if query.is_empty() || query.ends_with(['?', '&']) { "" } else { "&" };
            self.0.set_query(Some(&format!("{query}{separator}{}", encode_form(parameters))));
        }
        self
    }

    /// The URL without user name and password.
    pub(crate) fn url(&self) -> String {
        self.origin() + self.path_and_query()
    }

    /// `http://host:port`, the prefix of the path in a request to a proxy.
    pub(crate) fn origin(&self) -> String {
        self.0.origin().ascii_serialization()
    }

    /// Whether credentials for one address may be sent to the other.
    pub(crate) fn same_origin(&self, other: &Self) -> bool {
        self.0.origin() == other.0.origin()
    }

    pub(crate) fn is_secure(&self) -> bool {
        self.0.scheme() == "https"
    }

    /// The host in lower case and in ASCII. IPv6 addresses have brackets.
    pub(crate) fn host(&self) -> &str {
        self.0.host_str().unwrap_or_default()
    }

    pub(crate) fn port(&self) -> u16 {
        self.0.port_or_known_default().unwrap_or_default()
    }

    pub(crate) fn path(&self) -> &str {
        self.0.path()
    }

    pub(crate) fn path_and_query(&self) -> &str {
        &self.0[Position::BeforePath..]
    }

    /// The user name and password in the URL.
    pub(crate) fn user(&self) -> Option<(String, String)> {
        let decode = |text| percent_decode_str(text).decode_utf8_lossy().into_owned();
        let has_user = !self.0.username().is_empty() || self.0.password().is_some();
        has_user.then(|| (decode(self.0.username()), decode(self.0.password().unwrap_or_default())))
    }
}

/// The port that is written in a URL, even if it is the default of the scheme.
pub(crate) fn given_port(text: &str) -> Option<u16> {
    // `url` only drops the default ports of schemes that it knows.
    Url::parse(&format!("unknown://{}", split_scheme(text).1)).ok()?.port()
}

/// Splits a URL into its scheme, which is `http` if it has none, and the text after `://`.
fn split_scheme(text: &str) -> (&str, &str) {
    let is_scheme = |text: &str| {
        text.starts_with(|c: char| c.is_ascii_alphabetic())
            && text.chars().all(|c| c.is_ascii_alphanumeric() || matches!(c, '+' | '-' | '.'))
    };
    let text = text.trim();
    text.split_once("://").filter(|(scheme, _)| is_scheme(scheme)).unwrap_or(("http", text))
}

/// Encodes names and values for a query string or a form.
pub(crate) fn encode_form(fields: &[(String, String)]) -> String {
    let encode = |text| utf8_percent_encode(text, ESCAPED_IN_FORMS);
    let pairs = fields.iter().map(|(name, value)| format!("{}={}", encode(name), encode(value)));
    pairs.collect::<Vec<_>>().join("&")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn url(text: &str) -> Result<String, FetchError> {
        Address::parse(text).map(|address| address.url())
    }

    #[test]
    fn common_spellings_of_urls_are_accepted() {
        for (text, read) in [
            ("example.org", "http://example.org/"),
            ("Example.org:81?a=b", "http://example.org:81/?a=b"),
            ("HTTPS://example.org/a b#c", "https://example.org/a%20b"),
            ("http://[::1]:8080/x", "http://[::1]:8080/x"),
            ("http://u:p%40@h/\u{e4}%41", "http://h/%C3%A4%41"),
            ("http://\u{e4}.example:80/a/../b", "http://xn--4ca.example/b"),
            ("h/a\\b\r\nc?{d|e}\t`", "http://h/a%5Cb%0D%0Ac?%7Bd%7Ce%7D%09%60"),
            ("h/login?next=http://other/", "http://h/login?next=http://other/"),
        ] {
            assert_eq!(url(text).as_deref(), Ok(read), "{text}");
        }
        let user = Address::parse("http://u:p%40@h/").map(|address| address.user());
        assert_eq!(user, Ok(Some(("u".to_owned(), "p@".to_owned()))));
    }

    #[test]
    fn invalid_urls_are_errors() {
        for text in ["", "http://", "http:///a", "h:port/", "h:+1/", "h:70000", "a b/", "a\nb/", "a\\@b/"] {
            assert_eq!(url(text), Err(FetchError::MalformedUrl), "{text}");
        }
        assert_eq!(url("ftp://a/"), Err(FetchError::UnsupportedProtocol));
        assert_eq!(url("file:///etc/passwd"), Err(FetchError::UnsupportedProtocol));
    }

    #[test]
    fn parameters_are_appended() {
        let fields = [("a b".to_owned(), "1&2".to_owned()), ("nil".to_owned(), String::new())];
        for (text, expected) in [
            ("h", "http://h/?a%20b=1%262&nil="),
            ("h/p?x=1#f", "http://h/p?x=1&a%20b=1%262&nil="),
            ("h/p?", "http://h/p?a%20b=1%262&nil="),
        ] {
            let address = Address::parse(text).map(|address| address.with_parameters(&fields).url());
            assert_eq!(address.as_deref(), Ok(expected));
        }
    }

    #[test]
    fn redirects_are_relative_to_the_current_url() {
        let base = Address::parse("http://h:1/a/b/c?q=1").unwrap_or_else(|error| panic!("{error}"));
        for (location, expected) in [
            ("https://o/x", "https://o/x"),
            ("//o/x", "http://o/x"),
            ("/x?y", "http://h:1/x?y"),
            ("x", "http://h:1/a/b/x"),
            ("../x", "http://h:1/a/x"),
            ("../../../x/./y/..", "http://h:1/x/"),
            ("?r=2", "http://h:1/a/b/c?r=2"),
            ("", "http://h:1/a/b/c?q=1"),
            ("x#f", "http://h:1/a/b/x"),
        ] {
            assert_eq!(
                base.join(location).map(|address| address.url()).as_deref(),
                Ok(expected),
                "{location}"
            );
        }
        assert_eq!(base.join("ftp://o/x"), Err(FetchError::UnsupportedProtocol));
        assert_eq!(base.join("javascript:alert(1)"), Err(FetchError::UnsupportedProtocol));
    }
}
