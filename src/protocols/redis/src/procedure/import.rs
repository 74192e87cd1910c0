//! The procedure through which `photondb import` stores keys. It needs no port for Redis, and so runs no scripts.

use std::sync::Arc;

use bytes::Bytes;
use photondb_reql::ReqlError;
use photondb_server::procedures::{Call, CallOutline, Documents, Procedure};
use photondb_server::protocol::Principal;

use super::format::{Operation, Reader, write_command};
use super::{Commands, failure};
use crate::commands;
use crate::keyspace::Keyspace;
use crate::reply::Version;

/// The name of the procedure.
pub(crate) const IMPORT: &str = "resp_import";
const ALLOWED: &str =
    "dbsize del hset persist pexpire pexpireat rename rpush sadd set xadd xclaim xgroup xsetid zadd";

/// Runs commands that store keys, all or none.
pub(crate) struct Import(pub(crate) Arc<Commands>);

/// The call that runs such commands in a bucket. Its reply is theirs in RESP2.
pub fn import_call(bucket: &str, commands: &[Vec<Bytes>]) -> Call {
    let mut request = Operation::Pipeline.begin(bucket, 0);
    for arguments in commands {
        write_command(Version::Resp2, arguments, &mut request);
    }
    Call::writing(IMPORT, bucket.into(), request.into())
}

impl Procedure for Import {
    fn is_open_to_drivers(&self) -> bool {
        true
    }

    fn outline(&self, principal: &Principal, _request: &Bytes) -> Option<CallOutline> {
        Some(CallOutline::new("redis import".to_owned(), principal.clone()))
    }

    fn run(&self, documents: &mut Documents, request: &Bytes) -> Result<Bytes, ReqlError> {
        let mut call = Reader(request.clone());
        call.operation()?;
        let bucket = commands::selection::named(&call.string()?).map_err(failure)?;
        let mut keyspace = Keyspace::new(documents, bucket, &self.0.0);
        let mut arguments = Vec::new();
        let mut replies = Vec::new();
        while !call.is_empty() {
            let version = call.command(&mut arguments)?;
            let command = commands::find(&arguments[0])
                .filter(|command| ALLOWED.split(' ').any(|name| name == command.name))
                .ok_or_else(|| ReqlError::client("An import cannot run this command."))?;
            command.check_arity(arguments.len()).map_err(failure)?;
            (command.run)(&mut keyspace, &arguments).map_err(failure)?.write(version, &mut replies);
            if replies.len() > super::REPLY_BYTES_MAX {
                return Err(failure(super::too_large()));
            }
        }
        Ok(replies.into())
    }
}
