//! The values that servers exchange about commits and reads, and their byte form.

use bytes::Bytes;
use photondb_base::TableId;
use photondb_catalog::ServerId;
use photondb_table::{
    ByteForm, ByteFormError, ByteReader, ByteWriter, Evaluator, PartitionedTable, StoredRow, TableError,
    byte_form, byte_form_of_choice, byte_form_of_fields,
};

use crate::Result;

/// Identifies a joint commit. A fence has one too, because it ends like a commit that is never decided.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct CommitId(pub u128);

/// Identifies a snapshot or an attempt of a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ViewId {
    /// The server that runs it.
    pub server: ServerId,
    /// Its number there.
    pub number: u64,
}

/// A table as the sender knows it.
#[derive(Clone, Copy, Debug)]
pub struct TableVersion {
    /// The table.
    pub id: TableId,
    /// The version of its settings.
    pub version: u64,
}

impl From<&PartitionedTable> for TableVersion {
    fn from(table: &PartitionedTable) -> Self {
        Self { id: table.id, version: table.layout.version }
    }
}

/// The changed rows of a table.
pub type TableRows = (TableId, Vec<StoredRow>);

/// A joint commit that has taken effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Decision {
    /// Its place among all decisions.
    pub number: u64,
    /// The commit.
    pub commit: CommitId,
}

/// What a snapshot of the root says about the joint commits of one group.
#[derive(Clone, Debug, Default)]
pub struct Decisions {
    /// The number of the last decision for any group.
    pub through: u64,
    /// In ascending order. The group has applied all its decisions up to `through` that are not among them.
    pub entries: Vec<Decision>,
}

/// Which state of a group a reader gets. Each has all the reader's [`Decisions`].
#[derive(Clone, Debug)]
pub enum Cut {
    /// The newest one.
    Newest,
    /// The newest one without a later decision.
    AtDecision,
    /// The one that the reader's barrier has frozen. This ends the barrier.
    AtBarrier,
    /// Like `Newest`, and it is a position of the log, as feeds need.
    LoggedNewest,
    /// Like `AtDecision`, and it is a position of the log.
    LoggedAtDecision,
    /// The newest one, after which other writers of these tables wait until the reader commits.
    Reserving(Vec<TableId>),
}

/// Asks a group to freeze its visible state.
#[derive(Clone, Copy, Debug)]
pub struct BarrierRequest {
    /// The same in all groups. A reader only waits for those with lower ones.
    pub ticket: u64,
    /// After this time, the group goes on without the reader.
    pub duration_ms: u64,
}

/// How a group is asked to prepare a commit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Preparation {
    /// Together with the other groups. It must not wait for a commit that may be waiting for this one.
    Parallel,
    /// After the groups with lower ids, so it may wait.
    Ordered,
}

/// The answer to a request to prepare, unless that has failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Vote {
    /// The rows are logged, and the footprint is locked.
    Prepared,
    /// It would have had to wait.
    Blocked,
}

impl ByteForm for CommitId {
    fn write(&self, out: &mut ByteWriter) -> Option<()> {
        self.0.write(out)
    }

    fn read(input: &mut ByteReader<'_>) -> Result<Self, ByteFormError> {
        ByteForm::read(input).map(Self)
    }
}

byte_form_of_fields! {
    TableVersion { id, version }
    Decision { number, commit }
    Decisions { through, entries }
    BarrierRequest { ticket, duration_ms }
}

byte_form_of_choice! {
    Cut { Newest = 0, AtDecision = 1, AtBarrier = 2, LoggedNewest = 3, LoggedAtDecision = 4, Reserving(it) = 5 }
    Preparation { Parallel = 0, Ordered = 1 }
    Vote { Prepared = 0, Blocked = 1 }
}

/// The bytes of a value. If it has a function without a byte form, they are empty, and cannot be decoded.
pub fn encoded(value: &impl ByteForm) -> Bytes {
    byte_form::encode(value).unwrap_or_default().into()
}

/// Decodes a value without functions.
pub fn decoded<T: ByteForm>(bytes: Bytes) -> Result<T> {
    decoded_with(bytes, &byte_form::NoFunctions)
}

/// Decodes a value, and loads its functions.
pub fn decoded_with<T: ByteForm>(bytes: Bytes, evaluator: &dyn Evaluator) -> Result<T> {
    byte_form::decode(bytes, evaluator)
        .map_err(|error| TableError::unavailable(format!("A partition cannot be used: {error}.")))
}
