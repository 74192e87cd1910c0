//! Checks that the product decides by the reasons of errors, and never by their messages.

use photondb_tidy::{Source, sources};

/// The module that reads the messages of RethinkDB, and `first_error`.
const MESSAGES: &str = "src/client/src/messages.rs";

/// Files with the number of their findings, and why these classify no error of ours.
const EXCEPTIONS: &[(&str, usize, &str)] = &[
    ("src/common/scram/src/exchange.rs", 2, "the messages of a login"),
    ("src/engine/cold/src/storage/bucket.rs", 1, "shortens the error of an object store"),
    ("src/engine/storage/src/store.rs", 1, "avoids repeating a line of the log"),
    ("src/engine/table/src/local/write/outcome.rs", 1, "removes the rows that a message quotes"),
    ("src/formats/archive/src/reader.rs", 1, "the errors of `flate2`, which all have one kind"),
    ("src/tools/schema/src/files/document.rs", 2, "finds the line to show beside a message"),
    ("src/photondb/src/main/plugin/examples.rs", 1, "the author of a plugin states the expected text"),
    ("src/query/exec/src/transaction/attempt.rs", 1, "finds the original of a copied error"),
    ("src/query/reql/src/outcome.rs", 1, "removes advice from a message"),
    ("src/query/script/src/lib.rs", 2, "the errors of QuickJS"),
    ("src/server/src/protocol/login.rs", 1, "the refusal of a token reaches a proxy as text"),
    ("src/sql/sql-plan/src/parser/lexer.rs", 1, "the errors of `sqlparser`"),
    ("src/sql/sql-plan/src/parser/mod.rs", 2, "the errors of `sqlparser`"),
];

/// The same for comparisons of whole errors.
const WHOLE_EXCEPTIONS: &[(&str, usize, &str)] = &[
    ("src/photondb/src/main/admin/groups.rs", 1, "avoids repeating a message"),
    ("src/protocols/redis/src/connection/login.rs", 1, "a reply of Redis's protocol, which is only text"),
    ("src/query/exec/src/plugin/loaded.rs", 1, "the released `PluginError` has no room for a reason"),
];

/// Variables, fields and methods that are the text of an error.
const TEXTS: [&str; 4] = ["message", "first_error", "detail", "hint"];
/// Variables that are an error or its text.
const ERRORS: [&str; 7] = ["error", "err", "failure", "refusal", "problem", "reason", "cause"];
/// What turns one of these into a string, or leaves it one.
const CONVERSIONS: [&str; 11] = [
    ".to_string()",
    ".as_str()",
    ".as_deref()",
    ".as_ref()",
    ".trim()",
    ".to_lowercase()",
    ".unwrap_or_default()",
    "}\")",
    "\"]",
    "()",
    "?",
];
const SEARCHES: [&str; 11] = [
    "contains",
    "starts_with",
    "ends_with",
    "strip_prefix",
    "strip_suffix",
    "split",
    "split_once",
    "rsplit_once",
    "find",
    "matches",
    "match_indices",
];

#[test]
fn no_code_matches_the_text_of_an_error() {
    check_sources(findings, EXCEPTIONS);
}

#[test]
fn no_code_compares_whole_errors() {
    check_sources(whole_comparisons, WHOLE_EXCEPTIONS);
}

fn check_sources(findings: fn(&str) -> Vec<String>, exceptions: &[(&str, usize, &str)]) {
    let mut found = Vec::new();
    for source in sources().iter().filter(|source| is_checked(source)) {
        let code: Vec<&str> = source.text.lines().take(source.lines_without_tests()).collect();
        let lines = findings(&code.join("\n"));
        let allowed =
            exceptions.iter().find(|(path, ..)| *path == source.path).map_or(0, |(_, count, _)| *count);
        if lines.len() != allowed {
            found.push(format!("{} may have {allowed}: {lines:#?}", source.path));
        }
    }
    assert!(
        found.is_empty(),
        "set a `Reason` where the error arises, and decide by it:\n{}",
        found.join("\n")
    );
}

#[test]
fn planted_matches_are_found() {
    for code in [
        r#"if error.message.contains("memory") {"#,
        r#"error.message().starts_with(CONFLICT)"#,
        r#"error.to_string().to_lowercase().ends_with("exist.")"#,
        r#"format!("{error}").contains("dropped")"#,
        "failure\n    .message\n    .strip_prefix(START)",
        "if message == TERMINATED {",
        "if TERMINATED != error.message() {",
        r#"if reason == "expired" {"#,
        "match error.message.as_str() {",
        r#"match summary["first_error"].as_str() {"#,
        r#"matches!(error.message(), "a" | "b")"#,
        "let text = error.to_string();\ntext.split_once('`')",
        "let text: &str = &error.message;\ntext.find('`')",
        r#"summary.first_error.is_some_and(|text| text.starts_with("Duplicate"))"#,
    ] {
        assert_eq!(findings(code).len(), 1, "{code}");
    }
}

#[test]
fn other_code_passes() {
    for code in [
        "error.reason == Reason::Conflict",
        "match message {",
        "if name.contains('.') { return Err(error.message) }",
        "// error.message.contains(..)",
        "let text = error.to_string();\nfn other(text: &str) {\ntext.contains('.')",
    ] {
        assert!(findings(code).is_empty(), "{code}");
    }
}

