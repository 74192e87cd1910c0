//! The command line.

use std::net::IpAddr;
use std::path::PathBuf;
use std::str::FromStr;

use clap::builder::FalseyValueParser;
use clap::{Args, Parser, Subcommand, ValueEnum, ValueHint};
use photondb::{CacheSize, KeyRing, LogKeep, MemorySize};

use crate::access::account::{self, AccountArguments};
use crate::access::key::{self, KeyArguments};
use crate::access::provider::{self, ProviderArguments};
use crate::access::rules::{self, RulesArguments};
use crate::admin::backup::{self, BackupArguments};
use crate::admin::cluster::{self, ClusterArguments};
use crate::admin::create::{self, CreateArguments};
use crate::admin::encryption::{self, EncryptionArguments};
use crate::admin::groups::{self, GroupsArguments};
use crate::admin::index::{self, IndexArguments};
use crate::admin::index_rebuild::{self, IndexRebuildArguments};
use crate::admin::jobs::{self, JobsArguments};
use crate::admin::schema::{self, DatabaseArguments, TableArguments};
use crate::admin::stats::{self, StatsArguments};
use crate::admin::status::{self, StatusArguments};
use crate::admin::top::{self, TopArguments};
use crate::admin::user::{self, UserArguments};
use crate::admin::{self, AdminArguments};
use crate::changes::{self, ChangesArguments};
use crate::command_error::EXIT_CODES;
use crate::config::{self, ConfigArguments};
use crate::data_directory::{KEY_FILE, KeyFile, Keys};
use crate::files::{self, FilesArguments};
use crate::mcp::{self, McpArguments};
use crate::operator::{self, OperatorArguments};
use crate::plugin::{self, PluginArguments};
use crate::schema_files::{self, SchemaArguments};
use crate::serve::access_arguments::AccessArguments;
use crate::serve::alert_arguments::AlertArguments;
use crate::serve::continuous_backup::ContinuousBackupArguments;
use crate::serve::mail_arguments::MailArguments;
use crate::serve::process_arguments::ProcessArguments;
use crate::serve::protocol_arguments::ProtocolArguments;
use crate::serve::protocol_limit_arguments::ProtocolLimitArguments;
use crate::serve::proxy::{self, ProxyArguments};
use crate::serve::restricted_arguments::RestrictedArguments;
use crate::serve::rethinkdb_arguments::RethinkDbArguments;
use crate::serve::tls_arguments::TlsArguments;
use crate::shell::query::{self, QueryArguments};
use crate::shell::repl::{self, ReplArguments};
use crate::shell::shell_files::{self, CompletionsArguments, ManualArguments};
use crate::transfer::dump::{self, DumpArguments};
use crate::transfer::export::{self, ExportArguments};
use crate::transfer::import::{self, ImportArguments};
use crate::transfer::migrate::{self, MigrateArguments};
use crate::transfer::restore::{self, RestoreArguments};
use crate::transfer::table_reader::CONSISTENCY;
use crate::tree::{self, TreeArguments};
use crate::types::{self, TypesArguments};

const EXAMPLES: &str = "\
Examples:
  photondb
      Serve ./photondb_data on localhost: drivers on 28015, HTTP on 8080.
  photondb serve -d /var/lib/photondb --bind all --initial-password auto
      Accept connections from other machines. The password of `admin` is generated and printed once.
  photondb serve --dev-mode
      Log each query, and let web pages on localhost send requests.
  photondb -o 10
      Start a second server, with all ports increased by 10.
  photondb check photondb_data
      Verify every checksum of a directory that no server has open.
  photondb backup --into /backups
      Back up a running server. Repeating the command adds what was written since.
  photondb dump -f shop.tar.gz
      Write the tables of a running server to an archive, which `restore` reads.
  photondb query 'r.table(\"people\").count()'
      Run a query on a running server. `-o` selects the format of the result.

Connect with any RethinkDB driver, for example in Python:
  from rethinkdb import r
  conn = r.connect('localhost', 28015)
  r.table_create('people').run(conn)

Signals:
  INT (Ctrl-C) and TERM stop the server. Acknowledged writes are not lost.
  HUP reloads the certificates. It does not stop the server, so the server continues
  when its terminal is closed.

