//! Turns a template into a page. A template is Markdown in which some lines are directives:
//!
//! * `@list NAME` begins a list of names that must all be explained, or continues it.
//! * `@scan PLACE PATTERN` adds the group `key` of each match in a file, a folder or `FILE#function,function`. A group
//!   `name` becomes the second cell of the row.
//! * `@fields PLACE…` scans for pairs such as `("name", value)`, from which the code builds rows.
//! * `@rows` adds the fields in the rows of the system table that has the list's name. `@run QUERY` prepares the database.
//! * `@hidden` adds the flags that the help leaves out.
//! * `@ignore NAME…` excuses matches that are no names of the list.
//! * `@table HEAD | HEAD…` is followed by rows `KEY | CELL…`, up to an empty line. A row may have several keys, with
//!   commas between them, and `KEY as TEXT` shows another text.
//! * `@lists` requires a list with the name of each name of this one.
//! * `@commands` prints all commands with their flags.
//! * `@foreign --FLAG…` allows the page to mention flags of other programs.

use std::collections::{BTreeMap, BTreeSet};

use clap::Command;
use photondb::{Database, DatabaseOptions, Datum};
use regex::Regex;

use super::commands;
use super::names::Names;

/// The start of a tuple, but not of a call.
const FIELD_PATTERN: &str = r#"[^\w!>]\(\s*"(?<key>[a-z][a-z0-9_]*)","#;

struct Renderer<'a> {
    command: &'a Command,
    /// Opened by the first query.
    database: Option<Database>,
    lists: BTreeMap<String, Names>,
    /// The name of the current list.
    list: String,
    required_lists: Vec<String>,
    foreign_flags: BTreeSet<String>,
    /// The number of columns, while the lines are rows of a table.
    columns: Option<usize>,
    page: String,
    problems: Vec<String>,
}

/// Returns the page, or all that is wrong with its template.
pub fn render(template: &str, command: &Command) -> Result<String, Vec<String>> {
    let mut renderer = Renderer {
        command,
        database: None,
        lists: BTreeMap::new(),
        list: String::new(),
        required_lists: Vec::new(),
        foreign_flags: BTreeSet::new(),
        columns: None,
        page: String::new(),
        problems: Vec::new(),
    };
    for line in template.lines() {
        if let Err(problem) = renderer.read(line) {
            renderer.problems.push(format!("{}: {problem}", renderer.list));
        }
    }
    renderer.finish()
}

impl Renderer<'_> {
    fn read(&mut self, line: &str) -> Result<(), String> {
        if let Some(directive) = line.strip_prefix('@') {
            let (name, rest) = directive.split_once(' ').unwrap_or((directive, ""));
            return self.obey(name, rest);
        }
        if line.is_empty() {
            self.columns = None;
        }
        if let Some(columns) = self.columns {
            return self.write_row(line, columns);
        }

        // Directives print nothing, so the empty lines around them would pile up.
        let is_repeated_gap = line.is_empty() && (self.page.is_empty() || self.page.ends_with("\n\n"));
        if !is_repeated_gap {
            self.page.extend([line, "\n"]);
        }
        Ok(())
    }

    fn obey(&mut self, directive: &str, rest: &str) -> Result<(), String> {
        let words = rest.split_whitespace().map(str::to_owned);
        match directive {
            "list" => self.list = rest.to_owned(),
            "scan" => {
                let (place, pattern) = rest.split_once(' ').ok_or("`@scan` needs a place and a pattern")?;
                self.names().scan(place, pattern)?;
            }
            "fields" => {
                for place in words {
                    self.names().scan(&place, FIELD_PATTERN)?;
                }
            }
            "run" => drop(self.run(rest)?),
            "rows" => {
                let rows = self.run(&format!("r.db('rethinkdb').table('{}')", self.list))?;
                self.names().rows.extend(rows);
            }
            "hidden" => {
                let flags = commands::hidden_flags(self.command);
                self.names().found.extend(flags.into_iter().map(|flag| (flag, Vec::new())));
            }
            "ignore" => self.names().ignored.extend(words),
            "table" => {
                let columns = rest.split(" | ").count();
                self.page.push_str(&format!("| {rest} |\n|{}\n", "---|".repeat(columns)));
                self.columns = Some(columns);
            }
            "lists" => self.required_lists = self.names().found.keys().cloned().collect(),
            "commands" => self.page.push_str(&commands::describe(self.command, &mut self.problems)),
            "foreign" => self.foreign_flags.extend(words),
            _ => return Err(format!("there is no directive `@{directive}`")),
        }
        Ok(())
    }

    fn names(&mut self) -> &mut Names {
        self.lists.entry(self.list.clone()).or_default()
    }

    fn run(&mut self, query: &str) -> Result<Vec<Datum>, String> {
        let open = || Database::open(&DatabaseOptions::in_memory()).expect("a database in memory opens");
        self.database.get_or_insert_with(open).run(query).map_err(|error| format!("{query}: {error}"))
    }

    fn write_row(&mut self, line: &str, columns: usize) -> Result<(), String> {
        let (first, explanation) = line.split_once(" | ").unwrap_or((line, ""));
        let (keys, shown) = match first.split_once(" as ") {
            Some((keys, text)) => (keys, text.to_owned()),
            None => (first, format!("`{}`", first.replace(", ", "`, `"))),
        };
        let names = self.names();
        names.explained.extend(keys.split(", ").map(str::to_owned));

        let mut cells = vec![shown];
        cells.extend(names.found.get(keys).cloned().unwrap_or_default());
        cells.extend(explanation.split(" | ").map(str::to_owned));
        if cells.len() != columns || cells.iter().any(|cell| cell.trim().is_empty()) {
            return Err(format!("the row `{keys}` needs {columns} cells with text"));
        }
        self.page.push_str(&format!("| {} |\n", cells.join(" | ")));
        Ok(())
    }

    fn finish(mut self) -> Result<String, Vec<String>> {
        for (list, names) in &self.lists {
            self.problems.extend(names.problems().iter().map(|problem| format!("{list}: {problem}")));
        }
        for list in self.required_lists.iter().filter(|list| !self.lists.contains_key(*list)) {
            self.problems.push(format!("`{list}` has no list of its own"));
        }

        let mut known = commands::all_flags(self.command);
        known.append(&mut self.foreign_flags);
        let flag = Regex::new(r"[ `(](--[a-z][a-z0-9]*(?:-[a-z0-9]+)*)").expect("a valid pattern");
        let mentioned: BTreeSet<String> =
            flag.captures_iter(&self.page).map(|found| found[1].to_owned()).collect();
        for flag in mentioned.difference(&known) {
            self.problems.push(format!("the flag `{flag}` does not exist"));
        }

        if self.problems.is_empty() { Ok(format!("{}\n", self.page.trim_end())) } else { Err(self.problems) }
    }
}
