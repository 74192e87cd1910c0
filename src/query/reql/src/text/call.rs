//! Finding the term for a method name, and the options among its arguments.

use std::collections::HashMap;
use std::sync::LazyLock;

use photondb_datum::Text;

use crate::print::{camel_case, is_bare};
use crate::text::span::{Span, TextError};
use crate::text::suggestion::did_you_mean;
use crate::{TERMS, TermInfo, TermType};

/// The method name of a term, such as `getAll`. `None` for literals, functions and variables, which
/// have their own notation.
pub fn method_name(term: TermType) -> Option<&'static str> {
    match term {
        TermType::Datum
        | TermType::MakeArray
        | TermType::MakeObj
        | TermType::Var
        | TermType::Func
        | TermType::BetweenDeprecated => None,
        _ => Some(term.info().method),
    }
}

/// All terms that have a method name.
pub fn methods() -> impl Iterator<Item = &'static TermInfo> {
    TERMS.iter().filter(|info| method_name(info.term).is_some())
}

/// The terms by their names: those of their methods, and `PROTOCOL_NAME`, written as `protocol_name` or `protocolName`.
static NAMES: LazyLock<HashMap<String, TermType>> = LazyLock::new(|| {
    let mut names = HashMap::new();
    for info in methods() {
        let snake = info.name.to_ascii_lowercase();
        for name in [info.method.to_owned(), camel_case(&snake), snake] {
            names.entry(name).or_insert(info.term);
        }
    }
    // The only method of the JavaScript driver with a second name.
    names.insert("toJSON".to_owned(), TermType::ToJsonString);
    names
});

/// The term for a method name in the spelling of JavaScript or Python.
pub(super) fn term_of(name: &str, span: Span) -> Result<TermType, TextError> {
    if let Some(term) = NAMES.get(name) {
        return Ok(*term);
    }
    Err(TextError::new(
        match name {
            "run" => "Omit `run`: the query runs when it is sent.".to_owned(),
            "then" | "catch" | "toArray" | "next" | "each" | "toString" => {
                format!("`{name}` is a method of the driver; the query ends before it.")
            }
            _ => {
                let names = methods().map(|info| info.method).chain(["expr", "toJSON"]);
                format!("There is no term `{name}`.{}", did_you_mean(name, names))
            }
        },
        span,
    ))
}

/// Whether a term may be written without parentheses: `r.row`, `r.minval`, `r.monday`.
pub(super) fn is_property(term: TermType) -> bool {
    is_bare(term)
}

/// Whether the last of `count` arguments, which is an object, contains the options of a term. This
/// is the case if there are enough arguments without it.
pub(super) fn has_options(term: TermType, count: usize) -> bool {
    let info = term.info();
    info.optargs.iter().any(|name| is_public(name)) && count > info.arity.min()
}

/// The server's name of an option, given in either spelling.
pub(super) fn option_of(term: TermType, name: &str, span: Span) -> Result<Text, TextError> {
    let options = || term.info().optargs.iter().copied().filter(|option| is_public(option));
    if let Some(option) = options().find(|option| *option == name || camel_case(option) == name) {
        return Ok(Text::from_static(option));
    }
    let names: Vec<String> = option_names(term).collect();
    let method = term.info().method;
    let near = did_you_mean(name, names.iter().map(String::as_str));
    let message = format!("`{method}` has no option `{name}`.{near} Its options are: {}.", names.join(", "));
    Err(TextError::new(message, span))
}

fn is_public(option: &str) -> bool {
    !option.starts_with('_')
}

/// Returns the names of a term's options, as the JavaScript driver spells them.
pub fn option_names(term: TermType) -> impl Iterator<Item = String> {
    term.info().optargs.iter().copied().filter(|option| is_public(option)).map(camel_case)
}

/// Whether the drivers turn an argument of the term that contains `r.row` into a function.
pub(super) fn wraps_row(term: TermType) -> bool {
    use TermType as T;
    matches!(
        term,
        T::Map
            | T::Filter
            | T::ConcatMap
            | T::OrderBy
            | T::Asc
            | T::Desc
            | T::Group
            | T::Count
            | T::Sum
            | T::Avg
            | T::Min
            | T::Max
            | T::Percentile
            | T::Correlation
            | T::Resample
            | T::MovingAverage
            | T::Rate
            | T::Fft
            | T::Contains
            | T::OffsetsOf
            | T::Update
            | T::Replace
            | T::Merge
            | T::ForEach
            | T::EqJoin
            | T::IndexCreate
            | T::Funcall
    )
}
