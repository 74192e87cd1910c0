//! Stored functions as root fields. `GRANT EXECUTE` exposes a function to those whom it names.

use photondb_base::DatabaseId;
use photondb_catalog::graphql::{ExposedField, RootField};
use photondb_catalog::signatures::{Signature, SignatureResult, SignatureValue, function_name};
use photondb_catalog::{FUNCTION_TABLE_PREFIX, Principal, State};
use photondb_datum::{Datum, Text};
use photondb_reql::TermType as T;
use photondb_table::{ColumnType, ScalarType};

use crate::error::{Error, Result};
use crate::limits::ROWS_MAX;
use crate::response::Output;
use crate::row_limit::Extent;
use crate::rows::Projection;
use crate::scalars::to_written;
use crate::schema::field_type;
use crate::selection::{Contents, Merged, Planner, RootTerm};
use crate::source::Source;

const JSON: ColumnType = ColumnType { scalar: ScalarType::Json, is_array: false };

#[derive(Clone, PartialEq)]
pub(crate) struct Function {
    pub(crate) name: String,
    pub(crate) signature: Signature,
}

/// The result of a function in one schema.
enum Returned {
    Value(ColumnType),
    Fields(Vec<ExposedField>),
    /// Rows of the source at this position.
    Rows(usize),
}

/// Names that begin with two underscores belong to introspection.
fn is_legal(name: &str) -> bool {
    name.starts_with(|first: char| !first.is_ascii_digit())
        && !name.starts_with("__")
        && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_')
}

impl Function {
    /// The functions of a database that have a grant, one overload, and names that GraphQL allows and no table has taken.
    pub(crate) fn all_of(state: &State, database: DatabaseId, sources: &[Source]) -> Vec<Self> {
        let read = |table: Text| {
            let name = function_name(&table).filter(|name| is_legal(name))?.to_owned();
            let holder = state.table_in(state.database_by_id(database)?, &table).ok()?;
            let [signature] = Signature::all_of(holder.declarations().sql.as_ref()?).try_into().ok()?;
            Some(Self { name, signature })
        };
        let holders = state.table_names(database).filter(|name| name.starts_with(FUNCTION_TABLE_PREFIX));
        holders.filter_map(read).filter(|function| function.can_be_exposed(sources)).collect()
    }

    fn can_be_exposed(&self, sources: &[Source]) -> bool {
        let Signature { inputs, result, grantees, .. } = &self.signature;
        let outputs = if let SignatureResult::Fields(outputs) = result { outputs.as_slice() } else { &[] };
        let clashes =
            |source: &Source| RootField::ALL.iter().any(|root| root.name(&source.exposed) == self.name);
        !grantees.is_empty()
            && inputs.iter().chain(outputs).all(|value| is_legal(&value.name))
            && !sources.iter().any(clashes)
    }

    pub(crate) fn is_visible_to(&self, principal: &Principal) -> bool {
        let includes = |user: &Text| *user == *"public" || !principal.is_acting() && user == principal.user();
        self.signature.grantees.iter().any(includes)
    }

    /// No type of a table has an underscore within its name.
    fn row_type(&self) -> String {
        format!("{}_result", self.name)
    }

    fn returned(&self, sources: &[Source], visible: &[bool]) -> Returned {
        let field = |value: &SignatureValue| ExposedField::nullable(&value.name, value.column_type);
        match &self.signature.result {
            SignatureResult::Nothing => Returned::Value(JSON),
            SignatureResult::Value(value) if self.signature.is_set && value.column_type.is_array => {
                Returned::Value(JSON)
            }
            SignatureResult::Value(SignatureValue { column_type, .. }) => Returned::Value(ColumnType {
                is_array: column_type.is_array || self.signature.is_set,
                ..*column_type
            }),
            SignatureResult::Fields(outputs) => Returned::Fields(outputs.iter().map(field).collect()),
            SignatureResult::Row(table) => {
                let position = sources.iter().position(|source| source.table().name == *table);
                position.filter(|position| visible[*position]).map_or(Returned::Value(JSON), Returned::Rows)
            }
        }
    }

