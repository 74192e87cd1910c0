//! The jobs and the subscriptions of all servers, and `KILL`.

use std::collections::{HashSet, VecDeque};
use std::sync::Arc;

use parking_lot::Mutex;
use photondb_base::IdentifierFormat;
use photondb_catalog::{KeyScope, Permission, Principal};
use photondb_datum::Datum;
use photondb_exec::{SystemTables, SystemWrite};
use photondb_server::auth::now_ms;
use photondb_server::live_queries::LiveQuery;
use photondb_sql_exec::Row;
use photondb_sql_value::Kind::{Float8, Int8, Jsonb, Text, Timestamptz};
use photondb_sql_value::{Error, Result, SqlState};

use super::objects::jsonb;
use super::{SystemTable, timestamp};
use crate::errors::from_reql;
use crate::host::Host;
use crate::host::names::Names;

/// How many statements of maintenance the leader remembers.
const HISTORY_MAX: usize = 1000;
const RUNNING: &str = "running";

pub(in crate::host) const JOBS: SystemTable = SystemTable {
    name: "jobs",
    columns: &[
        ("job_id", Text),
        ("job_type", Text),
        ("status", Text),
        ("user_id", Text),
        ("namespace_id", Text),
        ("table_name", Text),
        ("query", Text),
        ("progress", Float8),
        ("error_message", Text),
        ("node_id", Text),
        ("created_at", Timestamptz),
        ("finished_at", Timestamptz),
        ("blocked_by", Text),
    ],
    rows: jobs,
};

pub(in crate::host) const LIVE_QUERIES: SystemTable = SystemTable {
    name: "live_queries",
    columns: &[
        ("live_id", Text),
        ("connection_id", Text),
        ("subscription_id", Text),
        ("user_id", Text),
        ("namespace_id", Text),
        ("table_name", Text),
        ("query", Text),
        ("options", Jsonb),
        ("changes", Int8),
        ("node_id", Text),
        ("created_at", Timestamptz),
        ("updated_at", Timestamptz),
    ],
    rows: live_queries,
};

/// What a job does, and to which object.
#[derive(Clone, Default)]
pub(in crate::host) struct JobSubject {
    pub(in crate::host) kind: String,
    pub(in crate::host) namespace: Option<String>,
    pub(in crate::host) table: Option<String>,
}

#[derive(Clone, Default)]
struct Job {
    id: String,
    subject: JobSubject,
    status: &'static str,
    user: Option<String>,
    query: Option<String>,
    progress: Option<f64>,
    error: Option<String>,
    server: Option<String>,
    created_at_ms: Option<u64>,
    finished_at_ms: Option<u64>,
    /// Those whose locks it waits for.
    blocked_by: Option<String>,
}

/// The last flushes, backups and similar statements, including those that still run.
#[derive(Default)]
pub(in crate::host) struct JobHistory(Mutex<VecDeque<Job>>);

impl JobHistory {
    /// Runs the work of the current statement, and keeps its outcome.
    pub(in crate::host) fn record<T>(
        &self,
        names: &Names,
        subject: JobSubject,
        outline: Option<String>,
        work: impl FnOnce() -> Result<T>,
    ) -> Result<T> {
        let sources = &names.descriptions.sources;
        let mut running = sources.process.jobs.list().into_iter();
        let own = running.find(|job| Arc::ptr_eq(&job.memory, names.caller.memory()));
        let id = sources.job_id(&own.ok_or_else(|| Error::internal("the statement is no job"))?).to_string();
        self.0.lock().push_back(Job {
            id: id.clone(),
            subject,
            status: RUNNING,
            user: Some(names.caller.principal().user().to_string()),
            query: outline,
            server: Some(names.state.server().name.to_string()),
            created_at_ms: Some(now_ms()),
            ..Job::default()
        });
        let result = work();
        self.finish(&id, result.as_ref().err(), names.caller.cancel().is_cancelled());
        result
    }

