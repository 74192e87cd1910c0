//! Fuzz tests: properties that must hold for any bytes that a client or a file may contain. A
//! target is a function of bytes that panics if a property is violated.
//!
//! Invariants: a target depends only on its input, so a single file reproduces an error. Every
//! input that once caused an error remains in `corpus/`, which a normal test replays.
//!
//! Does not know about: sockets, disks, how a query is evaluated.
//!
//! `cargo test -p photondb-fuzz` replays the corpus. With `PHOTONDB_LONG=1`, it also builds the
//! targets with instrumentation, and libFuzzer mutates the corpus for [`SECONDS_DEFAULT`] seconds
//! per target, searching for inputs that reach new code. This needs a C++ compiler.
//!
//! * To run longer: `PHOTONDB_FUZZ_SECONDS=3600 cargo test -p photondb-fuzz fuzz::`. To select
//!   a target, add `PHOTONDB_FUZZ_TARGET=reql`. New inputs are stored in `fuzz/` in the build
//!   folder, where the next run continues. With 0 seconds, the corpus is only replayed.
//! * If an error is found, the test prints the file. To reproduce the error: `cargo run -p
//!   photondb-fuzz -- reql FILE`. After fixing it, add the file to `corpus/reql/` with a
//!   descriptive name.
//! * To add the inputs of a long run to the corpus, without redundant ones: `PHOTONDB_FUZZ_MERGE=1
//!   cargo test -p photondb-fuzz fuzz::`.
//! * A new target is a module with a function `check` and a line in [`TARGETS`].

mod accounts;
mod archive;
mod backup;
mod builtins;
mod byte_range;
mod datum;
mod declarations;
mod envelope;
mod files;
mod fluxion;
mod graphql;
mod groups;
mod json_oracle;
mod lua;
mod pieces;
mod plugin;
mod postgres;
mod query_path;
mod reql;
mod reql_text;
mod resp;
mod rethinkdb_config;
mod rules;
mod schema_file;
mod seal;
mod sql_copy;
mod sql_function;
mod sql_peer;
mod sql_search;
mod sql_text;
mod sql_value;
mod storage_definition;
mod sync;
mod text_search;
mod timers;
mod token;
mod tree;
mod tree_messages;
mod tree_request;
mod tree_rules;
mod tree_socket;
mod upload_metadata;
mod wire;

use std::hint::black_box;
use std::path::{Path, PathBuf};

/// Default duration for each target in seconds; see `PHOTONDB_FUZZ_SECONDS`.
pub const SECONDS_DEFAULT: u64 = 60;

/// Code that processes untrusted bytes.
#[derive(Clone, Copy)]
pub struct Target {
    /// The name, which is also that of its folder in `corpus/`.
    pub name: &'static str,
    /// Panics if a property is violated.
    pub check: fn(&[u8]),
    /// Maximum length of an input in bytes, enough to exceed the limits of the code.
    pub input_bytes_max: usize,
}

/// All targets.
pub const TARGETS: [Target; 40] = [
    Target { name: "accounts", check: accounts::check, input_bytes_max: 2048 },
    Target { name: "archive", check: archive::check, input_bytes_max: 8192 },
    Target { name: "backup", check: backup::check, input_bytes_max: 2048 },
    Target { name: "byte_range", check: byte_range::check, input_bytes_max: 64 },
    Target { name: "datum", check: datum::check, input_bytes_max: 2048 },
    Target { name: "declarations", check: declarations::check, input_bytes_max: 1024 },
    Target { name: "envelope", check: envelope::check, input_bytes_max: 512 },
    Target { name: "files", check: files::check, input_bytes_max: 2048 },
    Target { name: "fluxion", check: fluxion::check, input_bytes_max: 1024 },
    Target { name: "graphql", check: graphql::check, input_bytes_max: 2048 },
    Target { name: "groups", check: groups::check, input_bytes_max: 512 },
    Target { name: "lua", check: lua::check, input_bytes_max: 512 },
    Target { name: "plugin", check: plugin::check, input_bytes_max: 1024 },
    Target { name: "postgres", check: postgres::check, input_bytes_max: 1024 },
    Target { name: "reql", check: reql::check, input_bytes_max: 4096 },
    Target { name: "reql_text", check: reql_text::check, input_bytes_max: 4096 },
    Target { name: "resp", check: resp::check, input_bytes_max: 20_000 },
    Target { name: "rethinkdb_config", check: rethinkdb_config::check, input_bytes_max: 512 },
    Target { name: "rules", check: rules::check, input_bytes_max: 1024 },
    Target { name: "schema_file", check: schema_file::check, input_bytes_max: 4096 },
    Target { name: "seal", check: seal::check, input_bytes_max: 512 },
    Target { name: "sql_copy", check: sql_copy::check, input_bytes_max: 512 },
    Target { name: "sql_function", check: sql_function::check, input_bytes_max: 256 },
    Target { name: "sql_peer", check: sql_peer::check, input_bytes_max: 1024 },
    Target { name: "sql_text", check: sql_text::check, input_bytes_max: 2048 },
    Target { name: "sql_search", check: sql_search::check, input_bytes_max: 512 },
    Target { name: "sql_value", check: sql_value::check, input_bytes_max: 256 },
    Target { name: "storage_definition", check: storage_definition::check, input_bytes_max: 512 },
    Target { name: "sync", check: sync::check, input_bytes_max: 1024 },
    Target { name: "builtins", check: builtins::check, input_bytes_max: 256 },
    Target { name: "text_search", check: text_search::check, input_bytes_max: 1024 },
    Target { name: "timers", check: timers::check, input_bytes_max: 256 },
    Target { name: "token", check: token::check, input_bytes_max: 2048 },
    Target { name: "tree", check: tree::check, input_bytes_max: 2048 },
    Target { name: "tree_messages", check: tree_messages::check, input_bytes_max: 512 },
    Target { name: "tree_request", check: tree_request::check, input_bytes_max: 1024 },
    Target { name: "tree_rules", check: tree_rules::check, input_bytes_max: 2048 },
    Target { name: "tree_socket", check: tree_socket::check, input_bytes_max: 2048 },
    Target { name: "upload_metadata", check: upload_metadata::check, input_bytes_max: 128 },
    Target { name: "wire", check: wire::check, input_bytes_max: 4096 },
];

/// Fails for six bytes that no corpus contains. If the fuzzer finds them, its search is guided by
/// the instrumentation.
pub const DECOY: Target = Target { name: "decoy", check: decoy, input_bytes_max: 64 };

impl Target {
    /// Returns the target with a name.
    pub fn named(name: &str) -> Option<Self> {
        TARGETS.into_iter().chain([DECOY]).find(|target| target.name == name)
    }

    /// Returns the folder of its inputs.
    pub fn corpus(&self) -> PathBuf {
        Path::new(env!("CARGO_MANIFEST_DIR")).join("corpus").join(self.name)
    }
}

/// Compares two numbers, which the fuzzer copies from the comparisons. It would have to guess single bytes.
fn decoy(bytes: &[u8]) {
    let equals =
        |word: [u8; 4], wanted: &[u8; 4]| u32::from_ne_bytes(word) == black_box(u32::from_ne_bytes(*wanted));
    if let [first, second, ..] = *bytes.as_chunks().0 {
        assert!(!(equals(first, b"phot") && equals(second, b"ondb")), "the decoy was found");
    }
}
