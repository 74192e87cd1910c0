//! Copies the settings, documents, indexes and write hooks of tables.

use photondb_archive::TableDescription;
use photondb_client::Term;
use photondb_datum::Datum;
use photondb_reql::TermType;

use super::{MigrateArguments, Missing};
use crate::command_error::CommandError;
use crate::output::{counted, plain_text};
use crate::progress::Progress;
use crate::session::Session;
use crate::transfer::dump;
use crate::transfer::loader::{BATCH_ROWS_MAX, Conflict, LoadOptions, Loader};
use crate::transfer::table_choice::TableName;
use crate::transfer::target::{self, Target};

/// The fields of `table_config` that are copied.
const SETTINGS: [&str; 2] = ["durability", "write_acks"];

/// A table on the old server.
pub(super) struct Original {
    pub(super) name: TableName,
    pub(super) description: TableDescription,
    /// The copied fields of its configuration.
    settings: Datum,
}

impl Original {
    /// Describes a table. Properties that the user cannot read are added to `missing`.
    pub(super) fn describe(
        source: &mut Session,
        name: &TableName,
        missing: &mut Missing,
    ) -> Result<Self, CommandError> {
        let (description, hidden) = dump::describe(source, &name.term())?;
        if let Some(error) = hidden {
            missing.add(format_args!("write hook of table {name}"), error)?;
        }
        let config = Term::call(TermType::Config, &[name.term()], &[]);
        let settings = match source.run(&config) {
            Ok(config) => {
                Datum::object(SETTINGS.iter().filter_map(|field| Some((*field, config.get(field)?))))
            }
            Err(error) => {
                missing.add(format_args!("durability and write acknowledgements of table {name}"), error)?;
                Datum::Null
            }
        };
        Ok(Self { name: name.clone(), description, settings })
    }

    /// Returns the table to write to.
    pub(super) fn target(&self) -> Target {
        Target::described(self.name.clone(), Some(self.description.clone()))
    }
}

/// A running migration.
pub(super) struct Copy<'a> {
    pub(super) source: &'a mut Session,
    pub(super) session: &'a mut Session,
    pub(super) arguments: &'a MigrateArguments,
    pub(super) progress: &'a Progress,
    pub(super) missing: &'a mut Missing,
    /// Number of indexes of the copied tables.
    pub(super) indexes: u64,
}

