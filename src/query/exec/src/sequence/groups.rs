//! The results of groups. They are in memory, or in a stream that is merged from temporary files if
//! there are too many.

use std::collections::BTreeMap;
use std::sync::Arc;

use photondb_datum::{Datum, DatumRef};
use photondb_reql::TermId;
use photondb_table::Budget;

use crate::environment::Environment;
use crate::error::Result;
use crate::function::{Function, NativeFunction};
use crate::memory::{Purpose, Reservation};
use crate::row_expression::{Answer, Fallback};
use crate::sequence::open::{INNER_BUDGET, RowStream};
use crate::sequence::sources::MergeStream;
use crate::sequence::terminal::{Partial, Terminal, mismatch};
use crate::sequence::{Batch, into_grouped_datum};
use crate::sort::{Sorter, Taken};
use crate::terms::order::OrderKeys;
use crate::typed::without_keys;

/// The groups of a sequence with their values.
pub(crate) enum Groups {
    Few(BTreeMap<Datum, Datum>),
    /// Pairs of group and value, in the order of the groups.
    Many(Box<dyn RowStream>),
}

impl Groups {
    /// Collects all groups in memory. Fails if there is not enough.
    pub(crate) fn collect(self, env: &Arc<Environment>) -> Result<BTreeMap<Datum, Datum>> {
        let mut stream = match self {
            Self::Few(groups) => return Ok(groups),
            Self::Many(stream) => stream,
        };
        let (mut groups, mut memory) = (BTreeMap::new(), Reservation::new(Purpose::Groups));
        let mut pairs = Vec::new();
        loop {
            env.check_cancelled()?;
            let more = stream.next_batch(&INNER_BUDGET, &mut pairs)?;
            for pair in pairs.drain(..) {
                memory.grow(&env.memory, size_of::<Datum>() + pair.unguarded_bytes())?;
                let (group, value) = split(&pair)?;
                groups.insert(group, value);
            }
            if !more {
                return Ok(groups);
            }
        }
    }

    /// Converts the groups to grouped data, as clients receive it.
    pub(crate) fn into_datum(self, env: &Arc<Environment>) -> Result<Datum> {
        Ok(into_grouped_datum(self.collect(env)?))
    }

    /// The pairs of group and value as rows.
    pub(crate) fn into_stream(self) -> Box<dyn RowStream> {
        match self {
            Self::Few(groups) => Box::new(FewGroups(groups.into_iter())),
            Self::Many(stream) => stream,
        }
    }
}

/// The results for a part of the rows: pairs of group and partial result. A group may have several
/// if the table of groups became too large.
pub(crate) type GroupPart = Taken;

/// Collects the pairs of a part of the rows. `parts` parts are processed in parallel.
pub(crate) fn drain(
    env: &Arc<Environment>,
    site: TermId,
    parts: usize,
    mut stream: Box<dyn RowStream>,
) -> Result<GroupPart> {
    let bytes_max = env.memory.sort_bytes_max() / parts.max(1);
    let mut sorter = Sorter::new(Arc::clone(env), by_group(site), Purpose::Groups, bytes_max);
    let mut pairs = Vec::new();
    loop {
        let more = stream.next_batch(&INNER_BUDGET, &mut pairs)?;
        for pair in pairs.drain(..) {
            sorter.push(pair)?;
        }
        if !more {
            return sorter.finish_unsorted();
        }
        env.check_cancelled()?;
    }
}

/// Combines the results of all parts into the values of the groups.
pub(crate) fn finish(
    env: &Arc<Environment>,
    site: TermId,
    terminal: &Terminal,
    parts: Vec<GroupPart>,
) -> Result<Groups> {
    if parts.iter().all(|part| matches!(part, Taken::Rows(..))) {
        return finish_few(env, terminal, parts).map(Groups::Few);
    }
    let order = Arc::new(by_group(site));
    let streams = parts.into_iter().map(|part| part.into_stream(env, &order)).collect::<Result<Vec<_>>>()?;
    Ok(Groups::Many(Box::new(MergedGroups {
        env: Arc::clone(env),
        terminal: terminal.clone(),
        partials: MergeStream::new(Arc::clone(env), streams, order),
        current: None,
        more: true,
    })))
}

