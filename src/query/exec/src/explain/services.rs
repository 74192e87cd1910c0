//! The services of a query that is only explained: it can look up tables, indexes and the number of rows,
//! but neither read documents nor change anything.

use std::sync::Arc;

use photondb_base::{Cancel, IdentifierFormat};
use photondb_catalog::Principal;
use photondb_datum::Datum;
use photondb_reql::{ErrorKind, ReqlError};

use crate::environment::QueryServices;
use crate::fetch::{FetchError, FetchRequest, FetchResponse, FetchSession, Fetcher};
use crate::request::{Script, ScriptLimits, Scripts, SystemTables, SystemWrite};

/// The services of a query, without their effects.
pub(super) fn without_effects(services: &QueryServices) -> QueryServices {
    QueryServices {
        tables: services.tables.without_effects(),
        system_tables: Arc::new(WithoutEffects(Arc::clone(&services.system_tables))),
        scripts: Arc::new(WithoutEffects(())),
        fetcher: Arc::new(WithoutEffects(())),
        ..services.clone()
    }
}

/// A service that refuses everything that has effects or may take long.
struct WithoutEffects<T>(T);

/// The error of everything that an explained query must not do.
pub(crate) fn refused() -> ReqlError {
    ReqlError::new(ErrorKind::Internal, "The query is only explained.")
}

impl SystemTables for WithoutEffects<Arc<dyn SystemTables>> {
    fn rows(&self, _: &str, _: IdentifierFormat, _: &Principal) -> Option<Result<Vec<Datum>, ReqlError>> {
        Some(Err(refused()))
    }

    fn row(
        &self,
        _: &str,
        _: &Datum,
        _: IdentifierFormat,
        _: &Principal,
    ) -> Option<Result<Datum, ReqlError>> {
        Some(Err(refused()))
    }

    fn write(&self, _: &str, _: SystemWrite<'_>) -> Result<Datum, ReqlError> {
        Err(refused())
    }

    fn primary_key(&self, table: &str) -> Option<&'static str> {
        self.0.primary_key(table)
    }

    fn names(&self) -> &'static [&'static str] {
        self.0.names()
    }

    fn repair_cluster(&self, _may_give_up_shards: bool) -> Result<(), ReqlError> {
        Err(refused())
    }
}

impl Scripts for WithoutEffects<()> {
    fn evaluate(&self, _: &str, _: ScriptLimits) -> Result<Script, ReqlError> {
        Err(refused())
    }
}

impl Fetcher for WithoutEffects<()> {
    fn open(&self, _: Cancel) -> Box<dyn FetchSession> {
        Box::new(WithoutEffects(()))
    }
}

impl FetchSession for WithoutEffects<()> {
    fn fetch(&mut self, _: &FetchRequest) -> Result<FetchResponse, FetchError> {
        Err(FetchError::Connect)
    }
}
