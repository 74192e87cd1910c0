//! The rows of a running statement, in batches of a bounded size.

use std::collections::BTreeSet;
use std::sync::{Arc, Weak};
use std::time::Duration;

use photondb_base::{Cancel, TableId};
use photondb_exec::{HeldMemory, SharedDigest, StatementCaller};
use photondb_server::Context;
use photondb_server::access::ConnectionCount;
use photondb_server::handles::Resource;
use photondb_server::limits::HANDLE_LIFETIME;
use photondb_sql_exec::{Row, Rows};
use photondb_sql_tables::access_error;
use photondb_sql_value::budget::Reservation;
use photondb_sql_value::{Environment, Kind, Result, SqlState, Type, Value};

use super::execution::{Resources, output_function};
use super::replay::add_to_digest;
use super::transaction::OpenTransaction;
use super::{Served, final_error};
use crate::errors::from_reql;
use crate::reply::Notice;
use crate::request::{Description, Response, row_bytes};
use crate::statement::Statement;

/// Size after which a batch takes no further row, in bytes.
const BATCH_BYTES_MAX: usize = 512 << 10;

/// The rows of a statement that its session has not got.
pub(crate) struct RowStream {
    resources: Resources,
    statement: Statement,
    pub(super) description: Arc<Description>,
    pub(super) changed_rows: u64,
    /// The encoded `RowAccess`, until the first batch takes it.
    pub(super) access: String,
    /// Rows that have been computed.
    ready: std::vec::IntoIter<Row>,
    ready_memory: Option<HeldMemory>,
    /// Computes the rows after those.
    pub(super) query: Option<Rows>,
    pub(super) plan_memory: Option<Arc<Reservation>>,
    /// Any stored table of the statement.
    pub(super) first_table: Option<TableId>,
    pub(super) transaction: Weak<OpenTransaction>,
    /// What a replay of the transaction must find again.
    pub(super) digest: Option<SharedDigest>,
    /// Its place among the cursors of a restricted user.
    pub(super) count: Option<ConnectionCount>,
}

impl Resource for RowStream {
    fn lifetime(&self) -> Option<Duration> {
        Some(HANDLE_LIFETIME)
    }
}

impl RowStream {
    pub(super) fn new(
        resources: Resources,
        statement: &Statement,
        description: Arc<Description>,
    ) -> Box<Self> {
        Box::new(Self {
            resources,
            statement: statement.clone(),
            description,
            changed_rows: 0,
            access: String::new(),
            ready: std::vec::IntoIter::default(),
            ready_memory: None,
            query: None,
            plan_memory: None,
            first_table: None,
            transaction: Weak::new(),
            digest: None,
            count: None,
        })
    }

    /// Sets the rows. They count towards the memory of the statement, unless they are sent at once.
    pub(super) fn with_rows(mut self: Box<Self>, rows: Vec<Row>) -> Result<Box<Self>> {
        if rows.len() > 1 {
            let memory = self.ready_memory.insert(self.caller().hold_rows());
            memory.grow(rows.iter().map(|row| row_bytes(row)).sum()).map_err(from_reql)?;
        }
        self.ready = rows.into_iter();
        Ok(self)
    }

    fn caller(&self) -> &StatementCaller {
        &self.resources.environment.names.caller
    }

    /// Stops the computation of rows.
    pub(crate) fn cancel(&self) -> &Cancel {
        self.caller().cancel()
    }

    pub(super) fn is_in_transaction(&self) -> bool {
        self.resources.handle.is_in_transaction()
    }

    pub(super) fn next_row(&mut self) -> Result<Option<Row>> {
        while self.ready.len() == 0
            && let Some(query) = &mut self.query
        {
            self.resources.environment.check_cancelled()?;
            match self.resources.allowance.spend(|| query.next_batch()).map_err(from_reql)?? {
                Some(rows) => self.ready = rows.into_iter(),
                None => self.query = None,
            }
        }
        Ok(self.ready.next())
    }

    /// Does further work on the rows within the limits of the statement.
    pub(super) fn spend<T>(&mut self, work: impl FnOnce() -> Result<T>) -> Result<T> {
        self.resources.allowance.spend(work).map_err(from_reql)?
    }

