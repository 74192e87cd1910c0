//! `photondb schema`: keeps the schema in a folder of files, compares it with a server, and applies it.

mod folder;
mod hashes;

use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::Arc;

use clap::{Args, Subcommand};
use photondb_schema::{Cost, DataLoss, Plan, Progress, Schema, Step, default_databases, with_sql_schemas};

use self::folder::Folder;
use crate::command_error::{self, CommandError};
use crate::output::{OutputArguments, OutputFormat, counted, number, write_all};
use crate::printable::one_line;
use crate::session::{Session, SessionArguments};
use crate::shell::sql::{Request, SqlClient};

/// The database of a statement that uses no table.
const DATABASE_DEFAULT: &str = "test";

pub const EXAMPLES: &str = "\
Examples:
  photondb schema pull --db shop
      Write schema/shop.toml, and a file for each table in schema/shop.
  photondb schema diff -c production:28015
      Show the steps that would give that server the schema of the files.
  photondb schema apply -c production:28015
      Run them. After an interruption, run it again.

Only the databases that have files are compared and changed. To rename a table, a column or an index,
give it `renamed_from = \"OLD\"` in its file.";

/// Arguments of `photondb schema`.
#[derive(Debug, Args)]
pub struct SchemaArguments {
    #[command(subcommand)]
    verb: SchemaVerb,
    #[command(flatten)]
    output: OutputArguments,
    #[command(flatten)]
    session: SessionArguments,
}

#[derive(Debug, Subcommand)]
enum SchemaVerb {
    /// Write the server's schema to a folder, with a file for each table
    Pull {
        #[command(flatten)]
        place: Place,
        /// Only this database, with its schemas of SQL; can be repeated [default: all but the server's own]
        #[arg(long = "db", value_name = "NAME")]
        databases: Vec<String>,
        /// Also replace or remove files with edits that were never applied
        #[arg(long)]
        overwrite: bool,
    },
    /// Show the steps that would bring the server to the files, with what each costs and destroys
    Diff {
        #[command(flatten)]
        place: Place,
        /// Exit with 1 if the server differs from the files
        #[arg(long)]
        check: bool,
    },
    /// Change the server until it has the schema of the files
    Apply {
        #[command(flatten)]
        place: Place,
        /// Also run a plan that destroys data, such as one that drops a table
        #[arg(long)]
        allow_data_loss: bool,
    },
}

#[derive(Debug, Args)]
struct Place {
    /// The folder with the files
    #[arg(default_value = "schema")]
    folder: PathBuf,
}

/// Runs the command.
pub fn run(arguments: &SchemaArguments) -> ExitCode {
    command_error::run(|| match &arguments.verb {
        SchemaVerb::Pull { place, databases, overwrite } => {
            pull(arguments, &place.folder, databases, *overwrite)
        }
        SchemaVerb::Diff { place, check } => {
            let plan = diff(arguments, &place.folder)?;
            if *check && !plan.steps.is_empty() {
                return Err(CommandError::Refused("the server differs from the files".to_owned()));
            }
            Ok(())
        }
        SchemaVerb::Apply { place, allow_data_loss } => {
            let data_loss = if *allow_data_loss { DataLoss::Allowed } else { DataLoss::Refused };
            apply(arguments, &place.folder, data_loss)
        }
    })
}

fn pull(
    arguments: &SchemaArguments,
    path: &Path,
    chosen: &[String],
    overwrite: bool,
) -> Result<(), CommandError> {
    // Files that are not understood may be anything, so they are neither replaced nor removed.
    let folder = Folder::read_or_empty(path)?;
    let earlier = folder.schema().map_err(|error| {
        error.unfinished("nothing was written; correct or remove this file, or choose another folder")
    })?;

    let mut session = arguments.session.open()?;
    let schema = describe(&mut session, chosen, &folder)?;
    let databases = schema.databases();
    if let Some(missing) = chosen.iter().find(|name| !databases.contains(name)) {
        return Err(CommandError::Refused(format!("the server has no database `{missing}`")));
    }

    if let Some(table) = schema.paused_table() {
        return Err(CommandError::Refused(format!(
            "table {table} is paused, so the server lacks its rules; let `schema apply` succeed first"
        )));
    }

    let files = schema.write_over(&earlier, &folder.files);
    let replaced: Vec<String> = databases.iter().flat_map(|name| earlier.paths_of(name)).collect();
    if !overwrite {
        folder.check_unedited(&replaced, &files)?;
    }
    let changes = folder.replace(&replaced, &files)?;
    schema.possible_renames(&earlier).iter().for_each(|sentence| warn(sentence));

    let tables = schema.table_count() as u64;
    let sentence = format!(
        "Pulled {} into {}: {} written, {} removed",
        counted(tables, "table"),
        path.display(),
        counted(changes.written, "file"),
        changes.removed
    );
    let fields = [
        ("tables", number(tables)),
        ("written", number(changes.written)),
        ("removed", number(changes.removed)),
    ];
    arguments.output.report(&sentence, &fields)
}

