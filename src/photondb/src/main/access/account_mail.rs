//! `photondb account invite` and `test-mail`.

use clap::Args;
use photondb_datum::Datum;
use ureq::http::Method;

use super::api::Api;
use super::auth::parse_object;
use super::{fields_of, object_of, text};
use crate::command_error::CommandError;
use crate::output::OutputArguments;

/// Whom to invite, and to which account.
#[derive(Debug, Args)]
pub struct Invitation {
    /// The e-mail address of the recipient
    email: String,
    /// The page to which the mail links; without one, it has only a code
    #[arg(long, value_name = "URL")]
    redirect_url: Option<String>,
    /// The language of the mail, such as de or pt-BR
    #[arg(long, value_name = "TAG")]
    language: Option<String>,
    /// A personal line for the mail
    #[arg(long, value_name = "TEXT")]
    message: Option<String>,
    /// The claims of the new account, as a JSON object
    #[arg(long, value_name = "JSON", value_parser = parse_object)]
    claims: Option<Datum>,
    /// The user of the database whose permissions it has, instead of `app`
    #[arg(long, value_name = "USER")]
    acts_as: Option<String>,
}

impl Invitation {
    /// Stores the invitation, and queues its mail.
    pub fn send(&self, api: &Api, output: OutputArguments) -> Result<(), CommandError> {
        let body = object_of([
            ("email", text(Some(&self.email))),
            ("redirect_uri", text(self.redirect_url.as_ref())),
            ("language", text(self.language.as_ref())),
            ("message", text(self.message.as_ref())),
            ("claims", self.claims.clone()),
            ("user", text(self.acts_as.as_ref())),
        ]);
        let invitation = api.send(Method::POST, "invitations", &body)?;
        output.report(
            &format!("Queued an invitation to {}", self.email),
            &fields_of(&invitation, &["id", "email", "expires_at"]),
        )
    }
}

/// A mail with invented values.
#[derive(Debug, Args)]
pub struct TestMail {
    /// The e-mail address of the recipient
    email: String,
    /// Use the template of this kind of mail, such as reset or invitation
    #[arg(long)]
    kind: Option<String>,
    /// Use the template for readers of this language
    #[arg(long, value_name = "TAG", requires = "kind")]
    language: Option<String>,
}

impl TestMail {
    /// Sends it with the settings and templates of the server.
    pub fn send(&self, api: &Api, output: OutputArguments) -> Result<(), CommandError> {
        let body = object_of([
            ("to", text(Some(&self.email))),
            ("kind", text(self.kind.as_ref())),
            ("language", text(self.language.as_ref())),
        ]);
        let mail = api.send(Method::POST, "mail/test", &body)?;

        let sentence = if api.call(Method::GET, "mail")?.get("mode") == Some("dev".into()) {
            "The server has no --smtp-url, so the mail only appears in the admin interface"
        } else {
            "The mail server has accepted the mail"
        };
        output.report(sentence, &fields_of(&mail, &["subject", "text"]))
    }
}
