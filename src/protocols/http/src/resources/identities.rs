//! Lets identity columns continue beyond the numbers in an imported file.

use photondb_catalog::NEXT_IDENTITIES;
use photondb_datum::Datum;
use photondb_files::{GivenNumbers, Message};
use photondb_reql::{ReqlError, TermType};
use photondb_server::protocol::QueryError;

use super::files::Import;
use super::outcome::{first_error, value_in};
use super::query::QueryBuilder;
use crate::caller::Caller;

impl Import<'_> {
    pub(super) fn given_numbers(&self) -> GivenNumbers {
        let state = self.shared.metadata();
        let table = state.table(&self.path.db, &self.path.table).ok();
        GivenNumbers::new(table.iter().flat_map(|table| table.identities()).map(|(name, _)| name.clone()))
    }

    /// Returns a note if that is refused, as for a user who may only write.
    pub(super) async fn continue_identities(&self, given: &GivenNumbers) -> Option<Message> {
        if given.is_empty() {
            return None;
        }
        let error = self.raise_identities(given).await.err()?;
        let text = "the table may give the imported numbers to new documents, because its identities could not be raised";
        Some(Message::new(format!("{text}: {}", error.error.message.trim_end_matches('.'))))
    }

    async fn raise_identities(&self, given: &GivenNumbers) -> Result<(), QueryError> {
        // Counters take no part in transactions.
        let session =
            Caller { transaction: None, idempotency_key: None, ..self.caller.clone() }.session(self.shared);
        let mut query = QueryBuilder::new();
        let table = query.table(&self.path.db, &self.path.table);
        let root = query.term(TermType::Info, &[table]);
        let info = value_in(&session, query.finish(root)?).await?;
        let Some(next) = info.get(NEXT_IDENTITIES).and_then(|present| given.continuation(&present)) else {
            return Ok(());
        };

        let mut query = QueryBuilder::new();
        let table = query.table(&self.path.db, &self.path.table);
        let arguments =
            [query.term(TermType::Config, &[table]), query.value(Datum::object([(NEXT_IDENTITIES, next)]))];
        let root = query.term(TermType::Update, &arguments);
        match first_error(&value_in(&session, query.finish(root)?).await?) {
            Some(message) => Err(ReqlError::op_failed(message).into()),
            None => Ok(()),
        }
    }
}
