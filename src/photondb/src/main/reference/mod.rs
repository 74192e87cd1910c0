//! Generates the pages in `docs/reference` about flags, system tables and errors, and checks that they are complete and
//! up to date. `PHOTONDB_BLESS=1 cargo test -p photondb --bin photondb reference` writes them.
//!
//! The names come from the code. The explanations come from the help of the flags, and from the templates in
//! `tests/reference` of this crate, which are read at run time. `template.rs` describes their form.

mod commands;
mod names;
mod template;

use std::fs;
use std::path::{Path, PathBuf};

use clap::{Arg, Command, CommandFactory};

use crate::command_line::CommandLine;

fn repository() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..")
}

fn check_page(name: &str) {
    let source = format!("src/photondb/tests/reference/{name}.txt");
    let text = fs::read_to_string(repository().join(&source)).expect("the template can be read");
    let page = template::render(&text, &CommandLine::command())
        .unwrap_or_else(|problems| panic!("{source}:\n{}", problems.join("\n")));
    let page = format!("{page}\n<!-- Generated from the code and {source}. Do not edit. -->\n");

    let target = format!("docs/reference/{name}.md");
    let path = repository().join(&target);
    if std::env::var_os("PHOTONDB_BLESS").is_some() {
        fs::write(&path, &page).expect("the page can be written");
    }
    let committed = fs::read_to_string(&path).unwrap_or_default();
    assert!(committed == page, "{target} is outdated; run this test with PHOTONDB_BLESS=1");
}

#[test]
fn every_flag_is_explained() {
    check_page("flags");
}

#[test]
fn every_system_table_and_field_is_explained() {
    check_page("system-tables");
}

#[test]
fn every_error_code_is_explained() {
    check_page("errors");
}

fn problems_of(template: &str) -> Vec<String> {
    let command = Command::new("program").about("A program").arg(Arg::new("size").long("size"));
    template::render(template, &command).err().unwrap_or_default()
}

#[test]
fn missing_and_invented_explanations_are_found() {
    let exit_codes = |rows: &str| {
        let scan = r"@scan src/photondb/src/main/command_error.rs EXIT_(?<key>FAILED|USAGE):";
        problems_of(&format!("@list exits\n{scan}\n@table code | meaning\n{rows}"))
    };
    assert_eq!(exit_codes("FAILED | a\nUSAGE | b"), Vec::<String>::new());
    assert_eq!(exit_codes("FAILED | a"), ["exits: `USAGE` has no explanation"]);
    assert_eq!(exit_codes("FAILED | a\nUSAGE"), ["exits: the row `USAGE` needs 2 cells with text"]);
    assert_eq!(exit_codes("FAILED | a\nUSAGE, LATE | b"), ["exits: `LATE` does not exist"]);

    assert_eq!(problems_of("@commands"), ["program: `--size` has no help"]);
    assert_eq!(problems_of("Set `--size` or `--colour`."), ["the flag `--colour` does not exist"]);
}

#[test]
fn the_fields_of_real_rows_need_explanations() {
    let problems = problems_of("@list db_config\n@rows\n@table field | meaning\nid | a");
    assert_eq!(problems, ["db_config: `name` has no explanation"]);

    // A field that is explained at another level does not count.
    let problems = problems_of("@list stats\n@rows\n@table field | meaning\nid.query_engine | a");
    assert!(problems.contains(&"stats: `query_engine` has no explanation".to_owned()), "{problems:?}");
}
