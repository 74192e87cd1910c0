//! The functions of indexes and write hooks as text.
//!
//! A server only stores their syntax trees. The text in `indexStatus` imitates RethinkDB, which rounds numbers, escapes
//! nothing and leaves out what is deep. This one can be parsed again, and is the same for trees that only differ in the
//! habits of drivers.

use std::collections::BTreeSet;

use photondb_catalog::{LookedUpTable, Rules};
use photondb_datum::{Datum, json};
use photondb_reql::text::{TextQuery, option_names};
use photondb_reql::{Ast, NamedTable, Node, TermId, TermType, Variable};

use crate::conversions::{arithmetic, unconverted};

/// The parameters of a write hook.
const HOOK_PARAMETERS: [&str; 3] = ["context", "old", "row"];

/// Writes the function at the root of a tree.
pub(crate) fn print(function: &Ast) -> String {
    Printer { ast: function, scopes: Vec::new() }.term(function.root())
}

/// The strings in the text of a query, which include all tables, indexes and fields that it names.
pub(crate) fn strings_in(query: &str) -> BTreeSet<String> {
    let Ok(TextQuery { ast, .. }) = TextQuery::parse(query) else { return BTreeSet::new() };
    let mut values = Vec::new();
    for (id, _) in ast.terms() {
        let children = ast.args(id).iter().chain(ast.optargs(id).iter().map(|(_, child)| child));
        values.extend(children.filter_map(|child| ast.constant(*child).cloned()));
    }

    let mut strings = BTreeSet::new();
    while let Some(value) = values.pop() {
        match value {
            Datum::String(text) => drop(strings.insert(text.to_string())),
            Datum::Array(elements) => values.extend(elements.iter()),
            Datum::Object(object) => {
                values.extend(object.iter().flat_map(|(key, value)| [key.into(), value]))
            }
            _ => {}
        }
    }
    strings
}

/// The names of the tables that a query names by strings.
pub(crate) fn tables_in(query: &str) -> Vec<String> {
    let Ok(TextQuery { ast, .. }) = TextQuery::parse(query) else { return Vec::new() };
    let tables = ast.terms().filter(|(_, term)| *term == TermType::Table);
    tables.filter_map(|(id, _)| Some(ast.constant(*ast.args(id).last()?)?.as_str()?.to_owned())).collect()
}

/// The tables that row rules name in `references` and `with`.
pub(crate) fn tables_in_rules(rules: &Rules) -> Vec<NamedTable> {
    let named = |LookedUpTable { database, name }| NamedTable { database, name };
    let mut tables: Vec<_> = rules.referenced_tables().cloned().map(named).collect();
    for (_, function) in &rules.with {
        let Ok(TextQuery { ast, .. }) = TextQuery::parse(function) else { continue };
        tables.extend(ast.terms().filter_map(|(id, _)| ast.named_table(id)));
    }
    tables
}

/// The fields that a function of row rules reads by name from its rows, which are the parameters after `auth`.
pub(crate) fn fields_of_rows_in(function: &str) -> Vec<String> {
    let Ok(TextQuery { ast, .. }) = TextQuery::parse(function) else { return Vec::new() };
    let parameters = ast.parameters(ast.root()).unwrap_or_default();
    let is_row =
        |id: TermId| ast.variable(id).is_some_and(|it| parameters.iter().skip(1).any(|row| *row == it));
    fields_read(&ast, &is_row)
}

/// The fields that a function and those within it read by name from their parameters, except its first `skipped` ones.
pub(crate) fn fields_of_parameters_in(function: &str, skipped: usize) -> Vec<String> {
    let Ok(TextQuery { ast, .. }) = TextQuery::parse(function) else { return Vec::new() };
    let parameters = ast.parameters(ast.root()).unwrap_or_default();
    let is_row =
        |id| ast.variable(id).is_some_and(|it| parameters.iter().take(skipped).all(|other| *other != it));
    fields_read(&ast, &is_row)
}

fn fields_read(ast: &Ast, is_row: &dyn Fn(TermId) -> bool) -> Vec<String> {
    let mut names = Vec::new();
    for (id, term) in ast.terms() {
        use TermType as T;
        if matches!(term, T::Bracket | T::GetField | T::HasFields | T::Pluck | T::Without)
            && let [receiver, selectors @ ..] = ast.args(id)
            && is_row(*receiver)
        {
            names.extend(selectors.iter().filter_map(|it| Some(ast.constant(*it)?.as_str()?.to_owned())));
        }
    }
    names
}

struct Printer<'a> {
    ast: &'a Ast,
    /// The parameters of the enclosing functions, with their names.
    scopes: Vec<Vec<(Variable, String)>>,
}

