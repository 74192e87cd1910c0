//! Comparisons, patterns and orderings with declared values.

use photondb_datum::Datum;
use photondb_reql::{Optargs, TermId, TermType as T};
use photondb_table::ScalarType;

use super::rewriter::{Rewriter, Typed};
use super::shape::{LongColumn, Shape};
use super::{Conversion, Result};

/// What a term needs of the values that it selects from its rows.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Need {
    Order,
    Number,
    /// What an [exact sum](super::sums) adds up.
    Addend,
    /// What is the same for [equal values](super::equal_values).
    Key,
    /// Values in the stored form of the index in which they are looked up.
    Value,
}

impl Rewriter<'_> {
    pub(super) fn comparison(&mut self, id: TermId, term: T) -> Result<Typed> {
        let sources = self.source.args(id);
        let operands = self.visit_all(sources)?;
        let long = operands
            .iter()
            .map(|operand| &operand.shape)
            .find(|shape| !shape.all_places().is_null())
            .cloned();
        let is_equality = matches!(term, T::Eq | T::Ne);
        let literal = sources.iter().copied().find(|id| self.source.constant(*id).is_some());
        let spelled = operands.iter().map(|operand| &operand.shape).find(|shape| shape.has_spellings());
        let tests_null = operands.iter().any(|operand| self.constant(operand.id).is_some_and(Datum::is_null));
        let spelled = if tests_null || matches!(long, Some(Shape::Long(_))) { None } else { spelled };
        let conversion = if is_equality { Conversion::Stored } else { Conversion::Bound };

        let mut ids = Vec::new();
        for operand in &operands {
            let numbers = match &long {
                None if !matches!(operand.shape, Shape::Unknown) => operand.id,
                None if is_equality => {
                    literal.map_or(operand.id, |literal| self.checked(operand.id, Some(literal), None))
                }
                None => self.checked(operand.id, None, literal),
                Some(long @ Shape::Long(None)) => self.ordered_numbers(operand.id, long),
                Some(long) if is_equality && operand.shape.has_same_form(long) => operand.id,
                Some(long) if is_equality => self.stored(operand.clone(), long),
                Some(long) => self.ordered_numbers(operand.id, long),
            };
            ids.push(spelled.map_or(numbers, |shape| self.compared(operand, numbers, shape, conversion)));
        }
        let mut compared = self.add_like(id, ids, &[])?;
        if let (false, [column, bound], [Typed { shape: Shape::Long(Some(long)), .. }, _]) =
            (is_equality, sources, &operands[..])
            && let Some(range) = self.index_range(term, long, *column, *bound)?
        {
            compared = self.add(T::And, [range, compared]);
        }
        Ok(Typed { id: compared, shape: Shape::Literal })
    }

    /// A comparison of a `bigint` column that an index can answer, and that all matches meet.
    fn index_range(
        &mut self,
        term: T,
        long: &LongColumn,
        column: TermId,
        bound: TermId,
    ) -> Result<Option<TermId>> {
        let source = self.source;
        let is_field = matches!(source.term_type(column), T::Bracket | T::GetField)
            && source
                .args(column)
                .first()
                .is_some_and(|row| matches!(source.term_type(*row), T::Var | T::ImplicitVar));
        if !is_field || source.constant(bound).is_none() || long.column_type.scalar != ScalarType::BigInt {
            return Ok(None);
        }
        let Some(index) = self.index_on(long) else { return Ok(None) };
        // Strings follow all numbers, so a lower bound lets the negative ones through, too.
        if matches!(term, T::Lt | T::Le) && (self.is_feed || !self.is_in_order(&index)) {
            return Ok(None);
        }
        let column = self.visit(column)?.id;
        let bound = self.copy_literal(bound);
        let bound = self.convert(bound, Conversion::Bound, long.column_type.to_string().into());
        // Among negative strings the order is reversed, so only the exact comparison may exclude the bound.
        Ok(Some(self.add(if matches!(term, T::Lt | T::Le) { T::Le } else { T::Ge }, [column, bound])))
    }

    /// A value that sorts like one with the declared values of a shape.
    pub(super) fn ordered(&mut self, mut value: TermId, shape: &Shape) -> TermId {
        if !shape.is_stored() {
            value = self.convert(value, Conversion::Stored, shape.spelled_places(&|_| true));
        }
        let value = self.ordered_numbers(value, shape);
        self.by_length(value, shape)
    }

    /// The same for its long numbers alone.
    fn ordered_numbers(&mut self, value: TermId, shape: &Shape) -> TermId {
        self.has_misread_values |= shape.has_decimals();
        match shape {
            Shape::Unknown => self.checked(value, None, None),
            Shape::Long(_) if self.term_type(value) != T::Args => self.coerce(value, Conversion::Order),
            _ => self.convert(value, Conversion::OrderOfParts, shape.all_places()),
        }
    }

    /// A value in the form in which it would be stored at the places of a shape.
    pub(super) fn stored(&mut self, value: Typed, shape: &Shape) -> TermId {
        // Other values are equal to a `bigint` as they are, and plain lookups are what joins and feeds recognize.
        let converts_integers = self.is_literal(value.id) || value.shape.has_decimals();
        let converts_strings = self.may_convert_strings(&value);
        let places = shape.places(&|declared| match declared {
            Shape::Long(Some(column))
                if converts_integers || column.column_type.scalar != ScalarType::BigInt =>
            {
                Some(column.column_type.to_string())
            }
            Shape::Spelled { scalar, .. } if converts_strings && self.may_be_spelling(&value, *scalar) => {
                Some(scalar.to_string())
            }
            _ => None,
        });
        let conversion = if converts_strings { Conversion::Stored } else { Conversion::StoredFromNumbers };
        let converted = if shape.has_long_numbers() {
            self.convert(value.id, conversion, places)
        } else {
            self.convert_spellings(value.id, conversion, places)
        };
        self.has_misread_values |= converted != value.id && shape.has_decimals();
        converted
    }

    /// An argument that is looked up among values of a shape. It may be `r.args`.
    pub(super) fn key(&mut self, id: TermId, shape: &Shape) -> Result<TermId> {
        if let (T::Args, [keys]) = (self.source.term_type(id), self.source.args(id)) {
            let keys = self.key(*keys, &shape.clone().list())?;
            return Ok(self.at(id, |this| this.add(T::Args, [keys])));
        }
        let key = self.visit(id)?;
        Ok(if key.shape.has_same_form(shape) { key.id } else { self.stored(key, shape) })
    }

    /// The argument of `filter`: a function, or an object whose fields rows must have.
    pub(super) fn pattern(&mut self, id: TermId, row: &Shape) -> Result<TermId> {
        let is_function = self.source.term_type(id) == T::Func;
        let visit = |this: &mut Self, body| match this.source.term_type(body) {
            T::MakeObj => this.wanted_fields(body, row),
            T::Datum | T::Var if !is_function => Ok(Typed { id: this.key(body, row)?, shape: Shape::Plain }),
            _ => this.visit(body),
        };
        Ok(self.function_with(id, std::slice::from_ref(row), visit)?.id)
    }

    /// Whether the argument of `filter` may be an object with an interval.
    pub(super) fn names_interval(&self, pattern: TermId, row: &Shape) -> bool {
        let is_interval = |name: &str| row.field(name).has_intervals();
        match self.source.constant(pattern) {
            _ if self.is_placeholder(pattern) => row.has_intervals(),
            Some(literal) => {
                literal.as_object().is_some_and(|fields| fields.keys().any(|name| is_interval(&name)))
            }
            None => {
                self.source.term_type(pattern) == T::MakeObj
                    && self.source.optargs(pattern).iter().any(|(name, _)| is_interval(name))
            }
        }
    }

    /// Such a pattern without its intervals. It lets the planner choose an index.
    pub(super) fn pattern_without_intervals(&mut self, pattern: TermId, row: &Shape) -> Result<TermId> {
        let intervals = row.interval_places();
        let names = intervals.as_object().into_iter().flat_map(|fields| fields.keys()).map(Datum::String);
        let names = self.literal(Datum::array(names));
        let [tested, object] = [self.pattern(pattern, row)?, self.pattern(pattern, row)?];

        let type_name = [self.add(T::TypeOf, [tested]), self.literal("OBJECT")];
        let parts = [self.add(T::Eq, type_name), self.add(T::Without, [object, names]), self.literal(true)];
        Ok(self.add(T::Branch, parts))
    }

    /// Equal intervals can have different stored forms, so the pattern is matched with their lengths.
    pub(super) fn pattern_with_intervals(&mut self, pattern: TermId, row: &Shape) -> Result<TermId> {
        self.add_function(|this, variable| {
            let wanted = this.pattern(pattern, row)?;
            let document = this.add_variable(variable);
            let [document, wanted] = [document, wanted].map(|value| this.by_length(value, row));
            let alone = this.add(T::MakeArray, [document]);
            let matches = this.add(T::Filter, [alone, wanted]);
            let is_empty = this.add(T::IsEmpty, [matches]);
            Ok(this.add(T::Not, [is_empty]))
        })
    }

    fn wanted_fields(&mut self, id: TermId, row: &Shape) -> Result<Typed> {
        self.at(id, |this| {
            let mut fields = Optargs::new();
            for (name, value) in this.source.optargs(id) {
                let shape = row.field(name);
                fields.push(match this.source.term_type(*value) {
                    T::MakeObj => (name.clone(), this.wanted_fields(*value, &shape)?.id),
                    T::Literal => (name.clone(), this.visit(*value)?.id),
                    _ => (name.clone(), this.key(*value, &shape)?),
                });
            }
            Ok(Typed { id: this.add_with(T::MakeObj, [], fields), shape: Shape::Plain })
        })
    }

    /// An argument that selects a value of each row: a field, a function, or either within `r.asc` or `r.desc`.
    pub(super) fn selector(&mut self, id: TermId, row: &Shape, need: Need, wanted: &Shape) -> Result<Typed> {
        let source = self.source;
        match (source.term_type(id), source.args(id)) {
            (term @ (T::Asc | T::Desc), [inner]) => {
                let Typed { id: inner, shape } = self.selector(*inner, row, need, wanted)?;
                Ok(Typed { id: self.at(id, |this| this.add(term, [inner])), shape })
            }
            (T::Func, _) => self.function_with(id, std::slice::from_ref(row), |this, body| {
                let value = this.visit(body)?;
                Ok(Typed { shape: value.shape.clone(), id: this.needed(value, need, wanted) })
            }),
            (T::Datum | T::Var, _) => {
                let name = source.constant(id).and_then(Datum::as_str);
                let shape = name.map_or_else(|| row.unknown_part(), |name| row.field(name));
                let is_needed = match need {
                    Need::Value => {
                        let is_spelled = wanted.has_spellings()
                            && !matches!(shape, Shape::Spelled { is_stored: true, .. });
                        (wanted.has_decimals() || shape.has_decimals() || is_spelled)
                            && !shape.has_same_form(wanted)
                    }
                    Need::Order => !shape.sorts_as_it_is(),
                    Need::Number => shape.has_long_numbers(),
                    Need::Addend => shape.has_long_numbers() || self.addend_scale(&shape).is_some(),
                    Need::Key => !self.key_places(&shape).is_null(),
                };
                if !is_needed || need == Need::Value && wanted.is_plain() {
                    return Ok(Typed { id: self.visit(id)?.id, shape });
                }
                let function = self.add_function(|this, variable| {
                    let parts = [this.add_variable(variable), this.visit(id)?.id];
                    let value = Typed { id: this.add(T::Bracket, parts), shape: shape.clone() };
                    Ok(this.needed(value, need, wanted))
                })?;
                Ok(Typed { id: function, shape })
            }
            _ => self.visit(id),
        }
    }

    pub(super) fn needed(&mut self, value: Typed, need: Need, wanted: &Shape) -> TermId {
        match (need, &value.shape) {
            (Need::Order, shape) => self.ordered(value.id, shape),
            (Need::Number, Shape::Long(_)) => {
                self.has_misread_values |= value.shape.has_decimals();
                self.coerce(value.id, Conversion::Number)
            }
            (Need::Number, _) => value.id,
            (Need::Addend, _) => self.addend(value),
            (Need::Key, shape) => self.as_key(value.id, shape),
            (Need::Value, shape) if shape.has_same_form(wanted) => value.id,
            (Need::Value, _) => self.stored(value, wanted),
        }
    }
}
