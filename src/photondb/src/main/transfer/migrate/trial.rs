//! Tries the functions of indexes and write hooks on sample documents, before anything depends on them.
//!
//! This program evaluates them as a PhotonDB would. RethinkDB gets them as queries that read no table.

use std::sync::Arc;

use photondb_base::{Clock, SystemClock};
use photondb_client::Term;
use photondb_datum::{Datum, json, pseudo};
use photondb_exec::compatibility::unknown_to_rethinkdb;
use photondb_exec::{StoredFunctions, ZoneNames};
use photondb_reql::{Ast, ErrorKind, Node, TermId, TermType};

use super::documents::literal_term;
use super::endpoint::{Endpoint, unless_fatal};
use crate::admin::status::field;
use crate::command_error::CommandError;
use crate::output::counted;

/// Number of calls that the servers get in any case, and of further ones that have failed here.
const COMPARED_CALLS: usize = 50;
/// Number of documents that a hook also sees being replaced and deleted.
const REWRITTEN_DOCUMENTS: usize = 10;
/// A function is reported if it fails for one in this many calls.
const FAILED_SHARE: usize = 4;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Role {
    Index,
    WriteHook,
}

/// What a trial has found, as a predicate for the index or the hook.
pub(super) enum Finding {
    Obstacle(String),
    Note(String),
}

/// The value of a call, or its error.
type Outcome = Result<Datum, String>;

pub(super) struct Trial<'a> {
    pub(super) source: &'a mut Endpoint,
    /// The destination, if it is RethinkDB.
    pub(super) rethinkdb: Option<&'a mut Endpoint>,
    pub(super) documents: &'a [Datum],
    pub(super) primary_key: &'a str,
}

impl Trial<'_> {
    pub(super) fn run(&mut self, function: &Ast, role: Role) -> Result<Option<Finding>, CommandError> {
        // Plugins only run in their servers, and an addition of PhotonDB is an obstacle already.
        if function.plugin_references().next().is_some()
            || self.rethinkdb.is_some() && unknown_to_rethinkdb(function).is_some()
        {
            return Ok(None);
        }

        let evaluator = StoredFunctions::new(Arc::new(SystemClock::default()));
        let zones = if role == Role::Index { ZoneNames::Refused } else { ZoneNames::Accepted };
        let term = term_of(function, function.root());
        let calls = self.calls(role);
        let mut finding = None;
        let mut errors = Vec::new();
        let mut suspects = 0;

        for (position, (document, arguments)) in calls.iter().enumerate() {
            let key = || json::to_string(&field(document, &[self.primary_key])).unwrap_or_default();
            let here = evaluator.try_function(function, arguments, zones);
            if self.rethinkdb.is_some()
                && here.is_ok()
                && evaluator.try_function(function, arguments, ZoneNames::Refused).is_err()
            {
                let text = format!(
                    "uses the name of a time zone for document {}, which RethinkDB does not support",
                    key()
                );
                return Ok(Some(Finding::Obstacle(text)));
            }
            // An index leaves out documents on purpose in these two ways.
            if let Err(error) = &here
                && (role == Role::WriteHook
                    || !matches!(error.kind, ErrorKind::NonExistence | ErrorKind::User))
            {
                errors.push(error.message.clone());
            }

            suspects += usize::from(here.is_err());
            if position >= COMPARED_CALLS && (here.is_ok() || suspects > COMPARED_CALLS) {
                continue;
            }
            let Ok(wanted) = call(self.source, &term, arguments)? else { continue };
            let present = match &mut self.rethinkdb {
                Some(destination) => call(destination, &term, arguments)?,
                None => here.map_err(|error| error.message),
            };
            match present {
                Err(error) => {
                    let text = format!(
                        "fails only at the destination, for document {}: {}",
                        key(),
                        first_line(&error)
                    );
                    return Ok(Some(Finding::Obstacle(text)));
                }
                // The last digits of a distance may differ, so this is no obstacle.
                Ok(present) if present != wanted && finding.is_none() => {
                    finding = Some(Finding::Note(format!(
                        "has another value at the destination, for document {}",
                        key()
                    )));
                }
                Ok(_) => {}
            }
        }

        if let Some(error) = errors.first()
            && errors.len() * FAILED_SHARE >= calls.len()
        {
            let noun = if role == Role::Index { "sampled document" } else { "sample write" };
            let sample = counted(calls.len() as u64, noun);
            return Ok(Some(Finding::Note(format!(
                "fails for {} of {sample}: {}",
                errors.len(),
                first_line(error)
            ))));
        }
        Ok(finding)
    }

    /// Lists of arguments, each with its document.
    fn calls(&self, role: Role) -> Vec<(Datum, Vec<Datum>)> {
        let now = pseudo::time(SystemClock::default().now_seconds().floor(), pseudo::TIME_ZONE_UTC);
        let mut calls = Vec::new();
        for (position, document) in self.documents.iter().enumerate() {
            if role == Role::Index {
                calls.push((document.clone(), vec![document.clone()]));
                continue;
            }

            let context = Datum::object([
                ("primary_key", field(document, &[self.primary_key])),
                ("timestamp", now.clone()),
            ]);
            let mut write = |old: &Datum, new: &Datum| {
                calls.push((document.clone(), vec![context.clone(), old.clone(), new.clone()]))
            };
            write(&Datum::Null, document);
            if position < REWRITTEN_DOCUMENTS {
                write(document, document);
                write(document, &Datum::Null);
            }
        }
        calls
    }
}

fn call(server: &mut Endpoint, function: &Term, arguments: &[Datum]) -> Result<Outcome, CommandError> {
    let parsed =
        |value: &Datum| Term::call(TermType::Json, &[json::to_string(value).unwrap_or_default().into()], &[]);
    let parts: Vec<Term> = [function.clone()].into_iter().chain(arguments.iter().map(parsed)).collect();
    match server.session.value(&server.query(&Term::call(TermType::Funcall, &parts, &[]))) {
        Ok(value) => Ok(Ok(value)),
        Err(error) => unless_fatal(error).map(Err),
    }
}

/// A node as a term for either server.
fn term_of(function: &Ast, id: TermId) -> Term {
    match function.node(id) {
        Node::Constant(value) => literal_term(value),
        Node::Term { term, args, optargs } => {
            let args: Vec<Term> = args.iter().map(|arg| term_of(function, *arg)).collect();
            let options: Vec<_> =
                optargs.iter().map(|(name, value)| (name.as_str(), term_of(function, *value))).collect();
            if *term == TermType::MakeObj {
                Term::object(&options)
            } else {
                Term::call(*term, &args, &options)
            }
        }
    }
}

/// The lines after it can be a whole document.
fn first_line(message: &str) -> &str {
    message.lines().next().unwrap_or_default()
}
