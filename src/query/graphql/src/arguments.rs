//! The values of variables and arguments.
//!
//! `apollo-compiler` can coerce variables, but it copies an input object at each level of its nesting. Here they stay packed.

use std::cell::Cell;
use std::collections::BTreeMap;

use apollo_compiler::ast::{Type, Value};
use apollo_compiler::executable::{Field, Operation};
use apollo_compiler::schema::{ExtendedType, InputObjectType};
use apollo_compiler::{Name, Schema};
use photondb_datum::{Datum, Object, Text, pseudo};
use photondb_reql::TreeBudget;

use crate::error::{Error, Result};
use crate::limits::{CONDITIONS_MAX, REQUEST_BYTES_MAX};

/// Estimated memory for each byte of a variable that is used: its converted value, and the wire form of the query.
const VARIABLE_BYTES_PER_BYTE: usize = 6;
/// What a small value counts as, in bytes.
const VALUE_BYTES_MIN: usize = 128;
/// Estimated memory of the terms of a condition in bytes.
const CONDITION_BYTES: usize = 1024;

/// The variables of an operation, and how much its arguments have used.
pub(crate) struct Arguments<'a> {
    schema: &'a Schema,
    budget: &'a dyn TreeBudget,
    pub(crate) variables: BTreeMap<Name, Datum>,
    used_bytes: Cell<usize>,
    conditions: Cell<usize>,
}

/// The elements of a list. A single value stands for a list with that element.
pub(crate) fn items(value: &Datum) -> Vec<Datum> {
    match value {
        Datum::Array(items) => items.to_vec(),
        Datum::Null => Vec::new(),
        other => vec![other.clone()],
    }
}

/// The fields of an input object.
pub(crate) fn entries(value: &Datum) -> impl Iterator<Item = (Text, Datum)> {
    value.as_object().into_iter().flat_map(Object::iter)
}

impl<'a> Arguments<'a> {
    pub(crate) fn new(
        schema: &'a Schema,
        operation: &Operation,
        given: &Datum,
        budget: &'a dyn TreeBudget,
    ) -> Result<Self> {
        budget.take(given.packed_bytes())?;
        let mut arguments = Self {
            schema,
            budget,
            variables: BTreeMap::new(),
            used_bytes: Cell::new(0),
            conditions: Cell::new(0),
        };
        for definition in &operation.variables {
            let name = &definition.name;
            let value = match (given.get(name), &definition.default_value) {
                (None, Some(default)) => arguments.evaluate(default, Some(&definition.ty))?,
                (value, _) => value,
            };
            arguments
                .check(value.as_ref().unwrap_or(&Datum::Null), &definition.ty)
                .map_err(|problem| Error::Invalid(format!("Variable `${name}`: {problem}.")))?;
            arguments.variables.extend(value.map(|value| (name.clone(), value)));
        }
        Ok(arguments)
    }

    /// The value of an argument. Null if it is left out.
    pub(crate) fn get(&self, field: &Field, name: &str) -> Result<Datum> {
        let (Some(value), Some(definition)) =
            (field.specified_argument_by_name(name), field.definition.argument_by_name(name))
        else {
            return Ok(Datum::Null);
        };
        let value = self.evaluate(value, Some(&definition.ty))?.unwrap_or(Datum::Null);
        // Validation lets a variable with a default be null where no null is allowed.
        self.check(&value, &definition.ty)
            .map_err(|problem| Error::Invalid(format!("Argument `{name}`: {problem}.")))?;
        Ok(value)
    }

