//! Defaults and conditions as PostgreSQL shows them. Tools compare these texts with their models.

use std::convert::Infallible;
use std::ops::ControlFlow;

use photondb_sql_plan::ast::{self, BinaryOperator, UnaryOperator};
use photondb_sql_plan::{Table, TableColumn, bind_row_expression, identifier, parse_expression, table_name};
use photondb_sql_value::budget::unlimited;
use photondb_sql_value::{FixedEnvironment, Kind, Type, parse_text, to_text};

use crate::catalog::Context;
use crate::names::quoted;

/// Longer texts stay as they were typed, because each part is bound once for every level above it.
const TEXT_BYTES_MAX: usize = 4096;

/// The versions of a row in the condition of a trigger.
const ROWS: [&str; 2] = ["old", "new"];
/// Joins such a version and a column to one name. No name of a user has it.
const ROW_SEPARATOR: char = '\0';

/// What looks like a function, but is syntax.
const KEYWORDS: [&str; 10] = [
    "coalesce",
    "greatest",
    "least",
    "nullif",
    "current_timestamp",
    "current_date",
    "localtime",
    "localtimestamp",
    "current_user",
    "session_user",
];

/// Writes the expressions of one table.
#[derive(Clone, Copy)]
pub(crate) struct Canonical<'a> {
    pub context: Context<'a>,
    pub table: &'a Table,
    /// Whether it is for people, who need fewer parentheses.
    pub is_pretty: bool,
}

fn without_parentheses(mut expr: &ast::Expr) -> &ast::Expr {
    while let ast::Expr::Nested(inner) = expr {
        expr = inner;
    }
    expr
}

/// The text of a literal in quotes.
fn string(expr: &ast::Expr) -> Option<String> {
    if let ast::Expr::Value(value) = without_parentheses(expr) { value.clone().into_string() } else { None }
}

