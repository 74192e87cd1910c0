//! Which fields of a visible row a principal may read and write.
//!
//! A hidden field is removed before any function of a query sees the row. An index has entries for all rows, so one that
//! may contain a hidden field is closed altogether.

use std::sync::Arc;

use photondb_base::IndexId;
use photondb_catalog::{FieldRule, ReadClause, Rules, RulesError, Table};
use photondb_datum::{Datum, DatumRef, Object, Text};
use photondb_plan::{FunctionTemplate, lower_function};
use photondb_reql::index_function::IndexFunction;
use photondb_reql::{ErrorKind, TermId, TermType};
use photondb_table::{ColumnDefault, RowError, Source, keeping_digits, written_digits};

use super::compiled::Clause;
use super::{RowView, ViewClause};
use crate::error::EvalError;

/// Begins the names of the fields in which SQL keeps the values of its indexes on expressions.
const INDEX_FIELD_PREFIX: &str = "_index:";

/// The rule of a field in the form in which it is evaluated.
pub(super) struct CompiledField {
    /// The field, and then the generated columns that would reveal it.
    names: Vec<Text>,
    read: Vec<Arc<Clause>>,
    write: Vec<Arc<Clause>>,
    /// What a new row has anyway, so that anyone may give it.
    constant_default: Option<Datum>,
    /// The indexes that may contain one of the names.
    indexes: Vec<IndexId>,
}

/// The rule of a field for one `auth`.
#[derive(Clone)]
pub(super) struct ViewField {
    rule: Arc<CompiledField>,
    read: Vec<ViewClause>,
    write: Vec<ViewClause>,
}

impl CompiledField {
    pub(super) fn new(
        table: Option<&Arc<Table>>,
        rule: &FieldRule,
        compile: &dyn Fn(&ReadClause) -> Result<Arc<Clause>, RulesError>,
    ) -> Result<Arc<Self>, RulesError> {
        let names =
            table.map_or_else(|| vec![rule.name.clone()], |it| it.fields_under(rule).cloned().collect());
        let indexes = table.iter().flat_map(|table| table.indexes.values());
        let column = table.and_then(|table| table.declarations().column(&rule.name));
        Ok(Arc::new(Self {
            read: rule.read.iter().map(compile).collect::<Result<_, _>>()?,
            write: rule.write.iter().map(compile).collect::<Result<_, _>>()?,
            constant_default: column.and_then(|column| match &column.default {
                Some(ColumnDefault::Value(value)) => Some(value.clone()),
                _ => None,
            }),
            indexes: indexes
                .filter(|index| may_read(&index.function, &names))
                .map(|index| index.id)
                .collect(),
            names,
        }))
    }
}

/// Whether the function of an index may depend on one of some fields.
fn may_read(function: &[u8], fields: &[Text]) -> bool {
    let lowered =
        IndexFunction::decode(function).ok().and_then(|it| lower_function(Arc::new(it.function)).ok());
    let Some(FunctionTemplate { ast, parameters, .. }) = lowered.as_deref() else { return true };
    let is_row = |(id, term): &(TermId, TermType)| {
        *term == TermType::ImplicitVar
            || ast.variable(*id).is_some_and(|variable| parameters.contains(&variable))
    };
    let takes_other_field = |(id, _): (TermId, TermType)| {
        ast.parent(id).is_some_and(|parent| match (ast.term_type(parent), ast.args(parent)) {
            (TermType::Bracket | TermType::GetField | TermType::HasFields, [_, name]) => {
                let name = ast.constant(*name).and_then(Datum::as_text);
                name.is_some_and(|name| !fields.contains(name) && !name.starts_with(INDEX_FIELD_PREFIX))
            }
            _ => false,
        })
    };
    !ast.terms().filter(is_row).all(takes_other_field)
}

