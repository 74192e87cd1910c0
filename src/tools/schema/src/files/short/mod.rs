//! The short form of what SQL defines.
//!
//! The *long form* of a file has the settings as the server stores them. [`expand`] turns the short form into it, and leaves a
//! long form as it is. [`shorten`] only makes those abbreviations that `expand` undoes, so none changes what a file means.

mod columns;
mod expansion;
mod shortening;

use photondb_datum::Datum;

pub(super) use self::expansion::{KEYS, KIND, expand};
pub(super) use self::shortening::shorten;
use crate::model::with_field;

fn get(value: &Datum, path: &[&str]) -> Option<Datum> {
    path.iter().try_fold(value.clone(), |value, key| value.get(key))
}

/// An object with another value at a path. A removal takes the objects with it that it leaves empty.
fn with(object: &Datum, path: &[&str], value: Option<Datum>) -> Datum {
    match path {
        [] => object.clone(),
        [key] => with_field(object, key, value),
        [key, rest @ ..] => match object.get(key) {
            // The reader reports it.
            Some(inner) if !inner.is_plain_object() => object.clone(),
            inner => {
                let inner = with(&inner.unwrap_or(Datum::Null), rest, value);
                with_field(object, key, Some(inner).filter(|inner| *inner != nothing()))
            }
        },
    }
}

/// Sets a value, unless the file has one.
fn imply(object: &mut Datum, path: &[&str], value: impl Into<Datum>) {
    if get(object, path).is_none() {
        *object = with(object, path, Some(value.into()));
    }
}

fn take(object: &mut Datum, key: &str) -> Option<Datum> {
    let value = object.get(key)?;
    *object = with_field(object, key, None);
    Some(value)
}

fn nothing() -> Datum {
    Datum::object(Vec::<(&str, Datum)>::new())
}

fn no_entries() -> Datum {
    Datum::array(Vec::new())
}
