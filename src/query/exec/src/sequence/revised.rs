//! Reads whose plan changes on the way: when work in advance has become worthwhile, or a chosen index is dropped.
//!
//! All plans of a sequence read its documents in the same order, so one can continue at the [`Position`] of another. Only the
//! *head* of a sequence is replaced: the read of its table, with the stages up to the first join or `concatMap`.

use std::ops::Bound::{Excluded, Included, Unbounded};
use std::sync::Arc;

use hashbrown::HashSet;
use parking_lot::Mutex;
use photondb_base::{IndexId, invariant};
use photondb_datum::{Datum, key};
use photondb_reql::{Entity, Reason};
use photondb_table::{Budget, DatumRange, Direction, KeyRange};

use crate::environment::Environment;
use crate::error::{EvalError, Result};
use crate::planner::{Proviso, ReadOrder, is_settled_by_first_batch};
use crate::sequence::batch::Batch;
use crate::sequence::machine::Output;
use crate::sequence::open::RowStream;
use crate::sequence::watch::{Position, Progress, Start, Watch};
use crate::sequence::{Sequence, Source, Stage, TableRead, TableSource};
use crate::tables::Read;

/// The description of the sequence in an explained query.
const BEGINS_AS_WRITTEN: &str = "begins as it is written; the index or the rewrite is only used if the beginning of \
                                 the table has too few rows";

/// The rows of a head.
struct RevisedRead {
    env: Arc<Environment>,
    /// The whole sequence before any rewrite.
    written: Sequence,
    order: ReadOrder,
    position: Option<Position>,
    /// See [`Progress::returned`].
    returned: Option<HashSet<Datum>>,
    /// Whether the plan must not change once the caller has a batch.
    settles: bool,
    state: State,
}

enum State {
    Reading(Plan),
    /// A plan has read its documents, and the next one is made when more rows are needed.
    Stopped,
    Ended,
}

/// A plan that is being read.
struct Plan {
    stream: Box<dyn RowStream>,
    /// See [`Proviso::index`].
    index: Option<IndexId>,
    watch: Option<Arc<Watch>>,
}

impl Sequence {
    /// Plans and opens a sequence whose rows are returned.
    pub(super) fn open_planned(mut self, env: &Arc<Environment>) -> Result<Box<dyn RowStream>> {
        if let Some(proviso) = Proviso::of_early_ender(env, &self)
            && let Some(written) = self.try_clone()
        {
            return self.open_revised(env, written, proviso);
        }
        let mut analysis = self.analyze(env, None);
        let written = analysis.as_ref().and_then(|_| self.try_clone());
        self.plan_with(env, analysis.as_deref_mut(), None)?;

        let proviso = analysis.as_ref().map(|it| it.proviso()).filter(|proviso| !proviso.is_empty());
        let (Some(written), Some(proviso)) = (written, proviso) else {
            return self.open_with(env, None, Output::Rows);
        };
        if let Some(explainer) = env.explainer() {
            if proviso.rows_max.is_some() {
                explainer.note(self.site, BEGINS_AS_WRITTEN);
            }
            return self.open_with(env, None, Output::Rows);
        }
        // A profile has one meter for all stages of a plan that stays.
        if env.profiler().is_some() && proviso.rows_max.is_none() && self.head_length() < self.stages.len() {
            return self.open_with(env, None, Output::Rows);
        }

        if let Some(analysis) = analysis {
            analysis.note_fruitless(&self);
        }
        self.open_revised(env, written, proviso)
    }

    fn open_revised(
        mut self,
        env: &Arc<Environment>,
        written: Self,
        proviso: Proviso,
    ) -> Result<Box<dyn RowStream>> {
        let (head, mut proviso) = self.take_planned_head(env, proviso)?;
        let order = std::mem::take(&mut proviso.order);
        let returned = matches!(order, ReadOrder::Value(_)).then(HashSet::new);
        let env = Arc::clone(env);
        let settles = is_settled_by_first_batch(&env, &written);
        let mut read =
            RevisedRead { env, written, order, position: None, returned, settles, state: State::Ended };
        read.begin(head, proviso)?;

        if matches!(self.source, Source::Table(_)) && self.stages.is_empty() {
            return Ok(Box::new(read));
        }
        let env = Arc::clone(&read.env);
        self.base_mut().source = Source::Stream(Box::new(read));
        self.open_with(&env, None, Output::Rows)
    }

