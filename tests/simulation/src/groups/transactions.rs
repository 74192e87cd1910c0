//! Transactions, which the root's leader evaluates, validates and commits.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::time::Duration;

use photondb_protocol::coordinator::{self, Coordinator};
use photondb_protocol::leader::{self, Changes, Leader, Reads};
use photondb_protocol::{CommitId, Cut, Preparation, ROOT_GROUP, TableVersion, Vote};
use photondb_router::Access;
use photondb_storage::Batch;
use photondb_table::{StoredRow, TableError};

use super::catalog::ROOT_TABLE;
use super::executor::join_all;
use super::root::RootLeader;
use super::tables::{Query, Rows, Table, with_absent};
use super::term::unrepeated;
use super::view::View;
use super::{GroupMistake, Result};
use crate::Step;

/// What a transaction does.
#[derive(Clone, Debug, Default)]
pub(super) struct Plan {
    pub(super) reads: Vec<Read>,
    /// It appends a number to each of these rows, and adds an amount to its balance. The amounts total zero.
    pub(super) writes: BTreeMap<u64, i32>,
    /// The longest pause after each step.
    pub(super) pause_max: Duration,
}

#[derive(Clone, Debug)]
pub(super) enum Read {
    Key(u64),
    Range(Range<u64>),
    /// The rows of the same table whose lists are longer than that of a key, by the index.
    LongerThan(u64),
}

/// How an attempt gets its states.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Start {
    AtDecision,
    Newest,
    Moment,
    Reserving,
}

struct Attempt<'a> {
    root: &'a RootLeader,
    plan: &'a Plan,
    start: Start,
    view: View,
    steps: Vec<Step>,
    written: Rows,
}

impl Plan {
    fn tables(&self) -> BTreeSet<Table> {
        let read = self
            .reads
            .iter()
            .map(|(Read::Key(key) | Read::LongerThan(key) | Read::Range(Range { start: key, .. }))| key);
        read.chain(self.writes.keys()).map(|key| Table::of(*key)).collect()
    }
}

/// Runs a transaction. After a conflict, it may be repeated with a reservation.
pub(super) async fn run(root: &RootLeader, plan: &Plan) -> Result<()> {
    let host = &root.0.host;
    let start = if host.is_upgraded() && host.world.one_in(6) {
        Start::Moment
    } else {
        host.world.choose(&[Start::AtDecision, Start::Newest])
    };

    match attempt(root, plan, start).await {
        Err(TableError::Conflict | TableError::Moved) if host.is_upgraded() && host.world.one_in(2) => {
            // A slow one would leave the other clients little to do.
            let plan = Plan { pause_max: plan.pause_max / 10, ..plan.clone() };
            attempt(root, &plan, Start::Reserving).await?;
            host.world.summary.borrow_mut().reserved_commits += 1;
            Ok(())
        }
        result => result,
    }
}

async fn attempt(root: &RootLeader, plan: &Plan, start: Start) -> Result<()> {
    let host = &root.0.host;
    let world = &host.world;
    let called = world.now_us();
    let view = match start {
        Start::AtDecision => View::lazy(host, Cut::AtDecision).await?,
        Start::Newest | Start::Reserving => View::lazy(host, Cut::Newest).await?,
        Start::Moment => View::moment(host).await?,
    };

    let mut attempt = Attempt { root, plan, start, view, steps: Vec::new(), written: Rows::new() };
    if start == Start::Reserving {
        attempt.reserve().await?;
    }
    attempt.evaluate().await?;

    let position = world.judge.borrow_mut().begin(called, std::mem::take(&mut attempt.steps));
    let result = if !plan.writes.is_empty() {
        attempt.commit().await
    } else if start == Start::Moment {
        Ok(())
    } else {
        attempt.finish_reading().await
    };
    world.note(
        host.number,
        format_args!("transaction {position}, view {}, {start:?}: {result:?}", attempt.view.id.number),
    );
    world.judge.borrow_mut().end(position, &result, world.now_us());
    result
}

