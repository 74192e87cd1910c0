//! The state of a cluster, read from its system tables.

use std::cmp::Reverse;

use photondb_client::{ClientError, Term};
use photondb_datum::Datum;

use crate::listing::Column::{Number, Text};
use crate::listing::{Column, Entry, Listing};
use crate::session::Session;
use crate::text::{element, field, plain, pretty, rounded};

const SERVER_COLUMNS: &[Column] = &[
    Text("SERVER"),
    Text("STATE"),
    Number("LAG"),
    Number("QUERIES/S"),
    Number("READS/S"),
    Number("WRITES/S"),
    Number("CLIENTS"),
];
const GROUP_COLUMNS: &[Column] = &[Text("GROUP"), Text("LEADER"), Number("REACHABLE"), Number("LAG")];
const PARTITION_COLUMNS: &[Column] =
    &[Number("GROUP"), Text("STATE"), Text("LEADER"), Number("READY"), Number("ROWS"), Text("TABLES")];
const ISSUE_COLUMNS: &[Column] = &[Text("SEVERITY"), Text("TYPE"), Text("DESCRIPTION")];
const JOB_COLUMNS: &[Column] = &[Number("SECONDS"), Text("SERVER"), Text("USER"), Text("QUERY")];
const SLOW_COLUMNS: &[Column] =
    &[Number("COUNT"), Number("MAX S"), Number("TOTAL S"), Text("USER"), Text("QUERY")];
const RATES: [&str; 3] = ["queries_per_sec", "read_docs_per_sec", "written_docs_per_sec"];
/// How `jobs` lists the query that reads it.
const OWN_QUERY: &str = r#"r.db("rethinkdb").table("jobs")"#;

#[derive(Default)]
pub(crate) struct Snapshot {
    /// The address of the server, and the rates of the whole cluster.
    pub summary: String,
    pub servers: Listing,
    /// A single server has no Raft groups.
    pub groups: Option<Listing>,
    /// The groups of partitioned tables, if there are any.
    pub partitions: Option<Listing>,
    pub issues: Listing,
    pub jobs: Listing,
    pub slow: Listing,
}

pub(crate) fn system_table(name: &str) -> Term {
    Term::db("rethinkdb").table_of(name)
}

impl Snapshot {
    /// Fails only if no server answers. A table that the user may not read leaves its error in its list.
    pub fn read(session: &mut Session) -> Result<Self, ClientError> {
        let mut read = |term: Term| match session.rows(&term) {
            Err(ClientError::Query(error)) => Ok(Err(error.to_string())),
            result => result.map(Ok),
        };
        let status = read(system_table("server_status"))?;
        let members = read(system_table("replication"))?.unwrap_or_default();
        let groups =
            if members.is_empty() { Vec::new() } else { read(system_table("groups"))?.unwrap_or_default() };
        let is_total = Term::function(|row| row.has_fields("table").not());
        let stats = read(system_table("stats").filter(is_total))?.unwrap_or_default();
        let issues = read(system_table("current_issues"))?;
        let running = read(system_table("jobs"))?;
        let slow = read(system_table("slow_queries"))?;
        session.learn_members(status.as_deref().unwrap_or_default());

        let total = find(&stats, &Datum::array([Datum::from("cluster")]));
        let [queries, reads, writes] = RATES.map(|name| figure(&total, name));
        let servers = status.map(|status| servers(&status, &members, &stats));
        Ok(Self {
            summary: format!(
                "{}  {queries} queries/s  {reads} reads/s  {writes} writes/s",
                session.address()
            ),
            servers: Listing::new("Servers", SERVER_COLUMNS, servers),
            groups: (!members.is_empty())
                .then(|| Listing::new("Groups", GROUP_COLUMNS, Ok(vec![root_group(&members)]))),
            partitions: (!groups.is_empty())
                .then(|| Listing::new("Partitions", PARTITION_COLUMNS, Ok(partitions(groups)))),
            issues: Listing::new("Issues", ISSUE_COLUMNS, descending(issues, "critical", issue)),
            jobs: Listing::new(
                "Running queries",
                JOB_COLUMNS,
                descending(running.map(of_others), "duration_sec", job),
            ),
            slow: Listing::new(
                "Slow queries",
                SLOW_COLUMNS,
                descending(slow, "duration_total_sec", slow_query),
            ),
        })
    }

    pub fn listings(&self) -> Vec<&Listing> {
        [&self.servers]
            .into_iter()
            .chain(&self.groups)
            .chain(&self.partitions)
            .chain([&self.issues, &self.jobs, &self.slow])
            .collect()
    }

    pub fn keep_selections(&mut self, earlier: &Self) {
        self.servers.keep_selection(&earlier.servers);
        self.issues.keep_selection(&earlier.issues);
        self.jobs.keep_selection(&earlier.jobs);
        self.slow.keep_selection(&earlier.slow);
    }
}

fn descending(
    rows: Result<Vec<Datum>, String>,
    key: &str,
    describe: fn(&Datum) -> Entry,
) -> Result<Vec<Entry>, String> {
    let mut rows = rows?;
    rows.sort_by_key(|row| Reverse(row.get(key)));
    Ok(rows.iter().map(describe).collect())
}

fn of_others(mut jobs: Vec<Datum>) -> Vec<Datum> {
    jobs.retain(|job| field(job, &["info", "query"]).as_str() != Some(OWN_QUERY));
    jobs
}

fn find(rows: &[Datum], id: &Datum) -> Datum {
    rows.iter().find(|row| row.get("id").as_ref() == Some(id)).cloned().unwrap_or(Datum::Null)
}

