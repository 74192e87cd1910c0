//! The commands for applications that connect directly: API keys, accounts, identity providers and row rules.

pub mod account;
mod account_import;
mod account_mail;
pub mod api;
pub mod auth;
pub mod key;
pub mod provider;
pub mod rules;
mod settings;

use photondb_datum::Datum;

use crate::admin::status::field;

/// An object with the fields that have a value.
fn object_of(fields: impl IntoIterator<Item = (&'static str, Option<Datum>)>) -> Datum {
    Datum::object(fields.into_iter().filter_map(|(name, value)| Some((name, value?))))
}

/// The value of an optional flag.
fn text(flag: Option<&String>) -> Option<Datum> {
    flag.map(Datum::string)
}

/// The values of a repeated flag, if it is given.
fn texts(flag: &[String]) -> Option<Datum> {
    (!flag.is_empty()).then(|| Datum::array(flag.iter().map(Datum::string)))
}

/// Some fields of an object, in order. Missing ones are null.
fn fields_of<'a>(object: &Datum, names: &[&'a str]) -> Vec<(&'a str, Datum)> {
    names.iter().map(|name| (*name, field(object, &[name]))).collect()
}