Every flag can also be set with an environment variable: PHOTONDB_DIRECTORY,
PHOTONDB_BIND, and so on.";

const FIRST_STEPS: &str = "\
Examples:
  photondb                            Serve ./photondb_data: drivers on port 28015, the admin interface on 8080
  photondb repl                       Open a shell for ReQL and SQL on that server
  photondb query 'r.tableList()'      Run one query
  photondb import -f people.csv --table people

`photondb COMMAND --help` explains each command, with examples.

Without a command, photondb runs `serve`, and takes these options, which `photondb serve --help` explains:";

/// The width to which `photondb --help` fills the names of options.
const OPTION_NAMES_COLUMNS: usize = 120;

/// Lets `photondb --help` only name the options of `serve`, because their explanations would bury the commands.
pub fn with_short_help(command: clap::Command) -> clap::Command {
    let options = command.get_arguments().filter(|option| !option.is_global_set() && !option.is_hide_set());
    let mut names: Vec<_> =
        options.filter_map(clap::Arg::get_long).map(|name| format!(" --{name}")).collect();
    names.sort();

    let mut lines: Vec<String> = Vec::new();
    for name in names {
        match lines.last_mut() {
            Some(line) if line.len() + name.len() <= OPTION_NAMES_COLUMNS => line.push_str(&name),
            _ => lines.push(format!(" {name}")),
        }
    }

    // Other commands inherit the global options, and must go on showing them.
    let hide = |option: clap::Arg| if option.is_global_set() { option } else { option.hide(true) };
    command.mut_args(hide).after_help(format!("{FIRST_STEPS}\n{}", lines.join("\n")))
}

fn with_exit_codes(examples: &str) -> String {
    format!("{examples}\n\n{EXIT_CODES}")
}

/// A document database that speaks ReQL.
#[derive(Debug, Parser)]
#[command(name = "photondb", version = crate::version::VERSION, after_help = EXAMPLES)]
#[command(args_conflicts_with_subcommands = true)]
pub struct CommandLine {
    /// The command; the default is `serve`.
    #[command(subcommand)]
    pub command: Option<Command>,
    /// File with values for flags that are not given, in TOML or in RethinkDB's format; photondb.toml
    /// of the current folder by default
    // It is read before the other arguments, because it contains their defaults.
    #[arg(long = "config-file", value_name = "FILE", env = "PHOTONDB_CONFIG_FILE", global = true)]
    _config_file: Option<PathBuf>,

    // RethinkDB's spelling of `-V`.
    #[arg(short = 'v', hide = true, action = clap::ArgAction::Version)]
    _short_version: (),

    #[command(flatten)]
    pub serve: ServeArguments,
}

