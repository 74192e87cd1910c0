//! Hash tables for subqueries that would scan a table for each row.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;
use photondb_base::TableId;
use photondb_datum::{Datum, key};
use photondb_plan::read::Rewrite;
use photondb_reql::TermType as T;
use photondb_table::Narrowed;
use photondb_table::limits::NARROWED_KEYS_MAX;

use super::advance::KEY_COST;
use super::analysis::Analysis;
use super::formula::Formula;
use super::hashed_rows::HashedRows;
use crate::error::{EvalError, Result};
use crate::explain::is_unknown;
use crate::sequence::Sequence;

/// Building a hash table takes about as long as so many scans of columns.
const SCANS_BEFORE_HASHING: u64 = 16;
/// A query counts the scans for so many different comparisons.
const SCANS_MAX: usize = 16;
/// Each hash table may take an eighth of the query's memory.
const HASH_TABLES_MAX: usize = 3;

/// The scans of a query that compare values for equality.
#[derive(Default)]
pub(super) struct RepeatedScans(Mutex<Vec<Scan>>);

struct Scan {
    table: TableId,
    compared: Formula,
    state: State,
}

enum State {
    /// The documents that these scans have read.
    Counted(Arc<AtomicU64>),
    /// The encoded primary keys by the compared values.
    Hashed(Arc<HashedRows>),
    TooLarge,
}

impl Analysis<'_> {
    /// The documents that may be equal to the values of this scan, if the earlier ones have paid for a hash table.
    pub(super) fn find_by_hash(&self) -> Result<Option<Narrowed>> {
        let table = self.base();
        let may_hash = self.env.allows(Rewrite::Joins) && !table.indexes().is_empty();
        if !may_hash || !self.is_repeated() || !self.env.is_repeatable() {
            return Ok(None);
        }

        let steps = self.proven_steps(|step| matches!(step.formula, Formula::Call(T::Eq, _)));
        let bounds = self.bounds(self.conditions(steps));
        let (subjects, values): (Vec<_>, Vec<_>) =
            bounds.equalities().map(|(it, value)| (it.clone(), value.clone())).unzip();
        let compared = Formula::Call(T::MakeArray, subjects);
        if values.iter().any(is_unknown) {
            let (name, fields) = (&table.read.table.name, compared.field_paths().join("`, `"));
            self.env.note_rewrite(|| {
                format!("builds a hash table of `{name}` by `{fields}` if the subquery is repeated often")
            });
        }
        if values.is_empty() || self.env.explainer().is_some() {
            return Ok(None);
        }

        let Some(hashed) = self.count_scan(compared)? else { return Ok(None) };
        let keys_max = NARROWED_KEYS_MAX.min(table.rows / self.narrowing.rows_per_key_min.max(1));
        let values = [Datum::from(values)];
        let is_worthwhile =
            |keys: usize| keys as u64 <= keys_max && self.advance.affords(keys as u64 * KEY_COST);
        if !is_worthwhile(hashed.count_in_memory(&values[0])) {
            return Ok(None);
        }
        let places = hashed.find(self.env, &values).ok();
        let Some(places) = places.filter(|places| is_worthwhile(places.len())) else { return Ok(None) };

        let mut keys = Vec::with_capacity(places.len());
        for place in places {
            if let Some((key, _)) = hashed.row(place)?
                && let Datum::Binary(key) = key.into_owned()
            {
                keys.push(key);
            }
        }
        Ok(Some(Narrowed { index: None, keys, rows_total: table.rows }))
    }

    /// Counts a scan, and returns the hash table that replaces it.
    fn count_scan(&self, compared: Formula) -> Result<Option<Arc<HashedRows>>> {
        let table = self.base().read.table.id;
        // The other threads of the query wait for the hash table, since they need it too.
        let mut scans = self.env.query()?.planner().scans.0.lock();
        let hash_tables = scans.iter().filter(|scan| matches!(scan.state, State::Hashed(_))).count();
        let known = scans.iter().position(|scan| scan.table == table && scan.compared.is_same(&compared));
        let position = match known {
            Some(position) => position,
            None if scans.len() == SCANS_MAX => return Ok(None),
            None => {
                scans.push(Scan { table, compared, state: State::Counted(Arc::default()) });
                scans.len() - 1
            }
        };
        let scan = &mut scans[position];

        if let State::Counted(ledger) = &scan.state {
            if ledger.load(Ordering::Relaxed) < SCANS_BEFORE_HASHING * self.base().rows {
                self.enter_scan(ledger);
            } else if hash_tables < HASH_TABLES_MAX {
                let hashed = self.hash_table(&scan.compared);
                scan.state = hashed.map_or(State::TooLarge, |rows| State::Hashed(Arc::new(rows)));
            }
        }
        Ok(if let State::Hashed(rows) = &scan.state { Some(Arc::clone(rows)) } else { None })
    }

    /// Counts the documents of this scan. If it may end early, it counts them itself.
    fn enter_scan(&self, ledger: &Arc<AtomicU64>) {
        let table = self.base();
        if self.rows_needed.is_some() && table.is_stored_here {
            self.reliance.ledger.get_or_init(|| Arc::clone(ledger));
        } else {
            ledger.fetch_add(table.rows, Ordering::Relaxed);
        }
    }

    fn hash_table(&self, compared: &Formula) -> Option<HashedRows> {
        let env = self.env;
        let read = self.base().scan();
        let primary_key = read.table.primary_key.clone();
        let compared = compared.to_function(env)?;

        let mut hashed = HashedRows::new();
        let added = Sequence::table(read, env.ast.root()).for_each(env, &mut |document| {
            let values = match compared.of_row(env, &document) {
                Err(error) if error.is_absent() => return Ok(()),
                values => values?,
            };
            let key = document.get(&primary_key).and_then(|key| key::encode_long_primary(&key).ok());
            let key = key.filter(|_| env.can_spill() || !hashed.is_full(env));
            let key = key.ok_or_else(|| EvalError::resource("The hash table of a subquery is too large."))?;
            hashed.add(env, &[values], Datum::Binary(key)).map(drop)
        });
        added.ok().map(|()| hashed)
    }
}
