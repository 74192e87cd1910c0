//! Mutations: the local commits of a replica, and the server's answers to them.

use std::collections::BTreeSet;

use photondb_base::TreeId;
use photondb_datum::{Datum, Object, Text, json};
use photondb_storage::{Batch, Direction, KeyRange, Snapshot, last_pushed, pushed_number};
use photondb_table::{
    Column, Derivations, MergeRules, RemoteError, RemoteErrorKind, RowError, TableError, Versions,
};

use crate::columns::with_field;
use crate::limits::{OUTBOX_BYTES_MAX, REJECTION_BYTES_MAX};
use crate::local::RowId;
use crate::message::{items, text};
use crate::replica::inserts;
use crate::shape::TableName;

/// The tree of a replica with its pushed mutations, as JSON.
pub(crate) const OUTBOX: TreeId = TreeId(11);
/// Room for the fields of a push besides its mutations, in bytes.
pub(crate) const ENVELOPE_BYTES: usize = 256;

/// A local commit, which the server runs as one transaction.
#[derive(Clone, Debug, PartialEq)]
pub struct Mutation {
    /// A random number.
    pub id: u128,
    /// Its changes, in their order.
    pub writes: Vec<RowWrite>,
    /// The mutations that have inserted its rows, and were unanswered when it was made. Without them, it could change
    /// other rows with the same keys.
    pub needs: BTreeSet<u128>,
    /// Takes the place of the writes.
    pub call: Option<FunctionCall>,
}

/// A call of a stored function that has waited for the server.
#[derive(Clone, Debug, PartialEq)]
pub struct FunctionCall {
    /// The function's database.
    pub database: Text,
    /// Its name.
    pub name: Text,
    /// An object or an array.
    pub arguments: Datum,
}

/// The change of one row.
#[derive(Clone, Debug, PartialEq)]
pub struct RowWrite {
    /// The table.
    pub table: TableName,
    /// The primary key.
    pub key: Datum,
    /// The row that the replica had.
    pub old: Option<Datum>,
    /// The row that it has made of that.
    pub new: Option<Datum>,
    /// How it has used the old row for that.
    pub derivations: Derivations,
    /// What the replica shows for the fields of a new row that the server will fill in.
    pub estimates: Option<Object>,
}

/// What a server accepts from one client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MutationLimits {
    /// The size of a message.
    pub bytes_max: usize,
    /// The rows of a mutation.
    pub rows_max: usize,
}

impl Default for MutationLimits {
    /// The default limits of restricted users. They apply until a server has reported its own.
    fn default() -> Self {
        Self { bytes_max: 1 << 20, rows_max: 1000 }
    }
}

/// The outcome of a mutation.
pub type Answer = Result<(), Rejection>;

/// Why a mutation has not been applied, or a shape is not sent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Rejection {
    /// For programs.
    pub kind: RejectionKind,
    /// For people.
    pub message: String,
}

/// The kinds of rejections.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RejectionKind {
    /// A permission or a rule forbids it.
    Denied,
    /// It contradicts another client's write.
    Conflict,
    /// It breaks a declaration, a hook or a limit, or its table is missing.
    Invalid,
    /// It may have been applied long ago.
    OutcomeUnknown,
}

impl RejectionKind {
    const ALL: [Self; 4] = [Self::Denied, Self::Conflict, Self::Invalid, Self::OutcomeUnknown];

    /// The name that programs compare.
    pub fn name(self) -> &'static str {
        match self {
            Self::Denied => "Denied",
            Self::Conflict => "Conflict",
            Self::Invalid => "Invalid",
            Self::OutcomeUnknown => "OutcomeUnknown",
        }
    }

    /// A rejection of this kind. A long message is cut.
    pub fn with(self, message: &str) -> Rejection {
        let start = &message[..message.floor_char_boundary(REJECTION_BYTES_MAX)];
        Rejection {
            kind: self,
            message: if start.len() == message.len() { start.to_owned() } else { format!("{start}…") },
        }
    }
}

impl Rejection {
    /// `{kind, message}`
    pub fn describe(&self) -> Datum {
        Datum::object([
            ("kind", Datum::from(self.kind.name())),
            ("message", Datum::from(self.message.as_str())),
        ])
    }

    pub(crate) fn read(record: &Datum) -> Option<Self> {
        let name = text(record, "kind")?;
        let kind = RejectionKind::ALL.into_iter().find(|kind| kind.name() == name.as_str())?;
        Some(Self { kind, message: text(record, "message")?.to_string() })
    }
}

pub(crate) fn describe_answer(answer: &Answer) -> Datum {
    answer.as_ref().err().map_or(Datum::Null, Rejection::describe)
}

pub(crate) fn read_answer(record: &Datum) -> Option<Answer> {
    if record.is_null() { Some(Ok(())) } else { Rejection::read(record).map(Err) }
}

impl RowWrite {
    /// One whose values owe nothing to the old row.
    pub fn new(table: TableName, key: Datum, old: Option<Datum>, new: Option<Datum>) -> Self {
        Self { table, key, old, new, derivations: Derivations::default(), estimates: None }
    }

    /// Merges it into the current version of its row. The error is a conflict.
    pub fn apply(
        &self,
        current: Option<&Datum>,
        rules: &MergeRules,
        columns: &[Column],
    ) -> Result<Option<Datum>, RowError> {
        let versions = Versions { current, old: self.old.as_ref(), new: self.new.as_ref() };
        let merged = rules.for_write(&self.derivations, versions)?.merge(versions, columns)?;
        Ok(merged.map(|row| self.with_estimates(row)))
    }

