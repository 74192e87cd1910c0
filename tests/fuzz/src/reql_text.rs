//! Queries in the text form.

use photondb_reql::text::{Definitions, TextError, TextQuery};
use photondb_reql::{decode_term, encode};

pub(crate) fn check(bytes: &[u8]) {
    let Ok(text) = std::str::from_utf8(bytes) else { return };
    let single = TextQuery::parse(text);
    if let Err(error) = &single {
        error_is_within_text(text, error);
    }
    let mut definitions = Definitions::default();
    // The second time, the text can use its own variables as those of an earlier one.
    for _ in 0..2 {
        match TextQuery::parse_all(text, &mut definitions) {
            Ok(queries) => {
                for query in &queries {
                    decode_term(&encode(&query.ast, query.ast.root())).expect("its wire form is a term");
                }
                if let Ok(single) = &single {
                    assert!(matches!(queries.as_slice(), [only] if only.ast.len() == single.ast.len()));
                }
            }
            Err(error) => error_is_within_text(text, &error),
        }
    }
}

fn error_is_within_text(text: &str, error: &TextError) {
    assert!(text.get(error.span.start..error.span.end).is_some(), "{error}: {:?}", error.span);
    assert!(error.render(text).contains(&error.message));
}
