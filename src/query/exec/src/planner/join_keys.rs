//! Finding the values that the predicate of a join compares for equality, and an index that has them.

use std::sync::Arc;

use photondb_datum::{Datum, key};
use photondb_plan::read::Rewrite;
use photondb_reql::TermType as T;
use photondb_table::{Flow, KeysOp, Types};

use super::analysis::Analysis;
use super::bounds::is_key;
use super::formula::{BASE, Formula, InputId};
use crate::environment::Environment;
use crate::error::Result;
use crate::function::Function;
use crate::sequence::{Sequence, Source, TableRead};
use crate::tables::Read;

const RIGHT: InputId = BASE;
/// Left rows are no input of any analysis, so nothing can be proven about them.
const LEFT: InputId = InputId::MAX;

/// What the first conditions of a predicate read of one side.
#[derive(Clone, Default)]
struct SideFormulas {
    /// Each is equal to that of the other side in every pair.
    keys: Vec<Formula>,
    /// Whether the only key is an array, of which one element is equal instead.
    is_list: bool,
    /// The other values that are read up to the last key.
    others: Vec<Formula>,
}

/// The keys of the rows of one side.
pub(crate) struct SideKeys {
    key: Arc<Function>,
    is_list: bool,
    others: Vec<Arc<Function>>,
}

/// For two rows that both have keys but share none, the predicate is false and does not fail.
pub(crate) struct JoinKeys {
    pub(crate) left: SideKeys,
    pub(crate) right: SideKeys,
}

/// An index of the right table in which the keys of left rows can be looked up.
pub(crate) struct JoinIndex {
    has_multi_index: bool,
    left: SideKeys,
    pub(crate) read: TableRead,
    /// About how many documents reading the whole right side takes.
    pub(crate) right_rows: u64,
}

impl SideFormulas {
    /// The same with only one of the keys.
    fn with_key(&self, position: usize) -> Self {
        let mut side = self.clone();
        let key = side.keys.remove(position);
        side.others.append(&mut side.keys);
        Self { keys: vec![key], ..side }
    }

    fn to_keys(&self, env: &Arc<Environment>) -> Option<SideKeys> {
        let key = match &self.keys[..] {
            [only] => only.to_function(env)?,
            keys => Formula::Call(T::MakeArray, keys.to_vec()).to_function(env)?,
        };
        let others = self.others.iter().map(|other| other.to_function(env)).collect::<Option<_>>()?;
        Some(SideKeys { key, is_list: self.is_list, others })
    }
}

impl SideKeys {
    /// The keys of a row. `None` if the predicate may fail for it, so that it has to see all pairs with this row.
    pub(crate) fn of(&self, env: &Arc<Environment>, row: &Datum) -> Option<Vec<Datum>> {
        for other in &self.others {
            other.of_row(env, row).ok()?;
        }
        match self.key.of_row(env, row).ok()? {
            Datum::Array(keys) if self.is_list => Some(keys.into_vec()),
            _ if self.is_list => None,
            key => Some(vec![key]),
        }
    }
}

/// Divides a predicate into what it reads of the left and the right side. `None` if it has no keys.
fn sides(predicate: Formula) -> Option<[SideFormulas; 2]> {
    let side_of = |formula: &Formula| [LEFT, RIGHT].iter().position(|input| formula.is_of(*input));
    let mut sides = [SideFormulas::default(), SideFormulas::default()];
    let mut up_to_last_key = None;
    for condition in predicate.into_conjuncts() {
        if let Some(side) = side_of(&condition) {
            sides[side].others.push(condition);
            continue;
        }

        let Formula::Call(term, operands) = condition else { break };
        let Ok([first, second]) = <[Formula; 2]>::try_from(operands) else { break };
        let (Some(first_side), Some(second_side)) = (side_of(&first), side_of(&second)) else { break };
        match term {
            T::Eq | T::Contains if term == T::Eq || up_to_last_key.is_none() => {
                sides[first_side].is_list = term == T::Contains;
                sides[first_side].keys.push(first);
                sides[second_side].keys.push(second);
                up_to_last_key = Some(sides.clone());
                if term == T::Contains {
                    break;
                }
            }
            T::Ne | T::Lt | T::Le | T::Gt | T::Ge => {
                sides[first_side].others.push(first);
                sides[second_side].others.push(second);
            }
            _ => break,
        }
    }
    up_to_last_key
}

