//! Compares the settings, the indexes and the write hook of a table with those of its copy.

use std::collections::{BTreeMap, BTreeSet};

use photondb_catalog::NEXT_IDENTITIES;
use photondb_client::Term;
use photondb_datum::{Datum, Object};
use photondb_reql::index_function::{IndexFunction, decode_write_hook};
use photondb_reql::{Ast, TermType, encode_canonical};
use photondb_restore::TableName;

use super::catalog::{Table, config_of};
use super::difference::{Action, Difference, Remedy};
use super::portability::{RETHINKDB_SETTINGS, index_obstacle};
use crate::admin::status::field;
use crate::output::plain_text;

/// A table at both ends.
pub(super) struct Pair<'a> {
    pub(super) name: &'a TableName,
    pub(super) original: &'a Table,
    pub(super) copy: &'a Table,
    pub(super) allowed: Action,
}

impl Pair<'_> {
    pub(super) fn settings(
        &self,
        wanted: &BTreeMap<String, Datum>,
        present: &BTreeMap<String, Datum>,
    ) -> Option<Difference> {
        let names = wanted.keys().chain(present.keys()).map(String::as_str);
        let names: BTreeSet<&str> = names.filter(|name| wanted.get(*name) != present.get(*name)).collect();
        if names.is_empty() {
            return None;
        }

        // They are set together, because checks and keys refer to columns.
        let replacement = |name: &str| match wanted.get(name) {
            None => Term::call(TermType::Literal, &[], &[]),
            Some(value @ Datum::Object(_)) => Term::call(TermType::Literal, &[value.into()], &[]),
            Some(value) => value.into(),
        };
        let fields: Vec<_> = names.iter().map(|name| (*name, replacement(name))).collect();
        let update = config_of(self.name).update(Term::object(&fields));

        let list = Vec::from_iter(names.iter().copied()).join("`, `");
        let text = format!("table {} has other settings: `{list}`", self.name);
        Some(if names.iter().all(|name| RETHINKDB_SETTINGS.contains(name)) {
            Difference::addition(text, update, self.allowed)
        } else {
            // Rules or a `ttl` could open or empty a table that is more than a copy.
            Difference::removal(text, update, self.allowed)
        })
    }

    /// The counters of SQL's identities must not give out a number again.
    pub(super) fn identities(&self) -> Option<Difference> {
        let wanted = self.original.description.field(NEXT_IDENTITIES)?;
        let present = self.copy.description.field(NEXT_IDENTITIES)?;
        let counters = wanted.as_object().into_iter().flat_map(Object::iter);
        let behind: Vec<_> =
            counters.filter(|(column, next)| present.get(column).is_some_and(|now| now < *next)).collect();
        if behind.is_empty() {
            return None;
        }

        let update = config_of(self.name).update(Datum::object([(NEXT_IDENTITIES, Datum::object(behind))]));
        Some(Difference::addition(
            format!("the identities of table {} are behind", self.name),
            update,
            self.allowed,
        ))
    }

    /// `wanted` has the statuses of the original's indexes.
    pub(super) fn indexes(&self, wanted: &BTreeMap<String, Datum>) -> Vec<Difference> {
        let table = self.name.term();
        let present = self.copy.indexes();
        let mut extra: Vec<&String> = present.keys().filter(|index| !wanted.contains_key(*index)).collect();
        let mut differences = Vec::new();

        for (index, status) in wanted {
            let function = field(status, &["function"]);
            let create = table.index_create_with(index.as_str(), &function);
            let replace = Remedy::ReplaceIndex { table: table.clone(), index: index.clone(), function };
            let (predicate, remedy) = match present.get(index) {
                Some(copy) if !is_same_index(status, copy) => ("has another definition".to_owned(), replace),
                Some(copy) => {
                    let (None, Some(error)) = (status.get("error"), copy.get("error")) else { continue };
                    (format!("could not be built: {}", plain_text(&error)), replace)
                }
                None => match extra.iter().position(|old| is_same_index(status, &present[*old])) {
                    Some(position) if self.allowed == Action::Mirror => {
                        let arguments =
                            [table.clone(), extra.remove(position).as_str().into(), index.as_str().into()];
                        ("is missing".to_owned(), Term::call(TermType::IndexRename, &arguments, &[]).into())
                    }
                    _ => ("is missing".to_owned(), create.into()),
                },
            };
            let text = format!("index `{index}` of table {} {predicate}", self.name);
            differences.push(Difference::addition(text, remedy, self.allowed));
        }

        for index in extra {
            let text = format!("index `{index}` of table {} is only at the destination", self.name);
            differences.push(Difference::removal(text, table.index_drop(index.as_str()), self.allowed));
        }
        differences
    }

    /// The original's indexes that RethinkDB can have.
    pub(super) fn portable_indexes(&self) -> BTreeMap<String, Datum> {
        let mut indexes = self.original.indexes();
        indexes.retain(|_, status| index_obstacle(status).is_none());
        indexes
    }

    pub(super) fn write_hook(&self) -> Option<Difference> {
        let set = |hook: &Datum| Term::call(TermType::SetWriteHook, &[self.name.term(), hook.into()], &[]);
        let text = |predicate: &str| format!("the write hook of table {} {predicate}", self.name);
        Some(match (&self.original.description.write_hook, &self.copy.description.write_hook) {
            (None, None) => return None,
            (Some(wanted), Some(present)) if is_same_hook(wanted, present) => return None,
            (Some(wanted), Some(_)) => {
                Difference::addition(text("has another function"), set(wanted), self.allowed)
            }
            (Some(wanted), None) => Difference::addition(text("is missing"), set(wanted), self.allowed),
            (None, Some(_)) => {
                Difference::removal(text("is only at the destination"), set(&Datum::Null), self.allowed)
            }
        })
    }
}

/// The bytes of equal functions differ in the numbers of their variables and backtraces.
fn canonical(function: &Ast) -> Vec<u8> {
    encode_canonical(function, function.root())
}

pub(super) fn is_same_index(left: &Datum, right: &Datum) -> bool {
    let meaning = |status: &Datum| {
        let index = IndexFunction::decode(status.get("function")?.as_binary()?).ok()?;
        Some((canonical(&index.function), index.kind))
    };
    left.get("function") == right.get("function")
        || meaning(left).is_some_and(|left| Some(left) == meaning(right))
}

fn is_same_hook(left: &Datum, right: &Datum) -> bool {
    let meaning = |hook: &Datum| Some(canonical(&decode_write_hook(hook.as_binary()?).ok()?));
    left == right || meaning(left).is_some_and(|left| Some(left) == meaning(right))
}
