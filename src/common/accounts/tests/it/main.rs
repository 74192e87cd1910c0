//! The integration tests of `photondb-accounts`.

mod applicants;
mod browser;
mod delivery;
mod foreign_hashes;
mod invitations;
mod key_cache;
mod login_links;
mod mail;
mod management;
mod own_account;
mod passwords;
mod providers;
mod second_factor;
mod sessions;
mod support;
mod templates;
mod tokens;
