//! The schema of the tables that a principal may read.

use std::collections::HashMap;
use std::sync::Arc;

use apollo_compiler::validation::Valid;
use photondb_catalog::graphql::{DOCUMENT_FIELD, ExposedField, RootField, SCALARS, scalar_name};
use photondb_table::UPDATED_COLUMN;

use crate::error::Result;
use crate::function::Function;
use crate::scalars::is_ordered;
use crate::source::{PAGES_SUFFIX, Source};

const SHARED_TYPES: &str = r#"
"An integer of 64 bits, as a string." scalar BigInt
"An exact decimal number, as a string." scalar Decimal
"A time in ISO 8601, such as 2030-01-31T12:00:00Z." scalar DateTime
"Binary data in Base64." scalar Base64
"Any value." scalar JSON
"Nulls come last in both directions." enum OrderDirection { ASC DESC }
type PageInfo { "The value of `after` for the next page." endCursor: String hasNextPage: Boolean! }
"#;
const FIRST: &str = r#""100 by default, and at most 1000." first: Int"#;
const FIRST_OR_ALL: &str =
    r#""At most 1000. Without it, the list has all rows, or fails if they are more." first: Int"#;
/// The keys of `where` that are no fields.
const CONNECTIVES: [&str; 3] = ["and", "or", "not"];

pub(crate) struct Schema {
    pub(crate) types: Valid<apollo_compiler::Schema>,
    /// All exposed tables of the database. Valid documents reach only the visible ones.
    pub(crate) sources: Arc<[Source]>,
    /// The meaning of each root field, with the position of its table.
    pub(crate) roots: HashMap<String, (RootField, usize)>,
    /// For each source, whether the principal may read it.
    pub(crate) visible: Vec<bool>,
    /// The functions that the principal may call, by their names.
    pub(crate) functions: HashMap<String, Function>,
    /// The length of its definition in bytes.
    pub(crate) text_bytes: usize,
}

impl Schema {
    /// `visible` has an element for each source, and then for each function.
    pub(crate) fn new(sources: Arc<[Source]>, functions: &[Function], visible: &[bool]) -> Result<Self> {
        let (visible, callable) = visible.split_at(sources.len());
        let functions =
            functions.iter().zip(callable).filter_map(|(it, is_callable)| is_callable.then_some(it));
        let mut text = SHARED_TYPES.to_owned();
        for (scalar, _) in SCALARS {
            let comparisons =
                ["eq", "ne", "lt", "le", "gt", "ge"].map(|name| format!("{name}: {scalar}")).join(" ");
            text += &format!("input {scalar}Filter {{ {comparisons} in: [{scalar}!] isNull: Boolean }}\n");
        }
        let mut roots = HashMap::new();
        let mut fields = RootTypes::default();
        for (position, source) in sources.iter().enumerate().filter(|(position, _)| visible[*position]) {
            text += &output_types(source, &sources, visible);
            text += &input_types(source);
            fields.add(source);
            roots.extend(RootField::ALL.map(|root| (root.name(&source.exposed), (root, position))));
        }
        for function in functions.clone() {
            let (line, own_type) = function.definitions(&sources, visible);
            text += &own_type;
            *if function.signature.may_write { &mut fields.mutation } else { &mut fields.query } += &line;
        }
        if fields.query.is_empty() {
            fields.query +=
                r#""No table that you may read has `graphql` in its `table_config`." _empty: Boolean"#;
        }
        text += &definition("type Query", &fields.query);
        text += &definition("type Mutation", &fields.mutation);
        text += &definition("type Subscription", &fields.subscription);
        let text_bytes = text.len();
        let types =
            apollo_compiler::Schema::parse_and_validate(text, "schema").map_err(|invalid| invalid.errors)?;
        let functions = functions.map(|function| (function.name.clone(), function.clone())).collect();
        Ok(Self { types, sources, roots, visible: visible.to_vec(), functions, text_bytes })
    }
}

/// GraphQL has no types without fields.
fn definition(head: &str, fields: &str) -> String {
    if fields.is_empty() { String::new() } else { format!("{head} {{\n{fields}}}\n") }
}

#[derive(Default)]
struct RootTypes {
    query: String,
    mutation: String,
    subscription: String,
}

impl RootTypes {
    fn add(&mut self, source: &Source) {
        let row = &source.exposed.type_name;
        let [list, by_key, count, insert, update, delete, changes] =
            RootField::ALL.map(|root| root.name(&source.exposed));
        let order = order_argument(source);
        let key = if let [field] = source.key_fields()[..] { field_type(field) } else { "JSON".to_owned() };
        self.query += &page_field(&list, source);
        self.query += &format!("{by_key}(key: {key}!): {row}\n{count}(where: {row}Where): Int!\n");
        self.subscription += &format!("{list}(where: {row}Where {order} {FIRST_OR_ALL}): {row}LiveList!\n");
        self.subscription += &format!("{changes}(where: {row}Where): {row}ChangeEvent!\n");
        if source.is_writable {
            self.mutation += &format!("{insert}(rows: [{row}Insert!]!): {row}MutationResult!\n");
            self.mutation += &format!("{update}(where: {row}Where! set: {row}Set!): {row}MutationResult!\n");
            self.mutation += &format!("{delete}(where: {row}Where!): {row}MutationResult!\n");
        }
    }
}

