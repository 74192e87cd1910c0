//! The size of the page cache.

use std::fs;
use std::process::Command;
use std::str::FromStr;
use std::sync::OnceLock;

use thiserror::Error;

const MEGABYTE: u64 = 1024 * 1024;
/// Minimum size in bytes.
const CACHE_BYTES_MIN: u64 = 16 * MEGABYTE;
/// Size in bytes if the machine's memory is unknown.
const CACHE_BYTES_FALLBACK: u64 = 256 * MEGABYTE;

/// The size of the page cache.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum CacheSize {
    /// Half of the memory of the machine or the container.
    #[default]
    Automatic,
    /// A size in bytes.
    Bytes(u64),
}

/// An invalid size.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum CacheSizeError {
    /// The text is not a size.
    #[error("`{0}` is not a size; use megabytes (512), a unit (512MB, 2GB) or `auto`")]
    Unreadable(String),
    /// The size is too small.
    #[error("the cache needs at least {} MB", CACHE_BYTES_MIN / MEGABYTE)]
    TooSmall,
}

impl CacheSize {
    /// The size in bytes, if it is not chosen automatically.
    #[doc(hidden)]
    pub fn given_bytes(self) -> Option<u64> {
        match self {
            Self::Automatic => None,
            Self::Bytes(bytes) => Some(bytes),
        }
    }

    /// Returns the size in bytes on this machine.
    pub fn bytes(self) -> u64 {
        match self {
            Self::Automatic => {
                memory_bytes().map_or(CACHE_BYTES_FALLBACK, |memory| (memory / 2).max(CACHE_BYTES_MIN))
            }
            Self::Bytes(bytes) => bytes,
        }
    }
}

impl FromStr for CacheSize {
    type Err = CacheSizeError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let text = text.trim();
        if text.eq_ignore_ascii_case("auto") {
            return Ok(Self::Automatic);
        }
        let bytes = parse_bytes(text).ok_or_else(|| CacheSizeError::Unreadable(text.to_owned()))?;
        if bytes < CACHE_BYTES_MIN {
            return Err(CacheSizeError::TooSmall);
        }
        Ok(Self::Bytes(bytes))
    }
}

/// Parses a size and returns it in bytes. Without a unit, it is in megabytes.
pub(crate) fn parse_bytes(text: &str) -> Option<u64> {
    let digits = text.find(|c: char| !c.is_ascii_digit() && c != '.').unwrap_or(text.len());
    let (number, unit) = text.split_at(digits);
    let number: f64 = number.parse().ok()?;
    let unit = match unit.trim().to_ascii_lowercase().as_str() {
        "" | "m" | "mb" | "mib" => MEGABYTE,
        "b" => 1,
        "k" | "kb" | "kib" => 1024,
        "g" | "gb" | "gib" => 1024 * MEGABYTE,
        "t" | "tb" | "tib" => 1024 * 1024 * MEGABYTE,
        _ => return None,
    };
    Some((number * unit as f64) as u64)
}

/// Returns the memory of the machine or, if it is smaller, of the container, in bytes.
pub fn memory_bytes() -> Option<u64> {
    static BYTES: OnceLock<Option<u64>> = OnceLock::new();
    *BYTES.get_or_init(|| [machine_bytes(), container_bytes()].into_iter().flatten().min())
}

fn machine_bytes() -> Option<u64> {
    if cfg!(target_os = "macos") { macos_machine_bytes() } else { linux_machine_bytes() }
}

/// macOS has no `/proc`. Asking its program once saves an unsafe call of the C library.
fn macos_machine_bytes() -> Option<u64> {
    let output = Command::new("/usr/sbin/sysctl").args(["-n", "hw.memsize"]).output().ok()?;
    str::from_utf8(&output.stdout).ok()?.trim().parse().ok()
}

fn linux_machine_bytes() -> Option<u64> {
    let text = fs::read_to_string("/proc/meminfo").ok()?;
    let line = text.lines().find(|line| line.starts_with("MemTotal:"))?;
    let kilobytes: u64 = line.split_whitespace().nth(1)?.parse().ok()?;
    Some(kilobytes * 1024)
}

/// Returns the smallest memory limit of the process's control group and its parents, in bytes.
fn container_bytes() -> Option<u64> {
    let groups = fs::read_to_string("/proc/self/cgroup").unwrap_or_default();
    let mut files = vec![
        "/sys/fs/cgroup/memory.max".to_owned(),
        "/sys/fs/cgroup/memory/memory.limit_in_bytes".to_owned(),
    ];
    for line in groups.lines() {
        let mut parts = line.splitn(3, ':');
        let (Some(_), Some(controllers), Some(path)) = (parts.next(), parts.next(), parts.next()) else {
            continue;
        };
        let (root, file) = match controllers {
            "" => ("/sys/fs/cgroup", "memory.max"),
            list if list.split(',').any(|name| name == "memory") => {
                ("/sys/fs/cgroup/memory", "memory.limit_in_bytes")
            }
            _ => continue,
        };
        let mut path = path.trim_end_matches('/');
        while !path.is_empty() {
            files.push(format!("{root}{path}/{file}"));
            path = path.rsplit_once('/').map_or("", |(parent, _)| parent);
        }
    }
    // The value "max" means that there is no limit, and does not parse as a number.
    files.iter().filter_map(|file| fs::read_to_string(file).ok()?.trim().parse().ok()).min()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sizes_are_parsed_with_units() {
        let bytes = |text: &str| text.parse::<CacheSize>();
        assert_eq!(bytes("auto"), Ok(CacheSize::Automatic));
        assert_eq!(bytes("512"), Ok(CacheSize::Bytes(512 * MEGABYTE)));
        assert_eq!(bytes("512MB"), bytes("512"));
        assert_eq!(bytes("1.5 GB"), bytes("1536m"));
        assert_eq!(bytes("3"), Err(CacheSizeError::TooSmall));
        assert_eq!(bytes("much"), Err(CacheSizeError::Unreadable("much".to_owned())));
        assert!(CacheSize::Automatic.bytes() >= CACHE_BYTES_MIN);
    }
}
