//! Transactions of several queries. The same code serves connections and embedded databases.

use std::thread::sleep;
use std::time::Duration;

use backon::{BackoffBuilder, ExponentialBuilder};
use photondb_datum::Datum;
use photondb_reql::{ErrorKind, READ_MODE, Reason, ReqlError, TRANSACTION_FIELD};

use crate::{ClientError, Connection, Term};

/// How often [`Transaction::retry`] calls its function at most.
const ATTEMPTS_MAX: usize = 20;
/// The pauses after conflicts. Each is lengthened at random, to twice as much at most.
const PAUSES: ExponentialBuilder = ExponentialBuilder::new()
    .with_min_delay(Duration::from_millis(1))
    .with_max_delay(Duration::from_millis(250))
    .with_jitter()
    .with_max_times(ATTEMPTS_MAX - 1);

/// What runs the queries of a [`Transaction`]: a connection, or a session of an embedded database.
pub trait Queryable {
    /// The usual form of its terms.
    type Term: AsRef<str> + ?Sized;
    /// The error of its queries.
    type Error: From<ReqlError>;

    /// Runs a term to its end, with a value for the option `read_mode`. The wire format of terms must be accepted.
    fn run_in_mode(&mut self, term: &str, read_mode: Option<Datum>) -> Result<Vec<Datum>, Self::Error>;

    /// The error of the query, if that is the cause of an error.
    fn query_error(error: &Self::Error) -> Option<&ReqlError>;
}

/// An open transaction. Its queries see each other's writes, which others see all at once after the commit. Dropping it
/// rolls it back.
pub struct Transaction<Q: Queryable> {
    runner: Q,
    id: String,
    has_ended: bool,
    /// The conflict with which a query or the commit has failed.
    conflict: Option<ReqlError>,
}

impl<Q: Queryable> Transaction<Q> {
    /// Begins a transaction.
    pub fn begin(mut runner: Q) -> Result<Self, Q::Error> {
        let id = begin(&mut runner)?;
        Ok(Self { runner, id, has_ended: false, conflict: None })
    }

    /// Calls `work` in a transaction, and commits it if the result is `Ok`. An error or a panic rolls it back. After a
    /// conflict, `work` is called again in a new transaction, 20 times at most, with random pauses that grow. A commit
    /// with an unknown outcome is never repeated.
    pub fn retry<T, E: From<Q::Error>>(
        runner: Q,
        mut work: impl FnMut(&mut Self) -> Result<T, E>,
    ) -> Result<T, E> {
        let mut transaction = Self::begin(runner)?;
        let mut pauses = PAUSES.build();
        loop {
            let result =
                work(&mut transaction).and_then(|value| Ok(transaction.try_commit().map(|()| value)?));
            if result.is_ok() || transaction.conflict.is_none() {
                return result;
            }
            let Some(pause) = pauses.next() else { return result };

            // The conflict has usually ended it already.
            drop(transaction.try_roll_back());
            sleep(pause);
            transaction.id = begin(&mut transaction.runner)?;
            (transaction.has_ended, transaction.conflict) = (false, None);
        }
    }

    /// Its key in the table `rethinkdb.transactions`.
    pub fn id(&self) -> &str {
        &self.id
    }

    /// Runs a term and returns its rows, or its single value. If it fails, its writes are undone, and the transaction
    /// stays open unless the error is a conflict.
    pub fn run(&mut self, term: &Q::Term) -> Result<Vec<Datum>, Q::Error> {
        self.run_inside(term.as_ref())
    }

    /// Like [`run`](Self::run), always for a [`Term`].
    pub fn run_term(&mut self, term: &Term) -> Result<Vec<Datum>, Q::Error> {
        self.run_inside(term.wire())
    }

    /// Commits it. After `ReqlOpFailedError` nothing is written. After `ReqlOpIndeterminateError`, or without an answer,
    /// either all of its writes have taken effect or none.
    pub fn commit(mut self) -> Result<(), Q::Error> {
        self.try_commit()
    }

    /// Rolls it back. Unlike dropping it, this reports errors.
    pub fn roll_back(mut self) -> Result<(), Q::Error> {
        self.try_roll_back()
    }

    fn run_inside(&mut self, term: &str) -> Result<Vec<Datum>, Q::Error> {
        let read_mode = Datum::object([(TRANSACTION_FIELD, Datum::from(self.id.as_str()))]);
        self.run_noting_conflict(term, Some(read_mode))
    }

