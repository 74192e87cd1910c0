//! The issues about the servers of a cluster, and about the replicas that they have.

use photondb_catalog::{ClusterMember, State, Table};
use photondb_datum::Datum;

use crate::issues::Issue;
use crate::peers::Margin;
use crate::system::Sources;

/// Maximum number of tables that are reported as misplaced. More would have a common cause.
const TABLES_MAX: usize = 100;

pub(crate) fn issues(sources: &Sources) -> Vec<Issue> {
    let state = sources.catalog.state();
    let members = state.members();
    let has_leader = members.iter().any(|member| member.is_leader);
    let margins = match sources.process.peers() {
        Some(peers) if has_leader && members.iter().any(|member| !member.is_connected) => {
            peers.margins(&state)
        }
        _ => Vec::new(),
    };

    let mut issues = of_members(members, &margins);
    if has_leader {
        issues
            .extend(state.partitioned_tables().filter_map(|table| misplaced(&state, table)).take(TABLES_MAX));
    }
    issues
}

pub(crate) fn member_info(member: &ClusterMember) -> Vec<(&'static str, Datum)> {
    vec![("server", Datum::String(member.name.clone())), ("server_id", Datum::string(member.id.to_string()))]
}

/// The servers that cannot be reached, or whose disks are full.
fn of_members(members: &[ClusterMember], margins: &[Margin]) -> Vec<Issue> {
    let unreachable = members.iter().filter(|member| !member.is_connected);
    let full = members.iter().filter(|member| member.is_full && member.is_connected).map(|member| Issue {
        kind: "full_server",
        is_critical: true,
        description: format!(
            "The disk of the server `{}` is full. Free some space there, for example by deleting documents or dropping tables. The server then continues by itself.",
            member.name
        ),
        info: member_info(member),
    });
    unreachable.map(|member| unreachable_server(member, members, margins)).chain(full).collect()
}

fn unreachable_server(member: &ClusterMember, members: &[ClusterMember], margins: &[Margin]) -> Issue {
    let name = &member.name;
    let has_leader = members.iter().any(|member| member.is_leader);
    let voters = || members.iter().filter(|member| member.votes);
    let lost = voters().filter(|member| !member.is_connected).count();
    // How many more servers can fail until less than half of them are left.
    let spare_votes = (voters().count().saturating_sub(1) / 2).saturating_sub(lost);

    // A group or a shard can have less to spare than the root. Those of this server are named first.
    let has_member = |margin: &Margin| margin.servers.iter().any(|server| server == name.as_str());
    let is_at_risk = |margin: &&Margin| margin.spare.is_none_or(|spare| spare == 0);
    let weakest = margins.iter().filter(is_at_risk).min_by_key(|margin| (!has_member(margin), margin.spare));
    let is_critical = (spare_votes == 0 && member.votes) || weakest.is_some_and(has_member);
    let spare = margins.iter().filter_map(|margin| margin.spare).fold(spare_votes, usize::min);

    let risk = match (weakest, spare) {
        _ if !has_leader => {
            "The cluster has lost its majority, or this server is cut off from it.".to_owned()
        }
        _ if member.is_nonvoting && !is_critical => {
            "It has no vote, so the quorum does not depend on it.".to_owned()
        }
        _ if !member.votes && !is_critical => {
            "It is new, and may still be loading the data that it has copied.".to_owned()
        }
        _ if spare_votes == 0 => "If another server fails, the cluster stops.".to_owned(),
        (Some(Margin { data, spare: None, .. }), _) => format!("Too few servers run for {data}."),
        (Some(Margin { data, .. }), _) => format!("If another server fails, {data} can become unavailable."),
        (None, 1) => "The cluster survives the failure of one more server.".to_owned(),
        (None, _) => format!("The cluster survives the failure of {spare} more servers."),
    };
    let remedy = match has_leader {
        true => format!("run `photondb cluster remove {name}` and join a new one"),
        false => "use `emergency_repair` or `photondb cluster repair`".to_owned(),
    };
    let description = format!(
        "The server `{name}` cannot be reached. {risk} Start it, or check the network between the servers. If it is lost for good, {remedy}."
    );
    Issue { kind: "unreachable_server", is_critical, description, info: member_info(member) }
}