fn order_argument(source: &Source) -> String {
    let has_order = source.exposed.fields.iter().any(is_ordered);
    if has_order { format!("orderBy: [{}OrderBy!]", source.exposed.type_name) } else { String::new() }
}

/// A field that returns a page of a table's rows.
fn page_field(name: &str, source: &Source) -> String {
    let row = &source.exposed.type_name;
    let order = order_argument(source);
    format!("{name}(where: {row}Where {order} {FIRST} after: String): {row}Connection!\n")
}

pub(crate) fn field_type(field: &ExposedField) -> String {
    let scalar = scalar_name(field.column_type.scalar);
    if field.column_type.is_array { format!("[{scalar}]") } else { scalar.to_owned() }
}

fn field_line(field: &ExposedField, is_required: bool) -> String {
    format!("{}: {}{}\n", field.name, field_type(field), if is_required { "!" } else { "" })
}

fn output_types(source: &Source, sources: &[Source], visible: &[bool]) -> String {
    let row = &source.exposed.type_name;
    let mut fields: String =
        source.exposed.fields.iter().map(|field| field_line(field, !field.is_nullable)).collect();
    for relation in source.exposed.relations.iter().filter(|relation| visible[relation.target]) {
        let target = &sources[relation.target].exposed.type_name;
        fields += &relation.name;
        // Rules can hide a referenced row, so no reference is required.
        fields += &if relation.is_list {
            format!("(where: {target}Where {FIRST_OR_ALL}): [{target}!]!\n")
        } else {
            format!(": {target}\n")
        };

        let pages = format!("{}{PAGES_SUFFIX}", relation.name);
        if source.paged_relation(&pages).is_some() {
            fields += &page_field(&pages, &sources[relation.target]);
        }
    }
    let mut text = format!("type {row} {{ {fields} \"The whole document.\" {DOCUMENT_FIELD}: JSON! }}\n");
    text += &format!("type {row}Connection {{ nodes: [{row}!]! pageInfo: PageInfo! }}\n");
    text += &format!("type {row}LiveList {{ nodes: [{row}!]! }}\n");
    text += &format!("type {row}ChangeEvent {{ old: {row} new: {row} }}\n");
    if source.is_writable {
        text += &format!("type {row}MutationResult {{ count: Int! rows: [{row}!]! }}\n");
    }
    text
}

fn input_types(source: &Source) -> String {
    let row = &source.exposed.type_name;
    let mut filters = format!("and: [{row}Where!] or: [{row}Where!] not: {row}Where\n");
    let mut order = String::new();
    let mut insert = format!("\"Further fields of the document.\" {DOCUMENT_FIELD}: JSON\n");
    let mut set = insert.clone();
    for field in &source.exposed.fields {
        let ExposedField { name, column_type, .. } = field;
        if !CONNECTIVES.contains(&name.as_str()) {
            let scalar = if column_type.is_array { "JSON" } else { scalar_name(column_type.scalar) };
            filters += &format!("{name}: {scalar}Filter\n");
        }
        if is_ordered(field) {
            order += &format!("{name}: OrderDirection\n");
        }
        if source.table().declarations().table_type.is_none() || field.column != *UPDATED_COLUMN {
            insert += &field_line(
                field,
                !field.is_nullable && !is_filled_in(source, field) || is_unfit_for_uuid(source, field),
            );
            set += &field_line(field, false);
        }
    }
    let mut text = definition(&format!("input {row}Where"), &filters);
    text += &definition(&format!("input {row}OrderBy"), &order);
    if source.is_writable {
        text += &definition(&format!("input {row}Insert"), &insert);
        text += &definition(&format!("input {row}Set"), &set);
    }
    text
}

/// Whether a field is an undeclared primary key whose type a generated key would not have.
fn is_unfit_for_uuid(source: &Source, field: &ExposedField) -> bool {
    !field.is_declared
        && field.column == source.table().primary_key
        && !matches!(field_type(field).as_str(), "String" | "JSON")
}

/// Whether the server may give a new document a value for a field.
fn is_filled_in(source: &Source, field: &ExposedField) -> bool {
    let table = source.table();
    let declarations = table.declarations();
    let owner = table.rules.as_ref().and_then(|stored| stored.rules.owner.as_ref());
    table.write_hook.is_some()
        || declarations.is_generated(&field.column)
        || declarations.column(&field.column).is_some_and(|column| column.default.is_some())
        || field.column == table.primary_key && declarations.allows_generated_uuid(&table.primary_key)
        || owner.is_some_and(|owner| owner.text().split(['.', '[']).next() == Some(field.column.as_str()))
}
