//! `photondb plugin upgrade`: moves indexes and write hooks to another version of a plugin.
//!
//! All new indexes are built beside the old ones before any is replaced. Each index is always complete for its own version, so an
//! interrupted upgrade can be repeated.

use photondb_catalog::SYSTEM_DATABASE;
use photondb_catalog::plugins::Reference;
use photondb_client::Term;
use photondb_datum::{Datum, Text};
use photondb_exec::{ViewQuery, ViewTable};
use photondb_reql::index_function::{IndexFunction, decode_write_hook, encode_write_hook};
use photondb_reql::{Ast, TermType};
use photondb_restore::DRAFT_PREFIX;

use super::installed::{self, Dependent, InstalledPlugin};
use crate::admin::index::wait;
use crate::command_error::CommandError;
use crate::output::{OutputArguments, counted, number};
use crate::session::Session;

type Result<T> = std::result::Result<T, CommandError>;

/// An index or a hook, with its stored function before and after the upgrade.
struct Change {
    dependent: Dependent,
    old: Datum,
    new: Datum,
}

pub fn run(session: &mut Session, choice: &str, output: OutputArguments) -> Result<()> {
    let Some(target) = installed::find(session, choice)?.pop() else { return Ok(()) };
    drop_drafts(session, &target.name)?;
    let mut changes: Vec<Change> = Vec::new();
    let mut others = installed::find(session, &target.name)?;
    others.retain(|other| other.version != target.version);
    let repin = |text: &Text| repinned(text, &others, &target);
    for dependent in others.iter().flat_map(InstalledPlugin::dependents) {
        if changes.iter().all(|change| change.dependent != dependent) {
            check_views(session, &dependent)?;
            let old = describe(session, &dependent)?.get("function").unwrap_or(Datum::Null);
            let new = new_function(&dependent, &old, &repin)?;
            changes.push(Change { dependent, old, new });
        }
    }
    changes.sort_by_key(|change| change.dependent.index.is_none());
    let mut for_all = |step: fn(&mut Session, &Change) -> Result<()>, hint| {
        let result = changes.iter().try_for_each(|change| step(session, change));
        result.map_err(|error| match drop_drafts(session, &target.name) {
            Ok(()) => error.unfinished(hint),
            Err(_) => error.unfinished("run the command again, which also drops its unfinished indexes"),
        })
    };
    for step in [build, check_entries, check_unchanged] {
        for_all(step, "nothing was changed")?;
    }
    for_all(switch, "run the command again to upgrade the rest")?;
    let hooks = changes.iter().filter(|change| change.dependent.index.is_none()).count() as u64;
    let indexes = changes.len() as u64 - hooks;
    let sentence = format!(
        "Moved {} and {} to {}",
        counted(indexes, "index"),
        counted(hooks, "write hook"),
        target.label()
    );
    output.report(
        &sentence,
        &[("plugin", target.label().into()), ("indexes", number(indexes)), ("write_hooks", number(hooks))],
    )
}

fn draft(index: &str) -> String {
    format!("{DRAFT_PREFIX}{index}")
}

/// Drops the indexes that an unfinished upgrade has left.
fn drop_drafts(session: &mut Session, name: &str) -> Result<()> {
    for Dependent { table, index } in
        installed::find(session, name)?.iter().flat_map(InstalledPlugin::dependents)
    {
        if let Some(index) = index.filter(|index| index.starts_with(DRAFT_PREFIX)) {
            session.run(&table.term().index_drop(index))?;
        }
    }
    Ok(())
}

fn refusal(dependent: &Dependent, reason: impl std::fmt::Display) -> CommandError {
    CommandError::Refused(format!("cannot upgrade {dependent}: {reason}"))
}

/// The status of an index, or the description of a hook.
fn describe(session: &mut Session, dependent: &Dependent) -> Result<Datum> {
    session.run(&match &dependent.index {
        Some(index) => index_status(&dependent.table.term(), index),
        None => Term::call(TermType::GetWriteHook, &[dependent.table.term()], &[]),
    })
}

fn index_status(table: &Term, index: &str) -> Term {
    Term::call(TermType::IndexStatus, &[table.clone(), index.into()], &[]).nth(0)
}

