//! The procedure, which runs commands where their documents are.

pub(crate) mod format;
pub(crate) mod import;
mod outline;

use std::time::{Duration, Instant};

use bytes::Bytes;
use photondb_base::inline_budget;
use photondb_datum::Text;
use photondb_reql::ReqlError;
use photondb_server::procedures::{CallOutline, Documents, Permission, Procedure};
use photondb_server::protocol::Principal;

use self::format::{Operation, Reader, write_command, write_reply, write_string};
use crate::commands::{self, Command, flush_step_from, resolve_last_ids, selection};
use crate::keyspace::{DEFAULT_BUCKET, Keyspace, Shared, permitted_buckets};
use crate::numbers::parse_integer;
use crate::reply::{Reply, Version};
use crate::{pubsub, script};

/// Size of the replies after which the rest of a pipeline waits for the next call, in bytes.
const PIPELINE_REPLIES_BYTES_MAX: usize = 1 << 20;
/// Time after which it does so too, because the calls of other clients wait for this one.
const PIPELINE_DURATION_MAX: Duration = Duration::from_millis(20);
/// Maximum size of the reply to a command or a transaction, in bytes.
const REPLY_BYTES_MAX: usize = 64 << 20;
/// Number of bytes that are copied in one step of the inline budget.
const STEP_BYTES: usize = 256;
/// Room for the reply to most calls, in bytes.
const REPLIES_RESERVED_BYTES: usize = 128;

/// Runs each [`Operation`].
pub(crate) struct Commands(pub(crate) Shared);

/// The command with a name, if the procedure runs it.
pub(crate) fn find(name: &[u8]) -> Option<&'static Command> {
    let is_named = |command: &&Command| name.eq_ignore_ascii_case(command.name.as_bytes());
    commands::find(name).or_else(|| script::COMMANDS.iter().find(is_named))
}

/// All commands that the procedure runs.
pub(crate) fn all() -> impl Iterator<Item = &'static Command> {
    commands::all().chain(script::COMMANDS)
}

impl Procedure for Commands {
    fn outline(&self, principal: &Principal, request: &Bytes) -> Option<CallOutline> {
        Some(CallOutline::new(outline::of_call(Reader(request.clone()))?, principal.clone()))
    }

    fn run(&self, documents: &mut Documents, request: &Bytes) -> Result<Bytes, ReqlError> {
        let mut call = Reader(request.clone());
        let (operation, bucket) = (call.operation()?, call.text()?);
        let reply = match operation {
            Operation::Pipeline => pipeline(&mut Keyspace::new(documents, bucket, &self.0), call)?,
            Operation::Transaction | Operation::TransactionAcrossBuckets => {
                self.transaction(documents, bucket, call)?
            }
            Operation::Hashes | Operation::Watch => {
                hashes(&mut Keyspace::new(documents, bucket, &self.0), call, operation == Operation::Watch)?
            }
            Operation::FlushStep => flush_step(&mut Keyspace::new(documents, bucket, &self.0), call)?,
            Operation::WithScripts => self.with_scripts(documents, call)?,
            Operation::Attempt => attempt(&mut Keyspace::new(documents, bucket, &self.0), call)?,
            Operation::CreateBucket => {
                Keyspace::new(documents, bucket, &self.0).created_table().map_err(failure)?;
                Vec::new()
            }
            Operation::KeyCounts => self.key_counts(documents).map_err(failure)?,
            Operation::Sweep => {
                Keyspace::new(documents, bucket, &self.0).sweep().map_err(failure)?;
                Vec::new()
            }
            Operation::FindOrphans => {
                let first = call.0.first_chunk().copied().map_or(0, u64::from_le_bytes);
                let next = Keyspace::new(documents, bucket, &self.0).find_orphans(first).map_err(failure)?;
                next.into_iter().flat_map(u64::to_le_bytes).collect()
            }
            Operation::Buckets => {
                permitted_buckets(documents, &[Permission::Read, Permission::Write]).join(" ").into_bytes()
            }
            Operation::Sequence | Operation::CreateMessages => {
                if operation == Operation::CreateMessages {
                    pubsub::create_table(documents)?;
                }
                pubsub::sequence(documents)?.into_iter().flat_map(u64::to_le_bytes).collect()
            }
        };
        Ok(reply.into())
    }
}

