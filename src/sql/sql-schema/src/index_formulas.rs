//! Describing partial indexes and indexes on expressions, as far as their stored functions agree with SQL.

use photondb_catalog as catalog;
use photondb_sql_plan::{
    ComputedPart, Expr, ExprKind, FIRST_COMPUTED_PART, IndexFormula, LetterCase, Table, TableColumn,
    bind_row_expression, parse_expression,
};
use photondb_sql_value::{Kind, Type};

use crate::compile::{ASCII_CASE_METHODS, Failure};
use crate::notes::{IndexMethod, IndexNote, Notes};

const TRIMS: [&str; 3] = ["btrim", "ltrim", "rtrim"];
/// With the trims, the functions whose compiled forms give SQL's result or fail.
const EXACT_FUNCTIONS: [&str; 15] = [
    "lower",
    "upper",
    "||",
    "length",
    "char_length",
    "octet_length",
    "starts_with",
    "~~",
    "!~~",
    "->>",
    "+",
    "-",
    "*",
    "%",
    "abs",
];

/// Gives formulas to the indexes of a described table.
pub(crate) fn add_formulas(described: &mut Table, table: &catalog::Table, notes: &Notes) {
    for position in 0..described.indexes.len() {
        let Some(name) = described.indexes[position].stored_name.as_deref() else { continue };
        let Some((note, stored)) = notes.indexes.get(name).zip(table.indexes.get(name)) else { continue };
        if note.method == IndexMethod::Lexemes && stored.ready && note.describes(&stored.function) {
            let bind = |text: &str| bind_row_expression(&parse_expression(text).ok()?, described, None).ok();
            let parts = note.parts.iter().filter_map(|(text, _)| bind(text));
            described.indexes[position].vectors = parts.filter(|part| part.ty.is(Kind::Tsvector)).collect();
        }
        if note.method == IndexMethod::Ordered
            && (note.columns.is_empty() || note.predicate.is_some())
            && !note.are_nulls_equal
            && note.field_prefix.is_none()
            && stored.ready
            && note.describes(&stored.function)
            && let Some(formula) = formula(described, note)
        {
            described.indexes[position].has_user_prefix = table.declarations().is_per_user();
            described.indexes[position].formula = Some(formula);
        }
    }
}

fn formula(table: &mut Table, note: &IndexNote) -> Option<IndexFormula> {
    let bind = |text: &str, ty| bind_row_expression(&parse_expression(text).ok()?, table, ty).ok();
    let is_ascii = ASCII_CASE_METHODS.iter().any(|method| note.reql.contains(method));
    let condition = match &note.predicate {
        Some(text) => Some(
            bind(text, Some(Type::new(Kind::Bool)))
                .filter(|expr| is_exact(expr, table) && !(is_ascii && converts_case(expr)))?,
        ),
        None => None,
    };
    let mut tested_columns = Vec::new();
    if let Some(condition) = &condition {
        condition.visit(&mut |expr| tested_columns.extend(column_position(expr)));
    }
    let parts: Vec<Expr> = note.parts.iter().map(|(text, _)| bind(text, None)).collect::<Option<_>>()?;
    // A unique index does not have SQL's text of a member that is an object or a fraction.
    let is_member = |expr: &Expr| matches!(&expr.kind, ExprKind::Call(function, _) if function.name == "->>");
    if note.is_unique && parts.iter().any(is_member) {
        return None;
    }
    Some(IndexFormula {
        parts: parts.into_iter().map(|expr| add_part(table, expr, is_ascii)).collect::<Option<_>>()?,
        condition,
        tested_columns,
        may_omit_rows: Failure::is_raised_by(&note.reql),
    })
}

/// `is_ascii` is whether the index converts the case of ASCII alone.
fn add_part(table: &mut Table, expr: Expr, is_ascii: bool) -> Option<usize> {
    if let Some(position) = column_position(&expr) {
        return is_exact(&expr, table).then_some(position);
    }
    let (case, inner) = if is_ascii { without_case(&expr) } else { (None, &expr) };
    let has_one_form =
        expr.ty.kind.is_integer() || matches!(expr.ty.kind, Kind::Bool | Kind::Text | Kind::Varchar);
    if expr.ty.is_array || !has_one_form || !is_exact(inner, table) || is_ascii && converts_case(inner) {
        return None;
    }
    let position = table.computed_parts.iter().position(|part| part.expr == expr).unwrap_or_else(|| {
        let column =
            TableColumn { ty: expr.ty, is_required: is_never_null(&expr, table), ..TableColumn::default() };
        table.computed_parts.push(ComputedPart { expr, column, case });
        table.computed_parts.len() - 1
    });
    // The spellings for one such index also cover the entries of an exact one.
    let known = &mut table.computed_parts[position].case;
    *known = known.or(case);
    Some(FIRST_COMPUTED_PART + position)
}

fn column_position(expr: &Expr) -> Option<usize> {
    if let ExprKind::Column(id) = expr.kind { Some(id.0 as usize) } else { None }
}

/// The case to which an expression finally converts a text, and that text.
fn without_case(expr: &Expr) -> (Option<LetterCase>, &Expr) {
    let ExprKind::Call(function, arguments) = &expr.kind else { return (None, expr) };
    match (function.name, &arguments[..]) {
        ("lower", [text]) => (Some(LetterCase::Lower), text),
        ("upper", [text]) => (Some(LetterCase::Upper), text),
        (name, [text]) if TRIMS.contains(&name) => without_case(text),
        _ => (None, expr),
    }
}

fn converts_case(expr: &Expr) -> bool {
    without_case(expr).0.is_some() || expr.operands().into_iter().any(converts_case)
}

fn is_exact(expr: &Expr, table: &Table) -> bool {
    let is_plain = |ty: Type| {
        ty.kind.is_integer() || matches!(ty.kind, Kind::Bool | Kind::Text | Kind::Varchar | Kind::Enum)
    };
    let is_own_step_exact = match &expr.kind {
        ExprKind::Column(id) => table.columns.get(id.0 as usize).is_some_and(|column| !column.is_inferred),
        ExprKind::Call(function, _) => {
            is_plain(expr.ty) && (TRIMS.contains(&function.name) || EXACT_FUNCTIONS.contains(&function.name))
        }
        // Casts of times can depend on the zone of the session.
        ExprKind::Cast(operand, _) => {
            (is_plain(expr.ty) || expr.ty.kind == Kind::Numeric)
                && (is_plain(operand.ty) || operand.ty.kind == Kind::Unknown)
        }
        _ => true,
    };
    is_own_step_exact && expr.operands().into_iter().all(|operand| is_exact(operand, table))
}

fn is_never_null(expr: &Expr, table: &Table) -> bool {
    let mut operands = expr.operands().into_iter();
    match &expr.kind {
        ExprKind::Column(id) => table.columns[id.0 as usize].is_required,
        ExprKind::Literal(value) => !value.is_null(),
        ExprKind::IsNull(_) => true,
        ExprKind::Coalesce(_) => operands.any(|operand| is_never_null(operand, table)),
        ExprKind::Call(..) | ExprKind::Cast(..) => {
            operands.all(|operand| operand.ty.kind.is_string() && is_never_null(operand, table))
        }
        _ => false,
    }
}
