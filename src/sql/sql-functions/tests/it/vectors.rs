//! Vectors, which PostgreSQL only has as an extension.

use photondb_sql_value::{SqlState, Value};

use crate::evaluate;

#[test]
fn distances_follow_their_definitions() {
    for (operator, distance) in [("<->", 4.0), ("<=>", 0.4), ("<#>", -9.0), ("<+>", 4.0)] {
        assert_eq!(evaluate(operator, &["[3,4]", "[3,0]"]), Ok(distance.into()), "{operator}");
        assert_eq!(evaluate(operator, &["[3,4]", "[3]"]).unwrap_err().state(), SqlState::DATA_EXCEPTION);
    }
    assert_eq!(evaluate("<->", &["[3,4]", "[0,0]"]), Ok(5.0.into()));
    assert_eq!(evaluate("<+>", &["[3,4]", "[0,0]"]), Ok(7.0.into()));
    assert_eq!(evaluate("<=>", &["[3,4]", "[0,0]"]), Ok(f64::NAN.into()));
}

#[test]
fn normalizing_keeps_the_direction() {
    assert_eq!(evaluate("l2_normalize", &["[3,-4]"]), Ok(Value::Vector([0.6, -0.8].into())));
    assert_eq!(evaluate("l2_normalize", &["[0]"]), Ok(Value::Vector([0.0].into())));
}
