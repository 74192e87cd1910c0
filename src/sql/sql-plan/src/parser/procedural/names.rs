//! Finds the names in the SQL of a body that may be variables or transition tables. The syntax tree says what the place
//! of each needs, and the text where that place ends.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;

use sqlparser::ast::{
    self, AccessExpr, FunctionArg, FunctionArgExpr, SelectItem, TableFactor, Visit, Visitor,
};

use super::words::Words;
use crate::procedural::{Bound, Expansion, Name, Usage};
use crate::{identifier, table_name};

/// A [`Usage`] without its places in the text.
#[derive(Clone, Copy)]
enum Role {
    Value,
    Wildcard(Expansion),
    Element,
    /// With the position of the call.
    Bound(Bound, u64),
    Shape,
    Appended,
    Table,
    Target,
    /// It names a field or an argument.
    Label,
}

#[derive(Default)]
struct Roles {
    /// By the positions of the names, which count characters from 1. An enclosing node decides before its parts.
    roles: BTreeMap<u64, Role>,
    /// The wildcards that begin with the name of an item of `FROM` around them.
    of_relations: BTreeSet<u64>,
    /// The names of those items, for each enclosing `SELECT` or write.
    relations: Vec<Vec<String>>,
    reads_tables: bool,
}

/// The names of a statement in their order, and whether any of them could be a column.
pub(super) fn find(text: &str, tree: &ast::Statement) -> (Vec<Name>, bool) {
    let mut found = Roles::default();
    found.note(appended_array(tree), Role::Appended);
    tree.visit(&mut found).continue_value();

    let bytes: Vec<usize> = text.char_indices().map(|(byte, _)| byte).collect();
    let byte = |position: u64| bytes.get((position as usize).checked_sub(1)?).copied();
    let located = |(position, role): (&u64, &Role)| {
        name_at(text, byte(*position)?, *role, found.of_relations.contains(position), &byte)
    };
    (found.roles.iter().filter_map(located).collect(), found.reads_tables)
}

fn start_of(expr: &ast::Expr) -> Option<u64> {
    match expr {
        ast::Expr::Identifier(name) => Some(name.span.start.column),
        ast::Expr::CompoundIdentifier(path) => Some(path.first()?.span.start.column),
        ast::Expr::Value(value) if matches!(value.value, ast::Value::Placeholder(_)) => {
            Some(value.span.start.column)
        }
        _ => None,
    }
}

fn first_part(name: &ast::ObjectName) -> Option<&ast::Ident> {
    name.0.first()?.as_ident()
}

fn plain_argument(argument: &FunctionArg) -> Option<&ast::Expr> {
    if let FunctionArg::Unnamed(FunctionArgExpr::Expr(expr)) = argument { Some(expr) } else { None }
}

/// The name and the arguments of a call that may be one of a built-in function.
fn built_in_call(expr: &ast::Expr) -> Option<(String, &[FunctionArg])> {
    let ast::Expr::Function(ast::Function { name, args: ast::FunctionArguments::List(list), .. }) = expr
    else {
        return None;
    };
    let name = table_name(name).ok()?;
    name.schema.is_none_or(|schema| schema == "pg_catalog").then_some((name.name, &list.args))
}

/// The expression in the parentheses of `(row).*`. The parser gives `$1.*` this form, too.
fn expanded_record(expr: &ast::Expr) -> Option<&ast::Expr> {
    let ast::Expr::CompoundFieldAccess { root, access_chain } = expr else { return None };
    match (&**root, &access_chain[..]) {
        (ast::Expr::Nested(row), [AccessExpr::Dot(ast::Expr::Identifier(all))]) if all.value == "*" => {
            Some(row)
        }
        _ => None,
    }
}

fn expanded_parameter(expr: &ast::Expr) -> Option<u64> {
    expanded_record(expr).filter(|row| matches!(row, ast::Expr::Value(_))).and_then(start_of)
}

