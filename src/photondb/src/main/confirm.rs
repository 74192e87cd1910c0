//! Asks for confirmation before data is deleted.

use std::io::{self, BufRead, IsTerminal, Write};

use clap::Args;

use crate::command_error::CommandError;

/// The flag that skips the question.
#[derive(Clone, Copy, Debug, Default, Args)]
pub struct Confirmation {
    /// Do not ask for confirmation; required without a terminal
    #[arg(short, long)]
    yes: bool,
}

impl Confirmation {
    /// Asks whether to continue, and returns an error if the answer is not yes. `what` is the
    /// operation, such as `drop table x`.
    pub fn ask(self, what: &str) -> Result<(), CommandError> {
        if self.yes {
            return Ok(());
        }
        if !io::stdin().is_terminal() {
            let text = format!("would {what}; confirm with --yes");
            return Err(CommandError::Usage(text));
        }
        eprint!("Really {what}? [y/N] ");
        io::stderr().flush().map_err(CommandError::Terminal)?;
        let mut answer = String::new();
        io::stdin().lock().read_line(&mut answer).map_err(CommandError::Input)?;
        match answer.trim().to_lowercase().as_str() {
            "y" | "yes" => Ok(()),
            _ => Err(CommandError::Refused("nothing was changed".to_owned())),
        }
    }
}
