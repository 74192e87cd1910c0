//! Simulates transactions that define tables and indexes, write, return to savepoints, and lose their leader. They run the real
//! catalog and tables, in turns, and are compared with a model. The network is left to the simulation of groups.

mod groups;
mod rows;
mod session;

use std::collections::BTreeMap;
use std::error::Error;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

use photondb_base::{Cancel, Random, Scheduler, SeededRandom};
use photondb_catalog::{
    Catalog, CatalogError, CatalogOptions, DEFAULT_TAG, LEVEL, PartitionStep, Server, ServerId, Table,
    TableOptions,
};
use photondb_datum::{Datum, key};
use photondb_storage::{Engine, KeyRange, MemoryEngine};
use photondb_table::{DatumRange, LocalShards, PartitionBy, ReadMode, ReadOp, Shards, Source, TableError};

use self::groups::{GROUPS, Groups};
use self::rows::{KEYS, Model, VALUES, document, new_tables};
use self::session::Session;
use crate::trace::Trace;
use crate::{Violation, describe_panic};

type Result<T, E = Box<dyn Error>> = std::result::Result<T, E>;

const DATABASE: &str = "test";
const PARTITIONED_TABLES: [&str; 2] = ["users", "orders"];
const SESSIONS: usize = 3;
const STEPS: u64 = 120;
/// The most tables that the sessions add.
const NEW_TABLES_MAX: usize = 2;

/// What has happened in a run without an error.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct DefinitionSummary {
    /// Identifies the sequence of all steps.
    pub trace: u64,
    /// Commits.
    pub commits: u64,
    /// Returns to savepoints.
    pub returns: u64,
    /// Indexes that were built.
    pub indexes: u64,
    /// Unique indexes that have met a duplicate.
    pub failed_indexes: u64,
    /// Writes that a unique index has refused.
    pub duplicates: u64,
    /// Tables that were replaced by copies.
    pub copies: u64,
    /// Changes of the leader.
    pub failovers: u64,
    /// Committed indexes that a group could not build.
    pub broken_indexes: u64,
}

/// Simulates definitions within transactions. Returns the first error.
pub fn run_definitions(seed: u64) -> Result<DefinitionSummary, Violation> {
    let mut trace = Trace::new(true);
    let run = || Scheduler::manual().scope(|| World::found(seed)?.run(&mut trace));
    let result = catch_unwind(AssertUnwindSafe(run)).map_err(|panic| describe_panic(panic.as_ref()));
    match result.and_then(|result| result.map_err(|error| error.to_string())) {
        Ok(summary) => Ok(DefinitionSummary { trace: trace.hash, ..summary }),
        Err(detail) => Err(Violation { seed, detail, events: trace.take_events() }),
    }
}

fn ensure(holds: bool, describe: impl FnOnce() -> String) -> Result<()> {
    if holds { Ok(()) } else { Err(describe().into()) }
}

/// Nothing else runs meanwhile, so any wait would last for ever. Work that is cancelled beforehand fails instead.
fn without_waiting<T>(what: &str, work: impl FnOnce() -> Result<T, CatalogError>) -> Result<T> {
    let cancel = Cancel::default();
    cancel.cancel();
    match cancel.scope(work) {
        Err(CatalogError::Table(TableError::Cancelled)) => Err(format!("{what} waits for ever").into()),
        result => Ok(result?),
    }
}

#[derive(Debug)]
enum Statement {
    Put { key: u32, value: u32 },
    Delete { key: u32 },
    CreateIndex { is_unique: bool },
    DropIndex,
    Rewrite,
}

#[derive(Debug)]
enum Step {
    Run(String, Statement),
    CreateTable,
    Save,
    Return,
    Commit,
    RollBack,
    FollowCatalog,
    FailOver,
}

/// The tables and the catalog of one term.
struct Leader {
    tables: Arc<LocalShards>,
    catalog: Arc<Catalog>,
}

impl Leader {
    fn elect(root: &Arc<dyn Engine>, groups: &Groups, seed: u64) -> Result<Self> {
        let tables = Arc::new(new_tables(root).with_partitions(Arc::new(groups.clone())));
        let tags = vec![DEFAULT_TAG.into()];
        let member = Server { id: ServerId(1), name: "one".into(), tags, level: LEVEL, ..Server::default() };
        let options = CatalogOptions { member: Some(member), ..CatalogOptions::default() };

        let random = Arc::new(SeededRandom::new(seed));
        let catalog = Catalog::open(Arc::clone(root), Arc::clone(&tables) as _, random, options)?;
        catalog.withdraw_proposals();
        Scheduler::current().finish_jobs();
        Ok(Self { tables, catalog })
    }

