//! `slow_queries`: the slow queries of the last day. A deleted row appears again with the next slow
//! query of its kind.

use std::cmp::Reverse;
use std::sync::Arc;

use photondb_base::IdentifierFormat;
use photondb_datum::{Datum, Text};
use photondb_exec::SystemWrite;
use photondb_reql::ReqlError;
use uuid::Uuid;

use super::{PRIMARY_KEY, Sources, SystemTable, number, time};
use crate::disclosure::restrict;
use crate::slow_queries::SlowQuery;

const COUNT: &str = "count";
const LAST: &str = "last_time";
const LONGEST: &str = "duration_max_sec";
const MEMORY: &str = "memory_peak_bytes";
const TOTAL: &str = "duration_total_sec";

pub(super) struct SlowQueriesTable(pub(super) Arc<Sources>);

impl SystemTable for SlowQueriesTable {
    fn name(&self) -> &'static str {
        "slow_queries"
    }

    fn changes_without_writes(&self) -> bool {
        true
    }

    fn rows(&self, format: IdentifierFormat) -> Result<Vec<Datum>, ReqlError> {
        Ok(combine(self.0.rows_of_all(self, format)?))
    }

    fn own_rows(&self, format: IdentifierFormat) -> Result<Vec<Datum>, ReqlError> {
        let server = self.0.server_label(format);
        let queries = self.0.process.jobs.slow.list().into_iter();
        Ok(queries.map(|query| describe(query, server.clone())).collect())
    }

    fn write(&self, write: &SystemWrite<'_>) -> Result<(), ReqlError> {
        if !write.new.is_null() {
            return Err(ReqlError::op_failed(
                "The `rethinkdb.slow_queries` system table only allows deletions, not inserts or updates.",
            ));
        }
        if let Some(id) = write.key.as_str().and_then(|text| Uuid::parse_str(text).ok()) {
            self.0.forget_slow_query(id);
            let peers = self.0.process.peers();
            peers.into_iter().for_each(|peers| peers.forget_slow_query(id));
        }
        Ok(())
    }
}

fn describe(query: SlowQuery, server: Datum) -> Datum {
    let row = Datum::object([
        (
            "client_address",
            query.principal.client().map_or(Datum::Null, |client| Datum::string(client.ip().to_string())),
        ),
        (COUNT, number(query.count)),
        ("database", query.slowest.database.map_or(Datum::Null, Datum::String)),
        (LONGEST, Datum::Number(query.longest.as_secs_f64())),
        (TOTAL, Datum::Number(query.total.as_secs_f64())),
        ("id", Datum::string(Uuid::from_u64_pair(0, query.id).to_string())),
        ("language", query.language.map_or(Datum::Null, Datum::from)),
        (LAST, time(query.last_at)),
        (MEMORY, number(query.memory_peak_bytes)),
        ("query", Datum::string(query.slowest.outline)),
        ("server", server),
        ("user", Datum::String(query.principal.user().clone())),
        ("values_hidden", Datum::Bool(true)),
    ]);
    let Some(text) = query.slowest.with_values else { return row };
    let mut fields = vec![("query", Datum::string(text)), ("values_hidden", Datum::Bool(false))];
    // Their functions may contain values of the query.
    if !query.suggested_indexes.is_empty() {
        fields.push(("suggested_indexes", query.suggested_indexes.into()));
    }
    restrict(row, Some(query.principal.user()), Datum::object(fields))
}

/// Combines the rows of several servers about queries of the same kind. Those that took the most time in total are first.
fn combine(rows: Vec<Datum>) -> Vec<Datum> {
    let mut combined: Vec<Datum> = Vec::new();
    for row in rows {
        match combined.iter_mut().find(|known| known.get(PRIMARY_KEY) == row.get(PRIMARY_KEY)) {
            Some(known) => *known = sum(known, &row),
            None => combined.push(row),
        }
    }
    combined.sort_by_key(|row| Reverse(row.get(TOTAL)));
    combined
}

/// A row with the figures of both. The other fields describe the slower query.
fn sum(left: &Datum, right: &Datum) -> Datum {
    let slower = if left.get(LONGEST) < right.get(LONGEST) { right } else { left };
    let Datum::Object(fields) = slower else { return slower.clone() };
    let number =
        |row: &Datum, name: &str| row.get(name).and_then(|number| number.as_number()).unwrap_or_default();
    let added = [COUNT, TOTAL].map(|name| (name, Datum::Number(number(left, name) + number(right, name))));
    let greater =
        [LAST, MEMORY].map(|name| (name, left.get(name).max(right.get(name)).unwrap_or(Datum::Null)));
    let changed = added.into_iter().chain(greater);
    Datum::Object(
        changed.fold(fields.clone(), |fields, (name, value)| fields.with(Text::from_static(name), value)),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rows_of_several_servers_are_combined() {
        let row = |id: &str, server: &str, count: u32, longest: f64, total: f64| {
            Datum::object([
                (PRIMARY_KEY, Datum::from(id)),
                (COUNT, count.into()),
                (LAST, Datum::Number(total)),
                (LONGEST, Datum::Number(longest)),
                (MEMORY, Datum::Number(10.0 - longest)),
                (TOTAL, Datum::Number(total)),
                ("server", server.into()),
            ])
        };
        let rows =
            vec![row("a", "ann", 2, 1.0, 2.0), row("b", "ann", 1, 3.0, 3.0), row("a", "bob", 1, 2.0, 2.0)];
        let rows = combine(rows);
        let figures = |row: &Datum| [COUNT, LONGEST, TOTAL, LAST, MEMORY].map(|name| row.get(name));
        let expected = [3.0, 2.0, 4.0, 2.0, 9.0].map(|number| Some(Datum::Number(number)));
        assert_eq!((figures(&rows[0]), rows[0].get("server")), (expected, Some(Datum::from("bob"))));
        assert_eq!((rows.len(), rows[1].get(PRIMARY_KEY)), (2, Some(Datum::from("b"))));
    }
}
