//! The templates of mails, and their languages.

use photondb_accounts::{AccountError, Client, MailKind, Table, Template};
use proptest::prelude::*;
use serde_json::json;

use crate::support::{CLIENT, PASSWORD, World, assert_fails, from, session};

const ANN: &str = "ann@example.com";

async fn store(world: &World, language: &str, subject: &str, text: &str) -> Result<(), AccountError> {
    let template = from(json!({"subject": subject, "text": text}));
    world.accounts.set_template(MailKind::Reset, language, Some(&template)).await
}

async fn subject_for(world: &World, accepted: &str) -> String {
    world.advance_sec(3600);
    let client = Client::from(CLIENT).accepting(accepted);
    world.accounts.request_reset(from(json!({"email": ANN})), client).await.expect("accepted");
    world.mails().await.swap_remove(0).subject
}

#[tokio::test]
async fn a_mail_has_the_best_language_that_the_application_offers() {
    let world = World::with_mail().await;
    world.import(json!({"accounts": [{"email": ANN}]})).await;
    assert_eq!(subject_for(&world, "de").await, "Shop: Reset your password");

    world.set(json!({"mail_languages": ["de", "en"]})).await;
    for language in ["pt", "pt_BR"] {
        store(&world, language, language, "{{link}}").await.expect("stored");
    }
    for (accepted, subject) in [
        ("*", "Shop: Passwort zurücksetzen"),
        ("fr, pt;q=0, ;;, é", "Shop: Passwort zurücksetzen"),
        ("pt;q=0.5, sv, en-GB; q=0.8", "Shop: Reset your password"),
        ("pt-PT", "pt"),
        ("PT-br", "pt_BR"),
    ] {
        assert_eq!(subject_for(&world, accepted).await, subject, "{accepted}");
    }

    // There was no page for the link, so the mail has the code.
    let ann = world.reset(&world.code_for(ANN).await, PASSWORD).await.expect("a login");
    world.accounts.set_own_language(&session(&ann), "pt-BR").await.expect("set");
    assert_eq!(subject_for(&world, "en").await, "pt_BR");
    world.accounts.set_template(MailKind::Reset, "pt-br", None).await.expect("removed");
    assert_eq!(subject_for(&world, "en").await, "pt");
}

#[tokio::test]
async fn an_account_keeps_the_language_of_its_sign_up() {
    let world = World::with_mail().await;
    world.set(json!({"mail_languages": ["en", "es"]})).await;
    let signup = from(json!({"email": ANN, "password": PASSWORD}));
    world.accounts.sign_up(signup, Client::from(CLIENT).accepting("es-MX")).await.expect("accepted");
    world.confirm(&world.code_for(ANN).await).await.expect("confirmed");
    assert_eq!(subject_for(&world, "en").await, "Shop: Restablece tu contraseña");
}

#[tokio::test]
async fn wrong_templates_are_refused_and_the_built_in_ones_are_not() {
    let world = World::with_mail().await;
    for (subject, text, reason) in [
        ("a\r\nBcc: b@example.com", "{{code}}", "one line"),
        ("{{code}}", "{{code}}", "no variable"),
        ("a", "{{code}} {{inviter}}", "no variable"),
        ("a", "{{code", "lacks its `}}`"),
        ("a", "{{#app}}{{code}}", "`{{/app}}`"),
        ("a", "{{#app}}{{code}}{{/link}}", "not the last"),
        ("a", "Hello", "needs `{{link}}`"),
        ("a", &"{{code}}".repeat(101), "100 tags"),
        ("a", &"a".repeat(16_385), "16384 bytes"),
    ] {
        assert_fails(store(&world, "en", subject, text).await, reason);
    }
    assert_fails(store(&world, "German", "a", "{{code}}").await, "such as `de`");

    let list = json!(world.accounts.templates().await.expect("a list"));
    for (index, kind) in MailKind::ALL.into_iter().enumerate() {
        for language in ["de", "en", "es", "fr"] {
            let template = from(list["items"][index]["built_in"][language].clone());
            world.accounts.set_template(kind, language, Some(&template)).await.expect("valid");
        }
    }
}

#[tokio::test]
async fn a_malformed_template_holds_up_no_other_mail() {
    let world = World::with_mail().await;
    world
        .host
        .rows
        .lock()
        .insert((Table::Settings, "template:verify".to_owned()), json!({"id": "template:verify"}));
    world.member(ANN).await;
    assert_eq!(subject_for(&world, "").await, "Shop: Reset your password");
}

proptest! {
    #[test]
    fn values_stay_text_on_one_line(value in r"a(\{\{[#/]?b\}\}|[<&é=?\r\n\x00\u{2028}\u{202e}]){0,12}z") {
        let template = Template::parse("[{{#b}}{{ a }}{{/b}}{{^b}}no{{/b}}]", &["a", "b"]).expect("a template");
        let expected = value.replace(['\r', '\n', '\0', '\u{2028}', '\u{202e}'], " ");
        prop_assert_eq!(template.render(&[("a", &value), ("b", "secret")]), format!("[{expected}]"));
    }

    #[test]
    fn a_template_without_values_only_loses_text(source in r"(\{\{[#^/]?[ab]\}\}|[{}é ]){0,8}") {
        if let Ok(template) = Template::parse(&source, &["a", "b"]) {
            let text = template.render(&[]);
            prop_assert!(text.len() <= source.len() && !text.contains(['a', 'b']));
        }
    }
}