impl Canonical<'_> {
    /// A condition, or a part of an index.
    pub(crate) fn condition(self, text: &str) -> String {
        let parsed = parse_expression(text).ok();
        let shown =
            parsed.as_ref().filter(|_| text.len() <= TEXT_BYTES_MAX).and_then(|expr| self.show(expr, None));
        let is_bare =
            matches!(parsed, Some(ast::Expr::Identifier(_) | ast::Expr::Function(_) | ast::Expr::Nested(_)));
        shown.unwrap_or_else(|| if is_bare { text.to_owned() } else { self.enclosed(text) })
    }

    /// The condition of a trigger, whose columns belong to `old` and `new`.
    pub(crate) fn trigger_condition(self, text: &str) -> String {
        let Ok(mut written) = parse_expression(text) else { return self.enclosed(text) };
        let mut flat = written.clone();
        let ControlFlow::<Infallible>::Continue(()) = ast::visit_expressions_mut(&mut written, |expr| {
            // The parser needs these parentheses, which PostgreSQL does not show.
            if let ast::Expr::Nested(inner) = expr
                && matches!(**inner, ast::Expr::QualifiedWildcard(..))
            {
                *expr = (**inner).clone();
            }
            let row = match expr {
                ast::Expr::CompoundIdentifier(parts) => parts.first_mut(),
                ast::Expr::QualifiedWildcard(name, _) => match name.0.first_mut() {
                    Some(ast::ObjectNamePart::Identifier(row)) => Some(row),
                    _ => None,
                },
                _ => None,
            };
            if let Some(row) = row.filter(|row| ROWS.contains(&identifier(row).as_str())) {
                *row = ast::Ident::new(identifier(row));
            }
            ControlFlow::Continue(())
        });

        // To the binder, both rows are one table with twice the columns.
        let ControlFlow::<Infallible>::Continue(()) = ast::visit_expressions_mut(&mut flat, |expr| {
            if let ast::Expr::CompoundIdentifier(parts) = expr
                && let [row, column] = &parts[..]
            {
                let name = format!("{}{ROW_SEPARATOR}{}", identifier(row), identifier(column));
                *expr = ast::Expr::Identifier(ast::Ident::with_quote('"', name));
            }
            ControlFlow::Continue(())
        });
        let columns_of = |row| {
            let renamed = move |column: &TableColumn| TableColumn {
                name: format!("{row}{ROW_SEPARATOR}{}", column.name),
                ..column.clone()
            };
            self.table.columns.iter().map(renamed)
        };
        let both = Table { columns: ROWS.into_iter().flat_map(columns_of).collect(), ..Table::default() };

        let canonical = Canonical { table: &both, ..self };
        let shown = if text.len() <= TEXT_BYTES_MAX { canonical.show(&flat, None) } else { None };
        shown.unwrap_or_else(|| self.enclosed(&without_parentheses(&written).to_string()))
    }

    /// The default of a column with a type. Its last conversion is not shown.
    pub(crate) fn default(self, text: &str, ty: Type) -> String {
        use ast::Expr::{Array, Case, Cast, Function, Identifier, Interval, Nested, TypedString, Value};
        let Ok(expr) = parse_expression(text) else { return text.to_owned() };
        if text.len() <= TEXT_BYTES_MAX
            && let Some(shown) = self.show(&expr, string(&expr).map(|_| ty.without_modifier()))
        {
            return shown;
        }

        // After `DEFAULT`, PostgreSQL's grammar lacks operators such as `AT TIME ZONE`, `AND` and `LIKE`.
        match expr {
            Array(_)
            | Case { .. }
            | Cast { .. }
            | Function(_)
            | Identifier(_)
            | Interval(_)
            | Nested(_)
            | TypedString(_)
            | Value(_) => text.to_owned(),
            _ => self.enclosed(text),
        }
    }

    fn enclosed(self, text: &str) -> String {
        if self.is_pretty { text.to_owned() } else { format!("({text})") }
    }

    fn type_name(self, ty: Type) -> Option<String> {
        self.context.type_name(ty.oid(), Some(ty.public_modifier()))
    }

    fn type_of(self, expr: &ast::Expr) -> Option<Type> {
        Some(bind_row_expression(expr, self.table, None).ok()?.ty)
    }

    /// The types to which an operator or a function converts its operands.
    fn operand_types(self, expr: &ast::Expr) -> Option<Vec<Type>> {
        let bound = bind_row_expression(expr, self.table, None).ok()?;
        let widen = |ty: Type| if ty.is(Kind::Varchar) { Kind::Text.into() } else { ty.without_modifier() };
        Some(bound.operands().into_iter().map(|operand| widen(operand.ty)).collect())
    }

    fn constant(self, text: &str, ty: Type) -> Option<String> {
        let environment = &FixedEnvironment::default();
        let depends_on_session = ty.kind.is_object_name() || ty.kind == Kind::Timestamptz;
        let normalized =
            || unlimited(|| to_text(&parse_text(text, ty, environment).ok()?, ty, environment).ok());
        let text = if depends_on_session { text.to_owned() } else { normalized()? };
        let is_positive = !text.starts_with('-');
        Some(match ty.kind {
            Kind::Bool if !ty.is_array => (text == "t").to_string(),
            Kind::Int4 if !ty.is_array && is_positive => text,
            Kind::Numeric if ty == Kind::Numeric.into() && is_positive && text.contains('.') => text,
            _ => format!("'{}'::{}", text.replace('\'', "''"), self.type_name(ty)?),
        })
    }

    fn cast(self, operand: &ast::Expr, ty: Type) -> Option<String> {
        Some(format!("{}::{}", self.enclosed(&self.operand(operand, None)?), self.type_name(ty)?))
    }

    /// Like [`Self::show`], within an operator or a cast.
    fn operand(self, expr: &ast::Expr, wanted: Option<Type>) -> Option<String> {
        use ast::Expr::{Array, Cast, Function, Identifier, Value};
        let text = self.show(expr, wanted)?;
        let is_simple = matches!(
            without_parentheses(expr),
            Identifier(_) | Value(_) | Function(_) | Cast { .. } | Array(_)
        );
        Some(if self.is_pretty && !is_simple && !text.starts_with("'-") { format!("({text})") } else { text })
    }

    /// An expression with the conversion to a type. `None` if it has a form that is not known here.
    fn show(self, expr: &ast::Expr, wanted: Option<Type>) -> Option<String> {
        let expr = without_parentheses(expr);
        if let Some(text) = string(expr) {
            return self.constant(&text, wanted.unwrap_or(Kind::Text.into()));
        }
        let own = self.type_of(expr)?;
        if let Some(wanted) = wanted.filter(|wanted| {
            *wanted != own.without_modifier() && !(wanted.kind.is_integer() && own.kind.is_integer())
        }) {
            return self.cast(expr, wanted);
        }
        match expr {
            ast::Expr::Identifier(name)
                if self.table.columns.iter().any(|column| column.name == identifier(name)) =>
            {
                let name = identifier(name);
                Some(match name.split_once(ROW_SEPARATOR) {
                    Some((row, column)) => format!("{row}.{}", quoted(column)),
                    None => quoted(&name),
                })
            }
            ast::Expr::Value(value)
                if matches!(value.value, ast::Value::Number(..) | ast::Value::Boolean(_)) =>
            {
                self.constant(&value.to_string(), own)
            }
            ast::Expr::UnaryOp { op: UnaryOperator::Minus, expr }
                if matches!(**expr, ast::Expr::Value(_)) =>
            {
                self.constant(&format!("-{expr}"), own)
            }
            ast::Expr::Cast { expr, .. } => match string(expr) {
                Some(text) => self.constant(&text, own),
                None if self.type_of(expr) == Some(own) => self.show(expr, None),
                None => self.cast(expr, own),
            },
            ast::Expr::Array(array) if !array.elem.is_empty() => {
                Some(format!("ARRAY[{}]", self.list(&array.elem, own.element())?))
            }
            ast::Expr::Function(call) => self.call(expr, call),
            _ => self.operation(expr).map(|text| self.enclosed(&text)),
        }
    }

    fn list(self, items: &[ast::Expr], ty: Type) -> Option<String> {
        Some(
            items
                .iter()
                .map(|item| self.show(item, Some(ty.without_modifier())))
                .collect::<Option<Vec<_>>>()?
                .join(", "),
        )
    }

    fn call(self, expr: &ast::Expr, call: &ast::Function) -> Option<String> {
        let name = table_name(&call.name).ok()?.name;
        let name = if KEYWORDS.contains(&name.as_str()) { name.to_uppercase() } else { name };
        let list = match &call.args {
            ast::FunctionArguments::None => return Some(name),
            ast::FunctionArguments::List(list) => &list.args,
            ast::FunctionArguments::Subquery(_) => return None,
        };
        let types = self.operand_types(expr).filter(|types| types.len() == list.len())?;
        let is_syntax = name.starts_with(char::is_uppercase);
        let arguments = list.iter().zip(types).map(|(argument, ty)| match argument {
            ast::FunctionArg::Unnamed(ast::FunctionArgExpr::Expr(argument)) => {
                self.show(argument, Some(ty).filter(|_| !is_syntax || string(argument).is_some()))
            }
            _ => None,
        });
        Some(format!("{name}({})", arguments.collect::<Option<Vec<_>>>()?.join(", ")))
    }

    fn binary(self, left: &ast::Expr, operator: BinaryOperator, right: &ast::Expr) -> Option<String> {
        let symbol = operator.to_string();

        let whole = ast::Expr::BinaryOp {
            left: Box::new(left.clone()),
            op: operator,
            right: Box::new(right.clone()),
        };
        let [first, second] = <[Type; 2]>::try_from(self.operand_types(&whole)?).ok()?;

        Some(format!("{} {symbol} {}", self.operand(left, Some(first))?, self.operand(right, Some(second))?))
    }

    /// An operation without its outer parentheses.
    fn operation(self, expr: &ast::Expr) -> Option<String> {
        match expr {
            ast::Expr::BinaryOp { left, op: op @ (BinaryOperator::And | BinaryOperator::Or), right } => {
                let side = |side: &ast::Expr| match without_parentheses(side) {
                    ast::Expr::BinaryOp { op: BinaryOperator::Or, .. } if *op == BinaryOperator::And => {
                        self.operand(side, None)
                    }
                    _ => self.show(side, None),
                };
                let is_chain =
                    matches!(without_parentheses(left), ast::Expr::BinaryOp { op: inner, .. } if inner == op);
                let first = if is_chain { self.operation(without_parentheses(left)) } else { side(left) };
                Some(format!("{} {op} {}", first?, side(right)?))
            }
            ast::Expr::BinaryOp { left, op, right } => self.binary(left, op.clone(), right),
            ast::Expr::UnaryOp { op: UnaryOperator::Not, expr } => {
                Some(format!("NOT {}", self.operand(expr, None)?))
            }
            ast::Expr::IsNull(expr) => Some(format!("{} IS NULL", self.operand(expr, None)?)),
            ast::Expr::IsNotNull(expr) => Some(format!("{} IS NOT NULL", self.operand(expr, None)?)),
            ast::Expr::Between { expr, negated: false, low, high } => {
                let above = self.enclosed(&self.binary(expr, BinaryOperator::GtEq, low)?);
                Some(format!(
                    "{above} AND {}",
                    self.enclosed(&self.binary(expr, BinaryOperator::LtEq, high)?)
                ))
            }
            ast::Expr::Like { negated, any: false, expr, pattern, escape_char: None } => self.binary(
                expr,
                if *negated { BinaryOperator::PGNotLikeMatch } else { BinaryOperator::PGLikeMatch },
                pattern,
            ),
            ast::Expr::AnyOp { left, compare_op, right, .. }
            | ast::Expr::AllOp { left, compare_op, right } => {
                let element = self.type_of(right).filter(|ty| ty.is_array)?.element();
                let word = if matches!(expr, ast::Expr::AnyOp { .. }) { "ANY" } else { "ALL" };
                Some(format!(
                    "{} {compare_op} {word} ({})",
                    self.operand(left, Some(element).filter(|ty| ty.kind.is_string()))?,
                    self.show(right, None)?
                ))
            }
            ast::Expr::In { expr, target: ast::InTarget::List(list), negated, .. } => {
                if let [only] = &list[..] {
                    return self.binary(
                        expr,
                        if *negated { BinaryOperator::NotEq } else { BinaryOperator::Eq },
                        only,
                    );
                }
                let ty = self.type_of(expr)?.without_modifier();
                let is_plain = |item: &ast::Expr| {
                    string(item).is_some()
                        || self.type_of(item).is_some_and(|own| own == ty || own.kind.is_integer())
                };
                let array = format!("ARRAY[{}]", self.list(list, ty).filter(|_| list.iter().all(is_plain))?);
                let (value, array) = match ty.kind {
                    Kind::Varchar => {
                        (self.cast(expr, Kind::Text.into())?, format!("{}::text[]", self.enclosed(&array)))
                    }
                    _ => (self.operand(expr, None)?, array),
                };
                Some(format!("{value} {} ({array})", if *negated { "<> ALL" } else { "= ANY" }))
            }
            _ => None,
        }
    }
}