/// The command.
#[derive(Debug, Subcommand)]
pub enum Command {
    /// Serve a data directory, which is created if it does not exist
    #[command(after_help = EXAMPLES)]
    Serve(Box<ServeArguments>),
    /// Relay clients to the leader of a cluster, without storing data
    #[command(after_help = proxy::EXAMPLES)]
    Proxy(Box<ProxyArguments>),
    /// Verify a data directory that no server has open
    Check {
        /// The data directory
        directory: PathBuf,
        /// Accept the loss of writes whose log files are missing, and of documents whose cold files are
        /// missing or damaged, so that a server can work with the remaining data
        #[arg(long)]
        accept_loss: bool,
        #[command(flatten)]
        keys: Keys,
    },
    /// Create a data directory without serving it
    #[command(after_help = with_exit_codes(create::EXAMPLES))]
    Create(Box<CreateArguments>),
    /// Run a query and print the result
    #[command(after_help = with_exit_codes(query::EXAMPLES))]
    Query(Box<QueryArguments>),
    /// Run queries interactively, with completion and history
    #[command(after_help = with_exit_codes(repl::EXAMPLES), aliases = ["shell", "sql"])]
    Repl(Box<ReplArguments>),
    /// List, create, rename and drop databases
    #[command(after_help = with_exit_codes(schema::DATABASE_EXAMPLES))]
    Db(Box<DatabaseArguments>),
    /// List, create, rename, drop, describe and partition tables
    #[command(after_help = with_exit_codes(schema::TABLE_EXAMPLES))]
    Table(Box<TableArguments>),
    /// Create, rename, drop and watch secondary indexes
    #[command(after_help = with_exit_codes(index::EXAMPLES))]
    Index(Box<IndexArguments>),
    /// Rebuild outdated indexes
    #[command(after_help = with_exit_codes(index_rebuild::EXAMPLES))]
    IndexRebuild(Box<IndexRebuildArguments>),
    /// Upload and download the files in columns
    #[command(after_help = with_exit_codes(files::EXAMPLES))]
    Files(Box<FilesArguments>),
    /// Create, test, install and upgrade plugins
    #[command(after_help = with_exit_codes(plugin::EXAMPLES))]
    Plugin(Box<PluginArguments>),
    /// Create and drop users, change their passwords, roles and permissions
    #[command(after_help = with_exit_codes(user::EXAMPLES))]
    User(Box<UserArguments>),
    /// Create, list and revoke API keys
    #[command(after_help = with_exit_codes(key::EXAMPLES))]
    Key(Box<KeyArguments>),
    /// Manage the accounts of an application's users, and who may sign up
    #[command(after_help = with_exit_codes(account::EXAMPLES))]
    Account(Box<AccountArguments>),
    /// Manage the identity providers with which users log in
    #[command(after_help = with_exit_codes(provider::EXAMPLES))]
    Provider(Box<ProviderArguments>),
    /// Show, set and remove the row rules of a table
    #[command(after_help = with_exit_codes(rules::EXAMPLES))]
    Rules(Box<RulesArguments>),
    /// Print the types of tables for TypeScript or Python
    #[command(after_help = with_exit_codes(types::EXAMPLES))]
    Types(Box<TypesArguments>),
    /// Keep the schema in a folder of files, compare it with a server, and apply it
    #[command(after_help = with_exit_codes(schema_files::EXAMPLES))]
    Schema(Box<SchemaArguments>),
    /// Serve a coding assistant over the Model Context Protocol
    #[command(after_help = with_exit_codes(mcp::EXAMPLES))]
    Mcp(Box<McpArguments>),
    /// Print the state of the server and its tables
    #[command(after_help = with_exit_codes(status::EXAMPLES))]
    Status(Box<StatusArguments>),
    /// Print how much the server does, once or repeatedly
    #[command(after_help = with_exit_codes(stats::EXAMPLES))]
    Stats(Box<StatsArguments>),
    /// Print the change log of a table as lines of JSON, and follow it
    #[command(after_help = with_exit_codes(changes::EXAMPLES))]
    Changes(Box<ChangesArguments>),
    /// Print the running queries and index builds, or stop a query
    #[command(after_help = with_exit_codes(jobs::EXAMPLES))]
    Jobs(Box<JobsArguments>),
    /// Print the Raft groups of partitioned tables, or the tables that are moving
    #[command(after_help = with_exit_codes(groups::EXAMPLES))]
    Groups(Box<GroupsArguments>),
    /// Watch servers, issues and queries in the terminal, and browse tables
    #[command(after_help = with_exit_codes(top::EXAMPLES))]
    Top(Box<TopArguments>),
    /// List the servers of a cluster, invite and remove servers
    #[command(after_help = with_exit_codes(cluster::EXAMPLES))]
    Cluster(Box<ClusterArguments>),
    /// Upgrade, scale and mend clusters in Kubernetes
    #[command(after_help = with_exit_codes(operator::EXAMPLES))]
    Operator(OperatorArguments),
    /// Maintain the files of a server, and test its alerts
    #[command(after_help = with_exit_codes(admin::EXAMPLES))]
    Admin(Box<AdminArguments>),
    /// Take full and incremental backups of a running server
    #[command(after_help = with_exit_codes(backup::EXAMPLES))]
    Backup(Box<BackupArguments>),
    /// Create keys for encryption at rest, and convert data directories
    #[command(after_help = with_exit_codes(encryption::EXAMPLES))]
    Encryption(EncryptionArguments),
    /// Write tables to an archive
    #[command(after_help = with_exit_codes(dump::EXAMPLES))]
    Dump(Box<DumpArguments>),
    /// Restore tables from an archive, or a data directory from backups
    #[command(after_help = with_exit_codes(restore::EXAMPLES))]
    Restore(Box<RestoreArguments>),
    /// Write tables to files of JSON or CSV
    #[command(after_help = with_exit_codes(&format!("{}\n\n{CONSISTENCY}", export::EXAMPLES)))]
    Export(Box<ExportArguments>),
    /// Insert the documents of CSV, JSON, Excel or Parquet files into tables
    #[command(after_help = with_exit_codes(import::EXAMPLES))]
    Import(Box<ImportArguments>),
    /// Copy, follow and verify the data of a running RethinkDB, or move it back
    #[command(after_help = with_exit_codes(migrate::EXAMPLES))]
    Migrate(Box<MigrateArguments>),
    /// Import, export and check the JSON trees of Firebase's clients
    #[command(after_help = with_exit_codes(tree::EXAMPLES))]
    Tree(Box<TreeArguments>),
    /// Check the configuration file, or print the resulting settings
    #[command(after_help = config::EXAMPLES)]
    Config(ConfigArguments),
    /// Print the completion script of a shell
    #[command(after_help = shell_files::COMPLETIONS_EXAMPLES)]
    Completions(CompletionsArguments),
    /// Print or write manual pages
    #[command(after_help = shell_files::MANUAL_EXAMPLES)]
    Man(ManualArguments),
    /// Print the version
    Version,
}

