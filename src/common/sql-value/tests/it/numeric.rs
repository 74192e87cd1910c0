//! Arithmetic on both sides of the limit of 128 bits, against another implementation.

use bigdecimal::{BigDecimal, RoundingMode};
use photondb_sql_value::Numeric;
use proptest::proptest;

use crate::strategy::{DECIMAL, config};

fn reference(number: &Numeric) -> BigDecimal {
    number.to_string().parse().unwrap()
}

proptest! {
    #![proptest_config(config())]

    #[test]
    fn operations_are_exact(a in DECIMAL, b in DECIMAL) {
        let [x, y] = [&a, &b].map(|text| text.parse::<BigDecimal>().unwrap());
        let [a, b] = [&a, &b].map(|text| Numeric::parse(text).unwrap());
        assert_eq!(a.compare(&b), x.cmp(&y));
        assert_eq!(reference(&a.add(&b).unwrap()), &x + &y);
        assert_eq!(reference(&a.sub(&b).unwrap()), &x - &y);
        assert_eq!(reference(&a.mul(&b).unwrap()), &x * &y);
        if !b.is_zero() {
            assert_eq!(reference(&a.rem(&b).unwrap()), &x % &y);
            let quotient = a.div(&b).unwrap();
            let expected = (x / y).with_scale_round(quotient.scale().into(), RoundingMode::HalfUp);
            assert_eq!(reference(&quotient), expected);
        }
    }

    #[test]
    fn rounding_is_exact(text in DECIMAL, digits in -45..45) {
        let number = Numeric::parse(&text).unwrap();
        let expected = |digits: i32, mode| reference(&number).with_scale_round(digits.into(), mode);
        assert_eq!(reference(&number.round(digits)), expected(digits, RoundingMode::HalfUp));
        assert_eq!(reference(&number.truncate(digits)), expected(digits, RoundingMode::Down));
        assert_eq!(reference(&number.floor()), expected(0, RoundingMode::Floor));
        assert_eq!(reference(&number.ceil()), expected(0, RoundingMode::Ceiling));
        assert_eq!(Ok(number.to_f64()), text.parse());
    }
}