    /// Whether a read has failed because an index that the planner chose for it is gone.
    pub(super) fn has_lost(&self, env: &Environment, index: Option<IndexId>, error: &EvalError) -> bool {
        let is_gone = || {
            let table = env.query().ok()?.open_table::<Read>(&self.base_read()?.table).ok()?;
            Some(!table.may_choose_index(index))
        };
        index.is_some() && (error.reason() == Reason::Dropped(Entity::Index) || is_gone() == Some(true))
    }

    fn head_length(&self) -> usize {
        self.stages.iter().take_while(|stage| !matches!(stage, Stage::ConcatMap(_))).count()
    }

    /// Removes the stages of the head, and returns them with its read.
    fn take_head(&mut self) -> Self {
        let base = self.base_mut();
        let Some(mut head) = base.try_clone() else { unreachable!("a planned sequence starts from a table") };
        head.take_stages(base.head_length());
        head.stages.iter().for_each(|_| base.remove_stage(0));
        head
    }

    /// The same after planning. The left side of a join then still needs a plan of its own.
    fn take_planned_head(&mut self, env: &Arc<Environment>, proviso: Proviso) -> Result<(Self, Proviso)> {
        let mut head = self.take_head();
        if matches!(self.source, Source::Table(_)) {
            return Ok((head, proviso));
        }
        (head.rows_needed, head.rows_read) = (self.rows_needed, self.rows_read);
        let of_head = head.plan(env)?;
        Ok((head, proviso.and(of_head)))
    }
}

impl RevisedRead {
    fn copy_as_written(&self) -> Sequence {
        self.written.try_clone().unwrap_or_else(|| unreachable!("a planned sequence starts from a table"))
    }

    fn revise(&mut self) -> Result<()> {
        let mut sequence = self.copy_as_written();
        Proviso::forget_early_ender(&self.env, &sequence);
        let proviso = sequence.plan(&self.env)?;
        let (head, proviso) = sequence.take_planned_head(&self.env, proviso)?;
        self.begin(head, proviso)
    }

    /// Whether the first batch should be filled before it is returned, because that is the last chance for a better plan.
    fn is_unsettled(&self) -> bool {
        self.settles
            && matches!(&self.state, State::Reading(Plan { watch: Some(watch), .. }) if watch.may_stop())
    }

    /// Called before a batch is returned. Returns whether more may follow.
    fn end_batch(&mut self) -> Result<bool> {
        if std::mem::take(&mut self.settles) {
            if let State::Stopped = self.state {
                self.state = State::Ended;
                self.revise()?;
            }
            if let State::Reading(Plan { watch: Some(watch), .. }) = &self.state {
                watch.never_stop();
            }
        }
        Ok(!matches!(self.state, State::Ended))
    }

    /// Continues with a plan.
    fn begin(&mut self, head: Sequence, proviso: Proviso) -> Result<()> {
        let index = proviso.index;
        self.open(head, proviso).or_else(|error| self.recover(index, error))
    }

    /// Continues as written if an index is gone, and otherwise returns the error.
    fn recover(&mut self, index: Option<IndexId>, error: EvalError) -> Result<()> {
        let can_continue = self.position.is_none() || !matches!(self.order, ReadOrder::Unknown);
        if !can_continue || !self.written.has_lost(&self.env, index, &error) {
            return Err(error);
        }
        self.open(self.copy_as_written().take_head(), Proviso::default())
    }

    fn open(&mut self, mut head: Sequence, proviso: Proviso) -> Result<()> {
        let are_documents = head.stages.iter().all(|stage| matches!(stage, Stage::Filter { .. }));
        let Source::Table(read) = &mut head.source else { unreachable!("a head reads a table") };
        let start = self.start(read)?.filter(|start| !read.begin_at(start));

        // Documents show the position themselves, so filters can still run on other servers.
        let needs_position = proviso.index.is_some() && !are_documents;
        if needs_position || start.is_some() || proviso.rows_max.is_some() || proviso.ledger.is_some() {
            head.watch = Some(Arc::new(Watch {
                primary_key: read.table.primary_key.clone(),
                is_in_key_order: matches!(self.order, ReadOrder::Keys),
                rows_max: proviso.rows_max.unwrap_or(u64::MAX).into(),
                start,
                ledger: proviso.ledger,
                progress: Mutex::new(Progress { returned: self.returned.clone(), ..Progress::default() }),
            }));
        }
        let watch = head.watch.clone();
        let stream = head.open_with(&self.env, None, Output::Rows)?;
        self.state = State::Reading(Plan { stream, index: proviso.index, watch });
        Ok(())
    }