    /// Creates a table, and takes the director's steps unless it shares the groups of another one.
    fn create_partitioned(&self, name: &str) -> Result<()> {
        let options =
            TableOptions { partition: Some(PartitionBy::Key), shards: GROUPS, ..TableOptions::default() };
        drop(without_waiting("a creation", || self.catalog.edit().create_table(DATABASE, name, options))?);

        let state = self.catalog.state();
        let table = state.table(DATABASE, name)?;
        if table.partitioning.home.is_none() {
            let shards = state.wanted_shards(table, &[]);
            let begin = PartitionStep::Begin { table: table.id, shards, shares_targets: false };
            let (_, moving) = self.catalog.partition_step(begin)?;
            let version = moving.table(DATABASE, name)?.partitioning.version;
            self.catalog.partition_step(PartitionStep::Switch(table.id, version))?;
        }
        Ok(())
    }
}

struct World {
    random: SeededRandom,
    root: Arc<dyn Engine>,
    groups: Groups,
    leader: Leader,
    sessions: [Option<Session>; SESSIONS],
    committed: BTreeMap<String, Model>,
    summary: DefinitionSummary,
}

impl World {
    fn found(seed: u64) -> Result<Self> {
        let random = SeededRandom::new(seed);
        let root: Arc<dyn Engine> = Arc::new(MemoryEngine::new());
        let groups = Groups::new(&root);
        let leader = Leader::elect(&root, &groups, random.next_u64())?;
        PARTITIONED_TABLES.iter().try_for_each(|name| leader.create_partitioned(name))?;

        let committed = PARTITIONED_TABLES.map(|name| (name.to_owned(), Model::default())).into();
        let summary = DefinitionSummary::default();
        Ok(Self { random, root, groups, leader, sessions: Default::default(), committed, summary })
    }

    fn run(mut self, trace: &mut Trace) -> Result<DefinitionSummary> {
        for number in 0..STEPS {
            let session = self.random.below(SESSIONS as u64) as usize;
            let step = self.choose_step(session);
            let version = self.leader.catalog.state().version();
            trace.note(number * 1000, &[session as u64, version], || format!("session {session}: {step:?}"));

            self.take(session, step, &format!("n{number}"))?;
            self.check_open_transactions()?;
        }

        self.sessions.iter_mut().filter_map(Option::take).for_each(Session::roll_back);
        self.check_open_transactions()?;
        self.check_committed()?;
        self.check_failure_in_group()?;
        Ok(self.summary)
    }

    fn choose_step(&self, session: usize) -> Step {
        let below = |bound: u32| self.random.below(bound.into()) as u32;
        let statement = match below(100) {
            0..30 => Statement::Put { key: below(KEYS), value: below(VALUES) },
            30..35 => Statement::Delete { key: below(KEYS) },
            35..52 => Statement::CreateIndex { is_unique: below(3) > 0 },
            52..56 => Statement::DropIndex,
            56..60 => Statement::Rewrite,
            60..63 if self.committed.len() < PARTITIONED_TABLES.len() + NEW_TABLES_MAX => {
                return Step::CreateTable;
            }
            60..73 => return Step::Save,
            73..83 => return Step::Return,
            83..93 => return Step::Commit,
            93..96 => return Step::RollBack,
            96..99 => return Step::FollowCatalog,
            _ => return Step::FailOver,
        };

        let own = self.sessions[session].iter().flat_map(|session| session.tables.keys());
        let free = self.committed.keys().filter(|name| !self.is_locked(name));
        let names: Vec<_> = own.chain(free).collect();
        match names.get(below(names.len() as u32) as usize) {
            Some(name) => Step::Run(String::clone(name), statement),
            None => Step::Save,
        }
    }

    fn is_locked(&self, name: &str) -> bool {
        self.sessions.iter().flatten().any(|session| session.tables.contains_key(name))
    }

    fn take(&mut self, number: usize, step: Step, new_name: &str) -> Result<()> {
        let mut session =
            self.sessions[number].take().unwrap_or_else(|| Session::begin(&self.leader.catalog));
        session.advance()?;

        match step {
            Step::Run(name, statement) => self.execute(&mut session, &name, statement, new_name)?,
            Step::CreateTable => session.create_table(new_name)?,
            Step::Save => session.savepoints.push(session.point()),
            Step::Return => {
                let kept = self.random.below(session.savepoints.len() as u64) as usize + 1;
                session.savepoints.truncate(kept);
                if let Some(point) = session.savepoints.last().cloned() {
                    session.roll_back_to(point)?;
                    self.summary.returns += 1;
                }
            }
            Step::FollowCatalog => self.groups.follow()?,
            Step::Commit => {
                self.committed.extend(session.commit()?);
                self.summary.commits += 1;
                return self.check_committed();
            }
            Step::RollBack => {
                session.roll_back();
                return self.check_committed();
            }
            Step::FailOver => {
                drop(session);
                self.summary.failovers += 1;
                self.fail_over()?;
                return self.check_committed();
            }
        }
        self.sessions[number] = Some(session);
        Ok(())
    }