    /// A row as the replica shows it.
    pub(crate) fn with_estimates(&self, row: Datum) -> Datum {
        let estimates = self.estimates.iter().flat_map(Object::iter);
        estimates.fold(row, |row, (name, value)| match row.get(&name) {
            Some(_) => row,
            None => with_field(row, &name, value),
        })
    }

    /// Whether both versions have its key in this field.
    pub fn has_primary_key(&self, field: &str) -> bool {
        self.old.iter().chain(&self.new).all(|row| row.get(field).as_ref() == Some(&self.key))
    }

    fn describe(&self) -> Datum {
        let fields = [
            ("db", Datum::String(self.table.database.clone())),
            ("table", Datum::String(self.table.name.clone())),
            ("key", self.key.clone()),
            ("old", self.old.clone().unwrap_or(Datum::Null)),
            ("new", self.new.clone().unwrap_or(Datum::Null)),
        ];
        let uses = (!self.derivations.is_empty()).then(|| ("uses", self.derivations.describe()));
        let estimates = self.estimates.clone().map(|estimates| ("estimates", Datum::Object(estimates)));
        Datum::object(fields.into_iter().chain(uses).chain(estimates))
    }

    fn read(record: &Datum) -> Option<Self> {
        let version = |name| record.get(name).filter(|row| !row.is_null());
        let table = TableName { database: text(record, "db")?, name: text(record, "table")? };
        let write = Self {
            derivations: record
                .get("uses")
                .map_or(Some(Derivations::default()), |it| Derivations::read(&it))?,
            estimates: record.get("estimates").and_then(|estimates| estimates.as_object().cloned()),
            ..Self::new(table, record.get("key")?, version("old"), version("new"))
        };
        (write.old.is_some() || write.new.is_some()).then_some(write)
    }
}

impl Mutation {
    /// A mutation that has not been enqueued.
    pub fn new(id: u128, writes: Vec<RowWrite>) -> Self {
        Self { id, writes, needs: BTreeSet::new(), call: None }
    }

    /// Adds it to the outbox, in the batch of its rows. Fails if the server would refuse its size, or the outbox is full.
    pub fn enqueue(
        mut self,
        limits: MutationLimits,
        stored: &dyn Snapshot,
        batch: &mut Batch,
    ) -> Result<(), TableError> {
        let refuse = |message| Err(RemoteError { kind: RemoteErrorKind::Limit, message }.into());
        for write in &self.writes {
            let row = RowId::new(&write.table, &write.key)?;
            match write.old {
                Some(_) => self.needs.extend(inserts::find(stored, &row)?),
                None => inserts::remember(&row, self.id, batch),
            }
        }
        let json = json::to_string(&self.describe())?;
        if let Err(message) = limits.check(self.writes.len(), json.len()) {
            return refuse(message);
        }
        let first = stored.range(OUTBOX, KeyRange::all(), Direction::Forward).next_key()?;
        if last_pushed(stored, OUTBOX)? - first.map_or(0, |key| pushed_number(&key)) > OUTBOX_BYTES_MAX {
            return refuse(format!(
                "The outbox is full: {} MiB of writes wait for the server.",
                OUTBOX_BYTES_MAX >> 20
            ));
        }
        batch.push(OUTBOX, json.as_bytes());
        Ok(())
    }

    /// `{id, writes}` with `needs` if there are any, or `{id, call}`, which an earlier server refuses to read.
    pub fn describe(&self) -> Datum {
        let id = |id: &u128| Datum::from(format!("{id:032x}"));
        let needs = (!self.needs.is_empty()).then(|| ("needs", Datum::array(self.needs.iter().map(id))));
        let work = match &self.call {
            Some(call) => ("call", call.describe()),
            None => ("writes", Datum::array(self.writes.iter().map(RowWrite::describe))),
        };
        Datum::object([("id", id(&self.id)), work].into_iter().chain(needs))
    }

    pub(crate) fn read(record: &Datum) -> Option<Self> {
        let id = |id: &Datum| u128::from_str_radix(id.as_str()?, 16).ok();
        let (writes, call) = match record.get("call") {
            Some(call) => (Vec::new(), Some(FunctionCall::read(&call)?)),
            None => (items(record, "writes", RowWrite::read)?, None),
        };
        let needs = if record.get("needs").is_some() { items(record, "needs", id)? } else { Vec::new() };
        let mutation = Self { id: id(&record.get("id")?)?, writes, needs: needs.into_iter().collect(), call };
        (mutation.needs.len() <= mutation.writes.len()).then_some(mutation)
    }
}

impl FunctionCall {
    fn describe(&self) -> Datum {
        Datum::object([
            ("db", Datum::String(self.database.clone())),
            ("name", Datum::String(self.name.clone())),
            ("arguments", self.arguments.clone()),
        ])
    }

    fn read(record: &Datum) -> Option<Self> {
        Some(Self {
            database: text(record, "db")?,
            name: text(record, "name")?,
            arguments: record.get("arguments")?,
        })
    }
}

impl MutationLimits {
    /// Explains why a mutation is too large.
    pub fn check(self, rows: usize, bytes: usize) -> Result<(), String> {
        let Self { bytes_max, rows_max } = self;
        if rows > rows_max {
            return Err(format!(
                "The write is too large: it has {rows} rows, and the server accepts {rows_max} at once."
            ));
        }
        if bytes + ENVELOPE_BYTES > bytes_max {
            return Err(format!(
                "The write is too large: its old and new rows have {bytes} bytes, and the server accepts {bytes_max} at once."
            ));
        }
        Ok(())
    }
}
