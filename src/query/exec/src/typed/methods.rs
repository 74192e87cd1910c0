//! The terms that work on a sequence or an object: which arguments see its values, and what they return.

use photondb_datum::Datum;
use photondb_reql::{TermId, TermType as T};

use super::comparisons::Need;
use super::rewriter::{Rewriter, Typed};
use super::shape::Shape;
use super::{Conversion, Result};

/// The further arguments of a term, and the shape of its result.
type Rest = (Vec<TermId>, Shape);

impl Rewriter<'_> {
    pub(super) fn method(&mut self, id: TermId, term: T) -> Result<Typed> {
        let first = self.visit(self.source.args(id)[0])?;
        // Most terms are applied to each group.
        let (key, input) = match &first.shape {
            Shape::Grouped(group) => (Some(group.0.clone()), group.1.clone()),
            other => (None, other.clone()),
        };
        let rows = Typed { id: first.id, shape: input.clone() };
        let mut special = self.indexed(id, term, first.id, &input)?;
        if special.is_none() && matches!(term, T::Sum | T::Avg) {
            special = self.exact_sum(id, term, &rows)?;
        }
        let Typed { id: copy, shape } = match special {
            Some(copy) => copy,
            None => self.unindexed(id, term, rows)?,
        };
        let copy = if term == T::Distinct { self.distinct_values(id, copy, &shape)? } else { copy };
        let shape = match key {
            Some(key) if term == T::Ungroup => {
                Shape::object([("group".into(), key), ("reduction".into(), input)]).list()
            }
            Some(key) => Shape::grouped(key, shape),
            None => shape,
        };
        let is_sorted = matches!(term, T::Ungroup | T::Distinct);
        Ok(Typed { id: if is_sorted { self.sorted(copy, term, &shape)? } else { copy }, shape })
    }

    /// Distinct decimals or intervals, and the groups of these, in the order of their type.
    fn sorted(&mut self, sequence: TermId, term: T, shape: &Shape) -> Result<TermId> {
        let Shape::List(element) = shape else { return Ok(sequence) };
        let key = if term == T::Ungroup { element.field("group") } else { Shape::clone(element) };
        let is_scalar = matches!(key, Shape::Long(_) | Shape::Spelled { .. });
        if !is_scalar || !key.has_decimals() && !key.has_intervals() {
            return Ok(sequence);
        }
        let selector = self.add_function(|this, variable| {
            let mut value = this.add_variable(variable);
            if term == T::Ungroup {
                let name = this.literal("group");
                value = this.add(T::Bracket, [value, name]);
            }
            Ok(if key.has_intervals() {
                this.by_length(value, &key)
            } else {
                this.coerce(value, Conversion::Order)
            })
        })?;
        Ok(self.add(T::OrderBy, [sequence, selector]))
    }

    fn unindexed(&mut self, id: TermId, term: T, mut first: Typed) -> Result<Typed> {
        let arguments = &self.source.args(id)[1..];
        let row = row_of(&first.shape);
        let (rest, shape) = match term {
            T::Filter if arguments.len() == 1 && self.names_interval(arguments[0], &row) => {
                let others = self.pattern_without_intervals(arguments[0], &row)?;
                first.id = self.add_like(id, vec![first.id, others], &[])?;
                (vec![self.pattern_with_intervals(arguments[0], &row)?], first.shape.clone())
            }
            T::Filter => (vec_of(arguments, |argument| self.pattern(argument, &row))?, first.shape.clone()),
            T::OrderBy => (self.selectors(arguments, &row, Need::Order)?.0, first.shape.clone()),
            T::Min | T::Max => (self.selectors_or_rows(id, &row, Need::Order)?, row.clone()),
            T::Sum | T::Avg => (self.selectors_or_rows(id, &row, Need::Number)?, Shape::Literal),
            T::Percentile | T::Correlation | T::Resample | T::MovingAverage | T::Rate | T::Fft => {
                (self.statistics_arguments(term, arguments, &row)?, Shape::Plain)
            }
            T::Count | T::Contains | T::OffsetsOf => {
                (self.predicates(arguments, &mut first)?, Shape::Literal)
            }
            T::Difference | T::SetDifference | T::SetIntersection | T::SetUnion
                if !first.shape.is_plain() =>
            {
                (vec_of(arguments, |argument| self.key(argument, &first.shape))?, first.shape.clone())
            }
            T::Difference | T::SetDifference | T::SetIntersection | T::SetUnion if arguments.len() == 1 => {
                let other = self.visit(arguments[0])?;
                first.id = self.stored(first.clone(), &other.shape);
                (vec![other.id], other.shape)
            }
            T::SetInsert if !first.shape.is_plain() => {
                (vec_of(arguments, |argument| self.key(argument, &row))?, row.clone().list())
            }
            T::Group => self.groups(id, arguments, &first.shape)?,
            T::EqJoin if arguments.len() == 2 => self.equality_join(id, &row)?,
            T::IndexCreate | T::SetWriteHook => self.stored_function(term, arguments, &row)?,
            _ => self.other_arguments(id, term, &first.shape)?,
        };
        if let Some(id) = self.set_operation(term, first.id, &rest, &shape)? {
            return Ok(Typed { id, shape });
        }
        let parameters = match term {
            T::Insert => vec![Shape::Plain, row.clone(), Shape::Plain],
            T::Fold => vec![shape.clone(), row, shape.clone()],
            _ => vec![row],
        };
        Ok(Typed { id: self.add_like(id, [vec![first.id], rest].concat(), &parameters)?, shape })
    }

    /// Also returns the shapes of the selected values.
    pub(super) fn selectors(
        &mut self,
        ids: &[TermId],
        row: &Shape,
        need: Need,
    ) -> Result<(Vec<TermId>, Vec<Shape>)> {
        let selectors = ids.iter().map(|id| self.selector(*id, row, need, &Shape::Plain));
        Ok(selectors.collect::<Result<Vec<_>>>()?.into_iter().map(|it| (it.id, it.shape)).unzip())
    }

    /// The argument of an aggregate, which takes the rows themselves without one.
    fn selectors_or_rows(&mut self, id: TermId, row: &Shape, need: Need) -> Result<Vec<TermId>> {
        match &self.source.args(id)[1..] {
            [] if self.source.optargs(id).is_empty() => self.whole_rows(row, need),
            arguments => Ok(self.selectors(arguments, row, need)?.0),
        }
    }

    fn whole_rows(&mut self, row: &Shape, need: Need) -> Result<Vec<TermId>> {
        if row.sorts_as_it_is() || matches!(row, Shape::Fields(_)) {
            return Ok(Vec::new());
        }
        let function = self.add_function(|this, variable| {
            let value = Typed { id: this.add_variable(variable), shape: row.clone() };
            Ok(this.needed(value, need, &Shape::Plain))
        })?;
        Ok(vec![function])
    }

    fn statistics_arguments(&mut self, term: T, arguments: &[TermId], row: &Shape) -> Result<Vec<TermId>> {
        let mut ids = Vec::new();
        for (position, argument) in arguments.iter().enumerate() {
            let is_selector = if term == T::Percentile { position == 1 } else { position < 2 };
            let copy = if is_selector {
                self.selector(*argument, row, Need::Number, &Shape::Plain)
            } else {
                self.visit(*argument)
            };
            ids.push(copy?.id);
        }
        if term == T::Percentile && arguments.len() == 1 {
            ids.extend(self.whole_rows(row, Need::Number)?);
        }
        Ok(ids)
    }

    /// Functions of the elements, or values to find among them.
    fn predicates(&mut self, arguments: &[TermId], sequence: &mut Typed) -> Result<Vec<TermId>> {
        let element = sequence.shape.element();
        let mut ids = Vec::new();
        for argument in arguments {
            if self.source.term_type(*argument) == T::Func {
                ids.push(self.function(*argument, std::slice::from_ref(&element))?.id);
            } else if !element.is_plain() {
                let value = self.key(*argument, &element)?;
                ids.push(self.sought(value, &element)?);
            } else {
                let value = self.visit(*argument)?;
                // A stream would have to be read as a whole.
                if matches!(
                    self.term_type(sequence.id),
                    T::Datum | T::MakeArray | T::Var | T::Bracket | T::GetField
                ) {
                    sequence.id = self.stored(sequence.clone(), &value.shape.clone().list());
                }
                ids.push(self.sought(value.id, &value.shape)?);
            }
        }
        Ok(ids)
    }

    fn groups(&mut self, id: TermId, arguments: &[TermId], input: &Shape) -> Result<Rest> {
        let (ids, mut keys) = self.selectors(arguments, &input.element(), Need::Key)?;
        if self.source.optarg(id, "index").is_some() {
            keys.push(self.index_shape(self.source.args(id)[0], id)?);
        }
        let mut key = if keys.len() == 1 { keys.remove(0) } else { Shape::tuple(keys) };
        if self.source.optarg(id, "multi").is_some() {
            key = key.unknown_part();
        }
        Ok((ids, Shape::grouped(key, input.clone())))
    }

    fn equality_join(&mut self, id: TermId, row: &Shape) -> Result<Rest> {
        let arguments = self.source.args(id);
        let table = self.visit(arguments[2])?;
        let selector = self.join_key(id, row)?;
        Ok((vec![selector, table.id], pair(row.clone(), table.shape.element())))
    }

    /// The arguments of `indexCreate` and `setWriteHook`.
    fn stored_function(&mut self, term: T, arguments: &[TermId], row: &Shape) -> Result<Rest> {
        let parameters = if term == T::IndexCreate {
            vec![row.clone()]
        } else {
            vec![Shape::Plain, row.clone(), row.clone()]
        };
        // They outlast the probes of this query.
        let outer = (self.keeps_microseconds, self.tables);
        self.keeps_microseconds = false;
        self.tables = None;
        let ids = vec_of(arguments, |argument| Ok(self.function(argument, &parameters)?.id));
        (self.keeps_microseconds, self.tables) = outer;
        Ok((ids?, Shape::Plain))
    }

    /// Copies arguments that need no conversion.
    fn other_arguments(&mut self, id: TermId, term: T, input: &Shape) -> Result<Rest> {
        let row = row_of(input);
        let mut parameters = match term {
            // The accumulator may be a row, or something computed from rows.
            T::Reduce => vec![row.or(&Shape::Literal)],
            T::Fold => vec![row.unknown_part()],
            _ => Vec::new(),
        };
        parameters
            .push(parameters.first().filter(|_| term == T::Reduce).cloned().unwrap_or_else(|| row.clone()));
        let mut arguments = Vec::new();
        for argument in &self.source.args(id)[1..] {
            let copy = self.function(*argument, &parameters)?;
            match term {
                T::Map | T::InnerJoin | T::OuterJoin => parameters.push(copy.shape.element()),
                T::Merge => parameters[0] = parameters[0].merged(&copy.shape),
                _ => {}
            }
            arguments.push(copy);
        }
        let shapes: Vec<_> = arguments.iter().map(|argument| argument.shape.clone()).collect();
        let name = self.source.args(id).get(1).and_then(|name| self.source.constant(*name));
        let shape = match term {
            T::Merge if matches!(input, Shape::List(_) | Shape::Tuple(_)) => parameters[0].clone().list(),
            T::Merge => parameters[0].clone(),
            _ => result(term, input, &shapes, name),
        };
        Ok((arguments.into_iter().map(|argument| argument.id).collect(), shape))
    }
}