/// Arguments of `photondb serve`.
#[derive(Debug, Args)]
pub struct ServeArguments {
    /// Data directory; a new one starts with a database `test`
    #[arg(short, long, value_name = "DIR", default_value = "photondb_data", env = "PHOTONDB_DIRECTORY")]
    pub directory: PathBuf,

    /// File with the keys that encrypt data directories and backups; see `photondb encryption`
    #[arg(id = KEY_FILE, long = "encryption-key-file", value_name = "FILE")]
    #[arg(env = "PHOTONDB_ENCRYPTION_KEY_FILE", global = true)]
    #[arg(value_parser = KeyFile::parser(), value_hint = ValueHint::AnyPath)]
    key_file: Option<KeyFile>,

    /// Keep all data in memory instead of a directory, for caches and tests. It is lost when the server stops
    #[arg(long, env = "PHOTONDB_IN_MEMORY", value_parser = FalseyValueParser::new())]
    pub in_memory: bool,

    /// Listen on this address in addition to the loopback addresses, or on `all`; may be repeated. Other machines
    /// are accepted only if `admin` has a password
    #[arg(long, value_name = "ADDRESS", value_delimiter = ',', env = "PHOTONDB_BIND")]
    pub bind: Vec<Bind>,

    /// Listen only on the addresses of --bind, without the loopback addresses
    #[arg(long, env = "PHOTONDB_NO_DEFAULT_BIND", value_parser = FalseyValueParser::new())]
    pub no_default_bind: bool,

    /// Serve for development: listen only on the loopback addresses, log each query, show the mails of accounts
    /// in the admin interface, and allow HTTP requests from pages on localhost; cannot be used with --bind
    #[arg(long, env = "PHOTONDB_DEV_MODE", value_parser = FalseyValueParser::new())]
    pub dev_mode: bool,

    /// Port for drivers; 0 selects a free one
    #[arg(long, value_name = "PORT", default_value_t = 28015, env = "PHOTONDB_DRIVER_PORT")]
    pub driver_port: u16,

    /// Port for HTTP; 0 selects a free one
    #[arg(long, value_name = "PORT", default_value_t = 8080, env = "PHOTONDB_HTTP_PORT")]
    pub http_port: u16,

    /// UDP port for Cap'n Proto clients, over QUIC with the certificate of the driver port; 0
    /// selects a free one; closed by default
    #[arg(long, value_name = "PORT", env = "PHOTONDB_RPC_PORT")]
    pub rpc_port: Option<u16>,

    #[command(flatten)]
    pub protocols: ProtocolArguments,

