//! A disk with other encryption keys. The engine does the sealing, so all bytes pass unchanged.

use std::io;
use std::sync::Arc;

use photondb_seal::KeyRing;

use super::{Disk, DiskFile, DiskSpace, Traffic};

/// The same disk with these [keys](Disk::keys).
pub fn with_keys(disk: Arc<dyn Disk>, keys: Option<&KeyRing>) -> Arc<dyn Disk> {
    if disk.keys() == keys { disk } else { Arc::new(KeyedDisk { disk, keys: keys.cloned() }) }
}

struct KeyedDisk {
    disk: Arc<dyn Disk>,
    keys: Option<KeyRing>,
}

impl Disk for KeyedDisk {
    fn keys(&self) -> Option<&KeyRing> {
        self.keys.as_ref()
    }

    fn open(&self, name: &str) -> io::Result<Arc<dyn DiskFile>> {
        self.disk.open(name)
    }

    fn create(&self, name: &str) -> io::Result<Arc<dyn DiskFile>> {
        self.disk.create(name)
    }

    fn list(&self) -> io::Result<Vec<String>> {
        self.disk.list()
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        self.disk.remove(name)
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        self.disk.rename(from, to)
    }

    fn sync_directory(&self) -> io::Result<()> {
        self.disk.sync_directory()
    }

    fn traffic(&self) -> Traffic {
        self.disk.traffic()
    }

    fn close(&self) {
        self.disk.close();
    }

    fn space(&self) -> Option<DiskSpace> {
        self.disk.space()
    }
}