fn conflict_unless(is_valid: bool) -> Result<()> {
    if is_valid { Ok(()) } else { Err(TableError::Conflict) }
}

impl Attempt<'_> {
    async fn reserve(&mut self) -> Result<()> {
        let mut tables = BTreeMap::<u64, Vec<_>>::new();
        for table in self.plan.tables().into_iter().filter(|table| *table != ROOT_TABLE) {
            for group in self.view.home(table)?.groups {
                tables.entry(group).or_default().push(table.id());
            }
        }

        // In ascending order, like the commits that wait.
        for (group, tables) in tables {
            self.view.pin_groups(&[group], Cut::Reserving(tables)).await?;
        }
        Ok(())
    }

    async fn evaluate(&mut self) -> Result<()> {
        let world = &self.root.0.host.world;
        for read in &self.plan.reads {
            let rows = self.read(read).await?;
            self.steps.extend(rows.into_iter().map(|(key, row)| Step::Read { key, list: row.list }));
            if world.one_in(8) {
                self.validate_groups(Reads::New).await?;
            }
            world.sleep_up_to(self.plan.pause_max).await;
        }

        for (&key, amount) in &self.plan.writes {
            let mut row = self.read(&Read::Key(key)).await?.remove(&key).unwrap_or_default();
            let number = world.judge.borrow_mut().new_number();
            self.steps.extend([Step::Read { key, list: row.list.clone() }, Step::Append { key, number }]);

            row.list.push(number);
            row.balance += amount;
            self.written.insert(key, row);
        }
        world.sleep_up_to(self.plan.pause_max).await;
        Ok(())
    }

    /// The rows, also absent ones, whose next change would alter the result of a read.
    async fn read(&mut self, read: &Read) -> Result<Rows> {
        let (keys, query) = match *read {
            Read::Key(key) | Read::LongerThan(key) => (key..key + 1, Query::Keys(vec![key])),
            Read::Range(ref keys) => (keys.clone(), Query::Range(keys.clone())),
        };
        let table = Table::of(keys.start);
        let mut rows = with_absent(self.view.read(table, query).await?.rows, keys);

        if let Read::LongerThan(key) = read {
            let length = rows[key].length();
            let mut found = self.view.read(table, Query::Lengths(length + 1..u32::MAX.into())).await?;
            found.rows.append(&mut found.passed_over);

            // Those of the same length would enter the range.
            rows = with_absent(found.rows, table.keys());
            rows.retain(|_, row| row.length() >= length);
        }
        Ok(rows)
    }

    /// Those that it has read, without the root.
    fn groups(&self) -> Vec<u64> {
        self.view.groups_read.iter().copied().filter(|group| *group != ROOT_GROUP).collect()
    }

    async fn validate_groups(&self, which: Reads) -> Result<()> {
        let id = self.view.id;
        let validate = |group| {
            self.view.host.call(self.view.address(group), Access::Pinned, async move |replica| {
                leader::validate(&*replica.term()?, id, &*replica.pin(id)?, which).await
            })
        };
        let answers = join_all(self.groups().into_iter().map(validate)).await;
        answers.into_iter().try_for_each(|is_valid| conflict_unless(is_valid?))
    }

    /// Ends a transaction that has written nothing, and whose states need not be of one moment.
    async fn finish_reading(&self) -> Result<()> {
        let View { host, groups_read, is_in_doubt, root, .. } = &self.view;
        if groups_read.len() == 1 && !is_in_doubt {
            return Ok(());
        }
        self.validate_groups(Reads::All).await?;

        unrepeated(self.root.0.confirm().await)?;
        conflict_unless(root.read_set().validate(self.root.root().as_ref())?)?;

        // The copy that a move leaves behind never shows a change.
        let newest = host.catalog()?;
        for table in self.plan.tables() {
            conflict_unless(self.view.home(table)? == *newest.home(table))?;
        }
        host.world.summary.borrow_mut().validations += 1;
        Ok(())
    }

    fn rows_for(&self, group: u64) -> Result<Vec<(TableVersion, Vec<StoredRow>)>> {
        let mut tables = Vec::new();
        for table in self.plan.tables() {
            let home = self.view.home(table)?;
            let rows = self.written.range(table.keys()).filter(|(key, _)| home.group_of(**key) == group);
            let rows: Vec<_> = rows.map(|(key, row)| row.stored(*key)).collect();
            if !rows.is_empty() {
                tables.push((home.version_of(table), rows));
            }
        }
        Ok(tables)
    }

    async fn commit(&self) -> Result<()> {
        match self.groups()[..] {
            [] => self.commit_in_root(Batch::new()).await?,
            [group] if !self.view.groups_read.contains(&ROOT_GROUP) => self.commit_in_group(group).await?,
            _ => return self.commit_jointly().await,
        }
        self.view.host.world.summary.borrow_mut().local_commits += 1;
        Ok(())
    }

    async fn commit_in_root(&self, batch: Batch) -> Result<()> {
        let rows: Vec<_> =
            self.rows_for(ROOT_GROUP)?.into_iter().map(|(table, rows)| (table.id, rows)).collect();
        conflict_unless(self.root.0.log(&rows, batch, Some(self.view.root.clone())).await?)
    }

    async fn commit_in_group(&self, group: u64) -> Result<()> {
        let view = self.view.id;
        let tables = self.rows_for(group)?;
        let stored = self.view.host.call(self.view.address(group), Access::Write, async move |replica| {
            let pin = replica.pin(view)?;
            leader::commit(
                &*replica.term()?,
                &Changes { view, pin: &pin, tables: &tables, passes_fences: false },
            )
            .await
        });
        stored.await
    }

    async fn prepare(&self, group: u64, commit: CommitId, preparation: Preparation) -> Result<Vote> {
        let host = &self.view.host;
        let view = self.view.id;
        let tables = self.rows_for(group)?;
        let passes_fences = tables.is_empty() && host.world.makes(GroupMistake::PassFencesWithReads);

        // A lost vote leaves nothing unknown, because the commit is then never decided.
        let vote = host.call(self.view.address(group), Access::Pinned, async move |replica| {
            let pin = replica.pin(view)?;
            let changes = Changes { view, pin: &pin, tables: &tables, passes_fences };
            leader::prepare(&*replica.term()?, commit, &changes, preparation).await
        });
        vote.await
    }

    async fn commit_jointly(&self) -> Result<()> {
        let host = &self.view.host;
        let groups = self.groups();
        let first_round = if !host.is_upgraded() {
            Preparation::Sole
        } else if groups.len() == 1 || self.start == Start::Reserving {
            Preparation::Ordered
        } else {
            Preparation::Parallel
        };

        let ask = async |commit, some: &[u64], preparation| {
            join_all(some.iter().map(|group| self.prepare(*group, commit, preparation))).await
        };
        let commit = coordinator::prepare(self.root, &groups, first_round, ask).await?;
        host.world.preempt().await;

        let mut batch = Batch::new();
        coordinator::decide(self.root, commit, &groups, &mut batch);
        let decided = self.commit_in_root(batch).await;
        self.root.ledger(|ledger| ledger.end(commit));
        if decided.as_ref().is_err_and(|error| !error.is_outcome_unknown()) {
            self.root.abort(commit, &groups);
        }
        decided?;

        let root = self.root.clone();
        host.spawn(async move {
            // Only while an announcement is late do readers need the rows of prepared commits.
            let world = &root.0.host.world;
            world.sleep_up_to(Duration::from_millis(world.choose(&[1, 1, 20, 300]))).await;
            root.0.host.check_error("an announcement", coordinator::announce(&root, &groups).await);
        });

        let mut summary = host.world.summary.borrow_mut();
        summary.joint_commits += 1;
        summary.sole_commits += u64::from(first_round == Preparation::Sole);
        Ok(())
    }
}