/// A partitioned table that has fewer replicas for a tag than it should.
fn misplaced(state: &State, table: &Table) -> Option<Issue> {
    table.partitioning.by?;
    let (tag, found, wanted) = table.shards.iter().find_map(|shard| {
        let mut counts = shard
            .request
            .as_ref()?
            .used()
            .map(|(tag, wanted)| (tag, state.replicas_with_tag(shard, tag), wanted));
        counts.find(|(_, found, wanted)| found < wanted)
    })?;

    let database = state.database_name(table);
    let remedy = match state.automatic_sharding() {
        Some(_) => {
            "The replicas return by themselves when enough such servers run and have room. To keep them where they are, reconfigure the table."
        }
        None => "Add such servers, and reconfigure the table.",
    };
    let description = format!(
        "A partition of table `{database}.{}` has {found} of its {wanted} replicas for the tag `{tag}` on servers with that tag. {remedy}",
        table.name
    );
    let info = vec![
        ("db", Datum::String(database)),
        ("table", Datum::String(table.name.clone())),
        ("tag", Datum::String(tag.clone())),
    ];
    Some(Issue { kind: "misplaced_replicas", is_critical: false, description, info })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn member(name: &str, is_connected: bool, is_full: bool) -> ClusterMember {
        ClusterMember {
            id: photondb_catalog::ServerId(7),
            name: name.into(),
            is_leader: name == "ann",
            votes: name != "new",
            is_nonvoting: false,
            is_ready: is_connected,
            is_connected,
            is_full,
        }
    }

    fn found(members: &[ClusterMember], margins: &[Margin]) -> Vec<(&'static str, bool, String)> {
        let issues = of_members(members, margins).into_iter();
        issues.map(|issue| (issue.kind, issue.is_critical, issue.description)).collect()
    }

    #[test]
    fn servers_of_a_cluster_are_reported() {
        let (ann, bob) = (member("ann", true, false), member("bob", true, false));
        assert_eq!(found(&[], &[]), []);
        assert_eq!(found(&[ann.clone(), bob.clone(), member("eve", true, false)], &[]), []);

        let three = found(&[ann.clone(), bob.clone(), member("eve", false, false)], &[]);
        assert!(matches!(three.as_slice(), [("unreachable_server", true, text)]
            if text.contains("`eve` cannot be reached. If another server fails, the cluster stops.")
                && text.contains("photondb cluster remove eve")));

        let joining = found(&[ann.clone(), member("new", false, false)], &[]);
        assert!(
            matches!(joining.as_slice(), [("unreachable_server", false, text)] if text.contains("It is new"))
        );

        let five =
            [ann, bob, member("eve", false, true), member("ida", true, true), member("joe", true, false)];
        let five = found(&five, &[]);
        assert!(matches!(five.as_slice(), [("unreachable_server", false, one), ("full_server", true, two)]
            if one.contains("one more server") && two.contains("`ida` is full")));
    }

    #[test]
    fn what_is_said_about_further_failures_holds_for_all_data() {
        let names = ["ann", "bob", "eve", "ida", "joe", "kim", "max"];
        let members = names.map(|name| member(name, name != "eve", false));
        for (server, spare, is_critical, expected) in [
            ("eve", Some(3), false, "survives the failure of 2 more servers"),
            ("eve", Some(1), false, "survives the failure of one more server"),
            ("eve", Some(0), true, "If another server fails, a partition can become unavailable"),
            ("bob", Some(0), false, "If another server fails, a partition can become unavailable"),
            ("eve", None, true, "Too few servers run for a partition"),
        ] {
            let margin = Margin { data: "a partition".to_owned(), servers: vec![server.to_owned()], spare };
            let issues = found(&members, &[margin]);
            assert!(
                matches!(issues.as_slice(), [(_, found, text)] if *found == is_critical && text.contains(expected)),
                "{server} {spare:?}: {issues:?}"
            );
        }
    }
}
