//! Reads and checks a configuration file.

use std::ops::Range;
use std::path::{Path, PathBuf};

use clap::error::ErrorKind;
use clap::{Arg, ArgAction, Command};
use toml::de::{DeTable, DeValue};

use super::rethinkdb_syntax::{self, Setting};
use super::{CLIENT_KEYS, SERVE};
use crate::command_error::CommandError;
use crate::suggestion::nearest;

/// A command that has all flags of the table `[client]`.
const CLIENT: &str = "query";
/// An argument that this command requires.
const CLIENT_QUERY: &str = "1";

/// Encloses text that was copied from Markdown.
const FENCE: &str = "```";
/// Characters that are often confused with others, with an explanation.
const LOOKALIKES: [(&[char], &str); 2] = [
    (
        &['\u{201c}', '\u{201d}', '\u{201e}', '\u{2018}', '\u{2019}'],
        "use straight quotes (\") instead of curly ones",
    ),
    (&['\u{a0}'], "use a normal space instead of a no-break space"),
];

/// The contents of a configuration file.
pub struct ConfigFile {
    /// The path.
    pub path: PathBuf,
    /// The values in the order of the file.
    pub entries: Vec<Entry>,
    /// Its syntax.
    pub format: Format,
}

/// The syntax of a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Format {
    Toml,
    RethinkDb,
}

/// A value.
pub struct Entry {
    /// The table that contains it.
    pub section: Section,
    /// The long flag.
    pub key: String,
    /// The line number, starting at 1.
    pub line: usize,
    /// The values as arguments of the flag.
    pub values: Vec<String>,
}

/// A table of the file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Section {
    Serve,
    Client,
}

impl Section {
    /// The name in the file.
    pub fn name(self) -> &'static str {
        match self {
            Self::Serve => "serve",
            Self::Client => "client",
        }
    }

    /// The command whose flags are the keys of the table.
    pub fn verb(self) -> &'static str {
        match self {
            Self::Serve => SERVE,
            Self::Client => CLIENT,
        }
    }

    /// Returns the flags that can be set in the table.
    pub fn flags(self, command: &Command) -> Vec<Arg> {
        let verb = command.get_subcommands().find(|verb| verb.get_name() == self.verb());
        let flags = verb.into_iter().flat_map(Command::get_arguments).filter(|argument| {
            argument.get_long().is_some_and(|long| match self {
                Self::Serve => !matches!(long, "help" | "version" | "config-file"),
                Self::Client => CLIENT_KEYS.contains(&long),
            })
        });
        flags.cloned().collect()
    }
}

impl ConfigFile {
    /// Reads a file. Errors contain the line and the allowed values.
    pub fn read(path: &Path, command: &Command) -> Result<Self, CommandError> {
        let text = plain(&photondb_files::read_text(path)?);
        let reader = Reader { path, text: &text, command };
        if path.extension().is_none_or(|extension| extension != "toml") && rethinkdb_syntax::is_used_by(&text)
        {
            return Ok(Self {
                path: path.to_owned(),
                entries: reader.rethinkdb_entries()?,
                format: Format::RethinkDb,
            });
        }

        let table = DeTable::parse(&text).map_err(|error| reader.syntax_error(&error))?;
        let mut entries = Vec::new();
        for (name, value) in table.get_ref() {
            let section = match &**name.get_ref() {
                "serve" => Section::Serve,
                "client" => Section::Client,
                other => {
                    let text = format!("there is no section [{other}]; sections are [serve] and [client]");
                    return Err(reader.error(name.span(), &text));
                }
            };
            let DeValue::Table(keys) = value.get_ref() else {
                let text = format!("`{}` is a section: write [{0}]", section.name());
                return Err(reader.error(name.span(), &text));
            };
            for (key, value) in keys {
                entries.push(reader.entry(section, key.get_ref(), key.span(), value)?);
            }
        }
        entries.sort_by_key(|entry| entry.line);
        Ok(Self { path: path.to_owned(), entries, format: Format::Toml })
    }

