//! Whether a copy may lack something.

use crate::command_error::CommandError;

const HINT: &str = "a dump is complete or fails; --allow-incomplete accepts one that lacks this, and whose tables may be open to more users";

/// What happens if a part cannot be saved.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Completeness {
    /// The command fails.
    Required,
    /// It says so, and goes on.
    Waived,
}

impl Completeness {
    /// Fails with a sentence about what is left out, or prints it.
    pub fn excuse(self, omission: String) -> Result<(), CommandError> {
        match self {
            Self::Required => Err(CommandError::Refused(omission).unfinished(HINT)),
            Self::Waived => {
                eprintln!("photondb: {omission}");
                Ok(())
            }
        }
    }
}
