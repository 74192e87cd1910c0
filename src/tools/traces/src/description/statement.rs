//! Describes a statement of SQL from its outline, which has neither comments nor strings nor numbers.

use super::Operation;

pub(super) fn operation(outline: &str, database: String) -> Operation {
    let text = without_settings(&without_booleans(outline.trim()));
    let words = outer_words(&text);
    let name = words.first().map(|word| word.to_ascii_uppercase());

    let before_table = match name.as_deref() {
        Some("SELECT" | "DELETE") => Some("FROM"),
        Some("INSERT") => Some("INTO"),
        Some("UPDATE") => Some("UPDATE"),
        _ => None,
    };
    let table = before_table.and_then(|keyword| word_after(&words, keyword)).map(str::to_owned);
    Operation { name, database: Some(database), table, procedure: None, text: Some(text) }
}

/// To the tokenizer they are keywords, but they are values of documents, too.
fn without_booleans(outline: &str) -> String {
    let mut text = String::with_capacity(outline.len());
    for piece in outline.split_inclusive(|character| !is_in_name(character)) {
        let word = piece.trim_end_matches(|character| !is_in_name(character));
        let is_boolean = word.eq_ignore_ascii_case("true") || word.eq_ignore_ascii_case("false");
        text.extend([if is_boolean { "?" } else { word }, &piece[word.len()..]]);
    }
    text
}

/// The value of a setting or a password can be a bare word, which the tokenizer takes for a name.
fn without_settings(outline: &str) -> String {
    let mut is_quoted = false;
    let statements = outline.split(|character: char| {
        is_quoted ^= character == '"';
        character == ';' && !is_quoted
    });
    let shortened = statements.map(|statement| match value_start(statement) {
        Some(start) if !statement[start..].trim().is_empty() => format!("{} ?", &statement[..start]),
        _ => statement.to_owned(),
    });
    shortened.collect::<Vec<_>>().join(";")
}

/// The offset from which a statement has the value of a setting or a password.
fn value_start(statement: &str) -> Option<usize> {
    let is_one_of = |word: &str, keywords: &[&str]| keywords.iter().any(|it| word.eq_ignore_ascii_case(it));
    let words: Vec<&str> = outer_words(statement).into_iter().filter(|word| !word.is_empty()).collect();
    let end_of = |word: &str| word.as_ptr().addr() - statement.as_ptr().addr() + word.len();

    // In other statements, SET assigns columns or changes their definitions.
    let object = words.iter().skip(1).find(|word| !is_one_of(word, &["OR", "REPLACE"]));
    let has_settings = is_one_of(words.first()?, &["ALTER", "CREATE"])
        && is_one_of(object?, &["ROLE", "USER", "DATABASE", "SYSTEM", "FUNCTION", "PROCEDURE"]);
    let position = words.iter().position(|word| is_one_of(word, &["SET", "PASSWORD"]))?;
    if position > 0 && !has_settings {
        return None;
    }
    if is_one_of(words[position], &["PASSWORD"]) {
        return Some(end_of(words[position]));
    }

    let mut rest = words[position + 1..].iter().skip_while(|word| is_one_of(word, &["SESSION", "LOCAL"]));
    let name = rest.next()?;
    if is_one_of(name, &["TRANSACTION", "CONSTRAINTS", "CHARACTERISTICS"]) {
        return None;
    }
    let after_name = statement[end_of(name)..].trim_start();
    match rest.next() {
        _ if after_name.starts_with('=') => Some(statement.len() - after_name.len() + 1),
        Some(word) if is_one_of(word, &["TO", "ZONE"]) => Some(end_of(word)),
        _ => Some(end_of(name)),
    }
}

fn is_in_name(character: char) -> bool {
    character.is_alphanumeric() || matches!(character, '_' | '$' | '.' | '"')
}

