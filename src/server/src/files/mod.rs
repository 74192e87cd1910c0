//! Uploads and downloads of [files](photondb_table::files), and the removal of those that no row names.
//!
//! Each step is one [`FileRequest`], which checks its principal anew and handles at most one part. So no server keeps state
//! for a transfer, its memory is bounded, and it continues after an election.

mod download;
mod error;
mod links;
mod media_type;
mod request;
mod store;
mod sweeper;
mod upload;

use std::sync::Arc;

use bytes::Bytes;
use photondb_base::inline_budget::{InlineBudget, OverBudget, run_inline};
use photondb_catalog::Principal;
use photondb_reql::ReqlError;
use photondb_storage::Seen;
pub use photondb_table::files::{FILE_BYTES_MAX, PART_BYTES};

pub use self::download::MakeThumbnail;
pub use self::error::FileError;
pub use self::links::{Links, log_in_by_link};
pub use self::media_type::type_of_thumbnail;
pub use self::request::{ColumnName, FileRequest, NewUpload, StoredFile, Upload, decode_reply};
pub(crate) use self::upload::cancel_uploads_of;
use crate::RestrictedLimits;
use crate::context::Context;
use crate::database::OpenDatabase;
use crate::durability::wait_for_seen;
use crate::limits::INLINE_BUDGET;
use crate::process::ProcessState;
use crate::workers::guarded;

/// The name of the procedure that answers each [`FileRequest`].
pub const PROCEDURE: &str = "files";

/// A cached part is passed on without a copy, so its size costs no time.
const READ_BUDGET: InlineBudget =
    InlineBudget { bytes_max: INLINE_BUDGET.bytes_max + PART_BYTES, ..INLINE_BUDGET };

type Result<T> = std::result::Result<T, FileError>;

/// The files of a database, as one principal uses them.
#[derive(Clone)]
struct FileAccess {
    database: Arc<OpenDatabase>,
    principal: Principal,
    limits: Option<RestrictedLimits>,
}

impl ProcessState {
    pub(crate) fn register_files(&self) {
        self.register_leader_task("files", |context, database| Box::pin(sweeper::run(context, database)));
    }
}

/// Answers the call of [`PROCEDURE`].
pub(crate) async fn answer(
    context: &Context,
    database: &Arc<OpenDatabase>,
    principal: &Principal,
    request: Bytes,
) -> std::result::Result<Bytes, ReqlError> {
    let (request, bytes) = FileRequest::decode(&request)?;
    let limits = database.executor.restricted_limits(principal);
    let access = FileAccess { database: Arc::clone(database), principal: principal.clone(), limits };

    match request {
        FileRequest::Prepare => {
            request::reply(access.write(context, |it| store::prepare(&it.database)).await)
        }
        FileRequest::Begin(new) => {
            context.count_request(principal, limits.as_ref())?;
            request::reply(access.write(context, move |it| it.begin(&new)).await)
        }
        FileRequest::Append { id, offset, is_last } => {
            request::reply(access.write(context, move |it| it.append(&id, offset, &bytes, is_last)).await)
        }
        FileRequest::Status { id } => request::reply(access.read(context, move |it| it.status(&id)).await),
        FileRequest::Cancel { id } => request::reply(access.write(context, move |it| it.cancel(&id)).await),
        FileRequest::Open { id, thumbnail, with_start: false } => {
            request::reply(access.read(context, move |it| it.open(&id, thumbnail)).await)
        }
        FileRequest::Open { id, thumbnail, with_start: true } => {
            request::reply_with_start(access.read(context, move |it| it.start(&id, thumbnail)).await)
        }
        FileRequest::Read { id, part } => match access.read(context, move |it| it.part(&id, part)).await {
            Ok(bytes) => Ok(bytes),
            Err(FileError::Query(failure)) => Err(failure.error),
            Err(_) => Ok(Bytes::new()),
        },
        FileRequest::MakeThumbnail { id, pixels } => {
            request::reply(access.make_thumbnail(context, id, pixels).await)
        }
    }
}

impl FileAccess {
    async fn write<T: Send + 'static>(
        &self,
        context: &Context,
        work: impl FnOnce(&Self) -> Result<T> + Send + 'static,
    ) -> Result<T> {
        let access = self.clone();
        context.on_worker(&self.principal, self.limits, move || work(&access)).await?
    }

    /// Reads on the caller's task if all that it needs is in memory.
    async fn read<T: Send + 'static>(
        &self,
        context: &Context,
        work: impl Fn(&Self) -> Result<T> + Send + 'static,
    ) -> Result<T> {
        match Seen::collect(|| run_inline(READ_BUDGET, || guarded(|| work(self)))) {
            (Ok(result), seen) => wait_for_seen(seen).await.and(result)?,
            (Err(OverBudget), _) => Box::pin(self.write(context, work)).await,
        }
    }
}
