//! The rules of a table in the form in which they are evaluated.

use std::sync::Arc;

use photondb_base::IndexId;
use photondb_catalog::{FieldKind, ReadClause, RuleField, Rules, RulesError, Table, TableRules, WriteRule};
use photondb_datum::{Datum, Text};
use photondb_plan::FunctionTemplate;
use photondb_table::{ColumnType, ScalarType};

use super::LookedUpTable;
use super::feeds::claims_of;
use super::fields::{CompiledField, writable_fields};
use super::function::{Uses, parse};
use super::inputs::check_conditions;
use super::lookup::Lookup;
use super::writes::WriteKind;
use crate::environment::Environment;
use crate::function::Function;
use crate::typed::{adapt_rule, long_type};

/// The compiled rules of a table.
pub(crate) struct RowRules {
    stored: Arc<Rules>,
    version: u64,
    pub(super) clauses: Vec<Arc<Clause>>,
    pub(super) lookups: Vec<Lookup>,
    pub(super) fields: Vec<Arc<CompiledField>>,
    /// Set if the table refuses all other fields.
    pub(super) writable_fields: Option<Vec<Text>>,
    /// The function of each kind of write, if it has one.
    writes: [Option<WriteFunction>; 3],
    /// For the functions that use nothing but their arguments.
    pub(super) env: Arc<Environment>,
    /// Whether a count of the table's rows may be a round trip.
    pub(super) is_partitioned: bool,
}

/// A compiled clause.
pub(super) struct Clause {
    pub(super) stored: ReadClause,
    pub(super) condition: Option<Function>,
    /// The fields of `auth` that the condition reads. `None` if it may read any.
    pub(super) claims: Option<Vec<Text>>,
    /// The hidden index on its field, if that is complete.
    pub(super) index: Option<IndexId>,
    /// The type of its field, if that is a column of long numbers.
    pub(super) long_type: Option<Datum>,
    /// Whether no row is in two of its sets. An array would be in that of each element.
    pub(super) has_disjoint_sets: bool,
}

/// The function of a write rule.
pub(super) enum WriteFunction {
    Deterministic(Function),
    /// It uses the time of the query, so nothing that it computes can be kept for the next one.
    Timed(Arc<FunctionTemplate>),
}

/// Checks the functions of rules that will be stored. Returns the tables that they read.
pub fn check_rules(rules: &Rules) -> Result<Vec<LookedUpTable>, RulesError> {
    let compiled = RowRules::unbound(rules)?;
    check_conditions(rules)?;
    let referenced = rules.referenced_tables().cloned();
    Ok(compiled.lookups.into_iter().flat_map(|lookup| lookup.tables).chain(referenced).collect())
}

/// Whether rows are found under at most one value of a field.
fn has_one_value(table: &Table, field: &RuleField) -> bool {
    use ScalarType::{BigInt, Integer, SmallInt, Text, Uuid, VarChar};
    if field.kind() != FieldKind::Ordinary {
        return true;
    }
    let Some(column) = table.declarations().column(field.text()) else { return false };
    let ColumnType { scalar, is_array, .. } = column.column_type;
    field.path().len() == 1
        && !is_array
        && matches!(scalar, SmallInt | Integer | BigInt | Text | VarChar(_) | Uuid)
}

impl RowRules {
    /// The compiled form of stored rules, which is kept with them.
    pub(super) fn of(table: &Arc<Table>, stored: &TableRules) -> Result<Arc<Self>, RulesError> {
        let index =
            |field: &RuleField| stored.index_of(field).filter(|index| index.ready).map(|index| index.id);
        let compile =
            || Self::compile(Some(table), Arc::clone(&stored.rules), stored.version, index).map(Arc::new);
        stored.compiled(compile).cloned().unwrap_or_else(compile)
    }

    /// The compiled form of rules that belong to no table yet.
    pub(super) fn unbound(rules: &Rules) -> Result<Self, RulesError> {
        Self::compile(None, Arc::new(rules.clone()), 0, |_| None)
    }

    fn compile(
        table: Option<&Arc<Table>>,
        stored: Arc<Rules>,
        version: u64,
        index: impl Fn(&RuleField) -> Option<IndexId>,
    ) -> Result<Self, RulesError> {
        let adapt = |place: &str, template| {
            adapt_rule(template, table, None).map_err(|error| RulesError::new(place, error.message))
        };
        let clause = |clause: &ReadClause| {
            let place = format!("{}.where", clause.name);
            let condition =
                clause.condition.as_ref().map(|text| parse(&place, text, &["auth", "row"], Uses::Nothing));
            let condition = condition.transpose()?;
            let claims = condition.as_deref().map_or(Some(Vec::new()), claims_of);
            let condition =
                condition.map(|template| adapt(&place, template)).transpose()?.map(Function::standalone);
            Ok(Arc::new(Clause {
                stored: clause.clone(),
                condition,
                claims,
                index: clause.field().and_then(&index),
                long_type: clause.field().and_then(|field| long_type(table?, field.text())),
                has_disjoint_sets: clause
                    .field()
                    .zip(table)
                    .is_some_and(|(field, table)| has_one_value(table, field)),
            }))
        };
        let write = |kind: WriteKind| -> Result<_, RulesError> {
            let WriteRule::Function(text) = kind.rule(&stored) else { return Ok(None) };
            let template = adapt(kind.name(), parse(kind.name(), text, kind.parameters(), Uses::Time)?)?;
            Ok(Some(match template.body.determinism.allows_sharing() {
                true => WriteFunction::Deterministic(Function::standalone(template)),
                false => WriteFunction::Timed(template),
            }))
        };
        Ok(Self {
            lookups: stored
                .with
                .iter()
                .map(|(name, text)| Lookup::parse(name, text))
                .collect::<Result<_, _>>()?,
            fields: stored
                .field_rules
                .iter()
                .map(|rule| CompiledField::new(table, rule, &clause))
                .collect::<Result<_, _>>()?,
            writable_fields: table.and_then(|table| writable_fields(table, &stored)),
            clauses: stored.read.iter().map(clause).collect::<Result<_, RulesError>>()?,
            writes: [write(WriteKind::Insert)?, write(WriteKind::Update)?, write(WriteKind::Delete)?],
            env: Environment::of_rules(0.0),
            is_partitioned: table.is_some_and(|table| table.partitioning.home.is_some()),
            stored,
            version,
        })
    }

    /// The rules as they are stored.
    pub(crate) fn stored(&self) -> &Rules {
        &self.stored
    }

    /// Other rules of the table have another version.
    pub(crate) fn version(&self) -> u64 {
        self.version
    }

    /// The field that assigns a row to a `uid`.
    pub(crate) fn owner(&self) -> Option<&RuleField> {
        self.stored.owner.as_ref()
    }

    /// Maximum number of rows for each owner.
    pub(crate) fn rows_max(&self) -> Option<u64> {
        self.stored.rows_max
    }

    /// The tables that the functions in `with` name.
    pub(super) fn looked_up_tables(&self) -> impl Iterator<Item = &LookedUpTable> {
        self.lookups.iter().flat_map(|lookup| &lookup.tables)
    }

    pub(super) fn write_function(&self, kind: WriteKind) -> Option<&WriteFunction> {
        self.writes[kind as usize].as_ref()
    }

    /// Whether a function uses the time of the query.
    pub(super) fn uses_time(&self) -> bool {
        self.writes.iter().any(|function| matches!(function, Some(WriteFunction::Timed(_))))
    }
}
