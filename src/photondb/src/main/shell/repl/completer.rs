//! Completion of queries.

use std::sync::Arc;

use parking_lot::Mutex;
use photondb_reql::text::{methods, option_names};
use reedline::{Completer, CompletionResult, Span, Suggestion};

use super::catalog::{NamesOf, SchemaNames};
use super::command::{COMMANDS, Command};
use crate::shell::sql::completion;

/// Terms whose first argument is an index.
const INDEX_TERMS: [&str; 4] = ["indexDrop", "indexRename", "indexStatus", "indexWait"];

/// Completes terms, and the names of databases, tables, fields and indexes within strings. Also completes SQL.
pub struct QueryCompleter {
    names: Arc<Mutex<SchemaNames>>,
}

impl QueryCompleter {
    /// Creates a completer.
    pub fn new(names: Arc<Mutex<SchemaNames>>) -> Self {
        Self { names }
    }
}

/// What is being typed at the cursor.
#[derive(Debug, PartialEq, Eq)]
enum Place<'a> {
    /// A command, including its dot.
    Command(&'a str),
    /// The name of a term after a dot.
    Term(&'a str),
    /// The name of a database after `.use`.
    Database(&'a str),
    /// An argument that should be a name, before its opening quote; contains the text before it.
    Argument(&'a str),
    /// An unclosed string, with the text before its quote.
    String { before: &'a str, begun: &'a str },
    /// The name of a field in an object, without quotes, with the text before it.
    Key { before: &'a str, begun: &'a str },
    /// Anything else.
    Nothing,
}

impl Completer for QueryCompleter {
    fn complete(&mut self, line: &str, pos: usize) -> CompletionResult {
        let before = line.get(..pos).unwrap_or(line);
        let may_begin_sql = before.len() > 1 && before.chars().all(char::is_alphabetic);
        if may_begin_sql || Command::parse(line.trim_start()).is_sql() {
            let query = |query| self.names.lock().get(&NamesOf::Sql(query));
            let (begun, names) = completion::complete(line, before.len(), query);
            let span = Span::new(before.len() - begun, before.len());
            let suggestion = |value| Suggestion { value, span, ..Suggestion::default() };
            return CompletionResult::fresh(names.into_iter().map(suggestion).collect::<Vec<_>>());
        }
        let found: Vec<(String, Option<String>)> = match place(before) {
            Place::Command(begun) => COMMANDS
                .iter()
                .map(|(command, does)| (command.split(' ').next().unwrap_or_default(), does))
                .filter(|(command, _)| command.starts_with(begun))
                .map(|(command, does)| (command.to_owned(), Some((*does).to_owned())))
                .collect(),
            Place::Term(begun) => terms(begun),
            Place::String { before, begun } => {
                let mut names = self.names.lock();
                let names = wanted(before, names.database()).into_iter().flat_map(|of| names.get(&of));
                names.filter(|name| name.starts_with(begun)).map(|name| (name, None)).collect()
            }
            Place::Database(begun) => {
                let names = self.names.lock().get(&NamesOf::Databases).into_iter();
                names.filter(|name| name.starts_with(begun)).map(|name| (name, None)).collect()
            }
            Place::Argument(before) => {
                let mut names = self.names.lock();
                let names = wanted(before, names.database()).into_iter().flat_map(|of| names.get(&of));
                names.map(|name| (format!("'{name}'"), None)).collect()
            }
            Place::Key { before, begun } => {
                let mut names = self.names.lock();
                let names = wanted(before, names.database()).into_iter().flat_map(|of| names.get(&of));
                let names = options_of(before).into_iter().chain(names);
                names
                    .filter(|name| name.starts_with(begun) && is_plain(name))
                    .map(|name| (name, None))
                    .collect()
            }
            Place::Nothing => Vec::new(),
        };
        let begun = match place(before) {
            Place::Command(begun)
            | Place::Term(begun)
            | Place::Database(begun)
            | Place::Key { begun, .. }
            | Place::String { begun, .. } => begun.len(),
            Place::Argument(_) | Place::Nothing => 0,
        };
        let span = Span::new(before.len() - begun, before.len());
        let suggestion =
            |(value, description)| Suggestion { value, description, span, ..Suggestion::default() };
        CompletionResult::fresh(found.into_iter().map(suggestion).collect::<Vec<Suggestion>>())
    }
}

fn terms(begun: &str) -> Vec<(String, Option<String>)> {
    let mut found: Vec<(String, Option<String>)> = methods()
        .filter(|info| info.method.starts_with(begun))
        .map(|info| (info.method.to_owned(), Some(info.doc.to_owned())))
        .collect();
    found.sort();
    found.dedup();
    found
}

fn place(before: &str) -> Place<'_> {
    let start = before.trim_start();
    if start.starts_with('.') && !start.contains(char::is_whitespace) {
        return Place::Command(start);
    }
    if let Some(name) = start.strip_prefix(".use ") {
        return Place::Database(name.trim_start());
    }
    if let Some(quote) = open_quote(before) {
        return Place::String { before: &before[..quote], begun: &before[quote + 1..] };
    }
    let name = before.rfind(|character: char| !character.is_alphanumeric() && character != '_');
    match name {
        Some(dot) if before[dot..].starts_with('.') => Place::Term(&before[dot + 1..]),
        _ if ends_with_call(before, "db") || ends_with_call(before, "table") => Place::Argument(before),
        Some(mark) => {
            let start = mark + before[mark..].chars().next().map_or(0, char::len_utf8);
            let (parent, begun) = before.split_at(start);
            let is_key = parent.trim_end().ends_with(['{', ','])
                && open_bracket(parent).is_some_and(|at| before[at..].starts_with('{'));
            if is_key { Place::Key { before: parent, begun } } else { Place::Nothing }
        }
        None => Place::Nothing,
    }
}

/// Returns the position of the innermost open bracket.
fn open_bracket(text: &str) -> Option<usize> {
    let mut open = Vec::new();
    let mut quote = None;
    for (position, character) in text.char_indices() {
        match (quote, character) {
            (Some(begun), _) if character == begun => quote = None,
            (None, '\'' | '"') => quote = Some(character),
            (None, '(' | '[' | '{') => open.push(position),
            (None, ')' | ']' | '}') => {
                open.pop();
            }
            _ => {}
        }
    }
    open.pop()
}

/// Returns the options of the term whose last argument is the open object at the end of a text.
fn options_of(text: &str) -> Vec<String> {
    let call = open_bracket(text).and_then(|object| open_bracket(&text[..object]));
    let name = call.and_then(|call| text[..call].rsplit('.').next());
    let info = methods().find(|info| Some(info.method) == name);
    info.into_iter().flat_map(|info| option_names(info.term)).collect()
}

/// Whether a field can be written without quotes.
fn is_plain(name: &str) -> bool {
    !name.starts_with(|first: char| first.is_ascii_digit())
        && name.chars().all(|character| character.is_alphanumeric() || character == '_')
}

/// Returns the position of an unclosed quote.
fn open_quote(text: &str) -> Option<usize> {
    let mut open: Option<(usize, char)> = None;
    let mut escaped = false;
    for (position, character) in text.char_indices() {
        match open {
            Some(_) if escaped => escaped = false,
            Some(_) if character == '\\' => escaped = true,
            Some((_, quote)) if character == quote => open = None,
            None if matches!(character, '\'' | '"') => open = Some((position, character)),
            _ => {}
        }
    }
    open.map(|(position, _)| position)
}

/// Returns the groups of names that are possible in a string after the given text.
fn wanted(before: &str, database: &str) -> Vec<NamesOf> {
    let before = before.trim_end();
    if ends_with_call(before, "db") {
        return vec![NamesOf::Databases];
    }
    if ends_with_call(before, "table") {
        let named = last_argument(before, "db").unwrap_or_else(|| database.to_owned());
        return vec![NamesOf::Tables(named)];
    }
    // The name is a field or an index of the last table in the text.
    let Some(table) = last_argument(before, "table") else { return Vec::new() };
    let named = last_argument(before, "db").unwrap_or_else(|| database.to_owned());
    let is_index = before.ends_with("index:") || INDEX_TERMS.iter().any(|term| ends_with_call(before, term));
    vec![if is_index { NamesOf::Indexes(named, table) } else { NamesOf::Fields(named, table) }]
}

fn ends_with_call(text: &str, name: &str) -> bool {
    text.strip_suffix('(')
        .and_then(|text| text.trim_end().strip_suffix(name))
        .is_some_and(|text| text.ends_with('.'))
}

/// Returns the string in the last call of a term: `x` for `.table('x')`.
fn last_argument(text: &str, name: &str) -> Option<String> {
    let call = format!(".{name}(");
    let rest = text.get(text.rfind(&call)? + call.len()..)?.trim_start();
    let quote = rest.chars().next().filter(|quote| matches!(quote, '\'' | '"'))?;
    Some(rest[1..].split(quote).next()?.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn places() {
        assert_eq!(place(" .he"), Place::Command(".he"));
        assert_eq!(place("r.tab"), Place::Term("tab"));
        assert_eq!(place("r.table('x').get"), Place::Term("get"));
        assert_eq!(place(".explain r.db"), Place::Term("db"));
        assert_eq!(place("r.table('peo"), Place::String { before: "r.table(", begun: "peo" });
        assert_eq!(
            place("r.expr('it\\'s').add('"),
            Place::String { before: "r.expr('it\\'s').add(", begun: "" }
        );
        assert_eq!(place("r"), Place::Nothing);
        assert_eq!(place("r.table("), Place::Argument("r.table("));
        assert_eq!(place(".use sh"), Place::Database("sh"));
        assert_eq!(place("r.expr(1"), Place::Nothing);
        let key = |before, begun| Place::Key { before, begun };
        assert_eq!(place("r.table('x').filter({ci"), key("r.table('x').filter({", "ci"));
        assert_eq!(place("r.table('x').filter({a: 1, "), key("r.table('x').filter({a: 1, ", ""));
        assert_eq!(place("r.expr({a: [1, b"), Place::Nothing);
        assert_eq!(place("r.expr({a: b"), Place::Nothing);
    }

    #[test]
    fn options_are_completed() {
        assert!(options_of("r.table('a').insert({a: 1}, {").contains(&"returnChanges".to_owned()));
        assert!(options_of("r.table('a').filter({a: {").is_empty());
    }

    #[test]
    fn strings_are_completed_with_names_of_their_parent() {
        let fields = |database: &str, table: &str| vec![NamesOf::Fields(database.into(), table.into())];
        for (before, of) in [
            ("r.db(", vec![NamesOf::Databases]),
            ("r.table(", vec![NamesOf::Tables("test".into())]),
            ("r.db('shop').table(", vec![NamesOf::Tables("shop".into())]),
            ("r.db(\"shop\").table('people').filter(row => row(", fields("shop", "people")),
            ("r.table('a').filter({", fields("test", "a")),
            ("r.table('a').getAll(1, {index: ", vec![NamesOf::Indexes("test".into(), "a".into())]),
            ("r.table('a').indexDrop(", vec![NamesOf::Indexes("test".into(), "a".into())]),
            ("r.expr(", vec![]),
        ] {
            assert_eq!(wanted(before, "test"), of, "{before}");
        }
    }

    #[test]
    fn terms_are_completed() {
        let names: Vec<String> = terms("getA").into_iter().map(|(name, _)| name).collect();
        assert_eq!(names, ["getAll"]);
    }
}
