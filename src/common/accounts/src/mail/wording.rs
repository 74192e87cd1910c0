//! The words of mails: the application's templates, the choice of a language, previews and test mails.

use std::collections::BTreeMap;
use std::net::IpAddr;

use serde::{Deserialize, Serialize};

use super::built_in::{self, MailKind};
use super::letters::{Draft, Mail};
use super::queue::{Queued, check_recipient};
use super::template::Template;
use crate::error::{AccountError, Result, invalid};
use crate::host::Table;
use crate::language::Language;
use crate::store::Row;
use crate::{Accounts, Settings};

/// Maximum number of languages, in the settings and among the templates of one kind.
pub(crate) const LANGUAGES_MAX: usize = 50;
const SUBJECT_CHARACTERS_MAX: usize = 200;
const TEXT_BYTES_MAX: usize = 16 * 1024;
/// The code of previews and test mails, which opens nothing.
const SAMPLE_CODE: &str = "SAMPLE-CODE";
const SAMPLE_PAGE: &str = "https://app.example.com/";
const SAMPLE_RECIPIENT: &str = "ann@example.com";

/// What a mail says, or the template for that.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct MailText {
    /// One line.
    pub subject: String,
    /// Plain text.
    pub text: String,
}

impl MailText {
    pub(super) fn test() -> Self {
        Self {
            subject: "Test mail from PhotonDB".to_owned(),
            text: "This mail was sent by hand, to see whether mails arrive.\n".to_owned(),
        }
    }

    pub(crate) fn check(&self, kind: MailKind) -> Result<()> {
        let subject = &self.subject;
        if subject.trim().is_empty()
            || subject.chars().count() > SUBJECT_CHARACTERS_MAX
            || subject.contains(char::is_control)
        {
            return Err(invalid(format!(
                "The subject is one line of 1 to {SUBJECT_CHARACTERS_MAX} characters."
            )));
        }
        let is_odd = |character: char| character.is_control() && !matches!(character, '\n' | '\r' | '\t');
        if self.text.trim().is_empty() || self.text.len() > TEXT_BYTES_MAX || self.text.contains(is_odd) {
            return Err(invalid(format!(
                "The text has 1 to {TEXT_BYTES_MAX} bytes, without control characters."
            )));
        }

        let sample = self.fill(
            &sample_draft(kind, SAMPLE_RECIPIENT),
            Some("Shop"),
            Some(SAMPLE_PAGE),
            Some(SAMPLE_CODE),
        )?;
        if kind.link_parameters().is_some() && !sample.text.contains(SAMPLE_CODE) {
            return Err(invalid("The text of this mail needs `{{link}}` or `{{code}}`."));
        }
        Ok(())
    }

    /// Makes a mail of this template.
    fn fill(
        &self,
        draft: &Draft,
        application: Option<&str>,
        page: Option<&str>,
        code: Option<&str>,
    ) -> Result<Self> {
        let link = page.map(|page| match draft.kind.link_parameters().zip(code) {
            Some((parameters, code)) => format!("{page}#{parameters}&code={code}"),
            None => page.to_owned(),
        });
        let values = [
            ("app", application),
            ("email", Some(draft.to.as_str())),
            ("link", link.as_deref()),
            ("code", code),
            ("inviter", draft.inviter.as_deref()),
            ("message", draft.message.as_deref()),
        ];
        let values = values.map(|(name, value)| (name, value.unwrap_or_default()));

        let mut variables = draft.kind.variables().to_vec();
        let text = Template::parse(&self.text, &variables)?.render(&values);

        // Subjects appear in logs and on locked screens.
        variables.retain(|name| !["link", "code"].contains(name));
        let subject = Template::parse(&self.subject, &variables)?.render(&values);
        Ok(Self {
            subject: subject.chars().take(SUBJECT_CHARACTERS_MAX).collect(),
            text: text.replace("\r\n", "\n").replace('\r', "\n"),
        })
    }
}

/// The application's templates for one kind of mail.
#[derive(Clone, Serialize, Deserialize)]
struct Templates {
    id: String,
    languages: BTreeMap<Language, MailText>,
}

impl Row for Templates {
    const TABLE: Table = Table::Settings;

    fn id(&self) -> &str {
        &self.id
    }
}

fn id_of(kind: MailKind) -> String {
    crate::stored::templates_id(&kind.to_string())
}

/// The templates of all kinds of mails.
#[derive(Serialize)]
pub struct TemplateList {
    items: Vec<TemplateView>,
}

#[derive(Serialize)]
struct TemplateView {
    kind: MailKind,
    variables: &'static [&'static str],
    built_in: BTreeMap<&'static str, MailText>,
    custom: BTreeMap<Language, MailText>,
}

/// A request for a mail with invented values. Without a kind, it has a fixed text.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Sample {
    to: Option<String>,
    kind: Option<MailKind>,
    language: Option<Language>,
    /// One that is not stored, in place of the one that a reader of this language would get.
    template: Option<MailText>,
}

