//! The keys of SQL's indexes: how they are written, how a value is looked up, and how a stored function reveals them.
//!
//! A key cannot contain null. So an index that has to list the rows with nulls *wraps* a part: null becomes `[true]`, and any
//! other value `[false, value]`, which sorts before it.

use photondb_datum::{Datum, Text};
use photondb_reql::{Ast, TermId, TermType as T};

/// The body of the function of an index that stays empty.
pub const NO_ENTRY: &str = "r.expr(null)";

/// The ReQL text that computes [`wrap`] of a term.
pub fn wrapped(value: &str) -> String {
    format!("r.branch({value}.default(null).eq(null), [true], [false, {value}])")
}

/// A wrapped part of a key or a bound.
pub fn wrap(value: Datum) -> Datum {
    match value {
        Datum::MinVal | Datum::MaxVal => value,
        Datum::Null => Datum::array([Datum::Bool(true)]),
        _ => Datum::array([Datum::Bool(false), value]),
    }
}

/// The inverse of [`wrap`].
pub(super) fn unwrap(part: &Datum) -> Datum {
    part.as_array().and_then(|part| part.get(1)).unwrap_or(Datum::Null)
}

/// What the function of an index returns, apart from the condition of a partial one.
pub(super) struct KeyForm {
    /// Several form an array. There are none if the index stays empty.
    pub(super) parts: Vec<KeyPart>,
}

pub(super) struct KeyPart {
    /// `None` for an expression.
    pub(super) field: Option<Text>,
    pub(super) is_wrapped: bool,
}

impl KeyForm {
    pub(super) fn of(function: &Ast) -> Option<Self> {
        let is_null = |id: TermId| function.constant(id).is_some_and(Datum::is_null);
        let body = *function.args(function.root()).get(1)?;
        if is_null(body) {
            return Some(Self { parts: Vec::new() });
        }

        let key = match (function.term_type(body), function.args(body)) {
            (T::Branch, [_, key, otherwise]) if is_null(*otherwise) => *key,
            _ => body,
        };
        let parts = match function.args(key) {
            parts @ [_, _, ..] if function.term_type(key) == T::MakeArray => parts,
            _ => std::slice::from_ref(&key),
        };
        let part = |id: &TermId| {
            let inner = wrapped_term(function, *id);
            KeyPart { field: field(function, inner.unwrap_or(*id)), is_wrapped: inner.is_some() }
        };
        Some(Self { parts: parts.iter().map(part).collect() })
    }

    /// The [places](super::shape::Shape::places) of the wrapped parts in a key.
    pub(super) fn wrapped_places(&self) -> Datum {
        let place = |part: &KeyPart| if part.is_wrapped { "wrapped".into() } else { Datum::Null };
        match &self.parts[..] {
            parts if parts.iter().all(|part| !part.is_wrapped) => Datum::Null,
            [only] => place(only),
            parts => Datum::array([Datum::Bool(false)].into_iter().chain(parts.iter().map(place))),
        }
    }
}

/// The term that was given to [`wrapped`].
fn wrapped_term(function: &Ast, id: TermId) -> Option<TermId> {
    let (T::Branch, &[test, null, other]) = (function.term_type(id), function.args(id)) else { return None };
    let (T::MakeArray, &[flag, value]) = (function.term_type(other), function.args(other)) else {
        return None;
    };
    let is_true = |id: TermId| function.constant(id) == Some(&Datum::Bool(true));
    let is_wrapped_null = function.constant(null) == Some(&wrap(Datum::Null))
        || function.term_type(null) == T::MakeArray
            && matches!(function.args(null), [only] if is_true(*only));
    let is_wrapper = function.term_type(test) == T::Eq
        && is_wrapped_null
        && function.constant(flag) == Some(&Datum::Bool(false));
    is_wrapper.then_some(value)
}

/// The field of the document that a term reads.
fn field(function: &Ast, id: TermId) -> Option<Text> {
    let (T::GetField | T::Bracket, &[row, name]) = (function.term_type(id), function.args(id)) else {
        return None;
    };
    if function.term_type(row) != T::Var {
        return None;
    }
    function.constant(name)?.as_text().cloned()
}
