//! Row rules: which rows of a table a restricted principal may read and write.
//!
//! The rules of a table are [compiled](RowRules) once. When a query names the table, they are [bound](binding) to the
//! principal's `auth` and to the results of their [lookups](lookup). The result is a [`RowView`], which makes every
//! decision about a row, and is [kept](known_views) for the user's next queries. The table handle passes all [reads] through it.
//! A clause with a [reference](mod@reference) asks the view of another table.

mod binding;
mod compiled;
mod feed_conditions;
mod feeds;
mod fields;
mod followed_keys;
mod function;
mod hidden_index;
mod inputs;
mod known_views;
mod listed_fields;
mod lookup;
mod reads;
mod reference;
mod referrers;
mod report;
mod view;
mod view_size;
mod warnings;
mod writes;

pub(crate) use binding::{Views, closed, readable_rules};
pub(crate) use compiled::RowRules;
pub use compiled::check_rules;
pub(crate) use feed_conditions::ReadTime;
pub(crate) use followed_keys::{FollowedKeys, KeyEvent};
pub(crate) use hidden_index::HiddenIndexFunction;
pub use inputs::{RuleInputs, UsedNames};
pub(crate) use known_views::KnownViews;
pub use photondb_catalog::LookedUpTable;
pub(crate) use reference::Reference;
pub(crate) use referrers::Referrers;
pub(crate) use view::{RowView, ViewClause};
pub(crate) use warnings::warnings;
pub(crate) use writes::{Denial, WriteKind};
