//! The schemas of accounts, tokens and identity providers.

use photondb_accounts::MailKind;
use serde_json::{Value, json};

use super::schemas::{boolean, closed, list, number, object, or_null, string};

/// Returns the schemas with their names.
pub(super) fn all() -> Vec<(&'static str, Value)> {
    let page = |item| object(&[("items", list(item)), ("next", or_null(string()))], &["items", "next"]);
    let account_fields = [
        ("email", string()),
        ("email_verified", boolean()),
        ("password", string()),
        ("claims", claims()),
        ("language", string()),
        ("user", or_null(string())),
    ];
    let imported_fields = ["uid", "password_hash", "created_at"].map(|name| (name, string()));
    let new_account = closed(object(&[&account_fields[..], &imported_fields].concat(), &["email"]));
    let mut schemas = vec![
        (
            "Signup",
            closed(object(
                &[
                    ("email", string()),
                    ("password", string()),
                    ("guest", boolean()),
                    ("redirect_uri", string()),
                ],
                &[],
            )),
        ),
        ("Grant", grant()),
        (
            "Callback",
            object(&["state", "code", "error", "error_description"].map(|name| (name, string())), &["state"]),
        ),
        ("Tokens", tokens()),
        ("Logout", closed(object(&[("refresh_token", string())], &[]))),
        ("User", user()),
        ("KeySet", object(&[("keys", list(json!({ "type": "object" })))], &["keys"])),
        ("SigningKey", object(&[("kid", string())], &["kid"])),
        ("Account", account()),
        ("Accounts", page(account())),
        ("NewAccount", new_account.clone()),
        ("AccountImport", import(new_account)),
        (
            "AccountImportReport",
            all_required(&[
                ("imported", number()),
                ("errors", list(all_required(&[("index", number()), ("message", string())]))),
            ]),
        ),
        ("Invitation", invitation()),
        ("Invitations", page(invitation())),
        ("MailStatus", mail_status()),
        ("AccountChange", closed(object(&account_fields, &[]))),
        ("ResetCode", object(&[("code", string()), ("expires_at", string())], &["code", "expires_at"])),
        (
            "NewProvider",
            closed(provider(&[("secret", or_null(string())), ("client_secret", or_null(string()))])),
        ),
        ("Provider", stored_provider()),
        ("Providers", page(stored_provider())),
        ("LoginSettings", settings()),
    ];
    schemas.extend(self_service());
    schemas.extend(mails());
    schemas
}

fn self_service() -> Vec<(&'static str, Value)> {
    let texts = |required: &[&str], optional: &[&str]| {
        let fields: Vec<_> = required.iter().chain(optional).map(|name| (*name, string())).collect();
        closed(object(&fields, required))
    };
    let mut session =
        ["id", "created_at", "last_used_at", "expires_at"].map(|name| (name, string())).to_vec();
    session.extend([("current", boolean()), ("user_agent", or_null(string()))]);
    let sessions =
        [("items", list(all_required(&session))), ("next", or_null(string())), ("truncated", boolean())];
    let factor =
        [("enabled", boolean()), ("recovery_codes_left", number()), ("recovery_codes", list(string()))];
    vec![
        ("Accepted", object(&[], &[])),
        ("Address", texts(&["email"], &[])),
        ("Code", texts(&["code"], &[])),
        ("Confirmation", texts(&["code"], &["password"])),
        ("Enrolment", texts(&["secret", "uri"], &[])),
        ("MailLink", texts(&[], &["redirect_uri"])),
        ("NewAddress", texts(&["email", "password"], &["redirect_uri"])),
        ("NewSecondFactor", texts(&[], &["password", "issuer"])),
        ("OptionalCode", texts(&[], &["code"])),
        ("OwnDeletion", texts(&[], &["password"])),
        ("OwnLanguage", texts(&["language"], &[])),
        ("OwnSessions", object(&sessions, &["items", "next"])),
        ("PasswordChange", texts(&["current_password", "password"], &[])),
        ("ResetRequest", texts(&["email"], &["redirect_uri"])),
        ("SecondFactor", object(&factor, &["enabled", "recovery_codes_left"])),
    ]
}

fn import(new_account: Value) -> Value {
    let fields = [
        ("accounts", list(new_account)),
        ("users", list(json!({ "type": "object", "description": "An account of `firebase auth:export`." }))),
        (
            "hash_config",
            json!({ "type": ["object", "string"], "description": "Firebase's hash parameters." }),
        ),
    ];
    closed(object(&fields, &[]))
}

