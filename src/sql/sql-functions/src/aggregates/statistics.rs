//! Variance, correlation and linear regression.

use photondb_sql_value::{Numeric, Result, Value};

use super::reduction::to_numeric;
use crate::call::{Call, wrong_type};
use crate::function::{Accumulator, Function, aggregate};
use crate::numbers::float::overflow;
use crate::types::{FLOAT8, INT2, INT4, INT8, NUMERIC};

/// The degrees of freedom that are lost.
const POPULATION: i32 = 0;
const SAMPLE: i32 = 1;

macro_rules! dispersions {
    ($($name:literal => $method:ident($lost:ident),)*) => {&[$(
        aggregate($name, &[INT2], NUMERIC, || exact(|sums| sums.$method($lost))),
        aggregate($name, &[INT4], NUMERIC, || exact(|sums| sums.$method($lost))),
        aggregate($name, &[INT8], NUMERIC, || exact(|sums| sums.$method($lost))),
        aggregate($name, &[NUMERIC], NUMERIC, || exact(|sums| sums.$method($lost))),
        aggregate($name, &[FLOAT8], FLOAT8, || approximate(|sums| sums.$method($lost))),
    )*]};
}

pub(crate) static DISPERSIONS: &[Function] = dispersions! {
    "variance" => variance(SAMPLE),
    "var_samp" => variance(SAMPLE),
    "var_pop" => variance(POPULATION),
    "stddev" => deviation(SAMPLE),
    "stddev_samp" => deviation(SAMPLE),
    "stddev_pop" => deviation(POPULATION),
};

pub(crate) static FUNCTIONS: &[Function] = &[
    bivariate("covar_pop", || approximate(|sums| ratio(sums.xy, sums.count))),
    bivariate("covar_samp", || approximate(|sums| ratio(sums.xy, sums.count - 1.0))),
    bivariate("corr", || approximate(|sums| ratio(sums.xy, (sums.xx * sums.yy).sqrt()))),
    bivariate("regr_avgx", || approximate(|sums| ratio(sums.x, sums.count))),
    bivariate("regr_avgy", || approximate(|sums| ratio(sums.y, sums.count))),
    bivariate("regr_sxx", || approximate(|sums| Some(sums.xx))),
    bivariate("regr_syy", || approximate(|sums| Some(sums.yy))),
    bivariate("regr_sxy", || approximate(|sums| Some(sums.xy))),
    bivariate("regr_slope", || approximate(|sums| ratio(sums.xy, sums.xx))),
    bivariate("regr_intercept", || approximate(FloatSums::intercept)),
    bivariate("regr_r2", || approximate(FloatSums::determination)),
];

const fn bivariate(name: &'static str, start: fn() -> Box<dyn Accumulator>) -> Function {
    aggregate(name, &[FLOAT8, FLOAT8], FLOAT8, start)
}

fn ratio(dividend: f64, divisor: f64) -> Option<f64> {
    (divisor != 0.0).then(|| dividend / divisor)
}

/// The sums of integers or decimals, and of their squares.
#[derive(Debug)]
struct ExactSums {
    count: i64,
    sum: Numeric,
    squares: Numeric,
    finish: fn(&Self) -> Result<Option<Numeric>>,
}

fn exact(finish: fn(&ExactSums) -> Result<Option<Numeric>>) -> Box<dyn Accumulator> {
    Box::new(ExactSums { count: 0, sum: Numeric::ZERO, squares: Numeric::ZERO, finish })
}

impl ExactSums {
    fn include(&mut self, count: i64, sum: &Numeric, squares: &Numeric) -> Result<()> {
        self.count += count;
        self.sum = self.sum.add(sum)?;
        self.squares = self.squares.add(squares)?;
        Ok(())
    }

    fn variance(&self, lost_degrees: i32) -> Result<Option<Numeric>> {
        let degrees = self.count - i64::from(lost_degrees);
        if degrees <= 0 {
            return Ok(None);
        }
        let count = Numeric::from(self.count);
        let spread = count.mul(&self.squares)?.sub(&self.sum.mul(&self.sum)?)?;
        Ok(Some(if spread.is_zero() { Numeric::ZERO } else { spread.div(&count.mul(&degrees.into())?)? }))
    }

