//! Suggestions for misspelled names.

use photondb_client::Term;
use photondb_client::messages::missing_names;
use photondb_reql::{Entity, Reason, ReqlError};

use crate::command_error::CommandError;
use crate::session::Session;
use crate::transfer::table_choice::DATABASE_DEFAULT;

/// A suggested name may differ in one of this many characters.
const CHARACTERS_PER_MISTAKE: usize = 3;

/// Adds a suggestion to an error about a database, table or index that does not exist.
pub fn with_suggestion(session: &mut Session, error: CommandError) -> CommandError {
    match error.query().and_then(|error| suggest(session, error)) {
        Some(suggestion) => CommandError::Query(format!("{error}\n{suggestion}")),
        None => error,
    }
}

/// Returns the suggestion for an error.
pub fn suggest(session: &mut Session, error: &ReqlError) -> Option<String> {
    let Reason::Missing(what) = error.reason else { return None };
    let mut quoted = missing_names(error);
    let name = quoted.next()?;
    let names = match what {
        Entity::Database => {
            let tables = session.names(&Term::db(DATABASE_DEFAULT).table_list()).unwrap_or_default();
            if tables.iter().any(|table| table == name) {
                return Some(format!("The table of this name is `{DATABASE_DEFAULT}.{name}`."));
            }
            session.databases()
        }
        Entity::Table => session.names(&Term::db(name.split_once('.')?.0).table_list()),
        Entity::Index => {
            let (database, table) = quoted.next()?.split_once('.')?;
            session.names(&Term::db(database).table_of(table).index_list())
        }
        Entity::Other => return None,
    };
    let wanted = if what == Entity::Table { name.split_once('.')?.1 } else { name };
    // A user who cannot list names receives no suggestion.
    let names = names.ok()?;
    nearest(wanted, names.iter().map(String::as_str)).map(|name| format!("Did you mean `{name}`?"))
}

/// Returns the most similar name, if one is similar enough.
pub fn nearest<'a>(wanted: &str, names: impl Iterator<Item = &'a str>) -> Option<&'a str> {
    let wanted: Vec<char> = wanted.to_lowercase().chars().collect();
    let mistakes_max = (wanted.len() + 1) / CHARACTERS_PER_MISTAKE;
    names
        .map(|name| (mistakes(&wanted, &name.to_lowercase().chars().collect::<Vec<char>>()), name))
        .filter(|(mistakes, _)| *mistakes <= mistakes_max)
        .min_by_key(|(mistakes, _)| *mistakes)
        .map(|(_, name)| name)
}

/// Counts the missing, additional, wrong and swapped characters.
fn mistakes(left: &[char], right: &[char]) -> usize {
    let mut rows = vec![vec![0; right.len() + 1]; left.len() + 1];
    for i in 0..=left.len() {
        for j in 0..=right.len() {
            rows[i][j] = if i == 0 || j == 0 {
                i + j
            } else {
                let replaced = rows[i - 1][j - 1] + usize::from(left[i - 1] != right[j - 1]);
                let is_swapped = i > 1 && j > 1 && left[i - 1] == right[j - 2] && left[i - 2] == right[j - 1];
                let swapped = if is_swapped { rows[i - 2][j - 2] + 1 } else { usize::MAX };
                replaced.min(swapped).min(rows[i - 1][j] + 1).min(rows[i][j - 1] + 1)
            };
        }
    }
    rows[left.len()][right.len()]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn similar_names_are_suggested() {
        let names = ["people", "orders", "a"];
        for (wanted, found) in [
            ("peple", Some("people")),
            ("People", Some("people")),
            ("poeple", Some("people")),
            ("order", Some("orders")),
            ("customers", None),
            ("x", None),
        ] {
            assert_eq!(nearest(wanted, names.into_iter()), found, "{wanted}");
        }
    }
}
