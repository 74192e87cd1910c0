//! A proxy with a fixed address, behind which a PhotonDB can play RethinkDB 2.4.4.
//!
//! In that role, it refuses the terms, options, system tables and fields that 2.4.4 lacks, hides such fields in answers,
//! and gives feeds a small queue. Like 2.4.4, the server then empties a full queue, and sends one row that says so.

use std::collections::HashSet;
use std::io::{self, Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::atomic::{AtomicU16, AtomicU32, Ordering};
use std::sync::{Arc, Mutex};
use std::thread;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use serde_json::{Value, json};

/// Number of changes after which a feed overflows. 2.4.4 keeps 100,000.
pub fn queue_size() -> u32 {
    if photondb_sample::is_long() { 100_000 } else { 2_000 }
}

/// Number of handshake messages in each direction.
const HANDSHAKE_QUESTIONS: usize = 2;
const HANDSHAKE_ANSWERS: usize = 3;
const DATUM: u64 = 1;
const TABLE: u64 = 15;
const UPDATE: u64 = 53;
const INSERT: u64 = 56;
const FUNC: u64 = 69;
const INFO: u64 = 79;
const INDEX_STATUS: u64 = 139;
const CHANGES: u64 = 152;
const CONFIG: u64 = 174;
const GRANT: u64 = 188;
const GET_WRITE_HOOK: u64 = 190;

const RUN_OPTIONS: &str =
    "array_limit changefeed_queue_size db durability max_batch_bytes max_batch_rows min_batch_rows read_mode";
const SYSTEM_TABLES: &str = "cluster_config current_issues db_config jobs logs permissions server_config server_status stats table_config table_status users";
const CONFIG_FIELDS: &str = "db durability id indexes name primary_key shards write_acks write_hook";
const INFO_FIELDS: &str = "db doc_count_estimates id indexes name primary_key type";
const INDEX_FIELDS: &str = "function geo index multi outdated progress query ready";
const USER_FIELDS: &str = "id password";

/// The options of a term in 2.4.4. The terms that are left out get none here, which is stricter.
fn options_of(term: u64) -> &'static str {
    match term {
        TABLE => "identifier_format read_mode",
        41 | 42 | 78 | 166 => "index",
        UPDATE..=55 => "durability ignore_write_hook non_atomic return_changes",
        INSERT => "conflict durability ignore_write_hook return_changes",
        60 => "durability nonvoting_replica_tags primary_key primary_replica_tag replicas shards",
        75 => "geo multi",
        CHANGES => {
            "changefeed_queue_size include_initial include_offsets include_states include_types squash"
        }
        156 => "overwrite",
        182 => "index left_bound right_bound",
        _ => "",
    }
}

type Token = [u8; 8];

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Role {
    RethinkDb,
    PhotonDb,
}

pub struct Proxy {
    pub port: u16,
    /// Where new connections go.
    pub server_port: AtomicU16,
    pub overflows: AtomicU32,
    pub refusals: Mutex<Vec<String>>,
    /// Texts in answers with the bytes that the client gets instead, to send what PhotonDB would not.
    pub replacements: Mutex<Vec<(&'static str, &'static [u8])>>,
    role: Role,
}

/// One connection.
struct Link<'a> {
    proxy: &'a Proxy,
    to_client: Mutex<&'a TcpStream>,
    /// The queries whose answers describe the server, and are no documents.
    descriptive: Mutex<HashSet<Token>>,
}

impl Proxy {
    pub fn start(server_port: u16, role: Role) -> Arc<Self> {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
        let port = listener.local_addr().expect("an address").port();
        let proxy = Arc::new(Self {
            port,
            server_port: server_port.into(),
            overflows: 0.into(),
            refusals: Mutex::default(),
            replacements: Mutex::default(),
            role,
        });

        let shared = Arc::clone(&proxy);
        thread::spawn(move || {
            for client in listener.incoming().flatten() {
                let proxy = Arc::clone(&shared);
                thread::spawn(move || proxy.relay(&client));
            }
        });
        proxy
    }

    fn relay(&self, client: &TcpStream) -> io::Result<()> {
        let server = &TcpStream::connect(("127.0.0.1", self.server_port.load(Ordering::Relaxed)))?;
        client.set_nodelay(true)?;
        server.set_nodelay(true)?;

        let link = Link { proxy: self, to_client: Mutex::new(client), descriptive: Mutex::default() };
        thread::scope(|scope| {
            scope.spawn(|| link.relay_answers(server, client).or_else(|_| client.shutdown(Shutdown::Both)));
            link.relay_queries(client, server).or_else(|_| server.shutdown(Shutdown::Both))
        })
    }
}