    fn deviation(&self, lost_degrees: i32) -> Result<Option<Numeric>> {
        self.variance(lost_degrees)?.map(|variance| variance.sqrt_to_scale(variance.scale())).transpose()
    }
}

impl Accumulator for ExactSums {
    fn update(&mut self, call: &Call<'_>) -> Result<()> {
        if call.has_null() {
            return Ok(());
        }
        let number = to_numeric(call.value(0)?)?;
        self.include(1, &number, &number.mul(&number)?)
    }

    fn result(&self, _: &Call<'_>) -> Result<Value> {
        (self.finish)(self).map(Value::from)
    }

    fn state(&self) -> Vec<Value> {
        vec![self.count.into(), self.sum.clone().into(), self.squares.clone().into()]
    }

    fn merge(&mut self, state: &[Value]) -> Result<()> {
        let [Value::Int(count), Value::Numeric(sum), Value::Numeric(squares)] = state else {
            return Err(wrong_type());
        };
        self.include(*count, sum, squares)
    }
}

/// The sums of two variables, and of the products of their distances from the means. The method of Youngs and
/// Cramer updates them without cancellation. A single argument is both variables.
#[derive(Debug)]
struct FloatSums {
    count: f64,
    x: f64,
    y: f64,
    xx: f64,
    yy: f64,
    xy: f64,
    is_univariate: bool,
    finish: fn(&Self) -> Option<f64>,
}

fn approximate(finish: fn(&FloatSums) -> Option<f64>) -> Box<dyn Accumulator> {
    Box::new(FloatSums {
        count: 0.0,
        x: 0.0,
        y: 0.0,
        xx: 0.0,
        yy: 0.0,
        xy: 0.0,
        is_univariate: false,
        finish,
    })
}

impl FloatSums {
    /// Adds the sums of a group of rows, and the part of the products that is due to its different means.
    fn include(&mut self, count: f64, x: f64, y: f64) -> Result<()> {
        let divisor = ((self.count + count) * self.count * count).max(1.0);
        self.count += count;
        self.x += x;
        self.y += y;
        let distance_x = x * self.count - self.x * count;
        let distance_y = y * self.count - self.y * count;
        // The two forms round differently. Each gives PostgreSQL's last digit for its functions.
        let scaled =
            |product: f64| if self.is_univariate { product / divisor } else { product * divisor.recip() };
        self.xx += scaled(distance_x * distance_x);
        self.yy += scaled(distance_y * distance_y);
        self.xy += scaled(distance_x * distance_y);
        if self.xx.is_infinite() || self.yy.is_infinite() { Err(overflow()) } else { Ok(()) }
    }

    fn variance(&self, lost_degrees: i32) -> Option<f64> {
        ratio(self.xx, self.count - f64::from(lost_degrees))
    }

    fn deviation(&self, lost_degrees: i32) -> Option<f64> {
        self.variance(lost_degrees).map(f64::sqrt)
    }

    fn intercept(&self) -> Option<f64> {
        ratio(self.y - ratio(self.x * self.xy, self.xx)?, self.count)
    }

    fn determination(&self) -> Option<f64> {
        (self.xx != 0.0).then(|| ratio(self.xy * self.xy, self.xx * self.yy).unwrap_or(1.0))
    }
}

impl Accumulator for FloatSums {
    fn update(&mut self, call: &Call<'_>) -> Result<()> {
        if call.has_null() {
            return Ok(());
        }
        let y = call.float(0)?;
        self.is_univariate = call.arguments.len() == 1;
        self.include(1.0, call.optional(1, Call::float)?.unwrap_or(y), y)
    }

    fn result(&self, _: &Call<'_>) -> Result<Value> {
        Ok((self.finish)(self).filter(|_| self.count > 0.0).into())
    }

    fn state(&self) -> Vec<Value> {
        [self.count, self.x, self.y, self.xx, self.yy, self.xy].map(Value::Float).into()
    }

    fn merge(&mut self, state: &[Value]) -> Result<()> {
        let numbers: Vec<_> = state.iter().filter_map(Value::as_float).collect();
        let [count, x, y, xx, yy, xy] = numbers[..] else { return Err(wrong_type()) };
        self.xx += xx;
        self.yy += yy;
        self.xy += xy;
        self.include(count, x, y)
    }
}
