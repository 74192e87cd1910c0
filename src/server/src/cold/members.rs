//! What the leader asks the other members: whether they reach a storage, which files they have, and which they may still read.

use std::sync::Arc;
use std::time::Duration;

use photondb_base::{TableId, TreeId};
use photondb_catalog::{ServerId, State};
use photondb_datum::Datum;
use photondb_storage::StorageError;
use photondb_storage::cold::oldest_generation;
use photondb_table::cold::{ColdError, Depth, Ledger, StorageDefinition};
use uuid::Uuid;

use super::storages::Reach;
use super::{ColdTier, TierError};

const GENERATION_REPORT: &str = "cold_generation";
const FILES_REPORT: &str = "cold_files";
/// Number of files about which a member is asked at once. It has to answer within two seconds.
const FILES_PER_QUESTION: usize = 32;
const PROBE_REPORT: &str = "cold_probe";
/// A member may not have applied the definition of a storage yet, so it is asked several times.
const PROBE_ATTEMPTS: usize = 3;
const PROBE_PAUSE: Duration = Duration::from_millis(200);

/// A storage, and the members that have read a probe from it.
pub(super) type SharedStorage = (Arc<StorageDefinition>, Vec<ServerId>);

/// What one server has made of a probe.
pub(super) struct ProbeResult {
    server: ServerId,
    has_answered: bool,
    pub(super) reach: Reach,
}

/// Which other members have a file.
#[derive(Default)]
pub(super) struct Holders {
    pub(super) known: Vec<ServerId>,
    /// Those that have not answered.
    pub(super) possible: Vec<ServerId>,
}

type Answer = fn(&ColdTier, &Datum) -> Result<Datum, TierError>;

impl ColdTier {
    /// Makes this process answer the questions of its leader.
    pub(crate) fn answer_leader(self: &Arc<Self>) {
        let answers: [(_, Answer); 3] = [
            (GENERATION_REPORT, Self::own_generation),
            (PROBE_REPORT, Self::read_probe),
            (FILES_REPORT, Self::own_files),
        ];
        for (name, answer) in answers {
            let tier = Arc::downgrade(self);
            let report = move |question: &Datum| {
                let Some(tier) = tier.upgrade() else { return Vec::new() };
                let server = Datum::string(tier.catalog.state().server().id.to_string());
                let answer = answer(&tier, question).unwrap_or_else(|error| Datum::string(error.to_string()));
                vec![Datum::object([("server", server), ("answer", answer)])]
            };
            self.process.reports.register(name, Arc::new(report));
        }
    }

    /// The answer of each other member, if it gives one. A string is an error.
    fn ask(&self, state: &State, report: &str, question: &Datum) -> Vec<(ServerId, Option<Datum>)> {
        let rows = self.process.peers().map(|peers| peers.reports(report, question)).unwrap_or_default();
        let others = state.members().iter().map(|member| member.id).filter(|id| *id != state.server().id);
        let answer = |id: ServerId| {
            let row = rows.iter().find(|row| row.get("server") == Some(Datum::string(id.to_string())));
            row.and_then(|row| row.get("answer"))
        };
        others.map(|id| (id, answer(id))).collect()
    }

    /// Whether this is a new leader that does not know its members yet.
    pub(super) fn lacks_members(&self, state: &State) -> bool {
        self.engine.is_replicated() && state.members().is_empty()
    }

    pub(super) fn check_members(&self, state: &State) -> Result<(), ColdError> {
        if self.lacks_members(state) {
            return Err(ColdError("The new leader does not know the other servers yet.".into()));
        }
        Ok(())
    }

    fn own_generation(&self, _question: &Datum) -> Result<Datum, TierError> {
        if let Some(reason) = self.ownership.refusal() {
            return Err(ColdError(reason).into());
        }
        Ok(Datum::Number(oldest_generation(self.engine.snapshot().as_ref())? as f64))
    }

    /// The lowest generation of any snapshot in the cluster. A member that does not answer keeps all files, because an
    /// emergency repair may continue with its data. So does a server whose directory is a copy.
    pub(super) fn oldest_generation(&self) -> Result<u64, StorageError> {
        let state = self.catalog.state();
        if self.lacks_members(&state) || self.ownership.refusal().is_some() {
            return Ok(0);
        }
        let own = oldest_generation(self.engine.snapshot().as_ref())?;
        let others = self.ask(&state, GENERATION_REPORT, &Datum::Null);
        *self.deletion_refusal.lock() = others.iter().find_map(|(id, answer)| {
            Some(format!("Server `{}`: {}", state.member(*id)?.name, answer.as_ref()?.as_str()?))
        });
        let generations = others.into_iter().map(|(_, answer)| answer.and_then(|answer| answer.as_number()));
        Ok(generations.map(|generation| generation.unwrap_or(0.0) as u64).fold(own, u64::min))
    }

    /// For each file in a question, whether this server can open it.
    fn own_files(&self, question: &Datum) -> Result<Datum, TierError> {
        let snapshot = self.engine.snapshot();
        let tree = question.get("tree").and_then(|tree| tree.as_number()).unwrap_or_default();
        let files = question.get("files").unwrap_or(Datum::Null);
        let mut answers = Vec::new();
        for number in files.as_array().into_iter().flatten().filter_map(|number| number.as_number()) {
            let record = Ledger(TreeId(tree as u64)).live_file(snapshot.as_ref(), number as u32)?;
            let record = record.ok_or_else(|| ColdError("the server does not know the file yet".into()))?;
            let store = self.storages()?.named(snapshot.as_ref(), &record.storage)?;
            answers.push(Datum::Bool(store.verify(&record.file, Depth::Footer)?.is_none()));
        }
        Ok(Datum::array(answers))
    }

