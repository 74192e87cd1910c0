//! `photondb import --redis`: copies the keys of a running Redis, with the commands that would have made them.

mod bucket;
mod source;
mod stream;

use bytes::Bytes;
use photondb_datum::Datum;
use redis::{Cmd, Value, cmd};

use self::bucket::{BATCH_BYTES_MAX, Bucket, COMMAND_BYTES_MAX, bytes_of, command};
use self::source::{Source, parse};
use super::ImportArguments;
use crate::command_error::CommandError;
use crate::output::{counted, number};
use crate::progress::Progress;

/// Number of keys that are read together.
const PAGE_KEYS: usize = 100;
/// Number of elements that are read together.
const PAGE_ELEMENTS: usize = 1000;
/// Time after which the half-copied key of a killed import expires.
const STAGING_LIFETIME_MS: &str = "86400000";
const GO_ON: &str = "each key is imported whole or not at all; repeat the import with --force";

/// A type of Redis.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    String,
    Hash,
    List,
    Set,
    SortedSet,
    Stream,
}

impl Kind {
    fn named(name: &str) -> Option<Self> {
        Some(match name {
            "string" => Self::String,
            "hash" => Self::Hash,
            "list" => Self::List,
            "set" => Self::Set,
            "zset" => Self::SortedSet,
            "stream" => Self::Stream,
            _ => return None,
        })
    }

    /// The request for a page of a key. The cursor of a list is an index.
    fn request(self, key: &[u8], cursor: u64) -> Cmd {
        let scan = |name| cmd(name).arg(key).arg(cursor).arg("COUNT").arg(PAGE_ELEMENTS).clone();
        match self {
            Self::String => cmd("GET").arg(key).clone(),
            Self::Hash => scan("HSCAN"),
            Self::List => cmd("LRANGE").arg(key).arg(cursor).arg(cursor + PAGE_ELEMENTS as u64 - 1).clone(),
            Self::Set => scan("SSCAN"),
            Self::SortedSet => scan("ZSCAN"),
            Self::Stream => cmd("XINFO").arg("STREAM").arg(key).clone(),
        }
    }

    /// The next cursor, which is 0 at the end, and the arguments that store the page.
    fn read_page(self, cursor: u64, reply: Value) -> Result<(u64, Vec<Bytes>), CommandError> {
        let (next, mut items): (u64, Vec<Vec<u8>>) = match self {
            Self::String => (0, parse::<Option<Vec<u8>>>(reply)?.into_iter().collect()),
            Self::List => {
                let items: Vec<Vec<u8>> = parse(reply)?;
                (if items.len() < PAGE_ELEMENTS { 0 } else { cursor + PAGE_ELEMENTS as u64 }, items)
            }
            _ => parse(reply)?,
        };
        if self == Self::SortedSet {
            // `ZADD` takes each score before its member.
            items.reverse();
        }
        Ok((next, items.into_iter().map(Bytes::from).collect()))
    }

    /// The command that adds elements, and the number of its arguments for each.
    fn writer(self) -> (&'static str, usize) {
        match self {
            Self::Hash => ("HSET", 2),
            Self::List => ("RPUSH", 1),
            Self::Set => ("SADD", 1),
            Self::SortedSet => ("ZADD", 2),
            Self::String | Self::Stream => ("SET", 1),
        }
    }
}

/// What has become of a key.
enum Outcome {
    Copied,
    /// It was deleted meanwhile.
    Gone,
    Skipped(String),
}

fn too_large() -> Outcome {
    Outcome::Skipped(format!("it has a value above {} MiB", COMMAND_BYTES_MAX >> 20))
}

struct Copier<'a> {
    source: Source,
    bucket: Bucket,
    progress: &'a Progress,
    /// The key under which a large value grows until it is complete.
    staging: Bytes,
    skipped: u64,
}

/// Runs the import.
pub(super) fn import(arguments: &ImportArguments, url: &str) -> Result<(), CommandError> {
    let mut source = Source::connect(url)?;
    let databases = source.databases()?;
    let mut bucket = Bucket::new(arguments.tool.session.open()?)?;
    for (index, _) in databases.iter().filter(|_| !arguments.may_exist()) {
        bucket.select(*index);
        bucket.check_empty()?;
    }
    if !arguments.may_exist() && source.info("cluster_enabled")?.as_deref() == Some("1") {
        let message = "this is one node of a Redis Cluster, and has only a part of the keys. Import each primary with --force";
        return Err(CommandError::Refused(message.to_owned()));
    }

    let progress = Progress::start(databases.iter().map(|(_, keys)| keys).sum(), arguments.tool.quiet);
    let changes = source.info("rdb_changes_since_last_save")?;
    let staging = format!("photondb-import:{}", uuid::Uuid::new_v4()).into();
    let mut copier = Copier { source, bucket, progress: &progress, staging, skipped: 0 };
    for (index, _) in &databases {
        copier.copy_database(*index).map_err(|error| error.unfinished(GO_ON))?;
    }
    let has_changed = copier.source.info("rdb_changes_since_last_save")? != changes;
    let skipped = copier.skipped;
    let (keys, elapsed) = progress.finish();
    if skipped > 0 {
        return Err(CommandError::Refused(format!(
            "imported {}, but skipped {skipped}",
            counted(keys, "key")
        )));
    }
    if has_changed {
        return Err(CommandError::Refused(format!(
            "imported {}, but Redis has changed meanwhile, so keys and elements may be missing. Stop its writers, and repeat the import with --force",
            counted(keys, "key")
        )));
    }
    if arguments.tool.quiet {
        return Ok(());
    }
    let buckets = databases.len() as u64;
    let seconds = elapsed.as_secs_f64();
    arguments.tool.output.report(
        &format!("Imported {} into {} in {seconds:.1} s", counted(keys, "key"), counted(buckets, "bucket")),
        &[("keys", number(keys)), ("buckets", number(buckets)), ("seconds", Datum::Number(seconds))],
    )
}