/// The only fields that restricted users may write, if a table has such a list.
pub(super) fn writable_fields(table: &Table, rules: &Rules) -> Option<Vec<Text>> {
    let declarations = table.declarations();
    let is_strict =
        declarations.sql_note("infers_columns") == Some(Datum::Bool(false)) && !rules.allows_undeclared;
    let columns = declarations.columns.iter().map(|column| &column.name);
    let compared = rules.fields().filter_map(|field| field.path().next());
    is_strict.then(|| columns.chain(compared).chain([&table.primary_key]).cloned().collect())
}

impl ViewField {
    /// `None` if the principal may read and write the field in all rows.
    pub(super) fn new(rule: &Arc<CompiledField>, auth: &Datum) -> Option<Self> {
        let bind =
            |clauses: &[Arc<Clause>]| clauses.iter().filter_map(|it| ViewClause::new(it, auth)).collect();
        let field = Self { rule: Arc::clone(rule), read: bind(&rule.read), write: bind(&rule.write) };
        (!holds_always(&field.read) || !holds_always(&field.write)).then_some(field)
    }

    pub(super) fn may_hide(&self) -> bool {
        !holds_always(&self.read)
    }

    /// All that decides where it is hidden.
    pub(super) fn identity(&self) -> Datum {
        let clause =
            |it: &ViewClause| Datum::array([it.name().clone().into(), Datum::array(it.values().to_vec())]);
        Datum::array([self.rule.names[0].clone().into()].into_iter().chain(self.read.iter().map(clause)))
    }
}

fn holds_always(clauses: &[ViewClause]) -> bool {
    clauses.iter().any(|clause| clause.field().is_none())
}

fn holds(clauses: &[ViewClause], row: DatumRef<'_>) -> bool {
    clauses.iter().any(|clause| clause.matches(row))
}

impl RowView {
    /// A visible row without its hidden fields. `None` if it is shown as it is.
    #[inline]
    pub(crate) fn masked(&self, row: DatumRef<'_>) -> Option<Datum> {
        if self.hides_fields { self.without_hidden(row) } else { None }
    }

    /// The same for an owned row.
    #[inline]
    pub(crate) fn readable(&self, row: Datum) -> Datum {
        self.masked(row.view()).unwrap_or(row)
    }

    #[inline(never)]
    fn without_hidden(&self, row: DatumRef<'_>) -> Option<Datum> {
        let hidden = self.hidden_in(row);
        if hidden.is_empty() {
            return None;
        }
        let shown = row
            .to_datum()
            .as_object()?
            .iter()
            .filter(|(name, _)| !is_among(name, &hidden))
            .collect::<Vec<_>>();
        Some(match written_digits(row) {
            Some(spellings) => keeping_digits(Datum::object(shown), &spellings),
            None => Datum::object(shown),
        })
    }

    fn hidden_in(&self, row: DatumRef<'_>) -> Vec<&Text> {
        self.fields
            .iter()
            .filter(|field| !holds(&field.read, row))
            .flat_map(|field| &field.rule.names)
            .collect()
    }

    /// The field that makes an index unusable, if there is one.
    fn field_in_index(&self, index: IndexId) -> Option<&Text> {
        let field =
            self.fields.iter().find(|field| field.may_hide() && field.rule.indexes.contains(&index))?;
        field.rule.names.first()
    }

    /// Whether queries may use an index.
    pub(crate) fn opens_index(&self, index: IndexId) -> bool {
        self.field_in_index(index).is_none()
    }

    /// Fails if an index would reveal a hidden field.
    pub(crate) fn check_index(&self, index: IndexId) -> Result<(), EvalError> {
        let Some(field) = self.field_in_index(index) else { return Ok(()) };
        let table = self.table_name();
        let message =
            format!("This index of table `{table}` may contain the field `{field}`, which its rules hide.");
        Err(EvalError::new(ErrorKind::Permission, message))
    }