fn figure(stats: &Datum, name: &str) -> String {
    rounded(&field(stats, &["query_engine", name]), 0)
}

fn cell(row: &Datum, name: &str) -> String {
    plain(&field(row, &[name]))
}

fn entry(row: &Datum, cells: Vec<String>) -> Entry {
    Entry { detail: pretty(row), ..Entry::new(field(row, &["id"]), cells) }
}

/// Earlier versions lack the field.
fn votes(member: &Datum) -> bool {
    member.get("votes") != Some(Datum::Bool(false))
}

fn servers(status: &[Datum], members: &[Datum], stats: &[Datum]) -> Vec<Entry> {
    let describe = |row: &Datum| {
        let id = field(row, &["id"]);
        let mut state = row.get("state").map_or_else(|| "running".to_owned(), |state| plain(&state));
        let is_alarming = matches!(state.as_str(), "unreachable" | "full");
        if !votes(row) && (is_alarming || state == "ready") {
            state.push_str(", no vote");
        }
        let stats = find(stats, &Datum::array([Datum::from("server"), id.clone()]));
        let mut cells = vec![cell(row, "name"), state, cell(row, "behind")];
        cells.extend(RATES.map(|name| figure(&stats, name)));
        cells.push(figure(&stats, "client_connections"));
        let parts = [("replication", find(members, &id)), ("stats", stats), ("status", find(status, &id))];
        Entry { id, cells, detail: pretty(&Datum::object(parts)), is_alarming }
    };
    let rows = if members.is_empty() { status } else { members };
    let mut entries: Vec<Entry> = rows.iter().map(describe).collect();
    entries.sort_by(|left, right| left.cells.cmp(&right.cells));
    entries
}

/// The group of all servers, of which it counts the voters. Its lag is that of the one that is furthest behind.
fn root_group(members: &[Datum]) -> Entry {
    let leader = members.iter().find(|member| cell(member, "state") == "leader");
    let voters = || members.iter().filter(|member| votes(member));
    let reachable = voters().filter(|member| cell(member, "state") != "unreachable").count();
    let lag = members.iter().filter_map(|member| member.get("behind")).max().unwrap_or(Datum::Null);
    let cells = vec![
        "root".to_owned(),
        leader.map_or_else(|| "no leader".to_owned(), |leader| cell(leader, "name")),
        format!("{reachable}/{}", voters().count()),
        plain(&lag),
    ];
    Entry { is_alarming: leader.is_none(), ..Entry::new(Datum::from("root"), cells) }
}

/// The groups that need attention come first, because the overview cuts long lists.
fn partitions(mut groups: Vec<Datum>) -> Vec<Entry> {
    let is_unavailable = |row: &Datum| cell(row, "state") == "unavailable";
    groups.sort_by_key(|row| (!is_unavailable(row), cell(row, "state") == "ready", row.get("id")));
    let describe = |row: &Datum| {
        let list = |name| field(row, &[name]).as_array().map(|items| items.to_vec()).unwrap_or_default();
        let tables: Vec<_> =
            list("tables").iter().map(|table| format!("{}.{}", cell(row, "db"), plain(table))).collect();
        let ready = format!("{}/{}", list("ready_replicas").len(), list("replicas").len());
        let cells = vec![
            cell(row, "id"),
            cell(row, "state"),
            cell(row, "leader"),
            ready,
            cell(row, "rows"),
            tables.join(", "),
        ];
        Entry { is_alarming: is_unavailable(row), ..entry(row, cells) }
    };
    groups.iter().map(describe).collect()
}

fn issue(row: &Datum) -> Entry {
    let is_alarming = row.get("critical") == Some(Datum::Bool(true));
    let severity = if is_alarming { "critical" } else { "warning" };
    let cells = vec![severity.to_owned(), cell(row, "type"), cell(row, "description")];
    let detail = format!("{}\n\n{}", cell(row, "description"), pretty(&field(row, &["info"])));
    Entry { id: field(row, &["id"]), cells, detail, is_alarming }
}

fn job(row: &Datum) -> Entry {
    let info = field(row, &["info"]);
    let kind = cell(row, "type");
    let work = match (info.get("query"), field(&info, &["progress"]).as_number()) {
        (Some(query), _) => plain(&query),
        (None, Some(progress)) => {
            format!("{kind} of {}.{}, {:.0} %", cell(&info, "db"), cell(&info, "table"), progress * 100.0)
        }
        (None, None) => kind,
    };
    let server = plain(&element(&field(row, &["servers"]), 0));
    entry(row, vec![rounded(&field(row, &["duration_sec"]), 1), server, cell(&info, "user"), work])
}

fn slow_query(row: &Datum) -> Entry {
    let [longest, total] =
        ["duration_max_sec", "duration_total_sec"].map(|name| rounded(&field(row, &[name]), 1));
    entry(row, vec![cell(row, "count"), longest, total, cell(row, "user"), cell(row, "query")])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn servers_without_a_vote_are_labelled_and_not_counted() {
        let members = [("leader", true), ("ready", false), ("unreachable", true), ("unreachable", false)]
            .map(|(state, votes)| {
                Datum::object([("state", Datum::from(state)), ("votes", Datum::Bool(votes))])
            });
        assert_eq!(root_group(&members).cells[2], "1/2");
        let states: Vec<_> = servers(&[], &members, &[]).iter().map(|entry| entry.cells[1].clone()).collect();
        assert_eq!(states, ["leader", "ready, no vote", "unreachable", "unreachable, no vote"]);
    }
}
