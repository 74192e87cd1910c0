//! `insert`

use std::collections::BTreeSet;
use std::sync::Arc;

use bytes::Bytes;
use photondb_catalog::FieldKind;
use photondb_datum::packed::Writer;
use photondb_datum::{Datum, FieldLookup, Text};
use photondb_table::{Budget, ByteReader, Conflict, ConflictFunction, Evaluator, RowError, WriteKind};
use uuid::Uuid;

use super::generated_key::KeyGenerator;
use super::system::SystemRows;
use super::{
    CONDITIONAL, Merging, WITHOUT_ENVIRONMENT, WRITE_ROWS_MAX, WriteOptions, Written, check_hook_permission,
    durability_option, function_error, return_changes,
};
use crate::encoding::{self, Decoded, Encode, Loaded};
use crate::environment::Environment;
use crate::error::{EvalError, Result};
use crate::evaluate::Invocation;
use crate::function::Function;
use crate::restricted::allowance;
use crate::sequence::Sequence;
use crate::terms::table;
use crate::value::{Kind, TableRef, Value};

pub(crate) fn insert(call: &Invocation<'_>) -> Result<Value> {
    let read = table::table_argument(call, 0)?;
    let table = Arc::clone(&read.table);
    let return_changes = return_changes(call)?;
    let conflict = conflict(call, &table)?;
    let durability = durability_option(call)?;
    let ignore_write_hook = call.option_bool("ignore_write_hook")?.unwrap_or(false);
    let options = WriteOptions { durability, return_changes, ignore_write_hook };
    check_hook_permission(call, &table, &options)?;
    let value = call.value(1)?;
    let mut inserter = Inserter {
        env: call.env,
        table: &table,
        options,
        conflict,
        written: Written::new(),
        keys: KeyGenerator::default(),
        generated: Vec::new(),
        generated_count: 0,
        omitted_declared_keys: 0,
        key_field: FieldLookup::new(table.primary_key.clone()),
    };
    let site = value.site;
    match value.kind {
        Kind::Datum(document @ Datum::Object(_)) => inserter.insert(vec![document])?,
        Kind::Row(row) if matches!(row.datum, Datum::Object(_)) => inserter.insert(vec![row.datum])?,
        kind => {
            if let Kind::Datum(Datum::Array(documents)) = &kind {
                allowance::check_written(documents.len())?;
            }
            let sequence = Sequence::from_value(Value::new(kind, site))?;
            sequence.refuse_infinite()?;
            let mut stream = sequence.open(call.env)?;
            let mut documents = Vec::new();
            let budget = Budget { rows_max: WRITE_ROWS_MAX, ..Budget::default() };
            while stream.next_batch(&budget, &mut documents)? {
                inserter.insert(std::mem::take(&mut documents))?;
            }
            inserter.insert(documents)?;
        }
    }
    inserter.finish(call)
}

fn conflict(call: &Invocation<'_>, table: &TableRef) -> Result<Conflict> {
    let Some(value) = call.option("conflict")? else { return Ok(Conflict::Error) };
    let site = value.site;
    let function = match value.kind {
        Kind::Function(function) => function,
        kind => {
            return match Value::new(kind, site).into_text()?.as_str() {
                "error" => Ok(Conflict::Error),
                "replace" => Ok(Conflict::Replace),
                "update" => Ok(Conflict::Function(Arc::new(Merge(Merging::of(table))))),
"ignore" => Ok(Conflict::Function(Arc::new(Ignore))),
                // The message is RethinkDB's, which programs may compare.
                other => Err(EvalError::logic(format!(
                    "Conflict option `{other}` unrecognized (options are \"error\", \"replace\" and \"update\")."
                ))
                .at(site)),
            };
        }
    };
    if !function.determinism().allows_atomic_write() && call.env.transaction().is_none() {
        return Err(EvalError::logic("The conflict function passed to `insert` must be deterministic."));
    }
    if function.arity().is_some_and(|arity| arity != 3) {
        return Err(EvalError::logic("The conflict function passed to `insert` should expect 3 arguments."));
    }
    let primary_key = Datum::String(table.primary_key.clone());
    Ok(Conflict::Function(Arc::new(Resolve { env: Arc::clone(call.env), function, primary_key })))
}

