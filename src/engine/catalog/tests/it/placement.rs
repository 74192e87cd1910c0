//! The servers of a cluster, and the placement of tables on them. RethinkDB has chosen the expected placements, on
//! servers with ids in the same order.

// In memory, everything is durable immediately.
#![allow(unused_must_use)]

use std::sync::Arc;

use photondb_base::IdentifierFormat;
use photondb_catalog::{
    CacheSetting, CatalogError, CatalogOptions, ClusterMember, LEVEL, OLDEST_LEVEL, PartitionStep,
    Regrouping, Replicas, Rules, Server as Settings, ServerEdit, ServerId, ShardConfig, Shortfall, Table,
    TableEdit, TableOptions, stored_level, stored_server, stored_servers,
};
use photondb_datum::Text;
use photondb_storage::{Batch, Engine, MemoryEngine};
use photondb_table::{PartitionBy, Shard, ShardMap};

use crate::support::{Server, open};

/// The names, ids and tags of the servers.
const SERVERS: [(&str, u128, &[&str]); 3] =
    [("a", 1, &["default", "east"]), ("b", 3, &["default", "west"]), ("c", 2, &["default", "ssd", "west"])];

fn settings(name: &str) -> Settings {
    let (_, id, tags) = SERVERS.into_iter().find(|(other, ..)| *other == name).expect("a server");
    let tags = tags.iter().copied().map(Text::from).collect();
    Settings {
        id: ServerId(id),
        name: name.into(),
        tags,
        started_ms: 1,
        level: OLDEST_LEVEL,
        ..Settings::default()
    }
}

fn as_member(name: &str) -> CatalogOptions {
    CatalogOptions { member: Some(settings(name)), ..CatalogOptions::default() }
}

/// The catalog of the server `a`, which leads.
fn cluster() -> Server {
    let server = open(Arc::new(MemoryEngine::new()), 1, as_member("a"));
    for (name, ..) in SERVERS {
        server.catalog.register_server(settings(name)).unwrap();
    }
    connect(&server, &["a", "b", "c"]);
    server
}

fn connect(server: &Server, connected: &[&str]) {
    let member = |(name, id, _): (&str, u128, _)| ClusterMember {
        votes: true,
        is_nonvoting: false,
        id: ServerId(id),
        name: name.into(),
        is_leader: name == "a",
        is_ready: connected.contains(&name),
        is_connected: connected.contains(&name),
        is_full: false,
    };
    server.catalog.set_members(SERVERS.into_iter().map(member).collect());
}

/// `a:ab-b` is a shard with replicas on `a` and `b`, of which that on `a` is the primary one and that on `b` does not vote.
fn print(shards: &[ShardConfig]) -> String {
    let names = |servers: &[ServerId]| -> String {
        let name = |id: &ServerId| SERVERS.iter().find(|(_, other, _)| *other == id.0).expect("a server").0;
        servers.iter().map(name).collect()
    };
    let print = |shard: &ShardConfig| {
        let nonvoting =
            if shard.nonvoting.is_empty() { String::new() } else { format!("-{}", names(&shard.nonvoting)) };
        format!("{}:{}{nonvoting}", names(&[shard.primary]), names(&shard.replicas))
    };
    shards.iter().map(print).collect::<Vec<_>>().join(" ")
}

/// `2`, or tags with numbers such as `west=2 east-=1`. The first tag is that of primary replicas, and a minus marks
/// one whose replicas do not vote.
fn replicas(text: &str) -> Replicas {
    if let Ok(count) = text.parse() {
        return Replicas::count(count);
    }
    let tags: Vec<(&str, usize)> = text
        .split(' ')
        .map(|part| part.split_once('=').expect("a tag and a number"))
        .map(|(tag, count)| (tag, count.parse().expect("a number")))
        .collect();
    let name = |tag: &str| Text::from(tag.trim_end_matches('-'));
    let nonvoting = tags.iter().filter(|(tag, _)| tag.ends_with('-')).map(|(tag, _)| name(tag)).collect();
    Replicas::by_tag(tags.iter().map(|(tag, count)| (name(tag), *count)))
        .with_primary_tag(Some(name(tags[0].0)))
        .with_nonvoting_tags(nonvoting)
}

