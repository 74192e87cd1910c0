//! The run options with which a query gives up rights. With `auth`, a privileged user runs it as a restricted one.

use photondb_catalog::{Catalog, Principal};
use photondb_datum::{Datum, Object};
use photondb_reql::{ErrorKind, ReqlError, StartQuery, TermType};

/// The name of the run option.
pub(crate) const OPTION: &str = "auth";
/// The run option that closes credentials to a query.
pub(crate) const HIDE_CREDENTIALS: &str = "hide_credentials";
/// The fields of the option of `r.http` that has the same name.
const HTTP_FIELDS: [&str; 3] = ["type", "user", "pass"];

/// If the query has [`HIDE_CREDENTIALS`], removes it from the query. Every value but `false` closes them to the principal.
pub(crate) fn hide_credentials(query: &mut StartQuery, principal: &mut Principal) {
    let Some(option) = query.optarg(HIDE_CREDENTIALS) else { return };
    if !matches!(query.ast.constant(option), Some(Datum::Bool(false))) {
        *principal = principal.hiding_credentials();
    }
    query.optargs.retain(|(name, _)| name.as_str() != HIDE_CREDENTIALS);
}

/// If the query asks for it, removes the option from the query and makes the principal act as that user.
///
/// An invalid option is an error. If it were ignored, the query would run without rules.
pub(crate) fn apply(
    query: &mut StartQuery,
    principal: &mut Principal,
    catalog: &Catalog,
) -> Result<(), ReqlError> {
    let Some(option) = query.optarg(OPTION) else { return Ok(()) };
    let auth = match query.ast.constant(option) {
        Some(Datum::Object(fields)) if is_for_http(fields) => return Ok(()),
        Some(auth @ Datum::Object(fields)) if has_uid(fields) => auth.clone(),
        Some(Datum::Object(fields)) if fields.get("uid").is_some() => return Err(invalid()),
        _ if query.ast.has(TermType::Http) => return Ok(()),
        _ => return Err(invalid()),
    };
    let state = catalog.state();
    // A published key stays restricted when its user gets another role.
    if state.role(principal.user()).is_none() || state.is_restricted(principal) {
        let message = format!(
            "User `{}` may not run queries as another user. That takes the role `service`, `dba` or `system`.",
            principal.user()
        );
        return Err(ReqlError::new(ErrorKind::Permission, message));
    }
    query.optargs.retain(|(name, _)| name.as_str() != OPTION);
    *principal = principal.acting_as(auth);
    Ok(())
}

fn is_for_http(fields: &Object) -> bool {
    fields.get("user").is_some()
        && fields.get("pass").is_some()
        && fields.iter().all(|(name, _)| HTTP_FIELDS.contains(&name.as_str()))
}

fn has_uid(fields: &Object) -> bool {
    matches!(fields.get("uid"), Some(Datum::String(_) | Datum::Null))
}

fn invalid() -> ReqlError {
    ReqlError::new(
        ErrorKind::QueryLogic,
        "The run option `auth` must be an object of plain values with the field `uid`: a string, or null for a visitor.",
    )
}
