//! Keeps the rows of a rollup or view from the users who may not read its sources.
//!
//! The server only does that while the table is derived from them. A restored one gets its rows before its rule, and a
//! copy gets no rule at all. So these users are denied at first, and that is lifted where the sources close the table again.

use photondb_catalog::CLOSED_TO;
use photondb_datum::Datum;
use photondb_reql::TermType;

use crate::denials::{DENIALS, grant};
use crate::restorer::{Destination, Restorer};
use crate::server::{Cause, items, method, text};
use crate::target::{TableName, Target};

impl<D: Destination> Restorer<'_, D> {
    /// The denials for the users to whom the saved table was closed by its sources, or its original is now.
    pub(crate) fn source_denials(&mut self, target: &Target) -> Result<Vec<Datum>, D::Error> {
        let mut users = items(target.saved(CLOSED_TO));
        if let Some(original) = target.original().filter(|original| *original != target.name) {
            users.extend(self.closed_to(&original)?);
        }

        let permissions = Datum::object([("read", Datum::Bool(false))]);
        let denial = |user| {
            Datum::object([("permissions", permissions.clone()), ("scope", "table".into()), ("user", user)])
        };
        Ok(users.into_iter().map(denial).collect())
    }

    /// Lifts those of them that the sources of the restored table have made needless.
    pub(crate) fn lift_source_denials(&mut self, target: &Target) -> Result<(), D::Error> {
        let saved = items(target.saved(CLOSED_TO));
        if saved.is_empty() {
            return Ok(());
        }

        let mut explicit = items(target.saved(DENIALS));
        explicit.extend(target.original().iter().flat_map(|original| self.denials.of(original)));
        let unset = Datum::object([("read", Datum::Null)]);
        for user in
            self.closed_to(&target.name)?.iter().filter(|user| saved.contains(user)).filter_map(Datum::as_str)
        {
            if explicit.iter().all(|denial| text(denial, "user").as_deref() != Some(user)) {
                grant(self.destination, target.term(), user, &unset)?;
            }
        }
        Ok(())
    }

    fn closed_to(&mut self, table: &TableName) -> Result<Vec<Datum>, D::Error> {
        match self.destination.run(&method(TermType::Info, &table.term())) {
            Ok(info) => Ok(items(info.get(CLOSED_TO))),
            Err(error) if D::cause(&error) == Cause::Fatal => Err(error),
            // The original may be missing or damaged. No denial is lifted for a lack of knowledge.
            Err(_) => Ok(Vec::new()),
        }
    }
}
