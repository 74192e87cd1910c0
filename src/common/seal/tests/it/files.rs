//! Sealed files.

use std::io::{self, Read, Write};

use photondb_seal::{ChunkDecoder, Key, KeyRing, SealedReader, SealedWriter};
use proptest::prelude::proptest;

fn keys() -> KeyRing {
    KeyRing::parse(&[b'1'; 64]).unwrap()
}

fn sealed(parts: &[&[u8]]) -> Vec<u8> {
    let mut writer = SealedWriter::new(Vec::new(), Some(&keys())).unwrap();
    for part in parts {
        writer.write_all(part).unwrap();
        writer.flush().unwrap();
    }
    writer.finish().unwrap()
}

fn opened(file: &[u8]) -> io::Result<Vec<u8>> {
    let mut content = Vec::new();
    SealedReader::new(file, Some(&keys()))?.read_to_end(&mut content)?;
    Ok(content)
}

proptest! {
    #[test]
    fn content_returns_at_the_borders_of_chunks(chunks in 0..3usize, more in 0..3usize, step in 500..99_000usize) {
        let content: Vec<u8> = (0..251).cycle().take((chunks * 65_536 + more).saturating_sub(1)).collect();
        assert_eq!(opened(&sealed(&[&content])).unwrap(), content);
        let key = Key::random();
        let mut writer = SealedWriter::without_header(Vec::new(), key);
        writer.write_all(&content).unwrap();
        let mut decoder = ChunkDecoder::new(key);
        let parts: Vec<_> = writer.finish().unwrap().chunks(step).map(|part| decoder.push(part).unwrap()).collect();
        assert_eq!(parts.concat(), content);
    }
}

#[test]
fn every_change_is_refused() {
    let file = sealed(&[b"first!", b"second"]);
    assert_eq!(opened(&file).unwrap(), b"first!second");
    for position in 0..file.len() {
        let mut altered = file.clone();
        altered[position] ^= 0x80;
        assert!(opened(&altered).is_err() && opened(&file[..position]).is_err(), "{position}");
    }
    let mut swapped = file;
    swapped[80..180].rotate_left(50);
    assert!(opened(&swapped).is_err());
}

#[test]
fn equal_pieces_differ_when_they_are_sealed() {
    let key = Key::random();
    assert_ne!(key.seal(b"here", &[0; 32])[24..56], key.seal(b"here", &[0; 32])[24..56]);
    assert_eq!(key.open(b"there", &key.seal(b"here", b"text")), None);
}