/// The array in a query that only selects `array || …` or `array_append(array, …)`.
fn appended_array(tree: &ast::Statement) -> Option<u64> {
    let ast::Statement::Query(query) = tree else { return None };
    let ast::SetExpr::Select(select) = &*query.body else { return None };
    let [SelectItem::UnnamedExpr(whole)] = &select.projection[..] else { return None };

    let mut operand = whole;
    loop {
        operand = match (operand, built_in_call(operand)) {
            (ast::Expr::BinaryOp { left, op: ast::BinaryOperator::StringConcat, .. }, _) => left,
            (_, Some((name, [array, _]))) if name == "array_append" || name == "array_cat" => {
                plain_argument(array)?
            }
            _ => return start_of(operand),
        };
    }
}

/// Adds the names under which an item of `FROM` makes rows visible.
fn add_relations(factor: &TableFactor, names: &mut Vec<String>) {
    match factor {
        TableFactor::Table { alias: Some(alias), .. }
        | TableFactor::Function { alias: Some(alias), .. }
        | TableFactor::Derived { alias: Some(alias), .. }
        | TableFactor::UNNEST { alias: Some(alias), .. }
        | TableFactor::NestedJoin { alias: Some(alias), .. } => names.push(identifier(&alias.name)),
        TableFactor::Table { name, .. } | TableFactor::Function { name, .. } => {
            names.extend(table_name(name).map(|name| name.name))
        }
        TableFactor::NestedJoin { table_with_joins, .. } => names.extend(relations_of([&**table_with_joins])),
        _ => {}
    }
}

fn relations_of<'a>(items: impl IntoIterator<Item = &'a ast::TableWithJoins>) -> Vec<String> {
    let mut names = Vec::new();
    for item in items {
        add_relations(&item.relation, &mut names);
        item.joins.iter().for_each(|join| add_relations(&join.relation, &mut names));
    }
    names
}

impl Roles {
    fn note(&mut self, position: Option<u64>, role: Role) {
        if let Some(position) = position {
            self.roles.entry(position).or_insert(role);
        }
    }

    fn note_wildcard(&mut self, name: &ast::ObjectName, expansion: Expansion) {
        let Some(first) = first_part(name) else { return };
        let position = first.span.start.column;
        self.note(Some(position), Role::Wildcard(expansion));
        if name.0.len() == 1 && self.relations.iter().any(|level| level.contains(&identifier(first))) {
            self.of_relations.insert(position);
        }
    }

    fn note_table(&mut self, name: &ast::ObjectName, role: Role) {
        if name.0.len() == 1 {
            self.note(first_part(name).map(|only| only.span.start.column), role);
        }
    }

    fn note_target(&mut self, target: &ast::TableWithJoins) {
        if let TableFactor::Table { name, .. } = &target.relation {
            self.note_table(name, Role::Target);
        }
    }

    /// Notes a select list, or that of `RETURNING`.
    fn note_items(&mut self, items: &[SelectItem]) {
        for item in items {
            match item {
                SelectItem::QualifiedWildcard(ast::SelectItemQualifiedWildcardKind::ObjectName(name), _) => {
                    self.note_wildcard(name, Expansion::Columns)
                }
                SelectItem::UnnamedExpr(expr) => {
                    self.note(expanded_parameter(expr), Role::Wildcard(Expansion::Columns))
                }
                _ => {}
            }
        }
    }

    /// Notes a field of a row constructor, or of a row of `VALUES`.
    fn note_field(&mut self, field: &ast::Expr) {
        match field {
            ast::Expr::QualifiedWildcard(name, _) => self.note_wildcard(name, Expansion::Values),
            _ => self.note(expanded_record(field).and_then(start_of), Role::Wildcard(Expansion::Values)),
        }
    }

    fn note_arguments(&mut self, arguments: &[FunctionArg], expansion: Expansion) {
        for argument in arguments {
            let (FunctionArg::Unnamed(value)
            | FunctionArg::Named { arg: value, .. }
            | FunctionArg::ExprNamed { arg: value, .. }) = argument;
            if let FunctionArg::ExprNamed { name, .. } = argument {
                self.note(start_of(name), Role::Label);
            }
            match value {
                FunctionArgExpr::QualifiedWildcard(name) => self.note_wildcard(name, expansion),
                FunctionArgExpr::Expr(field) if expansion == Expansion::Values => self.note_field(field),
                _ => {}
            }
        }
    }