fn describe(session: &mut Session, chosen: &[String], folder: &Folder) -> Result<Schema, CommandError> {
    let databases =
        if chosen.is_empty() { default_databases(session) } else { with_sql_schemas(session, chosen) };
    let databases = databases.map_err(|error| folder.error(error))?;
    let schema = Schema::describe(session, &databases).map_err(|error| folder.error(error))?;
    if chosen.is_empty() {
        schema.with_accounts(session).map_err(|error| folder.error(error))
    } else {
        Ok(schema)
    }
}

fn diff(arguments: &SchemaArguments, path: &Path) -> Result<Plan, CommandError> {
    let folder = Folder::read(path)?;
    let wanted = folder.schema()?;
    let plan = photondb_schema::plan(&mut arguments.session.open()?, &wanted)
        .map_err(|error| folder.error(error))?;

    if !is_for_people(arguments.output) {
        let columns = ["target", "action", "cost", "destroys", "details", "place"];
        arguments.output.list(&columns, plan.steps.iter().map(Step::describe))?;
        return Ok(plan);
    }

    let mut text = String::new();
    for step in &plan.steps {
        text.push_str(&heading(step));
        text.extend(step.details.iter().map(|line| format!("    {}\n", one_line(line))));
    }
    let steps = counted(plan.steps.len() as u64, "step");
    text.push_str(&match plan.losses().len() {
        _ if plan.steps.is_empty() => "The server has the schema of the files\n".to_owned(),
        0 => format!("{steps}; no data is lost\n"),
        losses => format!("{steps}; data is lost in {losses}, so `apply` needs --allow-data-loss\n"),
    });
    write_all(&text)?;
    Ok(plan)
}

fn apply(arguments: &SchemaArguments, path: &Path, data_loss: DataLoss) -> Result<(), CommandError> {
    let folder = Folder::read(path)?;
    let wanted = folder.schema()?;
    let pool = Arc::new(arguments.session.pool()?);
    let mut session = pool.open()?;

    let mut client = SqlClient::new(pool);
    let mut run_sql = |database: Option<&str>, statement: &str| {
        let request = Request::new(statement, database.unwrap_or(DATABASE_DEFAULT));
        let outcome = client.run(&request, &|| true, |_| Ok(()));

        // The next statement may be for another database.
        client.close();
        outcome.map(drop)
    };
    let mut report = |progress: Progress<'_>| match progress {
        // A reader that has gone away is no reason to stop halfway.
        Progress::Step(step) if is_for_people(arguments.output) => drop(write_all(&heading(step))),
        Progress::Warning(step, warning) => warn(&format!("{}: {warning}", step.target)),
        _ => {}
    };
    let applied = photondb_schema::apply(&mut session, &mut run_sql, &wanted, data_loss, &mut report);
    let steps = applied.map_err(|error| folder.error(error))? as u64;

    // A deployment may have a folder that it cannot write.
    if let Err(error) = folder.note_applied() {
        warn(&error.to_string());
    }

    let sentence = format!("The server has the schema of the files, after {}", counted(steps, "step"));
    arguments.output.report(&sentence, &[("steps", number(steps))])
}

fn warn(text: &str) {
    eprintln!("warning: {}", one_line(text));
}

fn is_for_people(output: OutputArguments) -> bool {
    !output.is_given() || output.format() == OutputFormat::Table
}

fn heading(step: &Step) -> String {
    let mut line = step.to_string();
    if step.cost != Cost::Immediate {
        line.push_str(&format!(" ({})", step.cost));
    }
    if let Some(loss) = &step.loss {
        line.push_str(&format!(": DESTROYS {loss}"));
    }
    format!("{}\n", one_line(&line))
}
