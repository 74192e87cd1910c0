//! Key files and sealed files: bytes without the key open nothing, and any content returns unless it was altered.

use std::io::{self, Read, Write};

use photondb_seal::{ChunkDecoder, Key, KeyRing, SealedReader, SealedWriter};

/// The bytes of a sealed file before its first chunk.
const HEADER_BYTES: usize = 80;

pub fn check(input: &[u8]) {
    let keys = KeyRing::parse(input).or_else(|_| KeyRing::parse(&[b'1'; 64])).expect("a key");
    let open = |file: &[u8]| {
        let mut content = Vec::new();
        SealedReader::new(file, Some(&keys))?.read_to_end(&mut content)?;
        io::Result::Ok(content)
    };
    let mut writer = SealedWriter::new(Vec::new(), Some(&keys)).expect("it is in memory");
    writer.write_all(input).expect("it is in memory");
    let mut file = writer.finish().expect("it is in memory");
    assert_eq!(open(&file).expect("it is intact"), input);

    assert!(open(input).is_err());
    assert!(open(&[&file[..HEADER_BYTES], input].concat()).is_err());
    assert!(ChunkDecoder::new(Key::random()).push(input).unwrap_or_default().is_empty());
    let position = input.iter().map(|byte| usize::from(*byte)).sum::<usize>() % file.len();
    file[position] ^= 1;
    assert!(open(&file).is_err() && open(&file[..position]).is_err());
}