impl JoinKeys {
    pub(crate) fn of(env: &Arc<Environment>, predicate: &Function) -> Option<Self> {
        env.allows(Rewrite::Joins).then_some(())?;
        let rows = [Formula::document(LEFT), Formula::document(RIGHT)];
        let [left, right] = sides(Analysis::without_tables(env).apply(predicate, &rows))?;
        Some(Self { left: left.to_keys(env)?, right: right.to_keys(env)? })
    }
}

impl JoinIndex {
    pub(crate) fn of(env: &Arc<Environment>, predicate: &Function, rows: &Sequence) -> Option<Self> {
        // The right side is read once, so it must not see the writes of the query, nor those during a changefeed.
        if !env.allows(Rewrite::Joins) || !env.is_repeatable() || !matches!(rows.source, Source::Table(_)) {
            return None;
        }
        let mut analysis = Analysis::of(env, rows)?;
        let pair = [Formula::document(LEFT), analysis.row.clone()];
        let [left, right] = sides(analysis.apply(predicate, &pair))?;

        let table = analysis.base();
        if !table.is_scanned() || table.read.order.is_some() {
            return None;
        }
        // The primary key is the last index, and the best.
        let mut indexes = table.indexes().iter().rev().filter(|index| index.is_multi == right.is_list);
        let found = indexes
            .find_map(|index| Some((index, right.keys.iter().position(|key| key.is_same(&index.value))?)));
        let Some((index, position)) = found else {
            analysis.suggest(&right.keys[..1], right.is_list);
            return None;
        };

        let key_types = if right.is_list { Types::ARRAYS } else { Types::VALUES };
        let fails_for_no_row = analysis.never_fails()
            && right.keys.iter().all(|key| analysis.is_within(key, key_types))
            && right.others.iter().all(|other| analysis.is_within(other, Types::VALUES));
        fails_for_no_row.then_some(())?;
        Some(Self {
            left: left.with_key(position).to_keys(env)?,
            read: TableRead { index: index.reference(), ..table.scan() },
            has_multi_index: index.is_multi,
            right_rows: analysis.fewest_rows(&analysis.proven_bounds()),
        })
    }

    /// For each left row, the documents that have one of its keys, in the order of the table. `None` if they are too large,
    /// or if the index may lack some.
    pub(crate) fn look_up(&self, env: &Arc<Environment>, rows: &[Datum]) -> Result<Option<Vec<Vec<Datum>>>> {
        let TableRead { table, index, mode, .. } = &self.read;
        let query = env.query()?;

        let mut keys = Vec::with_capacity(rows.len());
        let mut owners = Vec::with_capacity(rows.len());
        for (position, row) in rows.iter().enumerate() {
            let Some(own_keys) = self.left.of(env, row) else { return Ok(None) };
            for key in own_keys {
                match index {
                    None if query.check_key(table, &key).is_err() => continue,
                    Some(_) if !is_key(&key) && key::encode_secondary(&key).is_err() => return Ok(None),
                    _ => {}
                }
                keys.push(key);
                owners.push(position);
            }
        }

        let op = KeysOp {
            table: table.id,
            index: index.as_ref().map(|index| index.id()).transpose()?,
            keys,
            mode: *mode,
        };
        let mut found = vec![Vec::new(); rows.len()];
        let mut bytes_left = Some(env.memory.sort_bytes_max() / 4);
        let looked_up = query.open_table::<Read>(table)?.look_up(&op, &mut |positions, document| {
            positions.iter().for_each(|position| found[owners[*position]].push(document.clone()));
            let bytes = document.memory_bytes() + positions.len() * size_of::<Datum>();
            bytes_left = bytes_left.and_then(|left| left.checked_sub(bytes));
            if bytes_left.is_some() { Flow::Continue } else { Flow::Stop }
        });
        // If the index was dropped meanwhile, the join goes on without it.
        if looked_up.is_err() || bytes_left.is_none() {
            return Ok(None);
        }

        // A document is only found twice by several keys, or by a value that it has twice.
        let may_repeat = self.left.is_list || self.has_multi_index;
        for documents in found.iter_mut().filter(|documents| may_repeat && documents.len() > 1) {
            if self.left.is_list {
                documents.sort_by_cached_key(|document| document.get(&table.primary_key));
            }
            documents.dedup_by_key(|document| document.get(&table.primary_key));
        }
        Ok(Some(found))
    }
}
