//! Whether documents are hot or cold never changes a result, its order or an error.

mod behaviour;
mod failures;
mod tiered;

use photondb_base::Cancel;
use photondb_differential::{Dice, World, query};
use photondb_reql::{TermType, decode_term};
use photondb_storage::{Engine, SimulatedDisk};
use photondb_table::Shards;
use tempfile::TempDir;

use crate::columns::subject::{OFF, ON, Subject, TINY, shown, wire};
use crate::columns::{KEYS, begin, insert, scans, seeds, write};
use tiered::{Tiered, tier_of};

/// Databases in which all documents are cold, or every second one.
fn cold_world(root: &TempDir, is_half: bool) -> World {
    let world =
        World::opened_by(
            &|options| Ok(tiered::open(SimulatedDisk::new(), root.path(), options, ON).database),
        )
        .unwrap();
    for database in [&world.usual, &world.split] {
        let tier = tier_of(database);
        for table in database.state().tables() {
            let run = |rest: &str| database.run(&wire(&format!("r.table('{}').{rest}", table.name))).unwrap();
            run("config().update({cold: {}})");
            tier.flush(table.id, &Cancel::default()).unwrap();
            if is_half {
                let half = "filter(row => r.uuid(row('id').toJSON()).lt('8'))";
                run(&format!("{half}.update({{touched: true}})"));
                run(&format!("{half}.replace(row => row.without('touched'))"));
            }
            let statistics = tier.statistics(table.id).unwrap();
            assert!(statistics.cold_rows > 0 && (statistics.hot_rows > 0) == is_half, "{statistics:?}");
        }
    }
    world
}

#[test]
fn queries_agree_hot_cold_and_half_cold() {
    let (hot, root) = (World::new().unwrap(), TempDir::new().unwrap());
    let others = [("cold", cold_world(&root, false)), ("half cold", cold_world(&root, true))];
    for seed in seeds(150, 3000) {
        let term = query(seed).direct;
        if decode_term(term.wire().as_bytes()).is_ok_and(|ast| ast.has(TermType::Sample)) {
            continue;
        }
        let answers =
            |world: &World| [&world.usual, &world.split].map(|database| shown(database.run(term.wire())));
        let expected = answers(&hot);
        for (name, world) in &others {
            assert_eq!(answers(world), expected, "seed {seed}, {name}");
        }
    }
}

#[test]
fn scans_agree_between_flushes_and_on_old_snapshots() {
    let seeds = seeds(60, 2000);
    let dice = Dice::new(seeds.start);
    let (hot, tiered) = (Subject::with_table(OFF), [ON, TINY].map(Tiered::with_table));
    let subjects: [&Subject; 3] = [&hot, &tiered[0], &tiered[1]];
    let everywhere = |text: &str| subjects.iter().for_each(|subject| drop(subject.run(text)));
    for start in [0, 2] {
        everywhere(&insert(&dice, (start..KEYS).step_by(4)));
        tiered.iter().for_each(|tiered| assert_eq!(tiered.flush().rows, KEYS / 4));
    }
    everywhere("[r.table('t').indexCreate('n'), r.table('t').indexWait()]");
    for subject in subjects {
        // The first transaction that uses an index needs the newest snapshot.
        subject.answer("r.table('t').getAll(0, {index: 'n'}).count()", r#"{"read_mode":"serializable"}"#);
    }
    let mut transactions = subjects.map(begin);
    for step in seeds {
        match dice.below(20) {
            0..=5 => everywhere(&write(&dice)),
            6..=8 => {
                tiered.iter().for_each(|tiered| assert_eq!(tiered.statistics().hot_rows, tiered.flush().rows))
            }
            9 => tiered.iter().for_each(|tiered| assert!(tiered.compact().files <= 1)),
            10 => subjects.iter().for_each(|subject| subject.engine.checkpoint().unwrap()),
            11 => {
                everywhere("r.db('rethinkdb').table('transactions').delete()");
                transactions = subjects.map(begin);
            }
            _ => {}
        }
        let (text, way) = (scans::scan(&dice, KEYS), dice.below(4));
        let [expected, cached, tiny] = [0, 1, 2].map(|which| match way {
            0 => subjects[which].answer(&text, &transactions[which]),
            1 => shown(subjects[which].database.run_in_batches(&wire(&text), 37)),
            _ => subjects[which].answer(&text, "{}"),
        });
        assert_eq!([&cached, &tiny], [&expected; 2], "step {step}, way {way}: {text}");
    }
    assert!(tiered[0].tables.column_statistics().rows_served > 0);
}
