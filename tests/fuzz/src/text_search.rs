//! The analyzer and the query parser of text indexes. The first byte selects a language. A query and a text follow,
//! divided by the first line break.

use photondb_datum::Datum;
use photondb_table::{IndexMethod, IndexValue};
use photondb_text::{Language, TextMethod};

/// Tags that no text contains, because they are removed from it.
const TAGS: [char; 2] = ['\u{e000}', '\u{e001}'];

pub(crate) fn check(bytes: &[u8]) {
    let Some((selector, rest)) = bytes.split_first() else { return };
    let language = Language::all().get(usize::from(*selector) % (Language::all().len() + 1));
    let options = Datum::object(language.map(|language| ("language", Datum::from(language.name))));
    let method = TextMethod::new(&options).expect("known options");
    let input = String::from_utf8_lossy(rest).replace(TAGS, "");
    let (query, text) = input.split_once('\n').unwrap_or((&input, &input));
    check_entries(&method, text);

    let value = Datum::string(text);
    let Ok(is_match) = method.matches(&Datum::string(query), &value) else { return };
    let excerpt = excerpt(&method, query, &value);
    assert!(!is_match || excerpt.is_some(), "a match has no excerpt");
    if let Some(excerpt) = excerpt {
        assert!(excerpt.contains(TAGS), "nothing is marked");
        assert!(
            text.contains(excerpt.replace(TAGS, "").trim_matches('…')),
            "the excerpt is no part of the text"
        );
    }
}

/// The keys of a text must differ, and none may be the beginning of another one.
fn check_entries(method: &dyn IndexMethod, text: &str) {
    let mut values = Vec::new();
    method.entries(Datum::string(text), &mut values).expect("the built-in analyzer never fails");
    let key = |value| match value {
        IndexValue::Raw(entry) => entry.key,
        other => panic!("{other:?} is no entry of a text"),
    };
    let mut keys: Vec<_> = values.into_iter().map(key).collect();
    keys.sort();
    assert!(keys.iter().all(|key| key.len() <= photondb_table::limits::INDEX_KEY_BYTES_MAX && key[0] != 0));
    assert!(keys.windows(2).all(|pair| !pair[1].starts_with(&pair[0])), "{keys:?}");
}

fn excerpt(method: &TextMethod, query: &str, value: &Datum) -> Option<String> {
    let tags = Datum::array(TAGS.map(|tag| Datum::string(tag.to_string())));
    let style = Datum::object([("escape", Datum::Bool(false)), ("length", Datum::from(7)), ("tags", tags)]);
    let search = Datum::object([
        ("highlight", style),
        ("prefix", Datum::Bool(true)),
        ("text", Datum::string(query)),
        ("typos", Datum::Bool(true)),
    ]);
    let excerpts = method.describe(&search, 1.0, &|| Some(value.clone())).get("highlights")?;
    excerpts.as_array()?.iter().next()?.as_str().map(str::to_owned)
}
