//! What a replica of tree paths remembers between runs.

use std::collections::BTreeSet;

use photondb_datum::{Datum, Text, packed};
use photondb_storage::{Batch, Engine};

use super::Result;
use super::records::{STATE, TREE, damaged};
use crate::message::{items, text};

/// Describes the copy of one namespace.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TreeRecord {
    /// The user whose data it has. `None` before the first login.
    pub uid: Option<Text>,
    /// The paths at which it may have data of the server.
    pub paths: BTreeSet<String>,
}

impl TreeRecord {
    /// Changes the stored record. Calls must not overlap.
    pub fn update<T>(engine: &dyn Engine, namespace: &str, change: impl FnOnce(&mut Self) -> T) -> Result<T> {
        let key = [&[TREE], namespace.as_bytes()].concat();
        let old = match engine.snapshot().get(STATE, &key)? {
            Some(stored) => packed::decode(stored).ok().as_ref().and_then(Self::read).ok_or_else(damaged)?,
            None => Self::default(),
        };
        let mut new = old.clone();
        let result = change(&mut new);
        if new != old {
            let paths = Datum::array(new.paths.into_iter().map(Datum::from));
            let record =
                Datum::object([("uid", new.uid.map_or(Datum::Null, Datum::String)), ("paths", paths)]);
            let mut batch = Batch::new();
            batch.put(STATE, key, packed::encode(&record));
            engine.commit(batch)?;
        }
        Ok(result)
    }

    fn read(record: &Datum) -> Option<Self> {
        let paths = items(record, "paths", |path| path.as_str().map(str::to_owned))?;
        Some(Self { uid: text(record, "uid"), paths: paths.into_iter().collect() })
    }
}
