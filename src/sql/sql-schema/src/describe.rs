//! Describing the tables of the catalog as SQL sees them.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

use photondb_catalog::{self as catalog, State};
use photondb_datum::{Datum, Text};
use photondb_sql_plan::{
    COLUMNS_MAX, Check, Expr, ForeignKey, Identity, ReferentialAction, Table, TableColumn, TableKind,
    bind_row_expression, parse_expression,
};
use photondb_sql_value::budget::unlimited;
use photondb_sql_value::{FixedEnvironment, Kind, Type, stored, to_text};
use photondb_table::{self as declared, CHECK_OF_SQL, Column, ColumnDefault};

use crate::described_indexes::describe_indexes;
use crate::hidden_columns::{self, visible_declarations};
use crate::index_formulas::add_formulas;
use crate::notes::{Notes, REFUSING_DEFAULT, default_as_reql};
use crate::routines::{described_functions, described_triggers};
use crate::sequence::Sequence;
use crate::types::column_type;

/// The primary key field of a table whose key has several columns or none. It is not a column.
pub const HIDDEN_KEY: &str = "_key";
/// Maximum number of different fields that are counted in a sample.
const SAMPLED_FIELDS_MAX: usize = 100_000;
/// Lower OIDs belong to the system.
const FIRST_OID: u32 = 16_384;
/// Higher OIDs belong to indexes and constraints.
const OID_END: u32 = 1 << 30;

/// The OID of a table, which renaming and rewriting keep.
pub fn table_oid(table: &catalog::Table) -> u32 {
    let inherited = Notes::field(table, "oid").and_then(|note| {
        let mut parts = note.as_array()?.iter();
        parts.next().filter(|id| id.as_str() == Some(&table.id.to_string()))?;
        Some(parts.next()?.as_number()? as u32)
    });
    // The numbers of trees are never used again.
    let own = FIRST_OID + (table.number() % u64::from(OID_END - FIRST_OID)) as u32;
    inherited.filter(|oid| (FIRST_OID..own).contains(oid)).unwrap_or(own)
}

/// Whether some columns of a table are inferred from a sample of its documents.
pub fn needs_sample(table: &catalog::Table) -> bool {
    let declarations = table.declarations();
    // A sample would show the fields of one user to another.
    if declarations.table_type.is_some() {
        return false;
    }
    Notes::field(table, "infers_columns").and_then(|flag| flag.as_bool()).unwrap_or_else(|| {
        declarations.columns.is_empty()
            || key_columns(declarations, &table.primary_key)
                .iter()
                .any(|name| declarations.column(name).is_none())
    })
}

/// The columns of the primary key. There are none if it is generated and hidden.
pub(crate) fn key_columns<'a>(declarations: &'a declared::Declarations, field: &'a Text) -> &'a [Text] {
    let is_hidden = *field == *HIDDEN_KEY && declarations.column(field).is_none();
    if is_hidden { &declarations.key_columns } else { declarations.primary_columns(field) }
}

/// Describes a table. The sample is only used if it [needs one](needs_sample).
pub fn describe(state: &State, table: &catalog::Table, sample: &[Datum]) -> Table {
    let notes = Notes::read(table);
    describe_with_columns(state, table, &notes, columns(table, &notes, sample))
}

pub(crate) fn describe_with_columns(
    state: &State,
    table: &catalog::Table,
    notes: &Notes,
    columns: Vec<TableColumn>,
) -> Table {
    let mut described = Table {
        id: table.id.0,
        revision: table.revision(),
        oid: table_oid(table),
        schema: state.database_name(table).to_string(),
        name: table.name.to_string(),
        columns,
        is_sampled: needs_sample(table),
        comment: notes.comment.clone(),
        part_comments: notes.comments.clone(),
        hidden: hidden_columns::describe(table),
        ..Table::default()
    };
    if let Some(view) = notes.view.as_ref().filter(|view| !view.is_materialized) {
        return Table { kind: TableKind::View(view.query.clone()), ..described };
    }
    if let Some(note) = &notes.enumeration {
        return Table { kind: TableKind::Enum(note.describe()), ..described };
    }
    if !notes.functions.is_empty() {
        return Table { kind: TableKind::Function(described_functions(state, table, notes)), ..described };
    }
    if notes.sequence.is_some() {
        return Table { kind: TableKind::Sequence, ..described };
    }
    if notes.view.is_some() || table.view.is_some() {
        described.kind = TableKind::MaterializedView;
        described.is_live = table.view.is_some();
        described.is_unpopulated = notes.view.as_ref().is_some_and(|view| view.is_unpopulated);
        described.definition = notes.view.as_ref().map(|view| view.query.clone());
    }
    described.triggers = described_triggers(state, table, notes);
    unlimited(|| crate::calls::convert_conditions(state, &mut described));
    described.runs_on_writes = table.declarations().runs_sql() && !table.sync.is_replica;
    described.may_fire_triggers = state.may_fire_triggers(table);
    described.indexes = describe_indexes(table, notes, &described.columns);
    add_formulas(&mut described, table, notes);
    let (_, declarations) = visible_declarations(table);
    let check = |check: &declared::Check| Check {
        name: check.name.to_string(),
        condition: notes.check_text(check).map_or_else(|| reql_call(&check.function), str::to_owned),
        needs_sql: check.function == *CHECK_OF_SQL && notes.check_text(check).is_some(),
        in_zone: notes.check_text(check).and_then(|text| zoned_condition(&described, text, &check.function)),
    };
    let checks = declarations.checks.iter().filter(|check| notes.checked_enum(&check.name).is_none());
    let checks = checks.map(check).collect();
    described.checks = checks;
    let keys = declarations.foreign_keys.iter();
    described.foreign_keys = keys.filter_map(|key| foreign_key(state, &described, notes, key)).collect();
    described
}

