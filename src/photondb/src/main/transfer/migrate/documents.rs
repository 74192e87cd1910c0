//! Copies the documents of a table: in bulk, or by their keys.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::hash::{BuildHasher, RandomState};
use std::rc::Rc;
use std::time::Instant;

use photondb_client::Term;
use photondb_datum::{Datum, Text, json};
use photondb_reql::TermType;
use photondb_restore::{JsonTexts, TableName};

use super::MigrateArguments;
use super::catalog::{Table, items, without};
use super::difference::Action;
use super::endpoint::{Endpoint, Product, Servers};
use super::scan::Scan;
use super::status::{self, Line, STATUS_INTERVAL};
use crate::command_error::CommandError;
use crate::output::plain_text;
use crate::progress::Progress;
use crate::session::Session;
use crate::transfer::flaws::Flaws;
use crate::transfer::loader::{Conflict, LoadOptions, Loader};

/// Maximum number of keys in one query.
pub(super) const KEYS_MAX: usize = 1_000;
/// The field in which each server notes the time of its own write, in the tables with a `table_type`.
const UPDATED: &str = "_updated";
/// A field that a document has for a moment, so that a server sees a change.
const PLACEHOLDER: &str = "$migrating";

/// The documents of one table, at both ends.
pub(super) struct Documents {
    pub(super) name: TableName,
    pub(super) primary_key: String,
    /// About how many the source has.
    pub(super) estimate: u64,
    /// Those that could not be read as they are. Scans add to them.
    pub(super) flaws: Rc<RefCell<Flaws>>,
    has_write_times: bool,
    texts: Option<JsonTexts>,
    /// The destination computes these columns anew, with zeros that the source may not have stored.
    generated_columns: Vec<Text>,
    hasher: RandomState,
}

/// How the destination differs in one document.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Mismatch {
    Missing,
    Changed,
    Extra,
}

/// What is left after some keys were reconciled.
#[derive(Default)]
pub(super) struct Reconciled {
    pub(super) mismatches: BTreeMap<Datum, Mismatch>,
    /// Why the destination has refused a write.
    pub(super) refusal: Option<String>,
}

/// Stands for a document, so that a thousand large ones need no memory.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Fingerprint {
    text: u64,
    /// By ReQL's equality, which ignores time zones and the sign of zero.
    value: u64,
}

type Fingerprints = BTreeMap<Datum, Fingerprint>;

impl Documents {
    pub(super) fn of(name: &TableName, original: &Table, texts: Option<JsonTexts>) -> Self {
        let notes =
            original.description.field("sql").and_then(|sql| sql.get("columns")).unwrap_or(Datum::Null);
        let notes = notes.as_object().into_iter().flat_map(|notes| notes.iter());
        let generated = notes.filter(|(_, note)| note.get("generated").is_some());
        Self {
            texts,
            generated_columns: generated.map(|(name, _)| name).collect(),
            name: name.clone(),
            primary_key: original.description.primary_key.clone(),
            estimate: original.description.documents_estimate().unwrap_or_default(),
            flaws: Rc::default(),
            has_write_times: original.description.field("table_type").is_some(),
            hasher: RandomState::new(),
        }
    }

    /// Whether a client would receive the same text for both.
    pub(super) fn are_identical(&self, left: &Datum, right: &Datum) -> bool {
        let are_packed_alike = left.storage().is_some() && left.storage() == right.storage();
        are_packed_alike || self.text(left) == self.text(right)
    }

    /// Makes a query return the documents as they are copied and compared.
    pub(super) fn with_texts(&self, selection: &Term) -> Term {
        self.texts.as_ref().map_or_else(|| selection.clone(), |texts| texts.select(selection))
    }

    fn text(&self, document: &Datum) -> Option<String> {
        let document = &match &self.texts {
            Some(texts) => texts.without_columns(document.clone(), &self.generated_columns),
            None => document.clone(),
        };
        if self.has_write_times {
            return json::to_string(&without(document.clone(), UPDATED)).ok();
        }
        json::to_string(document).ok()
    }

