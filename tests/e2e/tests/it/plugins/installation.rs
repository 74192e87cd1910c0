//! The system table, and references to its versions.

use serde_json::json;

use super::{PLUGINS, Site, assembled, install, module, plugin};

#[test]
fn wrong_manifests_and_code_are_refused() {
    let mut site = Site::start();
    let function = r#"(func (export "f") (param f64) (result f64) (local.get 0))"#;
    let cases = [
        ("name", json!("a.b"), "`name` in the manifest must be"),
        ("version", json!("1.0"), "`version` in the manifest must be"),
        ("abi", json!(2), "`abi` in the manifest must be 1."),
        ("id", json!("other"), "must be \"p@1.0.0\""),
        ("limit", json!({}), "no field `limit`"),
        ("limits", json!({"fuel": -1}), "`limits.fuel`"),
        ("functions", json!({}), "at least one entry"),
        ("functions", json!({"f": {"parameters": ["int"], "result": "json"}}), "`functions.f.parameters`"),
        ("analyzers", json!({"f": {}}), "both a function and an analyzer"),
        ("code", json!(null), "`code` must be"),
        ("code", json!("function f( {"), "SyntaxError"),
        ("code", json!("function g() {}"), "f is not defined"),
        ("code", json!("for (;;);"), "fuel"),
        ("code", json!({"$reql_type$": "BINARY", "data": "AAAA"}), "not a valid WebAssembly module"),
        ("code", assembled(r#"(module (import "env" "now" (func)))"#), "imports `env.now`"),
        ("code", module(""), "must export the function `f(f64) -> f64`"),
        ("code", module(&format!("{function} (func $start (loop (br 0))) (start $start)")), "fuel"),
        ("code", module(&format!("{function} (table 9000000 funcref)")), "bytes of memory"),
    ];
    for (field, value, words) in cases {
        let mut wrong = plugin("p", "number", module(function));
        wrong[field] = value;
        site.refuses(&install(&wrong), words);
    }
    assert_eq!(site.value(PLUGINS), json!([]));
}

#[test]
fn queries_use_the_highest_version_and_stored_functions_keep_theirs() {
    let mut site = Site::start();
    let version = |minor: u32| {
        install(&plugin(&format!("p@1.{minor}.0"), "number", format!("const f = () => {minor}")))
    };
    let call = "r.do(0, r.js('plugin:p.f'))";
    site.refuses(call, "Plugin `p` is not installed.");
    site.refuses(&format!("T.indexCreate('i', row => {call})"), "Plugin `p` is not installed.");
    site.value(&version(9));
    site.value(&format!("T.setWriteHook((context, old, row) => row.merge({{by: {call}}}))"));
    // The plan of a repeated query is cached.
    (0..5).for_each(|_| assert_eq!(site.value(call), 9));
    site.value(&version(10));
    site.value(&version(2));
    assert_eq!(site.value(call), 10);
    assert_eq!(site.value("r.do(0, r.js('plugin:p@1.2.0.f'))"), 2);
    site.value("T.insert({id: 1})");
    assert_eq!(site.value("T.get(1)('by')"), 9);

    site.refuses(&version(9), "already installed");
    site.refuses(&format!("{PLUGINS}.update({{code: 'const f = () => 0'}})"), "immutable");
    site.refuses(&format!("{PLUGINS}.delete()"), "because the write hook of table `test.t` uses it");
    assert_eq!(site.value(call), 9);
    assert_eq!(
        site.value(&format!("{PLUGINS}('used_by')")),
        json!([[{"db": "test", "table": "t", "write_hook": true}]])
    );
    site.refuses("r.js('plugin:p.g')", "Plugin `p@1.9.0` has no function `g`.");
    site.refuses("r.js('plugin:p')", "Expected `plugin:NAME.FUNCTION`");
    site.refuses("r.js('plugin:p.f', {timeout: 1})", "no `timeout`");
    site.refuses("T.indexCreate('w', row => ({text: row('a'), analyzer: 'plugin:p.f'}))", "not an analyzer");
    let view = json!({"into": "v", "query": format!("T.map(row => ({{a: {call}}}))")});
    site.refuses(&format!("T.config().update({{views: [{view}]}})"), "A view cannot call plugins.");
}
