//! The description of a function, and the constructors for tables of them.

use std::fmt;

use photondb_sql_value::{Error, Result, SqlState, Value};

use crate::call::Call;
use crate::types::TypePattern;

/// When a function may return different results for the same arguments.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Volatility {
    /// Never.
    Immutable,
    /// In different statements.
    Stable,
    /// In every call.
    Volatile,
}

/// Where a function may be used, and how it is run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Class {
    /// Returns a value for a row: see [`Function::call`].
    Scalar,
    /// Returns a value for a group: see [`Function::accumulator`].
    Aggregate,
    /// An aggregate with `WITHIN GROUP`. Its last argument is the sort key, and rows must arrive in order.
    OrderedSet,
    /// Needs `OVER`. The executor implements it.
    Window,
    /// Returns rows: see [`Function::rows`].
    Set,
}

/// The rows of a set function, computed on demand. The consumer checks for cancellation.
pub type Rows = Box<dyn Iterator<Item = Result<Vec<Value>>> + Send>;

/// The state of an aggregate for one group.
pub trait Accumulator: Send + Sync + fmt::Debug {
    /// Adds a row. The accumulator itself skips the nulls that its function ignores.
    fn update(&mut self, call: &Call<'_>) -> Result<()>;

    /// The result for the rows so far; more may follow. The arguments of `call` are not read.
    fn result(&self, call: &Call<'_>) -> Result<Value>;

    /// The state, for [`Accumulator::merge`]. The number and the types of the values vary.
    fn state(&self) -> Vec<Value>;

    /// Adds the state of another accumulator of the same function, whose rows come after those so far.
    fn merge(&mut self, state: &[Value]) -> Result<()>;

    /// The memory in use. The time for this does not grow with the number of rows.
    fn size_bytes(&self) -> usize {
        size_of_val(self)
    }
}

type ScalarBody = fn(&Call<'_>) -> Result<Value>;
type SetBody = fn(&Call<'_>) -> Result<Rows>;
type AggregateBody = fn() -> Box<dyn Accumulator>;
type Parameters = &'static [TypePattern];

enum Body {
    Scalar(ScalarBody),
    System,
    Aggregate(AggregateBody),
    OrderedSet(AggregateBody),
    Window,
    Set(SetBody),
}

/// One overload of a function or an operator. All are static, so their addresses identify them.
pub struct Function {
    /// The name in lower case, or the symbol of an operator.
    pub name: &'static str,
    /// The types that it accepts.
    pub parameters: &'static [TypePattern],
    /// How many of the last parameters may be left out.
    pub optional_parameters: usize,
    /// Whether the last parameter may be repeated.
    pub is_variadic: bool,
    /// The type that it returns.
    pub result: TypePattern,
    /// The named output columns of a set function.
    pub columns: &'static [(&'static str, TypePattern)],
    /// When its result may change.
    pub volatility: Volatility,
    /// Whether a null argument gives null, or no rows. False for aggregates and window functions.
    pub is_strict: bool,
    body: Body,
}

/// A strict, immutable scalar function or operator.
pub(crate) const fn scalar(
    name: &'static str,
    parameters: Parameters,
    result: TypePattern,
    body: ScalarBody,
) -> Function {
    Function::new(name, parameters, result, Body::Scalar(body))
}

/// A strict, stable scalar function that `Environment::system_function` implements.
pub(crate) const fn system(name: &'static str, parameters: Parameters, result: TypePattern) -> Function {
    Function::new(name, parameters, result, Body::System).stable()
}

/// A strict, immutable set function.
pub(crate) const fn set(
    name: &'static str,
    parameters: Parameters,
    result: TypePattern,
    body: SetBody,
) -> Function {
    Function::new(name, parameters, result, Body::Set(body))
}

/// An aggregate function.
pub(crate) const fn aggregate(
    name: &'static str,
    parameters: Parameters,
    result: TypePattern,
    body: AggregateBody,
) -> Function {
    Function::new(name, parameters, result, Body::Aggregate(body)).called_on_null()
}

/// An aggregate function with `WITHIN GROUP`.
pub(crate) const fn ordered_set(
    name: &'static str,
    parameters: Parameters,
    result: TypePattern,
    body: AggregateBody,
) -> Function {
    Function::new(name, parameters, result, Body::OrderedSet(body)).called_on_null()
}

/// The signature of a window function.
pub(crate) const fn window(name: &'static str, parameters: Parameters, result: TypePattern) -> Function {
    Function::new(name, parameters, result, Body::Window).called_on_null()
}

/// The rows of a set function with one column.
pub(crate) fn single_column(values: impl Iterator<Item = Value> + Send + 'static) -> Result<Rows> {
    Ok(Box::new(values.map(|value| Ok(vec![value]))))
}

impl Function {
    const fn new(name: &'static str, parameters: Parameters, result: TypePattern, body: Body) -> Self {
        Self {
            name,
            parameters,
            optional_parameters: 0,
            is_variadic: false,
            result,
            columns: &[],
            volatility: Volatility::Immutable,
            is_strict: true,
            body,
        }
    }

    pub(crate) const fn stable(self) -> Self {
        Self { volatility: Volatility::Stable, ..self }
    }

    pub(crate) const fn volatile(self) -> Self {
        Self { volatility: Volatility::Volatile, ..self }
    }

    pub(crate) const fn called_on_null(self) -> Self {
        Self { is_strict: false, ..self }
    }

    pub(crate) const fn variadic(self) -> Self {
        Self { is_variadic: true, ..self }
    }

    pub(crate) const fn optional(self, optional_parameters: usize) -> Self {
        Self { optional_parameters, ..self }
    }

    pub(crate) const fn with_columns(self, columns: &'static [(&'static str, TypePattern)]) -> Self {
        Self { columns, ..self }
    }

