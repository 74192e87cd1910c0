//! The messages of `/api/sync` after the login, and their JSON.

use std::collections::HashMap;
use std::ops::Range;

use photondb_base::limits::QUERY_NESTING_DEPTH_MAX;
use photondb_datum::json::{self, ParseLimits};
use photondb_datum::{Datum, DatumError, Text};
use photondb_reql::ReqlError;
use serde_json::value::RawValue;

use crate::digest::{Digests, KEY_HASHES};
use crate::facts::TableFacts;
use crate::limits::PUSH_MUTATIONS_MAX;
use crate::mutation::{
    Answer, Mutation, MutationLimits, Rejection, RejectionKind, describe_answer, read_answer,
};
use crate::shape::check_sizes;
use crate::verdict::Verdict;

/// A message of a replica.
#[derive(Clone, Debug, PartialEq)]
pub enum ClientMessage {
    /// Replaces all shapes. The server's messages refer to them by their positions here.
    Follow(Vec<FollowedShape>),
    /// Asks for answers, and then for a checkpoint with all writes that were acknowledged before.
    Push(Push),
}

/// A shape, and what the replica has of it.
#[derive(Clone, Debug, PartialEq)]
pub struct FollowedShape {
    /// The term in the drivers' JSON.
    pub query: Text,
    /// The digests of its rows.
    pub digests: Digests,
}

/// The first mutations of an outbox.
#[derive(Clone, Debug, PartialEq)]
pub struct Push {
    /// They run in this order.
    pub mutations: Vec<Mutation>,
    /// The time since they were first sent.
    pub age_ms: u64,
    /// The positions in the message of further mutations, which have values that cannot be stored, with their answers.
    pub unreadable: Vec<(usize, Rejection)>,
}

impl Push {
    /// Reads each mutation by itself. JavaScript allows values that ReQL does not, such as half a surrogate pair, and
    /// refusing the whole message for one of them would block the outbox forever.
    fn read_separately(json: &[u8]) -> Option<Self> {
        let fields: HashMap<&str, &RawValue> = serde_json::from_slice(json).ok()?;
        fields.get("type").filter(|kind| kind.get() == "\"push\"")?;
        let mutations: Vec<&RawValue> = serde_json::from_str(fields.get("mutations")?.get()).ok()?;
        let age_ms = fields.get("age_ms").and_then(|age| age.get().parse::<f64>().ok()).unwrap_or(0.0) as u64;
        let mut push = Self { mutations: Vec::new(), age_ms, unreadable: Vec::new() };
        for (position, mutation) in mutations.iter().enumerate().take(PUSH_MUTATIONS_MAX + 1) {
            // The brackets give it the depth that it has in a message.
            match parse_json(format!("[[{mutation}]]").as_bytes()) {
                Ok(nested) => {
                    push.mutations.push(Mutation::read(&nested.as_array()?.get(0)?.as_array()?.get(0)?)?)
                }
                Err(error) => {
                    push.unreadable.push((position, RejectionKind::Invalid.with(&error.to_string())))
                }
            }
        }
        Some(push)
    }
}

/// A message of the server.
#[derive(Clone, Debug, PartialEq)]
pub enum ServerMessage {
    /// The first message.
    Hello {
        /// The client's uid. That of a visitor is empty.
        uid: Text,
        /// What the client may send.
        limits: MutationLimits,
        /// The ids of the servers that share their receipts with this one.
        servers: Vec<Text>,
    },
    /// Answers `Follow`, with the table of each shape that is not refused at once.
    Shapes(Vec<Option<TableFacts>>),
    /// The shape at this position has no rows, for this reason.
    Refused(usize, Rejection),
    /// The shape at this position keeps its rows, but gets no changes until the next `Follow`.
    Suspended(usize, Rejection),
    /// Rows for the next checkpoint.
    Rows(Rows),
    /// Answers each mutation of a push.
    Answers(Vec<Answer>),
    /// The rows so far are one state of the database.
    Checkpoint,
    /// No further rows follow until the replica sends `Follow` again.
    Reload,
    /// The connection ends for this reason.
    Error(String),
    /// A message that needs no action, such as a pong.
    Other,
}

/// Rows of a shape.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Rows {
    /// The position of the shape.
    pub shape: usize,
    /// Ranges of the hashes of keys, in which the shape has no other rows than these.
    pub ranges: Vec<Range<u64>>,
    /// Rows that it has.
    pub rows: Vec<SentRow>,
    /// The primary keys of rows that have left it, each after its hash.
    pub removed: Vec<(u32, Datum)>,
}

/// A row with the hashes from which a replica makes its digests.
#[derive(Clone, Debug, PartialEq)]
pub struct SentRow {
    /// The hash of its primary key.
    pub key_hash: u32,
    /// The hash of its content.
    pub hash: u64,
    /// The row.
    pub document: Datum,
}

