//! Comparisons, patterns and orderings with long numbers.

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
        let mut ids = Vec::new();
        for operand in &operands {
            ids.push(match &long {
                None if !matches!(operand.shape, Shape::Unknown) => operand.id,
                None if is_equality => {
                    literal.map_or(operand.id, |literal| self.checked(operand.id, Some(literal)))
                }
                None => self.checked(operand.id, None),
                Some(long @ Shape::Long(None)) => self.ordered(operand.id, long),
                Some(long) if is_equality && has_same_form(&operand.shape, long) => operand.id,
                Some(long) if is_equality => self.stored(operand.clone(), long),
                Some(long) => self.ordered(operand.id, long),
            });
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

    /// A value that sorts like one with long numbers at the places of a shape.
    pub(super) fn ordered(&mut self, value: TermId, shape: &Shape) -> TermId {
        self.has_converted_decimals |= shape.has_decimals();
        match shape {
            Shape::Unknown => self.checked(value, None),
            Shape::Long(_) if self.term_type(value) != T::Args => self.coerce(value, Conversion::Order),
            _ => self.convert(value, Conversion::OrderOfParts, shape.all_places()),
        }
    }

    /// A value in the form in which it would be stored at the places of a shape.
    pub(super) fn stored(&mut self, value: Typed, shape: &Shape) -> TermId {
        // Other values are equal to a `bigint` as they are, and plain lookups are what joins and feeds recognize.
        let converts_integers = self.is_literal(value.id) || value.shape.has_decimals();
        let places = shape.places(&|column| {
            let column_type = column?.column_type;
            (converts_integers || column_type.scalar != ScalarType::BigInt).then(|| column_type.to_string())
        });
        let is_trusted = !value.shape.is_plain() || self.is_literal(value.id);
        let conversion = if self.converts_strings || is_trusted {
            Conversion::Stored
        } else {
            Conversion::StoredFromNumbers
        };
        let converted = self.convert(value.id, conversion, places);
        self.has_converted_decimals |= converted != value.id && shape.has_decimals();
        converted
    }

    /// An argument that is looked up among values of a shape. It may be `r.args`.
    pub(super) fn key(&mut self, id: TermId, shape: &Shape) -> Result<TermId> {
        if let (T::Args, [keys]) = (self.source.term_type(id), self.source.args(id)) {
            let keys = self.key(*keys, &shape.clone().list())?;
            return Ok(self.at(id, |this| this.add(T::Args, [keys])));
        }
        let key = self.visit(id)?;
        Ok(if has_same_form(&key.shape, shape) { key.id } else { self.stored(key, shape) })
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
                        (wanted.has_decimals() || shape.has_decimals()) && !has_same_form(&shape, wanted)
                    }
                    Need::Order | Need::Number => !shape.is_plain(),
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
                self.has_converted_decimals |= value.shape.has_decimals();
                self.coerce(value.id, Conversion::Number)
            }
            (Need::Number, _) => value.id,
            (Need::Value, shape) if has_same_form(shape, wanted) => value.id,
            (Need::Value, _) => self.stored(value, wanted),
        }
    }
}

/// Whether the long numbers of two values are at the same places, and have the same types.
fn has_same_form(left: &Shape, right: &Shape) -> bool {
    let form = |shape: &Shape| {
        shape.places(&|column| Some(column.map(|it| it.column_type.to_string()).unwrap_or_default()))
    };
    form(left) == form(right)
}
