//! Advice for the mistakes that people make in their first commands, often out of habits from other databases.

use std::ffi::OsString;
use std::path::Path;

use clap::Command;
use clap::error::{ContextKind, ContextValue, Error, ErrorKind};

use crate::shell::sql::syntax::is_sql;

/// Commands that other programs have, and what to do instead.
const FOREIGN_COMMANDS: [(&[&str], &str); 6] = [
    (
        &["start", "run", "server", "up", "init"],
        "`photondb serve` starts a server, and creates its data directory",
    ),
    (&["stop", "shutdown", "down"], "a server stops at Ctrl-C, or at the signal TERM"),
    (
        &["connect", "console", "cli", "client", "login", "psql"],
        "`photondb repl` is the shell for ReQL and SQL; `-c HOST:PORT` selects its server, and `-u NAME -p` its user",
    ),
    (
        &["tables", "ls", "list", "show"],
        "`photondb table list` lists tables, and `photondb db list` databases",
    ),
    (
        &["database", "databases", "dbs", "createdb"],
        "`photondb db` lists, creates, renames and drops databases",
    ),
    (&["exec", "eval"], RUN_QUERY),
];

/// Words for the same action. A command such as `table` has one of each.
const SYNONYMS: [&[&str]; 5] = [
    &["list", "ls"],
    &["create", "add", "new"],
    &["drop", "revoke", "remove", "delete", "del", "rm"],
    &["rename", "move", "mv"],
    &["info", "show", "list", "get", "describe"],
];

const RUN_QUERY: &str = "`photondb query` runs ReQL or SQL, in quotes: photondb query 'SELECT * FROM people'";

/// Adds advice to an error of the command line, if its mistake is a known one.
pub fn with_advice(mut error: Error, command: &Command, words: &[OsString]) -> Error {
    let words: Vec<&str> = words.iter().skip(1).filter_map(|word| word.to_str()).collect();
    let Some(advice) = advice(&error, command, &words) else { return error };

    // These go by spelling, and would offer `status` for `start`.
    error.remove(ContextKind::SuggestedSubcommand);
    error.remove(ContextKind::SuggestedArg);
    error.insert(ContextKind::Suggested, ContextValue::StyledStrs(vec![advice.into()]));
    error
}

fn advice(error: &Error, command: &Command, words: &[&str]) -> Option<String> {
    let context = |kind| error.get(kind).map(ToString::to_string);
    let first = *words.first()?;
    let verb = command.find_subcommand(first);

    match (error.kind(), verb) {
        (ErrorKind::InvalidSubcommand, None) => for_command(&context(ContextKind::InvalidSubcommand)?),
        (ErrorKind::InvalidSubcommand, Some(verb)) => {
            for_action(verb, &context(ContextKind::InvalidSubcommand)?)
        }
        (ErrorKind::UnknownArgument, Some(verb)) => {
            for_argument(verb, &context(ContextKind::InvalidArg)?, words)
        }
        (ErrorKind::UnknownArgument | ErrorKind::ArgumentConflict, None) => {
            // Without a command before them, flags are those of `serve`.
            match words.iter().find(|word| command.find_subcommand(word).is_some()) {
                Some(verb) => Some(format!("options follow the command: photondb {verb} {first} …")),
                None => {
                    for_argument(command.find_subcommand("serve")?, &context(ContextKind::InvalidArg)?, words)
                }
            }
        }
        _ => None,
    }
}

/// For a command that does not exist.
fn for_command(word: &str) -> Option<String> {
    if let Some((_, advice)) = FOREIGN_COMMANDS.iter().find(|(words, _)| words.contains(&word)) {
        return Some((*advice).to_owned());
    }
    (word.starts_with("r.") || is_sql(word)).then(|| RUN_QUERY.to_owned())
}

/// For an action that a command such as `table` has under another name.
fn for_action(verb: &Command, word: &str) -> Option<String> {
    let synonyms = SYNONYMS.iter().find(|synonyms| synonyms.contains(&word))?;
    let action = synonyms.iter().find(|synonym| verb.find_subcommand(synonym).is_some())?;
    Some(format!("this is called `photondb {} {action}`", verb.get_name()))
}

/// For a flag or a value that a command does not take.
fn for_argument(verb: &Command, argument: &str, words: &[&str]) -> Option<String> {
    let has_flag = |long| verb.get_arguments().any(|flag| flag.get_long() == Some(long));
    let follows_password =
        words.windows(2).any(|pair| matches!(pair[0], "-p" | "--password") && !pair[1].starts_with('-'));

    let advice = match (verb.get_name(), argument) {
        ("serve", "--port" | "-p") => {
            "each protocol has its port: --driver-port, --http-port, --postgres-port"
        }
        ("serve", "--host" | "--listen") => {
            "--bind ADDRESS selects where to listen, and `--bind all` everywhere"
        }
        ("serve", "--data-dir" | "--dbpath" | "-D") => "`-d DIR` names the data directory of a server",
        ("serve", "--db" | "--database") => {
            "a server has all databases of its directory; `photondb db create` adds one"
        }
        (_, "--host" | "--port" | "-H" | "-P") if has_flag("connect") => "`-c HOST:PORT` selects the server",
        (_, "-U" | "--username") if has_flag("user") => "`-u NAME` selects the user",
        (_, "-d" | "--directory") if has_flag("data-dir") && has_flag("db") => {
            "`--db NAME` selects a database, and `--data-dir DIR` opens a data directory without a server"
        }
        (_, "-d" | "--directory") if has_flag("data-dir") => {
            "`--data-dir DIR` opens a data directory without a server"
        }
        _ if argument.starts_with('-') => return None,
        _ if follows_password => {
            "-p takes no value: it asks for the password, and --password-file reads it from a file"
        }
        ("serve", _) => "a data directory needs -d, as in `photondb serve -d DIR`",
        ("create", _) => {
            "this creates the data directory of -d; see `photondb db create` and `photondb table create`"
        }
        ("query" | "repl", _) => RUN_QUERY,
        ("dump", _) => {
            "the archive needs -f, and a database or table -e: photondb dump -f shop.tar.gz -e shop"
        }
        ("export", _) => {
            "a database or table needs -e, and the folder -d: photondb export -e shop.people -d out"
        }
        _ => return None,
    };
    Some(advice.to_owned())
}

/// Advice for a command whose `-d` is a database, if it was given a data directory as `serve` takes it.
pub fn for_database(name: &str) -> Option<&'static str> {
    let is_directory = name.contains('/') || Path::new(name).join("lock").is_file();
    is_directory.then_some(
        "here, -d names a database, such as `test`; to open a data directory without a server, use --data-dir",
    )
}
