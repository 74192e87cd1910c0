//! Uploads. Each part is committed together with the record that counts it, and the next one waits until it is durable.
//! So an upload delays another commit by one part at most.

use bytes::Bytes;
use photondb_catalog::{KeyScope, Permission, Scope, State, Table};
use photondb_datum::{Datum, Object, Text};
use photondb_reql::ReqlError;
use photondb_table::files::{self, DATA, EXPIRES_AT, FILE_BYTES_MAX, PART_BYTES, UPLOADER};
use photondb_table::ids::IdKind;
use photondb_table::{Column, FileLimits};
use sha2::digest::common::hazmat::{SerializableState, SerializedState};
use sha2::{Digest, Sha256};

use super::store::{self, Store, expiry_ms, time, transact};
use super::{ColumnName, FileAccess, FileError, NewUpload, Result, StoredFile, Upload, media_type};
use crate::auth::now_ms;
use crate::database::OpenDatabase;

/// Time after its last bytes for which an upload waits for a row.
const UNCLAIMED_MS: u64 = 24 * 3600 * 1000;
/// Maximum number of unclaimed files of a restricted user.
const RESTRICTED_UPLOADS_MAX: usize = 500;
/// The same for other users.
const UPLOADS_MAX: u64 = 1_000_000;
/// Maximum length of a file's name, in bytes.
const NAME_BYTES_MAX: usize = 1024;
/// Uploads leave a fifth of the disk to other writes, but not more than this. Both are above the engine's reserve.
const SPARED_DISK_BYTES_MAX: u64 = 1 << 30;

/// The fields that only the record of an incomplete file has.
const LENGTH: &str = "length";
const BYTES_MAX: &str = "bytes_max";
const HASH_STATE: &str = "hash_state";

impl FileAccess {
    pub(super) fn begin(&self, new: &NewUpload) -> Result<Upload> {
        let visitor = || FileError::Forbidden("Log in to upload files.".to_owned());
        let uid = self.principal.uid().ok_or_else(visitor)?;
        check_name(&new.name)?;
        let media_type = media_type::announced(&new.name, new.media_type.as_deref())?;
        let announced = new.length.unwrap_or_default();
        let bytes_max = self.largest_accepted(new.column.as_ref(), &media_type)?;
        check_size(announced, bytes_max)?;
        self.check_room(announced)?;
        store::prepare(&self.database)?;

        let id = IdKind::UuidV7.generate().map_err(|error| ReqlError::internal(error.to_string()))?;
        let fields = [
            ("id", Datum::from(id.as_str())),
            ("name", new.name.as_str().into()),
            ("type", media_type.into()),
            ("size", number(0)),
            (UPLOADER, Datum::String(uid.clone())),
            (EXPIRES_AT, time(now_ms() + UNCLAIMED_MS)),
            (BYTES_MAX, number(bytes_max)),
        ];
        let length = new.length.map(|length| (LENGTH, number(length)));
        let record: Object =
            fields.into_iter().chain(length).map(|(name, value)| (Text::from(name), value)).collect();

        let upload = transact(&self.database, |store| {
            self.check_quota(store, &uid, &id, announced)?;
            store.put_record(record.clone())?;
            Ok(describe(&Datum::Object(record.clone())))
        })?;
        if new.length == Some(0) { self.append(&id, 0, &Bytes::new(), true) } else { Ok(upload) }
    }

    pub(super) fn append(&self, id: &str, offset: u64, bytes: &Bytes, is_last: bool) -> Result<Upload> {
        let filled = (offset % PART_BYTES as u64) as usize;
        let part = (offset / PART_BYTES as u64) as i64;
        if filled + bytes.len() > PART_BYTES || offset > FILE_BYTES_MAX {
            return Err(FileError::Invalid("The bytes reach beyond the end of a part.".to_owned()));
        }
        let end = offset + bytes.len() as u64;
        self.check_scope()?;
        self.check_room(bytes.len() as u64)?;

        transact(&self.database, |store| {
            let record = self.own_upload(store, id)?;
            let upload = describe(&record);
            if upload.offset != offset || upload.file.is_some() {
                // The reply to the same request may have been lost with a leader.
                let is_repeated = upload.offset == end && store.bytes(id, part)?.ends_with(bytes);
                return if is_repeated { Ok(upload) } else { Err(FileError::Offset(upload.offset)) };
            }
            self.check_growth(store, &record, end)?;

            let data = if filled == 0 {
                bytes.clone()
            } else {
                [&store.bytes(id, part)?[..], bytes].concat().into()
            };
            if !bytes.is_empty() {
                store.put_part(id, part, (DATA, Datum::Binary(data.clone())))?;
            }

            let mut hash = resume_hash(&record)?;
            hash.update(bytes);
            let fields = record.as_object().cloned().ok_or(FileError::NotFound)?;
            let fields = fields
                .with("size".into(), number(end))
                .with(EXPIRES_AT.into(), time(now_ms() + UNCLAIMED_MS));
            let fields = if upload.length.map_or(is_last, |length| length == end) {
                completed(fields, hash, &if part == 0 { data } else { store.bytes(id, 0)? })
            } else {
                fields.with(HASH_STATE.into(), Datum::Binary(hash.serialize().to_vec().into()))
            };
            store.put_record(fields.clone())?;
            Ok(describe(&Datum::Object(fields)))
        })
    }

