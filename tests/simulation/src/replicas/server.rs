//! A model of a cluster with one table. Its receipts, merges, verdicts and senders are the real ones.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use parking_lot::Mutex;
use photondb_datum::{Datum, Text};
use photondb_plan::feed::Wake;
use photondb_plan::live::{Difference, LiveRows};
use photondb_plan::shapes::Shapes;
use photondb_reql::{Reason, ReqlError};
use photondb_storage::{Engine, MemoryEngine};
use photondb_sync::{
    Answer, ClientMessage, Doubts, FollowedShape, Mutation, MutationLimits, Receipt, RejectionKind, Sender,
    SentShape, ServerMessage, TableFacts,
};
use photondb_table::{Budget, Column, ColumnType, MergeRules};

use super::trouble::Trouble;
use super::{Rows, SHAPES, SyncMistake, bid_of, field, is_in_shape, note_column, shape};

/// Small enough for loads with several scans.
const SCAN_BYTES_MAX: usize = 1000;

#[derive(Default)]
pub(super) struct Database {
    pub(super) rows: Rows,
    /// The rules hide the rows of this group.
    pub(super) hidden_group: u64,
    pub(super) rules_version: u64,
    /// Grows when the queues of all feeds overflow.
    pub(super) overflows: u64,
    /// The first answer to each mutation.
    pub(super) answers: BTreeMap<u128, Answer>,
    pub(super) repeated: usize,
    pub(super) mistake: Option<SyncMistake>,
    pub(super) trouble: Option<Trouble>,
    /// How often a trouble has delayed a mutation.
    pub(super) delayed: usize,
    /// How often the column of notes has been renamed.
    pub(super) renamings: u64,
    /// The mutations whose answers a restore has taken back.
    pub(super) undone: BTreeSet<u128>,
    /// The first promise that it has broken.
    pub(super) broken: Option<&'static str>,
    receipts: MemoryEngine,
    doubts: Doubts,
    backup: Option<Backup>,
}

struct Backup {
    rows: Rows,
    receipts: MemoryEngine,
    answers: BTreeMap<u128, Answer>,
}

fn merge_rules() -> MergeRules {
    let setting = [("likes", "counter"), ("tags", "set"), ("state", "strict"), ("bid", "max")];
    MergeRules::parse(&Datum::object(setting.map(|(name, kind)| (name, Datum::from(kind)))))
        .expect("valid rules")
}

impl Database {
    pub(super) fn back_up(&mut self) {
        self.backup = Some(Backup {
            rows: self.rows.clone(),
            receipts: self.receipts.duplicate(),
            answers: self.answers.clone(),
        });
    }

    /// Returns to the last backup, and repeats the changes of the schema since then.
    pub(super) fn restore(&mut self) {
        let Some(Backup { rows, receipts, answers }) = self.backup.take() else { return };
        self.undone.extend(self.answers.keys().filter(|id| !answers.contains_key(id)));
        self.rows = rows;
        self.receipts = receipts;
        self.answers = answers;
        self.move_notes();
    }

    pub(super) fn rename_notes(&mut self) {
        self.renamings += 1;
        self.rules_version += 1;
        self.move_notes();
    }

    fn move_notes(&mut self) {
        let former = self.former_columns();
        let current = note_column(self.renamings);
        let renamed = |(name, value): (Text, Datum)| {
            (if former.contains(&name) { current.clone() } else { name }, value)
        };
        for row in self.rows.values_mut() {
            *row = Datum::object(row.as_object().expect("an object").iter().map(renamed));
        }
    }

    fn former_columns(&self) -> Vec<Text> {
        (0..self.renamings).map(note_column).collect()
    }

    fn facts(&self) -> TableFacts {
        let column = |name: photondb_datum::Text, type_name| {
            Column::new(name, ColumnType::parse(type_name).expect("a type"))
        };
        let columns =
            vec![column("bid".into(), "numeric(20, 0)"), column(note_column(self.renamings), "integer")];
        TableFacts { merge: merge_rules(), columns, ..TableFacts::plain("id") }
    }

