//! The writes of a statement.

use std::sync::{Arc, Weak};

use photondb_base::IndexId;
use photondb_catalog::FieldKind;
use photondb_datum::{Datum, Object};
use photondb_table::{
    Budget, Conflict, Precedence, Proposal, ReadOp, ReturnChanges, Skip, Source, StatementWrites,
    Transaction, Verb, Violation, WriteKind, WriteOp, WriteRules, WriteSummary,
};
use uuid::Uuid;

use super::{AccessError, Result, StatementTable};
use crate::environment::Environment;
use crate::error::EvalError;
use crate::tables::write_rules::PrincipalRules;
use crate::tables::{Read, Write};
use crate::terms::write::generated_key::KeyGenerator;

/// Writes to one table within a transaction. Foreign keys are enforced after the last write.
pub struct StatementWriter<'a> {
    pub(super) table: &'a StatementTable,
    pub(super) env: &'a Environment,
    writes: StatementWrites<'a>,
}

impl StatementTable {
    /// Lets its writes evaluate some checks in place of the table.
    pub fn with_own_checks(self, own_checks: Option<Arc<dyn photondb_table::OwnChecks>>) -> Self {
        Self { own_checks, ..self }
    }

    /// Makes its inserts parts of a load.
    pub fn with_load(self, load: Option<Arc<photondb_table::BulkLoad>>) -> Self {
        Self { load, ..self }
    }

    /// Fails unless the principal may make such writes.
    pub fn check_write(&self, verb: Verb) -> Result<()> {
        let handle = self.handle::<Write>()?;
        if verb == Verb::Delete {
            handle.check_delete()?;
        }
        Ok(())
    }

    /// Executes one operation. It fails if a row is refused; without a transaction, its other rows stay written.
    pub fn write(&self, kind: WriteKind, return_changes: ReturnChanges) -> Result<WriteSummary> {
        self.write_in(&self.statement.env, kind, return_changes)
    }

