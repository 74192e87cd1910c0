//! `call` and `ask`

use std::sync::Arc;

use photondb_datum::Datum;

use super::table::default_database;
use crate::CallMode;
use crate::error::Result;
use crate::evaluate::Invocation;
use crate::transaction::triggered::call_function;
use crate::value::Value;

pub(super) fn call(call: &Invocation<'_>, mode: CallMode) -> Result<Value> {
    let name = call.value(0)?.into_text()?;
    let arguments = if call.count() > 1 { call.datum(1)? } else { Datum::array([]) };
    let (database, name) = match name.split_once('.') {
        Some((database, name)) => (database.into(), name),
        None => (default_database(call)?.name, name.as_str()),
    };

    let result = call_function(Arc::clone(call.env), &database, name, &arguments, mode);
    match call.env.transaction().filter(|_| mode == CallMode::Writing) {
        // The function may have written some rows, so `default` must not let the query go on.
        Some(transaction) => {
            let result = result.map_err(|error| transaction.fail(error))?;
            transaction.check_write(None)?;
            call.answer_new(result)
        }
        None => call.answer_new(result?),
    }
}
