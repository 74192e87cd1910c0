//! The commands that a connection answers itself, and the lookup of all commands.

use bytes::Bytes;

use crate::commands::{Command, subcommand, wrong_arity};
use crate::procedure;
use crate::pubsub::Topic;
use crate::reply::{QUOTED_BYTES_MAX, Reply, error_about, quotable};

/// Commands that are left out, with what to use instead.
const LEFT_OUT: [(&str, &str); 5] = [
    ("pfadd pfcount pfmerge", "PhotonDB has no HyperLogLog; use a set"),
    (
        "geoadd geodist geohash geopos georadius georadius_ro georadiusbymember georadiusbymember_ro geosearch geosearchstore",
        "PhotonDB has no geo commands; use the geometry of ReQL",
    ),
    ("function fcall fcall_ro", "PhotonDB has no functions; use EVAL"),
    ("sort sort_ro", "PhotonDB has no SORT; use a sorted set or a script"),
    (
        "sync psync replconf replicaof slaveof failover migrate dump restore",
        "PhotonDB has its own clusters and backups; `photondb import --redis` copies a Redis",
    ),
];

/// What a command of the connection does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Action {
    Auth,
    ClientGetName,
    ClientId,
    ClientInfo,
    ClientList,
    ClientSetInfo,
    ClientSetName,
    CommandCount,
    CommandDocs,
    CommandGetKeys,
    CommandInfo,
    CommandList,
    ConfigGet,
    Discard,
    Exec,
    Hello,
    /// Lists subcommands. A command that has some only runs as one of them.
    Help,
    Info,
    ListBuckets,
    Multi,
    Ping,
    PubsubChannels(Topic),
    PubsubNumPat,
    PubsubNumSub(Topic),
    Quit,
    Reset,
    Select,
    Subscribe(Topic),
    Sync,
    Unsubscribe(Topic),
    Unwatch,
    Watch,
}

/// A command of the connection.
pub(super) struct Local {
    /// In lower case. That of a subcommand is `command|subcommand`.
    pub(super) name: &'static str,
    /// The number of arguments with the name, or the negative minimum.
    pub(super) arity: i64,
    pub(super) action: Action,
}

const fn local(name: &'static str, arity: i64, action: Action) -> Local {
    Local { name, arity, action }
}

/// The procedure has this one too, but a connection answers it without a leader, and differently while it subscribes.
const PING: Local = local("ping", -1, Action::Ping);

/// All other commands of the connection.
pub(super) const COMMANDS: &[Local] = &[
    local("multi", 1, Action::Multi),
    local("exec", 1, Action::Exec),
    local("discard", 1, Action::Discard),
    local("watch", -2, Action::Watch),
    local("unwatch", 1, Action::Unwatch),
    local("auth", -2, Action::Auth),
    local("hello", -1, Action::Hello),
    local("select", 2, Action::Select),
    local("use", 2, Action::Select),
    local("flush", 1, Action::Sync),
    local("merge", 1, Action::Sync),
    local("quit", -1, Action::Quit),
    local("reset", 1, Action::Reset),
    local("info", -1, Action::Info),
    local("subscribe", -2, Action::Subscribe(Topic::Channel)),
    local("psubscribe", -2, Action::Subscribe(Topic::Pattern)),
    local("unsubscribe", -1, Action::Unsubscribe(Topic::Channel)),
    local("punsubscribe", -1, Action::Unsubscribe(Topic::Pattern)),
    local("ssubscribe", -2, Action::Subscribe(Topic::Shard)),
    local("sunsubscribe", -1, Action::Unsubscribe(Topic::Shard)),
    local("client", -2, Action::Help),
    local("command", -1, Action::CommandInfo),
    local("config", -2, Action::Help),
    local("list", -2, Action::Help),
    local("pubsub", -2, Action::Help),
];

const SUBCOMMANDS: &[Local] = &[
    local("client|getname", 2, Action::ClientGetName),
    local("client|help", 2, Action::Help),
    local("client|id", 2, Action::ClientId),
    local("client|info", 2, Action::ClientInfo),
    local("client|list", -2, Action::ClientList),
    local("client|setinfo", 4, Action::ClientSetInfo),
    local("client|setname", 3, Action::ClientSetName),
    local("command|count", 2, Action::CommandCount),
    local("command|docs", -2, Action::CommandDocs),
    local("command|getkeys", -3, Action::CommandGetKeys),
    local("command|help", 2, Action::Help),
    local("command|info", -2, Action::CommandInfo),
    local("command|list", -2, Action::CommandList),
    local("config|get", -3, Action::ConfigGet),
    local("config|help", 2, Action::Help),
    local("list|buckets", 2, Action::ListBuckets),
    local("list|help", 2, Action::Help),
    local("pubsub|channels", -2, Action::PubsubChannels(Topic::Channel)),
    local("pubsub|help", 2, Action::Help),
    local("pubsub|numpat", 2, Action::PubsubNumPat),
    local("pubsub|numsub", -2, Action::PubsubNumSub(Topic::Channel)),
    local("pubsub|shardchannels", -2, Action::PubsubChannels(Topic::Shard)),
    local("pubsub|shardnumsub", -2, Action::PubsubNumSub(Topic::Shard)),
];

