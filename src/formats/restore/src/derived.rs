//! Views and rollups. A view is computed again. A rollup continues its saved results, whose documents may have expired.

use std::collections::BTreeMap;

use photondb_datum::Datum;
use photondb_reql::TermType;
use photondb_reql::text::TextQuery;

use crate::report::Severity;
use crate::restorer::{Destination, Restorer};
use crate::server::{Server, configure, items, method, text};
use crate::target::{TableName, Target};

const VIEWS: &str = "views";
const ROLLUPS: &str = "rollups";

/// The saved views and rollups of all targets.
pub(crate) struct Derivations {
    views: Vec<Derivation>,
    /// Each follows the one that writes its source.
    rollups: Vec<Derivation>,
}

/// An element of the setting `views` or `rollups`, with the positions of its tables among the targets.
struct Derivation {
    source: usize,
    result: Option<usize>,
    into: String,
    rule: Datum,
}

impl Derivations {
    pub(crate) fn of(targets: &[Target]) -> Self {
        let positions: BTreeMap<TableName, usize> = targets
            .iter()
            .enumerate()
            .filter_map(|(position, target)| Some((target.original()?, position)))
            .collect();
        let all = |setting: &str| -> Vec<Derivation> {
            let mut found = Vec::new();
            for (name, source) in &positions {
                for rule in items(targets[*source].saved_config(setting)) {
                    let into = text(&rule, "into").unwrap_or_default();
                    let result = positions.get(&TableName::new(&name.database, &into)).copied();
                    found.push(Derivation { source: *source, result, into, rule });
                }
            }
            let writers: BTreeMap<usize, usize> =
                found.iter().filter_map(|it| Some((it.result?, it.source))).collect();
            // Earlier versions have allowed cycles.
            let chain = |source| std::iter::successors(Some(source), |table| writers.get(table).copied());
            found.sort_by_key(|it| chain(it.source).take(writers.len() + 1).count());
            found
        };
        Self { views: all(VIEWS), rollups: all(ROLLUPS) }
    }

    /// Whether a table is a live view, or is to become one.
    pub(crate) fn is_computed(&self, targets: &[Target], position: usize) -> bool {
        let target = &targets[position];
        target.is_view || target.is_new() && self.views.iter().any(|view| view.result == Some(position))
    }

    /// Refuses a view whose source is restored with it, if a plain table has its name. That would keep its rows, and go stale.
    pub(crate) fn check_views<S: Server>(&self, targets: &[Target]) -> Result<(), S::Error> {
        for view in &self.views {
            if let Some(position) = view.result
                && !self.is_computed(targets, position)
            {
                let name = &targets[position].name;
                let source = &targets[view.source].name;
                return Err(S::refusal(format!(
                    "table {name} was saved as a live view of {source}, but is a plain table on this server; drop it so \
                     that it is computed again, or choose the other tables with --import"
                )));
            }
        }
        Ok(())
    }

    pub(crate) fn has_rollup_into(&self, position: usize) -> bool {
        self.rollups.iter().any(|rollup| rollup.result == Some(position))
    }
}

