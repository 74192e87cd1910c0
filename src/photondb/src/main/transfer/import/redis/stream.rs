//! Copying a stream, with its groups, their consumers and their pending entries.

use std::collections::HashMap;

use bytes::Bytes;
use redis::{Value, cmd};

use super::bucket::{COMMAND_BYTES_MAX, bytes_of, command};
use super::source::parse;
use super::{Copier, Outcome, PAGE_ELEMENTS, too_large};
use crate::command_error::CommandError;

/// A reply of `XINFO`. Versions before 7 lack some of its fields.
type Description = HashMap<String, Value>;

fn field(description: &Description, name: &str) -> Option<Bytes> {
    match description.get(name)? {
        Value::BulkString(text) => Some(text.clone().into()),
        Value::Int(number) => Some(number.to_string().into()),
        _ => None,
    }
}

fn option(word: &'static str, value: Option<Bytes>) -> impl Iterator<Item = Bytes> {
    value.into_iter().flat_map(move |value| [word.into(), value])
}

impl Copier<'_> {
    /// Copies the entries up to the last one in the description of the stream.
    pub(super) fn stage_stream(&mut self, key: &[u8], description: Value) -> Result<Outcome, CommandError> {
        let description: Description = parse(description)?;
        let last_id = field(&description, "last-generated-id").unwrap_or_default();
        let staging = self.staging.clone();
        // Nothing else makes a stream that has never had an entry.
        self.bucket.push([
            command("XGROUP CREATE", &staging, ["", "0", "MKSTREAM"].map(Bytes::from)),
            command("XGROUP DESTROY", &staging, [Bytes::new()]),
            self.staging_expiry(),
        ])?;
        let mut start = "-".to_owned();
        loop {
            let page: Vec<Value> = self
                .source
                .ask(cmd("XRANGE").arg(key).arg(&start).arg(&last_id[..]).arg("COUNT").arg(PAGE_ELEMENTS))?;
            let is_last = page.len() < PAGE_ELEMENTS;
            for entry in page {
                let (id, fields): (String, Vec<Vec<u8>>) = parse(entry)?;
                // A page begins with the last entry of the one before, because Redis 5 cannot exclude it.
                if std::mem::replace(&mut start, id.clone()) != id {
                    let addition = command(
                        "XADD",
                        &staging,
                        [id.into_bytes()].into_iter().chain(fields).map(Bytes::from),
                    );
                    if bytes_of(&addition) > COMMAND_BYTES_MAX {
                        return Ok(too_large());
                    }
                    self.bucket.push([addition])?;
                }
            }
            if is_last {
                break;
            }
        }
        let counters = option("ENTRIESADDED", field(&description, "entries-added"))
            .chain(option("MAXDELETEDID", field(&description, "max-deleted-entry-id")));
        self.bucket.push([command("XSETID", &staging, [last_id].into_iter().chain(counters))])?;
        if field(&description, "groups").is_some_and(|count| count != "0") {
            for group in self.source.ask::<Vec<Description>>(cmd("XINFO").arg("GROUPS").arg(key))? {
                self.stage_group(key, &group)?;
            }
        }
        Ok(Outcome::Copied)
    }

    fn stage_group(&mut self, key: &[u8], group: &Description) -> Result<(), CommandError> {
        let name = field(group, "name").unwrap_or_default();
        let on_group = |words| command(words, &self.staging, [name.clone()]);
        let mut creation = on_group("XGROUP CREATE");
        creation.extend(field(group, "last-delivered-id"));
        creation.extend(option("ENTRIESREAD", field(group, "entries-read")));
        self.bucket.push([creation])?;
        for consumer in
            self.source.ask::<Vec<Description>>(cmd("XINFO").arg("CONSUMERS").arg(key).arg(&name[..]))?
        {
            let mut creation = on_group("XGROUP CREATECONSUMER");
            creation.extend(field(&consumer, "name"));
            self.bucket.push([creation])?;
        }
        let mut start = "-".to_owned();
        loop {
            let page: Vec<Value> = self
                .source
                .ask(cmd("XPENDING").arg(key).arg(&name[..]).arg(&start).arg("+").arg(PAGE_ELEMENTS))?;
            let is_last = page.len() < PAGE_ELEMENTS;
            for pending in page {
                let (id, consumer, idle_ms, deliveries): (String, Vec<u8>, String, String) = parse(pending)?;
                let mut claim = on_group("XCLAIM");
                claim.push(consumer.into());
                let words = ["0", &id, "IDLE", &idle_ms, "RETRYCOUNT", &deliveries, "FORCE", "JUSTID"];
                claim.extend(words.map(|word| Bytes::from(word.to_owned())));
                self.bucket.push([claim])?;
                start = id;
            }
            if is_last {
                return Ok(());
            }
        }
    }
}
