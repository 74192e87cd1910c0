//! Keeps the meaning of names and comparisons independent of the documents from which columns were inferred.

use photondb_sql_value::{CastContext, Error, Json, Kind, Result, SqlState, Type, Value};

use super::scope::Relation;
use super::{Binder, TEXT, UNKNOWN, fail};
use crate::expr::{Comparison, Expr, ExprKind};
use crate::schema::COLUMNS_MAX;

/// The functions that take any value as text.
const TEXT_FUNCTIONS: [&str; 5] = ["concat", "concat_ws", "format", "quote_literal", "quote_nullable"];

/// The operators, functions and aggregates whose result is a fraction if an argument is.
const TYPE_KEEPING_FUNCTIONS: [&str; 14] = [
    "+",
    "-",
    "*",
    "@",
    "abs",
    "greatest",
    "least",
    "min",
    "max",
    "lag",
    "lead",
    "first_value",
    "last_value",
    "nth_value",
];

/// Why an undeclared field has the type `jsonb`.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum JsonField {
    /// It has strings, numbers or booleans, and nothing else.
    Scalars,
    /// It may have strings and other values.
    Mixed,
    /// It has no strings, but objects, arrays or values of several other types.
    Structured,
}

fn is_json_scalar(ty: Type) -> bool {
    ty.kind.is_number() || ty.kind.is_string() || matches!(ty.kind, Kind::Bool | Kind::Uuid | Kind::Unknown)
}

fn is_ordered(comparison: Comparison) -> bool {
    matches!(
        comparison,
        Comparison::Less | Comparison::LessOrEqual | Comparison::Greater | Comparison::GreaterOrEqual
    )
}

