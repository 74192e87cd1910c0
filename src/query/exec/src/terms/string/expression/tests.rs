//! The answers and the errors of RE2.

use std::sync::Arc;

use super::*;
use crate::environment::Environment;
use crate::terms::string::matcher;

fn found(pattern: &str, subject: &str) -> Option<String> {
    let env = Environment::detached(Arc::new(photondb_base::ManualClock::default()));
    let found = matcher::find(&env, pattern, subject).unwrap();
    found.map(|found| String::from_utf8_lossy(&subject.as_bytes()[found.whole]).into_owned())
}

#[test]
fn expressions_match_as_in_re2() {
    let cases = [
        ("a(b.e)|b(c.e)", "abcdefg", Some("bcde")),
        ("(?i)a(b.e)|B(c.e)", "abcdefg", Some("bcde")),
        ("ab$", "abc", None),
        ("\\Bé", " é", Some("é")),
        ("\\Bé", "aé", None),
        ("\\Bb", "ab b", Some("b")),
        ("\\d+", "٣12", Some("12")),
        ("\\w+", "é_a1", Some("_a1")),
        ("[\\w-]+", "é a-b", Some("a-b")),
        ("[^\\d]+", "12ab", Some("ab")),
        ("[[a]+", "x[a", Some("[a")),
        ("[a&&b]+", "&&", Some("&&")),
        ("[[:alpha:]]+", "1ab2", Some("ab")),
        ("a{,2}", "a{,2}", Some("a{,2}")),
        ("a{2}", "aaa", Some("aa")),
        ("{\"a\"}", "x{\"a\"}", Some("{\"a\"}")),
        ("\\Qa.b\\E+", "a.bba.b", Some("a.bb")),
        ("a\\Q\\E+", "aa", Some("aa")),
        ("^[a-zA-Z0-9-_]+$", "a-b_c", Some("a-b_c")),
        ("[\\w-\\.]+", " a-b.c", Some("a-b.c")),
        ("[\\d-+ ]+", "a+1 2-3", Some("+1 2-3")),
        ("[\\pL-_]+", "1é-_", Some("é-_")),
        ("[a-c--0]+", "d./a", Some("./a")),
        ("(?ii)a", "A", Some("A")),
        ("(?i-i)a(?)", "Aa", Some("a")),
        ("a(?i)+b", "AaaB", Some("aaB")),
        ("a+(?i)?", "aa", Some("aa")),
        ("(a(?i))b|(?U)c+", "aBcc", Some("c")),
        ("[[:]+", "a:[", Some(":[")),
        ("\\p{Cs}|[\\x{D800}-\\x{DFFF}]|\\x{D800}|b", "ab", Some("b")),
        ("[\\x{D800}-\\x{E000}]", "\u{D7FF}\u{E000}", Some("\u{E000}")),
        ("\\pC", "\u{378}\u{200b}", Some("\u{200b}")),
        ("a{01}", "a{01}", Some("a{01}")),
        ("(?<name>a)", "a", Some("a")),
        ("^\\C\\C$", "é", Some("é")),
        ("\\B", "aéa", Some("")),
        ("\\x41\\x{e9}", "Aé", Some("Aé")),
        ("\\101", "A", Some("A")),
        ("(?P<year>\\d{4})", "in 2013", Some("2013")),
        ("[]a]+", "]a]", Some("]a]")),
        ("[a-]+", "a-a", Some("a-a")),
        ("\\p{Greek}+", "abγδ", Some("γδ")),
        ("\\p{^Greek}+", "γab", Some("ab")),
        ("x*?y", "xxy", Some("xxy")),
        ("(a{2}b{100}|c){10}", "cccccccccc", Some("cccccccccc")),
        ("", "abc", Some("")),
    ];
    for (pattern, subject, expected) in cases {
        assert_eq!(found(pattern, subject).as_deref(), expected, "{pattern}");
    }
}

#[test]
fn invalid_expressions_have_the_errors_of_re2() {
    let cases = [
        ("ab\\9", "Error in regexp `ab\\9` (portion `\\9`): invalid escape sequence: \\9"),
        ("a(b", "Error in regexp `a(b` (portion `a(b`): missing ): a(b"),
        ("ab)", "Error in regexp `ab)` (portion `ab)`): missing ): ab)"),
        ("x[ab", "Error in regexp `x[ab` (portion `[ab`): missing ]: [ab"),
        ("*a", "Error in regexp `*a` (portion `*`): no argument for repetition operator: *"),
        ("a|+", "Error in regexp `a|+` (portion `+`): no argument for repetition operator: +"),
        ("a**", "Error in regexp `a**` (portion `**`): bad repetition operator: **"),
        ("a{1001}b", "Error in regexp `a{1001}b` (portion `{1001}`): invalid repetition size: {1001}"),
        (
            "((a{10}){10}|b{5}){11}",
            "Error in regexp `((a{10}){10}|b{5}){11}` (portion `{11}`): invalid repetition size: {11}",
        ),
        ("[z-a]", "Error in regexp `[z-a]` (portion `z-a`): invalid character class range: z-a"),
        ("(?=a)", "Error in regexp `(?=a)` (portion `(?=`): invalid perl operator: (?="),
        ("(?i", "Error in regexp `(?i` (portion `(?i`): invalid perl operator: (?i"),
        ("\\xZ1a", "Error in regexp `\\xZ1a` (portion `\\xZ1`): invalid escape sequence: \\xZ1"),
        ("[[:a:]]", "Error in regexp `[[:a:]]` (portion `[:a:]`): invalid character class range: [:a:]"),
        ("a\\", "Error in regexp `a\\` (portion ``): trailing \\"),
    ];
    for (pattern, message) in cases {
        assert_eq!(rewrite(pattern).unwrap_err().message(), message);
    }
}

#[test]
fn groups_can_be_nested_as_deeply_as_in_re2() {
    let nested = |depth| format!("{}a{}", "(?:b|c?".repeat(depth), ")+".repeat(depth));
    assert_eq!(found(&nested(300), "xca").as_deref(), Some("ca"));
    assert!(matcher::is_match(&nested(1500), "a").is_err());
}

#[test]
fn only_some_patterns_have_changed_or_are_unknown_to_rethinkdb() {
    for (pattern, has_changed, addition) in [
        ("(?i)^[-a-z\\d-]+(?P<n>\\pL{2})[[:alpha:]]\\b", false, None),
        ("[a-z-_]", true, None),
        ("\\Qab\\E?", true, None),
        ("a(?i)+", true, None),
        ("(?<n>a)", true, Some("(?<n>")),
        ("\\p{Letter}", false, Some("\\p{Letter}")),
    ] {
        let expression = rewrite(pattern).unwrap();
        assert_eq!(
            (expression.has_changed, expression.addition.as_deref()),
            (has_changed, addition),
            "{pattern}"
        );
    }
}