    fn fingerprint(&self, document: &Datum) -> (Datum, Fingerprint) {
        let key = document.get(&self.primary_key).unwrap_or(Datum::Null).detached();
        (
            key,
            Fingerprint {
                text: self.hasher.hash_one(self.text(document)),
                value: match &self.texts {
                    Some(texts) => self.hasher.hash_one(texts.values(document)),
                    None => self.hasher.hash_one(document),
                },
            },
        )
    }

    fn select<'k>(&self, keys: impl IntoIterator<Item = &'k Datum>) -> Term {
        let arguments: Vec<Term> =
            [self.name.term()].into_iter().chain(keys.into_iter().map(literal_term)).collect();
        Term::call(TermType::GetAll, &arguments, &[])
    }

    fn read(&self, server: &mut Endpoint, selection: &Term) -> Result<Fingerprints, CommandError> {
        let mut found = Fingerprints::new();
        for row in server.session.documents(&server.query(selection))? {
            found.extend(self.document(row)?.map(|document| self.fingerprint(&document)));
        }
        Ok(found)
    }

    fn document(&self, row: Result<Datum, CommandError>) -> Result<Option<Datum>, CommandError> {
        self.flaws.borrow_mut().document(row, &self.primary_key)
    }

    /// Reads at most [`KEYS_MAX`] documents at both ends, writes those that differ, and reads them back.
    pub(super) fn reconcile(
        &self,
        servers: &mut Servers,
        keys: &[Datum],
        allowed: Action,
    ) -> Result<Reconciled, CommandError> {
        self.flaws.borrow_mut().forget(keys);
        let selection = self.with_texts(&self.select(keys));
        let mut present = self.read(&mut servers.destination, &selection)?;
        let mut result = Reconciled::default();

        let wanted = if allowed == Action::Compare {
            self.read(&mut servers.source, &selection)?
        } else {
            self.write(servers, &selection, &present, &mut result)?
        };

        let extra: Vec<&Datum> = present.keys().filter(|key| !wanted.contains_key(key)).collect();
        if allowed == Action::Mirror && !extra.is_empty() {
            let delete =
                self.select(extra).delete().option("ignore_write_hook", true).option("durability", "hard");
            let summary = servers.destination.session.value(&servers.destination.query(&delete))?;
            result.refusal = summary.get("first_error").map(|error| plain_text(&error)).or(result.refusal);
        }
        if allowed != Action::Compare && wanted != present {
            // A destination may round times or add defaults, and still acknowledge the write.
            present = self.read(&mut servers.destination, &selection)?;
        }

        for key in keys {
            let mismatch = match (wanted.get(key), present.get(key)) {
                (Some(_), None) => Mismatch::Missing,
                (None, Some(_)) => Mismatch::Extra,
                (Some(wanted), Some(present)) if wanted.text != present.text => Mismatch::Changed,
                _ => continue,
            };
            result.mismatches.insert(key.clone(), mismatch);
        }
        Ok(result)
    }

    /// Streams the selected documents to the destination unless they are `present`. Returns all of them.
    fn write(
        &self,
        servers: &mut Servers,
        selection: &Term,
        present: &Fingerprints,
        result: &mut Reconciled,
    ) -> Result<Fingerprints, CommandError> {
        let Servers { source, destination, documents_written } = servers;
        // With one insert at a time, no document overtakes its placeholder.
        let mut loader = self.loader(&mut destination.session, destination.identity.product, 1);
        let mut wanted = Fingerprints::new();
        let mut written = 0;

        for row in source.session.documents(&source.query(selection))? {
            let Some(document) = self.document(row)? else { continue };
            let (key, fingerprint) = self.fingerprint(&document);
            let copy = present.get(&key);
            wanted.insert(key, fingerprint);
            if copy.is_some_and(|copy| copy.text == fingerprint.text) {
                continue;
            }

            let document = match &self.texts {
                Some(texts) if copy.is_some() => texts.for_replacing(document),
                _ => document,
            };

            // A server skips the replacement of a document by one that ReQL calls equal.
            if copy.is_some_and(|copy| copy.value == fingerprint.value)
                && let Some(fields) = document.as_object()
            {
                loader.push(fields.clone().with(PLACEHOLDER.into(), true.into()).into(), written)?;
                loader.send()?;
            }
            loader.push(document.detached(), written)?;
            written += 1;
        }

        if written > 0 {
            let refused = loader.finish_counted()?;
            *documents_written += written.saturating_sub(refused.documents);
            result.refusal = (refused.documents > 0).then_some(refused.reason);
        }
        Ok(wanted)
    }

    fn loader<'s>(
        &self,
        session: &'s mut Session,
        product: Product,
        inserts_unanswered_max: usize,
    ) -> Loader<'s> {
        let options = LoadOptions {
            conflict: Conflict::Replace,
            hard_durability: false,
            // The hook has already run at the source.
            ignore_write_hook: true,
            keeps_microseconds: product == Product::PhotonDb,
            inserts_unanswered_max,
        };
        Loader::new(session, self.name.term(), format!("{}: document", self.name), options)
            .counting_refused()
            .with_json_texts(self.texts.clone())
    }
}

