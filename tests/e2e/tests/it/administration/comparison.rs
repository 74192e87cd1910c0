//! Comparing an answer with a recorded one, apart from what differs between all servers: ids, times, ports, processes.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde_json::{Map, Value};

/// A question and RethinkDB's answer.
#[derive(Debug, Deserialize)]
pub struct Recorded {
    pub name: String,
    /// The server that was asked.
    pub on: String,
    /// The query in the wire form.
    query: Vec<Value>,
    #[serde(default)]
    answer: Value,
    /// The text of an error.
    message: Option<String>,
    how: How,
    /// The servers that the answer names, by the order of the servers' ids. `None` if they do not depend on it.
    placements: Option<BTreeMap<String, String>>,
}

/// What has to be equal.
#[derive(Clone, Copy, Debug, Deserialize, PartialEq, Eq)]
#[serde(rename_all = "lowercase")]
enum How {
    Exact,
    /// The fields and their types. There can be more of them.
    Shape,
}

impl Recorded {
    pub fn term(&self) -> &Value {
        &self.query[1]
    }
}

/// Fields that differ between all servers.
const VARIABLE: [&str; 14] = [
    "argv",
    "canonical_addresses",
    "client_address",
    "client_port",
    "cluster_port",
    "hostname",
    "http_admin_port",
    "pid",
    "raft_leader",
    "reql_port",
    "time_connected",
    "time_started",
    "timestamp",
    "version",
];
/// Fields that RethinkDB's `server_status` and `table_config` lack.
const ADDED: [&str; 2] = ["encrypted", "partition"];
/// Fields with the servers of a shard.
const SERVERS: [&str; 4] = ["nonvoting_replicas", "primary_replica", "primary_replicas", "replicas"];

/// How an answer differs from the recorded one. `None` if it does not. `order` are the names of the servers by
/// descending ids.
pub fn differs(recorded: &Recorded, answer: &Result<Value, String>, order: &str) -> Option<String> {
    let difference = |answer: &dyn ToString, expected: &dyn ToString| {
        format!("\n  {}\ninstead of\n  {}", answer.to_string(), expected.to_string())
    };
    let answer = match (answer, &recorded.message) {
        (Err(message), Some(expected)) if message == expected => return None,
        (Err(message), Some(expected)) => return Some(difference(message, expected)),
        (Err(message), None) => return Some(difference(message, &recorded.answer)),
        (Ok(answer), Some(expected)) => return Some(difference(answer, expected)),
        (Ok(answer), None) => answer,
    };
    if recorded.how == How::Shape {
        return (!has_shape(answer, &recorded.answer)).then(|| difference(answer, &recorded.answer));
    }

    // Tables share groups where they can, so their partitions need not be on the servers that RethinkDB would choose.
    let is_partitioned = answer.to_string().contains(r#""partition":"#);
    let has_placements = recorded.placements.is_some();
    let [found, mut expected] = [answer, &recorded.answer].map(|value| comparable(value, has_placements));
    if is_partitioned {
        allow_third_replicas(&mut expected, &found);
    }
    if found != expected {
        return Some(difference(&found, &expected));
    }
    if is_partitioned {
        return None;
    }
    let (found, expected) = (placements(answer).join(" "), recorded.placements.as_ref()?.get(order)?);
    (found != *expected).then(|| difference(&found, expected))
}

/// A partition gets three replicas where RethinkDB has two, if there is a server for that.
fn allow_third_replicas(expected: &mut Value, found: &Value) {
    if expected["replicas"] == 2 && found["replicas"] == 3 {
        expected["replicas"] = 3.into();
    }
    match expected {
        Value::Array(items) => {
            items.iter_mut().enumerate().for_each(|(at, item)| allow_third_replicas(item, &found[at]))
        }
        Value::Object(fields) => {
            fields.iter_mut().for_each(|(name, it)| allow_third_replicas(it, &found[name]))
        }
        _ => {}
    }
}

/// An answer without what is different on every server, and possibly without the servers of shards.
fn comparable(value: &Value, hides_servers: bool) -> Value {
    match value {
        Value::String(text) if is_id(text) => "(id)".into(),
        Value::Array(items) => items.iter().map(|item| comparable(item, hides_servers)).collect(),
        Value::Object(fields) => {
            let field = |(name, value): (&String, &Value)| {
                let is_of_shard = SERVERS.contains(&name.as_str());
                let value = match value {
                    Value::Null => Value::Null,
                    _ if VARIABLE.contains(&name.as_str()) => "(any)".into(),
                    other if is_of_shard && hides_servers => other.as_array().map_or(0, Vec::len).into(),
                    other if is_of_shard => sorted(comparable(other, false)),
                    other => comparable(other, hides_servers),
                };
                (name.clone(), value)
            };
            let known = fields.iter().filter(|(name, _)| !ADDED.contains(&name.as_str()));
            Value::Object(known.map(field).collect::<Map<_, _>>())
        }
        other => other.clone(),
    }
}

/// The order of servers depends on their ids.
fn sorted(value: Value) -> Value {
    match value {
        Value::Array(mut items) => {
            items.sort_by_key(Value::to_string);
            items.into()
        }
        other => other,
    }
}

/// The servers that an answer names for shards, as `record.py` finds them.
fn placements(value: &Value) -> Vec<String> {
    match value {
        Value::Array(items) => items.iter().flat_map(placements).collect(),
        Value::Object(fields) => {
            let fields: BTreeMap<&String, &Value> = fields.iter().collect();
            let place = |(name, value): (&String, &Value)| match SERVERS.contains(&name.as_str()) {
                true => vec![names(value)],
                false => placements(value),
            };
            fields.into_iter().flat_map(place).collect()
        }
        _ => Vec::new(),
    }
}

fn names(value: &Value) -> String {
    let items = value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice);
    let name = |item: &Value| item.get("server").unwrap_or(item).as_str().unwrap_or_default().to_owned();
    let mut names: Vec<String> = items.iter().map(name).collect();
    names.sort();
    names.concat()
}

fn is_id(text: &str) -> bool {
    let is_part = |part: &str| part.bytes().all(|byte| byte.is_ascii_hexdigit());
    text.split('-').map(str::len).eq([8, 4, 4, 4, 12]) && text.split('-').all(is_part)
}

/// Whether a value has all fields of an expected one, with values of the same types.
fn has_shape(value: &Value, expected: &Value) -> bool {
    match (value, expected) {
        (Value::Object(fields), Value::Object(expected)) => {
            let has = |(name, expected)| fields.get(name).is_some_and(|value| has_shape(value, expected));
            expected.iter().all(has)
        }
        (Value::Array(items), Value::Array(expected)) => {
            let Some(first) = expected.first() else { return true };
            !items.is_empty() && items.iter().all(|item| has_shape(item, first))
        }
        (Value::String(_), Value::String(_))
        | (Value::Number(_), Value::Number(_))
        | (Value::Bool(_), Value::Bool(_))
        | (Value::Null, Value::Null) => true,
        _ => false,
    }
}
