//! Converting values between ReQL and JavaScript.

use photondb_datum::{Datum, ObjectBuilder, Text, pseudo};
use photondb_reql::ReqlError;
use rquickjs::{Array, Ctx, Function, IntoJs, Object, Value};

use crate::built_ins::array_length;
use crate::engine::Engine;

/// Maximum nesting of arguments and results, as in RethinkDB.
const DEPTH_MAX: usize = 500;
/// Maximum size of a result. It can exceed the memory of its script by containing the same value many times.
const RESULT_BYTES_MAX: usize = 256 << 20;
/// The size of a value without its text and its elements.
const VALUE_BYTES: usize = size_of::<Datum>();
/// Bytes of a result between two checks of the time.
const SLICE_BYTES: usize = 64 << 10;

/// The limits of a result that is being converted.
struct ResultLimits<'a> {
    engine: &'a Engine,
    array_size_max: usize,
    bytes: usize,
}

impl ResultLimits<'_> {
    fn add(&mut self, bytes: usize) -> Result<(), ReqlError> {
        let ends_slice = self.bytes % SLICE_BYTES + bytes >= SLICE_BYTES;
        self.bytes += bytes;
        if self.bytes > RESULT_BYTES_MAX {
            return Err(ReqlError::resource_limit(format!(
                "The result of the script is larger than {RESULT_BYTES_MAX} bytes."
            )));
        }
        if ends_slice && self.engine.is_over() { Err(crate::interrupted()) } else { Ok(()) }
    }
}

fn check_depth(depth: usize) -> Result<(), ReqlError> {
    if depth > DEPTH_MAX {
        return Err(ReqlError::logic("Recursion limit exceeded in js_to_json (circular reference?)."));
    }
    Ok(())
}

fn failed(error: rquickjs::Error) -> ReqlError {
    ReqlError::logic(format!("Cannot pass a value to a script: {error}."))
}

/// Converts a value to JavaScript. Times become dates, and binary data becomes a string.
pub(crate) fn from_datum<'js>(ctx: &Ctx<'js>, datum: &Datum) -> Result<Value<'js>, ReqlError> {
    convert_datum(ctx, datum, 0)
}

fn convert_datum<'js>(ctx: &Ctx<'js>, datum: &Datum, depth: usize) -> Result<Value<'js>, ReqlError> {
    check_depth(depth)?;
    match datum {
        Datum::Null => Ok(Value::new_null(ctx.clone())),
        Datum::Bool(value) => Ok(Value::new_bool(ctx.clone(), *value)),
        Datum::Number(value) => Ok(Value::new_number(ctx.clone(), *value)),
        Datum::String(text) => text.as_str().into_js(ctx).map_err(failed),
        Datum::Array(items) => {
            let array = Array::new(ctx.clone()).map_err(failed)?;
            for (position, item) in items.iter().enumerate() {
                array.set(position, convert_datum(ctx, &item, depth + 1)?).map_err(failed)?;
            }
            Ok(array.into_value())
        }
        Datum::Object(_) if datum.is_time() => {
            let seconds = datum.get("epoch_time").and_then(|seconds| seconds.as_number()).unwrap_or(0.0);
            let date: Function<'js> = ctx.eval("(function(ms) { return new Date(ms); })").map_err(failed)?;
            date.call((seconds * 1000.0,)).map_err(failed)
        }
        Datum::Object(fields) => {
            let object = Object::new(ctx.clone()).map_err(failed)?;
            for (name, value) in fields.iter() {
                object.set(name.as_str(), convert_datum(ctx, &value, depth + 1)?).map_err(failed)?;
            }
            Ok(object.into_value())
        }
        Datum::Binary(_) | Datum::MinVal | Datum::MaxVal => {
            Err(ReqlError::logic(format!("Cannot convert {} to a JavaScript value.", datum.type_name())))
        }
    }
}

/// Converts the result of a script to a value.
pub(crate) fn to_datum<'js>(
    ctx: &Ctx<'js>,
    value: &Value<'js>,
    engine: &Engine,
    array_size_max: usize,
) -> Result<Datum, ReqlError> {
    convert(ctx, value, &mut ResultLimits { engine, array_size_max, bytes: 0 }, 0)
}

fn convert<'js>(
    ctx: &Ctx<'js>,
    value: &Value<'js>,
    limits: &mut ResultLimits<'_>,
    depth: usize,
) -> Result<Datum, ReqlError> {
    check_depth(depth)?;
    limits.add(VALUE_BYTES)?;
    if value.is_undefined() {
        return Err(ReqlError::logic("Cannot convert javascript `undefined` to ql::datum_t."));
    }
    if value.is_null() {
        return Ok(Datum::Null);
    }
    if let Some(value) = value.as_bool() {
        return Ok(Datum::Bool(value));
    }
    if let Some(number) = value.as_number() {
        return Datum::number(number).map_err(|_| ReqlError::logic("Number return value is not finite."));
    }
    if let Some(text) = value.as_string() {
        let text = text.to_string().map_err(failed)?;
        limits.add(text.len())?;
        return Ok(Datum::String(Text::from(text)));
    }
    if value.is_function() {
        return Err(ReqlError::logic("Cannot convert function to ql::datum_t."));
    }
    if let Some(array) = value.as_array() {
        let array_size_max = limits.array_size_max;
        let length = array_length(array);
        if length > array_size_max {
            return Err(ReqlError::resource_limit(format!(
                "Array over size limit `{array_size_max}`.  To raise the number of allowed elements, modify the \
                 `array_limit` option to `.run` (not available in the Data Explorer), or use an index."
            )));
        }
        let convert_item =
            |item: rquickjs::Result<Value<'js>>| convert(ctx, &item.map_err(failed)?, limits, depth + 1);
        let items = (0..length).map(|position| array.get(position)).map(convert_item);
        return Ok(Datum::array(items.collect::<Result<Vec<_>, _>>()?));
    }
    let Some(object) = value.as_object() else {
        return Err(ReqlError::logic("Unhandled value type when converting to ql::datum_t."));
    };
    if is_instance_of(ctx, object, "RegExp")? {
        return Err(ReqlError::logic("Cannot convert RegExp to ql::datum_t."));
    }
    if let Some(ms) = milliseconds(ctx, object)? {
        if !ms.is_finite() {
            return Err(ReqlError::logic("Non-finite number: nan"));
        }
        return Ok(pseudo::time(ms / 1000.0, "+00:00"));
    }
    let mut builder = ObjectBuilder::new();
    for property in object.props::<String, Value<'js>>() {
        let (name, value) = property.map_err(failed)?;
        limits.add(VALUE_BYTES + name.len())?;
        builder.insert(Text::from(name), convert(ctx, &value, limits, depth + 1)?);
    }
    Ok(builder.into_datum()?)
}

/// Whether a global constructor created an object.
fn is_instance_of<'js>(ctx: &Ctx<'js>, object: &Object<'js>, constructor: &str) -> Result<bool, ReqlError> {
    let constructor: Value<'js> = ctx.globals().get(constructor).map_err(failed)?;
    Ok(object.is_instance_of(&constructor))
}

/// The milliseconds of a `Date`. `None` for other objects.
fn milliseconds<'js>(ctx: &Ctx<'js>, object: &Object<'js>) -> Result<Option<f64>, ReqlError> {
    if !is_instance_of(ctx, object, "Date")? {
        return Ok(None);
    }
    let get_time: Function<'js> = object.get("getTime").map_err(failed)?;
    get_time.call((rquickjs::function::This(object.clone()),)).map(Some).map_err(failed)
}
