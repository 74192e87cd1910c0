//! Templates of mails, imported password hashes, Firebase's hash parameters, and `Accept-Language`.

use std::net::Ipv4Addr;

use photondb_accounts::{Client, FirebaseHashConfig, ForeignHash, Template};

pub(crate) fn check(bytes: &[u8]) {
    let text = String::from_utf8_lossy(bytes);
    drop(ForeignHash::parse(&text));
    drop(FirebaseHashConfig::parse(&text));
    drop(Client::new(Ipv4Addr::LOCALHOST.into(), None).accepting(&text));

    // No value adds a line, or is read as a template.
    let variables = ["code", "link", "message"];
    let secret = "x".repeat(text.len() + 1);
    let values = [("message", &*text), ("code", secret.as_str())];
    if let Ok(template) = Template::parse(&text, &variables) {
        assert!(template.render(&values).matches('\n').count() <= text.matches('\n').count());
    }
    let quoted = Template::parse("{{message}}", &variables).expect("a template").render(&values);
    assert!(!quoted.contains(&secret) && !quoted.contains(char::is_control));
}
