//! A query with `read_mode: 'serializable'`.

use std::sync::Arc;

use photondb_base::Cancel;
use photondb_base::inline_budget::{InlineBudget, OverBudget, run_inline};
use photondb_exec::{PreparedQuery, Principal};
use photondb_reql::{ErrorKind, Shape};

use super::{Bank, SERIALIZABLE, SUMS, TRANSACTIONS, add, assert_contains, count};
use crate::support::{answer_text, query_of, term_of};

#[test]
fn writes_are_one_record_and_later_parts_see_them() {
    let bank = Bank::new();
    let before = bank.engine.applied();
    let transfer = format!(
        "[{}, {}, r.table('log').insert({{id: 1}})('inserted'), {SUMS}]",
        add("a", -30),
        add("b", 30)
    );
    assert_eq!(bank.whole(&transfer), "[1,1,1,[70,130]]");
    assert_eq!(bank.engine.applied().0, before.0 + 1);
    assert_eq!(bank.plain(&format!("[{SUMS}, r.table('log').count()]")), "[[70,130],1]");
    assert_eq!(bank.whole(&format!("[{}, {}]", add("a", 1), add("a", -1))), "[1,1]");
    assert_eq!(bank.engine.applied().0, before.0 + 1, "changes that cancel each other are not stored");
}

#[test]
fn any_error_rolls_everything_back() {
    let bank = Bank::new();
    bank.index("log", "'email', {unique: true}");
    for (failing, kind, message) in [
        (add("a", -101).as_str(), ErrorKind::User, "too little"),
        ("r.error('late')", ErrorKind::User, "late"),
        ("r.table('accounts').insert({id: 'a'})", ErrorKind::QueryLogic, "Duplicate primary key"),
        ("r.table('log').insert([{email: 'x'}, {email: 'x'}])", ErrorKind::QueryLogic, "Duplicate value"),
        ("r.table('log').insert([{id: 1}, {id: {a: 1}}])", ErrorKind::QueryLogic, "Primary keys must be"),
        ("r.table('missing').count()", ErrorKind::OpFailed, "does not exist"),
        // Catching the error would commit a part of the update.
        (
            "r.table('accounts').update(row => r.branch(row('id').eq('a'), {x: 1}, {x: row('y')})).default(0)",
            ErrorKind::NonExistence,
            "No attribute `y`",
        ),
    ] {
        let failure =
            bank.run("admin", &format!("[{}, {failing}]", add("b", 5)), SERIALIZABLE).err().expect(failing);
        assert_eq!(failure.error.kind, kind, "{failing}");
        assert_contains(&failure.error.message, message);
        let state = format!("[{SUMS}, r.table('accounts').hasFields('x').count(), r.table('log').count()]");
        assert_eq!(bank.plain(&state), "[[100,100],0,0]", "{failing}");
    }
    // A stream is read to its end before the commit.
    let late =
        format!("{}.do(_ => r.range(5000).map(n => r.branch(n.eq(4999), r.error('last'), n)))", add("a", 1));
    assert_contains(&bank.whole(&late), "last");
    assert_eq!(bank.plain(SUMS), "[100,100]");
}

#[test]
fn functions_of_writes_may_read_tables() {
    let bank = Bank::new();
    let copy = "r.table('accounts').get('a').update({sum: r.table('accounts').sum('sum')})('replaced')";
    assert_contains(&answer_text(bank.run("admin", copy, "{}")), "non_atomic");
    assert_eq!(bank.whole(copy), "1");
    assert_eq!(
        bank.whole("r.table('accounts').get('z').update({n: r.table('log').count()})('skipped')"),
        "1"
    );
    let upsert = "r.table('accounts').insert({id: 'b'}, {conflict: (id, old, given) => \
                  old.merge({sum: r.table('accounts').count()})})('replaced')";
    assert_eq!(bank.whole(upsert), "1");
    assert_eq!(bank.plain(SUMS), "[200,2]");
}

#[test]
fn hooks_and_all_kinds_of_indexes_work_on_uncommitted_writes() {
    let bank = Bank::new();
    bank.index("log", "'email', {unique: true}");
    bank.index("log", "'body', row => ({text: row('body')})");
    bank.index("log", "'place', row => ({vector: row('place'), dimensions: 2})");
    bank.plain("r.table('log').setWriteHook((context, old, row) => r.branch(row.eq(null), null, row.merge({seen: true})))");
    bank.plain(
        "r.table('log').insert([{id: 1, email: 'x', body: 'red fox'}, {id: 2, email: 'y', place: [0, 1]}])",
    );
    let search = "r.table('log').getNearest('fox', {index: 'body'})('score')";
    let scores = bank.plain(search);
    let inside = "r.expr([r.table('log').insert({id: 3, email: 'z', body: 'a quick brown fox', place: [1, 0]})('inserted'),
        r.table('log').getAll('z', {index: 'email'})('seen').coerceTo('array'),
        r.table('log').getNearest('brown', {index: 'body'})('doc')('id').coerceTo('array'),
        r.table('log').getNearest([1, 0], {index: 'place'})('doc')('id').coerceTo('array')])";
    assert_contains(
        &bank.whole(&format!("{inside}.do(found => r.error(found.toJSON()))")),
        "[1,[true],[3],[3,2]]",
    );
    assert_eq!(bank.plain(search), scores, "statistics of the fork are not cached for others");
    assert_eq!(bank.whole(inside), "[1,[true],[3],[3,2]]");
    let set = |id, email| format!("r.table('log').get({id}).update({{email: '{email}'}})('replaced')");
    assert_eq!(bank.whole(&format!("[{}, {}, {}]", set(1, "spare"), set(2, "x"), set(1, "y"))), "[1,1,1]");
    assert_eq!(bank.plain("r.table('log').orderBy({index: 'email'})('id')"), "[2,1,3]");
    bank.assert_indexes_are_right();
}

