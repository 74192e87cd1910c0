//! `__schema` and `__type`. `apollo-compiler` builds their result in memory, so its size is found out first.

use std::sync::Arc;

use apollo_compiler::ast::{DirectiveDefinition, FieldDefinition, InputValueDefinition, Type, Value};
use apollo_compiler::executable::{Field, Operation, Selection, SelectionSet};
use apollo_compiler::response::{JsonMap, JsonValue};
use apollo_compiler::schema::ExtendedType;
use apollo_compiler::validation::Valid;
use apollo_compiler::{ExecutableDocument, Node, introspection};
use photondb_datum::Datum;
use photondb_reql::TreeBudget;

use crate::arguments::Arguments;
use crate::error::{Error, Result};
use crate::schema::Schema;

/// Estimated memory of a value of the result in bytes, without its name.
const VALUE_BYTES: usize = 200;
/// The limit of values is this, and one more for each byte of the schema's definition. A complete description needs fewer.
const VALUES_MIN: usize = 20_000;

/// The introspection of one operation.
pub(crate) struct Introspection {
    schema: Arc<Schema>,
    document: Arc<Valid<ExecutableDocument>>,
    operation: Node<Operation>,
    variables: Valid<JsonMap>,
}

impl Introspection {
    pub(crate) fn new(
        schema: &Arc<Schema>,
        document: &Arc<Valid<ExecutableDocument>>,
        operation: &Node<Operation>,
        arguments: &Arguments<'_>,
    ) -> Self {
        let mut variables = JsonMap::new();
        for (name, value) in &arguments.variables {
            let value = match value {
                Datum::Null => JsonValue::Null,
                Datum::Bool(value) => JsonValue::Bool(*value),
                // Values of other types belong to the fields of tables, which only have to find them present.
                other => other.as_str().unwrap_or_default().into(),
            };
            variables.insert(name.as_str(), value);
        }
        Self {
            schema: Arc::clone(schema),
            document: Arc::clone(document),
            operation: operation.clone(),
            variables: Valid::assume_valid(variables),
        }
    }

    /// The values of the root fields.
    pub(crate) fn execute(&self, budget: &dyn TreeBudget) -> Result<JsonMap> {
        let Self { schema, document, operation, variables } = self;
        let mut values_left = VALUES_MIN + schema.text_bytes;
        self.measure(&operation.selection_set, Subject::Root, &mut values_left, budget)?;
        // The schema has no interfaces, and thus no implementers.
        let response = introspection::partial_execute(
            &schema.types,
            &Default::default(),
            document,
            operation,
            variables,
        )
        .map_err(|error| Error::Invalid(error.message().to_string()))?;
        match response.errors.into_iter().next() {
            Some(error) => Err(Error::Invalid(error.message)),
            None => Ok(response.data.unwrap_or_default()),
        }
    }

    fn measure(
        &self,
        set: &SelectionSet,
        subject: Subject<'_>,
        values_left: &mut usize,
        budget: &dyn TreeBudget,
    ) -> Result<()> {
        for selection in &set.selections {
            *values_left = values_left.checked_sub(1).ok_or_else(|| {
                Error::TooLarge(
                    "The introspection exceeds its limit: it asks for more than the whole schema.".to_owned(),
                )
            })?;
            match selection {
                Selection::Field(field) => {
                    budget.take(VALUE_BYTES + field.response_key().len())?;
                    for inner in self.children(subject, field) {
                        self.measure(&field.selection_set, inner, values_left, budget)?;
                    }
                }
                Selection::InlineFragment(fragment) => {
                    self.measure(&fragment.selection_set, subject, values_left, budget)?
                }
                Selection::FragmentSpread(spread) => {
                    if let Some(fragment) = spread.fragment_def(&self.document) {
                        self.measure(&fragment.selection_set, subject, values_left, budget)?;
                    }
                }
            }
        }
        Ok(())
    }

    /// The objects that a field returns.
    fn children<'a>(&'a self, subject: Subject<'a>, field: &Field) -> Vec<Subject<'a>> {
        use {ExtendedType as E, Subject as S};
        let schema = &self.schema.types;
        let named =
            |name: &str, wrappers| Vec::from_iter(schema.types.get(name).map(|it| S::Type(it, wrappers)));
        let typed = |ty: &Type| named(ty.inner_named_type(), wrappers(ty));
        let inputs =
            |arguments: &'a [Node<InputValueDefinition>]| arguments.iter().map(|it| S::Input(it)).collect();
        match (subject, field.name.as_str()) {
            (S::Root, "__schema") => vec![S::Schema],
            (S::Root, "__type") => named(self.type_argument(field).unwrap_or_default(), 0),
            (S::Schema, "types") => schema.types.values().map(|it| S::Type(it, 0)).collect(),
            (S::Schema, "queryType") => named("Query", 0),
            (S::Schema, "mutationType") => named("Mutation", 0),
            (S::Schema, "subscriptionType") => named("Subscription", 0),
            (S::Schema, "directives") => {
                schema.directive_definitions.values().map(|it| S::Directive(it)).collect()
            }
            (S::Type(inner, wrappers @ 1..), "ofType") => vec![S::Type(inner, wrappers - 1)],
            (S::Type(E::Object(object), 0), "fields") => {
                object.fields.values().map(|it| S::Field(it)).collect()
            }
            (S::Type(E::InputObject(input), 0), "inputFields") => {
                input.fields.values().map(|it| S::Input(it)).collect()
            }
            (S::Type(E::Enum(known), 0), "enumValues") => vec![S::EnumValue; known.values.len()],
            (S::Field(definition), "args") => inputs(&definition.arguments),
            (S::Directive(definition), "args") => inputs(&definition.arguments),
            (S::Field(definition), "type") => typed(&definition.ty),
            (S::Input(definition), "type") => typed(&definition.ty),
            _ => Vec::new(),
        }
    }

    fn type_argument<'a>(&'a self, field: &'a Field) -> Option<&'a str> {
        match &**field.specified_argument_by_name("name")? {
            Value::Variable(name) => self.variables.get(name.as_str())?.as_str(),
            other => other.as_str(),
        }
    }
}

/// An object of introspection.
#[derive(Clone, Copy)]
enum Subject<'a> {
    Root,
    Schema,
    /// A type within so many lists and `!`.
    Type(&'a ExtendedType, usize),
    Field(&'a FieldDefinition),
    Input(&'a InputValueDefinition),
    Directive(&'a DirectiveDefinition),
    EnumValue,
}

fn wrappers(ty: &Type) -> usize {
    usize::from(ty.is_non_null()) + if ty.is_list() { 1 + wrappers(ty.item_type()) } else { 0 }
}
