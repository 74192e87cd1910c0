//! Calls with all types, and calls that must be ended.

use photondb_test_support::Connection;
use serde_json::{Value, json};

use super::{PLUGINS, Site, install, module, numeric, plugin};
use crate::reql::{Ask, PATIENCE, connect, term_of};

const ECHO: &str = "(i64.or (i64.const 0x400_0000_0000) (i64.extend_i32_u (local.get 1)))";

/// A module whose function `f` takes and returns bytes.
fn bytewise(body: &str) -> Value {
    module(&format!(
        r#"(data (i32.const 0) "oops\ff") (func (export "f") (param i32 i32) (result i64) {body})"#
    ))
}

/// Calls each plugin twice, because a failed call must leave nothing behind.
fn assert_ended(kind: &str, argument: &str, cases: &[(Value, &str)]) {
    let mut site = Site::start();
    for (number, (code, words)) in cases.iter().enumerate() {
        site.value(&install(&plugin(&format!("p{number}"), kind, code.clone())));
        for _ in 0..2 {
            site.refuses(&format!("r.do({argument}, r.js('plugin:p{number}.f'))"), words);
        }
    }
    assert_eq!(site.value(&format!("{PLUGINS}('errors').min()")), 2);
}

#[test]
fn modules_that_loop_grow_or_recurse_are_ended() {
    let endless = |step: &str| numeric(&format!("(loop {step} (br 0)) (local.get $n)"));
    let cases = [
        (endless(""), "limit of 2000000 units of fuel"),
        (endless("(memory.fill (i32.const 0) (i32.const 1) (i32.const 65536))"), "fuel"),
        (numeric("(return_call $f (local.get $n))"), "fuel"),
        (endless("(drop (memory.grow (i32.const 1)))"), "limit of 2097152 bytes of memory"),
        (endless("(drop (memory.grow (i32.const 65000)))"), "bytes of memory"),
        (endless("(drop (table.grow (ref.null func) (i32.const 10000)))"), "bytes of memory"),
        (numeric("(f64.neg (call $f (local.get $n)))"), "limit of its stack"),
        (numeric("(f64.load (i32.const -1))"), "out of bounds"),
        (numeric("unreachable"), "unreachable"),
        (numeric("(f64.const nan)"), "its result is invalid"),
    ];
    assert_ended("number", "1", &cases);
}

#[test]
fn wild_addresses_and_invalid_results_are_errors() {
    let cases = [
        (bytewise("(i64.const -1)"), "outside of its memory"),
        (bytewise("(i64.const 0xffff_0000_0002)"), "outside of its memory"),
        (bytewise("(i64.const 5)"), "not UTF-8"),
        (bytewise("(call $fail (i32.const 0) (i32.const 4)) unreachable"), "failed: oops."),
        (bytewise("(call $fail (i32.const -1) (i32.const -1)) unreachable"), "outside of its memory"),
    ];
    assert_ended("string", "'a'", &cases);
    assert_ended("string", "'😀'", &[(json!("const f = (text) => text[0]"), "half of a surrogate pair")]);
    assert_ended(
        "json",
        "r.range(20000).coerceTo('array')",
        &[(bytewise(ECHO), "`photon_alloc` has returned")],
    );
}

#[test]
fn scripts_cannot_outlast_their_limits_or_find_the_time() {
    let cases = [
        ("for (;;) try { for (;;); } catch {}", "fuel"),
        ("return /(a+)+b/.test('a'.repeat(50))", "fuel"),
        ("const all = []; for (;;) all.push(new Array(10000).fill(0))", "bytes of memory"),
        ("try { new ArrayBuffer(1e9) } catch {} return 1", "bytes of memory"),
        ("return 1 + f()", "limit of its stack"),
        ("throw new Error('unknown tag: stack overflow')", "failed: unknown tag"),
        ("throw new Error('Maximum call stack size exceeded')", "failed: Maximum"),
        ("throw {toString() { for (;;); }}", "fuel"),
        ("return Date.now()", "Date is not defined"),
        ("return performance.now()", "performance is not defined"),
        ("return Math.random()", "not a function"),
        ("let list; for (;;) try { for (;;) list = {list}; } catch {}", "bytes of memory"),
        ("for (;;) (async () => { for (;;); })()", "fuel"),
        ("for (;;) new Promise(() => { for (;;); })", "Promise is not defined"),
        ("return (async () => 1)()", "not a promise"),
        ("Array.prototype.reverse.call({length: 2 ** 53 - 1})", "fuel"),
        ("for (;;) (async function* () { for (;;); })().next()", "fuel"),
        ("\n\nreturn missing", "missing is not defined (line 3)"),
        ("return '1'", "must be a number"),
    ];
    assert_ended(
        "number",
        "1",
        &cases.map(|(body, words)| (json!(format!("function f() {{ {body} }}")), words)),
    );
}

#[test]
fn converting_the_result_of_a_script_uses_fuel() {
    let code = "const f = (depth) => (depth ? Array(2).fill(f(depth - 1)) : [])";
    assert_ended("json", "60", &[(json!(code), "fuel")]);
}

#[test]
fn an_ordinary_script_cannot_catch_its_move_to_another_thread() {
    Site::start().refuses("r.js('for (;;) try { for (;;); } catch {}', {timeout: 0.1})", "timed out");
}