impl<D: Destination> Restorer<'_, D> {
    /// Starts the views and waits for their rows. Returns the tables that need their saved rows instead.
    pub(crate) fn start_views(
        &mut self,
        targets: &[Target],
        all: &Derivations,
    ) -> Result<Vec<usize>, D::Error> {
        let mut plain = Vec::new();
        for view in &all.views {
            let source = &targets[view.source];
            let Some(position) = view.result else {
                self.note_left_out(source, "view", &view.into);
                continue;
            };
            let result = &targets[position];
            if !all.is_computed(targets, position) || self.is_abandoned(result) {
                continue;
            }
            if self.is_abandoned(source) {
                // Another run can only start it in an empty table.
                self.abandoned.insert(self.label(result));
                continue;
            }
            self.destination.announce("computing views");
            let started = match result.is_view {
                true => Ok(()),
                false => add_rule(self.destination, source, VIEWS, view_rule(source, &view.rule)),
            };
            let what = format!("view `{}`", view.into);
            if self.keep(source, &what, started)?.is_none() {
                plain.push(position);
                continue;
            }
            let computed = self.destination.run(&result.term().sync());
            self.keep(source, &what, computed)?;
        }
        Ok(plain)
    }

    /// Starts the rollups, and waits until they have taken over their results.
    pub(crate) fn resume_rollups(&mut self, targets: &[Target], all: &Derivations) -> Result<(), D::Error> {
        for rollup in &all.rollups {
            let source = &targets[rollup.source];
            let result = rollup.result.map(|position| &targets[position]);
            if source.is_renamed() {
                self.note_left_out(source, "rollup", &rollup.into);
                continue;
            }
            // An existing source keeps its settings, unless results are restored that would otherwise go stale.
            let is_wanted = source.is_new() || result.is_some();
            if !is_wanted || self.is_abandoned(source) {
                continue;
            }
            self.destination.announce("resuming rollups");
            let resumed = match result {
                Some(result) if self.is_abandoned(result) => {
                    Err(D::refusal("its table is incomplete".to_owned()))
                }
                _ => add_rule(
                    self.destination,
                    source,
                    ROLLUPS,
                    with(&rollup.rule, "resume", Datum::Bool(true)),
                )
                .and_then(|()| result.map(|result| self.destination.run(&result.term().sync())).transpose()),
            };
            if self.keep(source, &format!("the rollup into `{}`", rollup.into), resumed)?.is_none() {
                self.uncounted.insert(self.label(source));
            }
        }
        Ok(())
    }

    fn note_left_out(&mut self, source: &Target, kind: &str, into: &str) {
        if source.is_new() {
            let text = format!("table {} is restored without its {kind} `{into}`", self.label(source));
            self.report.add(Severity::Warning, text);
        }
    }
}

/// Adds a rule to a setting of a table, unless that has one with the same `into`.
fn add_rule<S: Server>(server: &mut S, source: &Target, setting: &str, rule: Datum) -> Result<(), S::Error> {
    let mut rules = items(server.run(&method(TermType::Config, &source.term()))?.get(setting));
    if rules.iter().any(|known| known.get("into") == rule.get("into")) {
        return Ok(());
    }
    rules.push(rule);
    configure(server, &source.term(), &Datum::object([(setting, Datum::array(rules))]))
}

fn with(rule: &Datum, field: &str, value: Datum) -> Datum {
    rule.as_object().map_or(Datum::Null, |rule| Datum::Object(rule.clone().with(field.into(), value)))
}

/// The rule of a view for the database that its source is in now.
fn view_rule(source: &Target, rule: &Datum) -> Datum {
    let query = text(rule, "query").unwrap_or_default();
    with(rule, "query", in_database(query, &source.name.database).into())
}

/// Makes each `r.db(…)` in a query name one database. The rest of its text stays.
fn in_database(mut query: String, database: &str) -> String {
    let Ok(parsed) = TextQuery::parse(&query) else { return query };
    let ast = &parsed.ast;
    let names =
        ast.terms().filter(|(_, term)| *term == TermType::Db).filter_map(|(id, _)| ast.args(id).first());
    let others = names
        .filter(|name| ast.constant(**name).and_then(Datum::as_str).is_some_and(|name| name != database));
    let spans: BTreeMap<usize, usize> =
        others.map(|name| parsed.span(&ast.backtrace(*name))).map(|span| (span.start, span.end)).collect();
    for (start, end) in spans.into_iter().rev() {
        query.replace_range(start..end, &format!("'{database}'"));
    }
    query
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_names_of_databases_change() {
        let query =
            r#"r.db("shop").table('t').filter({é: "r.db('shop')"}).eqJoin('u', r.db( 'shop' ).table('u'))"#;
        let moved =
            r#"r.db('copy').table('t').filter({é: "r.db('shop')"}).eqJoin('u', r.db( 'copy' ).table('u'))"#;
        assert_eq!(in_database(query.to_owned(), "copy"), moved);
        assert_eq!(in_database(query.to_owned(), "shop"), query);
    }
}