/// The keywords and names outside of parentheses. An empty word stands for each pair of those.
fn outer_words(text: &str) -> Vec<&str> {
    let mut words = Vec::new();
    let mut depth = 0_usize;
    let mut is_quoted = false;
    let mut start = 0;
    for (position, character) in text.char_indices().chain([(text.len(), ' ')]) {
        is_quoted ^= character == '"';
        if is_quoted || is_in_name(character) {
            continue;
        }

        if depth == 0 && start < position {
            words.push(&text[start..position]);
        }
        if depth == 0 && character == '(' && !words.is_empty() {
            words.push("");
        }
        depth = (depth + usize::from(character == '(')).saturating_sub(usize::from(character == ')'));
        start = position + character.len_utf8();
    }
    words
}

/// The name after a keyword. `None` if a subquery follows.
fn word_after<'a>(words: &[&'a str], keyword: &str) -> Option<&'a str> {
    let position = words.iter().position(|word| word.eq_ignore_ascii_case(keyword))?;
    let word = *words[position + 1..].iter().find(|word| !word.eq_ignore_ascii_case("ONLY"))?;
    (!word.is_empty()).then_some(word)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn statements_have_an_operation_and_a_target() {
        for (outline, summary) in [
            (" insert into shop.orders(id) VALUES (?)", Some("INSERT shop.orders")),
            ("UPDATE ONLY \"my (table\" SET a = ?", Some("UPDATE \"my (table\"")),
            ("SELECT extract(year FROM a), (SELECT ? FROM u) FROM t, v", Some("SELECT t")),
            ("SELECT * FROM (SELECT ?) AS alias", Some("SELECT")),
            ("DELETE FROM t", Some("DELETE t")),
            ("COMMIT", Some("COMMIT")),
            ("(a SQL statement of 20 kB)", None),
        ] {
            assert_eq!(operation(outline, String::new()).summary().as_deref(), summary, "{outline}");
        }
    }

    #[test]
    fn values_of_settings_are_removed() {
        for (outline, expected) in [
            ("SET application_name = secret", "SET application_name = ?"),
            ("set local app.user to \"sec;ret\", secret; SELECT a", "set local app.user to ?; SELECT a"),
            ("SELECT a; SET x=secret;", "SELECT a; SET x= ?;"),
            ("SET TIME ZONE secret", "SET TIME ZONE ?"),
            ("SET SESSION AUTHORIZATION secret", "SET SESSION AUTHORIZATION ?"),
            ("ALTER ROLE ann SET x TO secret", "ALTER ROLE ann SET x TO ?"),
            ("CREATE OR REPLACE FUNCTION f() SET x = secret", "CREATE OR REPLACE FUNCTION f() SET x = ?"),
            ("CREATE USER ann PASSWORD secret", "CREATE USER ann PASSWORD ?"),
            ("UPDATE t SET password = b", "UPDATE t SET password = b"),
            ("SET TRANSACTION READ ONLY", "SET TRANSACTION READ ONLY"),
            ("SET", "SET"),
        ] {
            assert_eq!(operation(outline, String::new()).text.as_deref(), Some(expected));
        }
    }

    #[test]
    fn only_booleans_are_removed_from_an_outline() {
        const WORDS: [&str; 9] =
            ["SELECT", "FROM", "TRUE", "false", "is_true", "t.true", "\"true\"", "é", "\""];
        for seed in 0..1000 {
            let mut random = fastrand::Rng::with_seed(seed);
            let mut outline = String::new();
            let mut expected = String::new();
            for _ in 0..random.usize(..12) {
                let word = WORDS[random.usize(..WORDS.len())];
                let separator = [" ", ",", "(", ")", "=", "→"][random.usize(..6)];
                outline.extend([word, separator]);
                expected.extend([if ["TRUE", "false"].contains(&word) { "?" } else { word }, separator]);
            }

            let described = operation(&outline, String::new());
            assert_eq!(described.text.as_deref(), Some(expected.trim()), "{seed}");
            assert!(described.table.is_none_or(|table| expected.contains(&table)), "{seed}");
        }
    }
}
