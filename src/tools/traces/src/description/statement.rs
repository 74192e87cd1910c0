//! Describes a statement of SQL from its outline, which has neither comments nor strings nor numbers.

use super::Operation;

pub(super) fn operation(outline: &str, database: String) -> Operation {
    let text = without_booleans(outline.trim());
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
