//! Reads through indexes of long numbers.
//!
//! An index has the order of their stored forms. For a `bigint`, that is the order of the numbers unless one is below -2^53.
//! Otherwise, a range becomes a filter, and the rows are sorted.

use std::ops::Bound;
use std::sync::Arc;

use photondb_base::{IndexId, IndexKind};
use photondb_catalog::Table;
use photondb_datum::{Datum, Text};
use photondb_reql::index_function::IndexFunction;
use photondb_reql::{TermId, TermType as T};
use photondb_table::{DatumRange, ReadOp, Source};

use super::comparisons::Need;
use super::rewriter::{Rewriter, Typed};
use super::shape::{LongColumn, Shape};
use super::{Conversion, Named, Result};
use crate::tables::TableStore;

/// A primary key or an index with long numbers.
pub(super) struct IndexKey {
    table: Arc<Table>,
    /// `None` for the primary key.
    id: Option<IndexId>,
    name: Text,
    /// Several form an array. There are none if another function returns long decimals.
    fields: Vec<Text>,
    is_multi: bool,
    shape: Shape,
}

/// A search for integers below -2^53 in an index.
#[derive(Clone)]
pub(crate) struct Probe(ReadOp);

impl Probe {
    /// If the index cannot be read, neither can the query.
    pub(crate) fn finds_nothing(&self, shards: &TableStore) -> bool {
        !shards.has_entries(&self.0)
    }
}

impl IndexKey {
    fn new(table: &Arc<Table>, name: &Text) -> Option<Self> {
        let (row, mut computed) = (Shape::of_rows(table), Shape::Plain);
        let (id, fields, is_multi) = if *name == table.primary_key {
            (None, vec![name.clone()], false)
        } else {
            let index = table.indexes.get(name)?;
            let IndexKind::Ordered { multi, .. } = index.kind else { return None };
            let function = IndexFunction::decode(&index.function).ok()?;
            let fields = function.fields().unwrap_or_default();
            if fields.is_empty() {
                let ast = &function.function;
                let result =
                    Rewriter::new(ast, None, &[]).function(ast.root(), std::slice::from_ref(&row)).ok()?;
                computed = Some(result.shape).filter(Shape::has_decimals)?;
            }
            (Some(index.id), fields, multi)
        };
        let shape = match &fields[..] {
            [] => computed,
            [field] => row.field(field),
            _ => Shape::tuple(fields.iter().map(|field| row.field(field))),
        };
        let shape = if is_multi { shape.element() } else { shape };
        (!shape.is_plain()).then(|| Self {
            table: Arc::clone(table),
            id,
            name: name.clone(),
            fields,
            is_multi,
            shape,
        })
    }
}