/// The condition of a check, if the function that it was compiled to is only right in UTC.
fn zoned_condition(table: &Table, condition: &str, function: &str) -> Option<Expr> {
    // Most checks concern no times, and need not be bound.
    if !function.contains("toEpochTime") && !function.contains(".date()") {
        return None;
    }
    let bound =
        bind_row_expression(&parse_expression(condition).ok()?, table, Some(Kind::Bool.into())).ok()?;
    crate::compile::depends_on_zone(&bound).then_some(bound)
}

fn columns(table: &catalog::Table, notes: &Notes, sample: &[Datum]) -> Vec<TableColumn> {
    let mut columns: Vec<TableColumn> = match &notes.view {
        Some(view) => {
            let types = view
                .columns
                .iter()
                .map(|(name, ty)| (name.clone(), ty.to_type().unwrap_or(Type::new(Kind::Jsonb))));
            types.map(|(name, ty)| TableColumn { name, ty, ..TableColumn::default() }).collect()
        }
        None => visible_declarations(table)
            .1
            .columns
            .iter()
            .map(|column| declared_column(column, notes))
            .collect(),
    };
    if needs_sample(table) {
        add_inferred_columns(table, sample, &mut columns);
    }
    for column in &mut columns {
        column.sequence =
            Sequence::of_column(table, &column.name).map(|sequence| Arc::new(sequence.facts(notes)));
        let Some(note) = notes.columns.get(&column.name) else { continue };
        column.enumeration = note.enumeration.as_ref().map(|note| note.describe());
        column.owned_sequences.clone_from(&note.owned_sequences);
        column.comment.clone_from(&note.comment);
        column.generated.clone_from(&note.generated);
        column.scale_min =
            note.scale_min.filter(|_| column.ty == Type::new(Kind::Numeric)).unwrap_or_default();
    }
    columns
}

pub(crate) fn declared_column(column: &Column, notes: &Notes) -> TableColumn {
    let ty = column_type(column, notes);
    let identity = match notes.columns.get(column.name.as_str()).and_then(|note| note.identity) {
        None => Identity::Serial,
        Some(note) if note.is_always => Identity::Always,
        Some(_) => Identity::ByDefault,
    };
    let written = notes.default_text(column);
    let needs_session = matches!(
        &column.default,
        Some(ColumnDefault::Function(text)) if text.contains("r.now()") || text.starts_with(REFUSING_DEFAULT)
    );
    let note = notes.columns.get(column.name.as_str()).filter(|_| written.is_some());
    let used_sequences = note.map(|note| note.used_sequences.clone()).unwrap_or_default();
    TableColumn {
        name: column.name.to_string(),
        ty,
        is_required: !column.is_nullable,
        default: written.map(str::to_owned).or_else(|| default_text(column.default.as_ref()?, ty)),
        identity: column.is_identity().then_some(identity),
        has_session_default: needs_session && written.is_some() || !used_sequences.is_empty(),
        used_sequences,
        ..TableColumn::default()
    }
}

/// Shows a default that was declared in ReQL.
fn default_text(default: &ColumnDefault, ty: Type) -> Option<String> {
    if let Some(name) = default.generator() {
        return Some(format!("{name}()"));
    }
    let ColumnDefault::Value(value) = default else { return Some(reql_call(&default_as_reql(default)?)) };
    let text = unlimited(|| to_text(&stored::from_datum(value, ty)?, ty, &FixedEnvironment::default()).ok())?;
    Some(format!("{}::{}", string_literal(&text), ty.without_modifier()))
}