/// `conflict: "update"`
struct Merge(Merging);

impl ConflictFunction for Merge {
    fn resolve(&self, old: &Datum, new: &Datum) -> std::result::Result<Datum, RowError> {
        self.0.apply(old, new)
    }

    fn encode(&self) -> Option<Vec<u8>> {
        Some(vec![WITHOUT_ENVIRONMENT])
    }
}

/// `conflict: "ignore"`
struct Ignore;

impl ConflictFunction for Ignore {
    fn resolve(&self, old: &Datum, _new: &Datum) -> std::result::Result<Datum, RowError> {
        Ok(old.clone())
    }

    fn ignores_conflicts(&self) -> bool {
        true
    }

    fn encode(&self) -> Option<Vec<u8>> {
        Some(vec![CONDITIONAL])
    }
}

/// Decodes the conflict function of an insert.
pub(crate) fn decode_conflict_function(
    encoded: Bytes,
    evaluator: &dyn Evaluator,
) -> Decoded<Arc<dyn ConflictFunction>> {
    if encoded.as_ref() == [WITHOUT_ENVIRONMENT] {
        return Ok(Arc::new(Merge(Merging::Nested)));
    }
    if encoded.as_ref() == [CONDITIONAL] {
        return Ok(Arc::new(Ignore));
    }
    let Loaded { value: (function, primary_key), env, .. } =
        encoding::decode(ByteReader::new(encoded, evaluator), |input, _| {
            Ok((input.function()?, input.datum()?))
        })?;
    Ok(Arc::new(Resolve { env, function, primary_key }))
}

/// A conflict function of a query.
struct Resolve {
    env: Arc<Environment>,
    function: Arc<Function>,
    /// Name of the primary key, which is the function's first argument.
    primary_key: Datum,
}

impl ConflictFunction for Resolve {
    fn resolve(&self, old: &Datum, new: &Datum) -> std::result::Result<Datum, RowError> {
        self.function
            .datum(&self.env, &[self.primary_key.clone(), old.clone(), new.clone()])
            .map_err(|error| function_error(&self.env, error))
    }

    fn derivations(&self) -> photondb_table::Derivations {
        super::derivations::derivations_of(&self.function, 1)
    }

    fn may_delete(&self) -> bool {
        true
    }

    fn encode(&self) -> Option<Vec<u8>> {
        encoding::encode(&self.env, |out| {
            self.function.encode(out)?;
            out.datum(&self.primary_key);
            Some(())
        })
    }
}

struct Inserter<'a> {
    env: &'a Arc<Environment>,
    table: &'a Arc<TableRef>,
    options: WriteOptions,
    conflict: Conflict,
    written: Written,
    keys: KeyGenerator,
    generated: Vec<Uuid>,
    generated_count: usize,
    /// Number of keys from the defaults of columns that the result has no room for.
    omitted_declared_keys: usize,
    key_field: FieldLookup,
}

