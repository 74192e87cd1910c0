//! The routes that manage accounts, providers and the settings of logins.

use std::sync::Arc;

use axum::Json;
use axum::extract::{FromRequestParts, Request, State};
use axum::http::StatusCode;
use axum::http::request::Parts;
use photondb_accounts::{
    AccountChange, AccountView, ImportReport, Manager, NewAccount, Object, Page, PageRequest, ResetCode,
    Settings,
};
use photondb_server::protocol::Principal;
use serde::Deserialize;
use serde_json::{Value, json};

use super::JsonBody;
use crate::body;
use crate::caller::Caller;
use crate::endpoint::Shared;
use crate::error::HttpError;
use crate::extract::{PathParameters, QueryParameters};
use crate::limits::ACCOUNT_IMPORT_BYTES_MAX;

pub(super) type Server = State<Arc<Shared>>;
pub(super) type Answer<T> = Result<Json<T>, HttpError>;
pub(super) type Created<T> = Result<(StatusCode, Json<T>), HttpError>;

/// A caller who may manage accounts.
pub(super) struct AccountManager(pub Manager, pub Principal);

/// A caller who may also manage providers and settings.
pub(super) struct Administrator(pub Manager, pub Principal);

async fn manager(parts: &mut Parts, shared: &Arc<Shared>) -> Result<Option<(Manager, Principal)>, HttpError> {
    let principal = Caller::from_request_parts(parts, shared).await?.principal();
    let state = shared.metadata();
    let manager = if state.has_all_permissions(&principal) {
        Some(Manager::System)
    } else if state.manages_credentials(&principal) {
        Some(Manager::Dba)
    } else {
        state.manages_accounts(&principal).then_some(Manager::Service)
    };
    Ok(manager.map(|manager| (manager, principal)))
}

impl FromRequestParts<Arc<Shared>> for AccountManager {
    type Rejection = HttpError;

    async fn from_request_parts(parts: &mut Parts, shared: &Arc<Shared>) -> Result<Self, HttpError> {
        let message = "Accounts are managed by the roles `dba` and `system` with their passwords, and by the role \
                       `service`, also with a key that writes to all databases.";
        let (manager, author) = manager(parts, shared).await?.ok_or_else(|| HttpError::forbidden(message))?;
        Ok(Self(manager, author))
    }
}

impl FromRequestParts<Arc<Shared>> for Administrator {
    type Rejection = HttpError;

    async fn from_request_parts(parts: &mut Parts, shared: &Arc<Shared>) -> Result<Self, HttpError> {
        let message = "Providers and the settings of logins are managed by the roles `dba` and `system` with their passwords.";
        let manager = manager(parts, shared).await?.filter(|(manager, _)| *manager != Manager::Service);
        let (manager, author) = manager.ok_or_else(|| HttpError::forbidden(message))?;
        Ok(Self(manager, author))
    }
}

pub(super) async fn list(
    State(shared): Server,
    _: AccountManager,
    QueryParameters(request): QueryParameters<PageRequest>,
) -> Answer<Page> {
    Ok(Json(shared.context.accounts.list(&request).await?))
}

pub(super) async fn create(
    State(shared): Server,
    AccountManager(manager, author): AccountManager,
    JsonBody(new): JsonBody<NewAccount>,
) -> Created<AccountView> {
    let account = shared.context.accounts.create(manager, new).await?;
    shared.context.process.audit.note(
        &author,
        "account",
        format!("Account `{}` was created.", account.uid()),
    );
    Ok((StatusCode::CREATED, Json(account)))
}

pub(super) async fn import(
    State(shared): Server,
    AccountManager(manager, author): AccountManager,
    request: Request,
) -> Answer<ImportReport> {
    let (parts, body) = request.into_parts();
    let bytes = body::read_at_most(&parts.headers, body, ACCOUNT_IMPORT_BYTES_MAX).await?;
    let report = shared.context.accounts.import(manager, body::json(&parts.headers, &bytes)?).await?;
    shared.context.process.audit.note(
        &author,
        "account",
        format!("{} accounts were imported.", report.imported),
    );
    Ok(Json(report))
}

pub(super) async fn account(
    State(shared): Server,
    _: AccountManager,
    PathParameters(uid): PathParameters<String>,
) -> Answer<AccountView> {
    Ok(Json(shared.context.accounts.get(&uid).await?))
}

pub(super) async fn change(
    State(shared): Server,
    AccountManager(manager, author): AccountManager,
    PathParameters(uid): PathParameters<String>,
    JsonBody(change): JsonBody<AccountChange>,
) -> Answer<AccountView> {
    let fields = change.field_names().join(", ");
    let account = shared.context.accounts.change(manager, &uid, change).await?;
    shared.context.process.audit.note(&author, "account", format!("Account `{uid}` was changed: {fields}."));
    Ok(Json(account))
}

