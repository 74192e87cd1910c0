//! Collecting the selected fields of an object, and planning those of rows.

use std::cell::Cell;

use apollo_compiler::collections::IndexMap;
use apollo_compiler::executable::{Field, Selection, SelectionSet};
use apollo_compiler::{ExecutableDocument, Name};
use photondb_catalog::Principal;
use photondb_catalog::graphql::{DOCUMENT_FIELD, ExposedRelation};
use photondb_datum::Datum;
use photondb_reql::{ErrorKind, ReqlError, TermId, TermType};
use photondb_table::USER_COLUMN;

use crate::access::Access;
use crate::arguments::Arguments;
use crate::batch::Joins;
use crate::condition::{Condition, ConditionReader};
use crate::error::{Error, Result};
use crate::limits::{FIRST_MAX, ROWS_MAX};
use crate::page::Page;
use crate::response::{Output, Selected};
use crate::row_limit::Extent;
use crate::rows::{Cut, Lookup, Projection};
use crate::source::Source;
use crate::tree::Tree;

/// What is known while an operation becomes a query.
pub(crate) struct Planner<'a> {
    pub(crate) sources: &'a [Source],
    pub(crate) document: &'a ExecutableDocument,
    pub(crate) principal: &'a Principal,
    pub(crate) arguments: Arguments<'a>,
    pub(crate) tree: Tree,
    /// The rows that the values of `first` have asked for so far.
    pub(crate) requested_rows: Cell<usize>,
    /// The most rows that the batches so far can read.
    pub(crate) batched_rows: Cell<usize>,
}

/// The fields with one name in the response. Validation ensures that they differ only in their selections.
pub(crate) struct Merged<'a> {
    pub(crate) field: &'a Field,
    pub(crate) selections: Vec<&'a SelectionSet>,
}

/// The term of a root field.
pub(crate) struct RootTerm<'a> {
    pub(crate) term: TermId,
    pub(crate) contents: Contents<'a>,
}

/// The rows in the value of a root field.
pub(crate) enum Contents<'a> {
    NoRows,
    Rows(Extent, Projection<'a>),
    Batch(Extent, Joins),
}

