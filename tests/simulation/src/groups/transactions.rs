//! Transactions. This evaluates them, and stores their rows in the root. `photondb_protocol::commit` ends them in the groups.

use std::collections::BTreeMap;
use std::ops::Range;
use std::rc::Rc;
use std::time::Duration;

use photondb_protocol::commit::{self, Committed, Writes};
use photondb_protocol::coordinator::{self, Coordinator};
use photondb_protocol::leader::{Leader, Reads};
use photondb_protocol::{ROOT_GROUP, TableRows};
use photondb_storage::Batch;
use photondb_table::{StoredRow, TableError, ViewKind};

use super::Result;
use super::host::Host;
use super::root::RootLeader;
use super::tables::{Query, Rows, Table, with_absent};
use super::view::View;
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

struct Attempt<'a> {
    plan: &'a Plan,
    view: &'a mut View,
    steps: Vec<Step>,
    written: Rows,
}

/// Runs a transaction at the root's leader.
pub(super) async fn run(root: &RootLeader, plan: &Plan) -> Result<()> {
    run_at(&root.0.host, Some(root), plan).await
}

/// Runs a transaction at any server. It fails if it writes, and uses more than one group.
pub(super) async fn run_at_follower(host: &Rc<Host>, plan: &Plan) -> Result<()> {
    run_at(host, None, plan).await?;
    host.world.summary.borrow_mut().follower_transactions += 1;
    Ok(())
}

/// After a conflict, the transaction may be repeated in the way that ends starvation.
async fn run_at(host: &Rc<Host>, root: Option<&RootLeader>, plan: &Plan) -> Result<()> {
    let world = &host.world;
    let called = world.now_us();
    let mut view = if world.one_in(6) {
        View::moment(host, ViewKind::Transaction).await?
    } else {
        View::lazy(host, world.choose(&[ViewKind::Transaction, ViewKind::Write])).await?
    };
    view.opens_tables_late = world.one_in(3);

    match attempt(&mut view, root, plan, called).await {
        Err(TableError::Conflict | TableError::Moved) if world.one_in(2) => {}
        result => return result,
    }

    // A slow one would leave the other clients little to do.
    let plan = Plan { pause_max: plan.pause_max / 10, ..plan.clone() };
    // It is still the same transaction for its client, so it may take effect at any time since the first call.
    if root.is_none() && plan.writes.is_empty() {
        return attempt(&mut View::moment(host, ViewKind::Transaction).await?, root, &plan, called).await;
    }
    let mut reserved = View::from(commit::reserve(&view.state).await);
    drop(view);
    attempt(&mut reserved, root, &plan, called).await?;
    world.summary.borrow_mut().reserved_commits += 1;
    Ok(())
}

async fn attempt(view: &mut View, root: Option<&RootLeader>, plan: &Plan, called: u64) -> Result<()> {
    let host = Rc::clone(&view.host);
    let world = &host.world;
    let mut attempt = Attempt { plan, view, steps: Vec::new(), written: Rows::new() };
    attempt.evaluate().await?;
    let Attempt { view, steps, written, .. } = attempt;

    let position = world.judge.borrow_mut().begin(called, steps);
    let result = if written.is_empty() {
        finish_reading(view).await
    } else {
        let rows = written.iter().map(|(key, row)| (Table::of(*key), *key, row.stored(*key)));
        store(view, root, rows.collect()).await
    };
    world.note(host.number, format_args!("transaction {position}, view {}: {result:?}", view.number()));
    world.judge.borrow_mut().end(position, &result, world.now_us());
    result
}

fn conflict_unless(is_valid: bool) -> Result<()> {
    if is_valid { Ok(()) } else { Err(TableError::Conflict) }
}

impl Attempt<'_> {
    async fn evaluate(&mut self) -> Result<()> {
        let world = Rc::clone(&self.view.host.world);
        for read in &self.plan.reads {
            let rows = self.read(read).await?;
            self.steps.extend(rows.into_iter().map(|(key, row)| Step::Read { key, list: row.list }));
            if world.one_in(8) {
                conflict_unless(commit::validate(&self.view.state, Reads::New).await?)?;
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
}

async fn finish_reading(view: &View) -> Result<()> {
    if view.state.read_groups().is_empty() {
        return Ok(());
    }
    let is_root_unchanged =
        || Ok(view.root.read_set().validate(view.host.root().store.newest().trees.as_ref())?);
    conflict_unless(commit::validate_read_only(&view.state, view.uses_root, is_root_unchanged).await?)
}

/// Commits some rows, each with its table and its key. `root` is `None` at a follower.
pub(super) async fn store(
    view: &mut View,
    root: Option<&RootLeader>,
    rows: Vec<(Table, u64, StoredRow)>,
) -> Result<()> {
    let mut by_group = BTreeMap::<_, Vec<_>>::new();
    for (table, key, row) in rows {
        by_group.entry((view.home(table)?.group_of(key), table)).or_default().push(row);
    }
    let mut writes = Writes { uses_root: view.uses_root, ..Writes::default() };
    let mut root_rows = Vec::new();
    for ((group, table), rows) in by_group {
        if group == ROOT_GROUP {
            root_rows.push((table.id(), rows));
        } else {
            writes.rows.entry(group).or_default().push((view.home(table)?.version_of(table), rows));
        }
    }

    let world = &view.host.world;
    let leader = || root.cloned().ok_or_else(|| TableError::unavailable("It needs the leader of the root."));
    if view.state.read_groups().is_empty() {
        store_in_root(view, &leader()?, &root_rows, Batch::new()).await?;
        world.summary.borrow_mut().local_commits += 1;
        return Ok(());
    }
    let Committed::Prepared(commit, groups) = commit::commit(&view.state, &writes, leader).await? else {
        world.summary.borrow_mut().local_commits += 1;
        return Ok(());
    };
    world.preempt().await;

    let root = leader()?;
    let mut batch = Batch::new();
    coordinator::decide(&root, commit, &groups, &mut batch);
    let decided = store_in_root(view, &root, &root_rows, batch).await;
    root.ledger(|ledger| ledger.end(commit));
    if decided.as_ref().is_err_and(|error| !error.is_outcome_unknown()) {
        root.abort(commit, &groups);
    }
    decided?;

    view.host.spawn(async move {
        // Only while an announcement is late do readers need the rows of prepared commits.
        let world = &root.0.host.world;
        world.sleep_up_to(Duration::from_millis(world.choose(&[1, 1, 20, 300]))).await;
        root.0.host.check_error("an announcement", coordinator::announce(&root, &groups).await);
    });
    world.summary.borrow_mut().joint_commits += 1;
    Ok(())
}

async fn store_in_root(view: &View, root: &RootLeader, rows: &[TableRows], batch: Batch) -> Result<()> {
    conflict_unless(root.0.log(rows, batch, Some(view.root.clone())).await?)
}