fn reql_call(function: &str) -> String {
    format!("reql({})", string_literal(function))
}

fn string_literal(text: &str) -> String {
    format!("'{}'", text.replace('\'', "''"))
}

#[derive(Default)]
struct SampledField {
    ty: Option<Type>,
    documents: usize,
    /// The values that are not null.
    values: usize,
    strings: usize,
    /// Strings, numbers and booleans.
    scalars: usize,
    has_json: bool,
}

/// Adds the undeclared fields: those of the primary key in front, and the others in the order of their names.
/// If there are too many, the rarest are left out.
fn add_inferred_columns(table: &catalog::Table, sample: &[Datum], columns: &mut Vec<TableColumn>) {
    let declarations = table.declarations();
    let key = key_columns(declarations, &table.primary_key);
    let mut fields: BTreeMap<Text, SampledField> =
        key.iter().map(|name| (name.clone(), SampledField::default())).collect();
    for (name, value) in sample.iter().filter_map(Datum::as_object).flat_map(|document| document.iter()) {
        if fields.len() < SAMPLED_FIELDS_MAX || fields.contains_key(&name) {
            let field = fields.entry(name).or_default();
            field.documents += 1;
            let ty = stored::infer_type(&value);
            field.values += usize::from(ty.is_some());
            field.strings += usize::from(value.as_str().is_some());
            field.scalars +=
                usize::from(matches!(value, Datum::String(_) | Datum::Number(_) | Datum::Bool(_)));
            field.has_json |= ty.is_some_and(|ty| ty.is(Kind::Jsonb));
            field.ty = field.ty.into_iter().chain(ty).reduce(stored::merge_types);
        }
    }
    fields.retain(|name, _| {
        declarations.column(name).is_none()
            && !table.leftovers().contains(name)
            && (*name != table.primary_key || key.contains(name))
    });
    let column = |(name, field): (Text, SampledField)| TableColumn {
        name: name.to_string(),
        ty: field.ty.unwrap_or(Type::new(Kind::Jsonb)),
        is_inferred: true,
        is_mixed: field.ty.is_none_or(|ty| ty.is(Kind::Jsonb) && field.strings > 0),
        is_mostly_text: 2 * field.strings >= field.values.max(1) && !field.has_json,
        has_only_scalars: field.values > 0 && field.scalars == field.values,
        ..TableColumn::default()
    };
    columns.splice(..0, key.iter().filter_map(|name| fields.remove_entry(name)).map(column));
    let room = COLUMNS_MAX.saturating_sub(columns.len());
    if fields.len() > room {
        let mut by_frequency: Vec<_> = fields.into_iter().collect();
        by_frequency.sort_by_key(|(_, field)| Reverse(field.documents));
        fields = by_frequency.into_iter().take(room).collect();
    }
    columns.extend(fields.into_iter().map(column));
}

/// The positions of some columns, if all exist.
pub(crate) fn positions(columns: &[TableColumn], names: &[Text]) -> Option<Vec<usize>> {
    names.iter().map(|name| columns.iter().position(|column| column.name == name.as_str())).collect()
}

/// The name in SQL of a foreign key.
pub(crate) fn foreign_key_name(table: &str, notes: &Notes, stored: &str) -> String {
    if notes.foreign_keys.contains_key(stored) { stored.to_owned() } else { format!("{table}_{stored}_fkey") }
}

fn foreign_key(
    state: &State,
    table: &Table,
    notes: &Notes,
    key: &declared::ForeignKey,
) -> Option<ForeignKey> {
    let [restricts_delete, restricts_update] =
        notes.foreign_keys.get(key.name.as_str()).copied().unwrap_or_default();
    let action = |action, restricts| match action {
        declared::ReferentialAction::Restrict if restricts => ReferentialAction::Restrict,
        declared::ReferentialAction::Restrict => ReferentialAction::NoAction,
        declared::ReferentialAction::Cascade => ReferentialAction::Cascade,
        declared::ReferentialAction::SetNull => ReferentialAction::SetNull,
    };
    Some(ForeignKey {
        name: foreign_key_name(&table.name, notes, &key.name),
        columns: positions(&table.columns, &key.columns)?,
        table_oid: table_oid(state.table_by_id(key.table)?),
        references: key.references.iter().map(Text::to_string).collect(),
        on_delete: action(key.on_delete, restricts_delete),
        on_update: action(key.on_update, restricts_update),
        is_deferred: key.deferral.map(|deferral| deferral.is_initial),
    })
}
