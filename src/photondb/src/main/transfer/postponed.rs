//! Rows that a table has refused because they refer to later rows of their file. They are written at its end.

use std::collections::{BTreeMap, BTreeSet};

use photondb_client::messages::reason_of_first_error;
use photondb_datum::Datum;
use photondb_reql::{Constraint, Reason};

use crate::admin::status::field;

/// Beyond this size of the waiting documents, their refusal is an error.
const BYTES_MAX: usize = 256 << 20;

/// A document with its position in the source.
type Row = (Datum, u64);

/// The waiting rows of a table that refers to itself.
pub struct Postponed {
    /// Never empty. The columns to which the first one refers are unique, and so identify a row.
    keys: Vec<SelfReference>,
    rows: Vec<Row>,
    identities: BTreeSet<String>,
    bytes: usize,
}

struct SelfReference {
    columns: Vec<Datum>,
    references: Vec<Datum>,
}

impl Postponed {
    /// `None` unless the `info` of a table has a foreign key to that table.
    pub fn for_table(info: &Datum) -> Option<Self> {
        let mut keys = Vec::new();
        for key in items(info, "foreign_keys") {
            if key.get("db").is_none() && key.get("table") == info.get("name") {
                keys.push(SelfReference {
                    columns: items(&key, "columns"),
                    references: items(&key, "references"),
                });
            }
        }
        (!keys.is_empty()).then(|| Self { keys, rows: Vec::new(), identities: BTreeSet::new(), bytes: 0 })
    }

    /// Keeps the refused rows of an insert, whose summary has all changes. Returns the position of the first one, or `None` if
    /// waiting is no remedy for all of them.
    pub fn keep_refused(&mut self, rows: &[Row], summary: &Datum) -> Option<u64> {
        let mut written = BTreeSet::new();
        for change in items(summary, "changes") {
            if let Some(error) = change.get("error") {
                if reason_of_first_error(error.as_str()?) != Reason::Violation(Constraint::ForeignKey) {
                    return None;
                }
            } else {
                written.insert(self.identity(&change.get("new_val")?)?);
            }
        }

        let mut refused = Vec::new();
        for row in rows {
            let identity = self.identity(&row.0)?;
            if !written.contains(&identity) && self.identities.insert(identity) {
                self.bytes += row.0.packed_bytes();
                refused.push(row.clone());
            }
        }

        // The numbers differ if keys repeat, or if the server has changed them.
        if refused.len() != summary.get("errors")?.as_number()? as usize || self.bytes > BYTES_MAX {
            return None;
        }
        let first = refused.first()?.1;
        self.rows.append(&mut refused);
        Some(first)
    }

    /// The position of a row that has the key of a waiting one, which would be written after it although it came first.
    pub fn first_repetition(&self, rows: &[Row]) -> Option<u64> {
        let is_waiting =
            |document: &Datum| self.identity(document).is_some_and(|key| self.identities.contains(&key));
        rows.iter().find(|(document, _)| is_waiting(document)).map(|(_, place)| *place)
    }

    /// All rows, each after those to which it refers. Rows that form a cycle end up next to each other.
    pub fn into_ordered(self) -> Vec<Row> {
        let mut parents = vec![Vec::new(); self.rows.len()];
        for key in &self.keys {
            let numbered = self.rows.iter().enumerate();
            let by_value: BTreeMap<String, usize> = numbered
                .filter_map(|(index, (row, _))| Some((values(row, &key.references)?, index)))
                .collect();
            for ((row, _), parents) in self.rows.iter().zip(&mut parents) {
                parents.extend(values(row, &key.columns).and_then(|value| by_value.get(&value).copied()));
            }
        }

        // A chain can be as long as the file, so this search has a stack of its own.
        let mut unvisited: Vec<Option<Row>> = self.rows.into_iter().map(Some).collect();
        let mut visit = |index: usize| Some((index, unvisited[index].take()?));
        let mut ordered = Vec::new();
        for start in 0..parents.len() {
            let mut path = Vec::from_iter(visit(start));
            while let Some((index, _)) = path.last() {
                match parents[*index].pop() {
                    Some(parent) => path.extend(visit(parent)),
                    None => ordered.extend(path.pop().map(|(_, row)| row)),
                }
            }
        }
        ordered
    }

    fn identity(&self, document: &Datum) -> Option<String> {
        values(document, &self.keys.first()?.references)
    }
}

fn items(object: &Datum, name: &str) -> Vec<Datum> {
    field(object, &[name]).as_array().map(|items| items.to_vec()).unwrap_or_default()
}

/// The values of some columns as one text. `None` if one is null.
fn values(document: &Datum, columns: &[Datum]) -> Option<String> {
    let value = |name: &Datum| document.get(name.as_str()?).filter(|value| !value.is_null());
    Some(Datum::array(columns.iter().map(value).collect::<Option<Vec<_>>>()?).print())
}