impl Link<'_> {
    fn relay_queries(&self, mut client: &TcpStream, mut server: &TcpStream) -> io::Result<()> {
        let mut version = [0; 4];
        client.read_exact(&mut version)?;
        server.write_all(&version)?;
        (0..HANDSHAKE_QUESTIONS).try_for_each(|_| relay_text(client, server))?;

        loop {
            let (token, mut body) = read_frame(client)?;
            if self.proxy.role == Role::RethinkDb {
                let mut query: Value = serde_json::from_slice(&body)?;
                let mut seen = Seen::default();
                if let Err(lack) = seen.check_query(&mut query) {
                    let answer = json!({"t": 17, "r": [format!("2.4.4 lacks {lack}.")], "b": []});
                    self.proxy.refusals.lock().expect("a lock").push(lack);
                    write_frame(
                        *self.to_client.lock().expect("a lock"),
                        token,
                        answer.to_string().as_bytes(),
                    )?;
                    continue;
                }
                self.descriptive.lock().expect("a lock").extend(seen.is_descriptive.then_some(token));
                if seen.is_feed {
                    body = query.to_string().into_bytes();
                }
            }
            write_frame(server, token, &body)?;
        }
    }

    fn relay_answers(&self, server: &TcpStream, client: &TcpStream) -> io::Result<()> {
        (0..HANDSHAKE_ANSWERS).try_for_each(|_| relay_text(server, client))?;
        loop {
            let (token, mut body) = read_frame(server)?;
            if self.descriptive.lock().expect("a lock").contains(&token) {
                let mut answer: Value = serde_json::from_slice(&body)?;
                disguise(&mut answer["r"]);
                body = answer.to_string().into_bytes();
            } else if String::from_utf8_lossy(&body[..body.len().min(100)]).contains("Changefeed cache over")
            {
                self.proxy.overflows.fetch_add(1, Ordering::Relaxed);
            }
            for (text, bytes) in self.proxy.replacements.lock().expect("a lock").iter() {
                while let Some(start) = body.windows(text.len()).position(|window| window == text.as_bytes())
                {
                    body.splice(start..start + text.len(), bytes.iter().copied());
                }
            }
            write_frame(*self.to_client.lock().expect("a lock"), token, &body)?;
        }
    }
}

/// What the check of a query has seen.
#[derive(Default)]
struct Seen {
    is_descriptive: bool,
    is_feed: bool,
}

impl Seen {
    /// The error is what 2.4.4 lacks.
    fn check_query(&mut self, query: &mut Value) -> Result<(), String> {
        if !matches!(query[0].as_u64(), Some(1..=5)) {
            return Err(format!("the type of query {}", query[0]));
        }
        check_names(&query[2], RUN_OPTIONS)?;
        query.get_mut(1).map_or(Ok(()), |term| self.check_term(term))
    }

    fn check_term(&mut self, term: &mut Value) -> Result<(), String> {
        if let Value::Object(fields) = term {
            return fields.values_mut().try_for_each(|field| self.check_term(field));
        }
        if term[0] == DATUM && term[1].is_array() {
            // It would take the elements for terms, and rewrite them.
            return Err("literal arrays".to_owned());
        }
        let Some(number) = term[0].as_u64().filter(|number| *number != DATUM) else { return Ok(()) };
        if !matches!(number, 2 | 3 | 10..=45 | 48..=62 | 64..=177 | 179..=196) {
            return Err(format!("the term {number}"));
        }
        check_names(&term[2], options_of(number))?;

        let receiver = &term[1][0];
        let last = term[1].as_array().and_then(|arguments| arguments.last()).unwrap_or(&Value::Null);
        let written = if last[0] == FUNC { &last[1][1] } else { last };
        let written = if written[0] == DATUM { &written[1] } else { written };
        match number {
            TABLE if receiver[1][0] == "rethinkdb" => {
                self.is_descriptive = true;
                check_names(&json!({last.as_str().unwrap_or_default(): 0}), SYSTEM_TABLES)?;
            }
            UPDATE if receiver[0] == CONFIG => check_names(written, CONFIG_FIELDS)?,
            UPDATE | INSERT if receiver.to_string().contains(r#"["rethinkdb"]],"users""#) => {
                check_names(written, USER_FIELDS)?
            }
            GRANT => check_names(written, "config connect read write")?,
            INFO | INDEX_STATUS | CONFIG | GET_WRITE_HOOK => self.is_descriptive = true,
            CHANGES => {
                self.is_feed = true;
                let mut options = term[2].clone();
                options["changefeed_queue_size"] = queue_size().into();
                *term = json!([CHANGES, term[1], options]);
            }
            _ => {}
        }

        let arguments = term.get_mut(1).and_then(Value::as_array_mut);
        arguments.into_iter().flatten().try_for_each(|argument| self.check_term(argument))?;
        term.get_mut(2).map_or(Ok(()), |options| self.check_term(options))
    }
}