    /// Computes all rows now.
    pub(super) fn materialize(&mut self) -> Result<()> {
        let mut memory = self.caller().hold_rows();
        let mut rows = Vec::new();
        while let Some(row) = self.next_row()? {
            memory.grow(row_bytes(&row)).map_err(from_reql)?;
            rows.push(row);
        }
        self.ready = rows.into_iter();
        self.ready_memory = Some(memory);
        Ok(())
    }

    /// Computes all rows, and returns only their number.
    pub(super) fn skip_all(&mut self) -> Result<u64> {
        let mut count = 0;
        while self.next_row()?.is_some() {
            count += 1;
        }
        Ok(count)
    }

    pub(super) fn first_batch(mut self: Box<Self>) -> Result<Served> {
        let response = Response {
            description: Some(Arc::clone(&self.description)),
            count: self.changed_rows,
            text: std::mem::take(&mut self.access),
            ..Response::default()
        };
        let (response, rest) = self.fill(response)?;
        // A query that has not reached its tables yet must not see later writes.
        if let Some(Self { query: Some(_), first_table: Some(table), resources, .. }) = rest.as_deref() {
            resources.handle.take_snapshot(*table).map_err(access_error)?;
        }
        Ok((response, rest))
    }

    /// Computes the next batch on a worker.
    pub(crate) async fn fetch(self: Box<Self>, context: &Context) -> Result<Served> {
        let caller = self.caller().clone();
        let jobs = &context.process.jobs;
        let _job = jobs.begin_in(
            Some(self.resources.environment.names.facts.namespace().into()),
            caller.principal().clone(),
            self.statement.job(),
            caller.cancel().clone(),
            Arc::clone(caller.memory()),
        );
        let filled =
            context.on_worker(caller.principal(), caller.restricted_limits(), || self.next_batch()).await;
        filled.map_err(from_reql)?.map_err(|error| final_error(error, caller.cancel()))
    }

    fn next_batch(self: Box<Self>) -> Result<Served> {
        match self.transaction.upgrade() {
            Some(transaction) => {
                transaction.while_active(&self.cancel().clone(), || self.fill(Response::default()))
            }
            None => self.fill(Response::default()),
        }
    }

    fn fill(mut self: Box<Self>, mut response: Response) -> Result<Served> {
        let mut bytes = 0;
        while bytes < BATCH_BYTES_MAX
            && let Some(row) = self.next_row()?
        {
            bytes += row_bytes(&row);
            response.rows.push(row);
        }
        response.has_more = self.ready.len() > 0 || self.query.is_some();
        if let Some(digest) = &self.digest {
            let mut digest = digest.lock();
            let mut buffer = Vec::new();
            for row in &response.rows {
                add_to_digest(&mut digest, row, &mut buffer);
            }
            if !response.has_more {
                digest.complete();
            }
        }
        self.add_names(&mut response)?;
        self.resources.environment.report_changes(&mut response);
        response.notices.extend(
            self.resources
                .tables
                .take_warnings()
                .into_iter()
                .map(|text| Notice::warning(SqlState::WARNING, text)),
        );
        let rest = response.has_more.then_some(self);
        Ok((response, rest))
    }

    fn add_names(&self, response: &mut Response) -> Result<()> {
        let mut objects = BTreeSet::new();
        for (position, column) in self.description.columns.iter().flatten().enumerate() {
            if column.ty.kind == Kind::Record || output_function(column.ty).is_some() {
                response.rows.iter().for_each(|row| find_objects(&row[position], column.ty, &mut objects));
            }
        }
        for (function, oid) in objects {
            response.names.push(self.resources.environment.object_name(function, oid)?);
        }
        Ok(())
    }
}

fn find_objects(value: &Value, ty: Type, objects: &mut BTreeSet<(&'static str, i64)>) {
    match value {
        Value::Int(oid) => objects.extend(output_function(ty).map(|function| (function, *oid))),
        Value::Array(items) => items.iter().for_each(|item| find_objects(item, ty, objects)),
        Value::Record(record) => record
            .values
            .iter()
            .zip(record.types.iter())
            .for_each(|(field, ty)| find_objects(field, *ty, objects)),
        _ => {}
    }
}