    /// Returns the value of a flag, if the file contains one.
    pub fn find(&self, section: Section, key: &str) -> Option<&Entry> {
        self.entries.iter().find(|entry| entry.section == section && entry.key == key)
    }
}

struct Reader<'a> {
    path: &'a Path,
    text: &'a str,
    command: &'a Command,
}

impl Reader<'_> {
    fn entry(
        &self,
        section: Section,
        key: &str,
        place: Range<usize>,
        value: &toml::Spanned<DeValue<'_>>,
    ) -> Result<Entry, CommandError> {
        let flags = section.flags(self.command);
        let Some(flag) = flags.iter().find(|flag| flag.get_long() == Some(key)) else {
            let known: Vec<&str> =
                flags.iter().filter(|flag| !flag.is_hide_set()).filter_map(Arg::get_long).collect();
            let suggestion = suggestion(key, &flags);
            let (section, known) = (section.name(), known.join(", "));
            let text = format!("there is no key `{key}` in [{section}], but {known}{suggestion}");
            return Err(self.error(place, &text));
        };
        let values = match value.get_ref() {
            DeValue::Array(items) if is_list(flag) => {
                items.iter().map(|item| self.scalar(flag, item.get_ref(), item.span())).collect()
            }
            single => self.scalar(flag, single, value.span()).map(|value| vec![value]),
        }?;
        let entry = Entry { section, key: key.to_owned(), line: self.line(place.start), values };
        self.check(&entry, flag)?;
        Ok(entry)
    }

    /// Reads a file of RethinkDB, in which a list is a repeated key.
    fn rethinkdb_entries(&self) -> Result<Vec<Entry>, CommandError> {
        let flags = Section::Serve.flags(self.command);
        let mut entries: Vec<Entry> = Vec::new();
        for Setting { line, key, value } in rethinkdb_syntax::settings(self.text) {
            let fail = |text: String| self.error_in(line, &text);
            let Some(flag) = flags.iter().find(|flag| flag.get_long() == Some(key)) else {
                // The rest of such a line may be a password.
                return Err(fail(match key.split_once([' ', '\t', ':']) {
                    Some(_) => "expected `key=value`".to_owned(),
                    None => format!("there is no key `{key}`{}", suggestion(key, &flags)),
                }));
            };

            let value = match (flag.get_action(), value) {
                (ArgAction::SetTrue, None) => "true",
                (ArgAction::SetTrue, Some(_)) => {
                    return Err(fail(format!("`{key}` takes no value: write it alone, or leave it out")));
                }
                (_, None | Some("")) => {
                    return Err(fail(format!("`{key}` needs a value: write `{key}=VALUE`")));
                }
                // They would become a part of a path. Only a secret may really have them.
                (_, Some(value)) if value.starts_with(['"', '\'']) && !flag.is_hide_env_values_set() => {
                    return Err(fail(
                        "values have no quotes in RethinkDB's format, and TOML begins with [serve]"
                            .to_owned(),
                    ));
                }
                (_, Some(value)) => value,
            };
            let entry = Entry {
                section: Section::Serve,
                key: key.to_owned(),
                line,
                values: vec![spelled(flag, value)],
            };
            self.check(&entry, flag)?;

            match entries.iter_mut().find(|earlier| earlier.key == key) {
                None => entries.push(entry),
                Some(earlier) if is_list(flag) => earlier.values.extend(entry.values),
                Some(earlier) => {
                    return Err(fail(format!(
                        "`{key}` takes one value, and is already set in line {}",
                        earlier.line
                    )));
                }
            }
        }
        Ok(entries)
    }

    /// Converts a value to an argument of the flag.
    fn scalar(&self, flag: &Arg, value: &DeValue<'_>, place: Range<usize>) -> Result<String, CommandError> {
        let is_switch = matches!(flag.get_action(), ArgAction::SetTrue);
        let wanted = match value {
            DeValue::Boolean(value) if is_switch => return Ok(value.to_string()),
            _ if is_switch => "true or false",
            DeValue::String(text) => return Ok(spelled(flag, text)),
            DeValue::Integer(number) => return Ok(number.to_string()),
            DeValue::Float(number) => return Ok(number.to_string()),
            _ if is_list(flag) => "a string, a number or a list of them",
            _ => "a string or a number",
        };
        let key = flag.get_long().unwrap_or_default();
        Err(self.error(place, &format!("`{key}` should be {wanted}")))
    }

    /// Checks a value by parsing it as an argument of the flag.
    fn check(&self, entry: &Entry, flag: &Arg) -> Result<(), CommandError> {
        if matches!(flag.get_action(), ArgAction::SetTrue) {
            return Ok(());
        }
        let mut words = vec!["photondb".to_owned(), entry.section.verb().to_owned()];
        words.extend(entry.values.iter().map(|value| format!("--{}={value}", entry.key)));
        if entry.section == Section::Client {
            words.push(CLIENT_QUERY.to_owned());
        }
        match self.command.clone().try_get_matches_from(words) {
            Err(error) if matches!(error.kind(), ErrorKind::InvalidValue | ErrorKind::ValueValidation) => {
                let text = error.render().to_string();
                let lines: Vec<&str> = text
                    .lines()
                    .map(str::trim)
                    .take_while(|line| {
                        !line.starts_with("For more information") && !line.starts_with("Usage")
                    })
                    .filter(|line| !line.is_empty())
                    .collect();
                Err(self.error_in(entry.line, lines.join(" ").trim_start_matches("error: ")))
            }
            // The error is about another flag or an environment variable.
            _ => Ok(()),
        }
    }

    /// Converts a syntax error. If the line contains characters that word processors and web pages
    /// insert, the message explains them.
    fn syntax_error(&self, error: &toml::de::Error) -> CommandError {
        let place = error.span().unwrap_or_default();
        let line = self.text.lines().nth(self.line(place.start) - 1).unwrap_or_default();
        let advice = LOOKALIKES.iter().find(|(characters, _)| line.contains(*characters));
        let advice = advice.map(|(_, advice)| format!("; {advice}")).unwrap_or_default();
        self.error(place, &format!("{}{advice}", error.message().trim_end()))
    }

    fn error(&self, place: Range<usize>, text: &str) -> CommandError {
        self.error_in(self.line(place.start), text)
    }

    fn error_in(&self, line: usize, text: &str) -> CommandError {
        CommandError::Usage(format!("{}:{line}: {text}", self.path.display()))
    }

    fn line(&self, offset: usize) -> usize {
        let before = self.text.get(..offset.min(self.text.len())).unwrap_or_default();
        before.matches('\n').count() + 1
    }
}

/// Replaces what TOML does not allow, but web pages and old editors write: carriage returns as line
/// ends, and code fences. Every line keeps its number.
fn plain(text: &str) -> String {
    let text = text.replace("\r\n", "\n").replace('\r', "\n");
    let lines = text.split('\n').map(|line| if line.trim_start().starts_with(FENCE) { "" } else { line });
    lines.collect::<Vec<&str>>().join("\n")
}

/// The value as the flag expects it. Ignores case if the flag has a list of values.
fn spelled(flag: &Arg, text: &str) -> String {
    let known = flag.get_possible_values();
    let found = known.iter().find(|value| value.get_name().eq_ignore_ascii_case(text));
    found.map_or(text, |value| value.get_name()).to_owned()
}

/// The end of the message for an unknown key.
fn suggestion(key: &str, flags: &[Arg]) -> String {
    let nearest = nearest(&key.replace('_', "-"), flags.iter().filter_map(Arg::get_long));
    nearest.map(|key| format!("; did you mean `{key}`?")).unwrap_or_default()
}

fn is_list(flag: &Arg) -> bool {
    matches!(flag.get_action(), ArgAction::Append)
}