impl ClientMessage {
    /// The message as JSON.
    pub fn encode(&self) -> Result<String, DatumError> {
        let shape = |FollowedShape { query, digests }: &FollowedShape| {
            Datum::object([("query", Datum::String(query.clone())), ("digests", digests.to_text().into())])
        };
        match self {
            Self::Follow(shapes) => encode("follow", [("shapes", Datum::array(shapes.iter().map(shape)))]),
            Self::Push(Push { mutations, age_ms, .. }) => encode(
                "push",
                [
                    ("mutations", Datum::array(mutations.iter().map(Mutation::describe))),
                    ("age_ms", number(*age_ms)),
                ],
            ),
        }
    }

    /// Reads a message, and checks the limits that all clients have.
    pub fn parse(json: &[u8]) -> Result<Self, ReqlError> {
        let message = match parse_json(json) {
            Ok(message) => Self::read(&message),
            Err(error) => Some(Self::Push(Push::read_separately(json).ok_or(error)?)),
        };
        let message = message.ok_or_else(|| {
            ReqlError::client(
                "Expected a message of the type `follow` with `shapes`, or `push` with `mutations`.",
            )
        })?;
        match &message {
            Self::Follow(shapes) => check_sizes(shapes.iter().map(|shape| &shape.query))?,
            Self::Push(push) if push.mutations.len() + push.unreadable.len() > PUSH_MUTATIONS_MAX => {
                return Err(ReqlError::resource_limit(format!(
                    "A push may have {PUSH_MUTATIONS_MAX} mutations."
                )));
            }
            Self::Push(_) => {}
        }
        Ok(message)
    }

    fn read(message: &Datum) -> Option<Self> {
        let shape = |shape: &Datum| {
            Some(FollowedShape {
                query: text(shape, "query")?,
                digests: Digests::parse(&text(shape, "digests")?)?,
            })
        };
        match text(message, "type")?.as_str() {
            "follow" => items(message, "shapes", shape).map(Self::Follow),
            "push" => Some(Self::Push(Push {
                mutations: items(message, "mutations", Mutation::read)?,
                age_ms: whole(message, "age_ms").unwrap_or(0),
                unreadable: Vec::new(),
            })),
            _ => None,
        }
    }
}

impl ServerMessage {
    /// Reports the lasting error of a shape, which loses its rows only if access is refused. Any other error is returned.
    pub fn refusal(shape: usize, error: ReqlError) -> Result<Self, ReqlError> {
        match Verdict::of(&error) {
            Verdict::Lasting(kind @ RejectionKind::Denied) => {
                Ok(Self::Refused(shape, kind.with(&error.message)))
            }
            Verdict::Lasting(kind) => Ok(Self::Suspended(shape, kind.with(&error.message))),
            Verdict::Passing | Verdict::Doubtful => Err(error),
        }
    }

    /// The message as JSON.
    pub fn encode(&self) -> Result<String, DatumError> {
        match self {
            Self::Hello { uid, limits, servers } => {
                let uid = Datum::String(uid.clone());
                encode("hello", [("uid", uid), ("limits", limits.describe()), describe_servers(servers)])
            }
            Self::Shapes(tables) => {
                let tables =
                    tables.iter().map(|table| table.as_ref().map_or(Datum::Null, TableFacts::describe));
                encode("shapes", [("tables", Datum::array(tables))])
            }
            Self::Refused(shape, reason) => {
                encode("refused", [("shape", number(*shape as u64)), ("error", reason.describe())])
            }
            Self::Suspended(shape, reason) => encode(
                "refused",
                [
                    ("shape", number(*shape as u64)),
                    ("error", reason.describe()),
                    ("keeps_rows", Datum::Bool(true)),
                ],
            ),
            Self::Rows(rows) => encode("rows", rows.fields()),
            Self::Answers(answers) => {
                encode("answers", [("answers", Datum::array(answers.iter().map(describe_answer)))])
            }
            Self::Checkpoint => encode("checkpoint", []),
            Self::Reload => encode("reload", []),
            Self::Error(message) => encode("error", [("message", message.as_str().into())]),
            Self::Other => encode("pong", []),
        }
    }