    /// Where the next plan has to begin. `None` before the first document.
    fn start(&self, read: &TableRead) -> Result<Option<Start>> {
        let (document, is_included) = match &self.position {
            None => return Ok(None),
            Some(Position::Before(document)) => (document, true),
            Some(Position::After(document)) => (document, false),
        };
        invariant!(!matches!(self.order, ReadOrder::Unknown), "a read continues in a known order");

        let mut value = None;
        if let ReadOrder::Value(formula) = &self.order
            && let Some(function) = formula.to_function(&self.env)
        {
            let reached = function.of_row(&self.env, document)?;
            value = Some((function, reached));
        }
        let key = document.get(&read.table.primary_key).unwrap_or(Datum::Null);
        Ok(Some(Start { value, key, is_included, direction: read.order.unwrap_or(Direction::Forward) }))
    }

    /// Ends the current plan, and notes how far it has come.
    fn close(&mut self) {
        let State::Reading(Plan { stream, watch, .. }) = std::mem::replace(&mut self.state, State::Ended)
        else {
            return;
        };
        drop(stream);
        let Some(watch) = watch else { return };

        let Progress { rows, position, returned } = std::mem::take(&mut *watch.progress.lock());
        if let Some(Position::Before(_)) = position {
            self.state = State::Stopped;
        }
        self.written.rows_read += rows;
        self.position = position.or(self.position.take());
        self.returned = returned;
    }
}

impl RowStream for RevisedRead {
    fn next_batch(&mut self, budget: &Budget, out: &mut Vec<Datum>) -> Result<bool> {
        let mut batch = Batch::begin(budget, out);
        loop {
            let plan = match &mut self.state {
                State::Reading(plan) => plan,
                State::Ended => return Ok(false),
                State::Stopped => {
                    self.state = State::Ended;
                    self.revise()?;
                    continue;
                }
            };

            let index = plan.index;
            let results = out.len();
            let has_more = plan.stream.next_batch(&batch.left(out), out);
            if plan.watch.is_none() && index.is_some() && out.len() > results {
                self.position = out.last().cloned().map(Position::After);
            }
            match has_more {
                Ok(true) if self.is_unsettled() => self.env.check_cancelled()?,
                Ok(true) => return self.end_batch(),
                Ok(false) => self.close(),
                Err(error) => {
                    self.close();
                    self.recover(index, error)?;
                }
            }
            if batch.is_full(out) {
                return self.end_batch();
            }
        }
    }
}

impl TableRead {
    /// Leaves out documents before a start. Returns whether these are all of them.
    fn begin_at(&mut self, start: &Start) -> bool {
        let is_forward = start.direction == Direction::Forward;
        let rest = |end| match is_forward {
            true => DatumRange::new(end, Unbounded),
            false => DatumRange::new(Unbounded, end),
        };
        let rest = match (&mut self.source, &start.value) {
            (TableSource::Found(found), None) => {
                let Ok(key) = key::encode_primary_bound(&start.key) else { return false };
                let end = if start.is_included { Included(key) } else { Excluded(key) };
                found.retain(&if is_forward {
                    KeyRange::new(end, Unbounded)
                } else {
                    KeyRange::new(Unbounded, end)
                });
                return true;
            }
            (TableSource::All | TableSource::Between(_), Some((_, value))) => rest(Included(value.clone())),
            (TableSource::All | TableSource::Between(_), None) => rest(if start.is_included {
                Included(start.key.clone())
            } else {
                Excluded(start.key.clone())
            }),
            _ => return false,
        };
        self.source = TableSource::Between(match &self.source {
            TableSource::Between(range) => range.intersection(&rest),
            _ => rest,
        });
        start.value.is_none()
    }
}