#[test]
fn planted_comparisons_of_whole_errors_are_found() {
    for (code, count) in [
        ("Err(error) if error == leader_required() => {", 1),
        ("is_lost = *error\n    != transaction_lost(),", 1),
        ("if lost() == failure.error {", 1),
        ("if first_error == other {", 1),
        ("if error == Error::Failed(text) {", 1),
        ("if result == Err(lost()) {", 1),
        ("if result.err() == Some(lost()) {", 1),
        ("if Reason::Conflict == error.reason() {", 0),
        ("if cause(&error) == fatal {", 0),
        ("if error == ParseError::TooLarge {", 0),
        ("if received != Err(RecvTimeoutError::Timeout) {", 0),
    ] {
        assert_eq!(whole_comparisons(code).len(), count, "{code}");
    }
}

/// The comparisons that include the message of an error. A variant without fields has none.
fn whole_comparisons(code: &str) -> Vec<String> {
    let lines = code.lines().filter(|line| !line.trim_start().starts_with("//"));
    let pieces: Vec<&str> = lines.flat_map(str::split_whitespace).collect();
    let is_finding = |window: &&[&str]| {
        let [left, "==" | "!=", right] = **window else { return false };
        let right = right.split([')', ',', ';']).next().unwrap_or_default();
        (is_whole_error(left) || is_whole_error(right)) && !is_plain_variant(left) && !is_plain_variant(right)
    };
    pieces.windows(3).filter(is_finding).map(|window| window.join(" ")).collect()
}

fn is_whole_error(operand: &str) -> bool {
    let name = operand.rsplit(|character: char| !character.is_alphanumeric()).next();
    matches!(name, Some("error" | "err" | "failure"))
        || operand.starts_with("Err(")
        || operand.ends_with(".err()")
}

fn is_plain_variant(operand: &str) -> bool {
    // The only field may be `()`.
    let path = operand.trim_end_matches("((");
    path.rsplit_once("::")
        .is_some_and(|(_, name)| name.starts_with(char::is_uppercase) && name.chars().all(is_in_word))
}

fn is_checked(source: &Source) -> bool {
    let path = source.path.as_str();
    let is_product = ["src/", "bindings/", "proto/"].iter().any(|folder| path.starts_with(folder));
    let is_test = path.contains("/tests/") || path.ends_with("tests.rs");
    source.has_extension("rs") && is_product && !is_test && path != MESSAGES
}

/// The lines that search or compare the text of an error.
fn findings(code: &str) -> Vec<String> {
    let lines: Vec<&str> = code.lines().map(str::trim).filter(|line| !line.starts_with("//")).collect();
    let joined = lines.join("\n").replace("\n.", ".");
    let mut found = Vec::new();
    // The variables of the current function that were assigned such a text.
    let mut aliases = Vec::new();
    for line in joined.lines() {
        let mut decides = false;
        for (before, word, after) in words(line) {
            if word == "fn" {
                aliases.clear();
            }
            let is_named = TEXTS.contains(&word) || aliases.contains(&word);
            if !is_named && !ERRORS.contains(&word) {
                continue;
            }
            let rest = without_conversions(after);
            let is_text = is_named || after.starts_with(".to_string()");
            decides |= is_searched(rest) || is_text && is_compared(before, rest, rest != after);
            if is_text {
                aliases.extend(alias(line, rest));
            }
        }
        if decides {
            found.push(line.to_owned());
        }
    }
    found
}

fn is_in_word(character: char) -> bool {
    character.is_alphanumeric() || character == '_'
}

/// Each identifier, between the parts of the line around it.
fn words(line: &str) -> impl Iterator<Item = (&str, &str, &str)> {
    let starts = line.match_indices(is_in_word).map(|(start, _)| line.split_at(start));
    starts.filter(|(before, _)| !before.ends_with(is_in_word)).map(|(before, rest)| {
        let after = rest.trim_start_matches(is_in_word);
        (before, &rest[..rest.len() - after.len()], after)
    })
}

fn without_conversions(mut code: &str) -> &str {
    while let Some(rest) = CONVERSIONS.iter().find_map(|conversion| code.strip_prefix(conversion)) {
        code = rest;
    }
    code
}

fn is_searched(rest: &str) -> bool {
    let call = rest.strip_prefix('.').and_then(|call| call.split_once('('));
    call.is_some_and(|(method, _)| SEARCHES.contains(&method))
        || rest.starts_with(" == \"")
        || rest.starts_with(" != \"")
}

/// A plain `match message` is about a message of a protocol.
fn is_compared(before: &str, rest: &str, is_converted: bool) -> bool {
    let before = before.trim_end_matches(|character| is_in_word(character) || ".&*[\"".contains(character));
    let is_operand = |operator: &&str| rest.starts_with(operator) || before.ends_with(operator);
    let is_matched = before.ends_with("match ") || before.ends_with("matches!(");
    !rest.starts_with(['.', '"']) && ([" == ", " != "].iter().any(is_operand) || is_matched && is_converted)
}

/// The variable or the parameter of a closure that receives the text before `rest`.
fn alias<'a>(line: &'a str, rest: &'a str) -> Option<&'a str> {
    let declaration = match rest {
        ";" | ".clone();" => line.strip_prefix("let ")?.trim_start_matches("mut "),
        _ => [".is_some_and(|", ".filter(|", ".map(|"].iter().find_map(|call| rest.strip_prefix(call))?,
    };
    words(declaration).next().map(|(_, name, _)| name)
}