#[test]
fn tables_are_placed_as_in_rethinkdb() {
    let server = cluster();
    let catalog = &server.catalog;
    for (table, shards, wanted, expected) in [
        ("single1", 1, "1", "b:b"),
        ("single2", 1, "1", "c:c"),
        ("single3", 1, "1", "a:a"),
        ("t_1_2", 1, "2", "b:bc"),
        ("t_1_3", 1, "3", "a:bca"),
        ("t_2_1", 2, "1", "a:a c:c"),
        ("t_2_2", 2, "2", "b:bc a:ca"),
        ("t_3_1", 3, "1", "b:b a:a c:c"),
        ("t_3_2", 3, "2", "b:ba a:ba c:bc"),
        ("t_3_3", 3, "3", "a:bca c:bca b:bca"),
        ("t_5_2", 5, "2", "a:ba c:bc b:ba a:ca c:bc"),
        ("t_7_3", 7, "3", "a:bca c:bca b:bca a:bca c:bca b:bca a:bca"),
        ("east", 2, "east=1", "a:a a:a"),
        ("west", 2, "west=2", "c:bc b:bc"),
        ("both", 2, "west=2 east=1", "c:bca b:bca"),
        ("both_east", 2, "east=1 west=1", "a:ca a:ba"),
        ("nonvoting", 2, "east=1 west-=2", "a:bca-bc a:bca-bc"),
        ("ssd", 2, "ssd=1 east-=1", "c:ca-a c:ca-a"),
    ] {
        let options = TableOptions { shards, replicas: replicas(wanted), ..TableOptions::default() };
        let created = catalog.edit().create_table("test", table, options).unwrap().outcome.new.unwrap();
        assert_eq!(print(&created.shards), expected, "{table}");
    }
    let state = catalog.state();
    for (table, shards, wanted, expected) in [
        ("t_3_2", 3, "east=1", "a:a a:a a:a"),
        ("t_3_2", 3, "west=2", "b:bc b:bc c:bc"),
        ("t_3_2", 3, "west=2 east=1", "b:bca b:bca c:bca"),
        ("t_3_2", 1, "1", "b:b"),
        ("t_3_2", 2, "1", "b:b c:c"),
        ("t_3_2", 4, "2", "b:ba a:ca b:bc c:ca"),
        ("t_3_2", 6, "2", "b:ba b:bc a:ba a:ba c:ca c:bc"),
        ("both_east", 3, "1", "a:a c:c b:b"),
        ("both_east", 4, "2", "a:ca c:bc a:ba b:bc"),
        ("both_east", 6, "2", "a:ca c:ca a:ca c:bc b:ba b:ba"),
    ] {
        let placed = catalog.shards(Some(state.table("test", table).unwrap()), shards, &replicas(wanted));
        assert_eq!(print(&placed.unwrap()), expected, "{table}: {shards} shards, {wanted}");
    }
}

#[test]
fn lost_servers_get_no_replicas() {
    let server = cluster();
    let catalog = &server.catalog;
    let create = |table, count| {
        let options = TableOptions { replicas: Replicas::count(count), ..TableOptions::default() };
        catalog.edit().create_table("test", table, options).map(|created| created.outcome.new.unwrap())
    };
    let place = |table: &str, shards: &[(u128, &[u128])]| {
        let shard = |(primary, replicas): &(u128, &[u128])| ShardConfig {
            primary: ServerId(*primary),
            replicas: replicas.iter().copied().map(ServerId).collect(),
            ..ShardConfig::default()
        };
        let shards = Some(shards.iter().map(shard).collect());
        let table = catalog.state().table("test", table).unwrap().id;
        catalog.edit().configure_table(table, TableEdit { shards, ..TableEdit::default() }).unwrap();
    };
    let repaired = |table: &str| {
        let state = catalog.state();
        state.repaired_placement(state.table("test", table).unwrap(), 0).map(|shards| print(&shards))
    };
    for table in ["all", "two", "one"] {
        create(table, 1).unwrap();
    }
    place("all", &[(2, &[3, 2, 1])]);
    place("two", &[(2, &[3, 2])]);
    place("one", &[(2, &[2]), (1, &[1])]);
    assert_eq!(repaired("one"), None);
    connect(&server, &["a", "b"]);
    assert!(matches!(create("x", 3), Err(CatalogError::TooManyReplicas { servers: 2, .. })));
    assert_eq!(create("x", 2).unwrap().shards[0].replicas.len(), 2);
    assert_eq!(repaired("all"), None);
    assert_eq!(repaired("two").as_deref(), Some("b:bc-c"));
    // The leader takes the place of the only replica, and equal shards become one.
    assert_eq!(repaired("one").as_deref(), Some("a:a"));
    let large = catalog.state().repaired_placement(catalog.state().table("test", "one").unwrap(), 1_000_000);
    assert_eq!(large.map(|shards| print(&shards)).as_deref(), Some("a:a a:a"));
    // Servers that have left for good disappear from all placements.
    catalog.forget_servers(vec![ServerId(2)]).unwrap();
    let state = catalog.state();
    let placement = |table: &str| print(&state.placement(state.table("test", table).unwrap()));
    assert_eq!((placement("all").as_str(), placement("two").as_str()), ("b:ba", "b:b"));
    assert_eq!(placement("one"), "b:b a:a");
}

