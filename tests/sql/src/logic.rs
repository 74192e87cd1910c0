//! Records and runs files in the format of sqllogictest.
//!
//! Records are `statement ok`, `statement count 2`, `statement error (23505)`, `query T` and `query T rowsort`.
//! Results are the lines of an [`Answer`]. `connection name` runs the next record on another connection, and
//! `onlyif photondb` marks an intended difference, whose answer is written by hand.
//!
//! To add tests, write a paragraph of bare statements, each ending its last line with `;`, and record the file.
//! Their rows are sorted unless they have an outermost `ORDER BY`.

use std::collections::HashMap;
use std::path::PathBuf;

use photondb_test_support::workspace_root;
use postgres::Client;
use sqllogictest::{
    Condition, Connection, DefaultColumnType, ExpectedError, QueryExpect, Record, SortMode, StatementExpect,
};

use crate::{Answer, PhotonDb, Postgres};

/// The files that `PHOTONDB_LOGIC` selects, by default all.
pub fn selected_files() -> Vec<PathBuf> {
    let selection = std::env::var("PHOTONDB_LOGIC").unwrap_or_default();
    let is_selected =
        |name: &str| name.ends_with(".slt") && selection.split(',').any(|start| name.starts_with(start));
    let entries =
        workspace_root().join("tests/sql/logic").read_dir().expect("the directory exists").flatten();
    let mut paths: Vec<_> = entries
        .filter(|entry| is_selected(&entry.file_name().to_string_lossy()))
        .map(|entry| entry.path())
        .collect();
    paths.sort();
    paths
}

/// Runs a script on a new server, and describes each answer that differs from the recorded one.
pub fn check(name: &str, script: &str, uses_fast_path: bool) -> Vec<String> {
    let server = PhotonDb::start();
    let mut clients = HashMap::new();
    let mut failures = Vec::new();
    for case in parse(name, script).iter().filter_map(Case::new).filter(|case| case.applies_to("photondb")) {
        let answer = case.run(&mut clients, || server.connect_with_fast_path(uses_fast_path));
        if case.expected.as_ref().map_or(answer.state().is_some(), |expected| *expected != answer) {
            let difference = answer.difference(&case.expected.unwrap_or(Answer::Count(0)));
            failures.push(format!("{name}:{}: {}\n{difference}", case.line, case.sql));
        }
        if answer.state() == Some("") {
            failures.push(format!("{name}: the connection was lost\n{}", server.server.output()));
            break;
        }
    }
    failures
}

/// The script with the answers that PostgreSQL gives in an empty database.
pub fn record(name: &str, script: &str, postgres: &Postgres) -> String {
    postgres.reset();
    let mut clients = HashMap::new();
    let mut text = String::new();
    for record in parse(name, &script.split("\n\n").map(expand_bare_statements).collect::<String>()) {
        let Some(case) = Case::new(&record).filter(|case| case.applies_to("postgres")) else {
            if !matches!(record, Record::Newline) || !text.ends_with("\n\n") {
                text += &format!("{record}\n");
            }
            continue;
        };
        let sql = case.sql;
        text += &match case.run(&mut clients, || postgres.connect()) {
            Answer::Count(0) if !changes_rows(sql) => format!("statement ok\n{sql}\n\n"),
            Answer::Count(count) => format!("statement count {count}\n{sql}\n\n"),
            Answer::Error { state, .. } => format!("statement error ({state})\n{sql}\n\n"),
            Answer::Rows(lines) => {
                let columns = "T".repeat(lines[0].split(" | ").count());
                let order = if case.sorts_rows && lines.len() > 2 { " rowsort" } else { "" };
                format!("query {columns}{order}\n{sql}\n----\n{}\n\n", lines.join("\n"))
            }
        };
    }
    format!("{}\n", text.trim_end())
}

fn parse(name: &str, script: &str) -> Vec<Record<DefaultColumnType>> {
    sqllogictest::parse_with_name(script, name).unwrap_or_else(|error| panic!("{error}"))
}

fn expand_bare_statements(paragraph: &str) -> String {
    let starts_with = |line: &str, words: &[&str]| words.iter().any(|word| line.starts_with(word));
    if paragraph.lines().any(|line| starts_with(line, &["statement ", "query"])) {
        return format!("{paragraph}\n\n");
    }
    let mut text = String::new();
    let mut is_within_statement = false;
    for line in paragraph.lines().filter(|line| !line.is_empty()) {
        if !is_within_statement && !starts_with(line, &["#", "connection ", "onlyif ", "skipif "]) {
            text += "statement ok\n";
            is_within_statement = true;
        }
        match line.strip_suffix(';').filter(|_| is_within_statement) {
            Some(last) => {
                text.extend([last, "\n\n"]);
                is_within_statement = false;
            }
            None => text.extend([line, "\n"]),
        }
    }
    text + "\n"
}

fn changes_rows(sql: &str) -> bool {
    ["INSERT", "UPDATE", "DELETE"].iter().any(|verb| sql.to_uppercase().starts_with(verb))
}

/// Whether `ORDER BY` occurs outside of all parentheses.
pub(crate) fn is_ordered(sql: &str) -> bool {
    let sql = sql.to_uppercase();
    sql.match_indices("ORDER BY")
        .any(|(start, _)| sql[start..].matches('(').count() == sql[start..].matches(')').count())
}

/// A statement or a query of a script.
struct Case<'a> {
    line: u32,
    sql: &'a str,
    conditions: &'a [Condition],
    connection: &'a Connection,
    sorts_rows: bool,
    /// `None` accepts any success.
    expected: Option<Answer>,
}

impl<'a> Case<'a> {
    fn new(record: &'a Record<DefaultColumnType>) -> Option<Self> {
        let (Record::Statement { loc, sql, conditions, connection, .. }
        | Record::Query { loc, sql, conditions, connection, .. }) = record
        else {
            let is_known = matches!(
                record,
                Record::Comment(_) | Record::Newline | Record::Condition(_) | Record::Connection(_)
            );
            assert!(is_known, "unsupported record: {record}");
            return None;
        };
        let mut sorts_rows = !is_ordered(sql);
        let expected = match record {
            Record::Statement { expected: StatementExpect::Count(count), .. } => Some(Answer::Count(*count)),
            Record::Statement { expected: StatementExpect::Error(error), .. }
            | Record::Query { expected: QueryExpect::Error(error), .. } => {
                let state = if let ExpectedError::SqlState(state) = error {
                    state
                } else {
                    "(no SQLSTATE is recorded)"
                };
                Some(Answer::Error { state: state.to_owned(), message: String::new() })
            }
            Record::Query { expected: QueryExpect::Results { sort_mode, results, .. }, .. } => {
                sorts_rows = *sort_mode == Some(SortMode::RowSort);
                Some(Answer::Rows(results.clone()))
            }
            _ => None,
        };
        Some(Self { line: loc.line(), sql, conditions, connection, sorts_rows, expected })
    }

    fn applies_to(&self, server: &str) -> bool {
        self.conditions.iter().all(|condition| match condition {
            Condition::OnlyIf { label } => label == server,
            Condition::SkipIf { label } => label != server,
        })
    }

    fn run(&self, clients: &mut HashMap<Connection, Client>, connect: impl FnOnce() -> Client) -> Answer {
        Answer::fetch(
            clients.entry(self.connection.clone()).or_insert_with(connect),
            self.sql,
            self.sorts_rows,
        )
    }
}