    /// Where it may be used.
    pub fn class(&self) -> Class {
        match self.body {
            Body::Scalar(_) | Body::System => Class::Scalar,
            Body::Aggregate(_) => Class::Aggregate,
            Body::OrderedSet(_) => Class::OrderedSet,
            Body::Window => Class::Window,
            Body::Set(_) => Class::Set,
        }
    }

    /// Whether its name is the symbol of an operator.
    pub fn is_operator(&self) -> bool {
        !self.name.starts_with(|first: char| first.is_ascii_alphabetic() || first == '_')
    }

    /// Runs a scalar function. Arguments may be null even if it is strict.
    #[inline]
    pub fn call(&self, call: &Call<'_>) -> Result<Value> {
        self.check_dimensions(call)?;
        match self.body {
            _ if self.is_strict && call.has_null() => Ok(Value::Null),
            Body::Scalar(body) => body(call),
            Body::System => call.environment.system_function(self.name, call.arguments),
            _ => Err(self.wrong_class("a scalar")),
        }
    }

    /// Functions that take arrays apart only know one dimension. Those for any type treat a value as a whole.
    #[inline]
    fn check_dimensions(&self, call: &Call<'_>) -> Result<()> {
        for (position, (value, ty)) in call.arguments.iter().zip(call.types).enumerate() {
            if !value.is_nested_array(*ty) {
                continue;
            }
            let parameter = self.parameters.get(position).or(self.parameters.last());
            if !matches!(parameter, Some(TypePattern::Any | TypePattern::Element)) || self.name == "unnest" {
                return Err(Error::unsupported(format!("{} of an array of several dimensions", self.name)));
            }
        }
        Ok(())
    }

    /// Starts a set function. A row has a value for each of [`Function::columns`], or else one value.
    pub fn rows(&self, call: &Call<'_>) -> Result<Rows> {
        self.check_dimensions(call)?;
        match self.body {
            _ if self.is_strict && call.has_null() => Ok(Box::new(std::iter::empty())),
            Body::Set(body) => body(call),
            _ => Err(self.wrong_class("a set-returning")),
        }
    }

    /// The state of an aggregate function for an empty group.
    pub fn accumulator(&self) -> Result<Box<dyn Accumulator>> {
        match self.body {
            Body::Aggregate(body) | Body::OrderedSet(body) => Ok(body()),
            _ => Err(self.wrong_class("an aggregate")),
        }
    }

    fn wrong_class(&self, class: &str) -> Error {
        Error::new(SqlState::WRONG_OBJECT_TYPE, format!("{} is not {class} function", self.name))
    }
}

impl fmt::Debug for Function {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(self.name)
    }
}

impl PartialEq for Function {
    fn eq(&self, other: &Self) -> bool {
        std::ptr::eq(self, other)
    }
}

impl Eq for Function {}
