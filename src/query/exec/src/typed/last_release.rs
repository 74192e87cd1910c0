//! The [conversions](Conversion) that a server of the last release lacks, or applies to fewer types.

use photondb_datum::Datum;
use photondb_reql::{Ast, TermId, TermType};
use photondb_table::ColumnType;

use super::Conversion;
use super::spellings::has_spellings;

/// Whether such a server would get another result from a function, or fail.
pub(crate) fn has_new_conversion(function: &Ast) -> bool {
    function.terms().any(|(id, term)| {
        let (TermType::CoerceTo, &[argument, name]) = (term, function.args(id)) else { return false };
        let conversion = function.constant(name).and_then(Datum::as_str).and_then(Conversion::from_name);
        conversion.is_some_and(|conversion| is_new(function, conversion, argument))
    })
}

fn is_new(function: &Ast, conversion: Conversion, argument: TermId) -> bool {
    use Conversion as C;
    match conversion {
        C::Order
        | C::Number
        | C::NoNumber
        | C::Operands
        | C::Microseconds
        | C::Exact
        | C::Lower
        | C::Upper => false,
        // The names of types follow the value. A decoded function has arrays of them as terms.
        C::OrderOfParts | C::Stored | C::StoredFromNumbers | C::Bound | C::Checked => {
            function.args(argument).iter().skip(1).any(|part| has_spelled_type(function, *part))
        }
        _ => true,
    }
}

fn has_spelled_type(function: &Ast, places: TermId) -> bool {
    let mut terms = vec![places];
    let mut values = Vec::new();
    while let Some(id) = terms.pop() {
        values.extend(function.constant(id).cloned());
        terms.extend(function.args(id));
        terms.extend(function.optargs(id).iter().map(|(_, value)| *value));
    }

    while let Some(value) = values.pop() {
        match value {
            Datum::String(name) if ColumnType::parse(&name).is_ok_and(has_spellings) => return true,
            Datum::Array(parts) => values.extend(parts.iter()),
            Datum::Object(fields) => values.extend(fields.values()),
            _ => {}
        }
    }
    false
}
