//! The reports with which the servers keep each other informed.

use std::collections::HashMap;
use std::sync::Arc;

use photondb_storage::StorageError;
use photondb_table::byte_form::encode;

use crate::key_set::KeySet;
use crate::message::{Message, Report};
use crate::retention::Span;
use crate::sharding::Sharding;

/// A server whose last report is older counts as silent.
const SILENCE_MAX_US: u64 = 2_500_000;
/// A server that has missed two reports has probably failed. Others are asked first.
const DELAY_MAX_US: u64 = 1_100_000;
/// The snapshots of a silent server are still served for this long.
const READING_SILENCE_MAX_US: u64 = 15_000_000;

/// The last report of each other server, and when it arrived.
#[derive(Default)]
pub(crate) struct Reports(HashMap<u128, (Arc<Report>, u64)>);

impl Sharding {
    /// Sends the state of this server to all others, and releases the snapshots that they no longer need. Waits for the
    /// disk.
    pub fn report(&self) -> Result<(), StorageError> {
        let Some((_, others)) = self.is_used().then(|| self.network.members()).flatten() else {
            return Ok(());
        };
        let (snapshot, index, reading) = {
            let _unchanged = self.changing.lock();
            let snapshot = self.engine.snapshot();
            let index = (self.index_of)(snapshot.as_ref())?;
            self.retained.lock().note_report(index);
            (snapshot, index, self.epochs.write().advance(index))
        };
        let (stubs, position) = (KeySet::all_stubs(snapshot.as_ref())?, snapshot.position());
        drop(snapshot);
        let (mut needed, mut slowest): (Vec<Span>, u64) = (reading.clone(), index);
        for report in others.iter().filter_map(|server| self.report_within(*server, READING_SILENCE_MAX_US)) {
            needed.extend(&report.reading);
            slowest = slowest.min(report.index);
        }
        self.retained.lock().release(self.clock.monotonic_us(), &needed, slowest);
        self.engine.wait_durable(position)?;
        let message = encode(&Message::Report(Report { index, stubs, reading })).unwrap_or_default();
        others.into_iter().for_each(|server| self.network.send(server, message.clone()));
        Ok(())
    }

    /// Forgets the reports of all servers except these members. The documents of the others are gone.
    pub(crate) fn keep_reports_of(&self, members: &[u128]) {
        self.reports.lock().0.retain(|server, _| members.contains(server));
    }

    pub(crate) fn note_report(&self, from: u128, report: Report) {
        self.reports.lock().0.insert(from, (Arc::new(report), self.clock.monotonic_us()));
    }

    /// The last report of a server, unless that is silent.
    pub(crate) fn recent_report(&self, server: u128) -> Option<Arc<Report>> {
        self.report_within(server, SILENCE_MAX_US)
    }

    /// Whether there is no sign that a server has stopped.
    pub(crate) fn is_responsive(&self, server: u128) -> bool {
        self.report_within(server, DELAY_MAX_US).is_some() && !self.network.has_closed(server)
    }

    /// The last report of a server, if it is younger than a number of microseconds.
    pub(crate) fn report_within(&self, server: u128, age_max_us: u64) -> Option<Arc<Report>> {
        let (report, arrived_us) = self.reports.lock().0.get(&server).cloned()?;
        (self.clock.monotonic_us().saturating_sub(arrived_us) < age_max_us).then_some(report)
    }
}
