//! Decides which inputs may be written to the history file.
//!
//! An input is written only if it is understood and shows no sign of a secret. Text that cannot be
//! parsed could be anything, such as a password typed at the wrong prompt.

use photondb_client::Term;
use photondb_reql::text::{Definitions, TextQuery};
use photondb_reql::{Query, decode_query};
use photondb_server::RecordedQuery;

use super::command::Command;
use crate::shell::query::wire_form;
use crate::shell::sql::syntax::is_sql;

/// Parts of names that secrets have, in lower case.
const MARKS: [&str; 12] = [
    "passw",
    "passphrase",
    "pwd",
    "secret",
    "token",
    "credential",
    "authoriz",
    "bearer",
    "cookie",
    "apikey",
    "api_key",
    "api-key",
];
/// The same for whole words, because `passenger` and `author` are harmless.
const WORDS: [&str; 3] = ["pass", "pw", "auth"];

/// Whether the statements of an input are free of secrets, in a session with this default database
/// and these variables.
pub fn are_harmless(statements: &[String], database: &str, definitions: &Definitions) -> bool {
    let mut definitions = definitions.clone();
    let mut database = database;
    statements.iter().all(|statement| {
        let words = statement.split_whitespace().count();
        !mentions_secret(statement)
            && match Command::parse(statement) {
                Command::Run(text, _) if is_sql(text) => !defines_login(text),
                Command::Run(text, _) => {
                    let is_harmless = |query: &TextQuery| is_harmless(query, database);
                    let queries = TextQuery::parse_all(text, &mut definitions);
                    !declares_string(text) && queries.is_ok_and(|queries| queries.iter().all(is_harmless))
                }
                Command::Use(name) => {
                    database = name;
                    words == 2
                }
                Command::Output(_) | Command::Describe(_) => words == 2,
                Command::As(_) => words <= 2,
                Command::Help | Command::Databases | Command::Tables | Command::Next | Command::Quit => {
                    words == 1
                }
                Command::Unknown(_) => false,
            }
    })
}

fn mentions_secret(text: &str) -> bool {
    let text = text.to_lowercase();
    let has_login = |rest: &str| rest.split(['/', ' ']).next().is_some_and(|host| host.contains('@'));
    MARKS.iter().any(|mark| text.contains(mark))
        || words(&text).any(|word| WORDS.contains(&word))
        || text.split("://").skip(1).any(has_login)
}

/// Whether SQL creates or changes a user or a storage. Each dialect has its own word before the password.
fn defines_login(sql: &str) -> bool {
    let sql = sql.to_lowercase().replace("user table", "table");
    let has_any = |wanted: &[&str]| words(&sql).any(|word| wanted.contains(&word));
    has_any(&["create", "alter", "grant"]) && has_any(&["user", "role", "login", "identified", "storage"])
}

fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|character: char| !character.is_alphanumeric())
}

/// Whether a variable may hold a string, which a later input could use as a password. Names of
/// databases and tables do not count.
fn declares_string(text: &str) -> bool {
    let mut pieces = text.split(['\'', '"', '`']);
    pieces.next_back();
    let mut before_strings = pieces.step_by(2);
    words(text).any(|word| matches!(word, "const" | "let" | "var"))
        && before_strings.any(|code| !code.ends_with(".table(") && !code.ends_with(".db("))
}

/// Whether the server would record the values of a query, and they show no other sign of a secret.
fn is_harmless(query: &TextQuery, database: &str) -> bool {
    // In the wire form, escape sequences and variables are resolved.
    let wire = wire_form(query, &[("db", Term::db(database))]);
    let Ok(Query::Start(query)) = decode_query(&wire) else { return false };
    !mentions_secret(&String::from_utf8_lossy(&wire))
        && RecordedQuery::new(&query, &wire, 0).with_values.is_some()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::shell::repl::statements::Statements;

    fn is_kept(text: &str) -> bool {
        let mut definitions = Definitions::default();
        TextQuery::parse_all("const u = r.db('rethinkdb').table('users')", &mut definitions).expect("valid");
        are_harmless(&Statements::split(text), "test", &definitions)
    }

    #[test]
    fn ordinary_inputs_are_kept() {
        for text in [
            "r.table('users').insert({author: 'ann@x', passenger: true})",
            "r.db('rethinkdb').table('users')\n  .count()",
            "r.http('https://example.com/a')",
            "const t = r.db('shop').table('people'); t.count()",
            ".use shop\n.tables\n.explain r.table('a')",
            "SELECT role FROM people;",
            "CREATE USER TABLE notes (id int);",
            "exit",
        ] {
            assert!(is_kept(text), "{text}");
        }
    }

    #[test]
    fn secrets_are_left_out() {
        for text in [
            "r.table('accounts').update({Password: 'x'})",
            "r.expr({'pa\\x73sword': 'x'})",
            "r.db('rethinkdb').table('users').get('ann').update({pasword: 'x'})",
            "r.db('rethink'.add('db')).table('users').insert(r.object('id', 'a', 'pas'.add('sword'), 'x'))",
            "u.get('ann').update({p: 'x'})",
            ".use rethinkdb\nr.table('users').insert({p: 'x'})",
            ".profile r.http('https://example.com', {auth: {user: 'a', pass: 'x'}})",
            "r.http('https://example.com', {header: ['X-Key: x']})",
            "r.http('https://example.com/?key=x')",
            "r.http('a:x@example.com')",
            "r.expr('postgres://a:x@example.com')",
            "const p = 'x'",
            "r.now() // the password is x",
            "r.now()\nr.table('t').update({p: 'x'",
            "\\connect ann x",
            ".connect ann x",
            ".use shop ann x",
            "CREATE USER ann IDENTIFIED BY 'x'",
            "ALTER STORAGE s SET CONFIG '{\"key\": \"x\"}'",
            "hunter2",
        ] {
            assert!(!is_kept(text), "{text}");
        }
    }
}
