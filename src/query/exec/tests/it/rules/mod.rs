//! Row rules: what restricted principals read and write.

mod allow_list;
mod clauses;
mod costs;
mod definitions;
mod interruptions;
mod lookups;
mod paths;
mod references;
mod report;
mod row_limits;
mod searches;
mod transactions;
mod writes;

use std::sync::Arc;
use std::time::Duration;

use photondb_base::{Cancel, ManualClock, TableId};
use photondb_catalog::{Role, Rules, TableEdit};
use photondb_datum::{Datum, json};
use photondb_exec::{
    Answer, Executor, Failure, Principal, Request, RestrictedLimits, Services, StoredFunctions, check_rules,
};
use photondb_storage::{Engine, MemoryEngine};

use crate::support::{self, answer_text, query_of};

/// A database with the empty table `t`.
struct Site {
    engine: Arc<dyn Engine>,
    executor: Executor,
    services: Arc<Services>,
}

fn functions() -> StoredFunctions {
    StoredFunctions::new(Arc::new(ManualClock::default()))
}

/// The value of a literal in ReQL's text form.
fn literal(text: &str) -> Datum {
    let query = query_of(&format!("r.expr({text})"), "{}");
    query.ast.constant(query.ast.root()).unwrap_or_else(|| panic!("{text} is no literal")).clone()
}

/// The restricted principal with this `auth`.
fn user(auth: &str) -> Principal {
    Principal::embedded_admin().acting_as(literal(auth))
}

impl Site {
    fn new() -> Self {
        let site = Self::on(Arc::new(MemoryEngine::new()));
        site.admin("r.tableCreate('t')");
        site
    }

    fn on(engine: Arc<dyn Engine>) -> Self {
        let services = Arc::new(support::services(Arc::clone(&engine), functions()));
        Self::of(engine, services)
    }

    fn of(engine: Arc<dyn Engine>, services: Arc<Services>) -> Self {
        let mut limits = RestrictedLimits::default();
        // A busy machine must not make a query fail.
        limits.duration_max = Duration::from_secs(3600);
        let executor = Executor::new(Arc::clone(&services)).with_restricted_limits(Arc::new(limits.into()));
        Self { engine, executor, services }
    }

    /// A site whose table has these rows and rules.
    fn with(rows: &str, rules: &str) -> Self {
        let site = Self::new();
        site.insert("t", rows);
        site.set_rules("t", rules);
        site
    }

    fn run(&self, principal: Principal, text: &str, options: &str) -> Result<Answer, Failure> {
        let query = query_of(text, options);
        self.executor.run(Request { query, principal, cancel: Cancel::default(), memory: Arc::default() })
    }

    /// The result of a query without rules, which must not fail.
    fn admin(&self, text: &str) -> String {
        let answer = self.run(Principal::embedded_admin(), text, "{}");
        assert!(answer.is_ok(), "{text}: {}", answer_text(answer));
        answer_text(answer)
    }

    /// The result or the error of a query for an `auth`.
    fn ask(&self, auth: &str, text: &str) -> String {
        answer_text(self.run(user(auth), text, "{}"))
    }

    /// The primary keys of the rows of `t` that an `auth` sees. Scans, counts and single reads must agree on them.
    fn visible(&self, auth: &str) -> String {
        let (found, all) = (self.ask(auth, "r.table('t')('id')"), self.admin("r.table('t')('id')"));
        let one_by_one = format!("r.expr({all}).filter(id => r.table('t').get(id).ne(null))");
        assert_eq!(self.ask(auth, &one_by_one), found, "{auth}");
        assert_eq!(
            self.ask(auth, "r.table('t').count()"),
            self.admin(&format!("r.expr({found}).count()")),
            "{auth}"
        );
        found
    }

    fn insert(&self, table: &str, rows: &str) {
        assert_eq!(self.admin(&format!("r.table('{table}').insert({rows})('errors')")), "0");
    }

    fn index(&self, table: &str, arguments: &str) {
        self.admin(&format!("r.table('{table}').indexCreate({arguments})"));
        self.admin(&format!("r.table('{table}').indexWait()"));

        // The catalog records this in the background, and any change of the metadata ends the kept lookups.
        let id = self.table_id(table);
        while self.services.catalog.state().table_by_id(id).unwrap().indexes.values().any(|it| !it.ready) {
            std::thread::sleep(Duration::from_millis(1));
        }
    }

    fn add_user(&self, name: &str, role: Option<Role>) {
        let editor = self.services.catalog.edit();
        drop(editor.create_user(name, "").unwrap());
        drop(editor.set_role(name, role).unwrap());
    }

    fn table_id(&self, table: &str) -> TableId {
        self.services.catalog.state().table("test", table).unwrap().id
    }

    /// Sets rules, and waits for their indexes.
    fn set_rules(&self, table: &str, rules: &str) {
        let (catalog, id) = (&self.services.catalog, self.table_id(table));
        let rules = Rules::parse(&literal(rules), "id").unwrap();
        rules.iter().for_each(|rules| drop(check_rules(rules).unwrap()));
        let edit = TableEdit { rules: Some(rules), ..TableEdit::default() };
        drop(catalog.edit().configure_table(id, edit).unwrap());
        while catalog.state().table_by_id(id).unwrap().rule_indexes().iter().any(|index| !index.ready) {
            std::thread::sleep(Duration::from_millis(1));
        }
    }

    /// A site with the rows of `t` for which a predicate holds, and without rules.
    fn copy(&self, predicate: &str) -> Self {
        let (rows, copy) = (self.admin(&format!("r.table('t').filter({predicate})")), Self::new());
        copy.insert("t", &format!("r.json({})", json::to_string(&Datum::string(rows)).unwrap()));
        copy
    }

    /// Asserts that an `auth` gets the answers of the copy, errors included.
    fn assert_answers_like(&self, copy: &Self, auth: &str, queries: &[&str]) {
        for query in queries {
            let expected = answer_text(copy.run(Principal::embedded_admin(), query, "{}"));
            assert_eq!(self.ask(auth, query), expected, "{query} as {auth}");
        }
    }

    fn assert_indexes_are_right(&self) {
        assert_eq!(support::problems(&self.engine, functions()), 0);
    }
}