fn sample_draft(kind: MailKind, to: &str) -> Draft {
    Draft {
        inviter: Some("bob@example.com".to_owned()),
        message: Some("Come and join our team!".to_owned()),
        ..Draft::new(kind, to, None, None)
    }
}

impl Accounts {
    /// Lists the built-in templates, and those of the application.
    pub async fn templates(&self) -> Result<TemplateList> {
        let mut items = Vec::new();
        for kind in MailKind::ALL {
            let custom = self.custom_templates(kind).await?;
            items.push(TemplateView {
                kind,
                variables: kind.variables(),
                built_in: built_in::all(kind),
                custom,
            });
        }
        Ok(TemplateList { items })
    }

    /// Stores the template of a kind of mail in a language, or removes it.
    pub async fn set_template(
        &self,
        kind: MailKind,
        language: &str,
        template: Option<&MailText>,
    ) -> Result<()> {
        let language = Language::parse(language)?;
        template.map_or(Ok(()), |template| template.check(kind))?;

        let id = id_of(kind);
        let set = |row: Option<Templates>| {
            let mut languages = row.map(|row| row.languages).unwrap_or_default();
            match template {
                Some(template) => languages.insert(language.clone(), template.clone()),
                None => languages.remove(&language),
            };
            if languages.len() > LANGUAGES_MAX {
                return Err(invalid(format!("A mail has templates in at most {LANGUAGES_MAX} languages.")));
            }
            Ok(((!languages.is_empty()).then(|| Templates { id: id.clone(), languages }), ()))
        };
        self.store.change(&id, set).await
    }

    /// Writes a mail without sending it.
    pub async fn preview_mail(&self, sample: Sample) -> Result<MailText> {
        let to = sample.to.as_deref().unwrap_or(SAMPLE_RECIPIENT);
        check_recipient(to)?;
        let kind = match sample.kind {
            Some(kind) => kind,
            None if sample.template.is_none() && sample.language.is_none() => return Ok(MailText::test()),
            None => return Err(invalid("`template` and `language` need the `kind` of the mail.")),
        };

        let settings = self.settings().await?;
        let template = match sample.template {
            Some(template) => template,
            None => self.choose_template(kind, sample.language.as_slice(), &settings).await?,
        };
        template.check(kind)?;

        let page = settings.redirect_urls.first().map_or(SAMPLE_PAGE, String::as_str);
        template.fill(&sample_draft(kind, to), self.application().as_deref(), Some(page), Some(SAMPLE_CODE))
    }

    /// Sends such a mail from this server, without the queue. Fails unless the mail server accepts it.
    pub async fn send_test_mail(&self, sample: Sample, client: IpAddr) -> Result<MailText> {
        let mailer = self.mailer()?;
        let to = sample.to.clone().ok_or_else(|| invalid("A test mail needs an address as `to`."))?;
        let content = self.preview_mail(sample).await?;
        self.mail_limits.count_client(client, self.host.now_ms())?;

        let mail = Mail { to, content: content.clone() };
        let refused =
            |reason| AccountError::Conflict(format!("The mail server has not accepted the mail: {reason}."));
        mailer.send_by_hand(&mail).await.map_err(refused)?;
        mailer.keep(mail, self.host.now_ms());
        Ok(content)
    }

    /// Puts a draft into words.
    pub(super) async fn write_mail(&self, draft: Draft, row: &Queued, code: Option<&str>) -> Result<Mail> {
        let languages = [draft.language.as_slice(), &row.languages].concat();
        let template = self.choose_template(draft.kind, &languages, &self.settings().await?).await?;
        let mut content = template.fill(&draft, self.application().as_deref(), row.page.as_deref(), code)?;

        // The template may have only a link, and the request no page.
        if let Some(code) = code
            && !content.text.contains(code)
        {
            content.text += &format!("\n\nCode: {code}\n");
        }
        Ok(Mail { to: draft.to, content })
    }

    /// The template in the first of a reader's languages that has one, or else in the default language.
    async fn choose_template(
        &self,
        kind: MailKind,
        preferred: &[Language],
        settings: &Settings,
    ) -> Result<MailText> {
        let mut custom = self.custom_templates(kind).await?;
        let mut built_in = built_in::all(kind);
        let english = [Language::english()];
        let offered =
            if settings.mail_languages.is_empty() { &english[..] } else { &settings.mail_languages };

        for language in preferred.iter().chain(offered) {
            if let Some(template) = language.with_fallbacks().find_map(|tag| custom.remove(&tag)) {
                return Ok(template);
            }
            if let Some(relative) = offered.iter().find(|offer| offer.primary() == language.primary())
                && let Some(template) =
                    custom.remove(relative).or_else(|| built_in.remove(language.primary()))
            {
                return Ok(template);
            }
        }
        Ok(custom.remove(&Language::english()).unwrap_or_else(|| built_in::english(kind)))
    }

    async fn custom_templates(&self, kind: MailKind) -> Result<BTreeMap<Language, MailText>> {
        Ok(self.store.read::<Templates>(&id_of(kind)).await?.map(|row| row.languages).unwrap_or_default())
    }

    fn application(&self) -> Option<String> {
        self.host.mailer()?.application().map(str::to_owned)
    }
}