/// The server would refuse to replace an index by which a view joins.
fn check_views(session: &mut Session, dependent: &Dependent) -> Result<()> {
    let Dependent { table, index: Some(index) } = dependent else { return Ok(()) };
    let in_database = Term::object(&[("db", table.database.as_str().into())]);
    let configs = Term::db(SYSTEM_DATABASE).table_of("table_config").filter(in_database);
    let uses_index = |read: &ViewTable| {
        read.name.as_str() == table.table && read.indexes.iter().any(|name| name.as_str() == index)
    };
    let joining_view = |view: Datum| {
        let query = ViewQuery::parse(view.get("query")?.as_str()?).ok()?;
        view.get("into")?.as_text().filter(|_| query.tables().iter().any(uses_index)).cloned()
    };
    for views in session.run(&configs.field("views"))?.as_array().into_iter().flatten() {
        if let Some(name) = views.as_array().into_iter().flatten().find_map(joining_view) {
            return Err(refusal(dependent, format!("the view `{name}` joins by it; remove the view first")));
        }
    }
    Ok(())
}

/// Builds the replacement of an index. A write hook needs no preparation.
fn build(session: &mut Session, Change { dependent, new, .. }: &Change) -> Result<()> {
    let Some(index) = &dependent.index else { return Ok(()) };
    session.run(&dependent.table.term().index_create_with(draft(index), new))?;
    wait(session, &dependent.table, &[draft(index)]).map_err(|error| match error {
        CommandError::Refused(reason) => refusal(dependent, reason),
        other => other,
    })
}

/// A build succeeds even if the function fails for every document.
fn check_entries(session: &mut Session, Change { dependent, .. }: &Change) -> Result<()> {
    let Some(index) = &dependent.index else { return Ok(()) };
    let table = dependent.table.term();
    if may_have_entries(session, &table, index)? && !may_have_entries(session, &table, &draft(index))? {
        return Err(refusal(dependent, "it would be empty; try the new version on its documents"));
    }
    Ok(())
}

/// Only an ordinary index can be listed. Other kinds at most count the documents that they have rejected.
fn may_have_entries(session: &mut Session, table: &Term, index: &str) -> Result<bool> {
    let status = session.run(&index_status(table, index))?;
    let is = |flag| status.get(flag) == Some(Datum::Bool(true));
    if !is("ready") {
        return Ok(false);
    }
    if is("geo") || status.get("kind").is_some() {
        return Ok(status.get("skipped") != Some(session.run(&table.count())?));
    }
    let all = table.between(Term::minval(), Term::maxval()).option("index", index);
    Ok(session.run(&Term::call(TermType::IsEmpty, &[all], &[]))? == Datum::Bool(false))
}

/// Builds can take hours, and what others have done meanwhile must not be overwritten.
fn check_unchanged(session: &mut Session, Change { dependent, old, .. }: &Change) -> Result<()> {
    if describe(session, dependent)?.get("function").as_ref() != Some(old) {
        return Err(refusal(dependent, "it was changed meanwhile; run the command again"));
    }
    check_views(session, dependent)
}

fn switch(session: &mut Session, Change { dependent, new, .. }: &Change) -> Result<()> {
    let table = dependent.table.term();
    let term = match &dependent.index {
        Some(index) => {
            let names = [table, draft(index).into(), index.as_str().into()];
            Term::call(TermType::IndexRename, &names, &[("overwrite", true.into())])
        }
        None => Term::call(TermType::SetWriteHook, &[table, new.into()], &[]),
    };
    session.run(&term).map(drop)
}

/// The stored function of an index or a hook with the new version.
fn new_function(dependent: &Dependent, old: &Datum, repin: &dyn Fn(&Text) -> Result<Text>) -> Result<Datum> {
    let old = old.as_binary().cloned().unwrap_or_default();
    let pinned = |mut function: Ast| function.map_plugin_references(repin).map(|()| function);
    let convert = || -> std::result::Result<Vec<u8>, Box<dyn std::error::Error>> {
        if dependent.index.is_none() {
            return Ok(encode_write_hook(&pinned(decode_write_hook(&old)?)?)?);
        }
        let IndexFunction { function, kind } = IndexFunction::decode(&old)?;
        Ok(IndexFunction { function: pinned(function)?, kind }.encode()?)
    };
    let new = convert().map_err(|error| refusal(dependent, error))?;
    Ok(Datum::Binary(new.into()))
}

/// Moves a reference to the target if it names one of the other versions. With other types, its callers would fail, and an
/// index would silently omit all documents.
fn repinned(text: &Text, others: &[InstalledPlugin], target: &InstalledPlugin) -> Result<Text> {
    let Some(reference) = Reference::parse(text) else { return Ok(text.clone()) };
    let Some(old) = others.iter().find(|other| reference.matches(&other.name, &other.version)) else {
        return Ok(text.clone());
    };
    if target.signature(reference.export) != old.signature(reference.export) {
        return Err(CommandError::Refused(format!(
            "{} has no `{}` with the same parameters and result",
            target.label(),
            reference.export
        )));
    }
    Ok(reference.pinned(&target.version).into())
}
