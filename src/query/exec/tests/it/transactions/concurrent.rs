//! Transactions beside each other, beside plain writes, and beside changes of their tables.

use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;

use super::{Bank, SUMS, add, count};

/// Runs `work` while other threads repeat each of the `beside`.
fn beside(beside: &[&(dyn Fn() + Sync)], work: impl FnOnce()) {
    /// Ends the other threads, also after a failed assertion.
    struct End<'a>(&'a AtomicBool);
    impl Drop for End<'_> {
        fn drop(&mut self) {
            self.0.store(true, Ordering::Relaxed);
        }
    }
    let is_over = AtomicBool::new(false);
    thread::scope(|scope| {
        let end = End(&is_over);
        for other in beside {
            scope.spawn(|| {
                while !is_over.load(Ordering::Relaxed) {
                    other();
                }
            });
        }
        work();
        drop(end);
    });
}

#[test]
fn transfers_keep_their_total_while_indexes_come_and_go() {
    let bank = Bank::new();
    bank.plain("r.table('accounts').update({sum: 100000})");
    let transfer = |from, to| {
        format!("[{}, r.table('log').insert({{n: 1}})('inserted'), {}]", add(from, -1), add(to, 1))
    };
    let backward = || assert_eq!(bank.whole(&transfer("b", "a")), "[1,1,1]");
    let in_steps = || {
        let open = bank.begin();
        assert_eq!([open.run(&add("a", -2)), open.run(&add("b", 2)), open.commit()], ["1"; 3]);
    };
    let plain =
        || drop(bank.plain("r.table('accounts').get('a').update(row => ({v: row('v').default(0).add(1)}))"));
    let total = || {
        assert_eq!(
            bank.whole("r.table('accounts').get('a')('sum').add(r.table('accounts').get('b')('sum'))"),
            "200000"
        )
    };
    beside(&[&backward, &in_steps, &plain, &total], || {
        for round in 0..10 {
            let table = ["accounts", "log"][round % 2];
            bank.index(table, "'sum'");
            (0..20).for_each(|_| assert_eq!(bank.whole(&transfer("a", "b")), "[1,1,1]"));
            bank.assert_indexes_are_right();
            bank.plain(&format!("r.table('{table}').indexDrop('sum')"));
        }
    });
    assert_eq!(bank.plain(&format!("{SUMS}.sum()")), "200000");
    assert_eq!(count(&bank.metrics.conflicts), 0);
}

#[test]
fn a_long_transaction_does_not_starve() {
    let bank = Bank::new();
    bank.plain("r.table('log').insert(r.range(3000).map(id => ({id: id, n: 0})))");
    let busy = || drop(bank.plain("r.table('log').get(0).update(row => ({n: row('n').add(1)}))"));
    beside(&[&busy, &busy], || {
        // It ends as soon as one has needed the attempt during which the others wait.
        loop {
            let before = bank.retries();
            assert_eq!(
                bank.whole("r.table('log').update(row => ({m: row('m').default(0).add(1)}))('replaced')"),
                "3000"
            );
            assert!(bank.retries() <= before + 2);
            if bank.retries() == before + 2 {
                break;
            }
        }
    });
    assert_eq!(bank.plain("r.table('log')('m').distinct().count()"), "1");
}

#[test]
fn a_unique_value_is_claimed_once() {
    let bank = Bank::new();
    bank.index("log", "'n', {unique: true}");
    let next = "r.table('log').insert({n: r.table('log').count()})";
    let by_transaction = || drop(bank.whole("r.table('log').insert({n: r.random(400)})"));
    let plain = || drop(bank.plain("r.table('log').insert({n: r.random(400)})"));
    beside(&[&by_transaction, &by_transaction, &plain], || (0..100).for_each(|_| drop(bank.whole(next))));
    assert_eq!(bank.plain("r.table('log').count()"), bank.plain("r.table('log')('n').distinct().count()"));
    bank.assert_indexes_are_right();
}
