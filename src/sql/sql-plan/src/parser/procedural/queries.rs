//! Finds the names in the SQL of a body that may be variables.

use std::collections::BTreeSet;
use std::ops::{ControlFlow, Range};

use photondb_sql_value::{Error, Result, SqlState};
use sqlparser::ast::{self, Visit, Visitor};

use super::words::Words;
use crate::parser::DATA_WORDS;
use crate::procedural::{Name, Query, Usage};
use crate::{Syntax, TableName, identifier};

/// The words after which parentheses enclose no arguments of a function.
const LIST_WORDS: [&str; 12] =
    ["values", "row", "select", "in", "as", "from", "exists", "union", "all", "where", "and", "or"];

/// The first words of PostgreSQL's other statements.
const STATEMENT_WORDS: &str = "abort alter analyse analyze begin call checkpoint close cluster comment commit copy create \
    deallocate declare discard do drop end execute explain fetch grant import listen load lock merge move notify prepare \
    reassign refresh reindex release reset revoke rollback savepoint security set show start truncate unlisten vacuum";

/// The positions of names, which count characters from 1.
#[derive(Default)]
struct Positions {
    names: BTreeSet<u64>,
    /// Those that are whole items of a select list.
    items: BTreeSet<u64>,
    /// Those that mean such an item, in `ORDER BY` or `GROUP BY`.
    outputs: BTreeSet<u64>,
    reads_tables: bool,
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

impl Positions {
    fn note_select(&mut self, body: &ast::SetExpr, order: &[&ast::Expr]) {
        let select = match body {
            ast::SetExpr::Select(select) => select,
            ast::SetExpr::SetOperation { left, right, .. } => {
                self.note_select(left, order);
                return self.note_select(right, &[]);
            }
            _ => return,
        };
        let mut aliases = Vec::new();
        let mut columns = Vec::new();
        for item in &select.projection {
            match item {
                ast::SelectItem::ExprWithAlias { alias, .. } => aliases.push(identifier(alias)),
                ast::SelectItem::UnnamedExpr(expr) => {
                    self.items.extend(start_of(expr));
                    match expr {
                        ast::Expr::Identifier(name) => columns.push(identifier(name)),
                        ast::Expr::CompoundIdentifier(path) => columns.extend(path.last().map(identifier)),
                        _ => {}
                    }
                }
                _ => {}
            }
        }

        let is_among = |expr: &ast::Expr, names: &[String]| matches!(expr, ast::Expr::Identifier(name) if names.contains(&identifier(name)));
        let ordered = order.iter().copied().filter(|key| is_among(key, &aliases) || is_among(key, &columns));
        self.outputs.extend(ordered.filter_map(start_of));
        if let ast::GroupByExpr::Expressions(keys, _) = &select.group_by {
            self.outputs.extend(keys.iter().filter(|key| is_among(key, &aliases)).filter_map(start_of));
        }
    }
}

impl Visitor for Positions {
    type Break = ();

    fn pre_visit_query(&mut self, query: &ast::Query) -> ControlFlow<()> {
        let order = match query.order_by.as_ref().map(|order| &order.kind) {
            Some(ast::OrderByKind::Expressions(keys)) => keys.iter().map(|key| &key.expr).collect(),
            _ => Vec::new(),
        };
        self.note_select(&query.body, &order);
        ControlFlow::Continue(())
    }

    fn pre_visit_table_factor(&mut self, _: &ast::TableFactor) -> ControlFlow<()> {
        self.reads_tables = true;
        ControlFlow::Continue(())
    }

    fn pre_visit_relation(&mut self, _: &ast::ObjectName) -> ControlFlow<()> {
        self.reads_tables = true;
        ControlFlow::Continue(())
    }

