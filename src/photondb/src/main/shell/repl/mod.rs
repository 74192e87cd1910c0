//! `photondb repl`: runs queries interactively.

mod catalog;
mod command;
mod completer;
mod deletion;
mod history;
mod input;
mod interrupt;
mod pages;
mod prompt;
mod script;
mod secrets;
mod statements;

use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::Arc;
use std::time::Instant;

use clap::Args;
use parking_lot::Mutex;
use photondb_client::Term;
use photondb_reql::text::{Definitions, TextQuery};

use crate::access::auth::parse_auth;
use crate::admin::schema::print_info;
use crate::command_error::{self, CommandError};
use crate::confirm::Confirmation;
use crate::output::{OutputArguments, OutputFormat, plain_text, write_all, write_pretty};
use crate::printable::printable;
use crate::session::{Session, SessionArguments};
use crate::shell::acting::Acting;
use crate::shell::plan::write_plan;
use crate::shell::query::{Page, explained, wire_form, write_rows, write_value};
use crate::shell::refusals::check_writes;
use crate::shell::sql::syntax::is_sql;
use crate::shell::sql::{SqlClient, SqlScript};
use crate::suggestion::nearest;
use crate::transfer::table_choice::TableArgument;
use catalog::SchemaNames;
use command::{COMMANDS, Command, Mode, continues_query};
use input::Input;
use interrupt::Interrupt;
use pages::Pages;

pub const EXAMPLES: &str = "\
Examples:
  photondb repl
  photondb repl -c db.example:28015 -d shop
  photondb repl --data-dir photondb_data
  photondb repl < queries.txt
      Run all queries of a file and print their results.

A query continues on the next line while a bracket is open, after a dot, and with Alt-Enter. In a pasted
block or a file, a line that begins with a method continues it, too. `const t = r.table('people')` names
a part of a query. Tab completes terms, databases, tables, fields and indexes. Ctrl-C stops a query or a
changefeed; `exit` or Ctrl-D ends the session. `.help` lists the commands.

SQL is recognised by its first word, and ends with a semicolon. Tab completes its keywords, tables and
columns.

Inputs that may contain a password, and those with syntax errors, are not written to the history file.";

/// The text at the start of a session.
const GREETING: &str = "\
Queries are written as in JavaScript: r.table('people').limit(10)
SQL ends with a semicolon: SELECT * FROM people LIMIT 10;
Tab completes names, .help lists the commands, exit ends the session.";

/// Arguments of `photondb repl`.
#[derive(Debug, Args)]
pub struct ReplArguments {
    /// Default database of tables
    #[arg(short, long, visible_alias = "db", value_name = "NAME", default_value = "test")]
    database: String,

    /// File for the history of inputs; in $XDG_STATE_HOME or ~/.local/state by default
    #[arg(long, value_name = "FILE", env = "PHOTONDB_HISTORY_FILE")]
    history_file: Option<PathBuf>,

    /// Do not ask before a query deletes a whole table; without a terminal, the shell never asks
    #[arg(short, long)]
    yes: bool,

    #[command(flatten)]
    acting: Acting,

    #[command(flatten)]
    output: OutputArguments,

    #[command(flatten)]
    session: SessionArguments,
}

/// Runs the command.
pub fn run(arguments: &ReplArguments) -> ExitCode {
    if let Some(advice) = crate::mistakes::for_database(&arguments.database) {
        eprintln!("hint: {advice}");
    }
    command_error::run(|| {
        let pool = Arc::new(arguments.session.pool()?);
        let names = SchemaNames::new(pool.open()?, SqlClient::new(Arc::clone(&pool)), &arguments.database);
        let mut shell = Shell {
            session: pool.open()?,
            sql: SqlClient::new(pool),
            database: arguments.database.clone(),
            output: arguments.output,
            acting: arguments.acting.clone(),
            definitions: Definitions::default(),
            interrupt: Interrupt::listen(arguments.session.data_dir.is_none())?,
            names: Arc::new(Mutex::new(names)),
            pages: None,
            asks: false,
        };
        let history = arguments.history_file.clone().or_else(history::default_path);
        let mut input = Input::open(history, Arc::clone(&shell.names))?;
        shell.asks = input.is_watched() && !arguments.yes;
        if input.is_watched() {
            eprintln!("{}\n{GREETING}", crate::version::text());
        }
        loop {
            // Reset before reading: Ctrl-C after the input is complete should stop its query.
            shell.interrupt.forget();
            let is_harmless =
                |all: &[String]| secrets::are_harmless(all, &shell.database, &shell.definitions);
            let Some(statements) = input.read(&shell.database, is_harmless)? else { break };
            match shell.execute(&statements) {
                Ok(true) => {}
                Ok(false) => break,
                // Errors end the session, unless a user can correct them.
                Err(error) if input.is_watched() && !error.is_fatal() => {
                    eprintln!("{}", printable(&error.to_string()));
                }
                Err(error) => return Err(error),
            }
        }
        shell.sql.check_idle("it is rolled back")
    })
}

