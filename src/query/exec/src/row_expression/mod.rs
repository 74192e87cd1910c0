//! Functions that are applied directly to the bytes of stored rows.
//!
//! A function that is called for many rows is compiled once into a [`RowExpression`]. Evaluating
//! this creates no values and changes no reference counts. It only supports the most frequent terms
//! and values in filters, mappings and aggregations. In all other cases it reports that it has no
//! result, and the evaluator processes the row. Results are always the same as those of the
//! evaluator, and errors always come from the evaluator.

mod answer;
mod compile;
mod elements;
mod matching;
mod members;
mod strings;
#[cfg(test)]
mod tests;

use std::sync::OnceLock;
use std::sync::atomic::{AtomicU32, Ordering};

use photondb_datum::pseudo::TimeParts;
use photondb_datum::{Datum, DatumRef, FieldLookup, Text};

use crate::path::Path;
use crate::terms::string::Alternatives;

pub(crate) use answer::{INTEGER_MAX, field, number_field, plain_object, truth};
pub(crate) use compile::{compile, compile_pattern, reads, reads_any};
pub(crate) use matching::RowPattern;
pub(crate) use members::Members;

use elements::Elements;

/// Number of calls before a function is compiled, because compiling costs about as much.
const CALLS_BEFORE_COMPILING: u32 = 4;

/// The result of a function for some rows, if it is available.
pub(crate) type Answer<'a> = Result<DatumRef<'a>, Fallback>;

/// Why a result is not available.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fallback {
    /// The evaluator would raise an error for something missing, which `default` handles.
    Absent,
    /// The result has to be computed by the evaluator.
    Unsure,
}

/// A compiled expression.
pub(crate) enum RowExpression {
    Constant(Datum),
    /// One of the arguments of the function.
    Parameter(usize),
    Field(Box<Self>, FieldLookup),
    Item(Box<Self>, i64),
    Comparison(Comparison, Vec<Self>),
    Arithmetic(Arithmetic, Vec<Self>),
    Rounded(fn(f64) -> f64, Box<Self>),
    /// The seconds of a time.
    EpochTime(Box<Self>),
    /// A part of the date of a time.
    DatePart(fn(&TimeParts) -> f64, Box<Self>),
    /// A value that needs no [conversion](crate::typed::Conversion) unless it is a string.
    NoString(Box<Self>),
    Not(Box<Self>),
    And(Vec<Self>),
    Or(Vec<Self>),
    Default(Box<Self>, Box<Self>),
    /// Conditions, each followed by a value, and the value if none is true.
    Branch(Vec<Self>),
    HasFields(Box<Self>, Path),
    /// Whether a text matches any of some regular expressions. The value of a match has to be built by the evaluator.
    Match(Box<Self>, Box<Alternatives>),
    /// The same for an expression that depends on the row.
    MatchComputed(Box<Self>, Box<Self>),
    /// A text in upper or lower case. It can only be matched or compared.
    Case(fn(&mut str), Box<Self>),
    /// Whether two texts are equal, which may have to be built.
    SameText(Box<Self>, Box<Self>),
    /// Whether a value is true, as a boolean.
    Truth(Box<Self>),
    /// Whether an element of an array satisfies a predicate.
    Any(Box<Elements>),
    /// How many elements of an array satisfy a predicate.
    CountOf(Box<Elements>),
    Count(Box<Self>),
    IsEmpty(Box<Self>),
    Contains(Box<Self>, Vec<Self>),
    /// Whether a value is in a constant array.
    Member(Members, Box<Self>),
    /// The following expressions have to build their value.
    Object(Vec<(Text, Self)>),
    Array(Vec<Self>),
    /// The midnight before a time.
    Date(Box<Self>),
    Pluck(Box<Self>, Path),
    Without(Box<Self>, Path),
    /// Replaces fields of the value by those of the object.
    Merge(Box<Self>, Vec<(Text, Self)>),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Comparison {
    Equal,
    NotEqual,
    Less,
    LessOrEqual,
    Greater,
    GreaterOrEqual,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Arithmetic {
    Add,
    Subtract,
    Multiply,
    Divide,
    Modulo,
}

/// The compiled form of a function, created after enough calls.
pub(crate) struct Compiled<T, const CALLS: u32 = CALLS_BEFORE_COMPILING> {
    calls: AtomicU32,
    expression: OnceLock<Option<T>>,
}

impl<T, const CALLS: u32> Default for Compiled<T, CALLS> {
    fn default() -> Self {
        Self { calls: AtomicU32::new(0), expression: OnceLock::new() }
    }
}

impl<T, const CALLS: u32> Compiled<T, CALLS> {
    /// The compiled expression. `None` after too few calls, or if the function cannot be compiled.
    pub(crate) fn get(&self, compile: impl FnOnce() -> Option<T>) -> Option<&T> {
        if let Some(expression) = self.expression.get() {
            return expression.as_ref();
        }
        if self.calls.fetch_add(1, Ordering::Relaxed) < CALLS {
            return None;
        }
        self.now(compile)
    }

    /// The compiled expression, regardless of the number of calls.
    pub(crate) fn now(&self, compile: impl FnOnce() -> Option<T>) -> Option<&T> {
        self.expression.get_or_init(compile).as_ref()
    }
}