/// A command, by where it runs.
#[derive(Clone, Copy)]
pub(super) enum Target {
    Procedure(&'static Command),
    Connection(&'static Local),
}

impl Target {
    /// The command or subcommand of a request, which has at least one argument.
    pub(super) fn of(arguments: &[Bytes]) -> Result<Self, Reply> {
        let name = &arguments[0];
        if is_word(name, PING.name) {
            return Ok(Self::Connection(&PING));
        }
        if let Some(command) = procedure::find(name) {
            if matches!(command.name, "xgroup" | "xinfo") {
                subcommand(arguments)?;
            }
            return Ok(Self::Procedure(command));
        }
        let command = COMMANDS.iter().find(|command| is_word(name, command.name));
        let command = command.ok_or_else(|| unknown_command(arguments))?;
        let has_subcommands = matches!(command.action, Action::Help | Action::CommandInfo);
        let Some(word) = arguments.get(1).filter(|_| has_subcommands) else {
            return Ok(Self::Connection(command));
        };
        let found = subcommands(command.name).find(|(name, _)| is_word(word, name));
        found.map(|(_, subcommand)| Self::Connection(subcommand)).ok_or_else(|| {
            let help = format!("'. Try {} HELP.", command.name.to_uppercase());
            Reply::error(
                [&b"ERR unknown subcommand '"[..], quotable(word, QUOTED_BYTES_MAX), help.as_bytes()]
                    .concat(),
            )
        })
    }

    /// All commands, without subcommands.
    pub(super) fn all() -> impl Iterator<Item = Self> {
        procedure::all().map(Self::Procedure).chain(COMMANDS.iter().map(Self::Connection))
    }

    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Procedure(command) => command.name,
            Self::Connection(command) => command.name,
        }
    }

    pub(super) fn action(self) -> Option<Action> {
        match self {
            Self::Procedure(_) => None,
            Self::Connection(command) => Some(command.action),
        }
    }

    pub(super) fn check_arity(self, count: usize) -> Result<(), Reply> {
        match self {
            Self::Procedure(command) => command.check_arity(count),
            Self::Connection(Local { arity, .. }) if count as i64 == *arity => Ok(()),
            Self::Connection(Local { arity: minimum @ ..0, .. }) if count as i64 >= -minimum => Ok(()),
            Self::Connection(command) => Err(wrong_arity(command.name)),
        }
    }
}

/// The subcommands of a command, with their own names.
pub(super) fn subcommands(command: &'static str) -> impl Iterator<Item = (&'static str, &'static Local)> {
    let own_name = move |name: &'static str| name.strip_prefix(command)?.strip_prefix('|');
    SUBCOMMANDS.iter().filter_map(move |subcommand| Some((own_name(subcommand.name)?, subcommand)))
}

/// Whether an argument is a keyword, in any case.
pub(super) fn is_word(argument: &[u8], word: &str) -> bool {
    argument.eq_ignore_ascii_case(word.as_bytes())
}

pub(super) fn syntax_error() -> Reply {
    Reply::error("ERR syntax error")
}

fn unknown_command(arguments: &[Bytes]) -> Reply {
    if let Some((_, hint)) =
        LEFT_OUT.iter().find(|(names, _)| names.split(' ').any(|name| is_word(&arguments[0], name)))
    {
        return error_about("ERR unknown command '", &arguments[0], &format!("': {hint}"));
    }
    let mut quoted = Vec::new();
    for argument in &arguments[1..] {
        let Some(room @ 1..) = QUOTED_BYTES_MAX.checked_sub(quoted.len()) else { break };
        quoted.extend([b"'", quotable(argument, room), b"' "].concat());
    }
    let name = quotable(&arguments[0], QUOTED_BYTES_MAX);
    Reply::error([b"ERR unknown command '", name, b"', with args beginning with: ", &quoted].concat())
}
