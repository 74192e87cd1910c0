//! Changefeeds under row rules, through drivers and at followers.

use std::io::{BufRead, BufReader, Write};
use std::net::TcpStream;
use std::time::Duration;

use photondb_test_support::{Cluster, Connection, Server, ServerOptions};
use serde_json::Value;

use crate::reql::{Ask, term_of};

/// Far longer than any step takes.
const PATIENCE: Duration = Duration::from_secs(180);
const RULES_CHANGED: &str = "The rules have changed";

fn ask(connection: &mut Connection, query: &str) -> Value {
    connection.timeout = PATIENCE;
    let answer = connection.ask(query).unwrap_or_else(|error| panic!("{query}: {error}"));
    assert!(answer["first_error"].is_null(), "{query}: {answer}");
    answer
}

/// Creates messages that the members of their rooms may read.
fn create_chat(server: &Server) {
    let mut connection = server.connect().expect("a connection");
    for query in [
        "r.expr(['messages', 'members']).forEach(name => r.tableCreate(name))",
        r#"r.table('messages').config().update({rules: {read: [{field: 'room', auth: 'rooms'}],
            with: {rooms: "auth => r.table('members').getAll(auth('uid'))('room')"}}})"#,
        "r.db('rethinkdb').table('users').insert([{id: 'ann', password: 'a', role: 'user'}, {id: 'ida', password: 'i'}])",
    ] {
        ask(&mut connection, query);
    }
}

/// A feed of the ids of new messages.
struct Ids {
    connection: Connection,
    token: u64,
}

impl Ids {
    fn open(server: &Server, user: &str) -> Self {
        let mut connection =
            Connection::open(server.port(), user, &user[..1], PATIENCE).expect("a connection");
        let feed = term_of("r.table('messages').changes()('new_val')('id')");
        let token = connection.send(&format!("[1,{feed},{{}}]")).expect("sent");
        let mut ids = Self { connection, token };
        assert_eq!(ids.next(), Ok(Vec::new()));
        ids
    }

    /// The next rows, or the error. Asks for more at once.
    fn next(&mut self) -> Result<Vec<Value>, String> {
        let response = self.connection.receive(self.token, PATIENCE).expect("a response");
        if response.is_error() {
            return Err(response.message().to_owned());
        }
        self.connection.send_continue(self.token).expect("sent");
        Ok(response.rows)
    }
}

/// Takes rights away at `writer` and writes at once, while feeds are open at `reader`.
fn check_endings(writer: &Server, reader: &Server) {
    let mut admin = writer.connect().expect("a connection");
    let (secret, leave) =
        ("r.table('messages').insert({room: 'a'})", "r.table('members').get('ann').delete()");
    let allow_inserts =
        "r.table('messages').config().update(old => ({rules: old('rules').merge({insert: true})}))";
    let cases = [
        ("ann", leave, "", RULES_CHANGED),
        ("ann", leave, r#""read_mode":"serializable""#, RULES_CHANGED),
        ("ann", allow_inserts, "", RULES_CHANGED),
        ("ida", "r.table('messages').grant('ida', {read: false})", "", "User `ida` does not have"),
    ];
    for (user, change, options, message) in cases {
        ask(&mut admin, "r.table('members').insert({id: 'ann', room: 'a'}, {conflict: 'replace'})");
        ask(&mut admin, "r.table('messages').grant('ida', {read: true})");
        let mut ids = Ids::open(reader, user);
        let id = ask(&mut admin, secret)["generated_keys"][0].clone();
        assert_eq!(ids.next(), Ok(vec![id]));
        let both = term_of(&format!("{change}.do(done => {secret})"));
        let token = admin.send(&format!("[1,{both},{{{options}}}]")).expect("sent");
        assert!(!admin.receive(token, PATIENCE).expect("a response").is_error(), "{change}");
        let ended = ids.next();
        assert!(ended.as_ref().is_err_and(|error| error.starts_with(message)), "{change}: {ended:?}");
    }
}

#[test]
fn no_later_write_reaches_a_feed_whose_user_has_lost_a_right() {
    let folder = tempfile::tempdir().expect("a folder");
    let server = Server::start(folder.path()).expect("it starts");
    create_chat(&server);
    check_endings(&server, &server);
}

#[test]
fn no_later_write_reaches_such_a_feed_at_a_follower() {
    let _turn = crate::cluster_turn();
    let folder = tempfile::tempdir().expect("a folder");
    let cluster = Cluster::start(folder.path(), None, &[], create_chat).expect("a cluster");
    let leader = cluster.leader().expect("a leader");
    let server = |member: usize| cluster.members[member % 3].server.as_ref().expect("it runs");
    check_endings(server(leader), server(leader + 1));
}

#[test]
fn the_number_of_lost_feeds_is_a_setting() {
    let folder = tempfile::tempdir().expect("a folder");
    let arguments = vec!["--lost-feeds-max=0".to_owned(), "--connections-max=50".to_owned()];
    let server =
        Server::start_with(folder.path(), &ServerOptions { arguments, http: true, ..Default::default() });
    let server = server.expect("it starts");
    let mut admin = server.connect().expect("a connection");
    ask(&mut admin, "r.tableCreate('t')");
    let get = |path: &str| {
        let mut stream =
            TcpStream::connect(("127.0.0.1", server.http_port().expect("a port"))).expect("it connects");
        stream.set_read_timeout(Some(PATIENCE)).expect("set");
        write!(stream, "GET {path} HTTP/1.1\r\nHost: localhost\r\n\r\n").expect("sent");
        BufReader::new(stream).lines().map(|line| line.expect("a line"))
    };
    let path = "/api/changes?query=r.table(%22t%22).changes()";
    let token = get(path).find_map(|line| Some(line.strip_prefix("id: ")?.to_owned())).expect("a token");
    // The server notices the lost connection when it has something to send.
    while !get("/_metrics")
        .find(|line| line.starts_with(r#"photondb_feeds_open{door="http"}"#))
        .is_some_and(|line| line.ends_with(" 0"))
    {
        ask(&mut admin, "r.table('t').insert({})");
    }
    assert!(get(&format!("{path}&resume={token}")).next().is_some_and(|status| status.contains("410")));
}
