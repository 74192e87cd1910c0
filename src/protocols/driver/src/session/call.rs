//! The calls of procedures that a follower or a proxy passes on for the client of another protocol, and those of the
//! command line.

use std::sync::Arc;

use bytes::Bytes;
use photondb_datum::Datum;
use photondb_reql::{Reason, ReqlError};
use photondb_server::limits::INLINE_QUERY_BYTES_MAX;
use photondb_server::procedures::{Call, CallForm, run_call};
use photondb_server::query_runner::QueryRunner;
use photondb_wire::{Token, write_atom, write_binary_reply};

use super::Session;
use crate::host::Origin;

impl Session {
    /// Starts a call. Its reply has the same form.
    pub(super) async fn start_call(self: &Arc<Self>, token: Token, body: Bytes, form: CallForm) {
        if self.origin != Origin::OtherProtocol && !is_open_to_drivers(&self.runner, &body) {
            let refusal = ReqlError::client("Only servers may call procedures.").because(Reason::NoProcedure);
            return self.send_error(token, &refusal);
        }
        let Ok(permit) = Arc::clone(&self.permits).acquire_owned().await else { return };
        let session = Arc::clone(self);
        tokio::spawn(async move {
            match call(&session.runner, body, form).await {
                Ok(reply) => session.outbox.append(|out| match form {
                    CallForm::Query => write_atom(token, &Datum::Binary(reply), None, out),
                    CallForm::Envelope => write_binary_reply(token, &reply, out),
                }),
                Err(error) => session.send_error(token, &error),
            }
            session.outbox.flush();
            drop(permit);
        });
    }
}

fn is_open_to_drivers(runner: &QueryRunner, body: &[u8]) -> bool {
    let is_open = |name| {
        let procedure = runner.context.process.procedures.find(name);
        name == photondb_server::files::PROCEDURE || procedure.is_some_and(|it| it.is_open_to_drivers())
    };
    runner.restricted_limits().is_none() && Call::procedure_in(body).is_some_and(is_open)
}

async fn call(runner: &QueryRunner, body: Bytes, form: CallForm) -> Result<Bytes, ReqlError> {
    runner.lease.check()?;
    let call = match form {
        CallForm::Envelope => Call::from_envelope(&body)?,
        CallForm::Query if body.len() <= INLINE_QUERY_BYTES_MAX => Call::decode(&body)?,
        CallForm::Query => runner.on_worker(move || Call::decode(&body)).await??,
    };
    run_call(&runner.context, &runner.database, &runner.principal, call).await
}
