//! The fields of `Mutation`. Each evaluates to `[count, rows]`.

use std::collections::BTreeMap;

use apollo_compiler::executable::Field;
use photondb_catalog::graphql::{DOCUMENT_FIELD, RootField};
use photondb_datum::{Datum, Text};
use photondb_reql::{TermId, TermType as T};

use crate::access::compound;
use crate::arguments::{entries, items};
use crate::error::{Error, Result};
use crate::limits::ROWS_MAX;
use crate::response::{Output, Selected};
use crate::row_limit::{Extent, within_limit};
use crate::rows::Projection;
use crate::scalars::to_written;
use crate::selection::{Contents, Merged, Planner, RootTerm};
use crate::source::Source;

const ROWS_TOO_LARGE: &str = "The written rows are too large to return. Select only `count`, or write fewer.";

impl<'a> Planner<'a> {
    pub(crate) fn mutation(
        &self,
        root: RootField,
        source: &'a Source,
        merged: &Merged<'a>,
    ) -> Result<(RootTerm<'a>, Vec<Selected>)> {
        let tree = &self.tree;
        let mut projection = Projection::new(source);
        let mut returns_rows = false;
        let fields = self.object(&merged.selections, |merged| {
            if merged.field.name == "count" {
                return Ok(Output::Number(0));
            }
            returns_rows = true;
            Ok(Output::Rows(1, self.row(merged, &mut projection)?))
        })?;
        self.request_rows(1, &projection)?;
        let field = merged.field;
        let (term, arguments, side) = match root {
            RootField::Insert => {
                (T::Insert, vec![tree.table(source), self.new_rows(source, field)?], "new_val")
            }
            RootField::Update => {
                (T::Update, vec![self.matches(source, field)?, self.patch(source, field)?], "new_val")
            }
            _ => (T::Delete, vec![self.matches(source, field)?], "old_val"),
        };
        let write = tree.with_options(
            term,
            arguments,
            returns_rows.then(|| ("return_changes", tree.value("always"))),
        );
        let result = tree.bind(write, |summary| {
            let count = || {
                tree.term(
                    T::Add,
                    ["inserted", "replaced", "unchanged", "deleted"].map(|it| tree.field(summary, it)),
                )
            };
            let rows = returns_rows.then(|| {
                let changes = || tree.term(T::Default, [tree.field(summary, "changes"), tree.empty_array()]);
                // A row is null if a trigger has skipped it, or the rules hide it from its writer.
                let visible = tree.each(T::Filter, changes(), |change| tree.has(change, side));
                let rows = tree.each(T::Map, visible, |change| tree.field(change, side));

                // ReQL leaves out the changes that exceed the memory of the query, with a warning.
                let is_cut = tree.term(T::Lt, [tree.term(T::Count, [changes()]), count()]);
                let refusal = tree.term(T::Error, [tree.value(ROWS_TOO_LARGE)]);
                let whole = tree.term(T::Branch, [is_cut, refusal, projection.array(tree, rows, ROWS_MAX)]);
                within_limit(tree, count(), whole)
            });
            tree.term(T::MakeArray, [count()].into_iter().chain(rows))
        });
        let contents =
            if returns_rows { Contents::Rows(Extent::Written, projection) } else { Contents::NoRows };
        Ok((RootTerm { term: result, contents }, fields))
    }

    fn matches(&self, source: &'a Source, field: &Field) -> Result<TermId> {
        // GraphQL would drop the condition, and the write would reach more rows than were meant.
        if let Some(name) =
            field.specified_argument_by_name("where").and_then(|it| self.arguments.find_unset(it))
        {
            return Err(Error::Invalid(format!("`where` of a mutation uses `${name}`, which has no value.")));
        }
        Ok(self.access(source, field, true)?.unordered())
    }

    fn new_rows(&self, source: &Source, field: &Field) -> Result<TermId> {
        let rows = items(&self.arguments.get(field, "rows")?);
        let documents: Vec<_> =
            rows.iter().map(|row| columns(source, row).map(Datum::object)).collect::<Result<_>>()?;
        // Only the insert of a single document begins on the thread of its connection.
        Ok(self.tree.value(compound(documents)))
    }

    /// Replaces the named fields. Without `literal`, `update` would merge an object into the former one.
    fn patch(&self, source: &Source, field: &Field) -> Result<TermId> {
        let tree = &self.tree;
        let mut fields = Vec::new();
        for (name, value) in columns(source, &self.arguments.get(field, "set")?)? {
            self.arguments.count_condition()?;
            let is_object = value.as_object().is_some();
            let value = tree.value(value);
            fields.push((name, if is_object { tree.term(T::Literal, [value]) } else { value }));
        }
        Ok(tree.with_options(T::MakeObj, [], fields))
    }
}

/// The values of an input object by their names in documents.
fn columns(source: &Source, input: &Datum) -> Result<BTreeMap<Text, Datum>> {
    let further = input.get(DOCUMENT_FIELD).unwrap_or(Datum::Null);
    if !further.is_null() && !further.is_plain_object() {
        return Err(Error::Invalid(format!("`{DOCUMENT_FIELD}` must be an object.")));
    }
    let mut columns: BTreeMap<_, _> = entries(&further).collect();
    if let Some(hidden) = source.hidden_columns().iter().find(|name| columns.contains_key(*name)) {
        return Err(Error::Invalid(format!("`{hidden}` cannot be written.")));
    }
    for (name, value) in entries(input).filter(|(name, _)| *name != *DOCUMENT_FIELD) {
        let field = source.field(&name)?;
        columns.insert(field.column.clone(), to_written(field, &value)?);
    }
    Ok(columns)
}
