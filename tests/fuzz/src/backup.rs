//! The reader of backups. Every input is treated as a complete file, and as the contents of a file
//! that is otherwise valid. That file is built according to `docs/format-backup.md` without using
//! the writer. The input is also read as the name of a file.

use std::io::{Cursor, Read};

use photondb_backup::{BackupError, BackupItem, BackupReader, TimelineName};
use photondb_storage::Batch;

use crate::pieces::{Cut, cuttings};

const HEADER_BYTES: usize = 80;
const VERSION: u32 = 1;
const PLAIN: u8 = 0;
const TOTALS: u8 = 2;
const MESSAGE_BYTES_MAX: usize = 8192;

pub(crate) fn check(bytes: &[u8]) {
    read_every_way(bytes);
    // A continuous backup removes files by the names that it prints.
    let text = String::from_utf8_lossy(bytes);
    assert!(TimelineName::parse(&text).is_none_or(|name| name.to_string() == text));
    if let [kind, items, trees, block_bytes, content @ ..] = bytes {
        let file = file(*kind % 2 + 1, u64::from(*items), u64::from(*trees), *block_bytes, content);
        read_every_way(&file);
    }
}

/// Returns a file that is valid except for the contents.
fn file(kind: u8, items: u64, trees: u64, block_bytes: u8, content: &[u8]) -> Vec<u8> {
    let start = 7u64;
    let end = if kind == 1 { start } else { start + items };
    let mut out = vec![0; HEADER_BYTES];
    out[..8].copy_from_slice(b"PHOTOBAK");
    out[8..12].copy_from_slice(&VERSION.to_le_bytes());
    out[16] = kind;
    out[24..32].copy_from_slice(&start.to_le_bytes());
    out[40..48].copy_from_slice(&end.to_le_bytes());
    out[64..72].copy_from_slice(&items.to_le_bytes());
    let seed = crc32c::crc32c_append(crc32c::crc32c(&out[..12]), &out[16..]);
    out[12..16].copy_from_slice(&seed.to_le_bytes());
    let mut blocks = 0u32;
    for piece in content.chunks(usize::from(block_bytes) + 1) {
        put_block(&mut out, seed, blocks, PLAIN, piece);
        blocks += 1;
    }
    let mut totals = Vec::new();
    for number in [items, trees, content.len() as u64, 0, 0] {
        totals.extend_from_slice(&number.to_le_bytes());
    }
    totals.extend_from_slice(&blocks.to_le_bytes());
    totals.extend_from_slice(&crc32c::crc32c(content).to_le_bytes());
    put_block(&mut out, seed, blocks, TOTALS, &totals);
    out
}

fn put_block(out: &mut Vec<u8>, seed: u32, number: u32, form: u8, stored: &[u8]) {
    let length = (stored.len() as u32).to_le_bytes();
    let mut rest = [number.to_le_bytes(), length, [form, 0, 0, 0], [0; 4]].concat();
    rest.extend_from_slice(stored);
    let checksum = crc32c::crc32c_append(crc32c::crc32c_append(seed, &length), &rest);
    out.extend_from_slice(&length);
    out.extend_from_slice(&checksum.to_le_bytes());
    out.extend_from_slice(&rest);
}

/// The result must not depend on how the input is divided.
fn read_every_way(bytes: &[u8]) {
    let at_once = read(Cursor::new(bytes));
    for pieces in cuttings(bytes) {
        assert_eq!(at_once, read(Cut::new(pieces)), "in pieces");
    }
    for item in &at_once.0 {
        if let BackupItem::Record { record, .. } | BackupItem::Rows { record, .. } = item
            && let Some(batch) = Batch::unseal(record)
        {
            // Pushes count in the length, but only become operations when an engine appends them.
            let counts = |batch: &Batch| (batch.operations().count(), batch.len());
            let (operations, length) = counts(&batch);
            assert!(operations <= length);
            if let Ok(sealed) = batch.seal() {
                assert_eq!(Batch::unseal(&sealed).as_ref().map(counts), Some((operations, length)));
            }
        }
    }
}

fn read(input: impl Read) -> (Vec<BackupItem>, Option<String>) {
    let mut items = Vec::new();
    let mut reader = match BackupReader::open("file", input) {
        Ok(reader) => reader,
        Err(error) => return (items, Some(message(&error))),
    };
    loop {
        match reader.next_item() {
            Ok(Some(item)) => items.push(item),
            Ok(None) => {
                let totals = reader.totals().expect("all was read");
                let counted =
                    items.iter().filter(|item| !matches!(item, BackupItem::Rows { .. })).count() as u64;
                assert_eq!((totals.items, reader.header().items), (counted, counted));
                return (items, None);
            }
            Err(error) => return (items, Some(message(&error))),
        }
    }
}

fn message(error: &BackupError) -> String {
    let message = error.to_string();
    assert!(message.len() < MESSAGE_BYTES_MAX, "a message must be readable");
    message
}