/// The shape of what a term returns. `name` is its first further argument, if that is a literal.
fn result(term: T, input: &Shape, arguments: &[Shape], name: Option<&Datum>) -> Shape {
    let row = row_of(input);
    let last = arguments.last().cloned().unwrap_or(Shape::Plain);
    match (term, name) {
        (T::Bracket | T::GetField, Some(Datum::String(name))) => input.field(name),
        (T::Bracket | T::Nth, Some(Datum::Number(position))) => match input {
            Shape::Tuple(parts) if *position >= 0.0 => {
                parts.get(*position as usize).cloned().unwrap_or(Shape::Plain)
            }
            _ => input.element(),
        },
        (T::Nth | T::Args | T::Get, _) => input.element(),
        (T::CoerceTo, Some(Datum::String(name))) => match name.to_ascii_uppercase().as_str() {
            "ARRAY" if matches!(input, Shape::List(_) | Shape::Tuple(_)) => input.clone(),
            "ARRAY" | "OBJECT" => input.unknown_part(),
            "NUMBER" => Shape::Literal,
            _ => Shape::Plain,
        },
        // It is a part of the string.
        (T::Slice, _) if matches!(input, Shape::Long(_) | Shape::Spelled { .. }) => Shape::Plain,
        (T::Skip | T::Limit | T::Slice | T::Sample | T::Distinct | T::DeleteAt, _) => input.element().list(),
        (
            T::GetAll | T::Between | T::GetIntersecting | T::Pluck | T::Without | T::WithFields | T::Literal,
            _,
        ) => input.clone(),
        (T::HasFields, _) if matches!(input, Shape::List(_) | Shape::Tuple(_)) => input.clone(),
        (T::Date | T::InTimezone, _) if input.is_time() => Shape::TIME,
        (T::Map, _) => last.list(),
        (T::ConcatMap, _) => last.element().list(),
        (T::Reduce, _) => row.or(&last),
        (T::Union | T::SpliceAt, _) => arguments.iter().fold(input.clone(), |all, shape| all.or(shape)),
        (T::Append | T::Prepend | T::SetInsert | T::InsertAt | T::ChangeAt, _) => {
            input.element().or(&last).list()
        }
        (T::Changes, _) => row.change().list(),
        (T::Insert | T::Update | T::Replace | T::Delete, _) => {
            Shape::object([("changes".into(), row.change().list())])
        }
        (T::InnerJoin | T::OuterJoin, _) => pair(row, arguments.first().map_or(Shape::Plain, Shape::element)),
        (T::Zip, _) => row.field("left").merged(&row.field("right")).list(),
        (T::GetNearest, _) => Shape::object([("doc".into(), row)]).list(),
        (
            T::Bracket
            | T::GetField
            | T::Values
            | T::Object
            | T::Fold
            | T::CoerceTo
            | T::Ungroup
            | T::SetUnion,
            _,
        ) => arguments.iter().fold(input.unknown_part(), |all, shape| all.or(&shape.unknown_part())),
        (T::Not | T::IsEmpty | T::HasFields | T::Error, _) => Shape::Literal,
        _ => Shape::Plain,
    }
}

/// The shape of each row of a sequence, or of a single one.
fn row_of(input: &Shape) -> Shape {
    if matches!(input, Shape::List(_) | Shape::Tuple(_)) { input.element() } else { input.clone() }
}

/// The shape of a join.
fn pair(left: Shape, right: Shape) -> Shape {
    Shape::object([("left".into(), left), ("right".into(), right)]).list()
}

fn vec_of(ids: &[TermId], mut copy: impl FnMut(TermId) -> Result<TermId>) -> Result<Vec<TermId>> {
    ids.iter().map(|id| copy(*id)).collect()
}