impl Inserter<'_> {
    fn insert(&mut self, mut documents: Vec<Datum>) -> Result<()> {
        if documents.is_empty() {
            return Ok(());
        }
        self.written.has_rows = true;
        if self.table.system {
            return documents.into_iter().try_for_each(|document| self.insert_system(document));
        }
        for document in &mut documents {
            self.complete(document)?;
        }
        let kind = WriteKind::Insert { documents, conflict: self.conflict.clone() };
        self.written.send(self.env, self.table, kind, &self.options)?;
        if !self.written.summary.skipped_keys.is_empty() {
            self.forget_skipped_keys();
        }
        let declared_keys = &mut self.written.summary.generated_keys;
        self.omitted_declared_keys += declared_keys.len().saturating_sub(self.env.options.array_size_max);
        declared_keys.truncate(self.env.options.array_size_max);
        Ok(())
    }

    /// Takes back the generated keys of the documents that triggers have skipped in the last operation.
    #[cold]
    fn forget_skipped_keys(&mut self) {
        let owner = self.key_owner();
        let summary = &mut self.written.summary;
        let skipped: BTreeSet<_> = summary.skipped_keys.iter().collect();
        summary.generated_keys.retain(|key| !skipped.contains(key));

        let listed = self.generated.len();
        self.generated.retain(|key| {
            !skipped.contains(&match &owner {
                None => Datum::from(key.to_string()),
                Some((_, uid)) => owned_key(uid, &key.to_string()),
            })
        });
        self.generated_count -= listed - self.generated.len();
    }

    /// Adds a primary key to a document without one. Returns whether it did.
    fn complete(&mut self, document: &mut Datum) -> Result<bool> {
        let Datum::Object(object) = document else { return Ok(false) };
        let view = object.view();
        if self.key_field.of(view).is_some() || view.pseudo_type().is_some() {
            return Ok(false);
        }
        let owner = self.key_owner();
        if let Some((FieldKind::PrimaryKey, uid)) = &owner {
            *object = object.with_string(&self.table.primary_key, uid);
            return Ok(false);
        }
        let query = self.env.query()?;
        if self.generated_count == 0 {
            let state = query.catalog();
            let name = &self.table.primary_key;
            // Then the table provides the key, or refuses the document.
            if let Some(table) = state.table_by_id(self.table.id)
                && !table.declarations().allows_generated_uuid(name)
            {
                // A replica lacks the identity that the server may have, which deserves an explanation.
                if table.sync.is_replica
                    && table.declarations().column(name).is_some_and(|key| key.default.is_none())
                {
                    return Err(EvalError::logic(format!(
                        "An insert into `{}` needs the primary key `{name}`: a replica generates only UUIDs, which this key cannot hold.",
                        self.table.full_name()
                    )));
                }
                return Ok(false);
            }
        }
        let random = query.services.random.as_ref();
        let key = match self.table.is_transactions() {
            true => query.services.transactions.new_id(random),
            false => self.keys.next(self.env.now_seconds(), random),
        };
        self.generated_count += 1;
        if self.generated.len() < self.env.options.array_size_max {
            self.generated.push(key);
        }
        let mut text = Uuid::encode_buffer();
        let text = key.hyphenated().encode_lower(&mut text);
        *object = match owner {
            None => object.with_string(&self.table.primary_key, text),
            Some((_, uid)) => object.clone().with(self.table.primary_key.clone(), owned_key(&uid, text)),
        };
        Ok(true)
    }

    /// The principal's `uid`, if the rule `owner` makes it the primary key or its first element.
    fn key_owner(&self) -> Option<(FieldKind, Text)> {
        let (field, uid) = self.table.view.as_ref()?.owner()?;
        (field.kind() != FieldKind::Ordinary).then(|| (field.kind(), uid))
    }

    fn insert_system(&mut self, mut document: Datum) -> Result<()> {
        let key_is_generated = self.complete(&mut document)?;
        let mut rows = SystemRows::open(self.env, self.table, self.options.return_changes)?;
        rows.insert(document, key_is_generated, &self.conflict, &mut self.written.summary)
    }

    fn finish(mut self, call: &Invocation<'_>) -> Result<Value> {
        let declared_keys = std::mem::take(&mut self.written.summary.generated_keys);
        let count = self.generated_count + declared_keys.len() + self.omitted_declared_keys;
        let returned = self.generated.len() + declared_keys.len();
        if count > returned {
            let warning = format!("Too many generated keys ({count}), array truncated to {returned}.");
            self.written.summary.warnings.push(warning);
        }
        let keys = match self.key_owner() {
            _ if !declared_keys.is_empty() => Some(Datum::array(declared_keys)),
            _ if self.generated.is_empty() => None,
            None => Some(array_of(&self.generated)?),
            Some((_, uid)) => {
                Some(Datum::array(self.generated.iter().map(|key| owned_key(&uid, &key.to_string()))))
            }
        };
        self.written.answer(call, &self.options, keys)
    }
}

/// A generated key that begins with the `uid` of its owner.
fn owned_key(uid: &Text, generated: &str) -> Datum {
    Datum::array([Datum::String(uid.clone()), Datum::from(generated)])
}

/// Packs generated keys, which takes one allocation for all of them.
fn array_of(keys: &[Uuid]) -> Result<Datum> {
    Ok(Writer::lent(|out| {
        out.begin_array();
        for key in keys {
            out.string(key.hyphenated().encode_lower(&mut Uuid::encode_buffer()));
        }
        out.end_array();
        out.take_datum()
    })?)
}