#[test]
fn names_are_unique_and_settings_are_kept() {
    let server = cluster();
    let catalog = &server.catalog;
    let rename = |id, name: &str| {
        let edit = ServerEdit { name: Some(name.into()), ..ServerEdit::default() };
        catalog.edit().configure_server(ServerId(id), edit).map(|renamed| renamed.outcome.name.to_string())
    };
    let taken = rename(3, "a").expect_err("the name is taken").to_string();
    assert_eq!(taken, "Cannot rename server `b` to `a` because server `a` already exists.");
    assert_eq!(rename(3, "bob").unwrap(), "bob");
    assert!(matches!(rename(9, "x"), Err(CatalogError::ServerGone)));
    // A new server that has joined with a name that was given away meanwhile.
    let late = Settings { id: ServerId(7), ..settings("a") };
    catalog.register_server(late).unwrap();
    assert_eq!(catalog.state().server_by_id(ServerId(7)).unwrap().name, "a_2");

    // A size from the command line holds until the next start without one, others are kept.
    let start = |bytes| {
        let cache = CacheSetting::given(bytes);
        catalog.register_server(Settings { cache, started_ms: 2, ..settings("c") }).unwrap();
        catalog.state().server_by_id(ServerId(2)).unwrap().cache.bytes
    };
    assert_eq!((start(Some(5)), start(None)), (Some(5), None));
    let resize = ServerEdit { cache_bytes: Some(Some(6)), ..ServerEdit::default() };
    catalog.edit().configure_server(ServerId(2), resize).unwrap();
    assert_eq!((start(None), start(Some(7))), (Some(6), Some(7)));

    // Another server takes over.
    let (engine, names) = (Arc::clone(&server.engine), ["bob", "a", "a_2", "c"]);
    server.shards.shut_down();
    let next = open(engine, 2, as_member("b"));
    let state = next.catalog.state();
    assert_eq!(state.servers().map(|server| server.name.as_str()).collect::<Vec<_>>(), names);
    let encoded = state.server().encode();
    assert_eq!(Settings::decode(&encoded).unwrap(), **state.server());
}

