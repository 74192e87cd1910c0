//! Distances between vectors.

use photondb_datum::Datum;
use photondb_vector::{Metric, VectorError, read_vector};

use crate::error::{EvalError, Result};
use crate::evaluate::Invocation;
use crate::terms::geometry;
use crate::value::{Kind, Value};

/// `distance` of two vectors or geometries.
pub(crate) fn distance(call: &Invocation<'_>) -> Result<Value> {
    let (left, right) = (call.value(0)?, call.value(1)?);
    let is_vector = |value: &Value| matches!(value.kind, Kind::Datum(Datum::Array(_) | Datum::Binary(_)));
    if !is_vector(&left) || !is_vector(&right) {
        return geometry::distance(call, left, right);
    }
    if call.call.option("geo_system").is_some() {
        return Err(EvalError::logic("`geo_system` can only be used with geometries."));
    }
    let metric = match call.option_text("unit")? {
        None => Metric::default(),
        Some(name) => Metric::named(&name).ok_or_else(|| {
            let known = Metric::NAMES.join("`, `");
            EvalError::logic(format!("The unit of a distance between vectors is `{known}`, not `{name}`."))
        })?,
    };
    let vector = |value: Value| {
        let site = value.site;
        read_vector(&value.into_datum()?).map_err(|error| EvalError::logic(error.to_string()).at(site))
    };
    let (left, right) = (vector(left)?, vector(right)?);
    if left.len() != right.len() {
        let error = VectorError::Dimensions { expected: left.len(), found: right.len() };
        return Err(EvalError::logic(error.to_string()));
    }
    let distance = metric.distance(&left, &right);
    if distance.is_nan() {
        return Err(EvalError::logic(VectorError::Zero.to_string()));
    }
    call.answer(Datum::number(distance)?)
}
