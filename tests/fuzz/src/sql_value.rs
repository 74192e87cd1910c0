//! The text, binary and packed forms of SQL's values, and the names of time zones.

use photondb_sql_value::{
    FixedEnvironment, Kind, TimeZone, Type, Value, parse_binary, parse_text, to_text, write_binary,
};

pub(crate) fn check(bytes: &[u8]) {
    drop(Value::unpack(&mut &*bytes));
    // The protocol refuses other text.
    let text = str::from_utf8(bytes).ok().filter(|text| !text.contains('\0'));
    drop(text.map(TimeZone::parse));
    let environment = FixedEnvironment::default();
    for ty in Kind::ALL.iter().flat_map(|kind| [Type::new(*kind), Type::new(*kind).array()]) {
        let parsed = text.and_then(|text| parse_text(text, ty, &environment).ok());
        for value in parsed.into_iter().chain(parse_binary(bytes, ty)) {
            drop(to_text(&value, ty, &environment));
            let mut encoded = Vec::new();
            value.pack(&mut encoded);
            assert!(
                Value::unpack(&mut &encoded[..]).is_ok_and(|read| read.compare(&value).is_eq()),
                "{ty}: {value:?}"
            );
            encoded.clear();
            if write_binary(&value, ty, &mut encoded).is_ok()
                && let Ok(read) = parse_binary(&encoded, ty)
            {
                assert!(read.compare(&value).is_eq(), "{ty}: {value:?} became {read:?}");
            }
        }
    }
}