    /// UDP port for the other servers of a cluster. A server outside of a cluster founds one with its
    /// data, or joins one with --join
    #[arg(long, value_name = "PORT", env = "PHOTONDB_CLUSTER_PORT")]
    pub cluster_port: Option<u16>,

    /// Join the cluster of the server at this address; may be repeated. A host name stands for all its
    /// addresses, and `kubernetes:SERVICE` for all pods of a service. A server that has joined also looks there for servers that have moved
    #[arg(short, long, value_name = "HOST:PORT", value_delimiter = ',', env = "PHOTONDB_JOIN")]
    #[arg(value_parser = crate::serve::join_addresses::parse)]
    pub join: Vec<String>,

    /// The token for --join. The name of an existing file stands for its content
    #[arg(long, value_name = "TOKEN", env = "PHOTONDB_JOIN_TOKEN", hide_env_values = true)]
    pub join_token: Option<String>,

    /// File with the token for --join
    #[arg(long, value_name = "FILE", env = "PHOTONDB_JOIN_TOKEN_FILE")]
    pub join_token_file: Option<PathBuf>,

    /// A text of at least 32 characters that all servers of the cluster know. It replaces tokens. The name of an
    /// existing file stands for its content, and other paths are refused
    #[arg(long, value_name = "SECRET", env = "PHOTONDB_CLUSTER_SECRET", hide_env_values = true)]
    pub cluster_secret: Option<String>,

    /// File with the secret of the cluster. A new secret takes effect when the files of all servers have it
    #[arg(long, value_name = "FILE", env = "PHOTONDB_CLUSTER_SECRET_FILE")]
    pub cluster_secret_file: Option<PathBuf>,

    /// Found a cluster if more than half of the servers of --join are running and belong to none. Set this for
    /// one server only
    #[arg(long, env = "PHOTONDB_FOUND_IF_ALONE", value_parser = FalseyValueParser::new())]
    pub found_if_alone: bool,

    /// The StatefulSet of this pod in Kubernetes. The leader retires the servers beyond its number of pods, and records the
    /// cluster in the ConfigMap NAME-cluster, so that no second one is founded
    #[arg(long, value_name = "NAME", env = "PHOTONDB_STATEFUL_SET")]
    pub stateful_set: Option<String>,