#[derive(Deserialize)]
pub(super) struct Deletion {
    #[serde(default)]
    purge: bool,
}

pub(super) async fn delete(
    State(shared): Server,
    AccountManager(manager, author): AccountManager,
    PathParameters(uid): PathParameters<String>,
    QueryParameters(deletion): QueryParameters<Deletion>,
) -> Result<StatusCode, HttpError> {
    let accounts = &shared.context.accounts;
    let audit = &shared.context.process.audit;
    accounts.delete(manager, &uid).await?;
    audit.note(&author, "account", format!("Account `{uid}` was deleted."));
    if deletion.purge {
        accounts.purge(manager, &uid).await?;
        audit.note(&author, "account", format!("Account `{uid}` was erased."));
    }
    Ok(StatusCode::NO_CONTENT)
}

pub(super) async fn restore(
    State(shared): Server,
    AccountManager(manager, author): AccountManager,
    PathParameters(uid): PathParameters<String>,
) -> Answer<AccountView> {
    let account = shared.context.accounts.restore(manager, &uid).await?;
    shared.context.process.audit.note(&author, "account", format!("Account `{uid}` was restored."));
    Ok(Json(account))
}

pub(super) async fn reset_code(
    State(shared): Server,
    AccountManager(manager, author): AccountManager,
    PathParameters(uid): PathParameters<String>,
) -> Answer<ResetCode> {
    let code = shared.context.accounts.reset_code(manager, &uid).await?;
    shared.context.process.audit.note(&author, "account", format!("Account `{uid}` has got a reset code."));
    Ok(Json(code))
}

pub(super) async fn remove_second_factor(
    State(shared): Server,
    AccountManager(manager, author): AccountManager,
    PathParameters(uid): PathParameters<String>,
) -> Result<StatusCode, HttpError> {
    shared.context.accounts.remove_second_factor(manager, &uid).await?;
    let event = format!("The second factor of account `{uid}` was removed.");
    shared.context.process.audit.note(&author, "account", event);
    Ok(StatusCode::NO_CONTENT)
}

pub(super) async fn end_sessions(
    State(shared): Server,
    AccountManager(manager, author): AccountManager,
    PathParameters(uid): PathParameters<String>,
) -> Result<StatusCode, HttpError> {
    shared.context.accounts.end_sessions(manager, &uid).await?;
    shared.context.process.audit.note(&author, "account", format!("The sessions of `{uid}` were ended."));
    Ok(StatusCode::NO_CONTENT)
}

pub(super) async fn providers(State(shared): Server, _: Administrator) -> Answer<Value> {
    Ok(Json(json!({ "items": shared.context.accounts.providers().await?, "next": null })))
}

pub(super) async fn set_provider(
    State(shared): Server,
    Administrator(manager, author): Administrator,
    PathParameters(name): PathParameters<String>,
    JsonBody(fields): JsonBody<Object>,
) -> Answer<Object> {
    let provider = shared.context.accounts.set_provider(manager, &name, &fields).await?;
    shared.context.process.audit.note(&author, "provider", format!("Provider `{name}` was set."));
    Ok(Json(provider))
}

pub(super) async fn remove_provider(
    State(shared): Server,
    Administrator(manager, author): Administrator,
    PathParameters(name): PathParameters<String>,
) -> Result<StatusCode, HttpError> {
    shared.context.accounts.remove_provider(manager, &name).await?;
    shared.context.process.audit.note(&author, "provider", format!("Provider `{name}` was removed."));
    Ok(StatusCode::NO_CONTENT)
}

pub(super) async fn settings(State(shared): Server, _: Administrator) -> Answer<Settings> {
    Ok(Json(shared.context.accounts.settings().await?))
}

pub(super) async fn change_settings(
    State(shared): Server,
    Administrator(_, author): Administrator,
    JsonBody(changes): JsonBody<Object>,
) -> Answer<Settings> {
    let names = changes.keys().map(String::as_str).collect::<Vec<_>>().join(", ");
    let settings = shared.context.accounts.change_settings(&changes).await?;
    shared.context.process.audit.note(
        &author,
        "settings",
        format!("Settings of logins were changed: {names}."),
    );
    Ok(Json(settings))
}

pub(super) async fn rotate_signing_key(
    State(shared): Server,
    Administrator(_, author): Administrator,
) -> Created<Value> {
    let id = shared.context.accounts.rotate_signing_key().await?;
    shared.context.process.audit.note(&author, "key", format!("The signing key is now `{id}`."));

    Ok((StatusCode::CREATED, Json(json!({ "kid": id }))))
}
