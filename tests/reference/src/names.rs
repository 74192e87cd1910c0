//! The names of terms, options and chapters.

use photondb_reql::{Family, TERMS, TermInfo, TermType};

/// The name of a term in the texts. It is its method, except that two terms have the method `object`.
pub(crate) fn name(info: &TermInfo) -> &'static str {
    if info.term == TermType::MakeObj { info.name } else { info.method }
}

/// Finds a term by its name in the texts.
pub(crate) fn term(wanted: &str) -> Option<&'static TermInfo> {
    TERMS.iter().find(|info| name(info) == wanted)
}

/// Leaves out the options that begin with an underscore, which only drivers use.
pub(crate) fn public(options: &'static [&'static str]) -> impl Iterator<Item = &'static str> {
    options.iter().copied().filter(|option| !option.starts_with('_'))
}

/// The name of a term's method in the Python driver.
pub(crate) fn python_name(info: &TermInfo) -> String {
    match info.term {
        TermType::And | TermType::Or | TermType::Not => format!("{}_", info.method),
        TermType::Funcall | TermType::Javascript | TermType::ImplicitVar => info.method.to_owned(),
        _ => info.name.to_ascii_lowercase(),
    }
}

/// Converts `left_bound` to `leftBound`.
pub(crate) fn camel_case(name: &str) -> String {
    let mut words = name.split('_');
    let mut camel = words.next().unwrap_or_default().to_owned();
    for word in words {
        let mut letters = word.chars();
        camel.extend(letters.next().map(|first| first.to_ascii_uppercase()));
        camel.extend(letters);
    }
    camel
}

/// Converts `leftBound` to `left_bound`.
pub(crate) fn snake_case(name: &str) -> String {
    let mut snake = String::new();
    for letter in name.chars() {
        if letter.is_ascii_uppercase() {
            snake.push('_');
        }
        snake.push(letter.to_ascii_lowercase());
    }
    snake
}

/// The part of a link after `#`.
pub(crate) fn anchor(heading: &str) -> String {
    let is_kept = |character: &char| character.is_alphanumeric() || matches!(character, '-' | '_');
    heading.to_lowercase().replace(' ', "-").chars().filter(is_kept).collect()
}

/// The stem of the files of a family, in `texts` and in `docs/reql`.
pub(crate) fn chapter_of(family: Family) -> &'static str {
    match family {
        Family::Value => "values",
        Family::Function => "functions",
        Family::Control => "control",
        Family::Comparison => "comparison",
        Family::Arithmetic => "numbers",
        Family::Database => "tables",
        Family::Index => "indexes",
        Family::Selection => "selecting",
        Family::Write => "writing",
        Family::Transformation => "sequences",
        Family::Aggregation => "aggregation",
        Family::Series => "statistics",
        Family::Join => "joins",
        Family::Document => "objects",
        Family::Array => "arrays",
        Family::String => "strings",
        Family::Time => "times",
        Family::Geography => "geometry",
    }
}