    /// Reads a message. `None` if it is malformed.
    pub fn parse(json: &[u8]) -> Option<Self> {
        let message = &parse_json(json).ok()?;
        let table =
            |table: &Datum| if table.is_null() { Some(None) } else { TableFacts::read(table).map(Some) };
        Some(match text(message, "type")?.as_str() {
            "hello" => Self::Hello {
                uid: text(message, "uid")?,
                limits: MutationLimits::read(&message.get("limits")?)?,
                servers: read_servers(message),
            },
            "shapes" => Self::Shapes(items(message, "tables", table)?),
            "refused" => {
                let shape = whole(message, "shape")? as usize;
                let reason = Rejection::read(&message.get("error")?)?;
                if message.get("keeps_rows") == Some(Datum::Bool(true)) {
                    Self::Suspended(shape, reason)
                } else {
                    Self::Refused(shape, reason)
                }
            }
            "rows" => Self::Rows(Rows::read(message)?),
            "answers" => Self::Answers(items(message, "answers", read_answer)?),
            "checkpoint" => Self::Checkpoint,
            "reload" => Self::Reload,
            "error" => Self::Error(text(message, "message")?.to_string()),
            _ => Self::Other,
        })
    }
}

impl Rows {
    fn fields(&self) -> [(&'static str, Datum); 4] {
        let range = |range: &Range<u64>| Datum::array([number(range.start), number(range.end)]);
        let row = |row: &SentRow| {
            Datum::array([row.key_hash.into(), format!("{:016x}", row.hash).into(), row.document.clone()])
        };
        let removed = |(hash, key): &(u32, Datum)| Datum::array([(*hash).into(), key.clone()]);
        [
            ("shape", number(self.shape as u64)),
            ("ranges", Datum::array(self.ranges.iter().map(range))),
            ("rows", Datum::array(self.rows.iter().map(row))),
            ("removed", Datum::array(self.removed.iter().map(removed))),
        ]
    }

    fn read(message: &Datum) -> Option<Self> {
        let part = |parts: &Datum, position| parts.as_array()?.get(position);
        let bound =
            |range: &Datum, position| Some((part(range, position)?.as_number()? as u64).min(KEY_HASHES.end));
        let row = |row: &Datum| {
            let hash = u64::from_str_radix(part(row, 1)?.as_str()?, 16).ok()?;
            Some(SentRow { key_hash: bound(row, 0)? as u32, hash, document: part(row, 2)? })
        };
        Some(Self {
            shape: whole(message, "shape")? as usize,
            ranges: items(message, "ranges", |range| Some(bound(range, 0)?..bound(range, 1)?))?,
            rows: items(message, "rows", row)?,
            removed: items(message, "removed", |row| Some((bound(row, 0)? as u32, part(row, 1)?)))?,
        })
    }
}

impl MutationLimits {
    pub(crate) fn describe(self) -> Datum {
        Datum::object([
            ("bytes_max", number(self.bytes_max as u64)),
            ("rows_max", number(self.rows_max as u64)),
        ])
    }

    pub(crate) fn read(record: &Datum) -> Option<Self> {
        Some(Self {
            bytes_max: whole(record, "bytes_max")? as usize,
            rows_max: whole(record, "rows_max")? as usize,
        })
    }
}

fn encode<const N: usize>(kind: &str, fields: [(&'static str, Datum); N]) -> Result<String, DatumError> {
    json::to_string(&Datum::object(fields.into_iter().chain([("type", Datum::from(kind))])))
}

/// Reads JSON that may contain any stored document.
pub(crate) fn parse_json(json: &[u8]) -> Result<Datum, DatumError> {
    let limits = ParseLimits {
        depth_max: QUERY_NESTING_DEPTH_MAX,
        array_size_max: usize::MAX,
        ..ParseLimits::default()
    };
    json::parse_exact(json, limits)
}

pub(crate) fn number(number: u64) -> Datum {
    Datum::Number(number as f64)
}

pub(crate) fn whole(record: &Datum, name: &str) -> Option<u64> {
    Some(record.get(name)?.as_number()? as u64)
}

pub(crate) fn text(record: &Datum, name: &str) -> Option<Text> {
    // A copy does not keep the whole message in memory.
    record.get(name)?.as_str().map(Text::from)
}

pub(crate) fn describe_servers(ids: &[Text]) -> (&'static str, Datum) {
    ("servers", Datum::array(ids.iter().cloned().map(Datum::String)))
}

pub(crate) fn read_servers(record: &Datum) -> Vec<Text> {
    items(record, "servers", |id| id.as_str().map(Text::from)).unwrap_or_default()
}

pub(crate) fn items<T>(record: &Datum, name: &str, read: impl Fn(&Datum) -> Option<T>) -> Option<Vec<T>> {
    record.get(name)?.as_array()?.iter().map(|item| read(&item)).collect()
}

/// The items that can be read, of a list that may be missing. Another version may have written it.
pub(crate) fn known_items<T>(record: &Datum, name: &str, read: impl Fn(&Datum) -> Option<T>) -> Vec<T> {
    items(record, name, |item| Some(read(item))).unwrap_or_default().into_iter().flatten().collect()
}