/// The state of an interactive session.
struct Shell {
    session: Session,
    sql: SqlClient,
    database: String,
    output: OutputArguments,
    acting: Acting,
    definitions: Definitions,
    interrupt: Interrupt,
    names: Arc<Mutex<SchemaNames>>,
    /// The rest of the last result.
    pages: Option<Pages>,
    /// Whether the user confirms the deletion of whole tables.
    asks: bool,
}

impl Shell {
    /// Executes the statements of an input, up to an error or Ctrl-C. Returns false if the session
    /// should end.
    fn execute(&mut self, statements: &[String]) -> Result<bool, CommandError> {
        for statement in statements {
            match Command::parse(statement) {
                Command::Quit => return Ok(false),
                Command::Help => write_all(&help())?,
                Command::Use(name) => self.use_database(name)?,
                Command::Databases => self.output.names("name", self.session.databases()?)?,
                Command::Tables => {
                    let tables = self.session.names(&Term::db(&self.database).table_list())?;
                    self.output.names("name", tables)?;
                }
                Command::Describe(table) => {
                    let table: TableArgument = table.parse().map_err(CommandError::Usage)?;
                    print_info(&mut self.session, &table.or_in(&self.database), self.output)?;
                }
                Command::Output(format) => {
                    self.output = self.output.with_format(format).map_err(CommandError::Usage)?;
                }
                Command::Next => self.next_page()?,
                Command::As(auth) => self.act_as(auth)?,
                Command::Run(text, mode) if is_sql(text) => self.run_sql(text, mode)?,
                Command::Run(text, mode) => self.queries(text, mode)?,
                Command::Unknown(verb) => return Err(unknown(statement, verb)),
            }
            if self.interrupt.is_interrupted() {
                break;
            }
        }
        Ok(true)
    }

    fn use_database(&mut self, name: &str) -> Result<(), CommandError> {
        let databases = self.session.databases()?;
        if !databases.iter().any(|database| database == name) {
            let near = nearest(name, databases.iter().map(String::as_str));
            let advice = near.map(|name| format!("; did you mean `{name}`?")).unwrap_or_default();
            return Err(CommandError::Refused(format!("there is no database `{name}`{advice}")));
        }
        self.sql.check_idle("the database cannot change")?;
        self.sql.close();
        self.database = name.to_owned();
        self.names.lock().use_database(name);
        Ok(())
    }

    /// Runs the following queries as another user, or without a text as the one who has logged in.
    fn act_as(&mut self, auth: &str) -> Result<(), CommandError> {
        let auth = (!auth.is_empty()).then(|| parse_auth(auth));
        self.acting.auth = auth.transpose().map_err(CommandError::Usage)?;
        match &self.acting.auth {
            Some(auth) => eprintln!("Queries run as {}, until `.as`.", plain_text(auth)),
            None => eprintln!("Queries run with your own permissions."),
        }
        Ok(())
    }

    /// Ends the last query, and asks before the next one carries out a `deletion`.
    fn begin(&mut self, deletion: Option<&str>, mode: Mode) -> Result<(), CommandError> {
        if let Some(pages) = self.pages.take() {
            pages.close(&mut self.session)?;
        }
        match deletion {
            Some(what) if self.asks && mode != Mode::Explain => Confirmation::default().ask(what),
            _ => Ok(()),
        }
    }

    fn next_page(&mut self) -> Result<(), CommandError> {
        let Some((pages, page)) = self.pages.take().zip(Page::of_terminal()) else {
            return Err(CommandError::Refused("no result of ReQL has further rows".to_owned()));
        };
        let rest = pages.show(&mut self.session, page, &|| !self.interrupt.is_interrupted());
        self.session.wait_without_end()?;
        self.pages = rest?;
        if self.pages.is_some() {
            eprintln!("… more; `.next` shows the next page, and `.all QUERY` shows all rows");
        }
        Ok(())
    }

