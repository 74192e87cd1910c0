//! Scripts give the same bytes as in `redis-server`.

use std::process::{Command, Stdio};

use photondb_test_support::{Process, RespClient, free_port, redis_program};
use proptest::prelude::{Strategy, any, prop};
use proptest::strategy::ValueTree;
use proptest::test_runner::TestRunner;

use crate::port::{Fixture, wait_until};

/// Number of random inputs of each parser.
const INPUTS: usize = 1500;
/// Shows the results or the error of a function.
const SHOW: &str = "local function show(f, ...) local all = {pcall(f, ...)} \
    for i = 1, table.maxn(all) do all[i] = type(all[i]) == 'table' and cmsgpack.pack(all[i]) or \
    all[i] ~= all[i] and 'nan' or all[i] == cjson.null and 'null' or tostring(all[i]) end return all end ";

struct Pair {
    clients: [RespClient; 2],
    differences: Vec<String>,
    _servers: (Process, Fixture),
}

impl Pair {
    fn start() -> Self {
        let (mut command, port) = (Command::new(redis_program("redis-server")), free_port().expect("a port"));
        command.args(["--bind", "127.0.0.1", "--port", &port.to_string(), "--save", ""]);
        let (redis, fixture) =
            (Process::spawn(command.stdout(Stdio::null())).expect("Redis starts"), Fixture::start());
        wait_until(|| RespClient::connect(port).is_ok());
        let clients = [RespClient::connect(port).expect("a connection"), fixture.connect()];
        Self { clients, differences: Vec::new(), _servers: (redis, fixture) }
    }

    fn compare<T: AsRef<[u8]>>(&mut self, request: &[T]) {
        let request = RespClient::encode(request);
        let [theirs, ours] = self.clients.each_mut().map(|client| {
            client.send(&request).and_then(|()| client.receive()).expect("a reply").escape_ascii().to_string()
        });
        if theirs != ours {
            self.differences.push(format!("{}\n  Redis: {theirs}\n  we:    {ours}", request.escape_ascii()));
        }
    }

    fn finish(self) {
        assert!(
            self.differences.is_empty(),
            "{}",
            self.differences[..self.differences.len().min(8)].join("\n")
        );
    }
}

#[test]
#[ignore = "needs Redis"]
fn values_errors_and_libraries() {
    let mut pair = Pair::start();
    for version in ["2", "3"] {
        pair.clients.iter_mut().for_each(|client| drop(client.call(&["HELLO", version])));
        for script in include_str!("cases.txt").lines() {
            pair.compare(&["EVAL", script, "2", "a", "b", "one", "2"]);
            pair.compare(&["DEL", "a", "b"]);
        }
    }
    pair.finish();
}

#[test]
#[ignore = "needs Redis"]
fn commands_and_first_lines() {
    let mut pair = Pair::start();
    let requests = "evalsha|SHA|0;script|exists|SHA|x;script|load|return 1;evalsha|SHA|0;evalsha_ro|SHA|0;\
        script|EXISTS|SHA|x;script|flush|now;script|flush|async;evalsha|SHA|0;eval|return 1|0;evalsha|SHA|1;\
        evalsha|x|0;eval|return 1|-1;eval|return 1|x;eval|x;script;script|load;script|exists;script|kill;script|Nope;\
        script|load|return +;eval|\n\nerror('x')|0;eval_ro|return redis.call('set','a',1)|0;\
        eval_ro|return redis.call('get','a')|0;eval|#!lua\nerror('x')|0;eval_ro|#!lua\nreturn 1|0;eval|#!lua|0;\
        eval|#!lua flags=no-writes,allow-oom\nredis.call('del','a')|0;eval|#!js\n|0;eval|#!lua x\n|0;\
        eval|#!lua flags=x\n|0;eval|#!lua flags=\nreturn 1|0;multi;eval|return 1|0;eval|error('x')|0;exec";
    for request in requests.replace("SHA", "E0E1F9FABFC9D4800C877A703B823AC0578FF8DB").split(';') {
        pair.compare(&request.split('|').collect::<Vec<_>>());
    }
    pair.finish();
}

/// Up to `count_max` of the pieces, which are separated by spaces. `_` is a space.
fn pieces(all: &'static str, count_max: usize) -> impl Strategy<Value = Vec<u8>> {
    let piece = prop::sample::select(all.split(' ').collect::<Vec<_>>());
    prop::collection::vec(piece, 0..=count_max)
        .prop_map(|pieces| pieces.concat().replace('_', " ").into_bytes())
}

fn compare_random(body: &str, first: impl Strategy<Value = Vec<u8>>, second: impl Strategy<Value = Vec<u8>>) {
    let mut pair = Pair::start();
    let (script, mut runner) =
        (format!("{SHOW} local a, b = ARGV[1], ARGV[2] {body}"), TestRunner::deterministic());
    for _ in 0..INPUTS {
        let (first, second) = (&first, &second).new_tree(&mut runner).expect("inputs").current();
        pair.compare(&[b"EVAL_RO", script.as_bytes(), b"0", &first, &second]);
    }
    pair.finish();
}

#[test]
#[ignore = "needs Redis"]
fn random_patterns() {
    let body = "return {show(string.find, a, b), show(string.match, a, b, 2), show(string.gsub, a, b, '<%1>'), \
        show(function() local all = {} for x in a:gmatch(b) do all[#all + 1] = x end return all end)}";
    let pattern =
        pieces("a a b . . %a %d %S [ab] [^a] [a-c] [ ] ^ $ * * + - ? ( ) (a) (.-) () % %1 %b() %f[a] \0", 6);
    compare_random(body, pieces("a a a b b c 1 _ ( ) ] - ^ \0", 8), pattern);
}

#[test]
#[ignore = "needs Redis"]
fn random_json() {
    let tokens = "[ [ ] ] { } , , : \"a\": \"a\" \" \\ \\n \\u00e9 \\ud83d \\ude00 1 0 - + . e 0x p inf nan null true _";
    let body = "return {show(cjson.decode, a), show(cjson.decode, '[' .. b .. ']'), show(cjson.decode, '\"' .. b .. '\"')}";
    compare_random(body, pieces(tokens, 6), pieces(tokens, 3));
}

#[test]
#[ignore = "needs Redis"]
fn random_message_pack_and_structs() {
    let byte = any::<u8>().prop_map(|byte| if byte < 0x40 { byte % 3 } else { byte });
    let body = "return {show(cmsgpack.unpack_one, a), show(struct.unpack, b, a), show(struct.size, b), \
        show(struct.pack, b, 1, -2, 300, 4.5, 5)}";
    compare_random(
        body,
        prop::collection::vec(byte, 0..12),
        pieces("b B h H i I3 l f x c c2 s < > ! !2 _", 4),
    );
}
