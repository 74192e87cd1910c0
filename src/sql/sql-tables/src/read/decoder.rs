//! Converting the stored values of one column. Frequent forms need no allocation.

use std::sync::OnceLock;

use photondb_datum::{Datum, DatumRef, FieldLookup, Text};
use photondb_sql_exec::Sink;
use photondb_sql_plan::TableColumn;
use photondb_sql_value::{Error, Kind, Result, SqlState, Type, Value, stored};

const DAY_SECONDS: f64 = 86_400.0;
/// Up to this distance from 1970, a product of doubles gives the exact microseconds of a time.
const EXACT_SECONDS_MAX: f64 = 4e9;

/// Reads one column.
pub(super) struct Decoder {
    pub(super) field: FieldLookup,
    ty: Type,
    scale_min: u32,
    form: Form,
    /// The type of the first value that did not fit.
    misfit: OnceLock<Kind>,
}

#[derive(Clone, Copy)]
enum Form {
    Integer { magnitude_max: u64 },
    Double,
    Decimal { scale: u8, factor: f64 },
    Text,
    Date,
    Timestamp,
    Other,
}

impl Form {
    fn new(column: &TableColumn) -> Self {
        match column.ty.kind {
            _ if column.ty.is_array => Self::Other,
            Kind::Int2 => Self::Integer { magnitude_max: i16::MAX as u64 },
            Kind::Int4 => Self::Integer { magnitude_max: i32::MAX as u64 },
            Kind::Int8 => Self::Integer { magnitude_max: stored::MAX_EXACT_INTEGER },
            Kind::Float8 => Self::Double,
            Kind::Date => Self::Date,
            Kind::Timestamp | Kind::Timestamptz => Self::Timestamp,
            Kind::Numeric if column.is_inferred => Self::Other,
            Kind::Text | Kind::Varchar | Kind::Bpchar => Self::Text,
            Kind::Numeric => match column.ty.precision_and_scale() {
                Some((..=stored::MAX_NUMBER_PRECISION, scale @ ..=stored::MAX_NUMBER_PRECISION)) => {
                    Self::Decimal { scale: scale as u8, factor: 10_u64.pow(scale) as f64 }
                }
                _ => Self::Other,
            },
            _ => Self::Other,
        }
    }
}

impl Decoder {
    pub(super) fn new(column: &TableColumn) -> Self {
        Self {
            field: FieldLookup::new(Text::from(column.name.as_str())),
            ty: column.ty,
            scale_min: column.scale_min,
            form: Form::new(column),
            misfit: OnceLock::new(),
        }
    }

    /// Whether a row may have a [spelling](photondb_table::written_digits) for its value.
    pub(super) fn keeps_digits(&self) -> bool {
        stored::keeps_digits(self.ty)
    }

    /// Whether the column cache keeps such values whole.
    pub(super) fn is_cacheable(&self) -> bool {
        !self.keeps_digits()
            && !self.ty.is_array
            && !matches!(self.ty.kind, Kind::Json | Kind::Jsonb | Kind::Bytea | Kind::Vector)
    }

    #[inline]
    pub(super) fn push(&self, value: DatumRef<'_>, column: usize, sink: &mut dyn Sink) {
        match (value, self.form) {
            (DatumRef::Null, _) => return sink.push(column, Value::Null),
            (DatumRef::Number(number), _) => return self.push_number(number, column, sink),
            (DatumRef::String(_), _) => {
                if let Some(text) = value.as_str() {
                    return self.push_text(text, column, sink);
                }
            }
            (DatumRef::Object(object), Form::Date | Form::Timestamp) => {
                if let Some((seconds, _)) = object.usual_time() {
                    return self.push_time(seconds, column, sink);
                }
            }
            _ => {}
        }
        sink.push(column, self.convert(value));
    }

    #[inline]
    pub(super) fn push_number(&self, number: f64, column: usize, sink: &mut dyn Sink) {
        let integer = number as i64;
        match self.form {
            Form::Integer { magnitude_max }
                if integer as f64 == number && integer.unsigned_abs() <= magnitude_max =>
            {
                sink.push(column, Value::Int(integer));
            }
            Form::Double => sink.push(column, Value::Float(number)),
            Form::Decimal { scale, factor } => {
                sink.push_scaled(column, nearest(number * factor).into(), scale)
            }
            _ => sink.push(column, self.convert(DatumRef::Number(number))),
        }
    }

    #[inline]
    pub(super) fn push_text(&self, text: &str, column: usize, sink: &mut dyn Sink) {
        match self.form {
            Form::Text => sink.push_text(column, text),
            _ => sink.push(column, self.convert(DatumRef::String(text.as_bytes()))),
        }
    }

    #[inline]
    pub(super) fn push_time(&self, seconds: f64, column: usize, sink: &mut dyn Sink) {
        let days = (seconds / DAY_SECONDS) as i32;
        let is_near = seconds.abs() <= EXACT_SECONDS_MAX;
        let value = match self.form {
            Form::Date if is_near && f64::from(days) * DAY_SECONDS == seconds => Value::Date(days),
            Form::Timestamp if is_near => Value::Timestamp(nearest(seconds * 1e6)),
            _ => self.convert(utc_time(seconds).view()),
        };
        sink.push(column, value);
    }

    pub(super) fn convert(&self, value: DatumRef<'_>) -> Value {
        match stored::from_view(value, self.ty) {
            Some(Value::Numeric(number)) if number.scale() < self.scale_min => {
                number.round(self.scale_min as i32).into()
            }
            Some(value) => value,
            None => {
                self.misfit
                    .get_or_init(|| stored::infer_type(&value.to_datum()).map_or(Kind::Jsonb, |ty| ty.kind));
                Value::Null
            }
        }
    }

    pub(super) fn misfit(&self) -> Option<Kind> {
        self.misfit.get().copied()
    }

    /// Fails if a value did not fit. The null that was delivered in its place must not reach a result.
    pub(super) fn check_fit(&self, table: &str) -> Result<()> {
        if self.misfit().is_none() {
            return Ok(());
        }
        let message = format!(
            "column \"{}\" of \"{table}\" has values that do not fit its inferred type {}",
            self.field.name(),
            self.ty
        );
        Err(Error::new(SqlState::DATATYPE_MISMATCH, message)
            .with_hint("Read them through _doc, or choose a type with ALTER TABLE … ALTER COLUMN … TYPE."))
    }
}

/// Rounds a number below 2^52. `f64::round` is a function call on many processors.
#[inline]
fn nearest(number: f64) -> i64 {
    (number + 0.5_f64.copysign(number)) as i64
}

/// A time that is not rounded to milliseconds.
#[cold]
fn utc_time(seconds: f64) -> Datum {
    Datum::object([
        ("$reql_type$", "TIME".into()),
        ("epoch_time", Datum::Number(seconds)),
        ("timezone", "+00:00".into()),
    ])
}
