//! Copies the documents of tables.

use photondb_client::Term;
use photondb_datum::Datum;
use photondb_datum::pseudo::keeping_microseconds;
use photondb_reql::TermType;
use photondb_restore::{Load, Target};

use super::{MigrateArguments, Missing};
use crate::command_error::CommandError;
use crate::output::counted;
use crate::progress::Progress;
use crate::session::Session;
use crate::transfer::destination::Incomplete;
use crate::transfer::loader::{BATCH_ROWS_MAX, Conflict, LoadOptions, Loader};

/// A running migration.
pub(super) struct Copy<'a> {
    pub(super) source: &'a mut Session,
    pub(super) arguments: &'a MigrateArguments,
    pub(super) progress: &'a Progress,
    pub(super) missing: &'a mut Missing,
}

impl Copy<'_> {
    /// Copies some tables. Returns an error only if a connection was lost.
    pub(super) fn tables(
        &mut self,
        session: &mut Session,
        tables: &[Load<'_>],
    ) -> Result<Incomplete, CommandError> {
        let mut incomplete = Incomplete::new();
        for Load { target, .. } in tables {
            self.progress.set_message(target.name.to_string());
            match keeping_microseconds(|| self.documents(session, target)) {
                Err(error) if error.is_fatal() => return Err(error),
                Err(error) => incomplete.push((target.name.clone(), error.to_string())),
                Ok(()) => {}
            }
        }
        Ok(incomplete)
    }

    fn documents(&mut self, session: &mut Session, target: &Target) -> Result<(), CommandError> {
        let rewrites = self.arguments.force || self.arguments.resume;
        let options = LoadOptions {
            conflict: if rewrites { Conflict::Replace } else { Conflict::Error },
            hard_durability: false,
            ignore_write_hook: true,
            keeps_microseconds: true,
            inserts_unanswered_max: usize::from(self.arguments.clients),
        };
        let from = match self.arguments.resume && target.existed {
            true => resume_key(session, target, options.inserts_unanswered_max)?,
            false => None,
        };
        let documents = match from {
            Some(key) => target.term().between(key, Term::maxval()),
            None => target.term(),
        };
        let order = [("index", target.primary_key.as_str().into())];
        let documents = Term::call(TermType::OrderBy, &[documents], &order);
        let name = format!("{}: document", target.name);
        let mut loader = Loader::new(session, target.term(), name, options).counting_refused();
        let mut row = 0;
        for document in self.source.rows(&documents.start())? {
            row += 1;
            loader.push(document?, row)?;
            self.progress.advance(1, 1);
        }
        let refused = loader.finish_counted()?;
        if refused.documents > 0 {
            let documents = counted(refused.documents, "document");
            self.missing.note(format_args!("{documents} of table {}", target.name), refused.reason);
        }
        Ok(())
    }
}

/// Returns the key from which to continue an interrupted copy. Documents were inserted in the order
/// of their keys, with a limited number of pending inserts. So documents further back than these
/// inserts can contain have been copied.
fn resume_key(
    session: &mut Session,
    target: &Target,
    inserts_unanswered_max: usize,
) -> Result<Option<Datum>, CommandError> {
    let under_way = (inserts_unanswered_max * BATCH_ROWS_MAX) as f64;
    let backwards = Term::call(TermType::Desc, &[target.primary_key.as_str().into()], &[]);
    let last = Term::call(TermType::OrderBy, &[target.term()], &[("index", backwards)]);
    let found = session.run(&last.skip(under_way).limit(1).coerce_to("array"))?;
    let document = found.as_array().and_then(|found| found.get(0));
    Ok(document.and_then(|document| document.get(&target.primary_key)))
}