    fn pre_visit_expr(&mut self, expr: &ast::Expr) -> ControlFlow<()> {
        self.names.extend(start_of(expr));
        ControlFlow::Continue(())
    }
}

/// The tokens of a text, with their places.
fn tokens(text: &str) -> Vec<(Range<usize>, &str)> {
    let mut words = Words::new(text);
    let mut tokens = Vec::new();
    while !words.is_empty() {
        let start = text.len() - words.rest().len();
        let token = words.advance();
        tokens.push((start..start + token.len(), token));
    }
    tokens
}

fn is_one_of(token: &str, words: &[&str]) -> bool {
    words.iter().any(|word| word.eq_ignore_ascii_case(token))
}

fn as_name(token: &str) -> Option<String> {
    Words::new(token).name().ok()
}

/// Writes a row that is used as a whole without `.*`, and lets the subscripts of `TG_ARGV` count from 1.
fn respelled(text: &str) -> Result<String> {
    let tokens = tokens(text);
    let token = |position: usize| tokens.get(position).map_or("", |(_, token)| token);
    let mut edits = Vec::new();
    // For each open bracket, whether it holds arguments, and whether it is a subscript of `TG_ARGV`.
    let mut brackets = Vec::new();
    for (position, (place, own)) in tokens.iter().enumerate() {
        let before = |count: usize| token(position.wrapping_sub(count));
        match *own {
            "(" if is_one_of(before(1), &["array_lower", "array_upper", "array_dims"])
                && is_one_of(token(position + 1), &["tg_argv"]) =>
            {
                return Err(Error::unsupported("asking for the bounds of TG_ARGV")
                    .with_hint("They are 0 and TG_NARGS - 1."));
            }
            "(" => brackets.push((as_name(before(1)).is_some() && !is_one_of(before(1), &LIST_WORDS), false)),
            "[" => {
                let is_argument = is_one_of(before(1), &["tg_argv"]);
                edits.extend(is_argument.then(|| (place.clone(), "[1 + (")));
                brackets.push((true, is_argument));
            }
            ")" | "]" if matches!(brackets.pop(), Some((_, true))) => edits.push((place.clone(), ")]")),
            "*" if before(1) == "." && as_name(before(2)).is_some() && before(3) != "." => {
                let is_item =
                    is_one_of(before(3), &["select", "returning", "distinct", "all", ",", "(", ")"])
                        && !is_one_of(token(position + 1), &["is", "=", "<", ">", "!", ":"])
                        && !matches!(brackets.last(), Some((true, _)));
                edits.extend((!is_item).then(|| (tokens[position - 1].0.start..place.end, "")));
            }
            _ => {}
        }
    }

    let mut text = text.to_owned();
    edits.into_iter().rev().for_each(|(place, replacement)| text.replace_range(place, replacement));
    Ok(text)
}

/// The name that begins at a place. `None` if it is a field of something else, or names an argument.
fn name_at(text: &str, start: usize, usage: Usage) -> Option<Name> {
    let rest = &text[start..];
    if let Some(digits) = rest.strip_prefix('$') {
        let end = start + 1 + digits.bytes().take_while(u8::is_ascii_digit).count();
        return Some(Name {
            start,
            path: vec![text[start..end].to_owned()],
            ends: vec![end],
            usage: Usage::Value,
        });
    }

    let mut words = Words::new(rest);
    let mut name = Name { start, path: Vec::new(), ends: Vec::new(), usage };
    while name.path.is_empty() || words.take(".") {
        let end = text.len() - words.rest().len() + words.peek().len();
        if words.peek() == "*" {
            name.usage = Usage::Fields(*name.ends.last()?..end);
            break;
        }
        name.path.push(words.name().ok()?);
        name.ends.push(end);
    }
    let is_label = words.rest().starts_with("=>") || words.rest().starts_with(":=");
    (!is_label && !text[..start].trim_end().ends_with('.')).then_some(name)
}

pub(super) fn query(text: String) -> Result<Query> {
    let mut words = Words::new(&text);
    while words.take("(") {}
    if words.one_of(&DATA_WORDS).is_none() {
        // Other errors wait until the statement runs, because it may be in a branch for another server.
        if !STATEMENT_WORDS.split(' ').any(|word| word.eq_ignore_ascii_case(words.peek()))
            && let Err(error) = crate::parse(&text)
            && error.state() == SqlState::SYNTAX_ERROR
        {
            return Err(Error::new(error.state(), error.message()));
        }
        return Ok(Query { text, names: Vec::new(), reads_tables: false, is_data: false });
    }

    let text = respelled(&text)?;
    // A position in this text would mean nothing to the client.
    let parsed = crate::parse(&text).map_err(|error| Error::new(error.state(), error.message()))?.pop();
    let mut positions = Positions::default();
    if let Some(Syntax::Data(tree)) = parsed.map(|statement| statement.syntax) {
        tree.visit(&mut positions).continue_value();
    }

    let bytes: Vec<usize> = text.char_indices().map(|(byte, _)| byte).collect();
    let at_position = |position: &u64| {
        let usage = if positions.items.contains(position) { Usage::Column } else { Usage::Value };
        name_at(&text, *bytes.get((*position as usize).checked_sub(1)?)?, usage)
    };
    let mut names: Vec<_> = positions.names.difference(&positions.outputs).filter_map(at_position).collect();
    let tokens = tokens(&text);
    let wildcards = tokens.windows(3).filter(|three| three[1].1 == "." && three[2].1 == "*");
    names.extend(wildcards.filter_map(|three| name_at(&text, three[0].0.start, Usage::Value)));

    names.sort_by_key(|name| name.start);
    names.dedup_by(|next, previous| previous.ends.last().is_some_and(|end| next.start < *end));
    Ok(Query { text, names, reads_tables: positions.reads_tables, is_data: true })
}

/// The names that a text calls like functions, with the places where they begin.
pub fn called_names(text: &str) -> Vec<(usize, TableName)> {
    let tokens = tokens(text);
    let token = |position: usize| tokens.get(position).map_or("", |(_, token)| token);
    let call = |position: usize| {
        let name = as_name(token(position)).filter(|_| token(position + 1) == "(")?;
        Some(match token(position.wrapping_sub(1)) {
            "." => (
                tokens.get(position.wrapping_sub(2))?.0.start,
                TableName { schema: as_name(token(position - 2)), name },
            ),
            _ => (tokens[position].0.start, TableName { schema: None, name }),
        })
    };
    (0..tokens.len()).filter_map(call).collect()
}
