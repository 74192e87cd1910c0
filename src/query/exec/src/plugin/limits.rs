//! The fuel of a call, and the memory of an instance.

use std::sync::Arc;

use photondb_base::{Cancel, inline_budget};

use super::PluginError;
use crate::memory::{MemoryBudget, Purpose, Reservation};

/// The units of fuel that take as long as a step of [`inline_budget`].
const FUEL_PER_STEP: u64 = 32;
/// The bytes of new memory that are cleared in such a step.
const BYTES_PER_STEP: usize = 1024;

/// How much a call may still compute.
#[derive(Clone, Debug, Default)]
pub struct Fuel {
    used: u64,
    max: u64,
    cancel: Option<Cancel>,
}

impl Fuel {
    /// How much a runtime should compute between two calls of [`Fuel::spend`].
    pub const SLICE: u64 = 100_000;

    /// The fuel of a call that also ends when a flag is cancelled.
    pub fn new(max: u64, cancel: Option<Cancel>) -> Self {
        Self { used: 0, max, cancel }
    }

    /// The units that are left.
    pub fn left(&self) -> u64 {
        self.max.saturating_sub(self.used)
    }

    /// The units that were spent.
    pub fn used(&self) -> u64 {
        self.used
    }

    /// Counts some units. Fails if the call must end.
    pub fn spend(&mut self, units: u64) -> Result<(), PluginError> {
        self.used = self.used.saturating_add(units);
        if self.used > self.max {
            return Err(self.exhausted());
        }
        if self.cancel.as_ref().is_some_and(Cancel::is_cancelled) {
            return Err(PluginError::Unavailable("the query was cancelled".to_owned()));
        }
        before_steps(units.div_ceil(FUEL_PER_STEP) as usize)
    }

    /// The error of a call that needs more than is left.
    pub fn exhausted(&self) -> PluginError {
        PluginError::Limit(format!("it has exceeded its limit of {} units of fuel", self.max))
    }
}

fn before_steps(steps: usize) -> Result<(), PluginError> {
    inline_budget::before_steps(steps).map_err(|error| PluginError::Unavailable(error.to_string()))
}

/// Counts the memory of an instance. If that belongs to a query, the memory is part of its budget until this is dropped.
pub struct MemoryMeter {
    bytes: usize,
    bytes_max: usize,
    reservation: Option<(Arc<MemoryBudget>, Reservation)>,
}

impl MemoryMeter {
    /// A meter outside of any query.
    pub fn new(bytes_max: usize) -> Self {
        Self { bytes: 0, bytes_max, reservation: None }
    }

    pub(super) fn with_budget(self, budget: Option<&Arc<MemoryBudget>>) -> Self {
        Self {
            reservation: budget.map(|budget| (Arc::clone(budget), Reservation::new(Purpose::Plugins))),
            ..self
        }
    }

    /// The highest size so far.
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// Must be called before the instance grows to a total size.
    pub fn reach(&mut self, bytes: usize) -> Result<(), PluginError> {
        if bytes <= self.bytes {
            return Ok(());
        }
        if bytes > self.bytes_max {
            return Err(PluginError::Limit(format!(
                "it has exceeded its limit of {} bytes of memory",
                self.bytes_max
            )));
        }
        let more = bytes - self.bytes;
        before_steps(more / BYTES_PER_STEP)?;
        if let Some((budget, reservation)) = &mut self.reservation {
            reservation.grow(budget, more).map_err(|error| PluginError::Limit(error.to_string()))?;
        }
        self.bytes = bytes;
        Ok(())
    }
}