    pub(super) fn status(&self, id: &str) -> Result<Upload> {
        Ok(describe(&self.own_upload(&Store::open(&self.database)?, id)?))
    }

    pub(super) fn cancel(&self, id: &str) -> Result<()> {
        self.check_scope()?;
        transact(&self.database, |store| self.own_upload(store, id).and_then(|_| store.condemn(id)))
    }

    pub(super) fn own_upload(&self, store: &Store<'_>, id: &str) -> Result<Datum> {
        let reader = self.database.executor.file_reader(&self.principal);
        store.record(id)?.filter(|record| reader.has_uploaded(record)).ok_or(FileError::NotFound)
    }

    /// A user's upload may have begun with another credential.
    fn check_scope(&self) -> Result<()> {
        if self.principal.limits().is_some_and(|limits| limits.scope == KeyScope::Readonly) {
            return Err(FileError::Forbidden("A key that only reads cannot change an upload.".to_owned()));
        }
        Ok(())
    }

    /// The size up to which the principal could put a file of some type into a column: the named one, or any.
    fn largest_accepted(&self, wanted: Option<&ColumnName>, media_type: &str) -> Result<u64> {
        let state = self.database.catalog.state();
        let mut columns: Vec<&FileLimits> = Vec::new();
        for table in state.tables_with_files()?.iter().filter(|table| self.may_write(&state, table)) {
            let is_wanted = |column: &&Column| {
                wanted.is_none_or(|ColumnName { db, table: name, column: field }| {
                    state.database_name(table) == **db && table.name == **name && column.name == **field
                })
            };
            columns.extend(table.declarations().file_columns().filter(is_wanted).map(|column| &column.files));
        }

        let Some(first) = columns.first() else {
            return Err(FileError::Forbidden(match wanted {
                Some(ColumnName { db, table, column }) => {
                    format!("`{db}.{table}.{column}` is no column of files in a table that you may write.")
                }
                None => "No table that you may write has a column of the type file.".to_owned(),
            }));
        };
        let is_unknown = media_type == media_type::UNKNOWN;
        let accepting = columns.iter().filter(|limits| {
            limits.allows_type(media_type) || is_unknown && media_type::may_reveal(&limits.types)
        });
        accepting.map(|limits| limits.bytes_max.unwrap_or(FILE_BYTES_MAX)).max().ok_or_else(|| {
            FileError::WrongType(match first.refusal(media_type, 0) {
                Some(problem) if columns.len() == 1 => format!("The column {problem}."),
                _ => format!("No column that you may write accepts files of the type {media_type}."),
            })
        })
    }

    fn may_write(&self, state: &State, table: &Table) -> bool {
        let scope = Scope::Table(table.database, table.id);
        let allowed = match self.limits {
            Some(_) if table.rules.is_none() => return false,
            Some(_) => state.check_access_under_rules(&self.principal, Permission::Write, scope),
            None => state.check_access(&self.principal, Permission::Write, scope),
        };
        allowed.is_ok() && !table.holds_deleted_rows()
    }

    /// Fails unless an upload may grow to a size. An announced length was checked at the start.
    fn check_growth(&self, store: &Store<'_>, record: &Datum, size: u64) -> Result<()> {
        match whole(record, LENGTH) {
            Some(length) if size > length => {
                Err(FileError::Invalid(format!("The upload has announced only {length} bytes.")))
            }
            Some(_) => Ok(()),
            None => {
                check_size(size, whole(record, BYTES_MAX).unwrap_or_default())?;
                self.check_quota(
                    store,
                    &self.principal.uid().unwrap_or_default(),
                    &files::id_of(record),
                    size,
                )
            }
        }
    }

    /// Fails unless the user may have the upload `id` with a size, besides their other unclaimed ones.
    fn check_quota(&self, store: &Store<'_>, uid: &str, id: &str, size: u64) -> Result<()> {
        let exceeded = |what: String| {
            let advice = "Write them into rows, or cancel their uploads";
            Err(FileError::TooLarge(format!(
                "Your files that are in no row yet may be {what} at most. {advice}."
            )))
        };
        let uploads = store.uploads_of(uid)?;
        let Some(limits) = &self.limits else {
            // Counted outside of the transaction, so that the parallel uploads of a service do not conflict.
            let count = self.database.sources.shards.count(&uploads)?;
            return if count >= UPLOADS_MAX { exceeded(format!("{UPLOADS_MAX} files")) } else { Ok(()) };
        };

        let mut others = store.first(uploads, RESTRICTED_UPLOADS_MAX + 1)?;
        others.retain(|other| files::id_of(other).as_str() != id);
        let taken: u64 =
            others.iter().map(|other| whole(other, LENGTH).unwrap_or(files::size_of(other))).sum();
        if others.len() >= RESTRICTED_UPLOADS_MAX {
            return exceeded(format!("{RESTRICTED_UPLOADS_MAX} files"));
        }
        if taken + size > limits.upload_bytes_max {
            return exceeded(format!("{} bytes", limits.upload_bytes_max));
        }
        Ok(())
    }

