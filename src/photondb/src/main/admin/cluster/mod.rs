//! `photondb cluster`: the servers of a cluster.

mod leave;
mod may_stop;
mod repair;
mod wait;

use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use clap::{Args, Subcommand};
use photondb_datum::Datum;
use photondb_mesh::{ClusterError, MemberFiles, MemberStatus, finish_upgrade, members, remove};

use crate::command_error::{self, CommandError};
use crate::confirm::Confirmation;
use crate::data_directory::Keys;
use crate::output::{OutputArguments, OutputFormat, number, write_all};
use crate::serve::address::parse_address;

const NO_FAILOVER: &str =
    "A cluster of two servers stops if either of them fails. `photondb cluster token` invites a third one.\n";

pub const EXAMPLES: &str = "\
Examples:
  photondb cluster token > token
      Invite a server. The token is valid for an hour. Keep it secret, because it gives access to all data.
  photondb serve -d data --bind all --canonical-address db2 --join db1:29015 --join-token-file token
      Join on the machine db2.
  photondb cluster status
      List the servers, which of them leads, and how far the others are behind.
  photondb cluster remove db2
      Remove a server for good, such as one that was lost.
  photondb cluster leave
      Remove the server of this data directory, before you stop it for good.
  photondb cluster repair
      Continue with this server alone, after half of the servers or more were lost for good.

These commands use the data directory of a member.";

/// How long a command waits for a change of the members.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(60);
/// Pause between two attempts.
const RETRY_PAUSE: Duration = Duration::from_secs(1);
/// How long a token is valid.
const TOKEN_VALID: Duration = Duration::from_secs(3600);

/// Arguments of `photondb cluster`.
#[derive(Debug, Args)]
pub struct ClusterArguments {
    #[command(subcommand)]
    verb: ClusterVerb,
    /// The data directory of a server of the cluster
    #[arg(
        short,
        long,
        value_name = "DIR",
        default_value = "photondb_data",
        env = "PHOTONDB_DIRECTORY",
        global = true
    )]
    directory: PathBuf,
    #[command(flatten)]
    output: OutputArguments,
    #[command(flatten)]
    keys: Keys,
}

#[derive(Debug, Subcommand)]
enum ClusterVerb {
    /// Print a token with which a server can join, valid for an hour
    Token {
        /// Print a token for `photondb proxy` instead, which stays valid and only allows relaying clients
        #[arg(long)]
        proxy: bool,
    },
    /// List the servers and their state
    Status,
    /// Fail unless the server of the data directory has caught up, and can serve now. Asks no server
    Ready,
    /// Fail if the server of the data directory hangs, so that it should be restarted. Asks no server
    Alive,
    /// Wait until the cluster, its partitions and its shards can do without the server of the data directory
    ///
    /// For the next 90 seconds, this command treats the server as stopped when it is run for others.
    MayStop {
        /// Do not wait unless an update of this StatefulSet of Kubernetes replaces the pod, whose revision is in POD_REVISION
        #[arg(long, value_name = "NAME")]
        if_replaced: Option<String>,
        /// Fail after this time
        #[arg(long, value_name = "SECONDS", default_value_t = 600)]
        timeout: u64,
    },
    /// Wait until the server of the data directory runs and has caught up, so that another one can be stopped
    Wait {
        /// Fail after this time
        #[arg(long, value_name = "SECONDS", default_value_t = 600)]
        timeout: u64,
    },
    /// Use the features of the version that all servers run. They cannot return to the earlier one afterwards
    ///
    /// This also happens by itself when all servers have run the new version for ten minutes.
    FinishUpgrade,
    /// Remove a server, after its replicas of sharded tables have moved to the others
    Remove {
        /// Its name
        name: String,
        /// The server is lost: refuse to remove it if it is running
        #[arg(long)]
        dead: bool,
        #[command(flatten)]
        confirmation: Confirmation,
    },
    /// Remove the server of the data directory, which must be running. If it starts with `--join` later,
    /// it deletes its data and copies that of the cluster
    Leave {
        /// Stay unless this StatefulSet of Kubernetes was scaled down and no longer includes this pod
        #[arg(long, value_name = "NAME")]
        if_scaled_down: Option<String>,
        #[command(flatten)]
        confirmation: Confirmation,
    },
    /// Continue with this server alone, after half of the servers or more were lost for good
    ///
    /// All other servers are removed, and writes that had not reached this one are lost. Make sure that the lost
    /// servers are switched off: if they still run in another part of the network, there would be two clusters.
    Repair {
        /// The new address of this server, if its data was moved to another machine
        #[arg(long, value_name = "HOST:PORT", value_parser = parse_address)]
        address: Option<String>,
        /// Continue even if only the lost servers have some shards. Their directories can still hand them back
        #[arg(long)]
        give_up_shards: bool,
        #[command(flatten)]
        confirmation: Confirmation,
    },
}

