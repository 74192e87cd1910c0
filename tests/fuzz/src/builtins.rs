//! The built-in functions of ReQL that read formats and templates. The input has a text, a pattern or a format, and a
//! replacement or a time zone, each on its own line.

use std::sync::Arc;

use photondb_base::ManualClock;
use photondb_datum::Datum;
use photondb_exec::StoredFunctions;
use photondb_table::Evaluator;

const FUNCTIONS: [&str; 3] = [
    "row => r.do(row('a'), row('b'), row('c'), r.js('builtin:replaceMatches')).typeOf().eq('STRING')",
    "row => r.do(row('a'), row('b'), row('c'), r.js('builtin:parseTime')).typeOf().eq('PTYPE<TIME>')",
    "row => r.do(r.epochTime(1e9), row('b'), row('c'), r.js('builtin:formatTime')).typeOf().eq('STRING')",
];

pub(crate) fn check(bytes: &[u8]) {
    let input = String::from_utf8_lossy(bytes);
    let row = Datum::object(["a", "b", "c"].into_iter().zip(input.lines().map(Datum::string)));
    let evaluator = StoredFunctions::new(Arc::new(ManualClock::default()));
    for text in FUNCTIONS {
        let function = evaluator.check_function(text).expect("a valid function");
        assert!(function.passes(&row, &row, 0.0).unwrap_or(true), "{text}");
    }
}
