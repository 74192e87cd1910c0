//! Events: what a channel keeps for its readers, in memory or in a temporary file.

use std::sync::Arc;

use photondb_base::{LogId, LogPosition, LogPositions};
use photondb_datum::Datum;
use photondb_plan::feed::SharedRow;
use photondb_reql::ReqlError;
use photondb_table::byte_form::NoFunctions;
use photondb_table::{ByteForm, ByteReader, ByteWriter, Change};
use smallvec::SmallVec;

use crate::context::FeedContext;
use crate::gauge::{ALLOCATION_BYTES, Charge, Gauge};
use crate::limits::{BACKLOG_MEMORY_BYTES_MAX, BACKLOG_MEMORY_BYTES_MIN};
use crate::shared_change::{SharedChange, copy, datum_bytes};
use crate::spill::{Extent, Spill};

/// The first bytes of the two kinds of records in temporary files.
const CHANGE_RECORD: u8 = 0;
const ROWS_RECORD: u8 = 1;

/// Where a change is in the logs.
type Recorded = (LogId, LogPosition);

/// An element of a channel. Clones share their content.
#[derive(Clone)]
pub(crate) enum Event {
    /// A change whose rows have yet to be computed. All channels of its table share it.
    Change(Arc<SharedChange>),
    Rows(Arc<Rows>),
    /// One of the first two in a temporary file.
    Spilled(Extent),
    /// So many changes are missing here.
    Lost(u64),
    /// The error that ends the feed.
    Failed(Arc<ReqlError>),
}

/// Finished rows, which all readers of a channel share.
pub(crate) struct Rows {
    /// Usually there is one.
    pub(crate) rows: SmallVec<[Arc<SharedRow>; 1]>,
    /// `None` unless they are those of a change.
    recorded: Option<Recorded>,
    /// The change, if it is to be stored instead of the rows.
    source: Option<Arc<SharedChange>>,
    bytes: usize,
    _charge: Charge,
}

impl Rows {
    pub(crate) fn new(rows: Vec<Datum>, gauge: &Arc<Gauge>) -> Self {
        let row_bytes = |row| size_of::<SharedRow>() + ALLOCATION_BYTES + datum_bytes(row);
        let bytes = rows.iter().map(row_bytes).sum::<usize>();

        // A reader adds the JSON text of the rows, which has a similar size.
        let _charge = Charge::new(gauge, size_of::<Self>() + ALLOCATION_BYTES + 2 * bytes);
        let rows = rows.into_iter().map(|row| Arc::new(SharedRow::new(row))).collect();
        Self { rows, recorded: None, source: None, bytes, _charge }
    }

    /// Notes the change from which the rows were computed, and keeps it.
    pub(crate) fn with_source(self, source: Arc<SharedChange>) -> Self {
        Self { recorded: Some((source.change.log, source.change.position)), source: Some(source), ..self }
    }

    /// Forgets the change if the rows are much smaller. Otherwise it is cheaper to store, because channels share it.
    pub(crate) fn without_large_source(mut self) -> Self {
        self.source.take_if(|source| source.bytes() > 4 * self.bytes);
        self
    }

    fn copied(&self, gauge: &Arc<Gauge>) -> Self {
        let rows = self.rows.iter().map(|row| copy(row.datum())).collect();
        Self { recorded: self.recorded, ..Self::new(rows, gauge) }
    }
}

impl Event {
    /// The size of its change or its rows in memory, in bytes.
    pub(crate) fn bytes(&self) -> usize {
        match self {
            Self::Change(change) => change.bytes(),
            Self::Rows(rows) => rows.bytes,
            Self::Spilled(_) | Self::Lost(_) | Self::Failed(_) => 0,
        }
    }

    /// Number of changes that a reader misses without it.
    pub(crate) fn change_count(&self) -> u64 {
        if let Self::Lost(count) = self { *count } else { 1 }
    }