    /// An error only delays the mutation.
    pub(super) fn run(&mut self, mutation: &Mutation) -> Result<Answer, ReqlError> {
        let receipt = Receipt::of("user", mutation.id);
        if let Some(answer) = receipt.find(self.receipts.snapshot().as_ref(), 0).expect("readable") {
            self.repeated += 1;
            return Ok(answer);
        }

        let untroubled = self.with_writes(mutation);
        let is_valid = untroubled.is_ok();
        let answer = match self.trouble {
            None | Some(Trouble::LargeShapes) => untroubled.map(|rows| self.store(rows)),
            Some(trouble) => {
                let mut error = trouble.error();
                if self.mistake == Some(SyncMistake::LostReason) {
                    error.reason = Reason::Other;
                }
                self.delayed += 1;
                Err(self.doubts.judge(Receipt::of("user", mutation.id), error, 0)?)
            }
        };
        if is_valid && answer.is_err() {
            self.broken.get_or_insert("a write is rejected that is valid after the trouble");
        }

        let is_forgotten = self.mistake
            == Some(if answer.is_ok() { SyncMistake::NoReceipt } else { SyncMistake::NoReceiptOfRejection });
        if !is_forgotten {
            self.receipts.commit(receipt.store(&answer, 0)).expect("stored");
        }
        self.answers.entry(mutation.id).or_insert(answer.clone());
        Ok(answer)
    }

    fn store(&mut self, rows: Rows) {
        let former = self.former_columns();
        for (id, row) in &rows {
            if former.iter().any(|name| row.get(name).is_some()) {
                self.broken.get_or_insert("a value is stored under a former name");
            }
            if self.rows.get(id).is_some_and(|before| bid_of(before) > bid_of(row)) {
                self.broken.get_or_insert("a bid is lowered");
            }
        }
        self.rows = rows;
    }

    fn with_writes(&self, mutation: &Mutation) -> Result<Rows, photondb_sync::Rejection> {
        let TableFacts { merge, mut columns, .. } = self.facts();
        let mut former = self.former_columns();
        match self.mistake {
            Some(SyncMistake::IgnoredTypes) => columns.clear(),
            Some(SyncMistake::IgnoredRenaming) => former.clear(),
            _ => {}
        }

        let mut rows = self.rows.clone();
        for write in &mutation.writes {
            let id = write.key.as_number().expect("a number") as u64;
            let current = rows.remove(&id);
            let new = write
                .check_former_columns(current.as_ref(), &former)
                .and_then(|()| write.apply(current.as_ref(), &merge, &columns))
                .map_err(|error| RejectionKind::Conflict.with(&error.message))?;
            if current.iter().chain(&new).any(|row| field(row, "group") == self.hidden_group) {
                return Err(RejectionKind::Denied.with("Hidden."));
            }
            rows.extend(new.map(|row| (id, row)));
        }
        Ok(rows)
    }
}

/// The server's side of a connection, and the messages on their way.
pub(super) struct Connection {
    pub(super) requests: VecDeque<String>,
    pub(super) replies: VecDeque<ServerMessage>,
    sender: Option<Sender>,
    is_loading: bool,
}

impl Connection {
    pub(super) fn new() -> Self {
        let hello = ServerMessage::Hello {
            uid: "user".into(),
            limits: MutationLimits::default(),
            servers: vec!["server".into()],
        };
        Self { requests: VecDeque::new(), replies: [hello].into(), sender: None, is_loading: false }
    }

    /// The mutations that a former leader may still run after the connection is lost.
    pub(super) fn into_unanswered(self) -> VecDeque<Mutation> {
        let mutations = |text: String| match ClientMessage::parse(text.as_bytes()) {
            Ok(ClientMessage::Push(push)) => push.mutations,
            _ => Vec::new(),
        };
        self.requests.into_iter().flat_map(mutations).collect()
    }

    /// Sends changes, or with `reads` handles the next request. An error ends the connection.
    pub(super) fn step(&mut self, database: &Arc<Mutex<Database>>, reads: bool) -> Result<(), ReqlError> {
        if let Some(sender) = self.sender.as_mut().filter(|_| self.is_loading) {
            let message = sender.load()?;
            if matches!(message, Some(ServerMessage::Refused(..))) {
                database.lock().broken.get_or_insert("a shape is emptied although access is not refused");
            }
            self.is_loading = message != Some(ServerMessage::Checkpoint);
            self.replies.extend(message);
            return Ok(());
        }
        let mistake = database.lock().mistake;
        match self
            .requests
            .pop_front_if(|_| reads)
            .map(|text| ClientMessage::parse(text.as_bytes()).expect("a message"))
        {
            None => self.send_changes(false),
            Some(ClientMessage::Follow(shapes)) => self.follow(database, shapes)?,
            Some(ClientMessage::Push(push)) => {
                let answers = push
                    .mutations
                    .iter()
                    .map(|mutation| database.lock().run(mutation))
                    .collect::<Result<_, _>>()?;
                if mistake == Some(SyncMistake::CheckpointBeforeAnswers) {
                    self.send_changes(false);
                }
                self.replies.push_back(ServerMessage::Answers(answers));
                if mistake == Some(SyncMistake::StaleCheckpoint) && self.sender.is_some() {
                    self.replies.push_back(ServerMessage::Checkpoint);
                }
                self.send_changes(true);
            }
        }
        Ok(())
    }

