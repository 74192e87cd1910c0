//! Properties of the parsers of patterns and templates.

use photondb_sql_value::SqlState;
use proptest::{prop_assert, prop_assert_eq, proptest};

use crate::{evaluate, seeded};

proptest! {
    #![proptest_config(seeded())]

    #[test]
    fn like_agrees_with_similar_to(text in "[aé%]{0,5}", pattern in r"(a|é|%|%|_|\\%){0,5}") {
        let expression = evaluate("similar_to_escape", &[&pattern]).unwrap();
        prop_assert_eq!(evaluate("~~", &[&text, &pattern]), evaluate("~", &[&text, expression.as_text().unwrap()]));
    }

    #[test]
    fn the_order_of_alternatives_does_not_matter(text in "[ab]{0,6}", one in "([ab][*?]?){1,3}", two in "[ab]{1,3}") {
        let mark = |pattern: String| evaluate("regexp_replace", &[&text, &pattern, "-", "g"]).unwrap();
        prop_assert_eq!(mark(format!("{one}|{two}")), mark(format!("{two}|{one}")));
    }

    #[test]
    fn replacing_matches_by_themselves_changes_nothing(pattern in r"[aéxd01(){}\[\]|*+?^$.,:\\-]{0,8}") {
        let refusals = [SqlState::INVALID_REGULAR_EXPRESSION, SqlState::FEATURE_NOT_SUPPORTED];
        match evaluate("regexp_replace", &["aé1 é", &pattern, r"\&", "g"]) {
            Ok(result) => prop_assert_eq!(result.as_text(), Some("aé1 é")),
            Err(error) => prop_assert!(refusals.contains(&error.state())),
        }
    }

    #[test]
    fn templates_are_filled_or_refused(template in "(%|%|[sILé012$*-]){0,7}") {
        prop_assert_eq!(evaluate("format", &[&template.replace('%', "%%")]), Ok(template.as_str().into()));
        if let Err(error) = evaluate("format", &[&template, "1", "-2"]) {
            prop_assert_eq!(error.state(), SqlState::INVALID_PARAMETER_VALUE);
        }
    }
}

#[test]
fn expressions_that_would_match_differently_are_refused() {
    for pattern in [r"(a)\1", "a(?=b)", "(?<!a)b", "(a|ab)(.*)", "(.+)+", "(a*)+", "(x|a.*?).*", "(?:(a)|b)+"]
    {
        let error = evaluate("regexp_match", &["abc", pattern]).unwrap_err();
        assert_eq!(error.state(), SqlState::FEATURE_NOT_SUPPORTED, "{pattern}");
    }
}
