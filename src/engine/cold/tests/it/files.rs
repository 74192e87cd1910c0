//! Writing, reading, damaging and deleting files.

use std::fs;

use bytes::Bytes;
use fastrand::Rng;
use photondb_datum::column::{Column, ColumnBuilder};
use photondb_datum::{Datum, FieldLookup, Text, packed};
use photondb_seal::Key;
use photondb_table::FieldPath;
use photondb_table::cold::{ColdFile, ColdStore, Depth};

use crate::support::{NAMES, Site, random_columns, random_documents};

fn path(names: &[&str]) -> FieldPath {
    names.iter().copied().map(Text::from).collect()
}

fn cells(column: &Column<'_>) -> Vec<String> {
    let cell = |row| {
        format!(
            "{:?} {:?} {:?}",
            column.tags().get(row),
            column.payloads().get(row),
            column.value(row).map(|value| value.to_datum())
        )
    };
    (0..column.tags().len()).map(cell).collect()
}

/// Compares some rows and their fields with the documents.
fn check(store: &dyn ColdStore, file: &ColdFile, documents: &[Bytes], rows: &[u32]) {
    let expected: Vec<_> = rows.iter().map(|row| documents[*row as usize].clone()).collect();
    let paths: Vec<_> =
        NAMES.into_iter().chain(["absent"]).flat_map(|name| [path(&[name]), path(&[name, "a"])]).collect();
    let together = store.read_columns(file, rows, &paths.iter().collect::<Vec<_>>()).unwrap();
    for (path, column) in paths.iter().zip(together) {
        let lookups: Vec<_> = path.iter().cloned().map(FieldLookup::new).collect();
        let mut builder = ColumnBuilder::new(0);
        expected.iter().for_each(|document| builder.push_field(packed::view(document).unwrap(), &lookups));
        assert_eq!(cells(&column), cells(&builder.finish()), "{path:?} in {}", file.path);
        assert_eq!(
            cells(&store.read_columns(file, rows, &[path]).unwrap()[0]),
            cells(&column),
            "{path:?} alone in {}",
            file.path
        );
    }
    assert!(store.read_rows(file, rows).unwrap() == expected, "{}", file.path);
}

fn numbered(count: u32, text_bytes: usize) -> Vec<Bytes> {
    let document = |id: u32| {
        Datum::object([
            ("id", Datum::Number(id.into())),
            ("a", (id.to_string() + &"x".repeat(text_bytes)).into()),
        ])
    };
    (0..count).map(|id| packed::encode(&document(id))).collect()
}

#[test]
fn random_documents_are_read_as_they_were_written() {
    let site = Site::new();
    let store = site.open();
    for seed in (photondb_sample::seed()..).take(photondb_sample::size(100, 3000, "files")) {
        let mut random = Rng::with_seed(seed);
        let count = random.u32(..30);
        let documents = random_documents(&mut random, count as usize);
        let file = store.write(&format!("seed-{seed}"), &documents, &random_columns(&mut random)).unwrap();
        check(&*store, &file, &documents, &(0..count).filter(|_| random.u8(..4) > 0).collect::<Vec<_>>());
    }
}

#[test]
fn rows_are_found_in_many_groups() {
    let site = Site::new();
    let documents = numbered(57, 400_000);
    let store = site.open();
    let file = store.write("large", &documents, &[]).unwrap();
    check(&*store, &file, &documents, &[2, 3, 30, 56]);
    check(&*store, &file, &documents, &(0..57).collect::<Vec<_>>());
    assert!(store.read_rows(&file, &[57]).unwrap_err().0.contains("has no row 57"));
}

#[test]
fn documents_may_have_more_fields_than_a_file_has_columns() {
    let site = Site::new();
    // The long names also make the footer larger than the first read.
    let documents = [packed::encode(&Datum::object(
        (0..400).map(|field| (format!("{field:0250}"), Datum::Number(field.into()))),
    ))];
    let file = site.open().write("wide", &documents, &[]).unwrap();
    check(&*site.open(), &file, &documents, &[0]);
}

