//! The parsed bodies of functions and conditions of triggers, with a cache.

use std::sync::Arc;

use photondb_sql_plan::procedural::{Block, Query, parse_body, parse_condition};
use photondb_sql_plan::{Language, Routine, RoutineType};
use photondb_sql_value::budget::measure;
use photondb_sql_value::{Error, Result};
use quick_cache::Weighter;
use quick_cache::sync::Cache;

use crate::statement::{CACHE_BYTES_MAX, CACHE_ENTRIES};

/// Estimated memory of a body for each byte of its text. Its statements stay text.
const GROWTH_PER_BYTE: usize = 16;

/// The table of a function, its position there, and the version of the catalog.
type Key = (u128, usize, u64);

pub(in crate::host) struct Bodies {
    functions: Cache<Key, Arc<Body>, BodySize>,
    conditions: Cache<String, Arc<Query>>,
}

pub(super) struct Body {
    text: String,
    pub(super) block: Block,
    pub(super) title: Arc<str>,
}

#[derive(Clone)]
struct BodySize;

impl Weighter<Key, Arc<Body>> for BodySize {
    fn weight(&self, _: &Key, body: &Arc<Body>) -> u64 {
        (size_of::<Body>() + body.text.len() * GROWTH_PER_BYTE) as u64
    }
}

/// What the context of an error calls a function.
fn title(routine: &Routine) -> String {
    if routine.language == Language::Sql {
        return routine.place.name.clone();
    }
    let type_name = |ty: &RoutineType| match ty {
        RoutineType::Row(table) => table.name.clone(),
        RoutineType::AnyElement => "anyelement".to_owned(),
        RoutineType::AnyArray => "anyarray".to_owned(),
        other => other.value_type(photondb_sql_value::Type::default()).to_string(),
    };
    let types: Vec<_> = routine.inputs().map(|input| type_name(&input.ty)).collect();
    format!("{}({})", photondb_sql_functions::quote_identifier(&routine.place.name), types.join(","))
}

impl Bodies {
    pub(in crate::host) fn new() -> Self {
        Self {
            functions: Cache::with_weighter(CACHE_ENTRIES, CACHE_BYTES_MAX, BodySize),
            conditions: Cache::new(CACHE_ENTRIES),
        }
    }

    pub(super) fn of(&self, routine: &Routine, catalog_version: u64) -> Result<Arc<Body>> {
        let key = (routine.place.table, routine.place.position, catalog_version);
        if let Some(known) = self.functions.get(&key).filter(|known| known.text == routine.body) {
            return Ok(known);
        }
        let (block, _) = measure(|| parse_body(routine.language, &routine.body))?;
        let body = Arc::new(Body { text: routine.body.clone(), block, title: title(routine).into() });
        self.functions.insert(key, Arc::clone(&body));
        Ok(body)
    }

    pub(super) fn condition(&self, text: &str) -> Result<Arc<Query>> {
        self.conditions.get_or_insert_with(text, || {
            let (condition, _) = measure(|| parse_condition(text))?;
            // Also a stored one is tested, because ReQL can edit it, and it reads with the rights of each writer.
            if condition.reads_tables {
                return Err(Error::unsupported("a subquery in the condition of a trigger"));
            }
            Ok(Arc::new(condition))
        })
    }
}