    fn send_changes(&mut self, is_after_push: bool) {
        match self.sender.as_mut().map(|sender| sender.changes(is_after_push)) {
            None => {}
            Some(Some(messages)) => self.replies.extend(messages),
            Some(None) => {
                self.sender = None;
                self.replies.push_back(ServerMessage::Reload);
            }
        }
    }

    fn follow(
        &mut self,
        database: &Arc<Mutex<Database>>,
        followed: Vec<FollowedShape>,
    ) -> Result<(), ReqlError> {
        let facts = database.lock().facts();
        self.replies.push_back(ServerMessage::Shapes(vec![Some(facts); followed.len()]));
        let shapes = followed
            .iter()
            .filter_map(|it| (0..SHAPES).find(|number| shape(*number).query == it.query))
            .collect();
        let Database { hidden_group, rules_version, overflows, .. } = *database.lock();
        let source = Source {
            database: Arc::clone(database),
            shapes,
            snapshot: Rows::new(),
            hidden_group,
            rules_version,
            overflows,
        };
        let sent = |(position, it): (usize, FollowedShape)| {
            (SentShape { position, primary_key: "id".into() }, it.digests)
        };
        self.sender = Some(Sender::new(
            Box::new(source),
            followed.into_iter().enumerate().map(sent).collect(),
            SCAN_BYTES_MAX,
        )?);
        self.is_loading = true;
        Ok(())
    }
}

struct Source {
    database: Arc<Mutex<Database>>,
    shapes: Vec<u64>,
    snapshot: Rows,
    hidden_group: u64,
    rules_version: u64,
    overflows: u64,
}

impl Source {
    fn select(&self, shape: u64, row: Option<&Datum>) -> Option<Datum> {
        row.filter(|row| is_in_shape(shape, row) && field(row, "group") != self.hidden_group).cloned()
    }
}

impl Shapes for Source {
    fn on_ready(&mut self, _wake: Wake) {}

    fn advance(&mut self) -> Result<Option<Vec<Vec<Difference>>>, ReqlError> {
        let database = self.database.lock();
        let before = std::mem::replace(&mut self.snapshot, database.rows.clone());
        if std::mem::replace(&mut self.overflows, database.overflows) != database.overflows {
            return Ok((database.mistake == Some(SyncMistake::IgnoredOverflow)).then(Vec::new));
        }
        let ids = before.keys().chain(self.snapshot.keys().filter(|id| !before.contains_key(id)));
        let changed: Vec<_> =
            ids.map(|id| (before.get(id), self.snapshot.get(id))).filter(|(old, new)| old != new).collect();
        let differences = |shape: &u64| {
            let selected = changed.iter().map(|(old, new)| Difference {
                old: self.select(*shape, *old),
                new: self.select(*shape, *new),
            });
            selected.filter(|it| it.old != it.new).collect()
        };
        Ok(Some(self.shapes.iter().map(differences).collect()))
    }

    fn is_behind(&self) -> bool {
        false
    }

    fn scan(&self, shape: usize) -> Result<Box<dyn LiveRows>, ReqlError> {
        if let Some(trouble) = self.database.lock().trouble {
            return Err(trouble.error());
        }

        // As in a multi index, some rows occur twice.
        let rows = self.snapshot.values().chain(self.snapshot.values().take(3));
        Ok(Box::new(Scan(rows.filter_map(|row| self.select(self.shapes[shape], Some(row))).collect())))
    }

    fn get(&self, _shape: usize, key: &Datum) -> Result<Option<Datum>, ReqlError> {
        Ok(key.as_number().and_then(|id| self.snapshot.get(&(id as u64))).cloned())
    }

    fn release(&mut self) {}

    fn check_rights(&self) -> Result<(), ReqlError> {
        let database = self.database.lock();
        let is_current = database.rules_version == self.rules_version
            || database.mistake == Some(SyncMistake::IgnoredRuleChange);
        if is_current { Ok(()) } else { Err(ReqlError::op_failed("The rules have changed.")) }
    }
}

struct Scan(Vec<Datum>);

impl LiveRows for Scan {
    fn next_batch(&mut self, _budget: &Budget, out: &mut Vec<Datum>) -> Result<bool, ReqlError> {
        out.extend(self.0.drain(self.0.len().saturating_sub(25)..));
        Ok(!self.0.is_empty())
    }
}
