//! Downloads, and the thumbnails that they ask for.

use std::time::Duration;

use bytes::Bytes;
use photondb_datum::Datum;
use photondb_table::FileLimits;
use photondb_table::files::{self, DATA, PART_BYTES};
use tokio::sync::Semaphore;

use super::store::{Store, transact};
use super::{FileAccess, FileError, Result, StoredFile};
use crate::context::Context;

/// The size of the largest image that gets thumbnails.
const IMAGE_BYTES_MAX: u64 = 64 << 20;
/// Time for which a request waits for its thumbnail, also behind others.
const THUMBNAIL_TIMEOUT: Duration = Duration::from_secs(30);
/// The field of a thumbnail's part with the reason why the image has none.
const FAILURE: &str = "error";

/// A decoded image takes hundreds of megabytes, so a process has only one at a time.
static DECODING: Semaphore = Semaphore::const_new(1);

/// Returns an image whose longer side has at most so many pixels, or the reason why there is none.
pub type MakeThumbnail = fn(&[u8], u32) -> std::result::Result<Vec<u8>, String>;

impl FileAccess {
    pub(super) fn open(&self, id: &str, thumbnail: Option<u32>) -> Result<StoredFile> {
        let reader = self.database.executor.file_reader(&self.principal);
        let declares =
            |limits: &FileLimits| thumbnail.is_none_or(|pixels| limits.thumbnails.contains(&pixels));
        let find = |is_wanted: &dyn Fn(&FileLimits) -> bool| match uuid::Uuid::try_parse(id) {
            Ok(_) => reader.find(id, is_wanted),
            Err(_) => Ok(None),
        };

        let file = match (find(&declares)?, thumbnail) {
            (Some(file), _) => file,
            (None, None) => self.own_upload(&Store::open(&self.database)?, id)?,
            (None, Some(pixels)) if find(&|_| true)?.is_some() => {
                return Err(FileError::Invalid(format!(
                    "The file's column declares no thumbnail of {pixels} pixels."
                )));
            }
            (None, Some(_)) => return Err(FileError::NotFound),
        };
        StoredFile::of(&file).ok_or(FileError::NotFound)
    }

    /// A file with its thumbnail, or else with its first part.
    pub(super) fn start(&self, id: &str, thumbnail: Option<u32>) -> Result<(StoredFile, Bytes)> {
        let file = self.open(id, thumbnail)?;
        let number = thumbnail.map_or(0, |pixels| -i64::from(pixels));
        Ok((file, Store::open(&self.database)?.bytes(id, number)?))
    }

    pub(super) fn part(&self, id: &str, number: i64) -> Result<Bytes> {
        let thumbnail = (number < 0).then(|| u32::try_from(number.unsigned_abs()).unwrap_or(u32::MAX));
        self.open(id, thumbnail)?;
        Store::open(&self.database)?.bytes(id, number)
    }

    pub(super) async fn make_thumbnail(&self, context: &Context, id: String, pixels: u32) -> Result<()> {
        let missing = || FileError::WrongType("This build of the server makes no thumbnails.".to_owned());
        let make = *context.process.thumbnails.get().ok_or_else(missing)?;
        let making = async {
            // The worker keeps the permit, also if the request has ended.
            let permit = DECODING.acquire().await;
            self.write(context, move |access| {
                let _permit = permit;
                access.store_thumbnail(&id, pixels, make)
            })
            .await
        };
        tokio::time::timeout(THUMBNAIL_TIMEOUT, making).await.unwrap_or(Err(FileError::Busy))
    }

    /// A failure is stored, too, so that an image is decoded once for each size.
    fn store_thumbnail(&self, id: &str, pixels: u32, make: MakeThumbnail) -> Result<()> {
        let file = self.open(id, Some(pixels))?;
        let refusal = |reason: &str| FileError::WrongType(format!("The file has no thumbnail: {reason}."));
        if !file.media_type.starts_with("image/") {
            return Err(refusal("it is no image"));
        }
        if file.size > IMAGE_BYTES_MAX {
            return Err(refusal(&format!("it is larger than {} MiB", IMAGE_BYTES_MAX >> 20)));
        }

        let store = Store::open(&self.database)?;
        let number = -i64::from(pixels);
        if let Some(part) = store.part(id, number)? {
            return part
                .get(FAILURE)
                .map_or(Ok(()), |reason| Err(refusal(reason.as_str().unwrap_or_default())));
        }

        let mut image = Vec::with_capacity(file.size as usize);
        for part in 0..file.size.div_ceil(PART_BYTES as u64) {
            image.extend_from_slice(&store.bytes(id, part as i64)?);
        }
        let made = make(&image, pixels);
        let content = match &made {
            Ok(thumbnail) => (DATA, Datum::Binary(Bytes::copy_from_slice(thumbnail))),
            Err(reason) => (FAILURE, reason.as_str().into()),
        };
        transact(&self.database, |store| {
            // The removal of the file may have begun, and would miss this part.
            store.record(id)?.as_ref().and_then(files::value_of).ok_or(FileError::NotFound)?;
            store.put_part(id, number, content.clone())
        })?;
        made.map(drop).map_err(|reason| refusal(&reason))
    }
}
