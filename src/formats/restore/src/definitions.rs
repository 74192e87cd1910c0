//! The settings that follow the documents of a table. Earlier, a write hook would process them a second time, and foreign
//! keys would dictate their order.

use photondb_catalog::{
    DELIVER, DUE, FORMER_COLUMNS, NEXT_IDENTITIES, SCHEDULE, TIMER_SETTINGS, TIMERS_PAUSED,
};
use photondb_client::Term;
use photondb_datum::{Datum, Text};
use photondb_reql::TermType;
use photondb_table::Declarations;

use crate::description::CONFIG;
use crate::expiry::{always_expires, may_have_expired, not_expiring};
use crate::index_replacement::replace_index;
use crate::plugins::used_in;
use crate::report::Severity;
use crate::restorer::{Destination, Restorer};
use crate::server::{Cause, configure, find, items, method, text};
use crate::target::{SERVER_DATABASES, Target, UNFINISHED};

const GRAPHQL: &str = "graphql";

/// The fields of `table_config` that belong to one server, or have a step of their own.
const SPECIAL_SETTINGS: [&str; 19] = [
    "partition",
    "id",
    "db",
    "name",
    "shards",
    "primary_key",
    "long_keys",
    "durability",
    "indexes",
    "write_hook",
    "views",
    "rollups",
    "cold",
    "ttl",
    "rules",
    DUE,
    SCHEDULE,
    DELIVER,
    TIMERS_PAUSED,
];

/// All other fields of the saved row in `table_config`, unless they have their defaults.
fn other_settings(target: &Target) -> Vec<(Text, Datum)> {
    let is_other = |(name, value): &(Text, Datum)| match name.as_str() {
        "write_acks" => value.as_str() != Some("majority"),
        "flush_interval" => false,
        "data" => value.get(UNFINISHED).is_none() && *value != Datum::object::<&str>([]),
        name => !SPECIAL_SETTINGS.contains(&name) && !Declarations::SETTINGS.contains(&name),
    };
    target
        .saved(CONFIG)
        .as_ref()
        .and_then(Datum::as_object)
        .into_iter()
        .flat_map(|row| row.iter())
        .filter(is_other)
        .collect()
}

/// The sentence for a table whose timers a restore has paused.
pub fn paused_timers(database: &str, table: &str) -> String {
    let query = format!("r.db('{database}').table('{table}').config().update({{{TIMERS_PAUSED}: false}})");
    format!("the timers or deliveries of table {database}.{table} are paused until {query}")
}

