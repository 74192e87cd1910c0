//! The `photondb` binary.

mod access;
mod admin;
mod allocator;
mod changes;
mod command_error;
mod command_line;
mod config;
mod confirm;
mod data_directory;
mod file_size_limit;
mod files;
mod mcp;
mod mistakes;
mod operator;
mod output;
mod password;
mod plugin;
mod printable;
mod progress;
#[cfg(test)]
mod reference;
mod schema_files;
mod secret;
mod serve;
mod session;
mod shell;
mod suggestion;
mod transfer;
mod tree;
mod types;
mod version;

use std::ffi::OsString;
use std::process::ExitCode;

use crate::access::{account, key, provider, rules};
use crate::admin::backup;
use crate::admin::check;
use crate::admin::cluster;
use crate::admin::create;
use crate::admin::encryption;
use crate::admin::index;
use crate::admin::index_rebuild;
use crate::admin::jobs;
use crate::admin::schema;
use crate::admin::stats;
use crate::admin::status;
use crate::admin::top;
use crate::admin::user;
use crate::serve::proxy;
use crate::shell::query;
use crate::shell::repl;
use crate::shell::shell_files;
use crate::transfer::dump;
use crate::transfer::export;
use crate::transfer::import;
use crate::transfer::migrate;
use crate::transfer::restore;
use clap::{CommandFactory, FromArgMatches};

use command_line::{Command, CommandLine};

/// Values are often freed by another thread than the one that created them. Allocators with pages
/// for each thread then need several times the memory in use. The settings are in `allocator.rs`.
#[global_allocator]
static ALLOCATOR: tikv_jemallocator::Jemalloc = tikv_jemallocator::Jemalloc;

fn main() -> ExitCode {
    if let Err(error) = file_size_limit::make_error() {
        eprintln!("photondb: cannot handle signals: {error}");
    }
    #[cfg(feature = "sql")]
    photondb_files::enable_parquet(photondb_parquet::open);
    let words: Vec<OsString> = std::env::args_os().collect();
    if words.get(1).is_some_and(|word| word == backup::trial_process::ARGUMENT) {
        return backup::trial_process::run();
    }
    photondb_server::ProcessFacts::publish_arguments(words.iter().map(|word| word.to_string_lossy().into()));
    let mut command = match config::prepare(CommandLine::command(), &words) {
        Ok(command) => command_line::with_short_help(command),
        Err(error) => return command_error::print(&error),
    };
    let matches = match command.try_get_matches_from_mut(&words) {
        Ok(matches) => matches,
        Err(error) => mistakes::with_advice(error, &command, &words).exit(),
    };
    if let Err(error) = encryption::read_keys(&matches) {
        return command_error::print(&error);
    }
    match CommandLine::from_arg_matches(&matches) {
        Ok(command_line) => run(command_line, &words),
        Err(error) => error.exit(),
    }
}

/// Runs the command of the command line.
fn run(command_line: CommandLine, words: &[OsString]) -> ExitCode {
    match command_line.command {
        None => serve::run(command_line.serve),
        Some(Command::Serve(arguments)) => serve::run(*arguments),
        Some(Command::Proxy(arguments)) => proxy::run(&arguments),
        Some(Command::Check { directory, accept_loss, keys }) => {
            check::run(&directory, keys.get(), accept_loss)
        }
        Some(Command::Create(arguments)) => create::run(&arguments),
        Some(Command::Query(arguments)) => query::run(&arguments),
        Some(Command::Repl(arguments)) => repl::run(&arguments),
        Some(Command::Db(arguments)) => schema::run_database(&arguments),
        Some(Command::Table(arguments)) => schema::run_table(&arguments),
        Some(Command::Index(arguments)) => index::run(&arguments),
        Some(Command::IndexRebuild(arguments)) => index_rebuild::run(&arguments),
        Some(Command::Files(arguments)) => files::run(&arguments),
        Some(Command::Plugin(arguments)) => plugin::run(&arguments),
        Some(Command::User(arguments)) => user::run(&arguments),
        Some(Command::Key(arguments)) => key::run(&arguments),
        Some(Command::Account(arguments)) => account::run(&arguments),
        Some(Command::Provider(arguments)) => provider::run(&arguments),
        Some(Command::Rules(arguments)) => rules::run(&arguments),
        Some(Command::Types(arguments)) => types::run(&arguments),
        Some(Command::Schema(arguments)) => schema_files::run(&arguments),
        Some(Command::Mcp(arguments)) => mcp::run(&arguments),
        Some(Command::Status(arguments)) => status::run(&arguments),
        Some(Command::Stats(arguments)) => stats::run(&arguments),
        Some(Command::Changes(arguments)) => changes::run(&arguments),
        Some(Command::Jobs(arguments)) => jobs::run(&arguments),
        Some(Command::Groups(arguments)) => admin::groups::run(&arguments),
        Some(Command::Top(arguments)) => top::run(&arguments),
        Some(Command::Cluster(arguments)) => cluster::run(&arguments),
        Some(Command::Operator(arguments)) => operator::run(&arguments),
        Some(Command::Admin(arguments)) => admin::run(&arguments),
        Some(Command::Backup(arguments)) => backup::run(&arguments),
        Some(Command::Encryption(arguments)) => encryption::run(&arguments),
        Some(Command::Dump(arguments)) => dump::run(&arguments),
        Some(Command::Restore(arguments)) => restore::run(&arguments),
        Some(Command::Export(arguments)) => export::run(&arguments),
        Some(Command::Import(arguments)) => import::run(&arguments),
        Some(Command::Migrate(arguments)) => migrate::run(&arguments),
        Some(Command::Tree(arguments)) => tree::run(&arguments),
        Some(Command::Config(arguments)) => config::run(&arguments, CommandLine::command(), words),
        Some(Command::Completions(arguments)) => {
            shell_files::print_completions(&arguments, CommandLine::command())
        }
        Some(Command::Man(arguments)) => shell_files::write_manual(&arguments, CommandLine::command()),
        Some(Command::Version) => {
            println!("{}", version::text());
            ExitCode::SUCCESS
        }
    }
}
