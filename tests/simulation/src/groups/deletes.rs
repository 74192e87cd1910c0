//! Deletions. The lists of the other rows only grow, so one further row, the *token*, changes its key instead: a transaction
//! deletes it, and inserts it under another key, mostly in another group. Its balance counts these moves.

use std::collections::BTreeSet;
use std::ops::Range;
use std::rc::Rc;
use std::time::Duration;

use photondb_protocol::ROOT_GROUP;
use photondb_storage::Operation;
use photondb_table::ViewKind;

use super::catalog::SPREAD_TABLE;
use super::root::RootLeader;
use super::tables::{Query, Row, decode_row, stored_key};
use super::view::View;
use super::world::World;
use super::{Result, transactions};

/// The keys that the token can have in [`SPREAD_TABLE`].
const SLOTS: Range<u64> = 1000..1006;

/// The acknowledged moves of the token, each with its count and the time of its answer.
#[derive(Default)]
pub(super) struct TokenMoves(Vec<(i32, u64)>);

/// The keys that the token has in a restored backup.
#[derive(Default)]
pub(super) struct RestoredToken {
    slots: BTreeSet<u64>,
    was_inserted: bool,
}

/// Starts a move of the token, at the same time as other operations.
pub(super) fn begin(world: &World, delay_max: Duration) {
    let Some(term) = world.leader(ROOT_GROUP) else { return };
    Rc::clone(&term.host).begin("a deletion", delay_max, Box::pin(move_token(RootLeader(term))));
}

async fn move_token(root: RootLeader) -> Result<()> {
    let world = &root.0.host.world;
    let called = world.now_us();
    let mut view = View::lazy(&root.0.host, ViewKind::Transaction).await?;
    let token = find_token(&mut view, called).await?;

    let count = token.map_or(1, |(_, count)| count + 1);
    let free: Vec<_> = SLOTS.filter(|slot| token.is_none_or(|(former, _)| former != *slot)).collect();
    let slot = world.choose(&free);
    let mut rows = vec![(SPREAD_TABLE, slot, Row { balance: count, ..Row::default() }.stored(slot))];
    rows.extend(token.map(|(former, _)| (SPREAD_TABLE, former, (stored_key(former), None))));
    transactions::store(&mut view, Some(&root), rows).await?;

    let TokenMoves(moves) = &mut *world.token_moves.borrow_mut();
    if moves.iter().any(|(other, _)| *other == count) {
        world.fail(format!("two transactions have made move {count} of the token"));
    }
    moves.push((count, world.now_us()));
    world.summary.borrow_mut().deletions += u64::from(token.is_some());
    Ok(())
}

/// The key and the count of the token in a view that was called at some time. Ends the run unless the view has it exactly once.
pub(super) async fn find_token(view: &mut View, called: u64) -> Result<Option<(u64, i32)>> {
    let rows = view.read(SPREAD_TABLE, Query::Range(SLOTS)).await?.rows;
    let token = rows.first_key_value().map(|(slot, row)| (*slot, row.balance));

    let world = &view.host.world;
    let TokenMoves(moves) = &*world.token_moves.borrow();
    let acknowledged = moves.iter().filter(|(_, at)| *at < called).map(|(count, _)| *count).max();
    if rows.len() > 1 || token.map(|(_, count)| count) < acknowledged {
        world.fail(format!(
            "view {} finds the token as {rows:?} after its move {acknowledged:?}",
            view.number()
        ));
    }
    Ok(token)
}

impl RestoredToken {
    /// Applies an operation if it concerns the token. Returns whether it does.
    pub(super) fn apply(&mut self, operation: &Operation) -> bool {
        match operation {
            Operation::Put { tree, value, .. } if *tree == SPREAD_TABLE.tree() => {
                let (key, _) = decode_row(value.clone());
                if !SLOTS.contains(&key) {
                    return false;
                }
                self.slots.insert(key);
                self.was_inserted = true;
                true
            }
            Operation::Delete { tree, key } if *tree == SPREAD_TABLE.tree() => {
                self.slots.retain(|slot| stored_key(*slot) != *key);
                true
            }
            _ => false,
        }
    }

    /// Must be called wherever a restore could end.
    pub(super) fn check(&self) -> Result<(), String> {
        if self.slots.len() == usize::from(self.was_inserted) {
            return Ok(());
        }
        Err(format!("a restored backup has half of a move of the token: it is at {:?}", self.slots))
    }
}