    fn check_room(&self, bytes: u64) -> Result<()> {
        // Earlier uploads take their place in the data file only at the next checkpoint. This is read first, so that a
        // checkpoint in between makes them count twice instead of not at all.
        let unwritten_bytes = self.database.sources.engine.statistics().dirty_bytes;
        let Some(disk) = self.database.sources.disk_room.as_ref().and_then(|measure| measure()) else {
            return Ok(());
        };

        let spared = (disk.total_bytes / 5).min(SPARED_DISK_BYTES_MAX);
        if disk.available_bytes < spared + unwritten_bytes + bytes { Err(FileError::NoRoom) } else { Ok(()) }
    }
}

/// Removes the unclaimed files of a user who is erased.
pub(crate) fn cancel_uploads_of(database: &OpenDatabase, uid: &str) -> std::result::Result<(), ReqlError> {
    let cancel_some = |store: &Store<'_>| {
        let uploads = store.first(store.uploads_of(uid)?, RESTRICTED_UPLOADS_MAX)?;
        uploads.iter().try_for_each(|record| store.condemn(&files::id_of(record)))?;
        Ok(uploads.len())
    };
    while database.catalog.state().file_store().is_some() {
        match transact(database, cancel_some) {
            Ok(0) => break,
            Ok(_) => {}
            Err(error) => return Err(ReqlError::op_failed(error.to_string())),
        }
    }
    Ok(())
}

fn check_name(name: &str) -> Result<()> {
    if name.is_empty() || name.len() > NAME_BYTES_MAX || name.contains(char::is_control) {
        let message =
            format!("A file needs a `name` of 1 to {NAME_BYTES_MAX} bytes, without control characters.");
        return Err(FileError::Invalid(message));
    }
    Ok(())
}

fn check_size(size: u64, bytes_max: u64) -> Result<()> {
    if size > bytes_max {
        return Err(FileError::TooLarge(format!("This file may have {bytes_max} bytes at most.")));
    }
    Ok(())
}

/// The record of a file that has all its bytes, the first of which are `head`.
fn completed(record: Object, hash: Sha256, head: &[u8]) -> Object {
    let announced = record.get("type").and_then(|name| name.as_text().cloned()).unwrap_or_default();
    let record =
        [LENGTH, BYTES_MAX, HASH_STATE].into_iter().fold(record, |record, field| record.without(field));
    record
        .with("type".into(), media_type::confirmed(&announced, head).into())
        .with("sha256".into(), hex::encode(hash.finalize()).into())
}

fn resume_hash(record: &Datum) -> Result<Sha256> {
    let Some(Datum::Binary(state)) = record.get(HASH_STATE) else { return Ok(Sha256::new()) };
    let state = SerializedState::<Sha256>::try_from(&state[..]).ok();
    let hash = state.and_then(|state| Sha256::deserialize(&state).ok());
    Ok(hash.ok_or_else(|| ReqlError::op_failed("The upload is damaged. Begin it again."))?)
}

fn describe(record: &Datum) -> Upload {
    let file = StoredFile::of(record);
    Upload {
        id: files::id_of(record).to_string(),
        offset: files::size_of(record),
        length: whole(record, LENGTH).or(file.as_ref().map(|file| file.size)),
        expires_at_ms: expiry_ms(record).unwrap_or_default(),
        file,
    }
}

fn whole(record: &Datum, field: &str) -> Option<u64> {
    record.get(field)?.as_number().map(|number| number as u64)
}

fn number(whole: u64) -> Datum {
    Datum::Number(whole as f64)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The library does not promise this form, and an upload continues after an upgrade.
    #[test]
    fn a_stored_state_of_the_hash_is_resumed() {
        let initial = "67e6096a85ae67bb72f36e3c3af54fa57f520e518c68059babd9831f19cde05b";
        let mut state = [hex::decode(initial).unwrap(), vec![0; 8], b"\x02ab".to_vec()].concat();
        state.resize(104, 0);
        let mut hash = resume_hash(&Datum::object([(HASH_STATE, Datum::Binary(state.into()))])).unwrap();
        hash.update("c");
        assert_eq!(hash.finalize(), Sha256::digest("abc"));
    }
}
