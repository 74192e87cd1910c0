//! The integration tests of `photondb-accounts`.

mod browser;
mod key_cache;
mod mail;
mod management;
mod own_account;
mod passwords;
mod providers;
mod sessions;
mod support;
mod tokens;