fn finish_few(
    env: &Arc<Environment>,
    terminal: &Terminal,
    parts: Vec<GroupPart>,
) -> Result<BTreeMap<Datum, Datum>> {
    let mut partials = Vec::new();
    let mut held = Vec::new();
    for part in parts {
        let Taken::Rows(pairs, memory) = part else { return Err(mismatch()) };
        held.push(memory);
        for pair in pairs {
            partials.push(split(&pair)?);
        }
    }

    // The sort is stable, so the parts of a group stay in the order of their rows.
    partials.sort_by(|(left, _), (right, _)| left.cmp(right));
    let mut partials = partials.into_iter().peekable();
    let mut answers = Vec::new();
    while let Some((group, first)) = partials.next() {
        let mut whole = terminal.partial(first)?;
        while let Some((_, next)) = partials.next_if(|(other, _)| *other == group) {
            whole = terminal.merge(env, whole, terminal.partial(next)?)?;
        }
        answers.extend(value(terminal, whole)?.map(|answer| (without_keys(group), answer)));
    }
    Ok(answers.into_iter().collect())
}

/// The value of a group. Groups without relevant rows are omitted instead of raising an error.
fn value(terminal: &Terminal, partial: Partial) -> Result<Option<Datum>> {
    match terminal.finish(partial) {
        Ok(answer) => Ok(Some(answer)),
        Err(error) if error.is_absent() => Ok(None),
        Err(error) => Err(error),
    }
}

fn split(pair: &Datum) -> Result<(Datum, Datum)> {
    let Datum::Array(pair) = pair else { return Err(mismatch()) };
    pair.get(0).zip(pair.get(1)).ok_or_else(mismatch)
}

/// Sort keys for ordering pairs by their group.
fn by_group(site: TermId) -> OrderKeys {
    OrderKeys::ascending(Arc::new(Function::native(Arc::new(First), site)))
}

/// Returns the first element of an array.
struct First;

impl NativeFunction for First {
    fn call(&self, _env: &Arc<Environment>, arguments: &[Datum]) -> Result<Datum> {
        split(arguments.first().ok_or_else(mismatch)?).map(|(group, _)| group)
    }

    fn answer<'a>(&'a self, rows: &[DatumRef<'a>]) -> Answer<'a> {
        rows.first().and_then(|row| row.as_array()?.get(0)).ok_or(Fallback::Unsure)
    }
}

/// Groups in memory.
struct FewGroups(std::collections::btree_map::IntoIter<Datum, Datum>);

impl RowStream for FewGroups {
    fn next_batch(&mut self, budget: &Budget, out: &mut Vec<Datum>) -> Result<bool> {
        let mut batch = Batch::begin(budget, out);
        for (group, value) in self.0.by_ref() {
            out.push(Datum::from(vec![group, value]));
            if batch.is_full(out) {
                break;
            }
        }
        Ok(self.0.len() > 0)
    }
}

/// Combines partial results that are sorted by group.
struct MergedGroups {
    env: Arc<Environment>,
    terminal: Terminal,
    partials: MergeStream,
    /// The current group with its combined partial result.
    current: Option<(Datum, Partial)>,
    more: bool,
}

impl MergedGroups {
    fn finish_current(&mut self, out: &mut Vec<Datum>) -> Result<()> {
        if let Some((group, partial)) = self.current.take()
            && let Some(answer) = value(&self.terminal, partial)?
        {
            out.push(Datum::from(vec![without_keys(group), answer]));
        }
        Ok(())
    }
}

impl RowStream for MergedGroups {
    fn next_batch(&mut self, budget: &Budget, out: &mut Vec<Datum>) -> Result<bool> {
        let mut batch = Batch::begin(budget, out);
        let mut pairs = Vec::new();
        while self.more && !batch.is_full(out) {
            self.env.check_cancelled()?;
            self.more = self.partials.next_batch(budget, &mut pairs)?;
            for pair in pairs.drain(..) {
                let (group, partial) = split(&pair)?;
                let partial = self.terminal.partial(partial)?;
                let partial = match self.current.take() {
                    Some((current, left)) if current == group => {
                        self.terminal.merge(&self.env, left, partial)?
                    }
                    current => {
                        self.current = current;
                        self.finish_current(out)?;
                        partial
                    }
                };
                self.current = Some((group, partial));
            }
        }
        if !self.more {
            self.finish_current(out)?;
        }
        Ok(self.more)
    }
}