    fn finish(&self, id: &str, error: Option<&Error>, is_cancelled: bool) {
        let mut jobs = self.0.lock();
        let Some(position) = jobs.iter().rposition(|job| job.id == id) else { return };
        // Users without the permission must not displace the entries of others.
        if error.is_some_and(|error| error.state() == SqlState::INSUFFICIENT_PRIVILEGE) {
            jobs.remove(position);
            return;
        }
        let job = &mut jobs[position];
        job.status = match error {
            None => "completed",
            Some(_) if is_cancelled => "cancelled",
            Some(_) => "failed",
        };
        job.error = error.map(|error| error.message().to_owned());
        job.finished_at_ms = Some(now_ms());
        if jobs.len() > HISTORY_MAX
            && let Some(oldest) = jobs.iter().position(|job| job.status != RUNNING)
        {
            jobs.remove(oldest);
        }
    }
}

impl Job {
    /// Reads a row of `rethinkdb.jobs`.
    fn from_document(document: &Datum) -> Option<Self> {
        let text = |value: Option<Datum>| value?.as_str().map(str::to_owned);
        let element = |field, index| text(document.get(field)?.as_array()?.get(index));
        let info = document.get("info")?;
        let seconds = document.get("duration_sec").and_then(|seconds| seconds.as_number());
        Some(Self {
            id: element("id", 1)?,
            subject: JobSubject {
                kind: element("id", 0)?,
                namespace: text(info.get("db")),
                table: text(info.get("table")),
            },
            status: RUNNING,
            user: text(info.get("user")),
            query: text(info.get("query")),
            progress: info.get("progress").and_then(|progress| progress.as_number()),
            server: element("servers", 0),
            created_at_ms: seconds.map(|seconds| now_ms().saturating_sub((seconds * 1000.0) as u64)),
            ..Self::default()
        })
    }

    fn is_permitted(&self, names: &Names, permission: Permission) -> bool {
        // A key may have fewer rights than the other logins of its user.
        let own = names.own_user().filter(|_| names.caller.principal().limits().is_none());
        names.may_administer(permission, "jobs") || own.is_some_and(|own| self.user.as_deref() == Some(&own))
    }

    fn into_row(self) -> Row {
        row![
            self.id,
            self.subject.kind,
            self.status,
            self.user,
            self.subject.namespace,
            self.subject.table,
            self.query,
            self.progress,
            self.error,
            self.server,
            self.created_at_ms.map(timestamp),
            self.finished_at_ms.map(timestamp),
            self.blocked_by,
        ]
    }
}

fn running_jobs(names: &Names) -> Result<Vec<Job>> {
    // No user has the empty name, so this reader gets queries without their values.
    let reader = match names.may_administer(Permission::Read, "jobs") {
        true => names.caller.principal().clone(),
        false => Principal::embedded(""),
    };
    let documents = names.leading_database()?.system_tables.rows("jobs", IdentifierFormat::Name, &reader);
    Ok(documents.transpose().map_err(from_reql)?.iter().flatten().filter_map(Job::from_document).collect())
}

fn jobs(names: &Names) -> Result<Vec<Row>> {
    let mut running = running_jobs(names)?;
    let sources = &names.leading_database()?.sources;
    let statements = sources.process.jobs.list();
    for (memory, blockers) in super::locks::visible(names)?.into_iter().filter_map(|status| status.wait) {
        let statement = statements.iter().find(|job| Arc::ptr_eq(&job.memory, &memory));
        let id = statement.map(|job| sources.job_id(job).to_string());
        if let Some(job) = running.iter_mut().find(|job| Some(&job.id) == id.as_ref()) {
            job.status = "waiting";
            job.blocked_by = Some(
                blockers.iter().map(|holder| super::locks::describe(holder)).collect::<Vec<_>>().join(", "),
            );
        }
    }
    let recorded = Host::of(&names.leading_database()?).jobs.0.lock().clone();
    let ids: HashSet<_> = recorded.iter().map(|job| &job.id).collect();
    running.retain(|job| !ids.contains(&job.id));
    let all = recorded.into_iter().chain(running);
    Ok(all.filter(|job| job.is_permitted(names, Permission::Read)).map(Job::into_row).collect())
}

