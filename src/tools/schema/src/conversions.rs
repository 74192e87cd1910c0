//! Finds a function as it was written within the one that a server has stored.
//!
//! Where a function compares or computes with a `bigint` or a long decimal, the server inserts conversions before it
//! stores it. Each is a `coerceTo` with an internal name. Files leave them out, and the next server inserts them again.

use photondb_reql::{Ast, TermId, TermType};

/// The conversions of a value.
const OF_VALUE: [&str; 3] = ["_ORDER_", "_NUMBER_", "_NO_NUMBER_"];
/// The conversions of the first element of an array, whose others describe it.
const OF_FIRST_ELEMENT: [&str; 7] =
    ["_ORDER_OF_PARTS_", "_STORED_", "_STORED_FROM_NUMBERS_", "_BOUND_", OPERANDS, "_CHECKED_", EXACT];
const ARITHMETIC: [TermType; 8] = {
    use TermType as T;
    [T::Add, T::Sub, T::Mul, T::Div, T::Mod, T::Floor, T::Ceil, T::Round]
};
const OPERANDS: &str = "_OPERANDS_";
const EXACT: &str = "_EXACT_";

/// A term without the conversions around it.
pub(crate) fn unconverted(ast: &Ast, mut id: TermId) -> TermId {
    while let Some((_, inner)) = conversion(ast, id) {
        id = inner;
    }
    id
}

/// The operator and the operands, if a term is arithmetic that the server has rewritten.
pub(crate) fn arithmetic(ast: &Ast, id: TermId) -> Option<(TermType, &[TermId])> {
    let (operator, operands) = match (ast.term_type(id), ast.args(id)) {
        // r.do(operands, all => exact(operator(r.args(all)), …))
        (TermType::Funcall, [function, operands]) => match conversion(ast, *ast.args(*function).get(1)?)? {
            (EXACT, result) => (ast.term_type(result), *operands),
            _ => return None,
        },
        // operator(r.args(operands))
        (operator, [all]) if ast.term_type(*all) == TermType::Args => (operator, *ast.args(*all).first()?),
        _ => return None,
    };

    match conversion(ast, operands)? {
        (OPERANDS, array)
            if ARITHMETIC.contains(&operator) && ast.term_type(array) == TermType::MakeArray =>
        {
            Some((operator, ast.args(array)))
        }
        _ => None,
    }
}

/// The name of a conversion, and what it converts.
fn conversion(ast: &Ast, id: TermId) -> Option<(&str, TermId)> {
    let (TermType::CoerceTo, [value, name]) = (ast.term_type(id), ast.args(id)) else { return None };
    let name = ast.constant(*name)?.as_str()?;
    if OF_VALUE.contains(&name) {
        return Some((name, *value));
    }
    if OF_FIRST_ELEMENT.contains(&name) && ast.term_type(*value) == TermType::MakeArray {
        return Some((name, *ast.args(*value).first()?));
    }
    None
}
