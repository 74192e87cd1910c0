//! Finds refused documents in a result. ReQL reports them in the summary of a write, and not as an error, so a script
//! would go on as if they had been stored.

use photondb_datum::Datum;
use photondb_reql::{Ast, TermType};

use crate::command_error::CommandError;

const WRITES: [TermType; 4] = [TermType::Insert, TermType::Update, TermType::Replace, TermType::Delete];

/// Fails if the result of a query contains the summary of a write that has refused a document.
pub fn check_writes(query: &Ast, result: &Datum) -> Result<(), CommandError> {
    // A query that only reads may return a summary which someone has stored.
    if !WRITES.iter().any(|write| query.has(*write)) {
        return Ok(());
    }
    find_refusal(result).map_or(Ok(()), |message| Err(CommandError::Refused(message)))
}

/// Several writes can return their summaries in arrays, objects or groups.
fn find_refusal(value: &Datum) -> Option<String> {
    if let Some(items) = value.as_array() {
        return items.iter().find_map(|item| find_refusal(&item));
    }

    let fields = value.as_object()?;
    let count = |name| fields.get(name)?.as_number();
    let (Some(errors), Some(_)) = (count("errors"), count("inserted")) else {
        return fields.iter().find_map(|(_, field)| find_refusal(&field));
    };

    // Further lines show whole documents, which the printed summary has already.
    let first_error = fields.get("first_error")?;
    let reason = first_error.as_str()?.lines().next().unwrap_or_default().trim_end_matches(':');
    if errors > 1.0 {
        Some(format!("the write has refused {errors} documents; the first: {reason}"))
    } else {
        Some(format!("the write has refused a document: {reason}"))
    }
}
