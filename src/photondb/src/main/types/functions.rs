//! The TypeScript types of the calls of stored functions.

use std::collections::BTreeMap;

use photondb_catalog::signatures::{Signature, SignatureResult, SignatureValue};
use photondb_datum::{Datum, Text};
use photondb_table::ScalarType;

use super::declared::{labels_of, or_null, value_type};
use super::shape::{block, literal, property};
use crate::admin::status::field;

/// The labels of enums, by their OIDs.
#[derive(Default)]
pub struct Enumerations(BTreeMap<u32, Vec<Text>>);

impl Enumerations {
    /// Adds the enum that a table stands for, if there is one.
    pub fn add(&mut self, info: &Datum) {
        let enumeration = field(info, &["sql", "enumeration"]);
        if let Some(oid) = field(&enumeration, &["oid"]).as_number() {
            self.0.insert(oid as u32, labels_of(&enumeration));
        }
    }
}

/// Writes the types of the functions of one database.
pub struct Calls<'a> {
    pub enumerations: &'a Enumerations,
    /// The name under which `Schema` has a table of this database, if it has it.
    pub schema_name: &'a dyn Fn(&str) -> Option<String>,
}

impl Calls<'_> {
    /// A union with one member for each overload.
    pub fn text(&self, overloads: &[Signature]) -> String {
        let overload = |signature: &Signature| {
            let members = [
                format!("arguments: {}", self.arguments(&signature.inputs)),
                format!("result: {}", self.result(signature)),
                format!("writes: {}", signature.may_write),
            ];
            block(members, 1)
        };
        overloads.iter().map(overload).collect::<Vec<_>>().join(" | ")
    }

    /// An object, or a tuple if a parameter has no name.
    fn arguments(&self, inputs: &[SignatureValue]) -> String {
        let mark = |input: &SignatureValue| if input.has_default { "?" } else { "" };
        if inputs.is_empty() {
            return "Record<string, never>".to_owned();
        }
        if inputs.iter().any(|input| input.name.is_empty()) {
            let parts = inputs.iter().map(|input| format!("({}){}", self.argument(input), mark(input)));
            return format!("[{}]", parts.collect::<Vec<_>>().join(", "));
        }
        block(inputs.iter().map(|it| format!("{}{}: {}", property(&it.name), mark(it), self.argument(it))), 2)
    }

    /// A decimal may be given as a number, too.
    fn argument(&self, input: &SignatureValue) -> String {
        match input.column_type.scalar {
            ScalarType::UnconstrainedNumeric => self.value(input).replace("string", "number | string"),
            _ => self.value(input),
        }
    }

    fn result(&self, signature: &Signature) -> String {
        let one = match &signature.result {
            SignatureResult::Nothing => "null".to_owned(),
            SignatureResult::Value(value) => self.value(value),
            SignatureResult::Fields(fields) => {
                block(fields.iter().map(|it| format!("{}: {}", property(&it.name), self.value(it))), 2)
            }
            SignatureResult::Row(table) => match (self.schema_name)(table) {
                Some(name) => format!("Schema[{}][\"row\"]", literal(&name)),
                None => "Record<string, unknown>".to_owned(),
            },
        };
        match signature.result {
            SignatureResult::Value(_) if signature.is_set => format!("({one})[]"),
            _ if signature.is_set => format!("{one}[]"),
            _ => or_null(&one),
        }
    }

    /// SQL cannot declare that a parameter or a result is never null.
    fn value(&self, value: &SignatureValue) -> String {
        let labels = value.enumeration.and_then(|oid| self.enumerations.0.get(&oid));
        or_null(&value_type(value.column_type, labels.map_or(&[], Vec::as_slice)))
    }
}