    /// If this server founds a cluster, let that heal, balance and split its partitions by itself. The cluster stores
    /// this in the table `rethinkdb.cluster_config`
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_value_t = true, default_missing_value = "true", action = clap::ArgAction::Set, env = "PHOTONDB_AUTOMATIC_SHARDING", value_parser = FalseyValueParser::new())]
    pub automatic_sharding: bool,

    #[arg(long, alias = "partition-shards", hide = true, num_args = 0, default_missing_value = "", value_parser = replaced_by_automatic_sharding)]
    auto_rebalance: Option<String>,

    #[command(flatten)]
    pub regions: crate::serve::region_arguments::RegionArguments,

    /// Host name or address by which the other servers of a cluster reach this one, with a port if that is not
    /// --cluster-port; the first address of --bind by default
    #[arg(long, value_name = "HOST[:PORT]", env = "PHOTONDB_CANONICAL_ADDRESS", value_parser = crate::serve::address::parse_canonical)]
    pub canonical_address: Option<String>,

    /// Number to add to every port except 0
    #[arg(short = 'o', long, value_name = "OFFSET", default_value_t = 0, env = "PHOTONDB_PORT_OFFSET")]
    pub port_offset: u16,

    /// Memory for the cache: megabytes, a size such as 2GB, or `auto` for half of the memory
    #[arg(long, value_name = "SIZE", default_value = "auto", env = "PHOTONDB_CACHE_SIZE")]
    pub cache_size: CacheSize,

    /// Maximum memory of a query: megabytes, a size such as 2GB, or `auto` for 512 MB, and up to an
    /// eighth of the memory for queries with the option `memory_limit`
    #[arg(long, value_name = "SIZE", default_value = "auto", env = "PHOTONDB_QUERY_MEMORY_MAX")]
    pub query_memory_max: MemorySize,

    /// Maximum memory of all queries, in addition to the cache: megabytes, a size such as 2GB, or
    /// `auto` for a quarter of the memory
    #[arg(long, value_name = "SIZE", default_value = "auto", env = "PHOTONDB_TOTAL_QUERY_MEMORY_MAX")]
    pub total_query_memory_max: MemorySize,

    /// Seconds after which a ReQL query is stopped, unless it has the option `query_timeout`; 0 for no limit
    #[arg(long, value_name = "SECONDS", default_value = "0", env = "PHOTONDB_QUERY_TIMEOUT", value_parser = parse_timeout)]
    pub query_timeout: std::time::Duration,

    /// Seconds without a query after which a transaction is rolled back
    #[arg(long, value_name = "SECONDS", default_value_t = 60, env = "PHOTONDB_TRANSACTION_IDLE_TIMEOUT", value_parser = clap::value_parser!(u32).range(1..))]
    pub transaction_idle_timeout: u32,

    /// Seconds after which a transaction that has not been committed is rolled back
    #[arg(long, value_name = "SECONDS", default_value_t = 600, env = "PHOTONDB_TRANSACTION_DURATION_MAX", value_parser = clap::value_parser!(u32).range(1..))]
    pub transaction_duration_max: u32,

    /// Size of the log that is kept for incremental backups, once a backup was taken: megabytes, or
    /// a size such as 2GB
    #[arg(long, value_name = "SIZE", default_value = "256", env = "PHOTONDB_LOG_KEEP")]
    pub log_keep: LogKeep,

    /// Directory of the backups that are taken over HTTP and on the admin page; `backups` in the
    /// data directory by default
    #[arg(long, value_name = "DIR", env = "PHOTONDB_BACKUP_DIR", value_parser = admin::backup_store::local_folder())]
    pub backup_dir: Option<PathBuf>,

    /// Directory below which the cold tier may write files, shared by all servers of a cluster; by default
    /// the last one that was given, or `storage` in the data directory
    #[arg(long, value_name = "DIR", env = "PHOTONDB_STORAGE_ROOT")]
    pub storage_root: Option<PathBuf>,

    /// Name of this server; generated for a new directory by default
    #[arg(short = 'n', long, value_name = "NAME", env = "PHOTONDB_SERVER_NAME")]
    pub server_name: Option<String>,

    /// Tag of this server in a new directory, in addition to `default`; may be repeated. Tables select
    /// servers by their tags
    #[arg(short = 't', long, value_name = "TAG", value_delimiter = ',', env = "PHOTONDB_SERVER_TAG")]
    pub server_tag: Vec<String>,

    /// Has no effect. RethinkDB's scripts use it, and this server never looks for updates
    #[arg(long, env = "PHOTONDB_NO_UPDATE_CHECK", value_parser = FalseyValueParser::new())]
    pub no_update_check: bool,

    /// Password of `admin`, unless it has one already; `auto` generates one and prints it once
    #[arg(long, value_name = "PASSWORD", env = "PHOTONDB_INITIAL_PASSWORD", hide_env_values = true)]
    pub initial_password: Option<String>,

    /// Like --initial-password, from the first line of a file, such as a secret of a container
    #[arg(
        long,
        value_name = "FILE",
        env = "PHOTONDB_INITIAL_PASSWORD_FILE",
        conflicts_with = "initial_password"
    )]
    pub initial_password_file: Option<PathBuf>,

    /// Like --initial-password-file, but the password also follows later changes of the file, and is set after a restore
    #[arg(long, value_name = "FILE", env = "PHOTONDB_ADMIN_PASSWORD_FILE")]
    pub admin_password_file: Option<PathBuf>,

    /// Do not serve HTTP
    #[arg(long, env = "PHOTONDB_NO_HTTP_ADMIN", value_parser = FalseyValueParser::new())]
    pub no_http_admin: bool,

    /// Allow web pages of this origin, such as https://app.example.com, to send requests over HTTP;
    /// `:*` at its end allows any port; `*` allows all origins once `admin` has a password; may be repeated
    #[arg(long, value_name = "ORIGIN", value_delimiter = ',', env = "PHOTONDB_CORS")]
    pub cors: Vec<String>,

    /// Host name by which browsers reach this server, in addition to its addresses and `localhost`;
    /// needed only while `admin` has no password; may be repeated
    #[arg(long, value_name = "NAME", value_delimiter = ',', env = "PHOTONDB_HTTP_HOST_NAME")]
    pub http_host_name: Vec<String>,

    /// Do not let `r.http` access private, loopback and link-local addresses, so that queries
    /// cannot reach other machines of this network
    #[arg(long, env = "PHOTONDB_HTTP_TERM_PUBLIC_ONLY", value_parser = FalseyValueParser::new())]
    pub http_term_public_only: bool,

    /// Minimum level of messages on stderr: error, warn, info, debug, trace, or a filter such as
    /// `info,photondb_server=debug`
    #[arg(long, value_name = "LEVEL", default_value = "info", env = "PHOTONDB_LOG_LEVEL")]
    pub log_level: String,

    /// Format of messages
    #[arg(long, value_name = "FORMAT", default_value = "text", env = "PHOTONDB_LOG_FORMAT")]
    pub log_format: LogFormat,

    // These must be the last ones, because all further arguments would appear under their heading.
    #[command(flatten)]
    pub continuous_backup: ContinuousBackupArguments,

    #[command(flatten)]
    pub alerts: AlertArguments,

    #[command(flatten)]
    pub mail: MailArguments,

    #[command(flatten)]
    pub access: AccessArguments,

    #[command(flatten)]
    pub restricted: RestrictedArguments,

    #[command(flatten)]
    pub protocol_limits: ProtocolLimitArguments,

    #[command(flatten)]
    pub tls: TlsArguments,

    #[command(flatten)]
    pub process: ProcessArguments,

    #[command(flatten)]
    pub rethinkdb: RethinkDbArguments,
}

