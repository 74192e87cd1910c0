//! Random changefeeds of the restricted user, while `admin` changes rows and moves them into and out of the view.

use photondb_client::Term;
use photondb_datum::Datum;
use photondb_reql::ReqlError;
use photondb_reql::TermType;

use super::clause::value;
use super::model::with_field;
use super::population::{self, poisoned, tripwire};
use super::scenario::{Scenario, Table, report, written};
use super::subject::{Feed, Subject};
use crate::Dice;
use crate::draft::Shape;
use crate::expression::{KINDS, Kind, function};
use crate::index;
use crate::judge::print;
use crate::source::range::Range;
use crate::world::TABLES;

/// Number of writes while a feed is open.
const WRITES: usize = 20;

impl Scenario {
    pub(super) fn judge_feed(&mut self, subject: &mut dyn Subject, dice: &Dice) -> Result<(), String> {
        let number = dice.below(2) as usize;
        let key = population::key(dice);
        let (query, is_join) = feed(dice, number, &key);
        let (mut copied, mut ruled) = match (self.copy.follow(&query), subject.follow(&query)) {
            (Ok(copied), Ok(ruled)) => (copied, ruled),
            (Err(expected), Err(found)) if expected == found => return Ok(()),
            (expected, found) => {
                return Err(report(&query, &expected.map(|_| Vec::new()), &found.map(|_| Vec::new())));
            }
        };
        let mut expected = initial_rows(copied.as_mut());
        let mut step = "at the beginning".to_owned();
        for _ in 0..WRITES {
            let found = rows(ruled.as_mut(), expected.len());
            if found != expected {
                return Err(format!("{}\n{step}", report(&query, &Ok(expected), &Ok(found))));
            }
            let table = &mut self.tables[if is_join { dice.below(2) as usize } else { number }];
            let key = if dice.chance(25) { key.clone() } else { population::key(dice) };
            let row = poisoned(dice, &table.model, next_version(dice, table, &key));
            table.set(&key, &row);
            let (write, copying) =
                (Term::table(table.name).get(key.clone()).replace(row), table.copying(&key));
            written(&write, ruled.administer(&write))?;
            written(&copying, copied.administer(&copying))?;
            expected = rows(copied.as_mut(), 0);
            self.tally.feed_rows += expected.len() as u64;
            step = format!("after    {}", print(write.wire()));
        }
        let found = rows(ruled.as_mut(), expected.len());
        if found == expected {
            Ok(())
        } else {
            Err(format!("{}\n{step}", report(&query, &Ok(expected), &Ok(found))))
        }
    }
}

/// A changefeed on a table, and whether it also reads the other one. `key` is changed more often than other keys.
fn feed(dice: &Dice, number: usize, key: &Datum) -> (Term, bool) {
    let (table, other) = (Term::table(TABLES[number]), Term::table(TABLES[1 - number]));
    let index = index::draw(dice);
    let mut options = vec![("include_states", true.into()), ("include_types", dice.chance(50).into())];
    options.push(("include_initial", dice.chance(60).into()));
    let kind = dice.below(14);
    let followed = match kind {
        0 => selection(dice, &table, key).eq_join("n", other),
        1 => Term::call(TermType::Union, &[table, other], &[]).count(),
        2 => table.get(key.clone()),
        3 | 4 => {
            options.push(("include_offsets", dice.chance(50).into()));
            let order = Term::call(dice.pick(&[TermType::Asc, TermType::Desc]), &[index.name.into()], &[]);
            Term::call(TermType::OrderBy, &[table], &[("index", order)]).limit(1.0 + dice.below(20) as f64)
        }
        5 => selection(dice, &table, key).count(),
        6 => selection(dice, &table, key).group("s").sum("n"),
        7 => selection(dice, &table, key).max("x"),
        8 => selection(dice, &table, key).map(function(dice, Shape::Row, dice.pick(&KINDS))),
        _ => selection(dice, &table, key),
    };
    (Term::call(TermType::Changes, &[followed], &options), kind < 2)
}

fn selection(dice: &Dice, table: &Term, key: &Datum) -> Term {
    let index = index::draw(dice);
    let rows = match dice.below(6) {
        0 => Term::call(
            TermType::GetAll,
            &[table.clone(), key.clone().into(), population::key(dice).into()],
            &[],
        ),
        1 => table.get_all(index.literal(dice)).option("index", index.name),
        2 => Range::draw(dice, || index.literal(dice)).read(table, Some(index.name)),
        3 => Range::draw(dice, || population::key(dice).into()).read(table, None),
        _ => table.clone(),
    };
    match dice.below(4) {
        0 => rows.filter(function(dice, Shape::Row, Kind::Bool)),
        1 => rows.filter(Term::function(|row| tripwire(&row, true.into()))),
        _ => rows,
    }
}

/// A row after a deletion, a replacement, or the change of a field that rules may use.
fn next_version(dice: &Dice, table: &Table, key: &Datum) -> Datum {
    let field = dice.pick(&["who", "s", "n", "b", "note"]);
    match table.rows.get(key).filter(|row| table.model.is_visible(row)) {
        _ if dice.chance(15) => Datum::Null,
        Some(row) if dice.chance(70) => with_field(row, field, value(dice, field)),
        _ => population::row(dice, key.clone()),
    }
}

/// The rows of a feed until it is ready or fails.
fn initial_rows(feed: &mut dyn Feed) -> Vec<Datum> {
    let mut rows = Vec::new();
    while let Some(row) = feed.next(true).map(as_row) {
        let is_ready = row.get("state") == Some("ready".into());
        rows.push(row);
        if is_ready {
            break;
        }
    }
    rows
}

/// Waits for some rows of a feed, and adds all others that are available.
fn rows(feed: &mut dyn Feed, count: usize) -> Vec<Datum> {
    (0..).map_while(|position| feed.next(position < count)).map(as_row).collect()
}

fn as_row(row: Result<Datum, ReqlError>) -> Datum {
    row.unwrap_or_else(|error| Datum::string(format!("{:?}: {}", error.kind, error.message)))
}
