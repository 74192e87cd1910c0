//! The changes of a table for a subscription of SQL.

use std::sync::{Arc, OnceLock};

use parking_lot::Mutex;
use photondb_datum::Datum;
use photondb_plan::feed::{FeedIdentity, FeedOptions, FeedScope, FeedStream};
use photondb_plan::feed_filter::{Condition, FeedFilter, FieldBound};
use photondb_reql::encode_value;
use photondb_table::{DatumRange, byte_form};

use super::{Result, Statement, StatementTable, StatementTables};
use crate::feeds::{self, GuardedFeed, NeededColumns};
use crate::rules::Views;
use crate::tables::{DocumentsFeed, FeedStages, Read};

impl StatementTable {
    /// Opens a feed of the visible documents, and returns it with tables whose snapshot lacks exactly its changes. It
    /// may omit documents for which one of the `conditions` does not hold. With `includes_flushes`, rows
    /// [announce](photondb_table::FlushedFile::FIELD) new cold files: in a user table, only those of the principal.
    ///
    /// The feed ends when the principal's rights, the name of the table, the type of a column or the `needed` ones change.
    pub fn subscribe(
        &self,
        conditions: Vec<Condition>,
        needed: NeededColumns,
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
        for condition in &conditions {
            for FieldBound { field, range } in condition {
                identity.extend(format!("{field:?}").into_bytes());
                identity.extend(byte_form::encode(range).unwrap_or_default());
            }
            identity.push(0);
        }

        let scope = FeedScope::Primary { range: DatumRange::all() };
        let stages = FeedStages { filter: FeedFilter::new(conditions, None), ..FeedStages::default() };
        let mut feed = self.handle::<Read>()?.subscribe(env, scope, stages, options)?;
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
        table.may_lack_documents = env.query()?.catalog().may_lack_documents(&self.config);
        let opener = &env.query()?.services.tables.feeds;
        let mut snapshot = OnceLock::new();
        let stream = GuardedFeed::open(env, &[table], || {
            let (stream, start) = opener.open_with_snapshot(plan)?;
            snapshot = start.into();
            Ok(stream)
        })?;
        let before = Statement {
            moment: OnceLock::new(),
            env: Arc::clone(env),
            catalog: catalog.clone(),
            snapshot,
            later_catalog: OnceLock::new(),
            keys: Mutex::default(),
            own_views: Views::default(),
            warnings: Mutex::default(),
            triggers: OnceLock::new(),
            erased_user: OnceLock::new(),
            is_timer: false.into(),
        };
        Ok((stream, StatementTables(Arc::new(before))))
    }
}
