//! Connections to a server in this process.

mod blocking;
mod buckets;
mod dialogues;
mod differential;
mod documents;
mod framing;
mod guide;
mod logins;
mod pubsub;
mod scripts;
mod sizes;
mod splices;
mod spread;
mod transactions;

use std::net::Ipv4Addr;
use std::sync::Arc;
use std::thread::sleep;
use std::time::{Duration, Instant};

use photondb_datum::{Datum, json};
use photondb_reql::text::TextQuery;
use photondb_server::access::AccessOptions;
use photondb_server::database::{DatabaseOptions, DatabaseOwner, DatabaseRole, local_tables, open_engine};
use photondb_server::protocol::{ClientQuery, ClientSession, Identity, QueryAnswer};
use photondb_server::tls::TlsFiles;
use photondb_server::{Context, Listener, LocalBackend, ProcessState, Server};
use photondb_storage::ReservePolicy;
use photondb_test_support::RespClient;
use tokio::runtime::{Builder, Runtime};
use tokio::sync::oneshot;

/// Far longer than any step takes.
const PATIENCE: Duration = Duration::from_secs(120);
const OK: &str = "+OK";
const QUEUED: &str = "+QUEUED";

#[derive(Default)]
struct Options {
    password: Option<&'static str>,
    tls: Option<TlsFiles>,
    access: AccessOptions,
}

/// A server with the port, and a session of `admin` for ReQL.
struct Fixture {
    port: u16,
    admin: ClientSession,
    server: Server,
    runtime: Runtime,
    _database: DatabaseOwner,
}

impl Fixture {
    fn start() -> Self {
        Self::start_with(Options::default())
    }

    fn start_with(Options { password, tls, access }: Options) -> Self {
        let options =
            DatabaseOptions { initial_password: password.map(str::to_owned), ..DatabaseOptions::in_memory() };
        let engine = open_engine(&options, ReservePolicy::Enforce).expect("an engine");
        let process = ProcessState::new(&options);
        *process.access.write() = access;
        photondb_redis::register(&process);
        let tables = |engine, evaluator, clock| Arc::new(local_tables(engine, evaluator, clock));
        let (database, _) =
            DatabaseOwner::assemble(engine, &options, Arc::clone(&process), DatabaseRole::Single, tables)
                .expect("a database");
        let runtime = Builder::new_multi_thread()
            .worker_threads(2)
            .thread_stack_size(photondb_base::limits::THREAD_STACK_BYTES)
            .enable_all()
            .build()
            .expect("a runtime");
        let (send_state, state) = oneshot::channel();
        let for_reql =
            Listener::tcp("test", 0, async move |listener| drop(send_state.send(listener.state().clone())));
        let (port, server, state) = runtime.block_on(async {
            let listeners = [photondb_redis::listener(0, tls).expect("a listener"), for_reql];
            let bound =
                listeners.map(|listener| listener.bind(&[Ipv4Addr::LOCALHOST.into()]).expect("a port"));
            let context = Context::new(process, Arc::new(LocalBackend(database.components())), 0);
            (bound[0].port(), Server::start(context, bound.into()), state.await.expect("the listener runs"))
        });
        let identity = Identity::current(&database.catalog.state(), "admin").expect("admin");
        let admin = state.session(identity, (Ipv4Addr::LOCALHOST, 1).into());
        Self { port, admin, server, runtime, _database: database }
    }

    fn limit_scripts(&self, duration_max: Duration) {
        self.admin.context().process.protocol_limits.write().script_duration_max = duration_max;
    }

    fn spread_above(&self, members: usize) {
        self.admin.context().process.protocol_limits.write().resp_spread_members = members;
    }

    fn connect(&self) -> RespClient {
        RespClient::connect(self.port).expect("a connection")
    }

    fn query(&self, text: &str) -> QueryAnswer {
        let query =
            ClientQuery::with_options(TextQuery::parse(text).expect(text).ast, [], false, None).expect(text);
        self.runtime.block_on(self.admin.run(query)).expect(text).answer
    }

    /// Runs ReQL, and returns its result as JSON.
    fn reql(&self, text: &str) -> String {
        let value = match self.query(text) {
            QueryAnswer::Atom(value) => value,
            QueryAnswer::Rows(rows, _) => Datum::array(rows),
            QueryAnswer::Feed(_) => panic!("{text} is a feed"),
        };
        assert!(value.get("first_error").is_none(), "{text}: {value:?}");
        json::to_string(&value).expect("JSON")
    }

    /// Creates a user with the password `secret`, and these permissions in the database `keys`, which must exist.
    fn create_user(&self, name: &str, permissions: &str) {
        self.reql(&format!("r.db('rethinkdb').table('users').insert({{id: '{name}', password: 'secret'}})"));
        self.reql(&format!("r.db('keys').grant('{name}', {permissions})"));
    }

    fn log_in(&self, credentials: &str) -> RespClient {
        let mut client = self.connect();
        client.check(&[(&format!("AUTH {credentials}"), OK)]);
        client
    }
}

fn wait_until(mut condition: impl FnMut() -> bool) {
    let end = Instant::now() + PATIENCE;
    while !condition() {
        assert!(Instant::now() < end, "the condition never holds");
        sleep(Duration::from_millis(5));
    }
}

#[track_caller]
fn assert_begins(reply: String, start: &str) {
    assert!(reply.starts_with(start), "{reply}");
}
