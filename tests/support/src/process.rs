//! Programs other than the server that run in the background of a test.

use std::io;
use std::os::unix::process::CommandExt;
use std::process::{Child, Command, ExitStatus};

use crate::guard;

/// A process that is killed when it is dropped, and when the test is killed.
#[derive(Debug)]
pub struct Process {
    child: Child,
    leads_group: bool,
}

impl Process {
    /// Starts a command.
    pub fn spawn(command: &mut Command) -> io::Result<Self> {
        let child = command.spawn()?;
        guard::add(child.id());
        Ok(Self { child, leads_group: false })
    }

    /// Starts a command whose own children are also killed when it is dropped.
    pub fn spawn_group(command: &mut Command) -> io::Result<Self> {
        let mut process = Self::spawn(command.process_group(0))?;
        process.leads_group = true;
        Ok(process)
    }

    /// Sends a signal (a name such as `TERM`).
    pub fn signal(&self, signal: &str) -> io::Result<()> {
        Command::new("kill").arg(format!("-{signal}")).arg(self.child.id().to_string()).status().map(drop)
    }

    /// How it has ended. `None` while it runs.
    pub fn status(&mut self) -> Option<ExitStatus> {
        self.child.try_wait().ok().flatten()
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        if self.leads_group && self.status().is_none() {
            Command::new("kill").args(["-KILL", "--", &format!("-{}", self.child.id())]).status().ok();
        }
        self.child.kill().and_then(|()| self.child.wait()).ok();
        guard::remove(self.child.id());
    }
}