pub(in crate::host) fn kill_job(names: &Names, id: &str) -> Result<()> {
    let job = running_jobs(names)?
        .into_iter()
        .find(|job| job.id == id && job.is_permitted(names, Permission::Read));
    let job =
        job.ok_or_else(|| Error::new(SqlState::UNDEFINED_OBJECT, format!("job \"{id}\" is not running")))?;
    if !job.is_permitted(names, Permission::Delete) {
        return Err(Error::new(
            SqlState::INSUFFICIENT_PRIVILEGE,
            "permission denied to end the jobs of others",
        ));
    }
    if !matches!(job.subject.kind.as_str(), "query" | "transaction") {
        return Err(Error::unsupported(format!("ending a job of the type {}", job.subject.kind)));
    }
    let deletion = SystemWrite {
        key: &Datum::array([job.subject.kind, job.id].map(Datum::from)),
        key_is_generated: false,
        old: &Datum::Null,
        new: &Datum::Null,
        identifiers: IdentifierFormat::Name,
        principal: names.caller.principal(),
    };
    names.leading_database()?.system_tables.write("jobs", deletion).map(drop).map_err(from_reql)
}

/// The uid to whose subscriptions the principal is limited. A visitor gets the empty one, which no subscription has.
fn subscriber(names: &Names, permission: Permission) -> Option<photondb_datum::Text> {
    (!names.may_administer(permission, "jobs")).then(|| names.caller.principal().uid().unwrap_or_default())
}

/// The subscriptions of that uid, within the databases of the principal's key.
fn reachable_queries(names: &Names, permission: Permission) -> Result<Vec<LiveQuery>> {
    let user = subscriber(names, permission);
    let mut queries = names.leading_database()?.sources.process.list_live_queries(user.as_deref());
    if let Some(databases) = names.caller.principal().limits().and_then(|limits| limits.databases.as_ref()) {
        queries.retain(|query| databases.iter().any(|name| name.as_str() == query.namespace));
    }
    Ok(queries)
}

fn live_queries(names: &Names) -> Result<Vec<Row>> {
    let queries = reachable_queries(names, Permission::Read)?;
    let rows = queries.into_iter().map(|query| {
        Ok(row![
            query.id,
            query.connection_id,
            query.subscription_id,
            query.user,
            query.namespace,
            query.table,
            query.query,
            jsonb(&query.options)?,
            query.changes,
            query.server,
            timestamp(query.created_at_ms),
            timestamp(query.updated_at_ms),
        ])
    });
    rows.collect()
}

pub(in crate::host) fn kill_live_query(names: &Names, id: &str) -> Result<()> {
    if names.caller.principal().limits().is_some_and(|limits| limits.scope != KeyScope::ReadWriteDelete) {
        let message = "permission denied: ending a subscription needs a key with the scope read_write_delete";
        return Err(Error::new(SqlState::INSUFFICIENT_PRIVILEGE, message));
    }
    let user = subscriber(names, Permission::Delete);
    let process = &names.leading_database()?.sources.process;
    let mut queries = reachable_queries(names, Permission::Delete)?;
    let is_live_id = queries.iter().any(|query| query.id == id);
    queries.retain(|query| id == if is_live_id { &query.id } else { &query.subscription_id });
    if matches!(queries.as_slice(), [only] if process.kill_live_query(&only.id, user.as_deref())) {
        return Ok(());
    }
    Err(Error::new(SqlState::UNDEFINED_OBJECT, format!("live query \"{id}\" does not exist")).with_hint(
        "Use a live_id from system.live_queries, or a subscription_id that occurs only once there.",
    ))
}
