//! Building, renaming and dropping indexes, and setting write hooks.

use photondb_base::IndexKind;
use photondb_client::Term;
use photondb_datum::Datum;
use photondb_reql::index_function::IndexFunction;
use photondb_reql::text::TextQuery;
use photondb_reql::{Ast, TermType};
use photondb_restore::{TableName, text};

use super::access::Exposure;
use super::{Cost, Planner, Step};
use crate::error::Mistake;
use crate::function_text;
use crate::model::{Index, Table, name_of};

/// Follows the name of an index in that of its successor, while both exist.
const SUCCESSOR_SUFFIX: &str = "-successor";

impl Planner {
    pub(super) fn check_index_renames(&self) -> Result<(), Mistake> {
        for (name, present) in &self.present.tables {
            let Some(wanted) = self.wanted_for(name) else { continue };
            for (index, former) in &wanted.hints.former_indexes {
                let is_ordinary = |index: &str| {
                    present.indexes.contains_key(index) && !present.key_indexes().contains_key(index)
                };
                if is_ordinary(former) && is_ordinary(index) {
                    let message =
                        format!("The server has both `{former}` and `{index}`, so neither can be renamed.");
                    return Err(wanted.source.mistake(&format!("indexes.{index}.renamed_from"), message));
                }
            }
        }
        Ok(())
    }

    /// Renames indexes, and removes those whose names the wanted keys need for other columns.
    pub(super) fn free_index_names(&mut self, name: &TableName, wanted: &Table) {
        let needed = wanted.key_indexes();
        let present = self.table(name).clone();
        let is_in_the_way = |table: &Table, index: &str| {
            needed.contains_key(index)
                && table.indexes.get(index).is_some_and(|it| *it != wanted.indexes[index])
        };

        let mut keys = present.list("unique_keys");
        keys.retain(|key| !is_in_the_way(&present, &name_of(key)));
        if self
            .redeclare(name, "remove unique keys", vec![("unique_keys", Some(Datum::array(keys)))])
            .is_some()
        {
            self.exposures.push(Exposure::Rows(name.clone()));
        }

        for (index, former) in &wanted.hints.former_indexes {
            let table = self.table(name);
            let is_free = !table.indexes.contains_key(index) && !table.key_indexes().contains_key(former);
            if is_free && table.indexes.contains_key(former) {
                self.rename_index(name, former, index, format!("rename index `{former}` to `{index}`"));
            }
        }
        for index in needed.keys() {
            let table = self.table(name);
            if is_in_the_way(table, index) && !table.key_indexes().contains_key(index) {
                self.drop_index(name, index);
            }
        }
    }

    pub(super) fn build_indexes(&mut self, name: &TableName, wanted: &Table) {
        for (index, definition) in &wanted.indexes {
            if self.table(name).indexes.get(index).is_none_or(|known| known == definition) {
                self.build_index(name, wanted, index, index);
                continue;
            }

            // Queries use the old one until the new one is ready.
            let mut successor = format!("{index}{SUCCESSOR_SUFFIX}");
            while wanted.indexes.contains_key(&successor) {
                successor.push_str(SUCCESSOR_SUFFIX);
            }
            if self.table(name).indexes.get(&successor).is_some_and(|known| known != definition) {
                self.drop_index(name, &successor);
            }
            self.build_index(name, wanted, index, &successor);
            let former = format!("- {}", described(&self.table(name).indexes[index]));
            let action = format!("replace index `{index}` by `{successor}`");
            self.rename_index(name, &successor, index, action).details.push(former);
        }
    }

    /// Builds the `index` of a file under some name, or waits for the build that an earlier run has started.
    fn build_index(&mut self, name: &TableName, wanted: &Table, index: &str, built: &str) {
        let definition = &wanted.indexes[index];
        let table = self.table_mut(name);
        let exists = table.indexes.insert(built.to_owned(), definition.clone()).is_some();
        if exists && !table.facts.unready_indexes.remove(built) {
            return;
        }

        let count = table.facts.rows;
        let wait = Term::call(TermType::IndexWait, &[name.term(), built.into()], &[]);
        let step = self.add(name, &format!("indexes.{index}"), format!("build index `{built}`"), wait);
        step.cost = Cost::Reads(count);
        step.details = vec![format!("+ {}", described(definition))];
        if definition.flags.unique {
            step.constraints.push(format!("unique index `{index}` of {name}"));
        }
        if !exists {
            step.queries.insert(0, creation(name, built, definition, function_of(wanted, index)));
        }

        // An index whose build has failed never becomes ready.
        step.cleanup = Some(name.term().index_drop(built));
    }

