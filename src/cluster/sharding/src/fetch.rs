//! Asking other servers for documents.

use std::cell::Cell;

use bytes::Bytes;
use photondb_base::TreeId;
use photondb_storage::StorageError;
use photondb_storage::stub::{Stubbed, is_value_of, value_bytes};
use photondb_table::byte_form::{decode, encode};

use crate::message::Message;
use crate::sharding::{CallSize, Sharding};

/// How long a call waits for a server that is silent.
const SILENT_CALL_US: u64 = 1_000_000;
/// How long it waits for one that sends reports, but does not answer.
const CALL_US_MAX: u64 = 30_000_000;
/// Maximum size in bytes of the documents of a small call.
const SMALL_CALL_BYTES_MAX: usize = 16 * 1024;

/// Whether servers without recent reports are asked for a document that no other one has.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Silent {
    Asked,
    Skipped,
}

/// How long a call waits for a server.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Patience {
    /// While there is no sign that it has stopped, because another server may have the same documents.
    Short,
    /// Until it has been silent for long.
    Long,
}

/// Why a call has no answer.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Unanswered {
    /// The patience was short. The server may only be slow.
    Abandoned,
    Failed,
}

/// The search for the documents of some stubs.
struct Search<'a> {
    sharding: &'a Sharding,
    tree: TreeId,
    stubs: &'a [Stubbed],
    found: Vec<Option<Bytes>>,
    /// The servers that have not answered.
    failed: Vec<u128>,
}

impl Sharding {
    /// See [`Snapshot::fetch`](photondb_storage::Snapshot::fetch).
    pub(crate) fn fetch(
        &self,
        tree: TreeId,
        stubs: &[Stubbed],
        last_resort: Silent,
    ) -> Result<Vec<Option<Bytes>>, StorageError> {
        let mut search = Search::new(self, tree, stubs);
        let (Some((first, _)), Some(placed)) = (stubs.first(), self.placed(tree)) else {
            return Ok(search.found);
        };
        let map = placed.map;
        let servers = self.servers_for(&map.shards[map.shard_of(first)].replicas);
        for server in &servers {
            search.ask(*server, Patience::Short, |key| map.shards[map.shard_of(key)].is_on(*server));
        }
        if search.found.iter().all(Option::is_some) {
            return Ok(search.found);
        }
        let (mut reporting, silent): (Vec<u128>, Vec<u128>) =
            servers.into_iter().partition(|server| self.recent_report(*server).is_some());
        reporting.sort_by_cached_key(|server| !self.is_responsive(*server));
        // While a shard moves, its former replicas have the documents. They can pass to this server or another new
        // replica between two questions, so the second round is not in vain.
        for _ in 0..2 {
            reporting.iter().for_each(|server| search.ask(*server, Patience::Long, |_| true));
            search.ask_self()?;
        }
        for server in silent {
            if last_resort == Silent::Asked && search.found[0].is_none() {
                search.ask(server, Patience::Long, |_| true);
            }
        }
        Ok(search.found)
    }

    /// The documents that any of some servers has. Fails if one is missing, and a server has not answered.
    pub(crate) fn fetch_from_all(
        &self,
        tree: TreeId,
        stubs: &[Stubbed],
        servers: &[u128],
    ) -> Result<Vec<Option<Bytes>>, StorageError> {
        let mut search = Search::new(self, tree, stubs);
        // A document can pass from one to another between two questions.
        servers.iter().chain(servers).for_each(|server| search.ask(*server, Patience::Long, |_| true));
        let is_certain = search.failed.is_empty() || search.found.iter().all(Option::is_some);
        is_certain.then_some(search.found).ok_or(StorageError::Unreachable)
    }

    /// All other servers, beginning with these replicas.
    fn servers_for(&self, replicas: &[u128]) -> Vec<u128> {
        let mut others = self.network.members().map(|(_, others)| others).unwrap_or_default();
        others.sort_by_key(|server| {
            replicas.iter().position(|replica| replica == server).unwrap_or(usize::MAX)
        });
        others
    }

    fn call(
        &self,
        server: u128,
        message: Vec<u8>,
        size: CallSize,
        patience: Patience,
    ) -> Result<Bytes, Unanswered> {
        let (began_us, reason) = (self.clock.monotonic_us(), Cell::new(Unanswered::Failed));
        let is_worth_waiting = || {
            if patience == Patience::Short && !self.is_responsive(server) {
                reason.set(Unanswered::Abandoned);
                return false;
            }
            let limit_us = if self.recent_report(server).is_some() { CALL_US_MAX } else { SILENT_CALL_US };
            self.clock.monotonic_us().saturating_sub(began_us) < limit_us
        };
        let answer = is_worth_waiting().then(|| self.network.call(server, message, size, &is_worth_waiting));
        answer.flatten().ok_or(reason.get())
    }
}

impl<'a> Search<'a> {
    fn new(sharding: &'a Sharding, tree: TreeId, stubs: &'a [Stubbed]) -> Self {
        Self { sharding, tree, stubs, found: vec![None; stubs.len()], failed: Vec::new() }
    }

    /// The missing documents with certain keys: their places among all, and their stubs.
    fn missing(&self, is_wanted: impl Fn(&[u8]) -> bool) -> (Vec<usize>, Vec<Stubbed>) {
        let missing = self.stubs.iter().cloned().enumerate();
        missing.filter(|(place, (key, _))| self.found[*place].is_none() && is_wanted(key)).unzip()
    }

    fn note(&mut self, places: Vec<usize>, documents: Vec<Option<Bytes>>) {
        for (place, document) in places.into_iter().zip(documents) {
            // A wrong document counts as missing, so the next replica is asked for it.
            let (_, stub) = &self.stubs[place];
            self.found[place] = document.filter(|document| is_value_of(stub, document));
        }
    }

    /// Asks a server for the missing documents with certain keys.
    fn ask(&mut self, server: u128, patience: Patience, is_wanted: impl Fn(&[u8]) -> bool) {
        let (places, stubs) = self.missing(is_wanted);
        if places.is_empty() || self.failed.contains(&server) {
            return;
        }
        let bytes: usize = stubs.iter().map(|(_, stub)| value_bytes(stub)).sum();
        let size = if bytes <= SMALL_CALL_BYTES_MAX { CallSize::Small } else { CallSize::Large };
        let documents = encode(&Message::Fetch { tree: self.tree, stubs })
            .ok_or(Unanswered::Failed)
            .and_then(|message| self.sharding.call(server, message, size, patience))
            .and_then(|answer| decode(answer, self.sharding.evaluator.as_ref()).or(Err(Unanswered::Failed)));
        match documents {
            Ok(documents) => self.note(places, documents),
            Err(Unanswered::Abandoned) => {}
            Err(Unanswered::Failed) => self.failed.push(server),
        }
    }

    fn ask_self(&mut self) -> Result<(), StorageError> {
        let (places, stubs) = self.missing(|_| true);
        if !places.is_empty() {
            self.note(places, self.sharding.find(self.tree, &stubs)?);
        }
        Ok(())
    }
}
