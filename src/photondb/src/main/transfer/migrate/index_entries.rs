//! Compares the entries of indexes. Equal functions and documents do not prove them equal, because each server evaluates
//! the function itself.
//!
//! Each server returns the primary keys of all entries, and the distinct values. Their hashes are summed in buckets, so
//! their order does not matter. A bucket differs only if it stays the same at both ends, because the source may be in use.

use std::hash::{BuildHasher, RandomState};
use std::thread::sleep;

use photondb_client::{ClientError, Term};
use photondb_datum::Datum;
use photondb_reql::TermType;

use super::definitions::{Pair, is_same_index};
use super::endpoint::{Endpoint, Servers, unless_fatal};
use super::{RETRIES_MAX, RETRY_PAUSE};
use crate::admin::status::field;
use crate::command_error::CommandError;
use crate::output::counted;

const BUCKETS: usize = 4096;
/// The corners of four triangles that cover the earth. No real place is likely to be on an edge.
const CORNERS: [[f64; 2]; 4] = [[11.317, 88.713], [7.131, -19.377], [127.719, -20.113], [-113.971, -18.737]];

/// A sentence for each index of a table whose entries differ.
pub(super) fn differences(servers: &mut Servers, pair: &Pair<'_>) -> Result<Vec<String>, CommandError> {
    let copies = pair.copy.indexes();
    let mut found = Vec::new();
    for (name, status) in pair.original.indexes() {
        // Other differences are reported as those of definitions.
        let is_comparable = |copy: &Datum| is_same_index(&status, copy) && copy.get("error").is_none();
        // Full-text and vector indexes cannot be listed, and RethinkDB has none.
        if !copies.get(&name).is_some_and(is_comparable)
            || !field(&status, &["ready"]).is_truthy()
            || status.get("kind").is_some()
        {
            continue;
        }

        let difference = Listing::of(pair, &name, &status).compare(servers)?;
        found
            .extend(difference.map(|predicate| format!("index `{name}` of table {} {predicate}", pair.name)));
    }
    Ok(found)
}

/// The queries that return the entries of an index.
struct Listing {
    keys: Vec<Term>,
    /// A geospatial index has none.
    values: Option<Term>,
    hasher: RandomState,
}

/// What one server has returned.
struct Digest {
    entries: u64,
    buckets: Vec<u64>,
}

impl Listing {
    fn of(pair: &Pair<'_>, name: &str, status: &Datum) -> Self {
        let table = pair.name.term();
        let keys = |entries: Term| {
            entries.option("index", name).field(pair.original.description.primary_key.as_str())
        };
        let hasher = RandomState::new();
        if !field(status, &["geo"]).is_truthy() {
            let keys = vec![keys(table.between(Term::minval(), Term::maxval()))];
            return Self { keys, values: Some(table.distinct().option("index", name)), hasher };
        }

        let triangle = |omitted: usize| {
            let mut corners = Vec::from_iter(CORNERS.map(|corner| Term::from(corner.to_vec())));
            corners.remove(omitted);
            let polygon = Term::call(TermType::Polygon, &corners, &[]);
            keys(Term::call(TermType::GetIntersecting, &[table.clone(), polygon], &[]))
        };
        Self { keys: (0..CORNERS.len()).map(triangle).collect(), values: None, hasher }
    }

    /// How the copy differs, as a predicate.
    fn compare(&self, servers: &mut Servers) -> Result<Option<String>, CommandError> {
        let mut read = || -> Result<_, CommandError> {
            Ok((self.digest(&mut servers.source)?, self.digest(&mut servers.destination)?))
        };
        let (original, copy) = match read()? {
            (Ok(original), Ok(copy)) => (original, copy),
            (Err(original), Err(copy)) if original == copy => return Ok(None),
            (Err(reason), _) | (_, Err(reason)) => {
                return Ok(Some(format!("could not be compared: {reason}")));
            }
        };

        let mut suspects: Vec<usize> =
            (0..BUCKETS).filter(|bucket| original.buckets[*bucket] != copy.buckets[*bucket]).collect();
        for _ in 0..RETRIES_MAX {
            if suspects.is_empty() {
                break;
            }
            sleep(RETRY_PAUSE);
            let (Ok(original_now), Ok(copy_now)) = read()? else { break };
            suspects.retain(|&bucket| {
                original_now.buckets[bucket] == original.buckets[bucket]
                    && copy_now.buckets[bucket] == copy.buckets[bucket]
            });
        }

        Ok((!suspects.is_empty()).then(|| {
            let wanted = counted(original.entries, "key");
            let present = copy.entries;
            format!("has other entries: it lists {wanted} at the source, and {present} at the destination")
        }))
    }

    /// The inner error concerns only this index.
    fn digest(&self, server: &mut Endpoint) -> Result<Result<Digest, String>, CommandError> {
        match self.read(server) {
            Ok(digest) => Ok(Ok(digest)),
            Err(error) => unless_fatal(error).map(Err),
        }
    }

    fn read(&self, server: &mut Endpoint) -> Result<Digest, CommandError> {
        let mut digest = Digest { entries: 0, buckets: vec![0; BUCKETS] };
        for (position, listing) in self.keys.iter().chain(&self.values).enumerate() {
            // RethinkDB remembers the keys of a geospatial query, and applies the limit on arrays to them.
            let query = if server.is_rethinkdb() {
                listing.start_with(&[("array_limit", u32::MAX.into())])
            } else {
                server.query(listing)
            };

            for row in server.session.documents(&query)? {
                let value = match row {
                    Err(CommandError::Client(ClientError::UnreadableRow(row))) => row.mended(),
                    row => Some(row?),
                };
                let hash = self.hasher.hash_one((position, value));
                let bucket = &mut digest.buckets[(hash % BUCKETS as u64) as usize];
                *bucket = bucket.wrapping_add(hash);
                digest.entries += u64::from(position < self.keys.len());
            }
        }
        Ok(digest)
    }
}