impl<D: Destination> Restorer<'_, D> {
    /// Starts building the indexes. Existing ones with the same definition are kept, and others are replaced.
    pub(crate) fn create_indexes(&mut self, target: &Target) -> Result<(), D::Error> {
        let table = target.term();
        let present = items(target.existed.then(|| self.destination.run(&table.index_status())).transpose()?);
        // Partitions only accept the unique indexes that their declarations create.
        let declared = items(target.saved_config("partition").and(target.saved("unique_keys")));
        for index in target.description.iter().flat_map(|saved| &saved.indexes) {
            let name = index.name.as_str();
            if declared.iter().any(|key| text(key, "name").as_deref() == Some(name)) {
                self.report.indexes += 1;
                continue;
            }
            let known = present.iter().find(|status| text(status, "index").as_deref() == Some(name));
            let mut create = || {
                if known.and_then(|status| status.get("function")).as_ref() == Some(&index.function) {
                    return Ok(());
                }
                self.check_plugins(&index.function)?;
                if known.is_some() {
                    return replace_index(self.destination, &table, name, &index.function);
                }
                self.create_index(target, name, &index.function)
            };
            let created = create();
            let created = self.keep(target, &format!("index `{name}`"), created)?;
            self.report.indexes += u64::from(created.is_some());
        }
        Ok(())
    }

    /// Also succeeds if the server or an application has created the same index in the meantime.
    fn create_index(&mut self, target: &Target, name: &str, function: &Datum) -> Result<(), D::Error> {
        let error = match self.destination.run(&target.term().index_create_with(name, function)) {
            Err(error) if D::cause(&error) == Cause::Other => error,
            created => return created.map(drop),
        };

        let is_same = |status: &Datum| {
            text(status, "index").as_deref() == Some(name)
                && (target.is_set_up_by_server() || status.get("function").as_ref() == Some(function))
        };
        let present = items(Some(self.destination.run(&target.term().index_status())?));
        if present.iter().any(is_same) { Ok(()) } else { Err(error) }
    }

    /// Waiting for all at once would end at a failed one, before those that foreign keys need are ready.
    pub(crate) fn wait_for_indexes(&mut self, target: &Target) -> Result<(), D::Error> {
        for index in items(Some(self.destination.run(&target.term().index_list())?)) {
            let built = self.destination.run(&Term::call(
                TermType::IndexWait,
                &[target.term(), (&index).into()],
                &[],
            ));
            self.keep(target, &format!("index `{}`", index.as_str().unwrap_or_default()), built)?;
        }
        Ok(())
    }

    /// Sets the write hook, the declarations but for foreign keys, the former names of columns, and the counters of identities.
    pub(crate) fn declare(&mut self, target: &Target) -> Result<(), D::Error> {
        let hook = target.description.as_ref().and_then(|saved| saved.write_hook.as_ref());
        let has_hook = hook.map_or(Ok(()), |hook| {
            self.check_plugins(hook)?;
            self.destination
                .run(&Term::call(TermType::SetWriteHook, &[target.term(), hook.into()], &[]))
                .map(drop)
        });
        let has_hook = self.keep(target, "the write hook", has_hook)?.is_some();
        let is_declared = match self.declarations(target, &Declarations::OWN_SETTINGS, "declarations")? {
            Some(settings) => {
                let settings = self.without_missing_users(target, settings)?;
                self.set(target, "the declarations", &settings)?
            }
            None => true,
        };
        if !has_hook || !is_declared {
            self.unsafe_to_open.insert(self.label(target));
        }
        if let Some(names) = target.saved(FORMER_COLUMNS).filter(|_| target.is_new()) {
            self.set(target, "the former columns", &Datum::object([(FORMER_COLUMNS, names)]))?;
        }
        if is_declared { self.set_identities(target) } else { Ok(()) }
    }

    /// The counters of an existing table only grow.
    fn set_identities(&mut self, target: &Target) -> Result<(), D::Error> {
        let Some(Datum::Object(saved)) = target.saved(NEXT_IDENTITIES) else { return Ok(()) };
        let present =
            self.destination.run(&target.term().info())?.get(NEXT_IDENTITIES).unwrap_or(Datum::Null);
        let is_wanted = |(column, next): &(Text, Datum)| {
            target.is_new() || present.get(column).is_some_and(|now| now < *next)
        };
        let wanted: Vec<_> = saved.iter().filter(is_wanted).collect();
        if !wanted.is_empty() {
            self.set(target, "the identities", &Datum::object([(NEXT_IDENTITIES, Datum::object(wanted))]))?;
        }
        Ok(())
    }

    /// Sets as many of them as the documents allow.
    pub(crate) fn set_foreign_keys(&mut self, target: &Target) -> Result<(), D::Error> {
        const NAME: &str = "foreign_keys";
        let Some(all) = self.declarations(target, &[NAME], "foreign keys")? else { return Ok(()) };
        if target.is_renamed() {
            // They would block or repeat the deletions in other tables.
            let text = format!("table {} has no foreign keys, because it is a copy", self.label(target));
            self.report.add(Severity::Note, text);
            return Ok(());
        }
        if configure(self.destination, &target.term(), &all).is_ok() {
            return Ok(());
        }
        let mut accepted = Vec::new();
        for key in items(all.get(NAME)) {
            let what = format!("foreign key `{}`", text(&key, "name").unwrap_or_default());
            accepted.push(key);
            if !self.set(target, &what, &Datum::object([(NAME, Datum::array(accepted.iter().cloned()))]))? {
                accepted.pop();
            }
        }
        Ok(())
    }

    /// Leaves out the relations whose table or index is missing.
    fn set_graphql(&mut self, target: &Target, saved: &Datum) -> Result<(), D::Error> {
        const RELATIONS: &str = "relations";
        let setting = |fields: Vec<(Text, Datum)>| Datum::object([(GRAPHQL, Datum::object(fields))]);
        let fields = |value: &Datum| -> Vec<_> {
            value.as_object().into_iter().flat_map(|object| object.iter()).collect()
        };
        let (relations, rest): (Vec<_>, _) =
            fields(saved).into_iter().partition(|(name, _)| name.as_str() == RELATIONS);
        if !self.set(target, "`graphql`", &setting(rest.clone()))? {
            return Ok(());
        }
        let mut accepted = Vec::new();
        for relation in relations.iter().flat_map(|(_, all)| fields(all)) {
            accepted.push(relation);
            let mut all = rest.clone();
            all.push((RELATIONS.into(), Datum::object(accepted.iter().cloned())));
            match configure(self.destination, &target.term(), &setting(all)) {
                Err(error) if D::cause(&error) == Cause::Fatal => return Err(error),
                Err(error) => {
                    accepted.pop();
                    let text = format!("table {} lacks a relation of GraphQL: {error}", self.label(target));
                    self.report.add(Severity::Warning, text);
                }
                Ok(()) => {}
            }
        }
        Ok(())
    }

    /// Sets the last settings of a new table, and removes its mark.
    pub(crate) fn open(&mut self, target: &Target) -> Result<(), D::Error> {
        if !target.is_new() {
            return Ok(());
        }
        let name = self.label(target);
        if let Some(policy) = target.saved("cold") {
            // Without its storage, a table stays hot.
            match configure(self.destination, &target.term(), &Datum::object([("cold", policy)])) {
                Err(error) if D::cause(&error) == Cause::Fatal => return Err(error),
                Err(error) => {
                    self.report.add(Severity::Warning, format!("table {name} has no flush policy: {error}"))
                }
                Ok(()) => {}
            }
        }
        self.set_expiry(target)?;
        self.set_timers(target)?;
        let mut last = other_settings(target);
        let data =
            last.iter().position(|(name, _)| name.as_str() == "data").map(|position| last.remove(position).1);
        for (setting, value) in last {
            if setting.as_str() == GRAPHQL {
                self.set_graphql(target, &value)?;
                continue;
            }
            let value = match value {
                // A copy cannot have the GraphQL name of its original.
                Datum::Object(graphql) if setting == *"graphql" && target.is_renamed() => {
                    graphql.without("name").into()
                }
                other => other,
            };
            self.set(target, &format!("`{setting}`"), &Datum::object([(setting, value)]))?;
        }
        match target.saved("rules") {
            // They have been set by an earlier run, or by hand since.
            Some(_)
                if target.existed && self.destination.run(&target.term().info())?.get("rules").is_some() => {}
            Some(_) if self.unsafe_to_open.contains(&name) => {
                self.report
                    .add(Severity::Warning, format!("table {name} stays closed: it has not got its rules"));
            }
            Some(rules) => drop(self.set(target, "the rules", &Datum::object([("rules", rules)]))?),
            None => {}
        }
        let owned = self.set_owners(target);
        self.keep(target, "the owner", owned)?;
        let granted = self.set_grants(target);
        self.keep(target, "the grants", granted)?;
        // Another run may complete other tables, or have more permissions.
        let needs_another_run = self.unsafe_to_open.contains(&name)
            || self.denied.contains(&name)
            || !self.abandoned.is_empty() && self.imperfect.contains(&name);
        if self.marked.contains(&name) && !needs_another_run || !self.marked.contains(&name) && data.is_some()
        {
            self.set(target, "`data`", &Datum::object([("data", data.unwrap_or(Datum::Null))]))?;
        }
        let denied = self.deny(target, true).and_then(|()| self.lift_source_denials(target));
        self.keep(target, "a denial", denied).map(drop)
    }

    /// The `ttl` follows the rollups, which have to count the documents. It would also refuse those without a time, which are
    /// older than it.
    fn set_expiry(&mut self, target: &Target) -> Result<(), D::Error> {
        let Some(ttl) = target.saved("ttl") else { return Ok(()) };
        if always_expires(target.saved("table_type")) {
            return Ok(());
        }

        let name = self.label(target);
        let reason = if self.uncounted.contains(&name) {
            "lacks a rollup"
        } else if self.pauses_expiry(target, &ttl)? {
            self.report.paused.push((name.clone(), ttl.clone()));
            "is paused"
        } else {
            return self.set(target, "`ttl`", &Datum::object([("ttl", ttl)])).map(drop);
        };
        self.report.add(Severity::Warning, not_expiring(&name, reason, ttl));
        Ok(())
    }

    /// The original may still run, or this is only a test. So its timers wait until a user has decided.
    fn set_timers(&mut self, target: &Target) -> Result<(), D::Error> {
        let saved =
            TIMER_SETTINGS.into_iter().find_map(|setting| Some((setting, target.saved_config(setting)?)));
        let Some((setting, rule)) = saved else { return Ok(()) };
        let name = self.label(target);
        if target.is_renamed() {
            // The function would act on the rows of the original.
            self.report.add(Severity::Note, format!("table {name} has no `{setting}`, because it is a copy"));
            return Ok(());
        }

        let settings = Datum::object([(setting, rule), (TIMERS_PAUSED, Datum::Bool(true))]);
        if self.set(target, &format!("`{setting}`"), &settings)? {
            self.report.add(Severity::Warning, paused_timers(&name.database, &name.table));
        }
        Ok(())
    }

    /// The saved rows of an existing table may be timers that have run since, or requests that were sent.
    pub(crate) fn pause_present_timers(&mut self, target: &Target) -> Result<(), D::Error> {
        if !target.existed || target.description.is_none() {
            return Ok(());
        }
        let config =
            find(self.destination, &method(TermType::Config, &target.term()))?.unwrap_or(Datum::Null);
        if [DUE, DELIVER].iter().any(|setting| config.get(setting).is_some()) {
            configure(
                self.destination,
                &target.term(),
                &Datum::object([(TIMERS_PAUSED, Datum::Bool(true))]),
            )?;
            let name = self.label(target);
            self.report.add(Severity::Warning, paused_timers(&name.database, &name.table));
        }
        Ok(())
    }

    fn pauses_expiry(&mut self, target: &Target, ttl: &Datum) -> Result<bool, D::Error> {
        if let Some(choice) = self.options.pauses_expiry {
            return Ok(choice);
        }

        // Sessions and the keys of Redis must end when they were meant to.
        if SERVER_DATABASES.contains(&target.name.database.as_str()) {
            return Ok(false);
        }
        may_have_expired(self.destination, &target.term(), ttl)
    }

    /// Some saved declarations, if the table is new and has any. Notes if an existing table has others.
    fn declarations(
        &mut self,
        target: &Target,
        names: &[&str],
        what: &str,
    ) -> Result<Option<Datum>, D::Error> {
        let Some(saved) = target.description.as_ref().and_then(|saved| saved.settings(names)) else {
            return Ok(None);
        };
        if target.is_new() {
            return Ok(Some(saved));
        }
        let info = self.destination.run(&target.term().info())?;
        if names.iter().any(|name| info.get(name) != saved.get(name)) {
            let text =
                format!("table {} existed, and keeps its own {what} instead of the saved ones", target.name);
            self.report.add(Severity::Note, text);
        }
        Ok(None)
    }

    /// Returns whether some settings were accepted.
    fn set(&mut self, target: &Target, what: &str, settings: &Datum) -> Result<bool, D::Error> {
        let result = configure(self.destination, &target.term(), settings);
        Ok(self.keep(target, what, result)?.is_some())
    }

    fn check_plugins(&self, function: &Datum) -> Result<(), D::Error> {
        match used_in(function).into_iter().find(|label| self.different_plugins.contains(label)) {
            Some(label) => Err(D::refusal(format!("it needs the saved code of plugin {label}"))),
            None => Ok(()),
        }
    }
}
