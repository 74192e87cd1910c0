//! Random rules and rows in a database, and the copy that has only the visible rows.

use std::collections::BTreeMap;

use photondb::{Database, DatabaseOptions};
use photondb_client::Term;
use photondb_datum::Datum;
use photondb_reql::{TermType, decode_term};

use super::model::Model;
use super::population::{self, poisoned, tripwire};
use super::subject::{Embedded, Subject, prepare, set_rules};
use crate::draft::{Draft, Order};
use crate::judge::{Answer, compare, print, show};
use crate::world::{TABLES, WorldError};
use crate::{Dice, Recipe};

/// Number of random keys of a table. Some are equal.
const KEYS_DRAWN: usize = 220;

/// A table with its rules and all its rows.
pub(super) struct Table {
    pub(super) name: &'static str,
    pub(super) model: Model,
    pub(super) rows: BTreeMap<Datum, Datum>,
}

/// What has been compared.
#[derive(Clone, Copy, Debug, Default)]
pub struct Tally {
    /// Queries that only read.
    pub reads: u64,
    /// Those of them that returned no error.
    pub answered_reads: u64,
    /// Rows that the user has changed.
    pub changed_rows: u64,
    /// Rows that the rules have refused.
    pub refused_rows: u64,
    /// Rows of changefeeds after their initial ones.
    pub feed_rows: u64,
}

/// Compares a database that has rules with a copy of its visible rows.
pub struct Scenario {
    pub(super) copy: Embedded,
    pub(super) tables: Vec<Table>,
    /// What has been compared.
    pub tally: Tally,
}

impl Scenario {
    /// Creates the copy, without rows.
    pub fn new(options: &DatabaseOptions) -> Result<Self, WorldError> {
        let mut copy = Embedded { database: Database::open(options)?.into(), user: "admin" };
        prepare(&mut copy).map_err(photondb::RunError::from)?;
        Ok(Self { copy, tables: Vec::new(), tally: Tally::default() })
    }

    /// Replaces the rows and rules of a [prepared](prepare) database, and the copy.
    pub fn begin(&mut self, subject: &mut dyn Subject, seed: u64) -> Result<(), String> {
        self.populate(subject, seed, Model::draw)?;
        let mut members = Vec::new();
        let mut changes = Vec::new();
        for table in &self.tables {
            let (rules, more) = table.model.stored(table.name);
            members.extend(more);
            changes.push(set_rules(table.name, rules));
        }
        fill(subject, "members", members.into_iter())?;
        changes.iter().try_for_each(|change| written(change, subject.administer(change)))
    }

    /// Replaces only the rows, for a subject whose user is not restricted.
    pub fn begin_without_rules(&mut self, subject: &mut dyn Subject, seed: u64) -> Result<(), String> {
        self.populate(subject, seed, |_, _| Model::unrestricted())
    }

    fn populate(
        &mut self,
        subject: &mut dyn Subject,
        seed: u64,
        draw: fn(&Dice, &[Datum]) -> Model,
    ) -> Result<(), String> {
        let dice = Dice::new(seed);
        self.tables.clear();
        for name in TABLES {
            let rows: BTreeMap<Datum, Datum> = (0..KEYS_DRAWN)
                .map(|_| population::key(&dice))
                .map(|key| (key.clone(), population::row(&dice, key)))
                .collect();
            let model = draw(&dice, &rows.values().cloned().collect::<Vec<_>>());
            let rows: BTreeMap<_, _> =
                rows.into_iter().map(|(key, row)| (key, poisoned(&dice, &model, row))).collect();
            fill(subject, name, rows.values().cloned())?;
            fill(&mut self.copy, name, rows.values().filter(|row| model.is_visible(row)).cloned())?;
            self.tables.push(Table { name, model, rows });
        }
        Ok(())
    }

    /// Runs the random read, write or changefeed of a seed. Returns a report if the database differs from the copy.
    pub fn judge(&mut self, subject: &mut dyn Subject, seed: u64) -> Result<(), String> {
        let dice = Dice::new(seed);
        let judged = match dice.below(10) {
            0 | 1 => self.judge_write(subject, &dice),
            2 => self.judge_feed(subject, &dice),
            _ => self.judge_read(subject, dice.seed()),
        };
        judged.map_err(|report| {
            let rules = self.tables.iter().map(|table| {
                let (rules, members) = table.model.stored(table.name);
                let (rules, members) = (Term::from(rules), Term::from(Datum::array(members)));
                format!("\n{:8} {} with {}", table.name, print(rules.wire()), print(members.wire()))
            });
            report + &rules.collect::<String>()
        })
    }