impl Copier<'_> {
    fn copy_database(&mut self, index: i64) -> Result<(), CommandError> {
        self.source.select(index)?;
        self.bucket.select(index);
        self.progress.set_message(format!("database {index}"));
        let mut cursor = 0;
        loop {
            let (next, keys): (u64, Vec<Vec<u8>>) =
                self.source.ask(cmd("SCAN").arg(cursor).arg("COUNT").arg(PAGE_KEYS))?;
            self.copy_keys(keys)?;
            cursor = next;
            if cursor == 0 {
                return self.bucket.flush();
            }
        }
    }

    fn copy_keys(&mut self, keys: Vec<Vec<u8>>) -> Result<(), CommandError> {
        let types = self.source.ask_all(keys.iter().map(|key| cmd("TYPE").arg(key).clone()))?;
        let mut known = Vec::new();
        for (key, name) in keys.into_iter().map(Bytes::from).zip(types) {
            let name: String = parse(name)?;
            match Kind::named(&name) {
                Some(kind) => known.push((key, kind)),
                None if name == "none" => self.record(&key, Outcome::Gone),
                None => self.record(&key, Outcome::Skipped(format!("PhotonDB lacks its type {name}"))),
            }
        }
        let pages = self.source.ask_all(known.iter().map(|(key, kind)| kind.request(key, 0)))?;
        let expiries = self.source.expiries(known.iter().map(|(key, _)| key))?;
        for (((key, kind), page), expiry) in known.into_iter().zip(pages).zip(expiries) {
            let outcome = match (page, expiry) {
                (_, source::ABSENT) => Outcome::Gone,
                (Value::ServerError(error), _) => Outcome::Skipped(format!("Redis has answered {error}")),
                (page, _) => self.copy_key(&key, kind, page, expiry)?,
            };
            self.record(&key, outcome);
        }
        Ok(())
    }

    fn record(&mut self, key: &[u8], outcome: Outcome) {
        if let Outcome::Skipped(reason) = &outcome {
            self.skipped += 1;
            self.progress.warn(&format!(
                "warning: the key `{:.200}` is skipped: {reason}",
                String::from_utf8_lossy(key)
            ));
        }
        self.progress.advance(u64::from(matches!(outcome, Outcome::Copied)), 1);
    }

    fn copy_key(
        &mut self,
        key: &Bytes,
        kind: Kind,
        first_page: Value,
        expires_at_ms: i64,
    ) -> Result<Outcome, CommandError> {
        let expiry = match expires_at_ms {
            ..0 => command("PERSIST", key, []),
            _ => command("PEXPIREAT", key, [expires_at_ms.to_string().into()]),
        };
        let outcome = if kind == Kind::Stream {
            self.stage_stream(key, first_page)?
        } else {
            let (cursor, items) = kind.read_page(0, first_page)?;
            if cursor == 0 && !items.is_empty() && bytes_of(&items) < BATCH_BYTES_MAX {
                self.bucket.push([command("DEL", key, []), command(kind.writer().0, key, items), expiry])?;
                return Ok(Outcome::Copied);
            }
            self.stage_pages(key, kind, cursor, items)?
        };
        match outcome {
            Outcome::Copied => self.bucket.push([command("RENAME", &self.staging, [key.clone()]), expiry])?,
            _ => self.bucket.push([command("DEL", &self.staging, [])])?,
        }
        Ok(outcome)
    }

    fn stage_pages(
        &mut self,
        key: &Bytes,
        kind: Kind,
        mut cursor: u64,
        mut items: Vec<Bytes>,
    ) -> Result<Outcome, CommandError> {
        let (name, width) = kind.writer();
        let mut outcome = Outcome::Gone;
        loop {
            let together = if bytes_of(&items) < BATCH_BYTES_MAX { items.len().max(1) } else { width };
            for part in items.chunks(together) {
                if bytes_of(part) > COMMAND_BYTES_MAX {
                    return Ok(too_large());
                }
                self.bucket.push([command(name, &self.staging, part.to_vec()), self.staging_expiry()])?;
                outcome = Outcome::Copied;
            }
            if cursor == 0 {
                return Ok(outcome);
            }
            (cursor, items) = kind.read_page(cursor, self.source.ask(&kind.request(key, cursor))?)?;
        }
    }

    fn staging_expiry(&self) -> Vec<Bytes> {
        command("PEXPIRE", &self.staging, [STAGING_LIFETIME_MS.into()])
    }
}
