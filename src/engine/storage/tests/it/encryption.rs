//! Encrypted disks: nothing is readable, and changes are refused even if their checksums are right.

use std::sync::Arc;

use photondb_seal::KeyRing;
use photondb_storage::{
    Batch, Disk, DiskEngine, Engine, OpenOptions, SimulatedDisk, StorageError, TreeId, check_disk, with_keys,
};

const PLANTED: &[u8] = b"planted!";
const LOG: &str = "log-0000000000000001";

fn keyed(disk: &SimulatedDisk, digit: Option<u8>) -> Arc<dyn Disk> {
    with_keys(Arc::new(disk.clone()), digit.map(|digit| KeyRing::parse(&[digit; 64]).unwrap()).as_ref())
}

fn open(disk: &SimulatedDisk, digit: Option<u8>) -> Result<DiskEngine, StorageError> {
    DiskEngine::open(OpenOptions { background: false, ..OpenOptions::new(keyed(disk, digit)) })
}

fn filled(digit: Option<u8>, count: u32) -> (SimulatedDisk, DiskEngine) {
    let disk = SimulatedDisk::new();
    let engine = open(&disk, digit).unwrap();
    let mut batch = Batch::new();
    batch.put(TreeId(1), PLANTED, PLANTED.repeat(10_000));
    for number in 0..count {
        batch.put(TreeId(2), number.to_be_bytes(), PLANTED);
    }
    engine.commit(batch).unwrap();
    (disk, engine)
}

#[test]
fn files_reveal_nothing_and_are_hardly_larger() {
    let [plain, sealed] = [None, Some(b'1')].map(|digit| {
        let (disk, engine) = filled(digit, 150_000);
        engine.checkpoint().unwrap();
        for name in ["data", LOG] {
            let bytes = disk.contents(name).unwrap();
            assert_eq!(String::from_utf8_lossy(&bytes).contains("planted!"), digit.is_none(), "{name}");
            assert_eq!(bytes[8], if digit.is_some() { 5 } else { 4 });
        }
        disk.contents("data").unwrap().len()
    });
    assert!(sealed * 100 <= plain * 105, "{sealed} and {plain}");
}

#[test]
fn keys_that_do_not_fit_change_nothing() {
    for (own, other) in [(Some(b'1'), None), (Some(b'1'), Some(b'2')), (None, Some(b'1'))] {
        let (disk, _engine) = filled(own, 1);
        let before = disk.operations();
        assert!(open(&disk, other).err().unwrap().to_string().contains("encryption key"));
        assert_eq!(disk.operations(), before);
    }
}

#[test]
fn an_altered_last_record_is_damage_and_not_the_end() {
    let (disk, _engine) = filled(Some(b'1'), 1);
    let mut log = disk.contents(LOG).unwrap();
    // After the header of the segment, and a time.
    let start = 72;
    let [salt, length] = [28, start].map(|at| u32::from_le_bytes(log[at..at + 4].try_into().unwrap()));
    let frame = &mut log[start..start + 32 + length as usize];
    frame[100] ^= 1;
    let checksum = crc32c::crc32c_append(crc32c::crc32c_append(salt, &frame[..4]), &frame[8..]);
    frame[4..8].copy_from_slice(&checksum.to_le_bytes());
    disk.set_contents(LOG, log);
    assert!(open(&disk, Some(b'1')).err().unwrap().to_string().contains("altered"));
    assert!(check_disk(&keyed(&disk, Some(b'1'))).unwrap().problems[0].contains("altered"));
}

#[test]
fn altered_superblocks_are_refused() {
    let (disk, _engine) = filled(Some(b'1'), 1);
    let mut data = disk.contents("data").unwrap();
    for block in data.chunks_mut(4096).take(2) {
        block[24] ^= 1;
        let checksum = crc32c::crc32c_append(crc32c::crc32c(&block[..12]), &block[16..]);
        block[12..16].copy_from_slice(&checksum.to_le_bytes());
    }
    disk.set_contents("data", data);
    assert!(open(&disk, Some(b'1')).err().unwrap().to_string().contains("both superblocks"));
}

#[test]
fn an_altered_slot_with_the_same_checksum_is_refused() {
    let (disk, engine) = filled(Some(b'1'), 1);
    engine.checkpoint().unwrap();
    let mut data = disk.contents("data").unwrap();
    // The polynomial of CRC32C, in the large value.
    for (byte, change) in data[9000..].iter_mut().zip([0xf1, 0x76, 0xec, 0x05, 0x01]) {
        *byte ^= change;
    }
    disk.set_contents("data", data);
    let read = open(&disk, Some(b'1')).unwrap().snapshot().get(TreeId(1), PLANTED);
    assert!(read.unwrap_err().to_string().contains("altered"));
}
