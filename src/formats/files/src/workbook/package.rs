//! Checking the ZIP archive of a workbook before its XML is parsed.

use std::io::Read;

use photondb_base::Cancel;
use zip::ZipArchive;

use super::damaged;
use crate::message::excerpt;
use crate::source::{Cancellable, Seekable};

const MIB: u64 = 1024 * 1024;
/// Maximum size of all XML. A million rows of 50 columns have about half of it.
pub const UNPACKED_BYTES_MAX: u64 = 4096 * MIB;
/// Maximum sizes of the parts that are kept in memory.
const PART_BYTES_MAX: [(&str, u64); 3] =
    [("sharedstrings.xml", 512 * MIB), ("styles.xml", 32 * MIB), ("workbook.xml", 32 * MIB)];
/// XML beyond `ALLOWANCE_BYTES` may be this many times the size of its packed form. Sheets reach about 30.
const RATIO_MAX: u64 = 200;
const ALLOWANCE_BYTES: u64 = 32 * MIB;
/// A block of this length without a tag is no cell: these have at most 32,767 characters.
const BLOCK_BYTES: u64 = MIB;

/// Returns a message if the archive is no workbook, too large, or damaged. The parser stops before the
/// end of each part, so it would not notice a wrong checksum.
pub fn check(file: &mut Seekable, cancel: &Cancel) -> Result<(), String> {
    let mut archive = ZipArchive::new(file).map_err(damaged)?;
    let mut parts = Vec::new();
    let mut packed_bytes = 0_u64;
    for index in 0..archive.len() {
        let part = archive.by_index_raw(index).map_err(damaged)?;
        let name = String::from_utf8_lossy(part.name_raw()).to_ascii_lowercase();
        if name == "content.xml" || name.ends_with("workbook.bin") {
            return Err(
                "only workbooks of the format .xlsx can be read: save this file as .xlsx or CSV".to_owned()
            );
        }
        packed_bytes = packed_bytes.saturating_add(part.compressed_size());
        parts.push((name, part.size()));
    }
    if !parts.iter().any(|(name, _)| name.contains("workbook")) {
        return Err("this is a ZIP archive without a workbook: extract it".to_owned());
    }
    check_sizes(&parts, packed_bytes)?;
    for (index, (name, bytes)) in parts.iter().enumerate() {
        let input = archive.by_index(index).map_err(damaged)?;
        check_content(name, *bytes, Cancellable { input, cancel: cancel.clone() })?;
    }
    Ok(())
}

/// The message for something that exceeds a limit.
pub fn too_large(what: &str, bytes: u64, bytes_max: u64) -> String {
    format!(
        "the workbook is too large: {what} unpacks to {} MiB, and the limit is {} MiB; save the sheet as CSV",
        bytes.div_ceil(MIB),
        bytes_max / MIB
    )
}

fn check_sizes(parts: &[(String, u64)], packed_bytes: u64) -> Result<(), String> {
    let total = parts.iter().fold(0_u64, |total, (_, bytes)| total.saturating_add(*bytes));
    let total_max = packed_bytes.saturating_mul(RATIO_MAX).clamp(ALLOWANCE_BYTES, UNPACKED_BYTES_MAX);
    if total > total_max {
        return Err(too_large("the file", total, total_max));
    }
    for (end, bytes_max) in PART_BYTES_MAX {
        if let Some((_, bytes)) = parts.iter().find(|(name, bytes)| name.ends_with(end) && *bytes > bytes_max)
        {
            return Err(too_large(end, *bytes, bytes_max));
        }
    }
    Ok(())
}

/// Reads a part to its end, at which its checksum is verified.
fn check_content(name: &str, declared_bytes: u64, mut input: impl Read) -> Result<(), String> {
    let has_cells = name.contains("worksheets") || name.contains("sharedstrings");
    let mut block = Vec::new();
    let mut total = 0;
    loop {
        block.clear();
        let count = input.by_ref().take(BLOCK_BYTES).read_to_end(&mut block).map_err(damaged)? as u64;
        total += count;
        if total > declared_bytes {
            return Err(damaged(format!("`{}` is longer than its entry says", excerpt(name))));
        }
        if count < BLOCK_BYTES {
            return Ok(());
        }
        if has_cells && !block.contains(&b'<') {
            return Err(damaged(format!("a cell is longer than {BLOCK_BYTES} bytes")));
        }
    }
}
