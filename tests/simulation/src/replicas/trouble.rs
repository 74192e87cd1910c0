//! Troubles that pass, with the errors that a server has meanwhile.

use std::time::Duration;

use photondb_reql::{Entity, Reason, ReqlError};
use photondb_sync::AttemptTime;

const TIME_LIMIT: Duration = Duration::from_secs(2);

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Trouble {
    Stall,
    RateLimit,
    NoMemory,
    FullDisk,
    /// The three steps in which the index of a rule is replaced.
    IndexDropped,
    IndexMissing,
    IndexBuilding,
    /// The columns have changed during the request.
    Altered,
    /// The shapes exceed a limit. Writes are not affected.
    LargeShapes,
}

impl Trouble {
    pub(super) const ALL: [Self; 9] = [
        Self::Stall,
        Self::RateLimit,
        Self::NoMemory,
        Self::FullDisk,
        Self::IndexDropped,
        Self::IndexMissing,
        Self::IndexBuilding,
        Self::Altered,
        Self::LargeShapes,
    ];

    pub(super) fn error(self) -> ReqlError {
        let limit = ReqlError::resource_limit("A limit is reached.");
        let failure = ReqlError::op_failed("It has failed.");
        let stalled = AttemptTime { elapsed: TIME_LIMIT * 2, computed: TIME_LIMIT / 100 };
        match self {
            Self::Stall if stalled.is_cut_short(TIME_LIMIT, TIME_LIMIT) => failure,
            Self::Stall | Self::LargeShapes => limit,
            Self::RateLimit => limit.because(Reason::RateLimited),
            Self::NoMemory => limit.because(Reason::Overloaded),
            Self::FullDisk => failure.because(Reason::DiskFull),
            Self::IndexDropped => failure.because(Reason::Dropped(Entity::Index)),
            Self::IndexMissing => failure.because(Reason::Missing(Entity::Index)),
            Self::IndexBuilding => failure,
            Self::Altered => failure.because(Reason::Dropped(Entity::Table)),
        }
    }
}
