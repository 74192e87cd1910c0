//! Describes the commands and their flags in Markdown, from the model that also parses the command line.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;

use clap::{Arg, Command};
use regex::Regex;

/// A flag that this many commands have in the same form is described once.
const SHARED_FROM: usize = 12;
const TABLE_HEAD: &str = "| argument | default | variable | meaning |\n|---|---|---|---|\n";

/// A command, with the words that select it.
struct Entry<'a> {
    words: String,
    command: &'a Command,
}

/// The program and all commands below it, in the order of the help.
fn entries<'a>(command: &'a Command, words: &str) -> Vec<Entry<'a>> {
    let mut all = vec![Entry { words: words.to_owned(), command }];
    for below in command.get_subcommands() {
        all.extend(entries(below, &format!("{words} {}", below.get_name())));
    }
    all
}

fn all_arguments(program: &Command) -> impl Iterator<Item = &Arg> {
    entries(program, "").into_iter().flat_map(|entry| entry.command.get_arguments())
}

/// The long names of all flags.
pub fn all_flags(program: &Command) -> BTreeSet<String> {
    let mut names = vec!["help", "version"];
    for argument in all_arguments(program) {
        names.extend(argument.get_long());
        names.extend(argument.get_all_aliases().unwrap_or_default());
    }
    names.into_iter().map(|name| format!("--{name}")).collect()
}

/// The flags that some command accepts without listing them in its help.
pub fn hidden_flags(program: &Command) -> BTreeSet<String> {
    all_arguments(program).filter(|flag| flag.is_hide_set() && !flag.is_positional()).map(name).collect()
}

/// Describes all commands. What lacks a help text is added to `problems`.
pub fn describe(program: &Command, problems: &mut Vec<String>) -> String {
    let entries = entries(program, program.get_name());
    for Entry { words, command } in &entries {
        if command.get_about().is_none() {
            problems.push(format!("{words}: the command has no help"));
        }
        for argument in listed(command).filter(|argument| help(argument).is_empty()) {
            problems.push(format!("{words}: `{}` has no help", name(argument)));
        }
    }

    // Without a command, the program takes the flags of `serve`, which has its own section.
    let mut shared: Vec<String> = listed(program).filter(|flag| flag.is_global_set()).map(row).collect();
    let rows: Vec<String> = entries[1..].iter().flat_map(|entry| listed(entry.command)).map(row).collect();
    let mut counts = BTreeMap::<&String, usize>::new();
    for row in &rows {
        *counts.entry(row).or_default() += 1;
    }
    for row in &rows {
        if counts[row] >= SHARED_FROM && !shared.contains(row) {
            shared.push(row.clone());
        }
    }

    let mut text =
        format!("{TABLE_HEAD}{}\n## Commands\n\n| command | purpose |\n|---|---|\n", shared.concat());
    for command in program.get_subcommands() {
        let about = command.get_about().map(ToString::to_string).unwrap_or_default();
        let (name, anchor) = (command.get_name(), program.get_name());
        text.push_str(&format!("| [`{name}`](#{anchor}-{name}) | {} |\n", markdown(&about)));
    }
    for entry in &entries[1..] {
        text.push_str(&section(entry, &shared));
    }
    text
}

fn listed(command: &Command) -> impl Iterator<Item = &Arg> {
    command.get_arguments().filter(|argument| !argument.is_hide_set())
}

fn section(Entry { words, command }: &Entry<'_>, shared: &[String]) -> String {
    let about = command.get_long_about().or(command.get_about()).map(ToString::to_string);
    let level = "#".repeat(words.split(' ').count());
    let mut text = format!("\n{level} {words}\n\n{}", sentences(&about.unwrap_or_default()));
    let aliases: Vec<String> = command.get_all_aliases().map(|alias| format!("`{alias}`")).collect();
    if !aliases.is_empty() {
        text.push_str(&format!(" Other names: {}.", aliases.join(", ")));
    }
    text.push('\n');

    let (common, own): (Vec<&Arg>, Vec<&Arg>) = listed(command).partition(|flag| shared.contains(&row(flag)));
    let mut groups: Vec<(Option<&str>, String)> = vec![(None, String::new())];
    for argument in own {
        let heading = argument.get_help_heading();
        match groups.iter_mut().find(|(known, _)| *known == heading) {
            Some((_, rows)) => rows.push_str(&row(argument)),
            None => groups.push((heading, row(argument))),
        }
    }
    for (heading, rows) in groups.iter().filter(|(_, rows)| !rows.is_empty()) {
        if let Some(heading) = heading {
            text.push_str(&format!("\n**{}**\n", markdown(heading)));
        }
        text.push_str(&format!("\n{TABLE_HEAD}{rows}"));
    }

    if !common.is_empty() {
        let names: Vec<String> = common.into_iter().map(|flag| format!("`{}`", name(flag))).collect();
        text.push_str(&format!("\n[Shared flags](#shared-flags): {}.\n", names.join(", ")));
    }
    text
}

