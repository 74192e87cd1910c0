//! Continuing a changefeed after its connection was lost.
//!
//! Without a change log, a feed's changes cannot be read again.
//! Instead, the feed stays open for a while after its connection is lost. It
//! collects changes in its queue and keeps the last rows that it sent, because the client may not
//! have received them. A token identifies the run of the server, the feed and the row. Tokens
//! become invalid when the server restarts: it may lose soft writes then and use their log
//! positions again.

use std::collections::HashMap;
use std::sync::{Arc, Weak};

use axum::http::StatusCode;
use bytes::Bytes;
use parking_lot::Mutex;
use photondb_server::protocol::{ClientSession, Principal};
use tokio::sync::oneshot;
use tokio::time::{sleep, timeout};
use uuid::Uuid;

use super::feed::LiveFeed;
use crate::error::HttpError;
use crate::limits::{RESUME_HANDOVER_MAX, RESUME_TIME_MAX};

/// The feeds that clients can continue.
pub(crate) struct LiveFeeds {
    /// Id of this run of the server.
    run: Uuid,
    feeds: Mutex<HashMap<Uuid, Entry>>,
    /// Number of feeds without a connection.
    lost: Mutex<usize>,
    lost_max: usize,
}

/// The owner and the query of a feed, and the channel to request it.
struct Entry {
    owner: Principal,
    query: Bytes,
    claim: Claim,
}

/// Asks the task that holds a feed to send it to another one.
type Claim = oneshot::Sender<oneshot::Sender<LiveFeed>>;

/// Receives the request to send the feed to another task.
pub(crate) struct Claimed(oneshot::Receiver<oneshot::Sender<LiveFeed>>);

/// Replaces the row in the token for the end of a feed.
const OVER: &str = "over";

/// The token of a row.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Token {
    run: Uuid,
    feed: Uuid,
    row: u64,
}

impl LiveFeeds {
    /// Keeps at most `lost_max` feeds without a connection.
    pub(crate) fn new(lost_max: usize) -> Self {
        Self { run: Uuid::new_v4(), feeds: Mutex::default(), lost: Mutex::default(), lost_max }
    }

    /// Registers a feed that a connection has opened or continued.
    pub(crate) fn hold(&self, feed: &LiveFeed) -> Claimed {
        let (claim, claimed) = oneshot::channel();
        let (owner, query) = (feed.owner.clone(), feed.query.clone());
        self.feeds.lock().insert(feed.id, Entry { owner, query, claim });
        Claimed(claimed)
    }

    /// Removes a feed that has ended.
    pub(crate) fn end(&self, feed: Uuid) {
        self.feeds.lock().remove(&feed);
    }

    /// Number of feeds without a connection.
    pub(crate) fn lost(&self) -> usize {
        *self.lost.lock()
    }

    /// Returns the token of a row.
    pub(crate) fn token(&self, feed: Uuid, row: u64) -> String {
        Token { run: self.run, feed, row }.to_text()
    }

    /// Returns the token for the end of a feed, which cannot be continued.
    pub(crate) fn last_token(&self, feed: Uuid) -> String {
        format!("{}.{}.{OVER}", self.run.simple(), feed.simple())
    }

    /// Whether a token is that of a feed's end.
    pub(crate) fn is_over(token: &str) -> bool {
        token.rsplit_once('.').is_some_and(|(_, row)| row == OVER)
    }

    /// Keeps a feed whose connection was lost until a client continues it or the time is up.
    pub(crate) fn keep(self: &Arc<Self>, mut feed: LiveFeed, claimed: Claimed) {
        {
            let mut lost = self.lost.lock();
            if *lost >= self.lost_max {
                drop(lost);
                return self.end(feed.id);
            }
            *lost += 1;
        }
        let feeds: Weak<Self> = Arc::downgrade(self);
        tokio::spawn(async move {
            let claimed = feed.hold(timeout(RESUME_TIME_MAX, claimed.0)).await;
            let Some(feeds) = feeds.upgrade() else { return };
            *feeds.lost.lock() -= 1;
            match claimed {
                Ok(Ok(claimant)) => drop(claimant.send(feed)),
                _ => feeds.end(feed.id),
            }
        });
    }

    /// Returns the feed of a token, positioned at the row after the token's.
    pub(crate) async fn resume(
        &self,
        token: &str,
        session: &ClientSession,
        query: &Bytes,
    ) -> Result<(LiveFeed, Claimed), HttpError> {
        let token = Token::parse(token)
            .ok_or_else(|| HttpError::bad_request("This is not a token for resuming a changefeed."))?;
        if token.run != self.run {
            return Err(too_old("the server was restarted in the meantime"));
        }
        let gone = || too_old("the feed has ended, or was not used for too long");
        let claim = {
            let mut feeds = self.feeds.lock();
            let entry = feeds
                .get(&token.feed)
                .filter(|entry| entry.owner.is_same_party(session.principal()))
                .ok_or_else(gone)?;
            if entry.query != *query {
                return Err(HttpError::bad_request("The token belongs to another query."));
            }
            feeds.remove(&token.feed).ok_or_else(gone)?.claim
        };
        let (give, given) = oneshot::channel();
        claim.send(give).map_err(|_| gone())?;
        let mut feed = tokio::select! {
            feed = given => feed.map_err(|_| gone())?,
            () = sleep(RESUME_HANDOVER_MAX) => return Err(gone()),
        };
        feed.continue_in(session);
        let claimed = self.hold(&feed);
        match feed.rewind(token.row) {
            Ok(()) => Ok((feed, claimed)),
            Err(_) => {
                self.end(feed.id);
                Err(too_old("the missing rows are no longer kept"))
            }
        }
    }
}

impl Claimed {
    /// Waits until another connection continues the feed.
    pub(crate) async fn wait(&mut self) -> Option<oneshot::Sender<LiveFeed>> {
        (&mut self.0).await.ok()
    }
}

impl Token {
    fn to_text(self) -> String {
        format!("{}.{}.{}", self.run.simple(), self.feed.simple(), self.row)
    }

    fn parse(text: &str) -> Option<Self> {
        let mut parts = text.split('.');
        let token = Self {
            run: Uuid::try_parse(parts.next()?).ok()?,
            feed: Uuid::try_parse(parts.next()?).ok()?,
            row: parts.next()?.parse().ok()?,
        };
        parts.next().is_none().then_some(token)
    }
}

fn too_old(why: &str) -> HttpError {
    HttpError::new(
        StatusCode::GONE,
        "ResumeTooOld",
        format!(
            "The changefeed cannot be resumed: {why}. Start it again with `includeInitial` to get the current documents, or set `restart` to do so automatically."
        ),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn resume_tokens_round_trip() {
        let token = Token { run: Uuid::from_u128(1), feed: Uuid::from_u128(2), row: 3 };
        assert_eq!(Token::parse(&token.to_text()), Some(token));
        let text = token.to_text();
        for bad in ["", "..", &text[1..], &format!("{text}.1"), &format!("{text}x")] {
            assert_eq!(Token::parse(bad), None, "{bad}");
        }
    }
}
