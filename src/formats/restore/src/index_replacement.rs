//! Replacing an index without a moment in which its name is free. Row rules and queries may need it.

use photondb_client::Term;
use photondb_datum::Datum;
use photondb_reql::TermType;

use crate::server::{Cause, Server};
use crate::target::names;

/// Prefix of the names of indexes that will replace others, as in RethinkDB's tool.
pub const DRAFT_PREFIX: &str = "$reql_temp_index$_";

/// Builds an index from a stored function, and then puts it in the place of `index`. After a failure, the former one
/// stays. The build can take any time.
pub fn replace_index<S: Server>(
    server: &mut S,
    table: &Term,
    index: &str,
    function: &Datum,
) -> Result<(), S::Error> {
    let draft = format!("{DRAFT_PREFIX}{index}");
    let drop_draft = table.index_drop(draft.as_str());
    if names(server, &table.index_list())?.contains(&draft) {
        // An interrupted run has left it, perhaps with another function.
        server.run(&drop_draft)?;
    }

    server.run(&table.index_create_with(draft.as_str(), function))?;
    let wait = Term::call(TermType::IndexWait, &[table.clone(), draft.as_str().into()], &[]);
    let arguments = [table.clone(), draft.as_str().into(), index.into()];
    let rename = Term::call(TermType::IndexRename, &arguments, &[("overwrite", true.into())]);
    let Err(error) = server.run(&wait).and_then(|_| server.run(&rename)) else { return Ok(()) };

    if S::cause(&error) != Cause::Fatal {
        // The first error says more than one of this query.
        drop(server.run(&drop_draft));
    }
    Err(error)
}
