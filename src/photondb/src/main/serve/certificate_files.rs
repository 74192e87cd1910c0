//! Notices when the files of certificates are replaced, as Kubernetes does with renewed ones.

use std::fs;
use std::path::PathBuf;
use std::time::{Duration, SystemTime};

use photondb::ServerOptions;
use tokio::time::sleep;

/// Interval at which the files are checked.
const PERIOD: Duration = Duration::from_secs(60);

/// The files with the certificates and keys of a server.
pub struct CertificateFiles {
    /// Each file, and when it was last modified.
    files: Vec<(PathBuf, Option<SystemTime>)>,
    period: Duration,
}

impl CertificateFiles {
    /// The files that a server reads.
    pub fn of(options: &ServerOptions) -> Self {
        let files = [&options.driver_tls, &options.http_tls].into_iter().flatten();
        let paths = files.flat_map(|files| {
            [Some(&files.certificate), Some(&files.key), files.client_authorities.as_ref()]
        });
        Self::new(paths.flatten().cloned(), PERIOD)
    }

    fn new(paths: impl Iterator<Item = PathBuf>, period: Duration) -> Self {
        let mut files: Vec<_> = paths.map(|path| (path, None)).collect();
        files.iter_mut().for_each(|(path, modified)| *modified = modified_at(path));
        Self { files, period }
    }

    /// Waits until a file is replaced. Without files, waits for ever.
    pub async fn replaced(&mut self) {
        loop {
            sleep(self.period).await;
            let mut is_replaced = false;
            for (path, known) in &mut self.files {
                let modified = modified_at(path);
                // While a file is being replaced, it can be missing.
                if modified.is_some() && modified != *known {
                    *known = modified;
                    is_replaced = true;
                }
            }
            if is_replaced {
                return;
            }
        }
    }
}

fn modified_at(path: &PathBuf) -> Option<SystemTime> {
    fs::metadata(path).and_then(|metadata| metadata.modified()).ok()
}

#[cfg(test)]
mod tests {
    use tokio::time::timeout;

    use super::*;

    #[tokio::test]
    async fn replaced_files_are_noticed() {
        let folder = tempfile::tempdir().expect("a folder");
        let (old, new, link) =
            (folder.path().join("old"), folder.path().join("new"), folder.path().join("link"));
        fs::write(&old, "old").expect("written");
        std::os::unix::fs::symlink(&old, &link).expect("a link");
        let mut files = CertificateFiles::new([link.clone()].into_iter(), Duration::from_millis(5));
        let (moment, patience) = (Duration::from_millis(100), Duration::from_secs(60));
        let mut is_replaced = async |within| timeout(within, files.replaced()).await.is_ok();
        assert!(!is_replaced(moment).await);
        fs::remove_file(&link).expect("removed");
        assert!(!is_replaced(moment).await);
        fs::write(&new, "new").expect("written");
        std::os::unix::fs::symlink(&new, &link).expect("a link");
        assert!(is_replaced(patience).await);
        assert!(!is_replaced(moment).await);
    }
}