#[test]
fn swapped_chunks_of_an_encrypted_file_lose_only_their_rows() {
    let site = Site::new();
    let mut random = Rng::with_seed(1);
    let mut document = |_| {
        let mut bytes = vec![0; 200_000];
        random.fill(&mut bytes);
        packed::encode(&Datum::object([("a", Datum::Binary(bytes.into()))]))
    };
    let documents: Vec<_> = (0..30).map(&mut document).collect();
    let file = site.open().write_with_key("file", &documents, &[], Some(Key::random())).unwrap();
    assert!(site.open().read_rows(&file, &(0..30).collect::<Vec<_>>()).unwrap() == documents);
    let mut stored = fs::read(site.path("file")).unwrap();
    assert!(stored.len() as u64 == file.bytes && !stored.starts_with(b"PAR1"));
    stored[..2 * 65_576].rotate_left(65_576);
    fs::write(site.path("file"), stored).unwrap();
    let loss = site.open().verify(&file, Depth::Content).unwrap().unwrap();
    assert!(loss.includes(0) && !loss.includes(29));
    assert!(site.open().read_rows(&file, &[0]).unwrap_err().0.contains("damaged"));
    assert!(site.open().read_rows(&file, &[29]).unwrap() == documents[29..]);
}

#[test]
fn any_damage_is_an_error() {
    let site = Site::new();
    let file = site.open().write("file", &numbered(5, 3), &[]).unwrap();
    site.open().write("other", &numbered(5, 4), &[]).unwrap();
    let original = fs::read(site.path("file")).unwrap();
    let assert_refused = |reason: &str| {
        let store = site.open();
        let message = store.read_rows(&file, &[1]).unwrap_err().0;
        assert!(message.contains(reason) && message.contains("`file` of storage `disk`"), "{message}");
        assert_eq!(
            store.read_columns(&file, &[1], &[&path(&["id"]), &path(&["a"]), &path(&["b"])]).unwrap_err().0,
            message
        );
    };
    let flipped = ("PAR1".len()..original.len()).map(|position| {
        let mut bytes = original.clone();
        bytes[position] ^= 1 << (position % 8);
        bytes
    });
    for bytes in flipped.chain([
        Vec::new(),
        original[1..].to_vec(),
        original.repeat(2),
        fs::read(site.path("other")).unwrap(),
    ]) {
        fs::write(site.path("file"), bytes).unwrap();
        assert_refused("damaged");
    }
    fs::remove_file(site.path("file")).unwrap();
    assert_refused("missing");
}

#[test]
fn a_column_is_read_without_the_others() {
    let site = Site::new();
    let file = site.open().write("file", &numbered(5, 3), &[]).unwrap();
    let mut bytes = fs::read(site.path("file")).unwrap();
    bytes["PAR1".len()] ^= 1;
    fs::write(site.path("file"), bytes).unwrap();
    assert!(site.open().read_columns(&file, &[3], &[&path(&["a"])]).is_err());
    assert_eq!(site.open().read_columns(&file, &[3], &[&path(&["id"])]).unwrap()[0].payloads(), [3.0]);
}

#[test]
fn deleting_removes_drafts_and_empty_directories() {
    let site = Site::new();
    let store = site.open();
    store.delete("never/written").unwrap();
    store.write_probe("table/ann/1", b"1").unwrap();
    store.write_probe("table/bob/2", b"2").unwrap();
    fs::write(site.path("table/ann/1.partial"), "interrupted").unwrap();
    store.delete("table/ann/1").unwrap();
    assert!(!site.path("table/ann").exists());
    assert_eq!(store.read_probe("table/bob/2").unwrap(), "2");
    store.delete("table/bob/2").unwrap();
    assert_eq!(fs::read_dir(site.path("")).unwrap().count(), 0);
    assert!(store.write_probe("../beside", b"").unwrap_err().0.contains("path is invalid"));
}
