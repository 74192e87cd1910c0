//! Lets identity columns continue beyond the numbers in an imported file.

use photondb_catalog::NEXT_IDENTITIES;
use photondb_datum::Datum;
use photondb_files::GivenNumbers;
use photondb_restore::{Target, configuration};

use crate::command_error::CommandError;
use crate::session::Session;

/// Observes the identity columns in the `info` of a table.
pub fn observed(info: &Datum) -> GivenNumbers {
    match info.get(NEXT_IDENTITIES) {
        Some(Datum::Object(present)) => GivenNumbers::new(present.iter().map(|(column, _)| column)),
        _ => GivenNumbers::default(),
    }
}

/// Raises the identities that would reach a given number.
pub fn continue_beyond(
    session: &mut Session,
    target: &Target,
    given: &GivenNumbers,
) -> Result<(), CommandError> {
    if given.is_empty() {
        return Ok(());
    }

    let present = session.run(&target.term().info())?.get(NEXT_IDENTITIES);
    if let Some(next) = present.and_then(|present| given.continuation(&present)) {
        session.write(&configuration(&target.term(), &Datum::object([(NEXT_IDENTITIES, next)])))?;
    }
    Ok(())
}
