//! Options of geometry terms, and fields of geometries.

use photondb_datum::Datum;
use photondb_geometry::{Ellipsoid, Position};

use crate::error::{EvalError, Result};
use crate::evaluate::Invocation;
use crate::value::{number, text, wrong_type};

/// The ellipsoid in the option `geo_system`.
pub(super) fn ellipsoid_of_option(call: &Invocation<'_>) -> Result<Ellipsoid> {
    let Some(value) = call.option("geo_system")? else { return Ok(Ellipsoid::WGS84) };
    let site = value.site;
    let system = value.into_datum()?;
    if let Datum::Object(_) = &system {
        let equator_radius = number(&field_of_geometry(&system, "a")?)?;
        let flattening = number(&field_of_geometry(&system, "f")?)?;
        if equator_radius <= 0.0 {
            return Err(EvalError::logic("The equator radius `a` must be positive.").at(site));
        }
        if !(0.0..1.0).contains(&flattening) {
            return Err(EvalError::logic("The flattening `f` must be in the range [0, 1).").at(site));
        }
        return Ok(Ellipsoid::new(equator_radius, flattening));
    }
    let name = text(&system).map_err(|error| error.at(site))?;
    match name.as_str() {
        "WGS84" => Ok(Ellipsoid::WGS84),
        "unit_sphere" => Ok(Ellipsoid::UNIT_SPHERE),
        _ => {
            let message =
                format!("Unrecognized geo system \"{name}\" (valid options: \"WGS84\", \"unit_sphere\").");
            Err(EvalError::logic(message).at(site))
        }
    }
}

/// The length of the option `unit` in metres.
pub(super) fn unit_of_option(call: &Invocation<'_>) -> Result<f64> {
    let Some(unit) = call.option_text("unit")? else { return Ok(1.0) };
    unit_metres(&unit)
}

fn unit_metres(unit: &str) -> Result<f64> {
    match unit {
        "m" => Ok(1.0),
        "km" => Ok(1000.0),
        "mi" => Ok(1609.344),
        "nm" => Ok(1852.0),
        "ft" => Ok(0.3048),
        _ => Err(EvalError::logic(format!("Unrecognized distance unit `{unit}`."))),
    }
}

/// Converts a pair of numbers or a point.
pub(super) fn pair(coordinates: &Datum) -> Result<Position> {
    let Datum::Array(pair) = coordinates else { return Err(wrong_type("ARRAY", coordinates)) };
    let coordinate = |index| number(&pair.get(index).unwrap_or(Datum::Null));
    if pair.len() != 2 {
        let count = pair.len();
        return Err(EvalError::logic(format!(
            "Expected point coordinate pair.  Got {count} element array instead of a 2 element one."
        )));
    }
    Ok(Position { longitude: coordinate(0)?, latitude: coordinate(1)? })
}

/// The name of a geometry's kind.
pub(super) fn kind_name(geometry: &Datum) -> Result<String> {
    Ok(text(&field_of_geometry(geometry, "type")?)?.as_str().to_owned())
}

/// Reads a field of a geometry, which `getField` does not allow.
pub(super) fn field_of_geometry(geometry: &Datum, name: &str) -> Result<Datum> {
    match geometry {
        Datum::Object(object) => object.get(name).ok_or_else(|| {
            EvalError::absent(format!("No attribute `{name}` in object:\n{}", geometry.print()))
        }),
        other => Err(wrong_type("OBJECT", other)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn units_are_known() {
        assert_eq!(unit_metres("ft").unwrap(), 0.3048);
        assert_eq!(unit_metres("yd").unwrap_err().message(), "Unrecognized distance unit `yd`.");
    }
}