impl ServeArguments {
    /// The keys of the data directory, if it is encrypted.
    pub fn keys(&self) -> Option<&KeyRing> {
        self.key_file.as_ref()?.keys()
    }
}

/// The format of log messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum LogFormat {
    /// One line of text for each message
    Text,
    /// One JSON object per line for each message
    Json,
}

/// An address to listen on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Bind {
    /// All addresses of the machine.
    All,
    /// A single address.
    Address(IpAddr),
}

impl FromStr for Bind {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        match text.trim() {
            "all" => Ok(Self::All),
            other => other
                .parse()
                .map(Self::Address)
                .map_err(|_| format!("`{other}` is not an address; use one such as 192.168.1.5, or `all`")),
        }
    }
}

fn replaced_by_automatic_sharding(_: &str) -> Result<String, &'static str> {
    Err(
        "--auto-rebalance and --partition-shards are gone. Leave them out: shards are always partitions, and --automatic-sharding, which is on by default, balances them",
    )
}

fn parse_timeout(text: &str) -> Result<std::time::Duration, &'static str> {
    let duration = text.parse().ok().and_then(|seconds| std::time::Duration::try_from_secs_f64(seconds).ok());
    duration.ok_or("expected a number of seconds, such as 30 or 0.5, or 0 for no limit")
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use super::*;

    #[test]
    fn the_command_line_is_consistent() {
        CommandLine::command().debug_assert();
    }

    #[test]
    fn serving_is_the_default() {
        let plain = CommandLine::parse_from(["photondb", "-o", "3", "--bind", "all"]);
        assert!(plain.command.is_none());
        assert_eq!((plain.serve.port_offset, plain.serve.bind.as_slice()), (3, [Bind::All].as_slice()));
        let serve = CommandLine::parse_from(["photondb", "serve", "-d", "x", "--cache-size", "2GB"]);
        let Some(Command::Serve(arguments)) = serve.command else { panic!("serve") };
        assert_eq!(arguments.directory, PathBuf::from("x"));
        assert_eq!(arguments.cache_size, CacheSize::Bytes(2 << 30));
        assert_eq!(arguments.query_memory_max, MemorySize::Automatic);
        assert!(CommandLine::try_parse_from(["photondb", "--bind", "somewhere"]).is_err());
        assert!(CommandLine::try_parse_from(["photondb", "--query-memory-max", "1kB"]).is_err());
    }
}