/// The term for a value. RethinkDB would take the elements of a literal array for terms, and rewrite them.
pub(super) fn literal_term(value: &Datum) -> Term {
    match value {
        Datum::Array(items) => Term::array(&Vec::from_iter(items.iter().map(|item| literal_term(&item)))),
        Datum::Object(object)
            if object.values().any(|field| matches!(field, Datum::Array(_) | Datum::Object(_))) =>
        {
            let fields = Vec::from_iter(object.iter());
            Term::object(&Vec::from_iter(
                fields.iter().map(|(name, field)| (name.as_str(), literal_term(field))),
            ))
        }
        _ => value.into(),
    }
}

/// Copies all documents beyond the highest key of the destination. The comparison finds what that leaves out.
pub(super) struct BulkCopy<'a> {
    pub(super) arguments: &'a MigrateArguments,
    pub(super) progress: &'a Progress,
    /// That of the destination.
    pub(super) product: Product,
}

impl BulkCopy<'_> {
    /// Returns the number of documents that were written.
    pub(super) fn run(
        &self,
        documents: &Documents,
        source: &mut Endpoint,
        destination: &mut Session,
    ) -> Result<u64, CommandError> {
        let primary_key = documents.primary_key.as_str();
        let backwards = Term::call(TermType::Desc, &[primary_key.into()], &[]);
        let last = Term::call(TermType::OrderBy, &[documents.name.term()], &[("index", backwards)]).limit(1);
        let highest = items(&destination.run(&last.field(primary_key))?).pop();

        self.progress.set_message(documents.name.to_string());
        let loader = documents.loader(destination, self.product, usize::from(self.arguments.clients));
        let mut scan = Scan::start(source, documents, highest)?;
        let written = self.load(documents, &mut scan, &mut source.session, loader);
        scan.close(&mut source.session);
        written
    }

    fn load(
        &self,
        documents: &Documents,
        scan: &mut Scan,
        source: &mut Session,
        mut loader: Loader<'_>,
    ) -> Result<u64, CommandError> {
        let mut copied = 0;
        let mut next_status = Instant::now();
        while let Some(document) = scan.next(source)? {
            copied += 1;
            loader.push(document, copied)?;
            self.progress.advance(1, 1);

            if self.arguments.follow && Instant::now() >= next_status {
                self.progress.suspend(|| status::print(self.arguments, &Line::copying(documents, copied)))?;
                next_status = Instant::now() + STATUS_INTERVAL;
            }
        }
        Ok(copied - loader.finish_counted()?.documents)
    }
}