impl Commands {
    fn with_scripts(&self, documents: &mut Documents, mut call: Reader) -> Result<Vec<u8>, ReqlError> {
        let own_id = self.0.scripts.id(documents.random());
        let known_id = call.string()?;
        let count = call.number()?;
        let mut reply = Vec::new();
        if count > 0 || known_id.is_empty() || known_id == own_id[..] {
            for _ in 0..count {
                script::load_again(&self.0, &call.string()?);
            }
            write_string(&own_id, &mut reply);
            reply.extend_from_slice(&self.run(documents, &call.0)?);
        }
        Ok(reply)
    }

    /// A line for each bucket with keys that `SELECT` reaches and the user may read. Clients expect no other names.
    fn key_counts(&self, documents: &mut Documents) -> Result<Vec<u8>, Reply> {
        let mut lines = Vec::new();
        for bucket in permitted_buckets(documents, &[Permission::Read]) {
            let index = if bucket == DEFAULT_BUCKET {
                Some(0)
            } else {
                parse_integer(bucket.as_bytes()).filter(|index| *index > 0)
            };
            if let Some(index) = index
                && let (keys @ 1.., expiring) = Keyspace::new(documents, bucket, &self.0).count_keys()?
            {
                lines.push((index, format!("db{index}:keys={keys},expires={expiring},avg_ttl=0\r\n")));
            }
        }
        lines.sort();
        Ok(lines.into_iter().flat_map(|(_, line)| line.into_bytes()).collect())
    }

    fn transaction(
        &self,
        documents: &mut Documents,
        bucket: Text,
        mut call: Reader,
    ) -> Result<Vec<u8>, ReqlError> {
        for _ in 0..call.number()? {
            let (bucket, key, hash) = (call.text()?, call.string()?, call.string()?);
            if !is_unchanged(&mut Keyspace::new(documents, bucket, &self.0), &key, &hash)? {
                return Ok(Vec::new());
            }
        }
        let mut keyspace = Keyspace::new(documents, bucket, &self.0);
        let (mut replies, mut arguments) = (vec![1], Vec::new());
        while !call.is_empty() && !keyspace.documents().is_void() {
            let (reply, version) = run_command(&mut keyspace, &mut call, &mut arguments)?;
            if let Reply::Limit(text) = &reply {
                let text = text.trim_end_matches('.');
                return Err(ReqlError::resource_limit(format!("{text}. The transaction was undone.")));
            }
            write_reply(&reply, version, &mut replies);
            if replies.len() > REPLY_BYTES_MAX {
                return Err(ReqlError::resource_limit(format!(
                    "The replies of a transaction may have {} MiB. Nothing was written.",
                    REPLY_BYTES_MAX >> 20
                )));
            }
        }
        Ok(replies)
    }
}

fn pipeline(keyspace: &mut Keyspace<'_>, mut call: Reader) -> Result<Vec<u8>, ReqlError> {
    let (mut replies, mut arguments) = (Vec::with_capacity(REPLIES_RESERVED_BYTES), Vec::new());
    let began = Instant::now();
    while !call.is_empty() {
        let (reply, version) = run_command(keyspace, &mut call, &mut arguments)?;
        write_reply(&reply, version, &mut replies);
        if call.is_empty()
            || replies.len() >= PIPELINE_REPLIES_BYTES_MAX
            || began.elapsed() >= PIPELINE_DURATION_MAX
            || keyspace.documents().is_void()
        {
            break;
        }
    }
    Ok(replies)
}

