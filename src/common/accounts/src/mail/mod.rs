//! Mails to the users of an application.
//!
//! A request only stores its wish in the queue. It does not look for an account, so neither its answer nor its time reveals
//! one. The leader then decides what to write, issues the code, and hands the mail to the mail server. So the queue has no
//! code, and survives restarts and outages. A mail can be sent twice if the leader fails at that moment.

mod letters;
mod mailer;
mod queue;
mod smtp;

pub(crate) use letters::Letter;
pub use mailer::{KeptMail, MailStatus, Mailer};
pub use queue::QUEUE_PREFIX;
pub(crate) use queue::{MailLimits, Order};
pub use smtp::MailerError;