impl Copy<'_> {
    /// Copies all tables. Returns an error only if a connection was lost.
    pub(super) fn tables(&mut self, originals: &[Original], targets: &[Target]) -> Result<(), CommandError> {
        let mut copied = Vec::with_capacity(targets.len());
        for (original, target) in originals.iter().zip(targets) {
            self.progress.set_message(target.name.to_string());
            match self.create(original, target) {
                Ok(()) => copied.push((original, target)),
                Err(error) => {
                    self.missing.add(format_args!("table {}", target.name), error)?;
                    continue;
                }
            }
            if let Err(error) = self.documents(target) {
                self.missing.add(format_args!("documents of table {}", target.name), error)?;
            }
        }
        if !self.arguments.no_secondary_indexes {
            self.progress.set_message("building indexes");
            for (original, target) in &copied {
                self.create_indexes(original, target)?;
            }
            for (_, target) in &copied {
                if let Err(error) = self.session.run(&target.term.index_wait()) {
                    self.missing.add(format_args!("indexes of table {}", target.name), error)?;
                }
            }
        }
        for (original, target) in copied {
            self.set_write_hook(original, target)?;
        }
        Ok(())
    }

    fn create(&mut self, original: &Original, target: &Target) -> Result<(), CommandError> {
        target::create(self.session, std::slice::from_ref(target), &self.arguments.placement)?;
        // With `--resume`, the table may have been created by an interrupted run that did not copy
        // the settings.
        let is_another = target.existed && !self.arguments.resume;
        if is_another || original.settings == Datum::Null {
            return Ok(());
        }
        let config = Term::call(TermType::Config, std::slice::from_ref(&target.term), &[]);
        let summary = self.session.run(&config.update(original.settings.clone()))?;
        match summary.get("first_error") {
            None => Ok(()),
            Some(error) => {
                self.missing.note(format_args!("settings of table {}", target.name), plain_text(&error));
                Ok(())
            }
        }
    }

    fn documents(&mut self, target: &Target) -> Result<(), CommandError> {
        let rewrites = self.arguments.force || self.arguments.resume;
        let options = LoadOptions {
            conflict: if rewrites { Conflict::Replace } else { Conflict::Error },
            hard_durability: false,
            ignore_write_hook: true,
            inserts_unanswered_max: usize::from(self.arguments.clients),
        };
        let from = match self.arguments.resume && target.existed {
            true => resume_key(self.session, target, options.inserts_unanswered_max)?,
            false => None,
        };
        let documents = match from {
            Some(key) => target.term.between(key, Term::maxval()),
            None => target.term.clone(),
        };
        let order = [("index", target.primary_key.as_str().into())];
        let documents = Term::call(TermType::OrderBy, &[documents], &order);
        let name = format!("{}: document", target.name);
        let mut loader = Loader::new(self.session, &target.term, name, options).counting_refused();
        let mut row = 0;
        for document in self.source.rows(&documents.start())? {
            row += 1;
            loader.push(document?, row)?;
            self.progress.advance(1, 1);
        }
        let refused = loader.finish_counted()?;
        if refused.documents > 0 {
            let documents = counted(refused.documents, "document");
            self.missing.note(format_args!("{documents} of table {}", target.name), refused.reason);
        }
        Ok(())
    }

    /// Starts building the indexes of a table. Existing indexes with the same definition are kept.
    fn create_indexes(&mut self, original: &Original, target: &Target) -> Result<(), CommandError> {
        let there = match target.existed {
            true => self.session.run(&target.term.index_status())?,
            false => Datum::array([]),
        };
        let function = |name: &str| {
            let mut statuses = there.as_array().into_iter().flatten();
            let status =
                statuses.find(|status| status.get("index").as_ref().and_then(Datum::as_str) == Some(name));
            status.map(|status| status.get("function"))
        };
        for index in &original.description.indexes {
            let (name, known) = (index.name.as_str(), function(&index.name));
            if known.as_ref() == Some(&Some(index.function.clone())) {
                self.indexes += 1;
                continue;
            }
            let dropped = match known {
                Some(_) => self.session.run(&target.term.index_drop(name)).map(drop),
                None => Ok(()),
            };
            let create = target.term.index_create_with(name, index.function.clone());
            match dropped.and_then(|()| self.session.run(&create)) {
                Ok(_) => self.indexes += 1,
                Err(error) => {
                    self.missing.add(format_args!("index {name} of table {}", target.name), error)?
                }
            }
        }
        Ok(())
    }

    fn set_write_hook(&mut self, original: &Original, target: &Target) -> Result<(), CommandError> {
        let Some(hook) = original.description.write_hook.clone() else { return Ok(()) };
        let set = Term::call(TermType::SetWriteHook, &[target.term.clone(), hook.into()], &[]);
        match self.session.run(&set) {
            Ok(_) => Ok(()),
            Err(error) => self.missing.add(format_args!("write hook of table {}", target.name), error),
        }
    }
}

/// Returns the key from which to continue an interrupted copy. Documents were inserted in the order
/// of their keys, with a limited number of pending inserts. So documents further back than these
/// inserts can contain have been copied.
fn resume_key(
    session: &mut Session,
    target: &Target,
    inserts_unanswered_max: usize,
) -> Result<Option<Datum>, CommandError> {
    let under_way = (inserts_unanswered_max * BATCH_ROWS_MAX) as f64;
    let backwards = Term::call(TermType::Desc, &[target.primary_key.as_str().into()], &[]);
    let last = Term::call(TermType::OrderBy, std::slice::from_ref(&target.term), &[("index", backwards)]);
    let found = session.run(&last.skip(under_way).limit(1).coerce_to("array"))?;
    let document = found.as_array().and_then(|found| found.get(0));
    Ok(document.and_then(|document| document.get(&target.primary_key)))
}