impl Binder<'_> {
    /// Whether more documents could give a relation more columns.
    pub(super) fn is_open(&self, relation: &Relation) -> bool {
        self.reads_sampled_table
            && relation.columns.iter().any(|column| {
                self.scan_of(&column.expr).map_or(self.has_open_wildcard, |(scan, _)| scan.table.is_sampled)
            })
    }

    /// Notes that a name is taken not to be a missed field in the scopes from this level inwards.
    pub(super) fn assume_absent(&mut self, name: &str, level: usize) -> Result<()> {
        let mut may_be_missed = false;
        let scopes = self.scopes[level..].iter().filter(|scope| scope.is_visible);
        for relation in scopes.flat_map(|scope| &scope.namespace.relations) {
            if !self.is_open(relation) || relation.columns.iter().any(|column| *column.name == *name) {
                continue;
            }
            if relation.columns.len() >= COLUMNS_MAX {
                return Err(Error::unsupported(format!(
                    "the unqualified name \"{name}\" beside a table with more fields than columns"
                ))
                .with_hint("Put the name of its table before it."));
            }
            may_be_missed = true;
        }
        self.needs_all_fields |= may_be_missed;
        Ok(())
    }

    /// The kind of undeclared `jsonb` field that an expression is, also through subqueries and views.
    pub(super) fn undeclared_json(&self, expr: &Expr) -> Option<JsonField> {
        let ExprKind::Column(id) = expr.kind else { return None };
        if !expr.ty.is(Kind::Jsonb) {
            return None;
        }
        let Some((scan, position)) = self.origin(expr) else { return self.json_fields.get(&id).copied() };
        let column = &scan.table.columns[position];
        column.is_inferred.then_some(if column.has_only_scalars {
            JsonField::Scalars
        } else if column.is_mixed {
            JsonField::Mixed
        } else {
            JsonField::Structured
        })
    }

    /// Whether an expression is a `bigint` only as long as an undeclared field has no fraction.
    pub(super) fn is_undeclared_integer(&self, expr: &Expr) -> bool {
        if !expr.ty.is(Kind::Int8) {
            return false;
        }
        match &expr.kind {
            ExprKind::Column(id) => match self.origin(expr) {
                Some((scan, position)) => scan.table.columns[position].is_inferred,
                None => self.undeclared_integers.contains(id),
            },
            ExprKind::Call(function, arguments) => self.returns_undeclared_integer(function.name, arguments),
            ExprKind::Switch(_, branches, otherwise) => branches
                .iter()
                .map(|(_, result)| result)
                .chain([&**otherwise])
                .any(|it| self.is_undeclared_integer(it)),
            ExprKind::Case(..) | ExprKind::Coalesce(_) | ExprKind::NullIf(..) => {
                expr.operands().into_iter().any(|operand| self.is_undeclared_integer(operand))
            }
            ExprKind::Subquery(_, plan) => {
                plan.columns().into_iter().any(|column| self.is_undeclared_integer(&column.into()))
            }
            _ => false,
        }
    }

    pub(super) fn returns_undeclared_integer(&self, function: &str, arguments: &[Expr]) -> bool {
        TYPE_KEEPING_FUNCTIONS.contains(&function)
            && arguments.iter().any(|it| self.is_undeclared_integer(it))
    }

    /// Keeps `/` from truncating such an integer. Its result would change with the first fraction in another row.
    fn exact_division(&mut self, operands: Vec<Expr>) -> Result<Vec<Expr>> {
        let truncates = operands.iter().all(|operand| operand.ty.kind.is_integer() || operand.ty == UNKNOWN);
        if !truncates || !operands.iter().any(|operand| self.is_undeclared_integer(operand)) {
            return Ok(operands);
        }
        let double = Type::new(Kind::Float8);
        operands.into_iter().map(|operand| self.coerce(operand, double, CastContext::Implicit)).collect()
    }

    /// Makes JSON of a value that is compared with such a field. The user has not chosen `jsonb`, so each of its values is
    /// compared as it would be in a column of its own type.
    pub(super) fn beside(&mut self, comparison: Comparison, field: &Expr, value: Expr) -> Result<Expr> {
        let Some(kind) = self.undeclared_json(field).filter(|_| is_json_scalar(value.ty)) else {
            return Ok(value);
        };
        let is_plain_text =
            matches!(&value.kind, ExprKind::Literal(Value::Text(text)) if Json::parse(text).is_err());
        if kind == JsonField::Structured && value.ty == UNKNOWN && !is_plain_text {
            return Ok(value);
        }
        if !self.depends_on_field(comparison, &value) {
            // This does not read the field, so a join can hash it.
            return self.call("to_jsonb", vec![value]);
        }
        self.mixed_operand("mixed_operand", comparison, field, value, TEXT)
    }

    /// Does the same for the elements of the array after `ANY`.
    pub(super) fn elements_beside(
        &mut self,
        comparison: Comparison,
        field: &Expr,
        array: Expr,
    ) -> Result<Expr> {
        let applies = match self.undeclared_json(field) {
            Some(JsonField::Scalars | JsonField::Mixed) if array.ty == UNKNOWN => true,
            kind => kind.is_some() && array.ty.is_array && is_json_scalar(array.ty),
        };
        if applies {
            self.mixed_operand("mixed_operands", comparison, field, array, TEXT.array())
        } else {
            Ok(array)
        }
    }

    fn mixed_operand(
        &mut self,
        function: &str,
        comparison: Comparison,
        field: &Expr,
        mut value: Expr,
        text_type: Type,
    ) -> Result<Expr> {
        let is_untyped = self.is_untyped(&value);
        if is_untyped {
            value = self.untyped_text(value, text_type)?;
        }
        self.call(
            function,
            vec![field.clone(), value, Expr::boolean(is_untyped), Expr::boolean(is_ordered(comparison))],
        )
    }

    fn untyped_text(&mut self, value: Expr, text_type: Type) -> Result<Expr> {
        if let ExprKind::Parameter(index) = value.kind {
            self.untyped_parameters.insert(index);
        }
        self.implicitly(value, text_type)
    }

    /// Tests whether a field of scalars equals one of some values without a type, in a form that can use an index. `None`
    /// for other operands.
    pub(super) fn equals_untyped(&mut self, field: &Expr, values: &[Expr]) -> Result<Option<Expr>> {
        if !self.has_mixed_scalars(field) || !values.iter().all(|value| self.is_untyped(value)) {
            return Ok(None);
        }
        let texts =
            values.iter().map(|value| self.untyped_text(value.clone(), TEXT)).collect::<Result<_>>()?;
        let candidates =
            self.call("mixed_candidates", vec![Expr { kind: ExprKind::Array(texts), ty: TEXT.array() }])?;
        Ok(Some(Expr::predicate(ExprKind::Any(
            Comparison::Equal,
            Box::new(field.clone()),
            Box::new(candidates),
        ))))
    }

    fn has_mixed_scalars(&self, value: &Expr) -> bool {
        self.undeclared_json(value) == Some(JsonField::Scalars)
    }

    /// Keeps a function or operator from taking an undeclared field for JSON or for an integer, where that gives it another meaning.
    pub(super) fn scalar_arguments(&mut self, name: &str, arguments: Vec<Expr>) -> Result<Vec<Expr>> {
        if name == "/" {
            return self.exact_division(arguments);
        }
        if !arguments.iter().any(|argument| self.has_mixed_scalars(argument)) {
            return Ok(arguments);
        }
        if name == "-" {
            return fail(
                SqlState::UNDEFINED_FUNCTION,
                "operator - does not exist for a field of mixed types",
            );
        }
        let is_text = |value: &Expr| {
            self.has_mixed_scalars(value) || !value.ty.is_array && value.ty.kind != Kind::Jsonb
        };
        if TEXT_FUNCTIONS.contains(&name) || name == "||" && arguments.iter().all(is_text) {
            return arguments.into_iter().map(|argument| self.unquoted(argument)).collect();
        }
        Ok(arguments)
    }

    /// Prepares a conversion, in which the strings of a mixed field count as they would in a column of text.
    pub(super) fn before_cast(&mut self, value: Expr, ty: Type, context: CastContext) -> Result<Expr> {
        if ty.is_array || context == CastContext::Implicit {
            return Ok(value);
        }
        let is_parsed = context == CastContext::Explicit && self.has_mixed_scalars(&value);
        if is_parsed && ty.kind.is_number() {
            let text = self.unquoted(value)?;
            // A fraction is rounded, which the input of an integer would refuse.
            return self.coerce(text, if ty.kind.is_integer() { Kind::Numeric.into() } else { ty }, context);
        }
        if ty.kind.is_string() || is_parsed && ty.kind == Kind::Bool {
            self.unquoted(value)
        } else {
            Ok(value)
        }
    }

    /// Whether the JSON that [`Self::beside`] makes of a value differs from row to row.
    pub(super) fn depends_on_field(&self, comparison: Comparison, value: &Expr) -> bool {
        self.is_untyped(value) || is_ordered(comparison)
    }

    fn is_untyped(&self, value: &Expr) -> bool {
        value.ty == UNKNOWN
            || matches!(value.kind, ExprKind::Parameter(index) if self.untyped_parameters.contains(&index))
    }

    /// Prepares a use as text, in which the strings of a mixed field get no quotes.
    pub(super) fn unquoted(&mut self, value: Expr) -> Result<Expr> {
        if !matches!(self.undeclared_json(&value), Some(JsonField::Scalars | JsonField::Mixed)) {
            return Ok(value);
        }
        let empty_path = Expr { kind: ExprKind::Array(Vec::new()), ty: TEXT.array() };
        self.operator("#>>", vec![value, empty_path])
    }
}