    /// A variable within a value that the request has left out.
    pub(crate) fn find_unset<'v>(&self, value: &'v Value) -> Option<&'v Name> {
        match value {
            Value::Variable(name) => Some(name).filter(|name| !self.variables.contains_key(*name)),
            Value::List(items) => items.iter().find_map(|item| self.find_unset(item)),
            Value::Object(fields) => fields.iter().find_map(|(_, value)| self.find_unset(value)),
            _ => None,
        }
    }

    /// Counts a part of an argument that becomes terms.
    pub(crate) fn count_condition(&self) -> Result<()> {
        if self.conditions.replace(self.conditions.get() + 1) == CONDITIONS_MAX {
            return Err(Error::TooLarge(format!(
                "The operation exceeds the limit of {CONDITIONS_MAX} conditions."
            )));
        }
        Ok(self.budget.take(CONDITION_BYTES)?)
    }

    /// Counts each use of a value, because variables and fragments can repeat a large one.
    fn count_bytes(&self, value: Datum) -> Result<Datum> {
        let bytes = value.packed_bytes().max(VALUE_BYTES_MIN);
        self.used_bytes.set(self.used_bytes.get() + bytes);
        if self.used_bytes.get() > REQUEST_BYTES_MAX {
            return Err(Error::TooLarge(format!(
                "The arguments exceed the limit of {REQUEST_BYTES_MAX} bytes."
            )));
        }
        self.budget.take(bytes * VARIABLE_BYTES_PER_BYTE)?;
        Ok(value)
    }

    /// `None` for a variable without a value. The parts of a `JSON` value have no type.
    pub(crate) fn evaluate(&self, value: &Value, ty: Option<&Type>) -> Result<Option<Datum>> {
        let type_name = ty.map_or("", |ty| ty.inner_named_type().as_str());
        let number = |text: &str| {
            if matches!(type_name, "BigInt" | "Decimal") {
                return self.count_bytes(text.into());
            }
            let number = text.parse().ok().and_then(|number| Datum::number(number).ok());
            self.count_bytes(number.ok_or_else(|| Error::invalid("A number is too large."))?)
        };
        Ok(Some(match value {
            Value::Variable(name) => {
                return self.variables.get(name).map(|it| self.count_bytes(it.clone())).transpose();
            }
            Value::Null => Datum::Null,
            Value::Boolean(value) => Datum::Bool(*value),
            Value::Enum(name) => self.count_bytes(name.as_str().into())?,
            Value::String(text) => self.count_bytes(text.as_str().into())?,
            Value::Int(value) => number(value.as_str())?,
            Value::Float(value) => number(value.as_str())?,
            Value::List(items) => {
                self.budget.take(items.len() * size_of::<Datum>())?;
                let items = items.iter().map(|item| Ok(self.evaluate(item, ty)?.unwrap_or(Datum::Null)));
                Datum::from(items.collect::<Result<Vec<_>>>()?)
            }
            Value::Object(fields) => {
                let input = self.schema.get_input_object(type_name);
                let mut object = BTreeMap::new();
                for (name, value) in fields {
                    self.budget.take(2 * (size_of::<Datum>() + name.len()))?;
                    let ty = input.and_then(|input| input.fields.get(name)).map(|field| &*field.ty);
                    if let Some(value) = self.evaluate(value, ty)?
                        && object.insert(name.as_str(), value).is_some()
                    {
                        return Err(Error::Invalid(format!("An object has the field `{name}` twice.")));
                    }
                }
                Datum::object(object)
            }
        }))
    }

    /// The custom scalars are checked when they are converted for their columns.
    fn check(&self, value: &Datum, ty: &Type) -> std::result::Result<(), String> {
        let name = ty.inner_named_type();
        let fits = match (self.schema.types.get(name), name.as_str()) {
            _ if value.is_null() => !ty.is_non_null(),
            _ if ty.is_list() => {
                return items(value).iter().try_for_each(|item| self.check(item, ty.item_type()));
            }
            (Some(ExtendedType::InputObject(input)), _) => match value {
                Datum::Object(object) if !object.contains_key(pseudo::REQL_TYPE) => {
                    return self.check_object(object, input);
                }
                _ => false,
            },
            (Some(ExtendedType::Enum(known)), _) => {
                value.as_str().is_some_and(|it| known.values.contains_key(it))
            }
            (_, "Int") => value.as_number().is_some_and(|number| f64::from(number as i32) == number),
            (_, "Float") => value.as_number().is_some(),
            (_, "String") => value.as_str().is_some(),
            (_, "Boolean") => value.as_bool().is_some(),
            _ => true,
        };
        if fits { Ok(()) } else { Err(format!("expected {ty}, but found {}", value.print_truncated())) }
    }

    fn check_object(&self, object: &Object, input: &InputObjectType) -> std::result::Result<(), String> {
        for (name, value) in object.iter() {
            let field = input
                .fields
                .get(name.as_str())
                .ok_or_else(|| format!("{} has no field `{name}`", input.name))?;
            self.check(&value, &field.ty).map_err(|problem| format!("in `{name}`: {problem}"))?;
        }
        let missing =
            input.fields.values().find(|field| field.ty.is_non_null() && !object.contains_key(&field.name));
        missing.map_or(Ok(()), |field| Err(format!("{} needs the field `{}`", input.name, field.name)))
    }
}