    /// Its line in `Query` or `Mutation`, and the definition of its result's type if it has its own.
    pub(crate) fn definitions(&self, sources: &[Source], visible: &[bool]) -> (String, String) {
        let argument = |input: &SignatureValue| {
            let mark = if input.has_default { "" } else { "!" };
            format!("{}: {}{mark} ", input.name, field_type(&ExposedField::nullable("", input.column_type)))
        };
        let arguments: String = self.signature.inputs.iter().map(argument).collect();
        let arguments = if arguments.is_empty() { arguments } else { format!("({arguments})") };

        let rows = |row: &str| if self.signature.is_set { format!("[{row}!]!") } else { row.to_owned() };
        let (result, own_type) = match self.returned(sources, visible) {
            Returned::Value(column_type) => {
                (field_type(&ExposedField::nullable("", column_type)), String::new())
            }
            Returned::Rows(position) => (rows(&sources[position].exposed.type_name), String::new()),
            Returned::Fields(fields) => {
                let lines: String =
                    fields.iter().map(|it| format!("{}: {}\n", it.name, field_type(it))).collect();
                (rows(&self.row_type()), format!("type {} {{\n{lines}}}\n", self.row_type()))
            }
        };
        (format!("{}{arguments}: {result}\n", self.name), own_type)
    }
}

impl<'a> Planner<'a> {
    /// Plans a call whose value will be in a slot.
    pub(crate) fn call(
        &self,
        function: &Function,
        visible: &[bool],
        merged: &Merged<'a>,
        slot: usize,
    ) -> Result<(RootTerm<'a>, Output)> {
        let (tree, signature) = (&self.tree, &function.signature);
        let mut arguments = Vec::new();
        for input in &signature.inputs {
            let given = merged.field.specified_argument_by_name(&input.name);
            if given.is_some_and(|value| self.arguments.find_unset(value).is_none()) {
                let value = self.arguments.get(merged.field, &input.name)?;
                arguments.push((
                    input.name.clone(),
                    to_written(&ExposedField::nullable(&input.name, input.column_type), &value)?,
                ));
            }
        }
        let term = tree.call(
            if signature.may_write { T::Call } else { T::Ask },
            &function.name,
            Datum::object(arguments),
        );

        let rows =
            |fields| if signature.is_set { Output::Rows(slot, fields) } else { Output::Row(slot, fields) };
        let plain = |term| RootTerm { term, contents: Contents::NoRows };
        Ok(match function.returned(self.sources, visible) {
            Returned::Value(column_type) => {
                let field = ExposedField::nullable(&function.name, column_type);
                (
                    plain(tree.with_options(T::MakeObj, [], [(field.column.clone(), term)])),
                    Output::Result(slot, field),
                )
            }
            Returned::Fields(fields) => {
                let column = |merged: &Merged<'a>| {
                    let field = fields.iter().find(|field| field.name == merged.field.name.as_str());
                    field
                        .cloned()
                        .map(Output::Column)
                        .ok_or_else(|| Error::invalid("The result has no such field."))
                };
                (plain(term), rows(self.object(&merged.selections, column)?))
            }
            Returned::Rows(position) => {
                let mut projection = Projection::new(&self.sources[position]);
                let fields = self.row(merged, &mut projection)?;
                self.request_rows(1, &projection)?;
                let (term, extent) = match signature.is_set {
                    true => {
                        let fetch = |documents| projection.array(tree, tree.variable(documents), ROWS_MAX);
                        (tree.bind(term, fetch), Extent::List(ROWS_MAX))
                    }
                    false => (projection.optional(tree, term), Extent::Row),
                };
                (RootTerm { term, contents: Contents::Rows(extent, projection) }, rows(fields))
            }
        })
    }
}