impl Printer<'_> {
    fn term(&mut self, id: TermId) -> String {
        let ast = self.ast;
        let id = unconverted(ast, id);
        if let Some((operator, operands)) = arithmetic(ast, id) {
            return self.call(id, operator, operands);
        }

        let term = match ast.node(id) {
            Node::Constant(value) => return constant(value),
            Node::Term { term, .. } => *term,
        };
        match (term, ast.args(id)) {
            (TermType::MakeArray, elements) => format!("[{}]", self.terms(elements).join(", ")),
            (TermType::MakeObj, _) => self.options(id),
            (TermType::Func, [_, body]) => self.function(id, *body),
            (TermType::Var | TermType::ImplicitVar, _) => self.variable(id),
            (TermType::Funcall, [function, arguments @ ..]) => {
                let mut parts = self.terms(arguments);
                parts.push(self.term(*function));
                format!("r.do({})", parts.join(", "))
            }
            (TermType::Bracket, [subject, key]) => format!("{}({})", self.subject(*subject), self.term(*key)),
            (TermType::GetField, [subject, key]) if ast.constant(*key).and_then(Datum::as_str).is_some() => {
                format!("{}({})", self.subject(*subject), self.term(*key))
            }
            (_, []) if is_property(term) => format!("r.{}", term.info().method),
            (_, arguments) => self.call(id, term, arguments),
        }
    }

    fn terms(&mut self, ids: &[TermId]) -> Vec<String> {
        ids.iter().map(|id| self.term(*id)).collect()
    }

    fn call(&mut self, id: TermId, term: TermType, arguments: &[TermId]) -> String {
        let (subject, rest) = match arguments.split_first() {
            Some((first, rest)) if is_method(term) && !self.is_literal(*first) => (self.term(*first), rest),
            _ => ("r".to_owned(), arguments),
        };

        let mut parts = self.terms(rest);
        if !self.ast.optargs(id).is_empty() {
            parts.push(self.options(id));
        } else if let Some(last) = parts.last_mut()
            && last.starts_with('{')
            && option_names(term).next().is_some()
        {
            // Otherwise it would be taken for the options.
            *last = format!("({last})");
        }
        format!("{subject}.{}({})", term.info().method, parts.join(", "))
    }

    fn is_literal(&self, id: TermId) -> bool {
        use TermType as T;
        let id = unconverted(self.ast, id);
        self.ast.constant(id).is_some()
            || matches!(self.ast.term_type(id), T::MakeArray | T::MakeObj | T::Func | T::Minval | T::Maxval)
    }

    fn subject(&mut self, id: TermId) -> String {
        let text = self.term(id);
        if self.is_literal(id) { format!("r.expr({text})") } else { text }
    }

    fn options(&mut self, id: TermId) -> String {
        let ast = self.ast;
        object(ast.optargs(id).iter().map(|(key, value)| (key.to_string(), self.term(*value))).collect())
    }

    fn function(&mut self, id: TermId, body: TermId) -> String {
        let variables = self.ast.parameters(id).unwrap_or_default();
        let outer: usize = self.scopes.iter().map(Vec::len).sum();
        let name = |position: usize| match (self.scopes.is_empty(), variables.len()) {
            (true, 1) => "row".to_owned(),
            (true, 3) => HOOK_PARAMETERS[position].to_owned(),
            _ => format!("v{}", outer + position),
        };
        let names: Vec<String> = (0..variables.len()).map(name).collect();
        let head =
            if let [only] = names.as_slice() { only.clone() } else { format!("({})", names.join(", ")) };

        self.scopes.push(variables.into_iter().zip(names).collect());
        let body = self.term(body);
        self.scopes.pop();
        if body.starts_with('{') { format!("{head} => ({body})") } else { format!("{head} => {body}") }
    }

    fn variable(&self, id: TermId) -> String {
        let mut scopes = self.scopes.iter().rev();
        let parameter = match self.ast.variable(id) {
            Some(variable) => scopes.flatten().find(|(known, _)| *known == variable),
            None => scopes.find(|scope| scope.len() == 1).and_then(|scope| scope.first()),
        };
        parameter.map_or_else(|| "r.row".to_owned(), |(_, name)| name.clone())
    }
}

fn constant(value: &Datum) -> String {
    match value {
        Datum::MinVal => "r.minval".to_owned(),
        Datum::MaxVal => "r.maxval".to_owned(),
        Datum::Number(number) if *number == 0.0 => "0".to_owned(),
        Datum::Array(elements) => {
            format!("[{}]", elements.iter().map(|element| constant(&element)).collect::<Vec<_>>().join(", "))
        }
        Datum::Object(fields) => {
            object(fields.iter().map(|(key, value)| (key.to_string(), constant(&value))).collect())
        }
        _ => json::to_string(value).unwrap_or_default(),
    }
}

fn object(mut fields: Vec<(String, String)>) -> String {
    fields.sort();
    let field = |(key, value): (String, String)| {
        let is_word = key.starts_with(|first: char| first.is_ascii_alphabetic())
            && key.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_');
        let key = if is_word { key } else { constant(&key.into()) };
        format!("{key}: {value}")
    };
    format!("{{{}}}", fields.into_iter().map(field).collect::<Vec<_>>().join(", "))
}

/// Whether a term is written without parentheses.
fn is_property(term: TermType) -> bool {
    matches!(term, TermType::Minval | TermType::Maxval)
        || (TermType::Monday.id()..=TermType::December.id()).contains(&term.id())
}

/// Whether a term reads best as a method of its first argument.
fn is_method(term: TermType) -> bool {
    use TermType as T;
    !matches!(
        term,
        T::Args
            | T::Branch
            | T::Circle
            | T::EpochTime
            | T::Error
            | T::GeoJson
            | T::Iso8601
            | T::Json
            | T::Line
            | T::Literal
            | T::Object
            | T::Point
            | T::Polygon
            | T::Range
            | T::Time
            | T::Uuid
    )
}
