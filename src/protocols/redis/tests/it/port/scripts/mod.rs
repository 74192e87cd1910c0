//! Lua scripts: their limits, their isolation, and their writes.

mod comparison;

use std::time::Duration;

use photondb_test_support::RespClient;

use super::{Fixture, OK, QUEUED, assert_begins};

const TOO_SLOW: &str = "-ERR The script exceeded its time limit of 100 ms. Its writes were undone.";
const TOO_LARGE: &str = "-ERR The script exceeded its memory limit of 64 MiB. Its writes were undone.";

fn eval(client: &mut RespClient, script: &str) -> String {
    client.call(&["EVAL", script, "0"])
}

/// Each script must be stopped after a write. They run at the same time, in buckets of their own.
fn assert_stopped(scripts: &[&str], replies: &[&str]) {
    let fixture = Fixture::start();
    if replies.contains(&TOO_SLOW) {
        fixture.limit_scripts(Duration::from_millis(100));
    }
    std::thread::scope(|scope| {
        for (bucket, script) in scripts.iter().enumerate() {
            let mut client = fixture.connect();
            scope.spawn(move || {
                client.check(&[(&format!("USE b{bucket}"), OK), ("SET a old", OK)]);
                let reply =
                    eval(&mut client, &format!("redis.call('mset', 'a', 'new', 'b', 'new'); {script}"));
                assert!(replies.contains(&reply.as_str()), "{script}: {reply}");
                client.check(&[("MGET a b", "*2 $3 old $-1")]);
            });
        }
    });
}

#[test]
fn endless_scripts_are_stopped_and_undone() {
    let scripts = [
        "while true do end",
        "while true do pcall(function() while true do end end) end",
        "local function spin() while true do end end while true do xpcall(spin, spin) end",
        "xpcall(error, function() while true do end end)",
        "while true do coroutine.resume(coroutine.create(function() while true do end end)) end",
        "local w = coroutine.wrap local function f(n) if n > 0 then w(f)(n - 1) w(f)(n - 1) end end f(60)",
        "while true do redis.pcall('incr', 'n') end",
        "pcall(string.find, ('a'):rep(50), ('a*'):rep(50) .. 'b')",
        "for _ in ('a'):rep(50):gmatch(('.-'):rep(50) .. 'b') do end",
        "('a'):rep(1e6):gsub('a-b', '')",
        "('('):rep(1e6):match('%b()')",
        "local t, s = {}, ('\\0'):rep(1e5) for i = 1, 1e5 do t[i] = s end table.sort(t)",
        "local t = {} while true do table.insert(t, -4e6, 1) end",
    ];

    assert_stopped(&scripts, &[TOO_SLOW]);
}

#[test]
fn large_scripts_are_stopped_and_undone() {
    for script in
        ["pcall(string.rep, 'x', 2^30)", "pcall(function() local s = ('x'):rep(4e7) return s .. s end)"]
    {
        assert_stopped(&[script], &[TOO_LARGE]);
    }
    // On a slow machine, the time ends first.
    let scripts = [
        "local t = {} while true do pcall(function() t[#t + 1] = ('x'):rep(1e6) .. #t end) end",
        "local t = {} for i = 1, 60 do t = {t, t} end return t",
        "local t = {} for i = 1, 60 do t = {t, t} end cjson.encode(t)",
        "local t = {} for i = 1, 16 do t = {t, t, t, t, t, t} end cmsgpack.pack(t)",
        "local s, t = ('x'):rep(1e6), {} for i = 1, 7000 do t[i] = s end redis.pcall('del', unpack(t))",
        "local s = ('x'):rep(1e6) s:gsub('.', s)",
        "local s = ('x'):rep(1e7) local function f() return (('ab'):gsub('.', function(c) \
            return c == 'a' and s or f() end)) end f()",
    ];
    assert_stopped(&scripts, &[TOO_LARGE, TOO_SLOW]);
}

#[test]
fn garbage_does_not_count_against_the_limit() {
    let fixture = Fixture::start();
    let script = "local s, n = ('x'):rep(5e5), 0 for i = 1, 200 do n = n + #(s .. i % 10) end return n";
    assert_eq!(eval(&mut fixture.connect(), script), ":100000200");
}

#[test]
fn deep_and_wide_inputs_are_errors() {
    let fixture = Fixture::start();
    let mut client = fixture.connect();
    for (script, part) in [
        ("error('a\\r\\nb', 0)", "-ERR a  b script: "),
        ("local t = {} t.map = {t} return t", "-ERR reached lua stack limit"),
        ("error({})", "-ERR unknown error"),
        ("local t = {} t[1] = t return t", "-ERR reached lua stack limit"),
        ("local function f() return ('a'):gsub('a', f) end f()", "stack overflow"),
        ("local function f() coroutine.wrap(f)() end f()", "stack overflow"),
        ("local function f() error(select(2, pcall(f)), 0) end f()", "stack overflow"),
        ("('a'):rep(1e5):find(('a?'):rep(1e5))", "pattern too complex"),
        ("cjson.decode_max_depth(1e9) cjson.decode(('['):rep(1e5))", "too many nested"),
        ("cmsgpack.unpack(('\\145'):rep(1e5))", "Too many nested"),
        ("cmsgpack.unpack(('\\1'):rep(1e5))", "too many return values"),
        ("struct.unpack(('b'):rep(1e5), ('b'):rep(1e5))", "too many results"),
        ("table.insert({}, -2^31, 1)", "too many elements"),
        ("table.insert({}, 2^31, 1)", "too many elements"),
        ("unpack({}, 2^31, 2^31 - 1)", "too many results"),
        ("return #(''):rep(2^31 - 1)", ":0"),
        ("return {loadstring(('x'):rep(1e6)) or 'refused'}", "refused"),
        ("\x1bLuaQ", "-ERR Error compiling script"),
        (&"(".repeat(10_000), "too many syntax levels"),
        (&" ".repeat(300_000), "-ERR A script may have at most 256 KiB"),
    ] {
        let reply = eval(&mut client, script);
        assert!(reply.contains(part), "{script}: {reply}");
    }
}