/// Runs the command.
pub fn run(arguments: &ClusterArguments) -> ExitCode {
    command_error::run(|| {
        let files = || member(arguments);
        match &arguments.verb {
            ClusterVerb::Token { proxy } => print_token(&files()?, *proxy),
            ClusterVerb::Status => print_status(&files()?, arguments.output),
            ClusterVerb::Ready => wait::ready(arguments),
            ClusterVerb::Alive => wait::alive(arguments),
            ClusterVerb::MayStop { if_replaced, timeout } => {
                may_stop::run(arguments, if_replaced.as_deref(), Duration::from_secs(*timeout))
            }
            ClusterVerb::Wait { timeout } => wait::wait(arguments, Duration::from_secs(*timeout)),
            ClusterVerb::FinishUpgrade => {
                let has_changed = finish_upgrade(&files()?).map_err(refused)?;
                let sentence =
                    if has_changed { "Finished the upgrade" } else { "There is no upgrade to finish" };
                arguments.output.report(sentence, &[("upgraded", has_changed.into())])
            }
            ClusterVerb::Remove { name, dead, confirmation } => {
                let files = files()?;
                if *dead {
                    check_dead(&files, name)?;
                }
                confirmation.ask(&format!("remove the server `{name}` from the cluster"))?;
                remove(&files, name).map_err(refused)?;
                let sentence = format!("Removed the server {name}");
                arguments.output.report(&sentence, &[("removed", name.as_str().into())])
            }
            ClusterVerb::Repair { address, give_up_shards, confirmation } => {
                repair::run(arguments, &files()?, address.as_ref(), *give_up_shards, *confirmation)
            }
            ClusterVerb::Leave { if_scaled_down, confirmation } => {
                leave::run(arguments, &files()?, if_scaled_down.as_deref(), *confirmation)
            }
        }
    })
}

fn print_token(files: &MemberFiles, is_for_proxy: bool) -> Result<(), CommandError> {
    let Some(authority) = files.credentials.authority() else {
        let text = "this cluster has no tokens: servers and proxies join with --cluster-tls-cert, --cluster-tls-key and --cluster-tls-ca";
        return Err(CommandError::Refused(text.to_owned()));
    };
    let token = match is_for_proxy {
        true => authority.proxy_token(),
        false => authority.issue(TOKEN_VALID).map(|identity| identity.text()),
    };
    write_all(&format!("{}\n", token.map_err(refused)?))
}

/// Refuses to remove a server as lost that the leader reaches.
fn check_dead(files: &MemberFiles, name: &str) -> Result<(), CommandError> {
    if members(files).map_err(refused)?.iter().any(|member| member.member.name == name && member.is_connected)
    {
        return Err(CommandError::Refused(format!(
            "`{name}` is running. To remove it anyway, leave out --dead"
        )));
    }
    Ok(())
}

fn member(arguments: &ClusterArguments) -> Result<MemberFiles, CommandError> {
    let directory = &arguments.directory;
    MemberFiles::read(directory, arguments.keys.get()).map_err(refused)?.ok_or_else(|| {
        CommandError::Refused(format!(
            "{} is not the data directory of a cluster's server. If its server should have joined one, see its log. -d selects another directory",
            directory.display()
        ))
    })
}

fn refused(error: ClusterError) -> CommandError {
    CommandError::Refused(error.to_string())
}

fn print_status(files: &MemberFiles, output: OutputArguments) -> Result<(), CommandError> {
    let members = members(files).map_err(refused)?;
    let has_leader = members.iter().any(|member| member.is_leader);
    let state = |member: &MemberStatus| match member {
        _ if !has_leader => "no leader",
        MemberStatus { is_leader: true, .. } => "leader",
        MemberStatus { is_connected: false, .. } => "unreachable",
        MemberStatus { votes: false, is_nonvoting: false, .. } => "copying",
        _ => "ready",
    };
    let voters = members.iter().filter(|member| !member.is_nonvoting).count();
    let mut columns = vec!["name", "state", "behind", "address", "id"];
    if voters < members.len() {
        columns.push("votes");
    }
    // CSV refuses fields that have no column.
    let is_shown = |name: &str| output.format() != OutputFormat::Csv || columns.contains(&name);
    let row = |member: &MemberStatus| {
        let fields = [
            ("name", Datum::string(member.member.name.clone())),
            ("state", state(member).into()),
            ("votes", Datum::Bool(member.votes)),
            ("behind", number(member.behind)),
            ("address", Datum::string(member.member.address.clone())),
            ("id", Datum::string(member.member.id.to_string())),
        ];
        Datum::object(fields.into_iter().filter(|(name, _)| is_shown(name)))
    };
    output.list(&columns, members.iter().map(row))?;
    if voters == 2 && output.format() == OutputFormat::Table {
        write_all(NO_FAILOVER)?;
    }
    Ok(())
}