fn is_among(name: &str, known: &str) -> bool {
    known.split(' ').any(|known| known == name)
}

fn check_names(object: &Value, known: &str) -> Result<(), String> {
    let unknown = object.as_object().and_then(|fields| fields.keys().find(|name| !is_among(name, known)));
    unknown.map_or(Ok(()), |name| Err(format!("`{name}`")))
}

/// Turns descriptions into those of 2.4.4.
fn disguise(row: &mut Value) {
    if let Value::Array(rows) = row {
        return rows.iter_mut().for_each(disguise);
    }
    if let Some(version) = row.pointer_mut("/process/version") {
        *version = "rethinkdb 2.4.4".into();
    }

    // A function of RethinkDB ends with the number of its place in the query. Those of indexes have two flags after it.
    let flag_bytes = if row.get("index").is_some() { 2 } else { 0 };
    if let Some(Value::String(data)) = row.pointer_mut("/function/data") {
        let mut bytes = BASE64_STANDARD.decode(data.replace("\r\n", "")).expect("Base64");
        let backtrace = bytes.len() - flag_bytes - 4;
        bytes[backtrace] = 7;
        *data = BASE64_STANDARD.encode(bytes);
    }

    let kinds = [
        ("doc_count_estimates", INFO_FIELDS),
        ("outdated", INDEX_FIELDS),
        ("password", USER_FIELDS),
        ("process", "id name network process"),
        ("name", CONFIG_FIELDS),
    ];
    if let Value::Object(fields) = row
        && let Some((_, known)) = kinds.iter().find(|(telling, _)| fields.contains_key(*telling))
    {
        fields.retain(|name, _| is_among(name, known));
    }
}

fn relay_text(mut from: &TcpStream, mut to: &TcpStream) -> io::Result<()> {
    let mut text = Vec::new();
    while text.last() != Some(&0) {
        let mut byte = [0];
        from.read_exact(&mut byte)?;
        text.extend(byte);
    }
    to.write_all(&text)
}

fn read_frame(mut from: &TcpStream) -> io::Result<(Token, Vec<u8>)> {
    let (mut token, mut length) = (Token::default(), [0; 4]);
    from.read_exact(&mut token)?;
    from.read_exact(&mut length)?;
    let mut body = vec![0; u32::from_le_bytes(length) as usize];
    from.read_exact(&mut body)?;
    Ok((token, body))
}

fn write_frame(mut to: &TcpStream, token: Token, body: &[u8]) -> io::Result<()> {
    let length = u32::try_from(body.len()).expect("a frame is not that long").to_le_bytes();
    to.write_all(&[&token[..], &length[..], body].concat())
}

#[test]
fn additions_of_photondb_are_refused() {
    for (text, lack) in [
        ("r.tableCreate('t', {ttl: {field: 'until'}})", "`ttl`"),
        ("r.table('t').indexCreate('a', {unique: true})", "`unique`"),
        ("r.table('t').config().update({data: {}})", "`data`"),
        ("r.db('rethinkdb').table('secrets').count()", "`secrets`"),
        ("r.db('rethinkdb').table('users').get('ann').update({role: 'user'})", "`role`"),
        ("r.table('t').get([1, 2])", "literal arrays"),
        ("r.grant('ann', {delete: false})", "`delete`"),
        ("r.expr({a: r.table('t').percentile('a', 0.5)})", "the term"),
    ] {
        let mut query = serde_json::from_str(&format!("[1,{}]", crate::reql::term_of(text))).expect("JSON");
        assert!(Seen::default().check_query(&mut query).expect_err(text).starts_with(lack), "{text}");
    }
}
