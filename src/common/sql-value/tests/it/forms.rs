//! Text, binary, packed and stored forms, and keys.

use photondb_sql_value::{
    FixedEnvironment, Json, Kind, Numeric, SqlState, TimeZone, Type, Value, json, parse_binary, parse_text,
    stored, to_text, write_binary,
};
use photondb_table::ColumnType;
use proptest::prelude::{any, prop, proptest};

use crate::strategy::{config, texts, values};

fn written<T>(write: impl FnOnce(&mut Vec<u8>) -> T) -> Vec<u8> {
    let mut out = Vec::new();
    write(&mut out);
    out
}

fn assert_round_trips(value: &Value, value_type: Type) {
    let environment = FixedEnvironment { time_zone: TimeZone::parse("Europe/Berlin").unwrap(), time: 0 };
    let text = to_text(value, value_type, &environment).unwrap();
    assert_eq!(parse_text(&text, value_type, &environment).as_ref(), Ok(value), "{text}");
    let binary = written(|out| write_binary(value, value_type, out).unwrap());
    assert_eq!(parse_binary(&binary, value_type).as_ref(), Ok(value));
    assert_eq!(Value::unpack(&mut &*written(|out| value.pack(out))).as_ref(), Ok(value));
}

fn assert_is_stored_as_declared(value: &Value, value_type: Type) {
    let datum = stored::to_datum(value, value_type).unwrap();
    let declared = ColumnType::parse(&value_type.to_string()).unwrap();
    assert_eq!(declared.stored_form(&datum).as_ref(), Ok(&datum));
    assert_eq!(stored::from_datum(&datum, value_type).as_ref(), Some(value));
}

proptest! {
    #![proptest_config(config())]

    #[test]
    fn all_forms_are_lossless((value_type, values) in values()) {
        values.iter().for_each(|value| assert_round_trips(value, value_type));
    }

    #[test]
    fn keys_have_the_order_of_their_values((_, mut values) in values()) {
        values.push(Value::Null);
        let keyed = values.iter().map(|value| (value, written(|out| value.write_key(out))));
        for (a, a_key) in keyed.clone() {
            for (b, b_key) in keyed.clone() {
                assert_eq!(a_key.cmp(&b_key), a.compare(b));
                assert_eq!(a_key.starts_with(&b_key), a_key == b_key);
            }
        }
    }

    #[test]
    fn changed_text_is_refused_or_a_valid_value(
        (value_type, texts) in texts(),
        at in any::<prop::sample::Index>(),
        inserted in r#"[-+:./ eTé"\\\[\]{},]{1,2}|[09]{1,20}"#,
    ) {
        for (text, target) in [(&texts[0], value_type), (&format!("{{{:?}}}", texts[1]), value_type.array())] {
            let mut text = text.clone();
            text.insert_str(text.floor_char_boundary(at.index(text.len() + 1)), &inserted);
            match parse_text(&text, target, &FixedEnvironment::default()) {
                Ok(value) => assert_round_trips(&value, target),
                // As in PostgreSQL, these report wrong syntax and unknown names.
                Err(error) if matches!(value_type.kind, Kind::Tsvector | Kind::Tsquery | Kind::Regconfig) => {
                    assert!(matches!(&error.state().code()[..2], "22" | "42" | "54"), "{error}");
                }
                Err(error) => assert!(matches!(&error.state().code()[..2], "22" | "0A"), "{error}"),
            }
        }
    }

    #[test]
    fn changed_bytes_are_refused_or_a_valid_value(
        (value_type, values) in values(),
        at in any::<prop::sample::Index>(),
        byte in any::<u8>(),
    ) {
        let mut binary = written(|out| write_binary(&values[2], value_type, out).unwrap());
        binary.resize(binary.len().max(1), 0);
        *at.get_mut(&mut binary) = byte;
        if let Ok(value) = parse_binary(&binary, value_type) {
            assert_round_trips(&value, value_type);
        }
        let packed = written(|out| values[2].pack(out));
        assert!(Value::unpack(&mut &packed[..at.index(packed.len())]).is_err());
    }

    #[test]
    fn stored_forms_are_those_of_declarations((value_type, values) in values()) {
        for value in values.iter().filter(|_| !matches!(value_type.kind, Kind::Numeric | Kind::Vector)) {
            assert_is_stored_as_declared(value, value_type);
        }
    }

    #[test]
    fn stored_decimals_keep_all_digits(units in any::<i128>(), precision in 1..=38u32, scale in 0..20u32) {
        let scale = scale.min(precision);
        let number = Numeric::from_scaled(units % 10i128.pow(precision), scale);
        assert_is_stored_as_declared(&number.into(), Type::numeric(precision, scale));
    }
}

#[test]
fn json_is_limited_in_depth_and_in_digits() {
    let nested = |depth| Json::parse(&format!("{}1{}", r#"{"a":"#.repeat(depth), "}".repeat(depth)));
    let deepest = nested(json::MAX_DEPTH).unwrap().into();
    assert_round_trips(&deepest, Kind::Jsonb.into());
    assert_is_stored_as_declared(&deepest, Kind::Jsonb.into());
    assert_eq!(nested(json::MAX_DEPTH + 1).unwrap_err().state(), SqlState::STATEMENT_TOO_COMPLEX);
    let huge = Json::parse(&format!("[{}0]", "1e-16000,".repeat(1000)));
    assert_eq!(huge.unwrap_err().state(), SqlState::PROGRAM_LIMIT_EXCEEDED);
}

#[test]
fn values_are_small() {
    assert!(size_of::<Value>() <= 32);
}