fn name(argument: &Arg) -> String {
    match (argument.get_long(), argument.get_short()) {
        (Some(long), _) => format!("--{long}"),
        (None, Some(short)) => format!("-{short}"),
        (None, None) => value_name(argument),
    }
}

fn value_name(argument: &Arg) -> String {
    match argument.get_value_names() {
        Some(names) => names.iter().map(ToString::to_string).collect::<Vec<_>>().join(" "),
        None => argument.get_id().as_str().to_uppercase(),
    }
}

fn help(argument: &Arg) -> String {
    argument.get_long_help().or(argument.get_help()).map(ToString::to_string).unwrap_or_default()
}

/// The line of an argument in a table.
fn row(argument: &Arg) -> String {
    let takes_value = argument.get_action().takes_values();
    let mut spellings = vec![name(argument)];
    if takes_value && !argument.is_positional() {
        let is_optional = argument.get_num_args().is_some_and(|count| count.min_values() == 0);
        let value = value_name(argument);
        spellings[0].push_str(&if is_optional { format!(" [{value}]") } else { format!(" {value}") });
    }
    if argument.get_long().is_some() {
        spellings.extend(argument.get_short().map(|short| format!("-{short}")));
    }
    let aliases = argument.get_all_aliases().unwrap_or_default();
    spellings.extend(aliases.into_iter().map(|alias| format!("--{alias}")));
    let spellings = format!("`{}`", spellings.join("`, `")).replace('|', "\\|");

    // A flag without a value for its default can state one at the end of its help.
    let help = help(argument);
    let (meaning, stated) = help.split_once(" [default: ").unwrap_or((help.as_str(), ""));
    let values: Vec<_> = argument.get_default_values().iter().map(|value| value.to_string_lossy()).collect();
    let default = if !values.is_empty() {
        format!("`{}`", values.join(","))
    } else if argument.is_required_set() {
        "required".to_owned()
    } else {
        markdown(stated.trim_end_matches(']'))
    };

    let variable = argument.get_env().map(|name| format!("`{}`", name.to_string_lossy())).unwrap_or_default();
    let choices = if takes_value { choices(argument) } else { String::new() };
    format!("| {spellings} | {default} | {variable} | {}{choices} |\n", sentences(meaning))
}

fn choices(argument: &Arg) -> String {
    let mut choices = Vec::new();
    for value in argument.get_possible_values().iter().filter(|value| !value.is_hide_set()) {
        let help = value.get_help().map(|help| format!(" ({})", markdown(&help.to_string())));
        choices.push(format!("`{}`{}", value.get_name(), help.unwrap_or_default()));
    }
    if choices.is_empty() { String::new() } else { format!(" Values: {}.", choices.join(", ")) }
}

/// The paragraphs of a help text on one line, each with its full stop.
fn sentences(help: &str) -> String {
    let paragraphs = help.split("\n\n").map(|text| format!("{}.", markdown(text.trim_end_matches('.'))));
    paragraphs.collect::<Vec<_>>().join(" ")
}

/// Puts flags and addresses into backticks, and escapes what Markdown would interpret.
fn markdown(help: &str) -> String {
    static LITERAL: LazyLock<Regex> = LazyLock::new(|| {
        Regex::new(r#"--[a-z][a-z0-9-]*|[a-z0-9]+://(\S*[\w/])?|"[^"]*<[^"]*"|\{[^}]*\}|\$\w+|~/\S+"#)
            .expect("a valid pattern")
    });

    let line = help.split_whitespace().collect::<Vec<_>>().join(" ");
    let parts = line.split('`').enumerate().map(|(index, part)| {
        let is_code = index % 2 == 1;
        if is_code { part.to_owned() } else { LITERAL.replace_all(part, "`${0}`").into_owned() }
    });
    parts.collect::<Vec<_>>().join("`").replace('|', "\\|")
}
