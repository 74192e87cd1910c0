use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use photondb_base::Cancel;
use photondb_catalog::Principal;
use photondb_datum::Datum;
use photondb_reql::ReqlError;

use super::{HandleError, HandleId, HandleTable, Resource};
use crate::limits::{HANDLE_LEASE, HANDLE_LIFETIME};

const FIRST: HandleId = HandleId(1);
const SECOND: HandleId = HandleId(2);
const HOUR: Duration = Duration::from_secs(3600);

#[derive(Clone, Default)]
struct Probe {
    releases: Arc<AtomicUsize>,
    cancel: Cancel,
}

impl Probe {
    fn releases(&self) -> usize {
        self.releases.load(Ordering::Relaxed)
    }
}

impl Resource for Probe {
    fn lifetime(&self) -> Option<Duration> {
        Some(2 * HOUR)
    }

    fn check(&self) -> Result<(), ReqlError> {
        if self.cancel.is_cancelled() { Err(ReqlError::op_failed("ended")) } else { Ok(()) }
    }

    fn release(&self) {
        self.releases.fetch_add(1, Ordering::Relaxed);
    }
}

fn account(uid: &str) -> Principal {
    Principal::embedded("member").with_auth(Datum::object([("uid", Datum::string(uid))]))
}

/// A table in which an owner has the one resource that it may have.
fn start() -> (Arc<HandleTable>, Principal, Probe) {
    let table = HandleTable::new(1);
    let owner = account("ann");
    let probe = Probe::default();
    table.insert(FIRST, &owner, Box::new(probe.clone())).expect("room");
    (table, owner, probe)
}

#[tokio::test]
async fn only_the_owner_reaches_an_entry() {
    let (table, owner, probe) = start();
    let other = account("bob");
    assert_eq!(table.get::<Probe>(FIRST, &other).err(), Some(HandleError::Lost));
    assert_eq!(table.insert(FIRST, &other, Box::<Probe>::default()), Err(HandleError::Lost));
    table.release(FIRST, &other);
    assert!(table.get::<Probe>(FIRST, &owner).is_ok());
    table.release(FIRST, &owner);
    assert_eq!(probe.releases(), 1);
}

#[tokio::test]
async fn each_account_has_a_limit() {
    let (table, owner, probe) = start();
    assert_eq!(table.insert(SECOND, &owner, Box::new(probe.clone())), Err(HandleError::TooMany(1)));
    assert_eq!(probe.releases(), 1);
    assert_eq!(table.check_limit(&account("bob")), Ok(()));
    table.begin_request(SECOND, &owner, Cancel::default()).expect("requests are exempt").finish();
    table.release(FIRST, &owner);
    assert_eq!(table.check_limit(&owner), Ok(()));
}

#[tokio::test]
async fn resources_expire_unless_their_owner_renews_them() {
    let (table, owner, probe) = start();
    let now = Instant::now();
    table.renew_at(FIRST, &owner, now + HOUR);
    table.renew_at(FIRST, &account("bob"), now + 2 * HOUR);
    assert!(table.sweep(now + 2 * HOUR));
    assert!(!table.sweep(now + 3 * HOUR));
    assert_eq!(probe.releases(), 1);
}

#[tokio::test]
async fn an_ended_resource_leaves_its_error_for_a_while() {
    let (table, owner, probe) = start();
    let now = Instant::now();
    probe.cancel.cancel();
    table.sweep(now);
    assert_eq!(probe.releases(), 1);
    assert_eq!(table.get::<Probe>(FIRST, &owner).err(), probe.check().err().map(HandleError::Ended));
    assert!(!table.sweep(now + HANDLE_LIFETIME));
}

#[tokio::test]
async fn a_release_cancels_a_request_and_ends_what_it_leaves() {
    let (table, owner, probe) = start();
    let check_out = || table.check_out(FIRST, &owner, |probe: &Probe| probe.cancel.clone());
    let (resource, request) = check_out().expect("the resource");
    assert!(check_out().is_err());
    request.finish_with(resource);
    assert!(!probe.cancel.is_cancelled());

    let (resource, request) = check_out().expect("it was put back");
    table.release(FIRST, &owner);
    assert!(probe.cancel.is_cancelled());
    request.finish_with(resource);
    assert_eq!(probe.releases(), 1);
    assert!(check_out().is_err());
}

#[tokio::test]
async fn a_repeated_request_replaces_its_first_run() {
    let (table, owner, _) = start();
    let flags = [Cancel::default(), Cancel::default()];
    let [first, second] =
        flags.clone().map(|flag| table.begin_request(SECOND, &owner, flag).expect("a request"));
    first.finish();
    assert!(flags[0].is_cancelled() && !flags[1].is_cancelled());
    drop(second);
    assert!(flags[1].is_cancelled());
}

#[tokio::test]
async fn the_end_of_a_term_ends_all_entries() {
    let (table, owner, probe) = start();
    let _request = table.begin_request(SECOND, &owner, probe.cancel.clone()).expect("a request");
    table.close();
    assert!(probe.cancel.is_cancelled());
    assert_eq!(Arc::strong_count(&probe.releases), 1);
    assert_eq!(table.insert(FIRST, &owner, Box::new(probe.clone())), Err(HandleError::Lost));
    assert_eq!(probe.releases(), 0);
}

#[tokio::test]
async fn resources_and_requests_end_with_their_leases() {
    let (table, owner, probe) = start();
    let cancel = Cancel::default();
    let _running = table.begin_request(SECOND, &owner, cancel.clone()).expect("listed");
    let renewed_at = Instant::now() + HOUR;
    for id in [FIRST, SECOND] {
        table.lease(id, &owner);
        table.renew_at(id, &owner, renewed_at);
    }

    table.sweep(renewed_at + HANDLE_LEASE / 2);
    assert_eq!((probe.releases(), cancel.is_cancelled()), (0, false));
    table.sweep(renewed_at + HANDLE_LEASE);
    assert_eq!((probe.releases(), cancel.is_cancelled()), (1, true));
}

#[tokio::test]
async fn unread_rows_outlast_the_lease_of_their_request() {
    let (table, owner, probe) = start();
    let (rows, running) = table.check_out(FIRST, &owner, |rows: &Probe| rows.cancel.clone()).expect("kept");
    table.lease(FIRST, &owner);
    running.finish_with(rows);

    table.sweep(Instant::now() + HOUR);
    assert_eq!(probe.releases(), 0);
}
