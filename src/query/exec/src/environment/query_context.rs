//! What only the query itself can use: the services of its server, its principal and its writes.

use std::sync::{Arc, OnceLock};

use parking_lot::Mutex;
use photondb_base::LogPosition;
use photondb_catalog::{CatalogEditor, Permission, Principal, Scope, State};
use photondb_datum::key::encode_primary_in;
use photondb_datum::{Datum, DatumError};
use photondb_table::{Acknowledgement, Durability};

use super::QueryServices;
use crate::error::Result;
use crate::planner::PlannerState;
use crate::restricted::RestrictedLimits;
use crate::rules::Views;
use crate::shared_plans::SharedPlan;
use crate::tables::ReadTables;
use crate::value::TableRef;

pub(crate) struct QueryContext {
    pub(crate) services: Arc<QueryServices>,
    pub(crate) principal: Principal,
    /// The plan of a changefeed. Shared with queries that only differ in their values.
    pub(crate) shared_plan: Option<Arc<SharedPlan>>,
    /// What a restricted principal may see of the tables that the query has named. `None` for others.
    views: Option<Arc<Views>>,
    /// `None` for `admin`, whose permissions cannot be revoked.
    pub(crate) read_tables: Option<Arc<ReadTables>>,
    acknowledgement: Mutex<Acknowledgement>,
    planner: OnceLock<Box<PlannerState>>,
}

impl QueryContext {
    pub(super) fn new(services: Arc<QueryServices>, principal: Principal) -> Self {
        // The executor has decided this. If the user gets the role later, the query loses its permissions.
        let views = (services.is_for_restricted && !principal.is_admin()).then(Arc::default);
        let read_tables = (!principal.is_admin()).then(Arc::default);
        Self {
            services,
            principal,
            views,
            read_tables,
            shared_plan: None,
            acknowledgement: Mutex::default(),
            planner: OnceLock::new(),
        }
    }

    /// A copy that has not written anything.
    pub(super) fn renewed(&self) -> Self {
        Self { shared_plan: self.shared_plan.clone(), ..self.with_services(Arc::clone(&self.services)) }
    }

    /// The same with other services, and without the plan of a changefeed.
    pub(super) fn with_services(&self, services: Arc<QueryServices>) -> Self {
        let (principal, views) = (self.principal.clone(), self.views.clone());
        let read_tables = self.read_tables.clone();
        Self {
            services,
            principal,
            views,
            read_tables,
            shared_plan: None,
            acknowledgement: Mutex::default(),
            planner: OnceLock::new(),
        }
    }

    /// Makes the query bind the rules of each table again when it is named.
    pub(super) fn forget_views(&mut self) {
        self.views = self.views.as_ref().map(|_| Arc::default());
    }

    /// The views of the principal, if it is restricted.
    pub(crate) fn views(&self) -> Option<&Views> {
        self.views.as_deref()
    }

    /// Whether row rules and the limits of restricted users apply.
    pub(crate) fn is_restricted(&self) -> bool {
        self.views.is_some()
    }

    /// The limits of the principal, if it is restricted.
    pub(crate) fn restricted_limits(&self) -> Option<RestrictedLimits> {
        self.is_restricted().then(|| *self.services.restricted_limits.read())
    }

    pub(crate) fn planner(&self) -> &PlannerState {
        self.planner.get_or_init(Box::default)
    }

    pub(crate) fn planner_if_used(&self) -> Option<&PlannerState> {
        self.planner.get().map(Box::as_ref)
    }

    /// The current metadata.
    pub(crate) fn catalog(&self) -> Arc<State> {
        self.services.catalog.state()
    }

    /// Fails unless a value can be a primary key of a table.
    pub(crate) fn check_key(&self, table: &TableRef, key: &Datum) -> std::result::Result<(), DatumError> {
        let has_long_keys = || self.catalog().table_by_id(table.id).is_some_and(|table| table.long_keys);
        Ok(encode_primary_in(key, has_long_keys).map(drop)?)
    }

    /// Changes the metadata on behalf of the principal.
    pub(crate) fn edit_catalog(&self) -> CatalogEditor<'_> {
        self.services.catalog.edit_as(&self.principal)
    }

    /// Fails with RethinkDB's error if the principal does not have a permission. A restricted one has none.
    pub(crate) fn check_permission(&self, permission: Permission, scope: Scope) -> Result<()> {
        if self.services.catalog.is_current_admin(&self.principal) {
            // Saves loading the metadata.
            return Ok(());
        }
        Ok(self.catalog().check_access(&self.principal, permission, scope)?)
    }

    /// Fails with RethinkDB's error if the user may not configure a table.
    pub(crate) fn check_config(&self, table: &TableRef) -> Result<()> {
        self.check_permission(Permission::Config, Scope::Table(table.database.id, table.id))
    }

    /// Records a write that must be durable before the response is sent.
    pub(crate) fn wrote(&self, position: LogPosition) {
        self.acknowledge_after(Acknowledgement::of(position, Durability::Hard));
    }

    /// Records a write that has waited for the log by itself. Any position shows that the query has written.
    pub(crate) fn wrote_durably(&self) {
        self.acknowledge_after(Acknowledgement::of(LogPosition(1), Durability::Soft));
    }

    /// Records the log positions that must be reached before the response is sent.
    pub(crate) fn acknowledge_after(&self, acknowledgement: Acknowledgement) {
        let mut all = self.acknowledgement.lock();
        *all = all.and(acknowledgement);
    }

    /// The log positions that must be reached before the response is sent.
    pub(super) fn acknowledgement(&self) -> Acknowledgement {
        *self.acknowledgement.lock()
    }
}
