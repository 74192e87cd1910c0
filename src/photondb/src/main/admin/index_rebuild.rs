//! `photondb index-rebuild`: builds indexes again from their definitions.

use std::process::ExitCode;

use clap::Args;
use photondb_client::Term;
use photondb_datum::Datum;
use photondb_reql::TermType;
use photondb_restore::DRAFT_PREFIX;

use crate::admin::index::wait;
use crate::command_error::{self, CommandError};
use crate::output::counted;
use crate::session::Session;
use crate::transfer::table_choice::{DatabaseOption, TableChoice, TableName, is_chosen, unmatched};
use crate::transfer::tool_arguments::ToolArguments;

pub const EXAMPLES: &str = "\
Examples:
  photondb index-rebuild
      Rebuild indexes that were built by an older version and are outdated.
  photondb index-rebuild -r shop.orders --force -n 2
      Rebuild all indexes of a table, two at a time.

The old index is used for queries until the new one is complete and replaces it.";

const SYSTEM_DATABASE: &str = "rethinkdb";

/// Arguments of `photondb index-rebuild`.
#[derive(Debug, Args)]
pub struct IndexRebuildArguments {
    /// Rebuild only indexes of this database or table; may be repeated
    #[arg(short, long, value_name = "DB|DB.TABLE")]
    rebuild: Vec<TableChoice>,

    #[command(flatten)]
    db: DatabaseOption,

    /// Number of indexes that are rebuilt at the same time
    #[arg(short = 'n', value_name = "NUM", default_value_t = 1, value_parser = clap::value_parser!(u16).range(1..))]
    concurrent: u16,

    /// Also rebuild indexes that are not outdated
    #[arg(long)]
    force: bool,

    #[command(flatten)]
    tool: ToolArguments,
}

struct Outdated {
    table: TableName,
    index: String,
    function: Datum,
}

/// Runs the command.
pub fn run(arguments: &IndexRebuildArguments) -> ExitCode {
    command_error::run(|| {
        let mut session = arguments.tool.session.open()?;
        let indexes = find(&mut session, &arguments.db.choices(&arguments.rebuild)?, arguments.force)?;
        for together in indexes.chunks(usize::from(arguments.concurrent)) {
            for index in together {
                let create = index.table.term().index_create_with(draft(index), index.function.clone());
                session.run(&create)?;
            }
            for index in together {
                wait(&mut session, &index.table, &[draft(index)])?;
                let names = [index.table.term(), draft(index).into(), index.index.as_str().into()];
                session.run(&Term::call(TermType::IndexRename, &names, &[("overwrite", true.into())]))?;
            }
        }
        if arguments.tool.quiet {
            return Ok(());
        }
        let count = indexes.len() as u64;
        let sentence = format!("Rebuilt {}", counted(count, "index"));
        arguments.tool.output.report(&sentence, &[("rebuilt", Datum::Number(count as f64))])
    })
}

fn draft(index: &Outdated) -> String {
    format!("{DRAFT_PREFIX}{}", index.index)
}

fn find(session: &mut Session, choices: &[TableChoice], force: bool) -> Result<Vec<Outdated>, CommandError> {
    let mut tables = Vec::new();
    for database in session.databases()?.into_iter().filter(|database| database != SYSTEM_DATABASE) {
        for table in session.names(&Term::db(&database).table_list())? {
            tables.push(TableName { database: database.clone(), table });
        }
    }
    let names: Vec<(&str, &str)> = tables.iter().map(|name| (&*name.database, &*name.table)).collect();
    if let Some(choice) = unmatched(choices, &names) {
        return Err(CommandError::Refused(format!(
            "the server has no table that matches `--rebuild {choice}`"
        )));
    }
    let mut found = Vec::new();
    for table in tables.into_iter().filter(|name| is_chosen(choices, &name.database, &name.table)) {
        let statuses = session.run(&table.term().index_status())?;
        for status in statuses.as_array().into_iter().flatten() {
            let name = status.get("index").and_then(|name| name.as_str().map(str::to_owned));
            let (Some(index), Some(function)) = (name, status.get("function")) else { continue };
            if index.starts_with(DRAFT_PREFIX) {
                // Drop the index that an interrupted run has left.
                session.run(&table.term().index_drop(index.as_str()))?;
            } else if force || status.get("outdated") == Some(Datum::Bool(true)) {
                found.push(Outdated { table: table.clone(), index, function });
            }
        }
    }
    Ok(found)
}