    /// The call begins at the position `call`.
    fn note_built_in(&mut self, function: &str, call: u64, arguments: &[FunctionArg]) {
        let is_first_dimension = || {
            let dimension = arguments.get(1).and_then(plain_argument);
            matches!(dimension, Some(ast::Expr::Value(number)) if number.to_string() == "1")
        };
        let role = match (function, arguments.len()) {
            ("row", _) => return self.note_arguments(arguments, Expansion::Values),
            ("cardinality", 1) => Role::Bound(Bound::Cardinality, call),
            ("array_length", 2) if is_first_dimension() => Role::Bound(Bound::Length, call),
            ("array_lower", 2) if is_first_dimension() => Role::Bound(Bound::Lower, call),
            ("array_upper", 2) if is_first_dimension() => Role::Bound(Bound::Upper, call),
            ("array_lower" | "array_upper" | "array_dims" | "generate_subscripts", _) => Role::Shape,
            _ => return,
        };
        self.note(arguments.first().and_then(plain_argument).and_then(start_of), role);
    }

    fn note_values(&mut self, body: &ast::SetExpr) {
        let mut waiting = vec![body];
        while let Some(body) = waiting.pop() {
            match body {
                ast::SetExpr::SetOperation { left, right, .. } => waiting.extend([&**left, &**right]),
                ast::SetExpr::Values(values) => {
                    values.rows.iter().flat_map(|row| &row.content).for_each(|field| self.note_field(field))
                }
                _ => {}
            }
        }
    }
}

impl Visitor for Roles {
    type Break = ();

    fn pre_visit_statement(&mut self, statement: &ast::Statement) -> ControlFlow<()> {
        let (relations, returning) = match statement {
            ast::Statement::Update(update) => {
                self.note_target(&update.table);
                let others = update.from.iter().flat_map(|from| match from {
                    ast::UpdateTableFromKind::BeforeSet(items)
                    | ast::UpdateTableFromKind::AfterSet(items) => items,
                });
                (relations_of(others.chain([&update.table])), &update.returning)
            }
            ast::Statement::Delete(delete) => {
                let (ast::FromTable::WithFromKeyword(targets) | ast::FromTable::WithoutKeyword(targets)) =
                    &delete.from;
                targets.iter().for_each(|target| self.note_target(target));
                (relations_of(targets.iter().chain(delete.using.iter().flatten())), &delete.returning)
            }
            ast::Statement::Insert(insert) => {
                let mut own = Vec::from_iter(insert.table_alias.iter().map(|alias| identifier(&alias.alias)));
                if let ast::TableObject::TableName(name) = &insert.table {
                    self.note_table(name, Role::Target);
                    if own.is_empty() {
                        own.extend(table_name(name).map(|name| name.name));
                    }
                }

                // The source of the rows does not see the target.
                self.relations.push(own);
                self.note_items(insert.returning.as_deref().unwrap_or_default());
                self.relations.pop();
                (Vec::new(), &None)
            }
            _ => (Vec::new(), &None),
        };
        self.relations.push(relations);
        self.note_items(returning.as_deref().unwrap_or_default());
        ControlFlow::Continue(())
    }

    fn post_visit_statement(&mut self, _: &ast::Statement) -> ControlFlow<()> {
        self.relations.pop();
        ControlFlow::Continue(())
    }

    fn pre_visit_query(&mut self, query: &ast::Query) -> ControlFlow<()> {
        self.note_values(&query.body);
        ControlFlow::Continue(())
    }

    fn pre_visit_select(&mut self, select: &ast::Select) -> ControlFlow<()> {
        self.relations.push(relations_of(&select.from));
        self.note_items(&select.projection);
        ControlFlow::Continue(())
    }

    fn post_visit_select(&mut self, _: &ast::Select) -> ControlFlow<()> {
        self.relations.pop();
        ControlFlow::Continue(())
    }