    fn rename_index(&mut self, name: &TableName, former: &str, index: &str, action: String) -> &mut Step {
        let table = self.table_mut(name);
        if let Some(definition) = table.indexes.remove(former) {
            table.indexes.insert(index.to_owned(), definition);
        }
        table.facts.unready_indexes.remove(index);
        if table.facts.unready_indexes.remove(former) {
            table.facts.unready_indexes.insert(index.to_owned());
        }

        self.exposures.push(Exposure::Lookup(name.table.clone()));
        let arguments = [name.term(), former.into(), index.into()];
        let query = Term::call(TermType::IndexRename, &arguments, &[("overwrite", true.into())]);
        self.add(name, &format!("indexes.{index}"), action, query)
    }

    pub(super) fn drop_indexes(&mut self, name: &TableName, wanted: &Table) {
        for index in self.table(name).indexes.clone().keys() {
            if !wanted.indexes.contains_key(index) {
                self.drop_index(name, index);
            }
        }
    }

    pub(super) fn drop_index(&mut self, name: &TableName, index: &str) {
        let table = self.table_mut(name);
        let dropped = table.indexes.remove(index);
        table.facts.unready_indexes.remove(index);
        self.note_missing_index(name, index);

        let step = self.add(name, "indexes", format!("drop index `{index}`"), name.term().index_drop(index));
        step.details.extend(dropped.map(|definition| format!("- {}", described(&definition))));
    }

    pub(super) fn set_write_hook(&mut self, name: &TableName, wanted: &Table) {
        let former = std::mem::replace(&mut self.table_mut(name).write_hook, wanted.write_hook.clone());
        if former == wanted.write_hook {
            return;
        }

        let (action, function) = match &wanted.write_hook {
            Some(hook) => ("set the write hook", Term::from(&parsed(hook))),
            None => ("remove the write hook", Datum::Null.into()),
        };
        self.exposures.push(Exposure::Rows(name.clone()));
        let query = Term::call(TermType::SetWriteHook, &[name.term(), function], &[]);
        let step = self.add(name, "write_hook", action, query);
        step.details.extend(former.map(|hook| format!("- {hook}")));
        step.details.extend(wanted.write_hook.as_ref().map(|hook| format!("+ {hook}")));
    }
}

/// The argument of `indexCreate` with the function of an index.
fn function_of(table: &Table, index: &str) -> Term {
    let function = &table.indexes[index].function;
    let noted = table.note("indexes").and_then(|notes| text(&notes.get(index)?, "reql"));

    // SQL only recognizes its index by exactly the tree that it has noted, and the server does not adapt the binary form.
    if let Some(noted) = noted.and_then(|text| TextQuery::parse(&text).ok())
        && function_text::print(&noted.ast) == *function
        && let Ok(binary) = (IndexFunction { function: noted.ast, kind: IndexKind::PLAIN }).encode()
    {
        return Datum::Binary(binary.into()).into();
    }
    Term::from(&parsed(function))
}

fn parsed(function: &str) -> Ast {
    TextQuery::parse(function).expect("the normal form of a function has been parsed before").ast
}

fn flags_of(index: &Index) -> impl Iterator<Item = &'static str> {
    let flags = [("multi", index.flags.multi), ("geo", index.flags.geo), ("unique", index.flags.unique)];
    flags.into_iter().filter_map(|(name, is_set)| is_set.then_some(name))
}

fn creation(table: &TableName, name: &str, index: &Index, function: Term) -> Term {
    flags_of(index)
        .fold(table.term().index_create_with(name, function), |query, flag| query.option(flag, true))
}

fn described(index: &Index) -> String {
    flags_of(index).fold(index.function.clone(), |text, flag| format!("{text}, {flag}"))
}
