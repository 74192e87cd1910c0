//! Mails to the users of an application.
//!
//! A request only stores its wish in the queue. It does not look for an account, so neither its answer nor its time reveals
//! one. The leader then decides what to write, issues the code, and hands the mail to the mail server. So the queue has no
//! code, and survives restarts and outages. A mail can be sent twice if the leader fails at that moment.

mod built_in;
mod conversation;
mod delivery;
mod letters;
mod mailer;
mod queue;
mod smtp;
mod template;
mod wording;

pub use built_in::MailKind;
pub(crate) use letters::Letter;
pub use mailer::{KeptMail, MailStatus, Mailer};
pub use queue::QUEUE_PREFIX;
pub(crate) use queue::{MailLimits, Order, QUEUE_MS};
pub use smtp::MailerError;
pub use template::Template;
pub(crate) use wording::LANGUAGES_MAX;
pub use wording::{MailText, Sample, TemplateList};
