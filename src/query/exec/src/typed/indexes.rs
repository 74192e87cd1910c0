//! Reads through indexes whose keys are not what a query writes: those of declared values, and those of SQL.
//!
//! An index has the order of the stored forms. That is the order of the values, except for long decimals, intervals, and a
//! `bigint` below -2^53. Then, or if the index lacks rows, a range becomes a filter, and the rows are sorted.

use std::ops::Bound;
use std::sync::Arc;

use photondb_catalog::Table;
use photondb_datum::{Datum, Text};
use photondb_reql::{Optargs, TermId, TermType as T};
use photondb_table::{DatumRange, ReadOp, Source};

use super::comparisons::Need;
use super::index_key::{IndexKey, KeyValue, Probe, SqlFunction, has_sql_indexes};
use super::rewriter::{Rewriter, Typed};
use super::shape::{LongColumn, Shape};
use super::{Conversion, Named, Result};

impl Rewriter<'_> {
    /// The index that a term uses in a table or a part of it, if its keys need conversions.
    fn index_of(&self, mut input: TermId, user: TermId) -> Result<Option<IndexKey>> {
        let source = self.source;
        let Some(tables) = self.tables else { return Ok(None) };
        let mut option = source.optarg(user, "index");
        while let (T::Between | T::OrderBy, [inner, ..]) = (source.term_type(input), source.args(input)) {
            option = option.or(source.optarg(input, "index"));
            input = *inner;
        }
        let name = option.and_then(|name| match (source.term_type(name), source.args(name)) {
            (T::Asc | T::Desc, [inner]) => source.constant(*inner)?.as_text(),
            _ => source.constant(name)?.as_text(),
        });

        let named =
            if source.term_type(input) == T::Table { tables.named(source, input) } else { Named::Computed };
        let candidates: Vec<&Arc<Table>> = match (named, option, name) {
            (Named::Missing, ..) | (Named::Computed, None, _) => return Ok(None),
            (Named::Table(table), None, _) => return Ok(IndexKey::new(table, &table.primary_key)),
            (Named::Table(table), _, Some(name)) => return self.usable(IndexKey::new(table, name)),
            (Named::Table(table), ..) => vec![table],
            (Named::Computed, ..) => tables.used(source),
        };

        let has_private_index = |table: &&Arc<Table>| {
            let mut names = table.indexes.keys().filter(|known| name.is_none_or(|name| name == *known));
            has_sql_indexes(table)
                && names.any(|name| IndexKey::new(table, name).is_some_and(|it| it.is_private()))
        };
        if candidates.iter().any(has_private_index) {
            return Err(self.error(
                "The index may be one of SQL, whose keys need a conversion. Name its table and the index with literals."
                    .to_owned(),
            ));
        }
        Ok(None)
    }

    fn usable(&self, index: Option<IndexKey>) -> Result<Option<IndexKey>> {
        match index {
            Some(IndexKey { value: KeyValue::Empty, name, .. }) => Err(self.error(format!(
                "Index `{name}` has no entries, because only SQL can evaluate its definition. Use `filter`, or SQL."
            ))),
            other => Ok(other),
        }
    }

    /// The shape of the keys of that index.
    pub(super) fn index_shape(&self, input: TermId, user: TermId) -> Result<Shape> {
        Ok(self.index_of(input, user)?.map_or(Shape::Plain, |index| index.shape))
    }

    /// The argument of `eqJoin` that selects the key for a row.
    pub(super) fn join_key(&mut self, join: TermId, row: &Shape) -> Result<TermId> {
        let arguments = self.source.args(join);
        let index = self.index_of(arguments[2], join)?;
        let shape = index.as_ref().map_or(Shape::Plain, |index| index.shape.clone());
        let selector = self.selector(arguments[1], row, Need::Value, &shape)?.id;
        let Some(index) = index else { return Ok(selector) };
        if !self.is_complete(&index) {
            return Err(self.error(format!(
                "Index `{}` may lack rows for which only SQL can evaluate its definition. Use `innerJoin`, or SQL.",
                index.name
            )));
        }
        if !index.is_wrapped() {
            return Ok(selector);
        }

        // A join leaves out the rows whose key is null, so that one is not wrapped.
        let wrap = self.add_function(|this, variable| {
            let operands = [this.add_variable(variable), this.literal(Datum::Null)];
            let is_null = this.add(T::Eq, operands);
            let null = this.literal(Datum::Null);
            let key = this.add_variable(variable);
            let wrapped = this.wrapped(key, index.wrapped_places());
            Ok(this.add(T::Branch, [is_null, null, wrapped]))
        })?;
        self.add_function(|this, variable| {
            let key = this.selected(selector, variable);
            Ok(this.add(T::Funcall, [wrap, key]))
        })
    }

    /// `eqJoin` on an index of intervals, which has equal ones under different keys. It becomes a join with a condition.
    fn join_by_length(&mut self, id: TermId, left: TermId, row: Shape) -> Result<Option<Typed>> {
        let source = self.source;
        let &[_, selector, table] = source.args(id) else { return Ok(None) };
        let index = self.index_of(table, id)?;
        let Some(index) = index.filter(|index| index.shape.has_intervals()) else { return Ok(None) };
        if self.is_feed {
            return Err(self.error(format!(
                "A changefeed cannot join on the index `{}`, which has equal intervals under different keys.",
                index.name
            )));
        }
        let term = match source.optarg(id, "outer").map(|outer| source.constant(outer)) {
            None | Some(Some(Datum::Bool(false))) => T::InnerJoin,
            Some(Some(Datum::Bool(true))) => T::OuterJoin,
            Some(_) => {
                return Err(self.error("For this index, `outer` must be a literal boolean.".to_owned()));
            }
        };

        let table = self.visit(table)?;
        let right = self.listed_rows(id, table.id, &index)?;
        let selector = self.selector(selector, &row, Need::Value, &index.shape)?.id;
        let is_match = self.add_function_of_two(|this, left, right| {
            // A row without a key joins nothing, not even the rows that have null.
            let parts = [this.selected(selector, left), this.literal(false)];
            let key = this.add(T::Default, parts);
            let key = this.ordered(key, &index.shape);
            let value = this.ordered_value(&index, right);
            if index.is_multi { this.add(T::Contains, [value, key]) } else { this.add(T::Eq, [key, value]) }
        });
        let shape = Shape::object([("left".into(), row), ("right".into(), table.shape.element())]).list();
        Ok(Some(Typed { id: self.add(term, [left, right, is_match]), shape }))
    }

    /// What a field's name or a function selects of the row in a variable.
    fn selected(&mut self, selector: TermId, row: i64) -> TermId {
        let row = self.add_variable(row);
        match self.term_type(selector) {
            T::Func => self.add(T::Funcall, [selector, row]),
            _ => self.add(T::Bracket, [row, selector]),
        }
    }

    fn wrapped(&mut self, key: TermId, places: Datum) -> TermId {
        self.has_misread_values |= !places.is_null();
        self.convert(key, Conversion::Wrapped, places)
    }

    /// Whether an index has an entry for each row that its definition describes now.
    fn is_complete(&mut self, index: &IndexKey) -> bool {
        match (&index.value, index.id) {
            (KeyValue::Sql(sql), Some(id)) if sql.can_fail => {
                let source = Source::Index { index: id, ranges: vec![DatumRange::all()] };
                self.assume(Probe::AllRows(ReadOp::new(index.table.id, source)))
            }
            _ => true,
        }
    }

    /// Whether a probe holds. The plan is only used again while it does.
    fn assume(&mut self, probe: Probe) -> bool {
        let holds = self.tables.and_then(|tables| tables.shards).is_none_or(|shards| probe.holds(shards));
        self.probes.push(probe);
        holds
    }

    /// An index of nothing but a column.
    pub(super) fn index_on(&self, column: &LongColumn) -> Option<IndexKey> {
        self.tables?.shards?;
        let table = &column.table;
        let names = [&table.primary_key].into_iter().chain(table.indexes.keys());
        names.filter_map(|name| IndexKey::new(table, name)).find(
            |index| matches!(&index.value, KeyValue::Fields(fields) if *fields == [column.name.clone()]),
        )
    }

    /// Whether an index has the order of its values now.
    pub(super) fn is_in_order(&mut self, index: &IndexKey) -> bool {
        if index.shape.has_decimals() || index.shape.has_intervals() {
            return false;
        }
        let first = if let Shape::Tuple(parts) = &index.shape { &parts[0] } else { &index.shape };
        if !first.has_long_numbers() {
            return true;
        }

        let is_array = !matches!(index.shape, Shape::Long(_));
        let bound = |text: &str| {
            let key = if is_array { Datum::array([text.into()]) } else { text.into() };
            Conversion::Wrapped.apply_at(key.clone(), &index.wrapped_places()).unwrap_or(key)
        };
        let negative = DatumRange::new(Bound::Included(bound("-")), Bound::Excluded(bound(".")));
        let source = match index.id {
            Some(index) => Source::Index { index, ranges: vec![negative] },
            None => Source::Primary(negative),
        };
        self.assume(Probe::NoEntries(ReadOp::new(index.table.id, source)))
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
        let key = IndexKey::new(table, &table.primary_key).filter(|key| key.shape.has_long_numbers())?;
        Some(self.is_in_order(&key))
    }

    /// Copies a term that reads such an index. `None` for other terms.
    pub(super) fn indexed(
        &mut self,
        id: TermId,
        term: T,
        input: TermId,
        shape: &Shape,
    ) -> Result<Option<Typed>> {
        let source = self.source;
        let uses_index = match term {
            T::EqJoin => return self.join_by_length(id, input, shape.element()),
            T::Get | T::GetAll | T::Between => true,
            T::OrderBy | T::Min | T::Max | T::Sum | T::Avg | T::Distinct | T::Group => {
                source.optarg(id, "index").is_some()
            }
            _ => false,
        };
        let has_idle_selector =
            uses_index && term == T::OrderBy && self.orders_ties_like_index(id) == Some(true);
        let arguments = if has_idle_selector { &source.args(id)[..1] } else { source.args(id) };
        let index = if uses_index { self.index_of(arguments[0], id)? } else { None };
        let Some(index) = index else {
            if has_idle_selector {
                return Ok(Some(Typed { id: self.add_like(id, vec![input], &[])?, shape: shape.clone() }));
            }
            return Ok(None);
        };
        let row = shape.element();
        let is_complete = self.is_complete(&index);
        let mut ids = vec![input];
        let copy = match term {
            T::Group if is_complete && !index.is_wrapped() && self.key_places(&index.shape).is_null() => {
                return Ok(None);
            }
            T::Group => return self.groups_without_index(id, input, &index).map(Some),
            T::GetAll if !is_complete || index.shape.has_intervals() => {
                self.without_index(id, input, &index, Need::Order)?
            }
            T::Distinct if !is_complete => self.without_index(id, input, &index, Need::Value)?,
            T::Distinct => {
                let keys = self.add_like(id, ids, &[])?;
                self.unwrapped_keys(keys, &index)?
            }
            T::Get | T::GetAll => {
                for key in &arguments[1..] {
                    ids.push(self.index_key(*key, &index)?);
                }
                self.add_like(id, ids, &[])?
            }
            T::Sum | T::Avg if !index.is_multi && index.shape.has_long_numbers() => {
                self.without_index(id, input, &index, Need::Number)?
            }
            _ if !is_complete || !self.is_in_order(&index) => {
                self.without_index(id, input, &index, Need::Order)?
            }
            T::Between => {
                for bound in &arguments[1..] {
                    let bound = self.bound(*bound, &index.shape)?;
                    let bound = self.convert(bound, Conversion::Bound, index.shape.all_places());
                    ids.push(self.wrapped(bound, index.wrapped_places()));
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

    /// An argument of `get` or `getAll`, which may be `r.args`.
    fn index_key(&mut self, id: TermId, index: &IndexKey) -> Result<TermId> {
        if let (T::Args, [keys]) = (self.source.term_type(id), self.source.args(id)) {
            let mut keys = self.key(*keys, &index.shape.clone().list())?;
            if index.is_wrapped() {
                keys = self.wrapped(keys, Datum::array([Datum::Bool(true), index.wrapped_places()]));
            }
            return Ok(self.at(id, |this| this.add(T::Args, [keys])));
        }
        if index.computes_decimals() {
            let key = self.visit(id)?.id;
            return Ok(self.coerce(key, Conversion::NoNumber));
        }
        let key = self.key(id, &index.shape)?;
        Ok(self.wrapped(key, index.wrapped_places()))
    }

    /// An argument of `between`, in which the values with several spellings have the stored one.
    fn bound(&mut self, id: TermId, key: &Shape) -> Result<TermId> {
        let bound = self.visit(id)?;
        let places = key.spelled_places(&|scalar| self.may_be_spelling(&bound, scalar));
        Ok(self.convert_spellings(bound.id, Conversion::Bound, places))
    }

    fn unwrapped_keys(&mut self, keys: TermId, index: &IndexKey) -> Result<TermId> {
        if !index.is_wrapped() {
            return Ok(keys);
        }
        let unwrap = self.add_function(|this, variable| {
            let key = this.add_variable(variable);
            Ok(this.convert(key, Conversion::Unwrapped, index.wrapped_places()))
        })?;
        Ok(self.add(T::Map, [keys, unwrap]))
    }

    /// The rows that the index describes and a term selects, from a scan.
    fn listed_rows(&mut self, id: TermId, input: TermId, index: &IndexKey) -> Result<TermId> {
        let source = self.source;
        let term = source.term_type(id);
        let is_scannable = match index.value {
            KeyValue::Function => false,
            _ if index.is_multi => matches!(term, T::GetAll | T::EqJoin) && index.has_interval_array(),
            _ => true,
        };
        if !is_scannable || self.is_feed && term == T::OrderBy {
            let (problem, remedy) = match &index.shape {
                shape if shape.has_intervals() => {
                    ("has intervals in the order of their strings", "Use `filter`")
                }
                shape if shape.has_long_numbers() => (
                    "has long numbers in the order of their strings",
                    "Create one on their `coerceTo(\"number\")`",
                ),
                _ => ("may lack rows for which only SQL can evaluate its definition", "Use `filter`"),
            };
            return Err(self.error(format!("Index `{}` {problem}. {remedy}.", index.name)));
        }

        let is_listed = self.add_function(|this, row| {
            let mut conditions = this.has_entry(index, row);
            match (term, source.args(id)) {
                (T::Between, [_, lower, upper]) => {
                    let from = if this.is_open(id, "left_bound", false)? { T::Gt } else { T::Ge };
                    let to = if this.is_open(id, "right_bound", true)? { T::Lt } else { T::Le };
                    for (relation, bound) in [(from, lower), (to, upper)] {
                        let operands = [this.index_value(index, row), this.bound(*bound, &index.shape)?];
                        let operands = operands.map(|operand| this.sort_key(operand, index));
                        conditions.push(this.add(relation, operands));
                    }
                }
                (T::GetAll, [_, keys @ ..]) => conditions.push(this.is_among(keys, index, row)?),
                _ => {}
            }
            Ok(this.add(T::And, conditions))
        })?;
        Ok(self.add(T::Filter, [input, is_listed]))
    }

    /// The conditions under which the index describes the row in a variable.
    fn has_entry(&mut self, index: &IndexKey, row: i64) -> Vec<TermId> {
        let KeyValue::Sql(sql) = &index.value else {
            let fields = if let KeyValue::Fields(fields) = &index.value { &fields[..] } else { &[] };
            let has_field = |field: &Text| {
                let parts = [self.add_variable(row), self.literal(field.clone())];
                self.add(T::HasFields, parts)
            };
            return fields.iter().map(has_field).collect();
        };

        // A key is not null, and has no part that is.
        let positions = if sql.form.parts.len() > 1 { 0..sql.form.parts.len() } else { 0..0 };
        let is_present = |position: Option<usize>| {
            let mut value = self.stored_key(sql, row);
            if let Some(position) = position {
                let position = self.literal(position as u32);
                value = self.add(T::Nth, [value, position]);
            }
            let null = self.literal(Datum::Null);
            self.add(T::Ne, [value, null])
        };
        [None].into_iter().chain(positions.map(Some)).map(is_present).collect()
    }

    /// Whether the key of the row in a variable is among the arguments of `getAll`.
    fn is_among(&mut self, keys: &[TermId], index: &IndexKey, row: i64) -> Result<TermId> {
        let keys = keys.iter().map(|key| self.key(*key, &index.shape)).collect::<Result<Vec<_>>>()?;
        let keys = self.add(T::MakeArray, keys);
        let keys = self.ordered(keys, &index.shape.clone().list());
        let value = self.ordered_value(index, row);
        if !index.is_multi {
            return Ok(self.add(T::Contains, [keys, value]));
        }
        let shared = self.add(T::SetIntersection, [keys, value]);
        let is_empty = self.add(T::IsEmpty, [shared]);
        Ok(self.add(T::Not, [is_empty]))
    }

    /// The value of an index for the row in a variable, as its type compares it. For a multi index, an array of them.
    fn ordered_value(&mut self, index: &IndexKey, row: i64) -> TermId {
        let value = self.index_value(index, row);
        let shape = if index.is_multi { index.shape.clone().list() } else { index.shape.clone() };
        self.ordered(value, &shape)
    }

    /// A value that sorts as a key or a bound would in a faithful index.
    fn sort_key(&mut self, key: TermId, index: &IndexKey) -> TermId {
        let ordered = self.ordered(key, &index.shape);
        self.wrapped(ordered, index.wrapped_places())
    }

    fn groups_without_index(&mut self, id: TermId, input: TermId, index: &IndexKey) -> Result<Typed> {
        let source = self.source;
        let row = Shape::of_rows(&index.table);
        let mut arguments = vec![self.listed_rows(id, input, index)?];
        let (selectors, mut keys) = self.selectors(&source.args(id)[1..], &row, Need::Key)?;
        arguments.extend(selectors);
        arguments.push(self.add_function(|this, row| {
            let value = this.index_value(index, row);
            Ok(this.as_key(value, &index.shape))
        })?);
        keys.push(index.shape.clone());

        let mut key = if keys.len() == 1 { keys.remove(0) } else { Shape::tuple(keys) };
        let mut options = Optargs::new();
        if let Some(multi) = source.optarg(id, "multi") {
            options.push(("multi".into(), self.visit(multi)?.id));
            key = key.unknown_part();
        }
        Ok(Typed { id: self.add_with(T::Group, arguments, options), shape: Shape::grouped(key, row.list()) })
    }

    /// The same result from the rows that the index describes.
    fn without_index(&mut self, id: TermId, input: TermId, index: &IndexKey, need: Need) -> Result<TermId> {
        let source = self.source;
        let term = source.term_type(id);
        let rows = self.listed_rows(id, input, index)?;
        if matches!(term, T::Between | T::GetAll) {
            return Ok(rows);
        }
        let is_descending = source.optarg(id, "index").is_some_and(|name| source.term_type(name) == T::Desc);
        let directed =
            |this: &mut Self, selector| if is_descending { this.add(T::Desc, [selector]) } else { selector };
        let selector = self.add_function(|this, row| {
            let value = Typed { id: this.index_value(index, row), shape: index.shape.clone() };
            Ok(match need {
                Need::Order => this.sort_key(value.id, index),
                _ => this.needed(value, need, &Shape::Plain),
            })
        })?;
        if term == T::Distinct {
            let keys = self.add(T::Map, [rows, selector]);
            return Ok(self.add(T::Distinct, [keys]));
        }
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
        let names = match &index.value {
            KeyValue::Sql(sql) => {
                let key = self.stored_key(sql, row);
                return self.convert(key, Conversion::Unwrapped, index.wrapped_places());
            }
            KeyValue::Fields(names) => &names[..],
            KeyValue::Function | KeyValue::Empty => &[],
        };
        let mut fields = Vec::new();
        for field in names {
            let parts = [self.add_variable(row), self.literal(field.clone())];
            fields.push(self.add(T::Bracket, parts));
        }
        if let [field] = fields[..] { field } else { self.add(T::MakeArray, fields) }
    }

    /// The result of an index's function for the row in a variable, or null.
    fn stored_key(&mut self, sql: &SqlFunction, row: i64) -> TermId {
        let call = [self.copy_from(&sql.function, sql.function.root()), self.add_variable(row)];
        let parts = [self.add(T::Funcall, call), self.literal(Datum::Null)];
        self.add(T::Default, parts)
    }

    fn is_open(&self, id: TermId, option: &str, by_default: bool) -> Result<bool> {
        let Some(value) = self.source.optarg(id, option) else { return Ok(by_default) };
        match self.source.constant(value).and_then(Datum::as_str) {
            Some("open") => Ok(true),
            Some("closed") => Ok(false),
            _ => {
                Err(self.error(format!("For this index, `{option}` must be the literal `open` or `closed`.")))
            }
        }
    }
}
