//! Damaged modules, manifests and records. `tests/e2e` runs plugins in servers.

use std::sync::Arc;

use photondb_base::{Random, SeededRandom};
use photondb_datum::Datum;
use photondb_datum::json::{self, ParseLimits};
use photondb_exec::plugin::{
    Fuel, Manifest, MemoryMeter, PluginError, Runtime, Word, read_words, write_word,
};
use photondb_plugin::WebAssembly;

const MANIFEST: &[u8] =
    br#"{"name": "p", "version": "1.2.0-a", "abi": 1, "limits": {"fuel": 5000}, "analyzers": {"words": {}}}"#;
/// Returns the whole text as one word, after a loop that needs several slices of fuel.
const MODULE: &str = r#"(module (memory (export "memory") 1)
    (func (export "photon_alloc") (param i32) (result i32) (i32.const 12))
    (func (export "words") (param i32 i32) (result i64) (local $turns i32)
        (loop (br_if 0 (i32.lt_u (local.tee $turns (i32.add (local.get $turns) (i32.const 1))) (i32.const 30000))))
        (i32.store (i32.const 4) (local.get 1))
        (i32.store (i32.const 8) (local.get 1))
        (i64.extend_i32_u (i32.add (local.get 1) (i32.const 12)))))"#;
const TEXT: &str = "añb 東京";

fn manifest(text: &[u8]) -> Option<Manifest> {
    Manifest::parse(&json::parse(text, ParseLimits::default()).ok()?).ok()
}

fn words(code: &[u8], fuel: &mut Fuel) -> Result<Vec<Word>, PluginError> {
    let module = WebAssembly.compile(&Arc::new(manifest(MANIFEST).expect("a manifest")), code)?;
    let records = module.instantiate(MemoryMeter::new(1 << 20), fuel)?.call(0, &[Datum::from(TEXT)], fuel)?;
    read_words(records.as_binary().expect("records"), TEXT)
}

/// Copies of some bytes, each with one other bit.
fn damaged(bytes: &[u8]) -> impl Iterator<Item = Vec<u8>> {
    let random = SeededRandom::new(1);
    (0..1000).map(move |_| {
        let mut copy = bytes.to_vec();
        copy[random.below(bytes.len() as u64) as usize] ^= 1 << random.below(8);
        copy
    })
}

#[test]
fn a_call_needs_the_same_fuel_with_any_limit() {
    let code = wat::parse_str(MODULE).expect("a module");
    let mut fuel = Fuel::new(u64::MAX, None);
    assert_eq!(words(&code, &mut fuel), Ok(vec![Word::new(0..TEXT.len(), TEXT)]));
    assert!(fuel.used() > Fuel::SLICE);
    assert!(words(&code, &mut Fuel::new(fuel.used(), None)).is_ok());
    assert!(matches!(words(&code, &mut Fuel::new(fuel.used() - 1, None)), Err(PluginError::Limit(_))));
}

#[test]
fn damaged_modules_end_with_a_repeatable_result() {
    for code in damaged(&wat::parse_str(MODULE).expect("a module")) {
        let run = || words(&code, &mut Fuel::new(400_000, None));
        assert_eq!(run(), run());
    }
}

#[test]
fn damaged_manifests_are_refused_or_can_be_read_again() {
    let accepted: Vec<Manifest> = damaged(MANIFEST).filter_map(|text| manifest(&text)).collect();
    assert!((1..500).contains(&accepted.len()));
    for manifest in accepted {
        assert_eq!(Manifest::parse(manifest.describe()).ok(), Some(manifest));
    }
}

#[test]
fn damaged_records_are_refused_or_stay_within_the_text() {
    let encode = |words: &[Word]| {
        let mut records = Vec::new();
        words.iter().for_each(|word| write_word(word, &mut records));
        records
    };
    for records in damaged(&encode(&[Word::new(0..4, "anb"), Word::new(5..11, "東京")])) {
        let Ok(words) = read_words(&records, TEXT) else { continue };
        assert!(words.iter().all(|word| TEXT.get(word.place.clone()).is_some()));
        assert_eq!(encode(&words), records);
    }
}
