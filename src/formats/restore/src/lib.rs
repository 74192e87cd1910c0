//! Logical copies of tables: one complete description, and one restorer.
//!
//! * [`describe`] asks a server for everything about a table except its documents.
//! * [`look`] and [`check`] find what a restore would overwrite, before anything is written.
//! * [`RowOwners`] keeps rows and keys from users who only have the names of the saved ones.
//! * [`restore`] creates tables, lets its [`Destination`] load their documents, and then sets the rest.
//!
//! Invariants: a setting that is refused costs no documents, and is in the [`Report`]. Denials precede the documents, and
//! rules and grants follow everything else. An existing table keeps its own settings. A table is marked until it is complete, so a
//! restore that was killed can be repeated.
//!
//! Does not know about: where documents come from. It only uses ReQL, so the server may also be RethinkDB.

mod creation;
mod databases;
mod definitions;
mod denials;
mod derived;
mod description;
mod expiry;
pub mod files;
mod grants;
mod identities;
mod index_replacement;
mod json_texts;
mod namesakes;
mod owners;
mod placement;
pub mod plugins;
mod report;
mod restorer;
mod server;
mod source_denials;
mod target;

pub use databases::EmptyDatabase;
pub use definitions::paused_timers;
pub use denials::{Denials, app_user_creation};
pub use description::{
    Described, declared_columns, deleted_rows_of, describe, parent_database, saved_config,
    saved_parent_database, with_shards,
};
pub use expiry::pause_expiry;
pub use grants::{PERMISSIONS, SavedGrants, read_grants};
pub use identities::{IDENTITIES, Identities};
pub use index_replacement::{DRAFT_PREFIX, replace_index};
pub use json_texts::JsonTexts;
pub use namesakes::{Namesakes, RowOwners, UserReferences};
pub use owners::is_trigger_author;
pub use report::{Remark, Report, Severity};
pub use restorer::{Destination, Load, RestoreOptions, restore};
pub use server::{Cause, Server, configuration, items, method, text, write};
pub use target::{
    BUCKETS_DATABASE, PRIMARY_KEY_DEFAULT, SERVER_DATABASES, TableName, Target, UNFINISHED, check,
    is_unfinished, look, names,
};
