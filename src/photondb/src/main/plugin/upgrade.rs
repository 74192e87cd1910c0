//! `photondb plugin upgrade`: moves indexes and write hooks to another version of a plugin.
//!
//! All new indexes are built beside the old ones before any is replaced. Each index is always complete for its own version, so an
//! interrupted upgrade can be repeated.

use photondb_catalog::plugins::Reference;
use photondb_client::Term;
use photondb_datum::{Datum, Text};
use photondb_reql::index_function::{IndexFunction, decode_write_hook, encode_write_hook};
use photondb_reql::{Ast, TermType};

use super::installed::{self, Dependent, InstalledPlugin};
use crate::admin::index::wait;
use crate::admin::index_rebuild::DRAFT_PREFIX;
use crate::command_error::CommandError;
use crate::output::{OutputArguments, counted, number};
use crate::session::Session;

type Result<T> = std::result::Result<T, CommandError>;

pub fn run(session: &mut Session, choice: &str, output: OutputArguments) -> Result<()> {
    let Some(target) = installed::find(session, choice)?.pop() else { return Ok(()) };
    drop_drafts(session, &target.name)?;
    let mut changes: Vec<(Dependent, Datum)> = Vec::new();
    let mut others = installed::find(session, &target.name)?;
    others.retain(|other| other.version != target.version);
    let repin = |text: &Text| repinned(text, &others, &target);
    for dependent in others.iter().flat_map(InstalledPlugin::dependents) {
        if changes.iter().all(|(known, _)| *known != dependent) {
            let function = new_function(session, &dependent, &repin)?;
            changes.push((dependent, function));
        }
    }
    if let Err(error) =
        changes.iter().try_for_each(|(dependent, function)| build(session, dependent, function))
    {
        return Err(match drop_drafts(session, &target.name) {
            Ok(()) => error.unfinished("nothing was changed"),
            Err(_) => error.unfinished("run the command again, which also drops its unfinished indexes"),
        });
    }
    changes.sort_by_key(|(dependent, _)| dependent.index.is_none());
    for (Dependent { table, index }, function) in &changes {
        let switch = match index {
            Some(index) => {
                let names = [table.term(), draft(index).into(), index.as_str().into()];
                Term::call(TermType::IndexRename, &names, &[("overwrite", true.into())])
            }
            None => Term::call(TermType::SetWriteHook, &[table.term(), function.into()], &[]),
        };
        session
            .run(&switch)
            .map_err(|error| error.unfinished("run the command again to upgrade the rest"))?;
    }
    let hooks = changes.iter().filter(|(dependent, _)| dependent.index.is_none()).count() as u64;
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

/// Builds the replacement of an index. A write hook needs no preparation.
fn build(session: &mut Session, dependent: &Dependent, function: &Datum) -> Result<()> {
    let Some(index) = &dependent.index else { return Ok(()) };
    session.run(&dependent.table.term().index_create_with(draft(index), function))?;
    wait(session, &dependent.table, &[draft(index)]).map_err(|error| match error {
        CommandError::Refused(reason) => {
            CommandError::Refused(format!("cannot upgrade {dependent}: {reason}"))
        }
        other => other,
    })
}

/// The stored function of an index or a hook with the new version.
fn new_function(
    session: &mut Session,
    dependent: &Dependent,
    repin: &dyn Fn(&Text) -> Result<Text>,
) -> Result<Datum> {
    let table = dependent.table.term();
    let description = match &dependent.index {
        Some(index) => Term::call(TermType::IndexStatus, &[table, index.as_str().into()], &[]).nth(0),
        None => Term::call(TermType::GetWriteHook, &[table], &[]),
    };
    let old = session.run(&description.field("function"))?.as_binary().cloned().unwrap_or_default();
    let pinned = |mut function: Ast| function.map_plugin_references(repin).map(|()| function);
    let convert = || -> std::result::Result<Vec<u8>, Box<dyn std::error::Error>> {
        if dependent.index.is_none() {
            return Ok(encode_write_hook(&pinned(decode_write_hook(&old)?)?)?);
        }
        let IndexFunction { function, kind } = IndexFunction::decode(&old)?;
        Ok(IndexFunction { function: pinned(function)?, kind }.encode()?)
    };
    let new =
        convert().map_err(|error| CommandError::Refused(format!("cannot upgrade {dependent}: {error}")))?;
    Ok(Datum::Binary(new.into()))
}

/// Moves a reference to the target if it names one of the other versions. With other parameters, every call would fail, and an
/// index would silently omit all documents.
fn repinned(text: &Text, others: &[InstalledPlugin], target: &InstalledPlugin) -> Result<Text> {
    let Some(reference) = Reference::parse(text) else { return Ok(text.clone()) };
    let Some(old) = others.iter().find(|other| reference.matches(&other.name, &other.version)) else {
        return Ok(text.clone());
    };
    if target.parameters(reference.export) != old.parameters(reference.export) {
        return Err(CommandError::Refused(format!(
            "{} has no `{}` with the same parameters",
            target.label(),
            reference.export
        )));
    }
    Ok(reference.pinned(&target.version).into())
}
