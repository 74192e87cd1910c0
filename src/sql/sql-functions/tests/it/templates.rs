//! The templates of `to_char`, `to_timestamp` and `to_number`.

use photondb_sql_functions::{Call, resolve_function};
use photondb_sql_value::{FixedEnvironment, Kind, Numeric, Result, SqlState, Type, Value, to_text};
use proptest::prelude::*;

use crate::{evaluate, seeded};

fn to_char(value: &Value, kind: Kind, template: &str) -> Result<String> {
    let types = &[Type::new(kind), Type::new(Kind::Text)];
    let environment = &FixedEnvironment::default();
    let call =
        Call { arguments: &[value.clone(), Value::text(template)], types, result: types[1], environment };
    to_text(&resolve_function("to_char", types)?.function.call(&call)?, types[1], environment)
}

proptest! {
    #![proptest_config(seeded())]

    #[test]
    fn formatted_values_are_read_back(epoch_us in -4_000_000_000_000_000..4_000_000_000_000_000_i64, cents in -99_999_999..99_999_999_i128) {
        let time = Value::Timestamp(epoch_us);
        for template in ["YYYY-MM-DD HH24:MI:SS.US", "Dy, DD Mon YYYY HH12:MI:SS.US AM", "YYYY DDD SSSS US"] {
            let text = to_char(&time, Kind::Timestamp, template).unwrap();
            prop_assert_eq!(&evaluate("to_timestamp", &[&text, template]).unwrap(), &time);
        }
        let number = Value::Numeric(Numeric::from_scaled(cents, 2));
        let text = to_char(&number, Kind::Numeric, "S000,000.00").unwrap();
        prop_assert_eq!(evaluate("to_number", &[&text, "S000,000.00"]).unwrap(), number);
    }

    #[test]
    fn any_template_gives_a_result_or_a_proper_error(
        template in r#"(FM|FX|TH|YYYY|Mon|DD|HH|MI|US|RN|EEEE|PR|[90SVJé.,"\\ ]){0,6}"#,
        text in "[0-9é .,-]{0,12}",
    ) {
        let errors = [
            to_char(&Value::Timestamp(0), Kind::Timestamp, &template).err(),
            to_char(&Value::Int(-1_234), Kind::Int4, &template).err(),
            evaluate("to_timestamp", &[&text, &template]).err(),
            evaluate("to_number", &[&text, &template]).err(),
        ];
        prop_assert!(errors.iter().flatten().all(|error| error.state() != SqlState::INTERNAL_ERROR));
    }
}