    fn pre_visit_table_factor(&mut self, factor: &TableFactor) -> ControlFlow<()> {
        self.reads_tables = true;
        match factor {
            TableFactor::Table { name, args: None, .. } => self.note_table(name, Role::Table),
            TableFactor::Table { name, args: Some(ast::TableFunctionArgs { args, .. }), .. }
            | TableFactor::Function { name, args, .. } => {
                if table_name(name).is_ok_and(|function| function.name == "generate_subscripts") {
                    self.note(args.first().and_then(plain_argument).and_then(start_of), Role::Shape);
                }
                self.note_arguments(args, Expansion::Whole);
            }
            _ => {}
        }
        ControlFlow::Continue(())
    }

    fn pre_visit_relation(&mut self, _: &ast::ObjectName) -> ControlFlow<()> {
        self.reads_tables = true;
        ControlFlow::Continue(())
    }

    fn pre_visit_expr(&mut self, expr: &ast::Expr) -> ControlFlow<()> {
        if let (Some((function, arguments)), ast::Expr::Function(call)) = (built_in_call(expr), expr)
            && let Some(first) = first_part(&call.name)
        {
            self.note_built_in(&function, first.span.start.column, arguments);
        }
        self.note(expanded_parameter(expr), Role::Wildcard(Expansion::Whole));

        match expr {
            ast::Expr::Function(ast::Function { args: ast::FunctionArguments::List(list), .. }) => {
                self.note_arguments(&list.args, Expansion::Whole)
            }
            ast::Expr::Tuple(fields) => fields.iter().for_each(|field| self.note_field(field)),
            ast::Expr::QualifiedWildcard(name, _) => self.note_wildcard(name, Expansion::Whole),
            ast::Expr::CompoundFieldAccess { root, access_chain } => {
                let mut subscripts = access_chain.iter().filter_map(|step| match step {
                    AccessExpr::Subscript(subscript) => Some(subscript),
                    AccessExpr::Dot(_) => None,
                });
                let role = match (subscripts.next(), subscripts.next()) {
                    (None, _) => Role::Value,
                    (Some(ast::Subscript::Index { .. }), None) => Role::Element,
                    _ => Role::Shape,
                };
                self.note(start_of(root), role);
                for step in access_chain {
                    if let AccessExpr::Dot(field) = step {
                        self.note(start_of(field), Role::Label);
                    }
                }
            }
            _ => self.note(start_of(expr), Role::Value),
        }
        ControlFlow::Continue(())
    }
}

/// The name that begins at a place. `None` if it cannot be a variable.
fn name_at(
    text: &str,
    start: usize,
    role: Role,
    is_relation: bool,
    byte: &dyn Fn(u64) -> Option<usize>,
) -> Option<Name> {
    let offset = |words: Words<'_>| text.len() - words.rest().len();
    let mut words = Words::new(&text[start..]);
    let mut name = Name { start, path: Vec::new(), ends: Vec::new(), usage: Usage::Value };
    if let Some(parameter) = words.parameter() {
        name.ends.push(start + parameter.len());
        name.path.push(parameter);
    }
    while name.path.is_empty() || !{ words }.take(". *") && words.take(".") {
        name.ends.push(offset(words) + words.peek().len());
        name.path.push(words.name().ok()?);
    }

    name.usage = match role {
        Role::Label => return None,
        Role::Value => Usage::Value,
        Role::Shape => Usage::Shape,
        Role::Appended => Usage::Appended,
        Role::Table => Usage::Table,
        Role::Target => Usage::Target,
        Role::Wildcard(expansion) => {
            // `(row).*` begins with its parenthesis.
            let first = if words.take(")") { text[..start].rfind('(')? } else { start };
            words.take(".");
            Usage::Wildcard { place: first..offset(words) + "*".len(), expansion, is_relation }
        }
        Role::Element => {
            let first = offset(words) + "[".len();
            words.take("[");
            words.until(&["]"]);
            Usage::Element(first..offset(words))
        }
        Role::Bound(bound, call) => {
            words.until(&[")"]);
            Usage::Bound(bound, byte(call)?..offset(words) + ")".len())
        }
    };
    Some(name)
}
