//! The commands of the shell, and how they are distinguished from queries.

use crate::shell::sql::syntax::is_sql;

/// Commands that can be written without a dot.
const WORDS: [&str; 4] = ["exit", "quit", "help", "tables"];
/// All commands with their descriptions.
pub const COMMANDS: [(&str, &str); 12] = [
    (".help", "lists these commands"),
    (".use DATABASE", "sets the default database"),
    (".databases", "prints the databases"),
    (".tables", "prints the tables of the database"),
    (".describe TABLE", "prints the key, the indexes and the columns of a table"),
    (".next", "shows the next page of the last result of ReQL"),
    (".all QUERY", "runs a query and shows all of its rows, not only the first ones"),
    (".explain QUERY", "prints how a query would run, without running it"),
    (".profile QUERY", "runs a query and prints how long each step took"),
    (".as [UID|JSON]", "runs the next queries as a restricted user; alone, it ends that"),
    (".output FORMAT", "sets the format of results: table, json, ndjson or csv"),
    (".quit", "ends the session, as `quit`, `exit` and Ctrl-D do"),
];

/// The meaning of a statement.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Command<'a> {
    /// Queries and declarations.
    Run(&'a str, Mode),
    Help,
    Use(&'a str),
    Databases,
    Tables,
    Describe(&'a str),
    Next,
    Output(&'a str),
    As(&'a str),
    Quit,
    /// A dot and a word that is not a command.
    Unknown(&'a str),
}

/// How a query is run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mode {
    FirstPage,
    All,
    Explain,
    Profile,
}

impl<'a> Command<'a> {
    /// Whether it runs SQL.
    pub fn is_sql(self) -> bool {
        matches!(self, Self::Run(text, _) if is_sql(text))
    }

    pub fn parse(text: &'a str) -> Self {
        let word = text.trim_end_matches([';', '(', ')']);
        let command = match text.strip_prefix('.') {
            // A number can begin with a dot, too.
            Some(command) if !command.starts_with(|first: char| first.is_ascii_digit()) => command,
            None if WORDS.contains(&word) => word,
            // As in MongoDB's shell. As SQL, they would wait for a semicolon.
            None if word == "show dbs" => "databases",
            None if word == "show collections" => "tables",
            None if let Some(name) = used_database(text) => return Self::Use(name),
            None if let Some(command) = text.strip_prefix('\\') => return Self::of_psql(command),
            _ => return Self::Run(text, Mode::FirstPage),
        };
        let (verb, rest) = command.split_once(char::is_whitespace).unwrap_or((command, ""));
        let rest = rest.trim();
        match verb {
            "quit" | "exit" => Self::Quit,
            "help" => Self::Help,
            "use" => Self::Use(rest),
            "databases" => Self::Databases,
            "tables" => Self::Tables,
            "describe" => Self::Describe(rest),
            "next" => Self::Next,
            "all" => Self::Run(rest, Mode::All),
            "explain" => Self::Run(rest, Mode::Explain),
            "profile" => Self::Run(rest, Mode::Profile),
            "output" => Self::Output(rest),
            "as" => Self::As(rest),
            _ => Self::Unknown(verb),
        }
    }

    /// The commands that users of `psql` type, without their backslash.
    fn of_psql(command: &'a str) -> Self {
        let command = command.trim_end_matches(';');
        let (verb, rest) = command.split_once(char::is_whitespace).unwrap_or((command, ""));
        match (verb.trim_end_matches('+'), rest.trim()) {
            ("q", _) => Self::Quit,
            ("?" | "h", _) => Self::Help,
            ("l", _) => Self::Databases,
            ("c", database) => Self::Use(database),
            ("d" | "dt", "") => Self::Tables,
            ("d", table) => Self::Describe(table),
            _ => Self::Unknown(verb),
        }
    }
}

/// The name in `use NAME`, or in SQL's `USE NAMESPACE NAME`. Both then apply to both languages.
fn used_database(text: &str) -> Option<&str> {
    let words: Vec<_> = text.trim_end_matches(';').split_whitespace().collect();
    let (name, start) = words.split_last()?;
    let is_use = ["use", "use namespace"].iter().any(|known| start.join(" ").eq_ignore_ascii_case(known));
    is_use.then(|| name.trim_matches(['"', '\'']))
}

/// Whether a line begins with a method, and so continues the query above it.
pub fn continues_query(line: &str) -> bool {
    let line = line.trim();
    let Command::Unknown(verb) = Command::parse(line) else { return false };
    line.starts_with('.')
        && (line.contains('(') || photondb_reql::text::methods().any(|term| term.method == verb))
}