#[test]
fn a_script_that_fails_keeps_its_writes_and_a_stopped_one_undoes_its_transaction() {
    let fixture = Fixture::start();
    let mut client = fixture.connect();
    assert_begins(
        eval(&mut client, "redis.call('set', 'a', 1) error('x')"),
        "-ERR user_script:1: x script: ",
    );
    client.check(&[("MULTI", OK), ("INCR a", QUEUED)]);
    assert_eq!(eval(&mut client, "redis.call('incrby', 'a', 10) return ('x'):rep(2^30)"), QUEUED);
    client.check(&[
        ("INCR a", QUEUED),
        ("EXEC", &format!("{TOO_LARGE} The transaction was undone.")),
        ("GET a", "$1 1"),
    ]);
}

#[test]
fn nothing_stays_from_one_script_to_the_next() {
    let fixture = Fixture::start();
    let mut client = fixture.connect();
    let probe = "local n = 0 for _, v in pairs(_G) do n = n + 1 if type(v) == 'table' and next(v) then n = -99 end end \
        return {n, cjson.encode(1/3), type(redis.call('get', 'a')), getmetatable(_G), ('a'):upper()}";
    let before = eval(&mut client, probe);
    for script in [
        "KEYS[1], ARGV.x = 1, 1 cjson.encode_number_precision(2) redis.setresp(3)",
        "local _, state = pairs(string) state.upper = nil",
        "rawget(_G, 'string').upper = nil",
        "table.insert(cjson, 1, 1)",
        "setfenv(1, {})",
        "getfenv(pcall).x = 1",
        "getmetatable(newproxy(true)).__gc = error",
        "rawset(getmetatable(''), '__index', {})",
    ] {
        eval(&mut client, script);
        assert_eq!(eval(&mut client, probe), before, "{script}");
    }
    let random = "local x = tostring(math.random()) .. math.random() math.randomseed(1) return x";
    eval(&mut client, random);
    assert_ne!(eval(&mut client, random), eval(&mut client, random));
}

#[test]
fn scripts_have_the_permissions_of_their_user() {
    let fixture = Fixture::start();
    fixture.connect().check(&[("SET a 1", OK)]);
    fixture.create_user("reader", "{read: true}");
    let mut reader = fixture.log_in("reader secret");
    assert_eq!(eval(&mut reader, "return redis.call('get', 'a')"), "$1 1");
    assert_begins(eval(&mut reader, "return redis.call('incr', 'a')"), "-NOPERM");
}

#[test]
fn a_limit_that_redis_lacks_undoes_the_script_however_it_is_caught() {
    let fixture = Fixture::start();
    let mut client = fixture.connect();
    client.check(&[("SET job 1", OK)]);
    for call in [
        "redis.call('rpush', 'list', ('x'):rep(2^21)) redis.call('setbit', 'bits', 2^31, 1)",
        "redis.pcall('setbit', 'bits', 2^31, 1)",
        "pcall(redis.call, 'setrange', 'text', 1e8, 'x')",
        "xpcall(function() redis.call('publish', ('x'):rep(5000), 1) end, tostring)",
        "coroutine.resume(coroutine.create(function() redis.call('setrange', 'text', 1e8, 'x') end))",
    ] {
        let reply =
            eval(&mut client, &format!("redis.call('del', 'job') {call} redis.call('set', 'later', 1)"));
        assert!(reply.starts_with("-ERR ") && reply.ends_with("The script was undone."), "{call}: {reply}");
        client.check(&[("KEYS *", "*1 $3 job")]);
    }
    // Redis has this limit too.
    let script = "redis.pcall('setrange', 'text', 2^29, 'x') return redis.call('del', 'job')";
    assert_eq!(eval(&mut client, script), ":1");
}

#[test]
fn a_script_selects_a_bucket_only_for_itself() {
    let fixture = Fixture::start();
    let mut client = fixture.connect();
    client.check(&[("MULTI", OK)]);
    assert_eq!(eval(&mut client, "redis.call('select', 3) return redis.call('incr', 'a')"), QUEUED);
    client.check(&[
        ("GET a", QUEUED),
        ("EXEC", "*2 :1 $-1"),
        ("GET a", "$-1"),
        ("SELECT 3", OK),
        ("GET a", "$1 1"),
    ]);
}

#[test]
fn unpack_has_as_many_results_as_in_redis() {
    let fixture = Fixture::start();
    let mut client = fixture.connect();
    let push = |count| {
        format!(
            "local t = {{}} for i = 1, {count} do t[i] = i end return redis.call('rpush', 'a', unpack(t))"
        )
    };
    assert_eq!(eval(&mut client, &push(7999)), ":7999");
    assert!(eval(&mut client, &push(8000)).contains("too many results to unpack"));
}