    fn shared_change(&self) -> Option<&Arc<SharedChange>> {
        match self {
            Self::Change(change) => Some(change),
            Self::Rows(rows) => rows.source.as_ref(),
            Self::Spilled(_) | Self::Lost(_) | Self::Failed(_) => None,
        }
    }

    pub(crate) fn change(&self) -> Option<&Arc<Change>> {
        self.shared_change().map(|shared| &shared.change)
    }

    /// Whether a state at some log positions includes it. It must not be spilled.
    pub(crate) fn is_included(&self, positions: &LogPositions) -> bool {
        let recorded = match self {
            Self::Rows(rows) => rows.recorded,
            other => other.change().map(|change| (change.log, change.position)),
        };
        recorded.is_some_and(|(log, position)| positions.include(log, position))
    }

    /// The form in which it waits for a slow reader whose backlog has some size: a copy that keeps no pages of the table
    /// in memory, or a record on disk. `None` if neither has room.
    pub(crate) fn stored(&self, context: &FeedContext, backlog_bytes: u64) -> Option<Self> {
        if !matches!(self, Self::Change(_) | Self::Rows(_)) {
            return Some(self.clone());
        }

        let gauge = &context.gauge;
        let in_memory = || (!gauge.is_full()).then(|| self.copied(gauge));
        let on_disk = || self.spill(context.spill.get()?).map(Self::Spilled);

        // Half of the memory is left to small backlogs. Each would keep a whole file from being deleted. A change that
        // comes from a file is only shared with other channels there.
        let is_on_disk = self.shared_change().is_some_and(|change| change.is_loaded());
        let bytes_max = if gauge.is_half_full() || is_on_disk {
            BACKLOG_MEMORY_BYTES_MIN
        } else {
            BACKLOG_MEMORY_BYTES_MAX
        };
        if backlog_bytes <= bytes_max as u64 {
            in_memory().or_else(on_disk)
        } else {
            on_disk().or_else(in_memory)
        }
    }

    fn copied(&self, gauge: &Arc<Gauge>) -> Self {
        match (self.shared_change(), self) {
            (Some(change), _) => Self::Change(change.compacted()),
            (None, Self::Rows(rows)) => Self::Rows(Arc::new(rows.copied(gauge))),
            (None, other) => other.clone(),
        }
    }

    fn spill(&self, spill: &Spill) -> Option<Extent> {
        let Some(change) = self.shared_change() else { return spill.write(&self.encode()?) };
        if let Some(extent) = change.extent() {
            return Some(extent);
        }

        let extent = spill.write(&self.encode()?)?;
        change.set_extent(&extent);
        Some(extent)
    }

    fn encode(&self) -> Option<Vec<u8>> {
        let mut out = ByteWriter::default();
        match (self.change(), self) {
            (Some(change), _) => {
                out.byte(CHANGE_RECORD);
                Change::write(change, &mut out)?;
            }
            (None, Self::Rows(rows)) => {
                out.byte(ROWS_RECORD);
                rows.recorded.write(&mut out)?;
                rows.rows.iter().map(|row| row.datum().clone()).collect::<Vec<_>>().write(&mut out)?;
            }
            (None, _) => return None,
        }
        Some(out.into_bytes())
    }

    /// Reads it into memory if it is spilled. It is lost if its record is gone.
    pub(crate) fn load(&mut self, gauge: &Arc<Gauge>) {
        if let Self::Spilled(extent) = self {
            *self = Self::decode(extent, gauge).unwrap_or(Self::Lost(1));
        }
    }

    fn decode(extent: &Extent, gauge: &Arc<Gauge>) -> Option<Self> {
        let mut input = ByteReader::new(extent.read()?, &NoFunctions);
        if input.byte().ok()? == CHANGE_RECORD {
            return Some(Self::Change(SharedChange::loaded(Change::read(&mut input).ok()?, extent, gauge)));
        }

        let recorded = ByteForm::read(&mut input).ok()?;
        let rows = ByteForm::read(&mut input).ok()?;
        Some(Self::Rows(Arc::new(Rows { recorded, ..Rows::new(rows, gauge) })))
    }
}
