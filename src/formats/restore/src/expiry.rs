//! When restored documents begin to expire.

use photondb_catalog::SYSTEM_DATABASE;
use photondb_client::Term;
use photondb_datum::{Datum, json};
use photondb_reql::TermType;

use crate::server::{Server, configure, find, items, method, text};
use crate::target::TableName;

/// Whether a table of this `table_type` cannot do without its `ttl`.
pub(crate) fn always_expires(table_type: Option<Datum>) -> bool {
    matches!(
        table_type.and_then(|table_type| text(&table_type, "kind")).as_deref(),
        Some("stream" | "deleted_rows")
    )
}

/// Whether a `ttl` would delete documents of a table at once, or the user cannot find that out.
pub(crate) fn may_have_expired<S: Server>(
    server: &mut S,
    table: &Term,
    ttl: &Datum,
) -> Result<bool, S::Error> {
    let Some(field) = ttl.get("field") else { return Ok(true) };
    let seconds = ttl.get("seconds").unwrap_or(Datum::Number(0.0));
    let oldest = Term::call(TermType::Sub, &[Term::call(TermType::Now, &[], &[]), Term::value(seconds)], &[]);
    let has_expired = Term::function(|row| {
        let time = Term::call(TermType::GetField, &[row, Term::value(field.clone())], &[]);
        Term::call(TermType::Le, &[time, oldest], &[])
    });

    let expired = Term::call(TermType::Filter, &[table.has_fields(field), has_expired], &[]);
    Ok(find(server, &method(TermType::IsEmpty, &expired))? != Some(Datum::Bool(true)))
}

/// The sentence for a table without its `ttl`. `reason` is a predicate, such as `is paused`.
pub(crate) fn not_expiring(name: &TableName, reason: &str, ttl: Datum) -> String {
    let setting = json::to_string(&Datum::object([("ttl", ttl)])).unwrap_or_default();
    let query = format!("r.db('{}').table('{}').config().update({setting})", name.database, name.table);
    format!("table {name} {reason}, so its documents do not expire until {query}")
}

/// Removes the `ttl` of all tables that can do without it. Returns a sentence for each, with the query that sets it again.
pub fn pause_expiry<S: Server>(server: &mut S) -> Result<Vec<String>, S::Error> {
    let expiring = Term::db(SYSTEM_DATABASE).table_of("table_config").has_fields("ttl").coerce_to("array");
    let mut sentences = Vec::new();
    for row in items(Some(server.run(&expiring)?)).iter().filter(|row| !always_expires(row.get("table_type")))
    {
        let (Some(database), Some(table), Some(ttl)) = (text(row, "db"), text(row, "name"), row.get("ttl"))
        else {
            continue;
        };
        let name = TableName { database, table };
        configure(server, &name.term(), &Datum::object([("ttl", Datum::Null)]))?;
        sentences.push(not_expiring(&name, "is paused", ttl));
    }
    Ok(sentences)
}
