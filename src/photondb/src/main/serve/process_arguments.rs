//! What an init script asks of a server's process: its user, its pid file and its log file.

use std::fs::{self, File, TryLockError};
use std::io::Write;
use std::os::unix::fs::{DirBuilderExt, chown};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};

use clap::Args;
use clap::builder::FalseyValueParser;
use rustix::process::{getegid, geteuid};

use crate::command_error::{self, CommandError};
use crate::serve::{daemon, log_file};

/// The log of a daemon without `--log-file`, as in RethinkDB.
const DAEMON_LOG: &str = "log_file";
/// A longer file has more than the id of a process.
const PID_BYTES_MAX: u64 = 32;

/// Arguments of `serve` and `proxy`.
#[derive(Debug, Args)]
#[command(next_help_heading = "The process")]
pub struct ProcessArguments {
    /// Continue in the background once the server is ready
    #[arg(long, env = "PHOTONDB_DAEMON", value_parser = FalseyValueParser::new())]
    daemon: bool,

    /// Keep the id of the process in this file while it runs
    #[arg(long, value_name = "FILE", env = "PHOTONDB_PID_FILE")]
    pid_file: Option<PathBuf>,

    /// Also append messages to this file; with --daemon, `log_file` in the data directory by default
    #[arg(long, value_name = "FILE", env = "PHOTONDB_LOG_FILE")]
    log_file: Option<PathBuf>,

    #[command(flatten)]
    account: AccountArguments,
}

/// The account of the system as which a process runs.
#[derive(Debug, Args)]
pub struct AccountArguments {
    /// Run as this user of the system, when started by root
    #[arg(long, value_name = "USER", env = "PHOTONDB_RUNUSER")]
    runuser: Option<String>,

    /// Run with this group; that of --runuser by default
    #[arg(long, value_name = "GROUP", env = "PHOTONDB_RUNGROUP")]
    rungroup: Option<String>,
}

impl ProcessArguments {
    /// Runs a server in this process or in a new one. `directory` is its data directory, if it has one.
    pub fn run(&self, directory: Option<&Path>, serve: impl FnOnce() -> ExitCode) -> ExitCode {
        self.try_run(directory, serve).unwrap_or_else(|error| command_error::print(&error))
    }

    fn try_run(
        &self,
        directory: Option<&Path>,
        serve: impl FnOnce() -> ExitCode,
    ) -> Result<ExitCode, CommandError> {
        self.account.switch(directory)?;
        if self.daemon && !daemon::is_child() {
            return daemon::start(this_command()?);
        }

        let default_log = self.daemon.then(|| directory.unwrap_or(Path::new("")).join(DAEMON_LOG));
        let log = self.log_file.clone().or(default_log);
        for path in log.iter().chain(&self.pid_file) {
            if let Some(directory) = directory
                && path.starts_with(directory)
            {
                create_directory(directory)?;
            }
        }

        let _pid_file = self.pid_file.as_deref().map(PidFile::create).transpose()?;
        if let Some(path) = log {
            log_file::open(&path).map_err(CommandError::file("open", &path))?;
        }
        Ok(serve())
    }
}

impl AccountArguments {
    /// Starts the program again under the chosen account, unless it has that already.
    pub fn switch(&self, directory: Option<&Path>) -> Result<(), CommandError> {
        let current = (geteuid().as_raw(), getegid().as_raw());
        let (mut user, mut group) = current;
        if let Some(name) = &self.runuser {
            let unknown = || CommandError::Usage(format!("--runuser: the system has no user `{name}`"));
            user = look_up("id", &["-u", "--", name], 0).ok_or_else(unknown)?;
            group = look_up("id", &["-g", "--", name], 0).ok_or_else(unknown)?;
        }
        if let Some(name) = &self.rungroup {
            let unknown = || {
                CommandError::Usage(format!("--rungroup: the group `{name}` was not found; try its number"))
            };
            group =
                name.parse().ok().or_else(|| look_up("getent", &["group", name], 2)).ok_or_else(unknown)?;
        }
        if (user, group) == current {
            return Ok(());
        }
        if !geteuid().is_root() {
            return Err(CommandError::Refused(
                "only root can switch to another --runuser or --rungroup".to_owned(),
            ));
        }

        // The account may not be allowed to create its directory.
        if let Some(directory) = directory
            && !directory.exists()
        {
            create_directory(directory)?;
            chown(directory, Some(user), Some(group)).map_err(CommandError::file("hand over", directory))?;
        }
        let error = this_command()?.uid(user).gid(group).exec();
        Err(CommandError::Refused(format!("cannot start the program as --runuser and --rungroup: {error}")))
    }
}

/// A number among the fields that a program prints. Unlike the files in `/etc`, it also knows directory services.
fn look_up(program: &str, arguments: &[&str], field: usize) -> Option<u32> {
    let output = Command::new(program).args(arguments).output().ok()?;
    String::from_utf8_lossy(&output.stdout).trim().split(':').nth(field)?.parse().ok()
}

/// Creates a data directory that only its owner can read.
fn create_directory(directory: &Path) -> Result<(), CommandError> {
    let parents = directory.parent().map_or(Ok(()), fs::create_dir_all);
    parents
        .and_then(|()| fs::DirBuilder::new().recursive(true).mode(0o700).create(directory))
        .map_err(CommandError::file("create", directory))
}

/// This program with its arguments.
fn this_command() -> Result<Command, CommandError> {
    let mut words = std::env::args_os();
    let name = words.next().unwrap_or_default();
    let mut command =
        Command::new(std::env::current_exe().map_err(CommandError::file("find", Path::new(&name)))?);
    command.arg0(name).args(words);
    Ok(command)
}

/// A file that is removed when the server ends. Its lock tells a running server from one that was killed.
struct PidFile<'a> {
    path: &'a Path,
    _locked: File,
}

impl<'a> PidFile<'a> {
    fn create(path: &'a Path) -> Result<Self, CommandError> {
        let failed = || CommandError::file("write", path);
        let is_pid = |content: Vec<u8>| content.trim_ascii().iter().all(u8::is_ascii_digit);
        let has_other_content = |file: fs::Metadata| {
            !file.is_file() || file.len() > PID_BYTES_MAX || !fs::read(path).is_ok_and(is_pid)
        };
        if path.metadata().is_ok_and(has_other_content) {
            return Err(CommandError::Refused(format!("{} exists, and is not a pid file", path.display())));
        }

        let mut file = File::options().create(true).append(true).open(path).map_err(failed())?;
        file.try_lock().map_err(|error| match error {
            TryLockError::WouldBlock => {
                CommandError::Refused(format!("{} belongs to a running server", path.display()))
            }
            TryLockError::Error(error) => failed()(error),
        })?;
        file.set_len(0).and_then(|()| writeln!(file, "{}", std::process::id())).map_err(failed())?;
        Ok(Self { path, _locked: file })
    }
}

impl Drop for PidFile<'_> {
    fn drop(&mut self) {
        if let Err(error) = fs::remove_file(self.path) {
            tracing::warn!(%error, "the pid file could not be removed");
        }
    }
}