    fn run_sql(&mut self, text: &str, mode: Mode) -> Result<(), CommandError> {
        self.begin(deletion::in_sql(text), mode)?;
        let script = SqlScript {
            text,
            database: &self.database,
            acting: &self.acting,
            prefix: match mode {
                Mode::FirstPage | Mode::All => "",
                Mode::Explain => "EXPLAIN ",
                Mode::Profile => "EXPLAIN ANALYZE ",
            },
            format: self.output.format(),
            page: Page::of_terminal().filter(|_| mode == Mode::FirstPage),
            advice: "`.all QUERY`",
        };
        let started = Instant::now();
        if !script.run(&mut self.sql, &|| !self.interrupt.is_interrupted())? {
            // An error, so that a script does not go on without its transaction.
            let text = "interrupted; an open transaction is rolled back, and the settings of SQL are reset";
            return Err(CommandError::Refused(text.to_owned()));
        }
        eprintln!("{:.3} s", started.elapsed().as_secs_f64());
        Ok(())
    }

    fn queries(&mut self, text: &str, mode: Mode) -> Result<(), CommandError> {
        let queries = TextQuery::parse_all(text, &mut self.definitions);
        for query in queries.map_err(|error| CommandError::Query(error.render(text)))? {
            self.query(&query, text, mode)?;
            if self.interrupt.is_interrupted() {
                break;
            }
        }
        Ok(())
    }

    fn query(&mut self, query: &TextQuery, text: &str, mode: Mode) -> Result<(), CommandError> {
        self.begin(deletion::in_query(&query.ast), mode)?;
        let (option, page) = match mode {
            Mode::FirstPage => (None, Page::of_terminal()),
            Mode::All => (None, None),
            Mode::Explain => (Some("explain"), None),
            Mode::Profile => (Some("profile"), Page::of_terminal()),
        };
        let mut all = vec![("db", Term::db(&self.database))];
        all.extend(option.map(|name| (name, true.into())));
        self.acting.add_options(&mut all);
        let started = Instant::now();
        let outcome = self.show(query, &all, page, mode);
        self.session.wait_without_end()?;
        let continues = outcome.map_err(|error| explained(&mut self.session, error, query, text))?;
        if continues {
            eprintln!("{:.3} s", started.elapsed().as_secs_f64());
        } else {
            eprintln!("interrupted");
        }
        Ok(())
    }

    /// Runs a query and prints its result. Returns false if it was interrupted.
    fn show(
        &mut self,
        query: &TextQuery,
        options: &[(&str, Term)],
        page: Option<Page>,
        mode: Mode,
    ) -> Result<bool, CommandError> {
        let interrupt = &self.interrupt;
        let continues = || !interrupt.is_interrupted();
        let ticket = self.session.send(&wire_form(query, options))?;
        let Some(rows) = self.session.receive_while(ticket, &continues)? else { return Ok(false) };
        eprint!("{}", self.acting.report(&rows));
        let profile = rows.profile().filter(|_| mode == Mode::Profile).cloned();
        let is_table = self.output.format() == OutputFormat::Table;
        let is_paged = is_table && page.is_some() && !rows.is_feed();

        let mut outcome = Ok(());
        if is_table && mode == Mode::Explain {
            write_plan(rows)?;
        } else if !rows.is_sequence() {
            let value = rows.into_value()?;
            outcome = check_writes(&query.ast, &value);
            if is_paged {
                self.pages = Pages::of_value(value)?;
            } else {
                write_value(value, self.output, None)?;
            }
        } else if is_paged {
            self.pages = Some(Pages::of_rows(rows));
        } else {
            write_rows(rows, self.output, None, &continues)?;
        }
        if self.pages.is_some() {
            self.next_page()?;
        }
        if let Some(profile) = profile {
            write_pretty(&profile)?;
        }
        outcome.map(|()| !self.interrupt.is_interrupted())
    }
}

/// The error for a statement that begins with a dot and is not a command.
fn unknown(statement: &str, verb: &str) -> CommandError {
    if continues_query(statement) {
        let message = "this line continues a query, but there is none before it; to type a query on several lines, end them with the dot or with Alt-Enter";
        return CommandError::Usage(message.to_owned());
    }
    let verbs = COMMANDS.iter().filter_map(|(command, _)| command.trim_start_matches('.').split(' ').next());
    let advice = match nearest(verb, verbs) {
        Some(verb) => format!("did you mean .{verb}?"),
        None => ".help lists the commands".to_owned(),
    };
    CommandError::Usage(format!("there is no command .{verb}; {advice}"))
}

fn help() -> String {
    let lines = COMMANDS.iter().map(|(command, does)| format!("  {command:16} {does}\n"));
    format!(
        "Anything else is a query, written as in JavaScript:\n  r.table('people').filter(row => \
         row('age').gt(21)).limit(10)\n  r.table('people').changes()\nor SQL, which ends with a semicolon:\n  \
         SELECT name FROM people WHERE age > 21;\n\n{}",
        lines.collect::<String>()
    )
}
