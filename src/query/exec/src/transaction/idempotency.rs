//! Idempotency keys: a write that is sent again with its key gets the first answer, and has no second effect.
//!
//! The write runs as a transaction, whose commit stores the answer in a receipt. A repetition runs like a first attempt. It
//! fails at its commit at the latest, and only then looks for the receipt. So a first attempt needs no step of its own.

use std::time::Duration;

use photondb_catalog::Principal;
use photondb_datum::{Datum, Text};
use photondb_reql::{
    IDEMPOTENCY_KEY, Reason, ReqlError, StartQuery, TransactionMode, encode_canonical, may_write,
};
use photondb_table::{Acknowledgement, Durability, ReceiptKey, TableError, Transaction};
use twox_hash::XxHash3_128;

use super::attempt::{self, Results};
use super::without_writes;
use crate::environment::QueryServices;
use crate::error::query_error;
use crate::request::{Answer, Failure};

/// Maximum length of a key in bytes.
const KEY_BYTES_MAX: usize = 255;
/// Larger answers are not kept, so a repetition only learns that the write is stored. In bytes.
pub const KEPT_ANSWER_BYTES_MAX: usize = 16 << 10;
/// How long a key is remembered.
const KEEP: Duration = Duration::from_secs(24 * 3600);
/// How long it is remembered if its user has [`LASTING_KEYS_MAX`] already. That bounds the space by the user's rate.
const SHORT_KEEP: Duration = Duration::from_secs(600);
const LASTING_KEYS_MAX: u64 = 10_000;
/// Follows the id of a receipt, which is thus longer than that of a replica's mutation.
const KIND_OF_RECEIPT: u8 = b'k';

/// The key of a write, with a digest of its request.
#[derive(Clone)]
pub struct IdempotencyKey {
    /// What the client has sent.
    pub text: Text,
    /// Tells a repetition from another request with the same key.
    pub digest: u128,
}

impl IdempotencyKey {
    /// The key of the request that consists of these parts. Fails unless the text is valid.
    pub fn new<'a>(text: &str, request: impl IntoIterator<Item = &'a [u8]>) -> Result<Self, ReqlError> {
        if text.is_empty() || text.len() > KEY_BYTES_MAX {
            return Err(invalid());
        }
        Ok(Self { text: text.into(), digest: digest_of(request) })
    }

    /// Removes the key from the options of a query. Only a query that may write has a use for it.
    pub(crate) fn take_from(query: &mut StartQuery) -> Result<Option<Self>, ReqlError> {
        let Some(option) = query.optarg(IDEMPOTENCY_KEY) else { return Ok(None) };
        let Some(Datum::String(text)) = query.ast.constant(option).cloned() else { return Err(invalid()) };
        let mode = query.transaction_mode();
        query.optargs.retain(|(name, _)| name.as_str() != IDEMPOTENCY_KEY);
        if !may_write(query) {
            return Ok(None);
        }
        if mode != Some(TransactionMode::Whole) {
            let message = "A query with an idempotency key is a transaction of its own, and cannot be a part of another one.";
            return Err(ReqlError::logic(message).because(Reason::NotTransactional));
        }

        // Of the options, only the database says what is written.
        let terms = [query.ast.root()].into_iter().chain(query.optarg("db"));
        let parts: Vec<_> = terms.map(|term| encode_canonical(&query.ast, term)).collect();
        Self::new(&text, parts.iter().map(Vec::as_slice)).map(Some)
    }

    /// Makes the commit of a transaction store the answer, or fail if the key has one. `None` stands for a large answer.
    pub(super) fn remember(
        &self,
        services: &QueryServices,
        principal: &Principal,
        transaction: &Transaction,
        answer: Option<Datum>,
    ) -> Result<(), ReqlError> {
        let receipt = self.receipt(principal);
        let count = receipt.count_of_user(transaction.base().as_ref());
        let count = count.map_err(|error| query_error(TableError::from(error)))?;
        let keep = if count < LASTING_KEYS_MAX { KEEP } else { SHORT_KEEP };
        let until_ms = ((services.clock.now_seconds() + keep.as_secs_f64()) * 1000.0) as u64;

        let digest = ("digest", Datum::Binary(self.digest.to_be_bytes().to_vec().into()));
        let record = Datum::object([digest].into_iter().chain(answer.map(|answer| ("answer", answer))));
        transaction.attach(receipt, &record, until_ms, Durability::Soft);
        Ok(())
    }

    /// The answer to an earlier attempt, if that was stored. The response must wait for the log in any case, since the
    /// receipt may not be durable yet.
    pub(super) fn recall(
        &self,
        services: &QueryServices,
        principal: &Principal,
        acknowledgement: &mut Acknowledgement,
    ) -> Result<Option<Datum>, ReqlError> {
        let trees = attempt::fork(services)?.base();
        let unknown =
            |error| ReqlError::op_indeterminate(format!("The idempotency key cannot be read: {error}"));
        let Some(record) = self.receipt(principal).find(trees.as_ref()).map_err(unknown)? else {
            return Ok(None);
        };
        *acknowledgement = Acknowledgement::of(trees.position(), Durability::Hard);

        if !matches!(record.get("digest"), Some(Datum::Binary(digest)) if digest[..] == self.digest.to_be_bytes())
        {
            let message = "The idempotency key has been used for another request.  Nothing was written.";
            return Err(ReqlError::logic(message).because(Reason::KeyReused));
        }
        record.get("answer").map(Some).ok_or_else(|| {
            let message = "The write with this idempotency key has been stored, but its answer was too large to be kept.";
            ReqlError::logic(message).because(Reason::AlreadyStored)
        })
    }

    /// Replaces the failure of a query by the answer to an earlier attempt, which may be why it has failed.
    pub(crate) fn recall_query(
        &self,
        services: &QueryServices,
        principal: &Principal,
        failure: Failure,
    ) -> Result<Answer, Failure> {
        let mut acknowledgement = Acknowledgement::default();
        match self.recall(services, principal, &mut acknowledgement) {
            Ok(None) => Err(failure),
            Ok(Some(kept)) => {
                Ok(Results::from_kept(&kept).map_err(without_writes)?.into_answer(acknowledgement))
            }
            Err(error) => Err(Failure { error, acknowledgement }),
        }
    }

    /// Visitors have no uid, and are told apart by the user of their key.
    fn receipt(&self, principal: &Principal) -> ReceiptKey {
        let id = digest_of([principal.user().as_bytes(), self.text.as_bytes()]);
        ReceiptKey::new(
            &principal.uid().unwrap_or_default(),
            &[&id.to_be_bytes()[..], &[KIND_OF_RECEIPT]].concat(),
        )
    }
}

fn digest_of<'a>(parts: impl IntoIterator<Item = &'a [u8]>) -> u128 {
    let digests: Vec<u8> =
        parts.into_iter().flat_map(|part| XxHash3_128::oneshot(part).to_be_bytes()).collect();
    XxHash3_128::oneshot(&digests)
}

fn invalid() -> ReqlError {
    ReqlError::logic(format!("An idempotency key must be a plain string of 1 to {KEY_BYTES_MAX} bytes."))
}
