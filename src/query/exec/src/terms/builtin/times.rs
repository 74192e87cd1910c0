//! Times as text, in the formats of `strftime`.

use jiff::fmt::strtime;
use jiff::tz::TimeZone;
use photondb_datum::{Datum, PseudoType, Text, pseudo};

use super::text;
use crate::environment::Environment;
use crate::error::{EvalError, Result};
use crate::terms::time_zone::{Zone, timestamp};
use crate::value::wrong_type;

/// Maximum length of a format, and of a text that is parsed. It also bounds results and error messages.
const TEXT_BYTES_MAX: usize = 1024;

pub(super) fn format(env: &Environment, arguments: &[Datum]) -> Result<Datum> {
    let time = match &arguments[0] {
        Datum::Object(time) if time.pseudo_type() == Some(PseudoType::Time) => time,
        other => return Err(wrong_type("PTYPE<TIME>", other)),
    };
    let format = short_text(&arguments[1])?;
    let zone = match arguments.get(2) {
        Some(zone) => text(zone)?,
        None => pseudo::time_zone(time),
    };

    let zoned = timestamp(pseudo::epoch_time(time))?.to_zoned(Zone::parse(env, &zone)?.0);
    let printed = strtime::format(format.as_str(), &zoned)
        .map_err(|error| EvalError::logic(format!("Cannot format a time as `{format}`: {error}.")))?;
    env.memory.charge_new(Datum::from(printed))
}

pub(super) fn parse(env: &Environment, arguments: &[Datum]) -> Result<Datum> {
    let subject = short_text(&arguments[0])?;
    let format = short_text(&arguments[1])?;
    let default_zone = arguments.get(2).map(|zone| Zone::parse(env, &text(zone)?)).transpose()?;

    let invalid = |error| EvalError::logic(format!("Cannot parse `{subject}` as `{format}`: {error}."));
    let parsed = strtime::parse(format.as_str(), subject.as_str()).map_err(invalid)?;
    let zone = match (parsed.offset(), parsed.iana_time_zone()) {
        (Some(offset), _) => Some(Zone(TimeZone::fixed(offset))),
        (None, Some(name)) => Some(Zone::parse(env, name)?),
        (None, None) => default_zone,
    };
    if let Some(instant) = parsed.timestamp() {
        return zone.unwrap_or(Zone(TimeZone::UTC)).time_at(instant.as_duration().as_secs_f64());
    }

    let local = parsed.to_datetime().map_err(invalid)?;
    let missing = || EvalError::logic(format!("`{subject}` has no time zone.  Pass one after the format."));
    zone.ok_or_else(missing)?.time_showing(local)
}

fn short_text(argument: &Datum) -> Result<Text> {
    let text = text(argument)?;
    if text.len() > TEXT_BYTES_MAX {
        return Err(EvalError::logic(format!("A time or its format has more than {TEXT_BYTES_MAX} bytes.")));
    }
    Ok(text)
}