#[test]
fn values_of_all_types_pass_through_both_runtimes() {
    let mut site = Site::start();
    let values = [
        ("string", "['', 'añ😀']"),
        ("binary", "[r.binary(''), r.binary('añ')]"),
        ("vector", "[[0.5, -3], []]"),
        ("json", "[null, {a: [true, 0.1, r.epochTime(5), r.binary('b')]}]"),
    ];
    for (kind, values) in values {
        for (version, code) in [("1.0.0", bytewise(ECHO)), ("2.0.0", json!("const f = (value) => value"))] {
            site.value(&install(&plugin(&format!("{kind}@{version}"), kind, code)));
            let results = site.value(&format!("r.expr({values}).map(r.js('plugin:{kind}.f'))"));
            assert_eq!(results, site.value(&format!("r.expr({values})")), "{kind}@{version}");
        }
    }
    site.refuses("r.do(1, r.js('plugin:string.f'))", "Expected type STRING but found NUMBER.");
    site.refuses("r.do('a', 'b', r.js('plugin:string.f'))", "expects 1 argument but found 2.");
    assert_eq!(site.value("r.do(null, r.js('plugin:string.f')).default(7)"), 7);
}

#[test]
fn modules_need_not_free_memory_but_it_counts_for_their_query() {
    let mut site = Site::start();
    let code = numeric("(drop (memory.grow (i32.trunc_f64_u (local.get $n)))) (local.get $n)");
    let mut leaking = plugin("leak", "number", code);
    site.value(&install(&leaking));
    assert_eq!(
        site.value("r.range(200).sum(n => r.do(n.mod(2).mul(29).add(1), r.js('plugin:leak.f')))"),
        3100
    );
    leaking["version"] = json!("2.0.0");
    leaking["limits"] = json!({});
    site.value(&install(&leaking));
    let call = "r.do(200, r.js('plugin:leak.f'))";
    assert_eq!(site.value(call), 200);
    let limited = format!(r#"[1,{},{{"memory_limit":4194304}}]"#, term_of(call));
    let response = site.connection.run(&limited, PATIENCE).expect("an answer").response;
    assert!(response.message().contains("memory_limit"), "{response:?}");
}

#[test]
fn a_long_call_can_be_cancelled() {
    let mut site = Site::start();
    for (name, code) in
        [("module", numeric("(loop (br 0)) (local.get $n)")), ("script", json!("function f() { for (;;); }"))]
    {
        let mut endless = plugin(name, "number", code);
        endless["limits"] = json!({"fuel": 1e10});
        site.value(&install(&endless));
        let mut caller = connect(&site.server);
        let token = caller
            .send(&format!("[1,{}]", term_of(&format!("r.do(1, r.js('plugin:{name}.f'))"))))
            .expect("sent");
        let stop =
            "r.db('rethinkdb').table('jobs').filter(job => job('info')('query').match('plug[i]n:')).delete()";
        assert!((0..10_000).any(|_| site.value(stop)["deleted"] == 1), "the call is a job");
        let response = caller.receive(token, PATIENCE).expect("an answer");
        assert!(response.message().contains("terminated"), "{response:?}");
    }
}

#[test]
fn restricted_users_call_only_public_functions() {
    let mut site = Site::start();
    site.install_example("units");
    site.value("r.db('rethinkdb').table('users').insert([{id: 'ann', password: 'a', role: 'user'}, {id: 'bob', password: 'a'}])");
    site.value("r.db('rethinkdb').grant('bob', {read: true, write: true})");
    let [mut ann, mut bob] = ["ann", "bob"]
        .map(|user| Connection::open(site.server.port(), user, "a", PATIENCE).expect("a login"));
    assert_eq!(ann.ask("r.do('2 km', r.js('plugin:units.meters'))").expect("it is public"), 2000);
    for source in [
        "'plugin:units.parse'",
        "'plugin:none.f'",
        "r.expr('plugin:').add('units.parse')",
        "r.args(['plugin:units.parse'])",
    ] {
        for query in
            [format!("r.do('1 m', r.js({source}))"), format!("r.table('t').changes().map(r.js({source}))")]
        {
            let error = ann.ask(&query).expect_err("it is closed").to_string();
            assert!(error.contains("not available to restricted users"), "{query}: {error}");
        }
    }
    assert_eq!(bob.ask("r.do('1 m', r.js('plugin:units.parse')).count()").expect("it is allowed"), 1);
    for change in [install(&plugin("own", "number", "const f = Number")), format!("{PLUGINS}.delete()")] {
        assert!(bob.ask(&change).expect_err("it is refused").to_string().contains("`config`"));
    }
}

#[test]
fn a_costly_call_keeps_its_own_error_in_a_shared_instance() {
    let mut site = Site::start();
    let code = "function f(n) { for (let i = 0; i < n; i++); if (n) throw new Error('mine'); return n; }";
    site.value(&install(&plugin("p", "number", code)));
    site.refuses("r.do(60000, r.js('plugin:p.f'))", "mine");
    assert_eq!(
        site.value(&format!("{PLUGINS}.nth(0).do(p => p('fuel').mul(2).gt(p('limits')('fuel')))")),
        true
    );
    site.refuses("r.expr([0, 60000]).map(r.js('plugin:p.f'))", "mine");
}

#[test]
fn an_endless_call_in_a_shared_instance_is_not_repeated() {
    let mut site = Site::start();
    site.value(&install(&plugin("p", "number", "function f(n) { while (n); return n; }")));
    site.refuses("r.expr([0, 1]).map(r.js('plugin:p.f'))", "fuel");
    assert_eq!(
        site.value(&format!("{PLUGINS}.nth(0).do(p => p('fuel').lt(p('limits')('fuel').mul(2)))")),
        true
    );
}
