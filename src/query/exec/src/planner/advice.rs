//! Naming the index that would spare a query most of the documents that it reads.

use photondb_base::IndexKind;
use photondb_datum::{Datum, json};
use photondb_reql::TermType as T;

use super::analysis::Analysis;
use super::formula::Formula;
use super::table_facts::index_formula;
use crate::sequence::{TableRead, TableSource};

/// A suggested index has at most so many parts that are compared for equality.
const EQUAL_PARTS_MAX: usize = 3;
const NAME_LENGTH_MAX: usize = 60;

impl Analysis<'_> {
    /// Suggests an index if a planned read still has many documents.
    pub(crate) fn advise(&self, read: &TableRead) {
        let table = self.base();
        let rows = match &read.source {
            TableSource::Found(found) => found.keys.len() as u64,
            TableSource::All if read.index.is_none() => table.rows,
            _ if table.is_scanned() || table.is_partitioned || read.choice.is_some() => 0,
            _ => table.source_rows().unwrap_or_default(),
        };
        if rows >= self.env.options.narrowing.rows_min && !self.advance.has_postponed() {
            self.suggest_index();
        }
    }

    fn suggest_index(&self) {
        let mut bounds = self.bounds(self.conditions(usize::MAX));
        let is_useless = bounds.all.is_empty() && bounds.disjunctions.is_empty() && self.order.is_none();
        if is_useless || self.env.query().is_ok_and(|query| query.planner().has_advised_enough()) {
            return;
        }

        // A list of values counts like one of them.
        for branches in std::mem::take(&mut bounds.disjunctions) {
            let first = branches.first().and_then(|branch| branch.all.first());
            if let Some(first) =
                first.filter(|first| branches.iter().all(|it| it.all[0].subject.is_same(&first.subject)))
            {
                bounds.add(first.clone());
            }
        }
        if let Some(element) = bounds.all.iter().find(|bound| bound.is_element) {
            return self.suggest(std::slice::from_ref(&element.subject), true);
        }
        if matches!(self.base().read.source, TableSource::Keys(_)) {
            self.source_condition().into_iter().for_each(|it| self.add_bounds(&mut bounds, it));
        }

        let mut parts: Vec<_> = bounds.equalities().take(EQUAL_PARTS_MAX).map(|(it, _)| it.clone()).collect();
        let ranged =
            bounds.all.iter().find(|bound| bound.range.as_point().is_none()).map(|bound| &bound.subject);
        let last = self.order.as_ref().or(ranged).filter(|last| !parts.iter().any(|part| part.is_same(last)));
        parts.extend(last.cloned());
        self.suggest(&parts, false);
    }

    /// Suggests an index of some values, unless one exists or is being built.
    pub(super) fn suggest(&self, parts: &[Formula], is_multi: bool) {
        if let Some(suggestion) = self.suggestion(parts, is_multi) {
            self.env.memory.usage().suggest_index(suggestion);
        }
    }

    fn suggestion(&self, parts: &[Formula], is_multi: bool) -> Option<Datum> {
        let table = &self.base().read.table;
        let value = match parts {
            [only] => only.clone(),
            parts => Formula::Call(T::MakeArray, parts.to_vec()),
        };
        let has_no_field = parts.iter().any(|part| part.field_paths().is_empty());
        if has_no_field || parts.first()?.field_name() == Some(&table.primary_key) {
            return None;
        }

        let catalog = self.env.query().ok()?.catalog();
        let indexes = &catalog.table_by_id(table.id)?.indexes;
        let is_equivalent = |existing: &Formula| match existing {
            Formula::Call(T::MakeArray, existing) if parts.len() > 1 => {
                let first_parts = existing.get(..parts.len()).unwrap_or_default();
                parts.iter().all(|part| first_parts.iter().any(|known| known.is_same(part)))
            }
            existing => existing.is_same(&value),
        };
        let mut alike = indexes
            .values()
            .filter(|it| matches!(it.kind, IndexKind::Ordered { multi, .. } if multi == is_multi));
        if alike.any(|index| is_equivalent(&index_formula(&index.function))) {
            return None;
        }

        let words = value.field_paths().join("_");
        let letters = words.chars().map(|letter| if letter.is_alphanumeric() { letter } else { '_' });
        let mut name: String = letters.take(NAME_LENGTH_MAX).collect();
        if let [Formula::Call(term, _)] = parts {
            name = format!("{name}_{}", term.info().method);
        }
        while indexes.get(name.as_str()).is_some() || name == table.primary_key.as_str() {
            name.push('_');
        }

        let query = creation([&table.database.name, &table.name, &name], &value, is_multi)?;
        Some(Datum::object([
            ("db", Datum::from(table.database.name.as_str())),
            ("table", Datum::from(table.name.as_str())),
            ("index", Datum::from(name)),
            ("query", Datum::from(query)),
        ]))
    }
}

/// The text of the query that creates an index.
fn creation([database, table, index]: [&str; 3], value: &Formula, is_multi: bool) -> Option<String> {
    let mut query =
        format!("r.db({}).table({}).indexCreate({}", quoted(database)?, quoted(table)?, quoted(index)?);
    if value.field_name().is_none_or(|field| field.as_str() != index) {
        query += &format!(", row => {}", text(value)?);
    }
    if is_multi {
        query += ", {multi: true}";
    }
    Some(query + ")")
}

/// A formula as the text of a query. RethinkDB's way of printing terms does not escape strings, so it must not be run.
fn text(formula: &Formula) -> Option<String> {
    let list = |items: &[Formula]| Some(items.iter().map(text).collect::<Option<Vec<_>>>()?.join(", "));
    match formula {
        Formula::Constant(value) => json::to_string(value).ok(),
        Formula::Field { path, .. } => path
            .iter()
            .try_fold("row".to_owned(), |parent, name| Some(format!("{parent}({})", quoted(name)?))),
        Formula::Call(T::MakeArray, items) => Some(format!("[{}]", list(items)?)),
        Formula::Call(T::During, operands) if operands.len() > 3 => None,
        Formula::Call(term, operands) => {
            let (first, rest) = operands.split_first()?;
            let first = match first {
                Formula::Constant(_) | Formula::Call(T::MakeArray, _) => format!("r.expr({})", text(first)?),
                _ => text(first)?,
            };
            let method = if *term == T::Bracket { String::new() } else { format!(".{}", term.info().method) };
            Some(format!("{first}{method}({})", list(rest)?))
        }
        _ => None,
    }
}

fn quoted(text: &str) -> Option<String> {
    json::to_string(&text.into()).ok()
}