    /// The holders of each of some files of a tree.
    pub(super) fn holders(&self, state: &State, tree: TreeId, files: &[u32]) -> Vec<Holders> {
        let mut all = Vec::new();
        for files in files.chunks(FILES_PER_QUESTION) {
            let numbers = Datum::array(files.iter().map(|number| Datum::from(*number)));
            let question = Datum::object([("tree", Datum::Number(tree.0 as f64)), ("files", numbers)]);
            let mut holders: Vec<Holders> = files.iter().map(|_| Holders::default()).collect();
            for (server, answer) in self.ask(state, FILES_REPORT, &question) {
                let mut answers = answer.iter().filter_map(Datum::as_array).flatten();
                for holders in &mut holders {
                    match answers.next().and_then(|answer| answer.as_bool()) {
                        Some(true) => holders.known.push(server),
                        Some(false) => {}
                        None => holders.possible.push(server),
                    }
                }
            }
            all.append(&mut holders);
        }
        all
    }

    fn read_probe(&self, question: &Datum) -> Result<Datum, TierError> {
        let text = |name| question.get(name).and_then(|value| value.as_text().cloned()).unwrap_or_default();
        let leader = ServerId(TableId::parse(&text("leader")).map_or(0, |id| id.0));
        let store = self.storages()?.named(self.engine.snapshot().as_ref(), &text("storage"))?;
        if store.read_probe(&probe_path(leader))? != text("content").as_bytes() {
            return Err(ColdError("the probe has another content than was written".into()).into());
        }
        Ok(Datum::Null)
    }

    /// Writes a probe, lets each server read it, and deletes it. The caller holds the lock of `shared`.
    pub(super) fn probe(&self, state: &State, storage: &StorageDefinition) -> Vec<ProbeResult> {
        let own = state.server();
        let content = Uuid::new_v4().to_string();
        let question = Datum::object([
            ("storage", Datum::String(storage.name.clone())),
            ("leader", Datum::string(own.id.to_string())),
            ("content", Datum::from(content.as_str())),
        ]);
        let mut answers = Vec::new();
        let written = self.open_store(storage).and_then(|store| {
            store.write_probe(&probe_path(own.id), content.as_bytes())?;
            let read = self.read_probe(&question);
            for _ in 0..PROBE_ATTEMPTS {
                answers = self.ask(state, PROBE_REPORT, &question);
                if answers
                    .iter()
                    .all(|(id, answer)| answer.as_ref().map_or(!state.is_connected(*id), Datum::is_null))
                {
                    break;
                }
                std::thread::sleep(PROBE_PAUSE);
            }
            store.delete(&probe_path(own.id))?;
            read.map(drop)
        });
        let others = answers.into_iter().filter_map(|(id, answer)| {
            let error = answer.as_ref().map_or(Some("it has not answered"), Datum::as_str);
            let result = error.map_or(Ok(()), |error| Err(ColdError(error.to_owned())));
            let reach = (state.member(id)?.name.clone(), result);
            Some(ProbeResult { server: id, has_answered: answer.is_some(), reach })
        });
        let written = written.map_err(|error| ColdError(error.to_string()));
        let own = ProbeResult { server: own.id, has_answered: true, reach: (own.name.clone(), written) };
        std::iter::once(own).chain(others).collect()
    }

    /// Fails unless all members that are ready or answer read what this one writes to a storage. Each is asked once.
    pub(super) fn check_shared(
        &self,
        state: &State,
        storage: &Arc<StorageDefinition>,
    ) -> Result<(), ColdError> {
        let ready = state.members().iter().filter(|member| member.is_ready && member.id != state.server().id);
        let ready: Vec<ServerId> = ready.map(|member| member.id).collect();
        self.check_members(state)?;
        if ready.is_empty()
            && state.members().iter().filter(|member| member.votes || member.is_nonvoting).count() <= 1
        {
            return Ok(());
        }
        let mut shared = self.shared.lock();
        let is_known = |(known, members): &SharedStorage| {
            known == storage && ready.iter().all(|id| members.contains(id))
        };
        if shared.get(&storage.name).is_some_and(is_known) {
            return Ok(());
        }
        let results = self.probe(state, storage);
        // Right after an election, no member is known to be ready. One must still read it.
        let is_alone = results.iter().filter(|result| result.reach.1.is_ok()).count() <= 1;
        // A restarted member serves clients before the catalog lists it as ready, so each answer counts.
        for ProbeResult { server: id, has_answered, reach: (server, result) } in results {
            if let Some(error) = result.err().filter(|_| is_alone || has_answered || ready.contains(&id)) {
                let name = &storage.name;
                return Err(ColdError(format!(
                    "All servers must share storage `{name}`, but `{server}` cannot use it: {error}"
                )));
            }
        }
        shared.insert(storage.name.clone(), (Arc::clone(storage), ready));
        Ok(())
    }
}

/// Always the same for a server, so that its next probe removes what a crash has left.
fn probe_path(leader: ServerId) -> String {
    format!("_probe-{leader}")
}
