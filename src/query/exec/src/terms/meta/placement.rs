//! The options of `tableCreate` and `reconfigure` for shards and replicas.

use photondb_catalog::{DEFAULT_TAG, NameKind, Replicas, State, check_name};
use photondb_datum::{Datum, Text};
use photondb_table::PartitionBy;

use crate::error::{EvalError, Result};
use crate::evaluate::Invocation;
use crate::value::{Value, integer, to_count};

/// The shards and replicas of a table.
pub(super) struct Placement {
    pub(super) shards: Option<usize>,
    pub(super) replicas: Option<Replicas>,
    /// The option `partition`, if it is given. The inner `None` is null.
    pub(super) partition: Option<Option<PartitionBy>>,
    primary_tag: Option<Text>,
    nonvoting_tags: Vec<Text>,
}

impl Placement {
    pub(super) fn from_options(call: &Invocation<'_>) -> Result<Self> {
        let shards = call.option("shards")?.map(shards).transpose()?;
        let replicas = call.option("replicas")?;
        let nonvoting = call.option("nonvoting_replica_tags")?;
        let primary = call.option("primary_replica_tag")?;
        let counts = match replicas {
            None => None,
            Some(value) => {
                let site = value.site;
                let counts = counts(&value.into_datum()?, primary.is_some(), nonvoting.is_some());
                Some(counts.map_err(|error| error.at(site))?)
            }
        };
        let nonvoting_tags = nonvoting.map(tags).transpose()?.unwrap_or_default();
        let primary_tag = match primary {
            None => None,
            Some(value) => {
                let site = value.site;
                Some(tag(value.into_text()?).map_err(|error| error.at(site))?)
            }
        };
        let replicas = counts.map(|counts| {
            Replicas::by_tag(counts)
                .with_primary_tag(primary_tag.clone())
                .with_nonvoting_tags(nonvoting_tags.clone())
        });
        let partition = match call.option("partition")? {
            Some(value) => {
                let site = value.site;
                Some(
                    PartitionBy::parse(&value.into_datum()?)
                        .map_err(|error| EvalError::logic(error.message).at(site))?,
                )
            }
            None => None,
        };
        if partition == Some(None) && replicas.as_ref().is_some_and(Replicas::names_tags) {
            return Err(EvalError::logic(
                "A table with `partition: null` is on every server, so tags cannot choose its replicas. Leave out one of them.",
            ));
        }
        Ok(Self { shards, replicas, partition, primary_tag, nonvoting_tags })
    }

    /// Gives a new table of a database the default shards of the cluster, unless its options say anything about those.
    pub(super) fn or_default_shards(self, state: &State, database: &str) -> Self {
        match state.default_shards(database) {
            Some(count) if self.shards.is_none() && self.partition.is_none() => {
                Self { shards: Some(count), partition: Some(Some(PartitionBy::Key)), ..self }
            }
            _ => self,
        }
    }

    /// The specified replicas, or a number of them.
    pub(super) fn replicas_or(&self, count: usize) -> Replicas {
        self.replicas.clone().unwrap_or_else(|| {
            Replicas::count(count)
                .with_primary_tag(self.primary_tag.clone())
                .with_nonvoting_tags(self.nonvoting_tags.clone())
        })
    }
}

fn shards(value: Value) -> Result<usize> {
    let site = value.site;
    let shards = to_count(value.into_integer()?).filter(|shards| *shards > 0);
    shards.ok_or_else(|| EvalError::logic("Every table must have at least one shard.").at(site))
}

/// The number of replicas for each server tag. The option is a number, or an object with numbers by
/// tag.
fn counts(datum: &Datum, has_primary_tag: bool, has_nonvoting_tags: bool) -> Result<Vec<(Text, usize)>> {
    match datum {
        Datum::Object(tags) if tags.pseudo_type().is_none() => {
            if !has_primary_tag {
                return Err(EvalError::logic(
                    "`primary_replica_tag` must be specified when `replicas` is an OBJECT.",
                ));
            }
            let count = |datum: &Datum| {
                to_count(integer(datum)?)
                    .ok_or_else(|| EvalError::logic("Can't have a negative number of replicas"))
            };
            tags.iter().map(|(name, value)| Ok((tag(name)?, count(&value)?))).collect()
        }
        Datum::Number(_) => {
            let excluded =
                [("primary_replica_tag", has_primary_tag), ("nonvoting_replica_tags", has_nonvoting_tags)];
            if let Some((option, _)) = excluded.iter().find(|(_, given)| *given) {
                return Err(EvalError::logic(format!(
                    "`replicas` must be an OBJECT if `{option}` is specified."
                )));
            }
            // RethinkDB takes a negative number for a very large one, of which there are too few servers.
            let count = integer(datum)?;
            let count = to_count(count).unwrap_or(count as usize);
            Ok(vec![(Text::from_static(DEFAULT_TAG), count)])
        }
        other => Err(wrong_type("OBJECT or NUMBER", other)),
    }
}

fn tags(value: Value) -> Result<Vec<Text>> {
    let site = value.site;
    let tags = match value.into_datum()? {
        Datum::Array(tags) => tags
            .iter()
            .map(|name| match name {
                Datum::String(name) => tag(name),
                other => Err(wrong_type("STRING", &other)),
            })
            .collect(),
        other => Err(wrong_type("ARRAY", &other)),
    };
    tags.map_err(|error: EvalError| error.at(site))
}

fn tag(name: Text) -> Result<Text> {
    check_name(NameKind::ServerTag, &name)?;
    Ok(name)
}

fn wrong_type(expected: &str, found: &Datum) -> EvalError {
    EvalError::logic(format!("Expected type {expected} but found {}:\n{}", found.type_name(), found.print()))
}
