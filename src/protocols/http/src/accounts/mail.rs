//! The routes that manage mails: their delivery, their templates, and invitations.

use axum::Json;
use axum::extract::State;
use axum::http::StatusCode;
use axum::http::request::Parts;
use photondb_accounts::{
    InvitationPage, InvitationView, MailKind, MailText, Manager, NewInvitation, Sample, TemplateList,
};
use photondb_server::auth::mail_status;
use serde::Deserialize;
use serde_json::{Value, json};

use super::JsonBody;
use super::administration::{AccountManager, Administrator, Answer, Created, Server};
use crate::connection::Peer;
use crate::error::HttpError;
use crate::extract::{PathParameters, QueryParameters};

/// The kept mails contain codes for any account, so only those who control all accounts get them.
pub(super) async fn status(State(shared): Server, Administrator(manager, _): Administrator) -> Answer<Value> {
    let mut status = mail_status(&shared.context).await?;
    if manager != Manager::System {
        status["items"] = json!([]);
    }
    Ok(Json(status))
}

pub(super) async fn preview(
    State(shared): Server,
    _: Administrator,
    JsonBody(sample): JsonBody<Sample>,
) -> Answer<MailText> {
    Ok(Json(shared.context.accounts.preview_mail(sample).await?))
}

pub(super) async fn send_test(
    State(shared): Server,
    Administrator(_, author): Administrator,
    parts: Parts,
    JsonBody(sample): JsonBody<Sample>,
) -> Answer<MailText> {
    let client = Peer::of_request(&parts.extensions)?.client.ip();
    let mail = shared.context.accounts.send_test_mail(sample, client).await?;
    shared.context.process.audit.note(&author, "settings", "A test mail was sent.".to_owned());
    Ok(Json(mail))
}

pub(super) async fn templates(State(shared): Server, _: Administrator) -> Answer<TemplateList> {
    Ok(Json(shared.context.accounts.templates().await?))
}

pub(super) async fn set_template(
    State(shared): Server,
    Administrator(_, author): Administrator,
    PathParameters((kind, language)): PathParameters<(MailKind, String)>,
    JsonBody(template): JsonBody<MailText>,
) -> Answer<MailText> {
    shared.context.accounts.set_template(kind, &language, Some(&template)).await?;
    shared.context.process.audit.note(&author, "settings", format!("Template `{kind}/{language}` was set."));
    Ok(Json(template))
}

pub(super) async fn remove_template(
    State(shared): Server,
    Administrator(_, author): Administrator,
    PathParameters((kind, language)): PathParameters<(MailKind, String)>,
) -> Result<StatusCode, HttpError> {
    shared.context.accounts.set_template(kind, &language, None).await?;
    shared.context.process.audit.note(
        &author,
        "settings",
        format!("Template `{kind}/{language}` was removed."),
    );
    Ok(StatusCode::NO_CONTENT)
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Position {
    #[serde(default)]
    after: String,
}

pub(super) async fn invitations(
    State(shared): Server,
    _: AccountManager,
    QueryParameters(position): QueryParameters<Position>,
) -> Answer<InvitationPage> {
    Ok(Json(shared.context.accounts.invitations(&position.after).await?))
}

pub(super) async fn invite(
    State(shared): Server,
    AccountManager(manager, author): AccountManager,
    JsonBody(new): JsonBody<NewInvitation>,
) -> Created<InvitationView> {
    let invitation = shared.context.accounts.invite(manager, new).await?;
    shared.context.process.audit.note(
        &author,
        "account",
        format!("Invitation `{}` was created.", invitation.id),
    );
    Ok((StatusCode::CREATED, Json(invitation)))
}

pub(super) async fn revoke_invitation(
    State(shared): Server,
    AccountManager(manager, author): AccountManager,
    PathParameters(id): PathParameters<String>,
) -> Result<StatusCode, HttpError> {
    shared.context.accounts.revoke_invitation(manager, &id).await?;
    shared.context.process.audit.note(&author, "account", format!("Invitation `{id}` was revoked."));
    Ok(StatusCode::NO_CONTENT)
}