impl Rewriter<'_> {
    /// The index that a term uses in a table or a part of it, if it has long numbers.
    fn index_of(&self, mut input: TermId, user: TermId) -> Option<IndexKey> {
        let source = self.source;
        let mut name = source.optarg(user, "index");
        while matches!(source.term_type(input), T::Between | T::OrderBy) {
            name = name.or(source.optarg(input, "index"));
            input = *source.args(input).first()?;
        }
        let tables = self.tables.filter(|_| source.term_type(input) == T::Table)?;
        let Named::Table(table) = tables.named(source, input) else { return None };
        let name = match name.map(|name| (name, source.args(name))) {
            None => &table.primary_key,
            Some((name, inner)) => source.constant(inner.first().copied().unwrap_or(name))?.as_text()?,
        };
        IndexKey::new(table, name)
    }

    /// The shape of the keys of that index.
    pub(super) fn index_shape(&self, input: TermId, user: TermId) -> Shape {
        self.index_of(input, user).map_or(Shape::Plain, |index| index.shape)
    }

    /// An index of nothing but a column.
    pub(super) fn index_on(&self, column: &LongColumn) -> Option<IndexKey> {
        self.tables?.shards?;
        let table = &column.table;
        let names = [&table.primary_key].into_iter().chain(table.indexes.keys());
        names
            .filter_map(|name| IndexKey::new(table, name))
            .find(|index| index.fields == [column.name.clone()])
    }

    /// Whether an index has the order of its numbers now.
    pub(super) fn is_in_order(&mut self, index: &IndexKey) -> bool {
        if index.shape.has_decimals() {
            return false;
        }
        let is_array = !matches!(index.shape, Shape::Long(_));
        let bound = |text: &str| if is_array { Datum::array([text.into()]) } else { text.into() };
        let negative = DatumRange::new(Bound::Included(bound("-")), Bound::Excluded(bound(".")));
        let source = match index.id {
            _ if matches!(&index.shape, Shape::Tuple(parts) if parts[0].is_plain()) => return true,
            Some(index) => Source::Index { index, ranges: vec![negative] },
            None => Source::Primary(negative),
        };
        let probe = Probe(ReadOp::new(index.table.id, source));
        let is_in_order =
            self.tables.and_then(|tables| tables.shards).is_none_or(|shards| probe.finds_nothing(shards));
        self.probes.push(probe);
        is_in_order
    }

    /// Whether `orderBy(PRIMARY_KEY, {index})` has nothing to sort, although that key has long numbers.
    fn orders_ties_like_index(&mut self, id: TermId) -> Option<bool> {
        let source = self.source;
        let &[mut input, selector] = source.args(id) else { return None };
        if source.term_type(input) == T::Between {
            input = *source.args(input).first()?;
        }
        if source.term_type(input) != T::Table {
            return None;
        }
        let Named::Table(table) = self.tables?.named(source, input) else { return None };

        let is_descending = source.term_type(selector) == T::Desc;
        let field = if is_descending { *source.args(selector).first()? } else { selector };
        let has_same_direction = is_descending == (source.term_type(source.optarg(id, "index")?) == T::Desc);
        if *source.constant(field)?.as_text()? != table.primary_key || !has_same_direction {
            return None;
        }
        Some(self.is_in_order(&IndexKey::new(table, &table.primary_key)?))
    }

    /// Copies a term that reads an index of long numbers. `None` for other terms.
    pub(super) fn indexed(
        &mut self,
        id: TermId,
        term: T,
        input: TermId,
        shape: &Shape,
    ) -> Result<Option<Typed>> {
        let source = self.source;
        let uses_index = match term {
            T::Get | T::GetAll | T::Between => true,
            T::OrderBy | T::Min | T::Max | T::Sum | T::Avg | T::Distinct => {
                source.optarg(id, "index").is_some()
            }
            _ => false,
        };
        let has_idle_selector =
            uses_index && term == T::OrderBy && self.orders_ties_like_index(id) == Some(true);
        let arguments = if has_idle_selector { &source.args(id)[..1] } else { source.args(id) };
        let Some(index) = uses_index.then(|| self.index_of(arguments[0], id)).flatten() else {
            if has_idle_selector {
                return Ok(Some(Typed { id: self.add_like(id, vec![input], &[])?, shape: shape.clone() }));
            }
            return Ok(None);
        };
        let row = shape.element();
        let mut ids = vec![input];
        let copy = match term {
            T::Get | T::GetAll | T::Distinct => {
                for key in &arguments[1..] {
                    if index.fields.is_empty() && source.term_type(*key) != T::Args {
                        let key = self.visit(*key)?.id;
                        ids.push(self.coerce(key, Conversion::NoNumber));
                        continue;
                    }
                    ids.push(self.key(*key, &index.shape)?);
                }
                self.add_like(id, ids, &[])?
            }
            T::Sum | T::Avg if !index.is_multi => self.without_index(id, input, &index, Need::Number)?,
            _ if !self.is_in_order(&index) => self.without_index(id, input, &index, Need::Order)?,
            T::Between => {
                for bound in &arguments[1..] {
                    let bound = self.visit(*bound)?.id;
                    ids.push(self.convert(bound, Conversion::Bound, index.shape.all_places()));
                }
                self.add_like(id, ids, &[])?
            }
            _ => {
                ids.extend(self.selectors(&arguments[1..], &row, Need::Order)?.0);
                self.add_like(id, ids, &[])?
            }
        };
        let shape = match term {
            T::Get | T::Min | T::Max => row,
            T::Sum | T::Avg => Shape::Literal,
            T::Distinct => index.shape.list(),
            _ => shape.clone(),
        };
        Ok(Some(Typed { id: copy, shape }))
    }

    /// The same result from the rows that the index has.
    fn without_index(&mut self, id: TermId, input: TermId, index: &IndexKey, need: Need) -> Result<TermId> {
        let source = self.source;
        let term = source.term_type(id);
        if index.is_multi || index.fields.is_empty() || self.is_feed && term == T::OrderBy {
            return Err(self.error(format!(
                "Index `{}` has long numbers in the order of their strings. Create one on their `coerceTo(\"number\")`.",
                index.name
            )));
        }
        let is_listed = self.add_function(|this, row| {
            let mut conditions = Vec::new();
            for field in &index.fields {
                let parts = [this.add_variable(row), this.literal(field.clone())];
                conditions.push(this.add(T::HasFields, parts));
            }
            if let (T::Between, [_, lower, upper]) = (term, source.args(id)) {
                let from = if this.is_open(id, "left_bound", false)? { T::Gt } else { T::Ge };
                let to = if this.is_open(id, "right_bound", true)? { T::Lt } else { T::Le };
                for (relation, bound) in [(from, lower), (to, upper)] {
                    let bound = this.visit(*bound)?.id;
                    let operands =
                        [this.index_value(index, row), bound].map(|it| this.ordered(it, &index.shape));
                    conditions.push(this.add(relation, operands));
                }
            }
            Ok(this.add(T::And, conditions))
        })?;
        let rows = self.add(T::Filter, [input, is_listed]);
        if term == T::Between {
            return Ok(rows);
        }
        let is_descending = source.optarg(id, "index").is_some_and(|name| source.term_type(name) == T::Desc);
        let directed =
            |this: &mut Self, selector| if is_descending { this.add(T::Desc, [selector]) } else { selector };
        let selector = self.add_function(|this, row| {
            let value = Typed { id: this.index_value(index, row), shape: index.shape.clone() };
            Ok(this.needed(value, need, &Shape::Plain))
        })?;
        let mut arguments = vec![rows, directed(self, selector)];
        let row = Shape::of_rows(&index.table);
        arguments.extend(self.selectors(&source.args(id)[1..], &row, need)?.0);

        // An index has equal values in the order of their primary keys, on which paging relies.
        if term == T::OrderBy && index.id.is_some() {
            let primary_key = &index.table.primary_key;
            let selector = self.add_function(|this, variable| {
                let parts = [this.add_variable(variable), this.literal(primary_key.clone())];
                let key = Typed { id: this.add(T::Bracket, parts), shape: row.field(primary_key) };
                Ok(this.needed(key, need, &Shape::Plain))
            })?;
            arguments.push(directed(self, selector));
        }
        Ok(self.add(term, arguments))
    }

    /// The value of an index for the row in a variable.
    fn index_value(&mut self, index: &IndexKey, row: i64) -> TermId {
        let mut fields = Vec::new();
        for field in &index.fields {
            let parts = [self.add_variable(row), self.literal(field.clone())];
            fields.push(self.add(T::Bracket, parts));
        }
        if let [field] = fields[..] { field } else { self.add(T::MakeArray, fields) }
    }

    fn is_open(&self, id: TermId, option: &str, by_default: bool) -> Result<bool> {
        let Some(value) = self.source.optarg(id, option) else { return Ok(by_default) };
        match self.source.constant(value).and_then(Datum::as_str) {
            Some("open") => Ok(true),
            Some("closed") => Ok(false),
            _ => Err(self.error(format!(
                "For an index of long numbers, `{option}` must be the literal `open` or `closed`."
            ))),
        }
    }
}
