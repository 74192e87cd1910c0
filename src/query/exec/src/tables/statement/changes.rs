//! The changes of a table for a subscription of SQL.

use std::collections::BTreeSet;
use std::sync::{Arc, OnceLock};

use parking_lot::Mutex;
use photondb_datum::{Datum, Text};
use photondb_plan::feed::{FeedIdentity, FeedOptions, FeedScope, FeedStream};
use photondb_plan::feed_access::{FeedView, RouteField, ViewRoute};
use photondb_reql::encode_value;
use photondb_table::{DatumRange, ReadOp, ShardStream, Shards, TableError};

use super::{Result, Statement, StatementTable, StatementTables};
use crate::feeds::{self, GuardedFeed, NeededColumns};
use crate::rules::Views;
use crate::tables::{DocumentsFeed, Read};

/// The visible documents that have one of some values in a field. Writers find its feeds without an index.
struct Selection {
    rules: Option<Arc<dyn FeedView>>,
    field: Arc<SelectedField>,
    values: BTreeSet<Datum>,
}

struct SelectedField {
    name: Text,
    /// Differs from the names of the fields of rules, which may be paths.
    route_name: String,
}

impl StatementTable {
    /// Opens a feed of the visible documents, and returns it with tables whose snapshot lacks exactly its changes. With
    /// `selected`, only documents with one of these values in that field count. With `includes_flushes`, rows
    /// [announce](photondb_table::FlushedFile::FIELD) new cold files: in a user table, only those of the principal.
    ///
    /// The feed ends when the principal's rights, the name of the table, the type of a column or the `needed` ones change.
    pub fn subscribe(
        &self,
        selected: Option<(Text, Vec<Datum>)>,
        mut needed: NeededColumns,
        includes_flushes: bool,
    ) -> Result<(Box<dyn FeedStream>, StatementTables)> {
        let Statement { env, catalog, .. } = self.statement.as_ref();
        let owner = env.query()?.principal.uid().filter(|_| self.config.declarations().is_per_user());
        let flushes = includes_flushes.then_some(owner);
        let options = FeedOptions { limits: feeds::limits(env), flushes, ..FeedOptions::default() };
        let mut identity = vec![u8::from(options.limits.is_some()), u8::from(includes_flushes)];
        if let Some(owner) = &options.flushes {
            encode_value(&owner.clone().map_or(Datum::Null, Datum::String), &mut identity);
        }
        let scope = FeedScope::Primary { range: DatumRange::all() };
        let mut feed = self.handle::<Read>()?.subscribe(scope, None, None, options);
        if let Some((name, values)) = selected {
            // Without this column, the reader would never get another change.
            if let NeededColumns::Named(names) = &mut needed {
                names.push(name.clone());
            }
            encode_value(
                &Datum::array(values.iter().cloned().chain([Datum::String(name.clone())])),
                &mut identity,
            );
            let field = Arc::new(SelectedField { route_name: format!("\0{name}"), name });
            let rules = feed.plan.view.take();
            feed.plan.view = Some(Arc::new(Selection { rules, field, values: values.into_iter().collect() }));
        }
        // No query of ReQL has an empty text.
        feed.share(FeedIdentity {
            text: Arc::default(),
            values: identity.into(),
            views: None,
            part: (0, 0),
            index: None,
        });
        let DocumentsFeed { plan, mut table } = feed;
        table.definition = Some(feeds::KnownDefinition { table: Arc::clone(&self.config), needed });
        let opener = &env.query()?.services.tables.feeds;
        let mut snapshot = OnceLock::new();
        let stream = GuardedFeed::open(env, &[table], || {
            let (stream, start) = opener.open_with_snapshot(plan)?;
            snapshot = start.into();
            Ok(stream)
        })?;
        let before = Statement {
            env: Arc::clone(env),
            catalog: catalog.clone(),
            snapshot,
            later_catalog: OnceLock::new(),
            keys: Mutex::default(),
            own_views: Views::default(),
            warnings: Mutex::default(),
        };
        Ok((stream, StatementTables(Arc::new(before))))
    }
}

impl FeedView for Selection {
    fn is_visible(&self, document: &Datum) -> bool {
        document.get(&self.field.name).is_some_and(|value| self.values.contains(&value))
            && self.rules.as_ref().is_none_or(|rules| rules.is_visible(document))
    }

    /// Rules come first, because many users may select the same value, each in their own documents.
    fn routes(&self) -> Option<Vec<ViewRoute>> {
        let own =
            || vec![ViewRoute { field: self.field.clone(), values: self.values.iter().cloned().collect() }];
        Some(self.rules.as_ref().and_then(|rules| rules.routes()).unwrap_or_else(own))
    }

    fn read(
        self: Arc<Self>,
        shards: &dyn Shards,
        op: ReadOp,
    ) -> std::result::Result<Box<dyn ShardStream>, TableError> {
        match &self.rules {
            Some(rules) => Arc::clone(rules).read(shards, op),
            None => shards.read(op),
        }
    }
}

impl RouteField for SelectedField {
    fn name(&self) -> &str {
        &self.route_name
    }

    fn visit_values(&self, document: &Datum, visit: &mut dyn FnMut(&Datum)) {
        document.get(&self.name).iter().for_each(visit);
    }
}
