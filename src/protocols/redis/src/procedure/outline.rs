//! What `jobs` and `slow_queries` show of a call: its commands and its bucket, but no keys or values.

use super::find;
use super::format::{Operation, Reader};

/// Number of different commands of a pipeline that are named.
const NAMES_MAX: usize = 8;

/// `None` for calls that run no command of a client.
pub(super) fn of_call(mut call: Reader) -> Option<String> {
    let operation = call.operation().ok()?;
    let bucket = call.text().ok()?;
    let commands = match operation {
        Operation::Pipeline | Operation::Attempt => names(call)?,
        Operation::Transaction | Operation::TransactionAcrossBuckets => "EXEC".to_owned(),
        Operation::Hashes | Operation::Watch => "WATCH".to_owned(),
        Operation::WithScripts => {
            let _cache_id = call.string().ok()?;
            for _ in 0..call.number().ok()? {
                call.string().ok()?;
            }
            return of_call(call);
        }
        Operation::FlushStep => {
            let _position = call.string().ok()?;
            names(call)?
        }
        Operation::Buckets
        | Operation::Sequence
        | Operation::CreateMessages
        | Operation::CreateBucket
        | Operation::KeyCounts
        | Operation::Sweep
        | Operation::FindOrphans => return None,
    };
    Some(format!("redis {commands} in {bucket}"))
}

fn names(mut call: Reader) -> Option<String> {
    let mut names: Vec<&str> = Vec::new();
    let mut arguments = Vec::new();
    while !call.is_empty() && names.len() < NAMES_MAX {
        call.command(&mut arguments).ok()?;
        if !names.iter().any(|name| arguments[0].eq_ignore_ascii_case(name.as_bytes())) {
            names.extend(find(&arguments[0]).map(|command| command.name));
        }
    }
    (!names.is_empty()).then(|| names.join(", ").to_ascii_uppercase())
}