    /// The same for the index of a read.
    #[inline]
    pub(super) fn check_source(&self, source: &Source) -> Result<(), EvalError> {
        match source.unrestricted() {
            Source::Index { index, .. } | Source::RawIndex { index, .. } | Source::Search { index, .. } => {
                self.check_index(*index)
            }
            Source::Nearest(search) => self.check_index(search.index),
            _ => Ok(()),
        }
    }

    /// Checks the fields that a writer has given a row, and adds those of the `stored` one that they cannot know or change.
    pub(crate) fn guard_fields(&self, stored: &Datum, given: Datum) -> Result<Datum, RowError> {
        let writable = self.rules().writable_fields.as_deref();
        let Some(fields) = given.as_object().filter(|_| writable.is_some() || !self.fields.is_empty()) else {
            return Ok(given);
        };
        let mut guarded = match writable {
            Some(writable) => self.declared_part(writable, stored, fields)?,
            None => fields.clone(),
        };
        for field in &self.fields {
            if !self.keeps_field(field, stored, &given)? {
                continue;
            }
            for (name, value) in field.rule.names.iter().filter_map(|name| Some((name, stored.get(name)?))) {
                guarded = guarded.with(name.clone(), value);
            }
        }
        Ok(Datum::Object(guarded))
    }

    /// Whether a field must keep its stored value. Fails if the writer has tried to give it another one.
    fn keeps_field(&self, field: &ViewField, stored: &Datum, given: &Datum) -> Result<bool, RowError> {
        let name = &field.rule.names[0];
        let (value, is_new) = (given.get(name), stored.is_null());
        let is_shown = is_new || holds(&field.read, stored.view());
        if is_shown && holds(&field.write, given.view()) && (is_new || holds(&field.write, stored.view())) {
            return Ok(false);
        }

        if !is_shown && holds(&field.read, given.view()) {
            let table = self.table_name();
            return Err(RowError::new(format!(
                "The rules of table `{table}` refuse this change, because it would show you the field `{name}`."
            )));
        }

        // Comparing with a hidden value would let the writer guess it.
        let is_harmless = match value {
            None => true,
            Some(value) if is_new => {
                let is_own_uid = self
                    .owner()
                    .is_some_and(|(owner, uid)| owner.text() == name && value.as_text() == Some(&uid));
                value.is_null() || is_own_uid || field.rule.constant_default == Some(value)
            }
            Some(value) => is_shown && is_same(&value, &stored.get(name).unwrap_or(Datum::Null)),
        };
        let table = self.table_name();
        let refusal = || {
            RowError::new(format!("The rules of table `{table}` do not let you write the field `{name}`."))
        };
        is_harmless.then_some(true).ok_or_else(refusal)
    }

    /// Fails if a row has a new value without a column. Those for indexes are dropped instead: a row that SQL moves has
    /// them, and they are computed again.
    fn declared_part(&self, writable: &[Text], stored: &Datum, given: &Object) -> Result<Object, RowError> {
        let is_stray = |(name, value): &(Text, Datum)| {
            !writable.contains(name) && stored.get(name).as_ref() != Some(value)
        };
        given.iter().filter(is_stray).try_fold(given.clone(), |rest, (name, _)| {
            match name.starts_with(INDEX_FIELD_PREFIX) {
                true => Ok(rest.without(&name)),
                false => Err(RowError::new(format!("Table `{}` has no column `{name}`.", self.table_name()))),
            }
        })
    }
}

/// SQL computes its fields again with each write, from columns that may be hidden.
fn is_among(name: &Text, hidden: &[&Text]) -> bool {
    hidden.contains(&name) || name.starts_with(INDEX_FIELD_PREFIX)
}

/// A row that was read can be written back, although many drivers lose the microseconds of its times.
fn is_same(given: &Datum, stored: &Datum) -> bool {
    let seconds = |value: &Datum| value.get("epoch_time").filter(|_| value.is_time())?.as_number();
    given == stored
        || seconds(given).zip(seconds(stored)).is_some_and(|(one, other)| (one - other).abs() < 0.001)
}
