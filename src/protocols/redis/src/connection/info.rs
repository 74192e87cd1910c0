//! `INFO` and `CONFIG GET`. Every server of a cluster describes itself as a single Redis, since it serves all keys.

use std::time::Duration;

use bytes::Bytes;
use photondb_server::metrics::QueryKind;
use tokio::time::timeout;

use super::table::is_word;
use super::{Connection, Port};
use crate::glob;
use crate::procedure::format::Operation;
use crate::reply::Reply;
use crate::request::REQUEST_BYTES_MAX;

/// The version of Redis whose commands and replies this port has.
pub(super) const REDIS_VERSION: &str = "7.2.0";
/// Maximum length of a pattern for settings, in bytes. Longer ones match nothing.
const PATTERN_BYTES_MAX: usize = 256;
/// Time after which `INFO` goes without the counts of keys.
const KEYSPACE_TIMEOUT: Duration = Duration::from_secs(2);
const SECONDS_PER_DAY: u64 = 24 * 60 * 60;

impl Connection {
    /// The text of the named sections, or of all.
    pub(super) async fn info(&mut self, names: &[Bytes]) -> Result<Reply, Reply> {
        let is_named = |word: &str| names.iter().any(|name| is_word(name, word));
        let wants_all = names.is_empty() || ["default", "all", "everything"].into_iter().any(is_named);
        let mut texts = sections(&self.port, |title| wants_all || is_named(title));
        let keyspace = if is_named("keyspace") {
            Some(self.ask(Operation::KeyCounts).await?)
        } else if wants_all {
            // Clients ask for all sections when they connect, which must also work without a leader.
            timeout(KEYSPACE_TIMEOUT, self.ask(Operation::KeyCounts)).await.ok().and_then(Result::ok)
        } else {
            None
        };
        texts.extend(keyspace.map(|lines| format!("# Keyspace\r\n{}", String::from_utf8_lossy(&lines))));
        Ok(Reply::Verbatim(texts.join("\r\n").into()))
    }
}

fn sections(port: &Port, is_wanted: impl Fn(&str) -> bool) -> Vec<String> {
    let wanted = all_sections(port).into_iter().filter(|(title, _)| is_wanted(title));
    let text = |(title, fields): (&str, Vec<(&str, String)>)| {
        let lines = fields.iter().map(|(name, value)| format!("{name}:{value}\r\n"));
        std::iter::once(format!("# {title}\r\n")).chain(lines).collect::<String>()
    };
    wanted.map(text).collect()
}

fn all_sections(port: &Port) -> [(&'static str, Vec<(&'static str, String)>); 7] {
    let (process, metrics) = (&port.state.context.process, &port.state.metrics);
    let uptime = process.activity.uptime_seconds() as u64;
    let commands = |kind| metrics.latencies(kind).classes().iter().sum::<u64>();
    let server = vec![
        ("redis_version", REDIS_VERSION.into()),
        ("photondb_version", env!("CARGO_PKG_VERSION").into()),
        ("redis_mode", "standalone".into()),
        ("os", std::env::consts::OS.into()),
        ("arch_bits", usize::BITS.to_string()),
        ("process_id", std::process::id().to_string()),
        ("tcp_port", port.state.port.to_string()),
        ("uptime_in_seconds", uptime.to_string()),
        ("uptime_in_days", (uptime / SECONDS_PER_DAY).to_string()),
    ];
    let clients = vec![
        ("connected_clients", metrics.connections.now().to_string()),
        ("maxclients", process.capacity.connections_max.to_string()),
        ("blocked_clients", port.waiters.count().to_string()),
    ];
    let statistics = vec![
        ("total_connections_received", metrics.connections.total().to_string()),
        ("total_commands_processed", (commands(QueryKind::Value) + commands(QueryKind::Error)).to_string()),
        ("total_error_replies", commands(QueryKind::Error).to_string()),
        ("evicted_keys", "0".into()),
    ];
    let used = resident_bytes().map(|bytes| ("used_memory", bytes.to_string()));
    let memory =
        used.into_iter().chain([("maxmemory", "0".into()), ("maxmemory_policy", "noeviction".into())]);
    [
        ("Server", server),
        ("Clients", clients),
        ("Memory", memory.collect()),
        ("Persistence", vec![("loading", "0".into()), ("async_loading", "0".into())]),
        ("Stats", statistics),
        ("Replication", vec![("role", "master".into()), ("connected_slaves", "0".into())]),
        ("Cluster", vec![("cluster_enabled", "0".into())]),
    ]
}

/// The memory of the whole process. Only Linux reports it.
fn resident_bytes() -> Option<u64> {
    let status = std::fs::read_to_string("/proc/self/status").ok()?;
    let (_, rest) = status.split_once("VmRSS:")?;
    Some(rest.split_whitespace().next()?.parse::<u64>().ok()? * 1024)
}

/// The settings that match one of the patterns, with the values at which Redis would behave like this port.
pub(super) fn settings(port: &Port, patterns: &[Bytes]) -> Reply {
    let all: [(&str, String); 12] = [
        ("appendfsync", "always".into()),
        ("appendonly", "yes".into()),
        ("cluster-enabled", "no".into()),
        // Programs list this many, although `SELECT` takes any number.
        ("databases", "16".into()),
        ("maxclients", port.state.context.process.capacity.connections_max.to_string()),
        ("maxmemory", "0".into()),
        ("maxmemory-policy", "noeviction".into()),
        ("notify-keyspace-events", String::new()),
        ("port", port.state.port.to_string()),
        ("proto-max-bulk-len", REQUEST_BYTES_MAX.to_string()),
        ("save", String::new()),
        ("timeout", "0".into()),
    ];
    let patterns = patterns.iter().filter(|pattern| pattern.len() <= PATTERN_BYTES_MAX);
    let patterns: Vec<_> = patterns.map(|pattern| (pattern, pattern.to_ascii_lowercase())).collect();
    let entry = |(name, value): (&'static str, String)| {
        let (pattern, _) =
            patterns.iter().find(|(_, lower_case)| glob::matches(lower_case, name.as_bytes()))?;
        // Redis repeats a plain name as the client has written it.
        let name = if is_word(pattern, name) { Bytes::clone(pattern) } else { name.into() };
        Some((Reply::Bulk(name), Reply::bulk(value)))
    };
    Reply::Map(all.into_iter().filter_map(entry).collect())
}
