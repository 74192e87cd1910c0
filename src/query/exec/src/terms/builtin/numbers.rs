//! Powers and roots. They use `libm`, because the library of the system may round differently on each server.

use photondb_datum::Datum;

use crate::environment::Environment;
use crate::error::{EvalError, Result};
use crate::value::{integer, number};

pub(super) fn pow(_: &Environment, arguments: &[Datum]) -> Result<Datum> {
    real("pow", libm::pow(number(&arguments[0])?, number(&arguments[1])?))
}

pub(super) fn sqrt(_: &Environment, arguments: &[Datum]) -> Result<Datum> {
    real("sqrt", number(&arguments[0])?.sqrt())
}

pub(super) fn root(_: &Environment, arguments: &[Datum]) -> Result<Datum> {
    let radicand = number(&arguments[0])?;
    let root = match integer(&arguments[1])? {
        ..=0 => return Err(EvalError::logic("The degree of a root must be at least 1.")),
        1 => radicand,
        2 => radicand.sqrt(),
        3 => libm::cbrt(radicand),
        degree if radicand < 0.0 && degree % 2 == 0 => f64::NAN,
        degree => {
            // The exponent is rounded, so the estimate can miss a whole root.
            let estimate = libm::pow(radicand.abs(), 1.0 / degree as f64).copysign(radicand);
            if libm::pow(estimate.round(), degree as f64) == radicand { estimate.round() } else { estimate }
        }
    };
    real("root", root)
}

fn real(function: &str, result: f64) -> Result<Datum> {
    if result.is_finite() {
        return Ok(Datum::Number(result));
    }
    let problem = if result.is_nan() { "not a real number" } else { "too large" };
    Err(EvalError::logic(format!("The result of `{function}` is {problem}.")))
}