    /// Locks a table and runs a statement. One that fails is undone, and its transaction goes on.
    fn execute(
        &mut self,
        session: &mut Session,
        name: &str,
        statement: Statement,
        new_name: &str,
    ) -> Result<()> {
        let before = session.point();
        session.tables.entry(name.to_owned()).or_insert_with(|| self.committed[name].clone());

        match statement {
            Statement::Put { key, value } => {
                self.summary.duplicates += u64::from(!session.put(name, key, value)?)
            }
            Statement::Delete { key } => session.delete(name, key)?,
            Statement::CreateIndex { is_unique } => {
                if session.create_index(name, new_name, is_unique)? {
                    self.summary.indexes += 1;
                } else {
                    session.roll_back_to(before)?;
                    self.summary.failed_indexes += 1;
                }
            }
            Statement::DropIndex => session.drop_index(name)?,
            Statement::Rewrite => {
                session.rewrite(name)?;
                self.summary.copies += 1;
            }
        }
        Ok(())
    }

    /// The sessions end without cleaning up.
    fn fail_over(&mut self) -> Result<()> {
        self.sessions = Default::default();
        self.leader.tables.shut_down();
        self.leader = Leader::elect(&self.root, &self.groups, self.random.next_u64())?;
        Ok(())
    }

    fn check_open_transactions(&self) -> Result<()> {
        let root_rows = |table: &Table| Ok(self.root.snapshot().count(table.tree, &KeyRange::all())?);
        self.sessions.iter().flatten().try_for_each(|session| session.check(&self.leader.catalog, root_rows))
    }

    /// Compares what a reader outside of the transactions sees with the model.
    fn check_committed(&self) -> Result<()> {
        let Leader { tables, catalog } = &self.leader;
        let state = catalog.state();
        for (name, model) in &self.committed {
            let table = state.table(DATABASE, name)?;
            for key in 0..KEYS {
                let found = tables.get(table.id, &Datum::from(key), ReadMode::Single, None)?;
                let expected = model.rows.get(&key).map(|value| document(key, *value));
                ensure(found == expected, || format!("{name} has {found:?} instead of {expected:?}"))?;
            }

            let names = table.indexes.keys().map(|index| index.as_str());
            ensure(names.eq(model.indexes.keys()), || format!("{name} has other indexes than {model:?}"))?;
            for index in table.indexes.values() {
                let source = Source::Index { index: index.id, ranges: vec![DatumRange::all()] };
                let entries = tables.count(&ReadOp::new(table.id, source))? as usize;
                ensure(entries == model.rows.len(), || {
                    format!("{} of {name} has {entries} entries", index.name)
                })?;
            }

            let is_settled = table.partitioning.pending.is_empty() || self.is_locked(name);
            ensure(is_settled, || format!("{name} has a pending index that no transaction owns"))?;
        }

        let is_idle = self.sessions.iter().all(Option::is_none);
        let has_copies = state.partitioned_tables().count() > PARTITIONED_TABLES.len();
        ensure(!(is_idle && has_copies), || "the copy of a table outlives its transaction".to_owned())
    }

    /// A group that cannot build a committed unique index must make it a failed one, at the latest under the next leader.
    fn check_failure_in_group(&mut self) -> Result<()> {
        let Some(name) = PARTITIONED_TABLES.into_iter().find(|name| self.committed[*name].has_unique_index())
        else {
            return Ok(());
        };
        let id = self.leader.catalog.state().table(DATABASE, name)?.id;
        let twin = |key: u32| (key::encode_primary(&key.into()).expect("a key"), Some(document(key, VALUES)));
        self.groups.smuggle(id, &[KEYS, KEYS + 1].map(twin))?;

        self.fail_over()?;
        let indexes: usize = self.committed.values().map(|model| model.indexes.len()).sum();
        (0..indexes).for_each(|_| Scheduler::current().step());

        for index in self.leader.catalog.state().table(DATABASE, name)?.indexes.values() {
            let progress = self.leader.tables.index_progress(id, index.id)?;
            let has_failed = !index.ready && !progress.ready && progress.error.is_some();
            ensure(has_failed == index.kind.is_unique(), || {
                format!("{} is reported as {progress:?}", index.name)
            })?;
            self.summary.broken_indexes += u64::from(has_failed);
        }
        Ok(())
    }
}
