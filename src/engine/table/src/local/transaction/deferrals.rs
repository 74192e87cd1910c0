//! Foreign keys whose checks wait until the commit. Their actions never wait, but can be switched off.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use photondb_base::TableId;
use photondb_datum::Text;

use super::Transaction;
use super::commit::net_changes;
use crate::declarations::ForeignKey;
use crate::error::TableError;
use crate::local::declared::check_foreign_keys;
use crate::local::effect::Effect;
use crate::violation::RefusedRow;

/// The foreign keys that a transaction defers. By default, these are the ones that are declared so.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Deferrals {
    /// Whether deferrable keys wait, unless they are named.
    pub all: Option<bool>,
    /// Whether the deferrable keys with these names wait.
    pub named: BTreeMap<Text, bool>,
    /// Whether all keys wait, also those that are not deferrable.
    pub is_forced: bool,
    /// Whether the keys that wait have no actions. The commit still refuses rows without their parent.
    pub skips_all_actions: bool,
    /// The same for the keys that refer to these tables.
    pub skips_actions_of: BTreeSet<TableId>,
}

impl Deferrals {
    fn includes(&self, key: &ForeignKey) -> bool {
        let chosen = || self.named.get(&key.name).copied().or(self.all);
        self.is_forced || key.deferral.is_some_and(|deferral| chosen().unwrap_or(deferral.is_initial))
    }
}

impl Transaction {
    /// Lets the later writes skip some checks. The caller must run [`Transaction::check_deferred`] before the commit.
    pub fn set_deferrals(&self, deferrals: Arc<Deferrals>) {
        *self.deferrals.lock() = Some(deferrals);
    }

    /// Whether a write has skipped a check.
    pub fn has_deferred(&self) -> bool {
        self.progress.lock().has_deferred
    }

    /// Makes up for the skipped checks: all of them, or those of the keys that are no longer deferred.
    pub fn check_deferred(
        &self,
        checks_all: bool,
        may_quote: bool,
    ) -> Result<Option<(TableId, RefusedRow)>, TableError> {
        if !self.has_deferred() {
            return Ok(None);
        }
        let writes = self.progress.lock().writes.clone();
        let is_checked = |key: &ForeignKey| checks_all || !self.is_deferred(key);
        for changes in net_changes(writes).ok_or_else(|| self.conflict())? {
            if let Err(refusal) =
                check_foreign_keys(self, &changes.state, &changes.effects, &is_checked, may_quote)
            {
                return Ok(Some((changes.table.id, refusal.of_row()?)));
            }
        }
        Ok(None)
    }

    pub(super) fn is_deferred(&self, key: &ForeignKey) -> bool {
        self.deferrals.lock().as_ref().is_some_and(|deferrals| deferrals.includes(key))
    }

    /// Whether the check of a reference waits. If so, it is noted.
    pub(crate) fn defers(&self, key: &ForeignKey) -> bool {
        let defers = self.is_deferred(key);
        if defers {
            self.progress.lock().has_deferred = true;
        }
        defers
    }

    /// Whether the action of a key is switched off. If so, its check waits.
    pub(crate) fn skips_action(&self, key: &ForeignKey) -> bool {
        let skips = |it: &Arc<Deferrals>| it.skips_all_actions || it.skips_actions_of.contains(&key.table);
        let is_skipped = self.deferrals.lock().as_ref().is_some_and(skips);
        is_skipped && self.defers(key)
    }

    /// Like [`Transaction::defers`], for a change that removes a referenced value.
    pub(crate) fn defers_removal(&self, key: &ForeignKey, effect: &Effect) -> bool {
        let deferral = key.deferral.unwrap_or_default();
        let restricts =
            if effect.new.is_some() { deferral.restricts_update } else { deferral.restricts_delete };
        !restricts && self.defers(key)
    }
}