fn mails() -> Vec<(&'static str, Value)> {
    let kind = json!({ "enum": MailKind::ALL });
    let text = closed(all_required(&[("subject", string()), ("text", string())]));
    let by_language = json!({ "type": "object", "additionalProperties": text });
    let templates = [
        ("kind", kind.clone()),
        ("variables", list(string())),
        ("built_in", by_language.clone()),
        ("custom", by_language),
    ];
    let sample = [("to", string()), ("kind", kind), ("language", string()), ("template", text.clone())];

    let of_member = ["email", "redirect_uri", "language", "message"].map(|name| (name, string()));
    let of_manager = [("claims", claims()), ("user", string())];
    vec![
        ("MailText", text),
        ("MailTemplates", all_required(&[("items", list(all_required(&templates)))])),
        ("MailSample", closed(object(&sample, &[]))),
        ("OwnInvitation", closed(object(&of_member, &["email"]))),
        ("NewInvitation", closed(object(&[&of_member[..], &of_manager].concat(), &["email"]))),
    ]
}

fn invitation() -> Value {
    let mut fields = ["id", "email", "expires_at"].map(|name| (name, string())).to_vec();
    fields.extend([("inviter", or_null(string())), ("claims", claims()), ("user", or_null(string()))]);
    all_required(&fields)
}

fn mail_status() -> Value {
    let mail = all_required(&["to", "subject", "text", "sent_at"].map(|name| (name, string())));
    let mut fields = ["waiting", "sent", "refused", "failed_attempts"].map(|name| (name, number())).to_vec();
    fields.extend([
        ("mode", json!({ "enum": ["smtp", "dev", "off"] })),
        ("from", or_null(string())),
        ("error", or_null(string())),
        ("items", list(mail)),
    ]);
    all_required(&fields)
}

fn claims() -> Value {
    json!({ "type": "object" })
}

fn user_fields() -> Vec<(&'static str, Value)> {
    vec![
        ("uid", string()),
        ("provider", string()),
        ("email", or_null(string())),
        ("email_verified", boolean()),
        ("claims", claims()),
    ]
}

fn user() -> Value {
    let mut fields = user_fields();
    fields.push(("second_factor", boolean()));
    object(&fields, &["uid", "provider", "email", "claims"])
}

fn account() -> Value {
    let mut fields = user_fields();
    fields.extend([("language", string()), ("has_second_factor", boolean())]);
    fields.extend([("user", or_null(string())), ("created_at", string()), ("deleted_at", or_null(string()))]);
    object(&fields, &["uid", "provider", "email", "claims", "user", "created_at", "deleted_at"])
}

fn grant() -> Value {
    let grant = |kind: &str, names: &[&'static str]| {
        let mut fields = vec![("grant_type", json!({ "const": kind }))];
        fields.extend(names.iter().map(|name| (*name, string())));
        closed(all_required(&fields))
    };
    json!({ "oneOf": [
        grant("password", &["email", "password"]),
        grant("refresh_token", &["refresh_token"]),
        grant("id_token", &["provider", "id_token"]),
        grant("authorization_code", &["code", "code_verifier"]),
        grant("login_code", &["email", "code"]),
        grant("reset_code", &["code", "password"]),
    ] })
}

fn tokens() -> Value {
    all_required(&[
        ("access_token", string()),
        ("token_type", json!({ "const": "Bearer" })),
        ("expires_in", number()),
        ("refresh_token", string()),
        ("user", user()),
    ])
}

fn provider(more: &[(&'static str, Value)]) -> Value {
    let texts =
        ["issuer", "jwks_url", "client_id", "uid_prefix", "user", "authorize_url", "token_url", "api_url"];
    let kind = json!({ "enum": ["oidc", "google", "azure", "keycloak", "auth0", "github"] });
    let mut fields = vec![
        ("kind", kind),
        ("tenants", list(string())),
        ("claims", list(string())),
        ("scopes", list(string())),
        ("audience", json!({ "oneOf": [string(), list(string())] })),
        ("response_mode", json!({ "enum": ["query", "form_post"] })),
    ];
    fields.extend(texts.map(|name| (name, string())));
    fields.extend_from_slice(more);
    object(&fields, &["kind"])
}

fn stored_provider() -> Value {
    provider(&[("name", string()), ("has_secret", boolean()), ("has_client_secret", boolean())])
}

fn settings() -> Value {
    let fields = [
        ("signup", boolean()),
        ("guests", boolean()),
        ("redirect_urls", list(string())),
        ("public_url", or_null(string())),
        ("token_lifetime_sec", json!({ "type": "integer", "minimum": 1, "maximum": 86400 })),
        ("verify_email", boolean()),
        ("self_service", boolean()),
        ("allow_common_passwords", boolean()),
        ("login_links", boolean()),
        ("invitations", boolean()),
        ("mail_languages", list(string())),
    ];
    closed(object(&fields, &[]))
}

fn all_required(fields: &[(&str, Value)]) -> Value {
    object(fields, &fields.iter().map(|(name, _)| *name).collect::<Vec<_>>())
}
