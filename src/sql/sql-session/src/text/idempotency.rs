//! Answers a request over HTTP that has an idempotency key.

use photondb_exec::IdempotencyKey;
use photondb_server::protocol::ClientSession;
use photondb_sql_value::{Reason, SqlState};

use super::json::Failure;
use super::script::Script;
use super::{Succeeded, run_whole};
use crate::SqlSession;
use crate::session::Repetition;

/// How often the statements run before their conflict is reported.
const ATTEMPTS_MAX: usize = 16;

/// Returns the results of the request that commits with this key, which may be an earlier one.
pub(super) async fn run_once(
    session: &mut SqlSession,
    client: &ClientSession,
    script: Script,
    key: &IdempotencyKey,
    repetition: Repetition,
) -> Result<Vec<u8>, Failure> {
    let mut attempts = 1;
    loop {
        let statements = script.again();
        let attempt = async {
            session.begin_keyed();
            let results = run_whole(session, client, statements, &mut Succeeded::default()).await?;
            session.commit_once(key, &results, repetition).await?;
            session.sync().await?;
            Ok::<_, Failure>(results)
        };
        let failure = match attempt.await {
            Ok(results) => return Ok(results),
            Err(failure) => failure,
        };

        // Any failure may come from the effects of an earlier attempt.
        if let Some(results) = session.recall(key).await? {
            return Ok(results.into_bytes());
        }

        // The client has seen nothing yet, so it need not repeat the transaction itself.
        let is_conflict =
            failure.state() == SqlState::SERIALIZATION_FAILURE && failure.reason() != Reason::TransactionLost;
        if !is_conflict || attempts == ATTEMPTS_MAX {
            return Err(failure);
        }
        attempts += 1;
        session.take_notices();
    }
}
