//! The queries of ReQL that the port runs.

use photondb_datum::{Datum, Text, json};
use photondb_reql::{ReqlError, TermType};
use photondb_server::protocol::ClientQuery;

use crate::keyspace::DATABASE;

/// `table.sync()`
pub(crate) fn sync(bucket: &Text) -> Result<ClientQuery, ReqlError> {
    start(term(TermType::Sync, [table(bucket)]))
}

/// `table.get(id).changes({includeInitial: true}).map(change => change('new_val')('type').default(''))`
pub(crate) fn types_of_key(bucket: &Text, id: Datum) -> Result<ClientQuery, ReqlError> {
    let changes = Datum::array([
        Datum::Number(TermType::Changes.id() as f64),
        Datum::array([term(TermType::Get, [table(bucket), id])]),
        Datum::object([("include_initial", Datum::Bool(true))]),
    ]);
    let document = term(TermType::GetField, [term(TermType::Var, [1.into()]), "new_val".into()]);
    let kind = term(TermType::Default, [term(TermType::GetField, [document, "type".into()]), "".into()]);

    // The notice of lost changes must not look like a deleted key.
    let change = term(TermType::Var, [1.into()]);
    let kind =
        term(TermType::Branch, [term(TermType::HasFields, [change.clone(), "error".into()]), change, kind]);
    start(term(TermType::Map, [changes, term(TermType::Func, [term(TermType::MakeArray, [1.into()]), kind])]))
}

fn table(bucket: &Text) -> Datum {
    term(TermType::Table, [term(TermType::Db, [DATABASE.into()]), Datum::String(bucket.clone())])
}

fn term<const N: usize>(term: TermType, arguments: [Datum; N]) -> Datum {
    Datum::array([Datum::Number(term.id() as f64), Datum::array(arguments)])
}

fn start(term: Datum) -> Result<ClientQuery, ReqlError> {
    let mut wire = Vec::new();
    json::write(&Datum::array([Datum::from(1), term]), &mut wire)?;
    ClientQuery::decode(wire.into())
}