    /// Like [`Scenario::judge`], for a query that only reads.
    pub fn judge_read(&mut self, subject: &mut dyn Subject, seed: u64) -> Result<(), String> {
        let dice = Dice::new(seed);
        let has_tripwire = dice.chance(25);
        let draft = Recipe::new(dice.seed()).draft_with(|source| {
            if has_tripwire && source.is_sequence && source.shape == crate::Shape::Row {
                source.apply(TermType::Filter, &[Term::function(|row| tripwire(&row, true.into()))], &[]);
            }
        });
        self.judge_draft(subject, draft)
    }

    /// Compares the answers to a query, with their order and their errors.
    fn judge_draft(&mut self, subject: &mut dyn Subject, mut draft: Draft) -> Result<(), String> {
        let has = |term| decode_term(draft.direct.wire().as_bytes()).is_ok_and(|ast| ast.has(term));
        // `getIntersecting` promises no order, and groups have another one than a single server.
        let is_unordered =
            has(TermType::Sample) || subject.is_partitioned() && has(TermType::GetIntersecting);
        if !is_unordered {
            draft = Draft { order: Order::Total, short_circuits: false, any_error: false, ..draft };
        }
        let (expected, found) =
            (self.copy.run(&draft.direct).map(ungrouped), subject.run(&draft.direct).map(ungrouped));
        self.tally.reads += 1;
        self.tally.answered_reads += u64::from(expected.is_ok());
        if compare(&expected, &found, &draft) || subject.is_partitioned() && fail_alike(&expected, &found) {
            Ok(())
        } else {
            Err(report(&draft.direct, &expected, &found))
        }
    }
}

impl Table {
    /// Records the new version of a row, which is null if it was deleted.
    pub(super) fn set(&mut self, key: &Datum, row: &Datum) {
        if row.is_null() {
            self.rows.remove(key);
        } else {
            self.rows.insert(key.clone(), row.clone());
        }
    }

    /// A query that gives the copy the visible version of a row.
    pub(super) fn copying(&self, key: &Datum) -> Term {
        let visible = self.rows.get(key).filter(|row| self.model.is_visible(row));
        Term::table(self.name).get(key.clone()).replace(visible.cloned().unwrap_or(Datum::Null))
    }
}

/// Whether two errors differ at most in the row that they quote. Of several failing rows, groups may report another one.
fn fail_alike(expected: &Answer, found: &Answer) -> bool {
    let (Err(expected), Err(found)) = (expected, found) else { return false };
    expected.kind == found.kind && expected.message.lines().next() == found.message.lines().next()
}

/// Converts grouped data to an array, as the client of the driver port does.
fn ungrouped(rows: Vec<Datum>) -> Vec<Datum> {
    let groups = |row: &Datum| {
        row.get("$reql_type$").filter(|kind| *kind == "GROUPED_DATA".into())?;
        let Datum::Array(pairs) = row.get("data")? else { return None };
        let group = |pair: Datum| {
            Some(Datum::object(["group", "reduction"].into_iter().zip(pair.as_array()?.iter())))
        };
        Some(Datum::array(pairs.iter().filter_map(group)))
    };
    rows.into_iter().map(|row| groups(&row).unwrap_or(row)).collect()
}

fn fill(subject: &mut dyn Subject, table: &str, rows: impl Iterator<Item = Datum>) -> Result<(), String> {
    let steps = [Term::table(table).delete(), Term::table(table).insert(Datum::array(rows))];
    steps.iter().try_for_each(|step| written(step, subject.administer(step)))
}

/// Fails unless a write has succeeded for all rows.
pub(super) fn written(write: &Term, answer: Answer) -> Result<(), String> {
    let error = match answer {
        Ok(rows) => rows.first().and_then(|summary| summary.get("first_error")).map(|error| error.print()),
        Err(error) => Some(error.message),
    };
    error.map_or(Ok(()), |error| Err(format!("{} failed: {error}", print(write.wire()))))
}

pub(super) fn report(query: &Term, expected: &Answer, found: &Answer) -> String {
    let query = print(query.wire());
    format!("query    {query}\nexpected {}\nfound    {}", show(expected, found), show(found, expected))
}