    /// Runs writes in the statement's transaction, which must be rolled back after an error. Without one, they get a
    /// transaction of their own, and run again after a conflict. The inner error is that of `work`.
    pub fn write_together<T, E>(
        &self,
        mut work: impl FnMut(&mut StatementWriter<'_>) -> std::result::Result<T, E>,
    ) -> Result<std::result::Result<T, E>> {
        // Later reads must not see these writes.
        self.snapshot()?;
        let env = &self.statement.env;
        if env.transaction().is_some() {
            return self.write_on_fork(env, &mut work);
        }

        let tables = &env.query()?.services.tables;
        let mut attempt = |transaction: &Arc<Transaction>| -> Result<std::result::Result<T, E>> {
            let on_fork = env.reading(tables.in_transaction(Arc::clone(transaction)))?;
            let result = self.write_on_fork(&on_fork, &mut work)?;
            if result.is_ok() {
                env.acknowledge_after(transaction.commit()?);
            }
            Ok(result)
        };

        let precedence = if self.is_restricted() { Precedence::Never } else { Precedence::AfterConflicts };
        let first = Arc::new(tables.begin().ok_or_else(no_transactions)?);
        first.repeat(precedence, |transaction, _| transaction.attempted(attempt(transaction)))?
    }

    fn write_on_fork<T, E>(
        &self,
        env: &Environment,
        work: &mut impl FnMut(&mut StatementWriter<'_>) -> std::result::Result<T, E>,
    ) -> Result<std::result::Result<T, E>> {
        let transaction = env.query()?.services.tables.shards.as_transaction().ok_or_else(no_transactions)?;
        let writes = transaction.begin_statement(self.config.id, self.statement.env.now_seconds());
        if let Some(triggers) = self.statement.triggers.get().and_then(Weak::upgrade) {
            writes.fire(triggers);
        }
        let mut writer = StatementWriter { table: self, env, writes };
        let result = work(&mut writer);
        if result.is_ok() {
            let tables = super::StatementTables(Arc::clone(&self.statement));
            tables.warn(tables.finish_writes(env.query()?, writer.writes)??);
            if let Some(transaction) = env.transaction() {
                transaction.check_write(None)?;
            }
        }
        Ok(result)
    }

    /// In a stream, a key may be taken by a row that only waits for its deletion. Then the write is repeated without such rows.
    fn write_in(
        &self,
        env: &Environment,
        kind: WriteKind,
        return_changes: ReturnChanges,
    ) -> Result<WriteSummary> {
        if !self.can_sweep() {
            return self.write_once(env, kind, return_changes);
        }
        // Without a transaction, a statement writes a single row, so there is nothing to undo.
        let transaction = env.query()?.services.tables.shards.as_transaction();
        let start = transaction.map(|transaction| (transaction, transaction.savepoint()));
        let result = self.write_once(env, kind.clone(), return_changes);
        let Err(AccessError::Refused(refusal)) = &result else { return result };
        if !matches!(refusal.violation.as_deref(), Some(Violation::Unique(_))) {
            return result;
        }
        if let Some((transaction, savepoint)) = start {
            transaction.roll_back_to(savepoint);
        }
        if self.sweep(env, self.horizon()?)? { self.write_once(env, kind, return_changes) } else { result }
    }

    fn operation(&self, kind: WriteKind, return_changes: ReturnChanges) -> WriteOp {
        WriteOp {
            table: self.config.id,
            kind,
            durability: None,
            return_changes,
            skip: Skip::Nothing,
            now_seconds: self.statement.env.now_seconds(),
            rules: None,
            revision: Some(self.config.revision()),
            own_checks: self.own_checks.clone(),
            load: self.load.clone(),
        }
    }

    fn write_once(
        &self,
        env: &Environment,
        kind: WriteKind,
        return_changes: ReturnChanges,
    ) -> Result<WriteSummary> {
        let summary = self.handle_in::<Write>(env)?.write(self.operation(kind, return_changes))?;
        if let Some(refusal) = summary.refusal() {
            return Err(refusal.into());
        }
        if let Some(transaction) = env.transaction() {
            transaction.check_write(None)?;
        }
        Ok(summary)
    }

    /// Generates the primary keys of new documents that have no owner. The generator must be dropped before another one begins.
    pub fn key_generator(&self) -> Result<impl FnMut() -> Uuid> {
        let query = self.statement.env.query()?;
        let random = query.services.random.as_ref();
        let mut keys = self.statement.keys.lock();
        Ok(move || {
            let keys = keys
                .get_or_insert_with(|| KeyGenerator::starting_at(query.services.clock.now_seconds(), random));
            keys.next(self.statement.env.now_seconds(), random)
        })
    }

    /// Gives new documents the owner that row rules imply, and a primary key unless the declarations provide it.
    pub fn complete(&self, documents: &mut [Datum]) -> Result<()> {
        let view = self.reference.view.as_ref();
        let owner = view.and_then(|view| view.owner()).map(|(field, uid)| (field.kind(), uid));
        let name = &self.config.primary_key;
        let generates_keys = self.config.declarations().allows_generated_uuid(name);
        let mut next_key = self.key_generator()?;
        let mut generate = || Datum::from(next_key().to_string());
        for document in documents {
            if owner.is_some() {
                *document = PrincipalRules::new(view, None).complete(document.clone());
            }
            let Datum::Object(fields) = document else { continue };
            let key = match &owner {
                _ if fields.contains_key(name) => continue,
                Some((FieldKind::PrimaryKey, uid)) => Datum::String(uid.clone()),
                _ if !generates_keys => continue,
                Some((FieldKind::KeyPrefix, uid)) => Datum::array([Datum::String(uid.clone()), generate()]),
                _ => generate(),
            };
            if let Datum::Object(fields) = std::mem::replace(document, Datum::Null) {
                *document = Datum::Object(fields.repacked(name, Some(key)));
            }
        }
        Ok(())
    }
}

impl StatementWriter<'_> {
    /// Executes an operation. It fails if a row is refused.
    pub fn write(&self, kind: WriteKind, return_changes: ReturnChanges) -> Result<WriteSummary> {
        self.table.write_in(self.env, kind, return_changes)
    }

    /// The first visible document of a source, with the writes so far.
    pub fn find(&self, source: Source) -> Result<Option<Datum>> {
        let op = ReadOp::new(self.table.config.id, source);
        let mut stream = self.table.handle_in::<Read>(self.env)?.read(op)?;
        let mut found = Vec::new();
        while found.is_empty()
            && stream.next_batch(Budget { rows_max: 1, ..Budget::default() }, &mut found)?
        {}
        Ok(found.pop())
    }

    /// The stored document with a primary key, even if the principal may only write. It shows whether a function of the
    /// statement has changed a row.
    pub fn stored_row(&self, key: &Datum) -> Result<Option<Datum>> {
        let shards = &self.env.query()?.services.tables.shards;
        let row = shards.get(self.table.config.id, key, photondb_table::ReadMode::Single, None)?;
        Ok(match &self.table.reference.view {
            Some(view) => row.map(|row| view.readable(row)),
            None => row,
        })
    }

    /// The values that an index would have for a document.
    pub fn index_values(&self, index: IndexId, document: &Datum) -> Result<Vec<Datum>> {
        Ok(self.env.query()?.services.tables.shards.index_values(self.table.config.id, index, document)?)
    }

    /// Makes the statement wait for a transaction that is changing the row with a primary key.
    pub fn depend_on_row(&self, key: &Datum) -> Result<()> {
        match self.env.query()?.services.tables.shards.as_transaction() {
            Some(transaction) => Ok(transaction.claim_row(self.table.config.id, key)?),
            None => Ok(()),
        }
    }

    /// Adds the defaults of those columns that a row lacks and `is_wanted` accepts.
    pub fn with_defaults(&self, row: Object, is_wanted: &dyn Fn(&str) -> bool) -> Result<Object> {
        self.table.check_write(Verb::Insert)?;
        Ok(self.writes.with_defaults(row, self.table.caller().as_ref(), is_wanted)??)
    }

    /// Takes a new row through the steps before its keys are looked up. `None` if a trigger skips it.
    pub fn propose(&self, row: Object) -> Result<Option<Proposal>> {
        if let Some(view) = &self.table.reference.view {
            let guarded = view.guard_fields(&Datum::Null, Datum::Object(row.clone()));
            guarded.map_err(|error| {
                photondb_table::RefusedRow::new(photondb_table::Violation::Rule, error.message)
            })?;
        }
        let row = self.with_defaults(row, &|_| true)?;
        let kind = WriteKind::Insert { documents: Vec::new(), conflict: Conflict::Error };
        Ok(self.writes.propose(&self.table.operation(kind, ReturnChanges::No), row)??)
    }
}

fn no_transactions() -> EvalError {
    EvalError::failed("The tables of this database have no transactions.")
}
