//! Converting the arguments and results of plugins between the encodings of the ABI and JavaScript.

use photondb_base::limits::{ARRAY_SIZE_DEFAULT_MAX, VALUE_BYTES_MAX};
use photondb_datum::Datum;
use photondb_exec::plugin::{ValueType, Word, write_word};
use rquickjs::{Ctx, Exception, Function, IntoJs, Object, Result, TypedArray, Value};

/// The global variable with `JSON.stringify`. Unlike the function of QuickJS, its wrapper can be interrupted.
const STRINGIFY_SLOT: &str = "__photondb_stringify";

/// Must be called before a script can change the global objects.
pub(super) fn prepare(ctx: &Ctx<'_>) -> Result<()> {
    ctx.globals().prop(STRINGIFY_SLOT, ctx.eval::<Function<'_>, _>("JSON.stringify")?)
}

pub(super) fn argument<'js>(ctx: &Ctx<'js>, kind: ValueType, argument: &Datum) -> Result<Value<'js>> {
    match (kind, argument) {
        (ValueType::Json, Datum::String(text)) => ctx.json_parse(text.as_str()),
        (ValueType::Vector, Datum::Binary(bytes)) => {
            let numbers = bytes.as_chunks().0.iter().map(|number| f32::from_le_bytes(*number));
            numbers.collect::<Vec<_>>().into_js(ctx)
        }
        (_, Datum::String(text)) => text.as_str().into_js(ctx),
        (_, Datum::Binary(bytes)) => TypedArray::<u8>::new_copy(ctx.clone(), bytes)?.into_js(ctx),
        (_, number) => number.as_number().into_js(ctx),
    }
}

pub(super) fn result<'js>(
    ctx: &Ctx<'js>,
    kind: ValueType,
    value: Value<'js>,
    arguments: &[Datum],
) -> Result<Datum> {
    let wrong = |expected: &str| Exception::throw_message(ctx, &format!("its result must be {expected}"));
    if value.is_promise() {
        return Err(wrong("a value, and not a promise"));
    }
    // An array can be sparse or repeat one large element, so it may be much longer than the memory of the script.
    let length = |array: &Object<'js>| array.get::<_, usize>("length");
    Ok(match kind {
        ValueType::Number => Datum::Number(value.as_number().ok_or_else(|| wrong("a number"))?),
        ValueType::String => Datum::string(value.as_string().ok_or_else(|| wrong("a string"))?.to_string()?),
        ValueType::Json => {
            let stringify: Function<'js> = ctx.globals().get(STRINGIFY_SLOT)?;
            Datum::string(stringify.call::<_, Option<String>>((value,))?.ok_or_else(|| wrong("JSON"))?)
        }
        ValueType::Binary => {
            let array = value
                .as_object()
                .filter(|array| array.is_typed_array::<u8>())
                .ok_or_else(|| wrong("a Uint8Array"))?;
            let bytes =
                (0..length(array)?.min(VALUE_BYTES_MAX) as u32).map(|position| array.get::<_, u8>(position));
            Datum::Binary(bytes.collect::<Result<_>>()?)
        }
        ValueType::Vector => {
            let array = value.as_object().ok_or_else(|| wrong("an array of numbers"))?;
            let mut bytes = Vec::new();
            // The caller refuses an array that is too long.
            for position in 0..length(array)?.min(ARRAY_SIZE_DEFAULT_MAX + 1) as u32 {
                bytes.extend(array.get::<_, f32>(position)?.to_le_bytes());
            }
            Datum::Binary(bytes.into())
        }
        ValueType::Words => {
            let array = value
                .as_object()
                .filter(|array| array.is_array())
                .ok_or_else(|| wrong("an array of words"))?;
            let offsets = byte_offsets(arguments.first().and_then(Datum::as_str).unwrap_or_default());
            let mut records = Vec::new();
            for position in 0..length(array)? as u32 {
                write_word(&word(&array.get(position)?, &offsets)?, &mut records);
                if records.len() > VALUE_BYTES_MAX {
                    return Err(wrong(&format!("at most {VALUE_BYTES_MAX} bytes")));
                }
            }
            Datum::Binary(records.into())
        }
    })
}

/// The offset in UTF-8 for each offset in UTF-16. That of the middle of a character is invalid in both.
fn byte_offsets(text: &str) -> Vec<u32> {
    let units = text.char_indices().flat_map(|(offset, character)| offset..offset + character.len_utf16());
    units.chain([text.len()]).map(|offset| offset as u32).collect()
}

fn word(object: &Object<'_>, offsets: &[u32]) -> Result<Word> {
    let offset = |name| {
        object.get(name).map(|units: usize| offsets.get(units).map_or(usize::MAX, |bytes| *bytes as usize))
    };
    Ok(Word::new(offset("start")?..offset("end")?, object.get::<_, String>("word")?))
}