    fn run_noting_conflict(&mut self, term: &str, read_mode: Option<Datum>) -> Result<Vec<Datum>, Q::Error> {
        let result = self.runner.run_in_mode(term, read_mode);
        let error = result.as_ref().err().and_then(Q::query_error);
        if let Some(conflict) = error.filter(|error| error.reason == Reason::Conflict) {
            self.conflict = Some(conflict.clone());
        }
        result
    }

    fn try_commit(&mut self) -> Result<(), Q::Error> {
        // After a lost connection between servers, it is still open, and may lack a query whose error was ignored.
        if let Some(conflict) = &self.conflict {
            return Err(conflict.clone().into());
        }
        let commit = self.row().update(Term::object(&[("state", "committed".into())]));
        let summary = self.run_noting_conflict(commit.wire(), None)?;
        if field(&summary, "replaced") != Some(Datum::from(1)) {
            return Err(refused("committed", &summary).into());
        }
        self.has_ended = true;
        Ok(())
    }

    fn try_roll_back(&mut self) -> Result<(), Q::Error> {
        self.has_ended = true;
        self.runner.run_in_mode(self.row().delete().wire(), None).map(drop)
    }

    fn row(&self) -> Term {
        transactions().get(self.id.as_str())
    }
}

impl<Q: Queryable> Drop for Transaction<Q> {
    fn drop(&mut self) {
        if !self.has_ended {
            // If this fails, the server ends the transaction when it has been idle for too long.
            drop(self.try_roll_back());
        }
    }
}

/// Begins a transaction, and returns its id.
fn begin<Q: Queryable>(runner: &mut Q) -> Result<String, Q::Error> {
    let mut insert = || runner.run_in_mode(transactions().insert(Term::object(&[])).wire(), None);
    let is_lost = |error: &ReqlError| error.kind == ErrorKind::OpIndeterminate;
    let summary = match insert() {
        // The leader of a cluster has failed. A transaction without queries does no harm.
        Err(error) if Q::query_error(&error).is_some_and(is_lost) => insert()?,
        summary => summary?,
    };
    let id = field(&summary, "generated_keys").and_then(|keys| keys.as_array()?.iter().next());
    Ok(id.as_ref().and_then(Datum::as_str).ok_or_else(|| refused("begun", &summary))?.to_owned())
}

fn transactions() -> Term {
    Term::db("rethinkdb").table_of("transactions")
}

fn field(summary: &[Datum], name: &str) -> Option<Datum> {
    summary.first()?.get(name)
}

/// The error for a write to the table of transactions that has had no effect.
fn refused(action: &str, summary: &[Datum]) -> ReqlError {
    let reason = field(summary, "first_error");
    let reason = reason.as_ref().and_then(Datum::as_str).unwrap_or("It is not open.");
    ReqlError::op_failed(format!("The transaction was not {action}. {reason}"))
}

impl Queryable for &mut Connection {
    type Term = Term;
    type Error = ClientError;

    fn run_in_mode(&mut self, term: &str, read_mode: Option<Datum>) -> Result<Vec<Datum>, ClientError> {
        let options = Term::object(read_mode.map(|mode| (READ_MODE, mode.into())).as_slice());
        self.run(format!("[1,{term},{}]", options.wire()).as_bytes())
    }

    fn query_error(error: &ClientError) -> Option<&ReqlError> {
        error.query()
    }
}

impl Connection {
    /// Runs `work` in a transaction, and again after a conflict; see [`Transaction::retry`]. So it should have no other
    /// effects than its queries. Only PhotonDB supports this.
    ///
    /// ```no_run
    /// # use photondb_client::{ClientError, Connection, Options, Term};
    /// # let mut connection = Connection::open(&Options::default())?;
    /// let add = |account: &str, amount: i32| {
    ///     let change = Term::function(|row| Term::object(&[("sum", row.field("sum").add(amount))]));
    ///     Term::table("accounts").get(account).update(change)
    /// };
    /// connection.transaction(|t| {
    ///     t.run(&add("ann", -10))?;
    ///     t.run(&add("bob", 10))
    /// })?;
    /// # Ok::<(), ClientError>(())
    /// ```
    pub fn transaction<'a, T, E: From<ClientError>>(
        &'a mut self,
        work: impl FnMut(&mut Transaction<&'a mut Self>) -> Result<T, E>,
    ) -> Result<T, E> {
        Transaction::retry(self, work)
    }

    /// Begins a transaction that the caller commits, and repeats after a conflict.
    pub fn begin(&mut self) -> Result<Transaction<&mut Self>, ClientError> {
        Transaction::begin(self)
    }
}
