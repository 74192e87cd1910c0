//! `--daemon`: the server is a child process, whose output its parent passes on until the child detaches.
//!
//! So a start that fails has its message and its exit code, and a generated password is printed.

use std::fs::File;
use std::io::{self, BufRead, BufReader, Write};
use std::process::{Command, ExitCode, Stdio};
use std::sync::Once;
use std::thread;
use std::time::Duration;

use rustix::stdio::{dup2_stderr, dup2_stdout};

use crate::command_error::CommandError;

/// The variable that marks the child.
const CHILD: &str = "PHOTONDB_DAEMON_CHILD";
/// How the child's last line begins.
const DETACHED: &str = "Continuing in the background";
/// How long a member of a cluster waits for the others before it detaches. The same script may start them next.
const CLUSTER_WAIT: Duration = Duration::from_secs(10);

pub fn is_child() -> bool {
    std::env::var_os(CHILD).is_some()
}

/// Starts the child, and waits until it has detached or ended.
pub fn start(mut command: Command) -> Result<ExitCode, CommandError> {
    let failed = |error: io::Error| {
        CommandError::Refused(format!("cannot start the server in the background: {error}"))
    };
    let mut child =
        command.env(CHILD, "1").stdin(Stdio::null()).stdout(Stdio::piped()).spawn().map_err(failed)?;

    let mut has_detached = false;
    for line in child.stdout.take().into_iter().flat_map(|output| BufReader::new(output).lines()) {
        let line = line.map_err(failed)?;
        has_detached |= line.starts_with(DETACHED);
        // The server also starts if nobody reads this.
        writeln!(io::stdout(), "{line}").ok();
    }
    if has_detached {
        return Ok(ExitCode::SUCCESS);
    }

    let code = child.wait().map_err(failed)?.code().and_then(|code| u8::try_from(code).ok());
    Ok(code.map_or(ExitCode::FAILURE, |code| ExitCode::from(code.max(1))))
}

/// Leaves the terminal and releases the parent, if this process is the child.
pub fn detach() {
    static ONCE: Once = Once::new();
    if is_child() {
        ONCE.call_once(|| {
            if let Err(error) = leave_terminal() {
                tracing::warn!(%error, "the server cannot continue in the background");
            }
        });
    }
}

/// Detaches after a while, even if the server is still waiting for its cluster.
pub fn detach_eventually() -> io::Result<()> {
    if is_child() {
        thread::Builder::new().spawn(|| {
            thread::sleep(CLUSTER_WAIT);
            detach();
        })?;
    }
    Ok(())
}

fn leave_terminal() -> io::Result<()> {
    // A member that has restarted itself already leads a session.
    rustix::process::setsid().ok();

    let nowhere = File::options().write(true).open("/dev/null")?;
    writeln!(io::stdout(), "{DETACHED} as process {}", std::process::id())?;
    dup2_stderr(&nowhere)?;
    Ok(dup2_stdout(&nowhere)?)
}