fn attempt(keyspace: &mut Keyspace<'_>, mut call: Reader) -> Result<Vec<u8>, ReqlError> {
    let mut arguments = Vec::new();
    let (reply, version) = run_command(keyspace, &mut call, &mut arguments)?;
    let waits = matches!(reply, Reply::Null | Reply::NullArray);
    let mut result = vec![u8::from(waits)];
    if waits {
        resolve_last_ids(keyspace, &mut arguments).map_err(failure)?;
        write_command(version, &arguments, &mut result);
    } else {
        reply.write(version, &mut result);
    }
    Ok(result)
}

/// Runs the next command of a call.
fn run_command(
    keyspace: &mut Keyspace<'_>,
    call: &mut Reader,
    arguments: &mut Vec<Bytes>,
) -> Result<(Reply, Version), ReqlError> {
    let version = call.command(arguments)?;
    // In a cluster that is being upgraded, the client's server may know other commands.
    let command = find(&arguments[0])
        .or_else(|| selection::find(&arguments[0]))
        .ok_or_else(|| Reply::Limit("The leader does not know this command.".to_owned()));
    // A script that raises an error keeps its writes, and returns the error as its result.
    let (Ok(reply) | Err(reply)) = keyspace.atomically(|keyspace| {
        let command = command?;
        command.check_arity(arguments.len())?;
        let reply = (command.run)(keyspace, arguments)?;
        // The parts of a reply can share their bytes, so it may be much larger than its memory.
        if reply.size_bytes() > REPLY_BYTES_MAX { Err(too_large()) } else { Ok(reply) }
    });
    inline_budget::before_steps(reply.size_bytes() / STEP_BYTES)
        .map_err(|error| ReqlError::internal(error.to_string()))?;
    Ok((reply, version))
}

fn too_large() -> Reply {
    Reply::Limit(format!("A reply may have {} MiB.", REPLY_BYTES_MAX >> 20))
}

fn hashes(keyspace: &mut Keyspace<'_>, mut call: Reader, has_tokens: bool) -> Result<Vec<u8>, ReqlError> {
    let mut hashes = Vec::new();
    while !call.is_empty() {
        let key = call.string()?;
        let mut hash = keyspace.watch_hash(&key).map_err(failure)?.to_vec();
        if has_tokens {
            hash.extend(keyspace.watch_token(&key).to_le_bytes());
        }
        write_string(&hash, &mut hashes);
    }
    Ok(hashes)
}

/// Compares a key with what [`hashes`] has returned for it.
fn is_unchanged(keyspace: &mut Keyspace<'_>, key: &Bytes, watched: &[u8]) -> Result<bool, ReqlError> {
    let Some(token) = watched.strip_prefix(&keyspace.watch_hash(key).map_err(failure)?) else {
        return Ok(false);
    };
    Ok(token.first_chunk().is_none_or(|token| keyspace.is_untouched(key, u64::from_le_bytes(*token))))
}

/// The error that ends the whole call, and becomes the same reply again at the client's server.
fn failure(reply: Reply) -> ReqlError {
    let text = match &reply {
        Reply::Limit(text) => return ReqlError::resource_limit(text.clone()),
        Reply::Error(text) => String::from_utf8_lossy(text),
        _ => "".into(),
    };
    match text.split_once(' ').unwrap_or_default() {
        ("NOPERM", message) => ReqlError::permission(message.to_owned()),
        (_, message) => ReqlError::op_failed(message.to_owned()),
    }
}

fn flush_step(keyspace: &mut Keyspace<'_>, mut call: Reader) -> Result<Vec<u8>, ReqlError> {
    let (position, mut arguments) = (call.string()?, Vec::new());
    let version = call.command(&mut arguments)?;
    Ok(match flush_step_from(keyspace, &arguments, &position) {
        Ok(Reply::Bulk(position)) => [&[1], &position[..]].concat(),
        Ok(last) | Err(last) => {
            let mut reply = vec![0];
            last.write(version, &mut reply);
            reply
        }
    })
}