#[test]
fn large_transactions_are_stored_whole_or_refused() {
    let bank = Bank::new();
    bank.index("log", "'n'");
    let fill = "[r.table('log').insert(r.range(5000).map(id => ({id: id, n: id.mod(7)})))('inserted'),
        r.table('log').getAll(3, {index: 'n'}).delete()('deleted'), r.table('log').count()]";
    assert_eq!(bank.whole(fill), "[5000,714,4286]");
    bank.assert_indexes_are_right();
    let grow = "r.table('log').update({n: 9})";
    let refused =
        answer_text(bank.run("admin", grow, r#"{"read_mode":"serializable","memory_limit":500000}"#));
    assert_contains(&refused, "Split the transaction");
    let megabyte = "r.range(20).fold('x', (text, _) => text.add(text))";
    let huge = format!(
        "{megabyte}.do(text => r.range(130).forEach(n => r.table('accounts').insert({{text: text}})))"
    );
    assert_contains(&bank.whole(&huge), "the limit of 128 MiB");
    assert_eq!(
        bank.plain("[r.table('log').getAll(9, {index: 'n'}).count(), r.table('accounts').count()]"),
        "[0,2]"
    );
    assert_eq!(bank.services.memory.used_bytes(), 0);
}

#[test]
fn what_cannot_be_rolled_back_is_refused() {
    let bank = Bank::new();
    for (refused, message) in [
        ("r.table('log').changes()", "`changes` cannot be used in a transaction"),
        ("r.http('http://localhost:1/')", "`http` cannot be used"),
        ("r.tableDrop('log')", "`tableDrop` cannot be used"),
        ("r.table('log').indexWait()", "`indexWait` cannot be used"),
        ("r.table('log').sync()", "`sync` cannot be used"),
        (&format!("{TRANSACTIONS}.insert({{}})"), "cannot be written in a transaction"),
    ] {
        assert_contains(&bank.whole(&format!("[{}, {refused}]", add("a", 1))), message);
    }
    let on_table = "r.table('accounts', {readMode: 'serializable'}).delete()";
    assert_contains(&answer_text(bank.run("admin", on_table, "{}")), "Pass it to `run`");
    let without_id = bank.run("admin", &add("a", 1), r#"{"read_mode":{"transaction":null}}"#);
    assert_contains(&answer_text(without_id), "must be the id of a transaction");
    let explained = bank.run("admin", &add("a", 1), r#"{"read_mode":"serializable","explain":true}"#);
    assert_contains(&answer_text(explained), "accounts");
    assert_eq!(bank.plain(SUMS), "[100,100]");
}

#[test]
fn short_transactions_use_cached_plans_and_can_begin_again() {
    let bank = Bank::new();
    bank.plain("r.table('log').insert(r.range(200).map(id => ({id: id})))");
    let wire = |text: &str| format!("[1,{},{SERIALIZABLE}]", term_of(text));
    let transfer = |amount: i64, end| {
        format!("[{}, r.table('log').between(0, {end}).sum('id'), {}]", add("a", -amount), add("b", amount))
    };
    let query = query_of(&transfer(1, 1), SERIALIZABLE);
    assert!(bank.executor.is_cheap(&query));
    let (shape, placeholders) = Shape::of(wire(&transfer(1, 1)).as_bytes(), &query).expect("a shape");
    let (plan, _) = PreparedQuery::new(&query, &placeholders).expect("a plan");
    let run = |amount, end| {
        let bindings = shape.read(wire(&transfer(amount, end)).as_bytes()).expect("the same shape");
        let admin = Principal::embedded_admin();
        answer_text(bank.executor.run_prepared(&plan, bindings, admin, Cancel::default(), Arc::default()))
    };
    let budget = InlineBudget { rows_max: 50, bytes_max: 10_000 };
    assert_eq!(run_inline(budget, || run(10, 4)).as_deref(), Ok("[1,6,1]"));
    assert_eq!(run_inline(budget, || run(10, 200)), Err(OverBudget));
    assert_contains(&run(-111, 4), "too little");
    assert_eq!((bank.plain(SUMS).as_str(), count(&bank.metrics.commits)), ("[90,110]", 1));
    assert_eq!([run(10, 200), bank.plain(SUMS)], ["[1,19900,1]", "[80,120]"]);
    for (text, options) in
        [("r.tableDrop('log')", SERIALIZABLE), ("1", r#"{"read_mode":{"transaction":"a"}}"#)]
    {
        assert!(PreparedQuery::new(&query_of(text, options), &[]).is_none(), "{text}");
    }
}

#[test]
fn a_query_that_runs_too_long_is_rolled_back() {
    let bank = Bank::new();
    std::thread::scope(|scope| {
        let endless = scope.spawn(|| bank.whole(&format!("[{}, r.range(1e15).sum()]", add("a", 1))));
        while !endless.is_finished() {
            bank.clock.advance_us(601_000_000);
            bank.plain(&format!("{TRANSACTIONS}.count()"));
        }
        assert_contains(&endless.join().expect("no panic"), "ran for more than 600 seconds");
    });
    assert_eq!(bank.plain(SUMS), "[100,100]");
}