impl<'a> Planner<'a> {
    /// Plans each selected field of an object, except `__typename`.
    pub(crate) fn object(
        &self,
        selections: &[&'a SelectionSet],
        mut plan: impl FnMut(&Merged<'a>) -> Result<Output>,
    ) -> Result<Vec<Selected>> {
        let mut fields = IndexMap::default();
        for set in selections {
            self.collect(set, &mut fields)?;
        }
        let select = |(key, merged): (&Name, Merged<'a>)| {
            let output = if merged.field.name == "__typename" {
                Output::TypeName(selections[0].ty.clone())
            } else {
                plan(&merged)?
            };
            Ok(Selected { key: key.clone(), output })
        };
        fields.into_iter().map(select).collect()
    }

    /// There are no interfaces or unions, so each valid fragment applies.
    fn collect(&self, set: &'a SelectionSet, fields: &mut IndexMap<&'a Name, Merged<'a>>) -> Result<()> {
        for selection in &set.selections {
            if self.directive(selection, "skip")? == Some(true)
                || self.directive(selection, "include")? == Some(false)
            {
                continue;
            }
            match selection {
                Selection::Field(field) => {
                    let merged = fields
                        .entry(field.response_key())
                        .or_insert(Merged { field, selections: Vec::new() });
                    merged.selections.push(&field.selection_set);
                }
                Selection::InlineFragment(fragment) => self.collect(&fragment.selection_set, fields)?,
                Selection::FragmentSpread(spread) => {
                    if let Some(fragment) = spread.fragment_def(self.document) {
                        self.collect(&fragment.selection_set, fields)?;
                    }
                }
            }
        }
        Ok(())
    }

    fn directive(&self, selection: &Selection, name: &str) -> Result<Option<bool>> {
        let Some(condition) =
            selection.directives().get(name).and_then(|it| it.specified_argument_by_name("if"))
        else {
            return Ok(None);
        };
        let value = self.arguments.evaluate(condition, None)?.and_then(|value| value.as_bool());
        value.map(Some).ok_or_else(|| Error::Invalid(format!("The condition of `@{name}` is null.")))
    }

    /// Plans the fields of a row, and adds what they need to a projection.
    pub(crate) fn row(&self, parent: &Merged<'a>, projection: &mut Projection<'a>) -> Result<Vec<Selected>> {
        let source = projection.source;
        self.object(&parent.selections, |merged| {
            let name = merged.field.name.as_str();
            if name == DOCUMENT_FIELD {
                projection.needs_document = true;
                return Ok(Output::Document(source.hidden_columns()));
            }
            if let Some(relation) = source.exposed.relations.iter().find(|relation| relation.name == name) {
                return self.relation(merged, relation, projection);
            }
            if let Some(relation) = source.paged_relation(name) {
                return self.relation_page(merged, relation, projection);
            }
            let field = source.field(name)?;
            projection.columns.insert(field.column.clone());
            Ok(Output::Column(field.clone()))
        })
    }

    fn relation(
        &self,
        merged: &Merged<'a>,
        relation: &'a ExposedRelation,
        parent: &mut Projection<'a>,
    ) -> Result<Output> {
        let mut projection = Projection::new(&self.sources[relation.target]);
        let fields = self.row(merged, &mut projection)?;
        parent.lookups.push(self.lookup(merged, relation, projection)?);
        let slot = parent.lookups.len();
        Ok(if relation.is_list { Output::Rows(slot, fields) } else { Output::Row(slot, fields) })
    }

    fn relation_page(
        &self,
        merged: &Merged<'a>,
        relation: &'a ExposedRelation,
        parent: &mut Projection<'a>,
    ) -> Result<Output> {
        let target = &self.sources[relation.target];
        let Page { order, cursor, length, projection, fields, .. } = self.page(target, merged)?;
        let mut lookup = self.lookup(merged, relation, projection)?;
        lookup.conditions.extend(cursor.map(|cursor| order.after(&cursor)));
        lookup.cut = if order.is_that_of_stored_keys(target) {
            Cut::First(length)
        } else {
            Cut::Sorted(length, order)
        };
        parent.lookups.push(lookup);
        Ok(Output::Part(parent.lookups.len(), fields))
    }

    fn lookup(
        &self,
        merged: &Merged<'a>,
        relation: &'a ExposedRelation,
        projection: Projection<'a>,
    ) -> Result<Lookup<'a>> {
        let target = projection.source;
        let index = target.indexes.iter().find(|index| index.name == relation.index);
        let lacks_user = target.is_per_user()
            && index.is_some_and(|index| index.columns[0] == *USER_COLUMN)
            && relation.columns[0] != *USER_COLUMN;
        let first = self.first(merged.field)?;
        Ok(Lookup {
            relation,
            prefix: lacks_user.then(|| self.uid()).transpose()?,
            conditions: self.access(target, merged.field, false)?.conditions,
            first,
            cut: first.map_or(Cut::Whole, Cut::First),
            projection,
        })
    }

    /// The rows that `where` selects. In a user table, all callers have only their own, as in SQL.
    pub(crate) fn access(&self, source: &'a Source, field: &Field, is_for_write: bool) -> Result<Access<'_>> {
        let reader = ConditionReader { source, arguments: &self.arguments, is_for_write };
        let mut conditions = reader.read(&self.arguments.get(field, "where")?)?;
        if source.is_per_user() {
            conditions.push(Condition::Compare(USER_COLUMN.into(), TermType::Eq, self.uid()?));
        }
        Ok(Access { tree: &self.tree, source, conditions })
    }

    pub(crate) fn uid(&self) -> Result<Datum> {
        let missing = || ReqlError::new(ErrorKind::Permission, "A user table needs a login with a `uid`.");
        Ok(self.principal.uid().ok_or_else(missing)?.into())
    }

    pub(crate) fn first(&self, field: &Field) -> Result<Option<usize>> {
        match self.arguments.get(field, "first")?.as_number() {
            Some(first) if first < 0.0 => Err(Error::invalid("`first` must not be negative.")),
            Some(first) if first > FIRST_MAX as f64 => {
                Err(Error::TooLarge(format!("`first` exceeds the limit of {FIRST_MAX}.")))
            }
            first => Ok(first.map(|first| first as usize)),
        }
    }

    /// Refuses an operation whose values of `first` alone ask for too many rows.
    pub(crate) fn request_rows(&self, length: usize, projection: &Projection<'_>) -> Result<()> {
        let each = projection.rows_with(|lookup| lookup.first.unwrap_or(1));
        let rows = self.requested_rows.get().saturating_add(length.saturating_mul(each));
        self.requested_rows.set(rows);
        if rows > ROWS_MAX { Err(Error::too_many_rows()) } else { Ok(()) }
    }
}