#[test]
fn data_of_single_servers_and_clusters_can_be_exchanged() {
    // A single server founds a cluster.
    let single = open(
        Arc::new(MemoryEngine::new()),
        1,
        CatalogOptions {
            server_name: Some("old".into()),
            server_tags: vec!["x".into()],
            ..CatalogOptions::default()
        },
    );
    single.create_table("t");
    let engine: Arc<dyn Engine> = Arc::clone(&single.engine);
    let former = stored_server(engine.snapshot().as_ref()).unwrap().unwrap();
    assert_eq!(stored_servers(engine.snapshot().as_ref()).unwrap(), []);
    single.shards.shut_down();
    let own = Settings { name: "new".into(), tags: Vec::new(), started_ms: 5, ..former.clone() };
    let member = CatalogOptions { member: Some(own.clone()), ..CatalogOptions::default() };
    let founder = open(Arc::clone(&engine), 2, member);
    founder.catalog.register_server(own).unwrap();
    founder.catalog.register_server(settings("b")).unwrap();
    let describe = |server: &Server| {
        let state = server.catalog.state();
        state
            .describe_table(state.table("test", "t").unwrap(), IdentifierFormat::Name)
            .get("shards")
            .unwrap()
            .print()
    };
    assert!(describe(&founder).contains(r#""primary_replica":	"new""#), "{}", describe(&founder));
    assert_eq!(founder.catalog.state().server().tags, former.tags);
    let table = founder.catalog.state().table("test", "t").unwrap().id;
    let shard = ShardConfig { primary: ServerId(3), replicas: vec![ServerId(3)], ..ShardConfig::default() };
    founder
        .catalog
        .edit()
        .configure_table(table, TableEdit { shards: Some(vec![shard]), ..TableEdit::default() })
        .unwrap();
    founder.shards.shut_down();

    // A backup of the cluster is restored into a single server.
    let restored = open(engine, 3, CatalogOptions::default());
    assert_eq!(restored.catalog.state().servers().count(), 1);
    assert!(describe(&restored).contains(r#""primary_replica":	"new""#), "{}", describe(&restored));
}

/// The replicas in the shard map of the table `t`.
fn mapped(server: &Server) -> Option<Vec<Vec<u128>>> {
    let tree = server.catalog.state().table("test", "t").unwrap().tree;
    let map = ShardMap::read(server.engine.snapshot().as_ref(), tree).unwrap()?;
    Some(map.shards.into_iter().map(|shard| shard.replicas).collect())
}

fn upgrade(server: &Server, name: &str) {
    server.catalog.register_server(Settings { level: LEVEL, ..settings(name) }).unwrap();
}

#[test]
fn rules_are_only_paused_after_the_upgrade() {
    let server = cluster();
    let table = server.create_table("t");
    let pause = || {
        let rules = Some(Rules::parse(&Rules::paused(), "id").unwrap());
        server.catalog.edit().configure_table(table, TableEdit { rules, ..TableEdit::default() }).map(drop)
    };
    assert!(pause().unwrap_err().to_string().contains("when the upgrade of the cluster is finished"));

    ["a", "b", "c"].into_iter().for_each(|name| upgrade(&server, name));
    server.catalog.raise_level().unwrap();
    pause().unwrap();
    assert!(server.catalog.state().table_by_id(table).unwrap().is_paused());
}

#[test]
fn the_level_is_raised_when_all_servers_have_it() {
    let server = cluster();
    ["a", "b"].into_iter().for_each(|name| upgrade(&server, name));
    let refusal = || server.catalog.raise_level().unwrap_err().to_string();
    assert!(refusal().starts_with("The server `c` runs an earlier version"));
    upgrade(&server, "c");
    connect(&server, &["a", "c"]);
    assert!(refusal().starts_with("The server `b`"));
    connect(&server, &["a", "b", "c"]);
    let level = || stored_level(server.engine.snapshot().as_ref()).unwrap();
    assert_eq!(level(), OLDEST_LEVEL, "the servers can still return to the earlier version");
    assert!(server.catalog.raise_level().unwrap().outcome);
    assert!(!server.catalog.raise_level().unwrap().outcome);
    assert_eq!(level(), LEVEL);
}

#[test]
fn the_level_of_an_older_release_is_raised_without_waiting() {
    for level in 0..OLDEST_LEVEL {
        let member = Some(Settings { level, ..settings("a") });
        let server =
            open(Arc::new(MemoryEngine::new()), 1, CatalogOptions { member, ..CatalogOptions::default() });
        connect(&server, &["a"]);
        assert!(server.catalog.raise_level().unwrap().outcome);
        assert_eq!(stored_level(server.engine.snapshot().as_ref()).unwrap(), LEVEL);
    }
}

fn upgraded_cluster() -> Server {
    let server = cluster();
    SERVERS.into_iter().for_each(|(name, ..)| upgrade(&server, name));
    server.catalog.raise_level().unwrap();
    server
}

/// Creates the table `t` with ranges, as the last release does.
fn create_ranges(server: &Server, shards: Vec<ShardConfig>) -> Arc<Table> {
    let options = TableOptions { placement: Some(shards), ..TableOptions::default() };
    let table = server.catalog.edit().create_table("test", "t", options).unwrap().outcome.new.unwrap();
    let range = |(number, shard): (usize, &ShardConfig)| Shard {
        start: vec![b'a'; number].into(),
        replicas: shard.replicas.iter().map(|server| server.0).collect(),
    };
    let mut batch = Batch::new();
    ShardMap {
        table: table.id,
        tree: table.tree,
        shards: table.shards.iter().enumerate().map(range).collect(),
    }
    .put(&mut batch);
    server.engine.commit(batch).unwrap();
    table
}

/// Does what `reconfigure` does for a new table. `tableCreate` would wait for its groups.
fn create_shards(
    server: &Server,
    name: &str,
    count: usize,
    wanted: &str,
) -> Result<Arc<Table>, CatalogError> {
    let (id, wanted) = (server.create_table(name), replicas(wanted));
    let state = server.catalog.state();
    let table = state.table_by_id(id).unwrap();
    let edit = TableEdit {
        partition: Some(state.partition_for(table, count, wanted.names_tags())),
        shards: Some(state.place_partitions(table.database, Some(table), count, &wanted)?),
        ..TableEdit::default()
    };
    Ok(server.catalog.edit().configure_table(id, edit)?.outcome.new.unwrap())
}

#[test]
fn the_end_of_an_upgrade_turns_healing_on() {
    assert_eq!(cluster().catalog.state().automatic_sharding(), None);
    assert!(upgraded_cluster().catalog.state().automatic_sharding().is_some());
}

#[test]
fn converted_tables_survive_the_failures_that_their_ranges_have_survived() {
    for (had, voters) in [("1", 1), ("2", 3), ("3", 3), ("west=2", 3), ("east=1 west-=1", 3)] {
        let server = upgraded_cluster();
        let table = create_ranges(&server, server.catalog.shards(None, 4, &replicas(had)).unwrap());
        let conversion = server.catalog.state().conversion(&table).unwrap();
        server
            .catalog
            .partition_step(PartitionStep::Regroup(Arc::clone(&table), conversion.clone()))
            .unwrap();

        let converted = server.catalog.state().table_by_id(table.id).cloned().unwrap();
        assert_eq!(converted.partitioning.by, Some(PartitionBy::Key));
        assert_eq!(
            converted.shards.iter().map(|shard| shard.voting().count()).collect::<Vec<_>>(),
            [voters; 4],
            "{had}"
        );
        assert!(matches!(
            server.catalog.partition_step(PartitionStep::Regroup(table, conversion)),
            Err(CatalogError::Overtaken)
        ));
    }
}

#[test]
fn a_whole_copy_is_one_range_on_all_servers() {
    let server = upgraded_cluster();
    let table = create_ranges(&server, server.catalog.shards(None, 3, &replicas("1")).unwrap());
    server.catalog.partition_step(PartitionStep::Regroup(table, Regrouping::WholeCopies)).unwrap();
    assert_eq!(mapped(&server), Some(vec![Vec::new()]));

    server.catalog.edit().drop_database("test").unwrap();
    assert_eq!(ShardMap::read_all(server.engine.snapshot().as_ref()).unwrap(), []);
}

#[test]
fn two_replicas_get_a_third_one_within_their_tags() {
    let server = upgraded_cluster();
    for (number, (count, wanted, servers)) in
        [(4, "2", 3), (4, "1", 1), (1, "west=2", 2), (2, "east=1 west=1", 3), (2, "east=1 west-=1", 2)]
            .into_iter()
            .enumerate()
    {
        let table = create_shards(&server, &format!("t{number}"), count, wanted).unwrap();
        assert_eq!(table.partitioning.by, Some(PartitionBy::Key), "{wanted}");
        assert!(
            table.shards.iter().all(|shard| shard.replicas.len() == servers),
            "{wanted}: {}",
            print(&table.shards)
        );
    }
}

#[test]
fn any_mix_of_shards_fits() {
    for step in [1, 27] {
        let server = upgraded_cluster();
        for count in (0..64).map(|number| 1 + (number * step + 11) % 64) {
            for (kind, wanted, servers) in [("a", "3", 3), ("b", "1", 1), ("c", "west=2", 2)] {
                let table = create_shards(&server, &format!("{kind}{count}"), count, wanted);
                let table =
                    table.unwrap_or_else(|error| panic!("{count} of {wanted} with step {step}: {error}"));

                let listed = server.catalog.state().listed_shards(&table);
                assert_eq!(listed.len(), count);
                assert!(listed.iter().all(|shard| shard.replicas.len() == servers));
                assert!(kind != "c" || !print(&listed).contains('a'), "{}", print(&listed));
            }
        }

        let state = open(Arc::clone(&server.engine), 2, as_member("a")).catalog.state();
        assert_eq!(state.table("test", "a64").unwrap().shard_count(), 64);
    }
}

#[test]
fn replicas_move_away_from_servers_that_leave() {
    let server = upgraded_cluster();
    let shard = |replicas: &[u128]| ShardConfig {
        primary: ServerId(replicas[0]),
        replicas: replicas.iter().copied().map(ServerId).collect(),
        nonvoting: replicas.iter().skip(1).copied().map(ServerId).collect(),
        request: None,
    };
    let table = create_ranges(&server, vec![shard(&[2]), shard(&[2]), shard(&[3, 2]), shard(&[3, 2, 1])]).id;
    let moved =
        || server.catalog.move_replicas(table, &[ServerId(2)]).unwrap().then(|| mapped(&server).unwrap());

    // No other server can take the last replica.
    assert_eq!(moved(), Some(vec![vec![1], vec![1], vec![3, 1], vec![3, 2, 1]]));
    assert_eq!(print(&server.catalog.state().table("test", "t").unwrap().shards[2..3]), "b:ba-a");
    assert_eq!(moved(), None);
}

#[test]
fn full_servers_get_no_replicas_while_others_suffice() {
    let server = cluster();
    let mut members = server.catalog.state().members().to_vec();
    members.iter_mut().for_each(|member| member.is_full = member.name == *"b");
    server.catalog.set_members(members);

    let place = |wanted| print(&server.catalog.shards(None, 3, &replicas(wanted)).unwrap());
    assert!(!place("2").contains('b'), "{}", place("2"));
    assert!(place("3").contains('b'));
}

#[test]
fn partitions_keep_the_replicas_that_were_asked_for_each_tag() {
    let server = cluster();
    let (catalog, wanted) = (&server.catalog, replicas("east=1 west-=1"));
    let table = server.create_table("t");
    let database = catalog.state().table_by_id(table).unwrap().database;
    let place = |wanted: &Replicas| catalog.state().place_partitions(database, None, 2, wanted).unwrap();
    assert_eq!(place(&wanted)[0].request, None, "0.1.5 would drop it");

    SERVERS.into_iter().for_each(|(name, ..)| upgrade(&server, name));
    catalog.raise_level().unwrap();
    assert_eq!(place(&replicas("2"))[0].request, None);
    let shards = place(&wanted);
    let edit = TableEdit {
        shards: Some(shards.clone()),
        partition: Some(Some(PartitionBy::Key)),
        ..TableEdit::default()
    };
    catalog.edit().configure_table(table, edit).unwrap();

    let state = open(Arc::clone(&server.engine), 2, as_member("a")).catalog.state();
    let stored = &state.table_by_id(table).unwrap().shards;
    assert_eq!(*stored, shards);
    assert_eq!(stored[0].request.as_deref(), Some(&wanted));

    // With both replicas in the west, SQL still asks for the east.
    let (east, mut healed) = (ServerId(1), stored[0].clone());
    let stand_in = [ServerId(2), ServerId(3)].into_iter().find(|id| !healed.replicas.contains(id)).unwrap();
    healed.replace(east, stand_in);
    assert_eq!(state.shortfall(&healed, &wanted).replicas, 1);
    assert_eq!(state.shortfall_after(&healed, Some(&wanted), stand_in, east), Shortfall::default());
    assert_eq!(state.replicas_like(&[healed], None), wanted);
}
