//! A namespace of the JSON tree, as one user sees it.

use std::sync::Arc;

use photondb_datum::Datum;
use photondb_datum::json::{self, ParseLimits};
use photondb_firebase::live::{Event, WatchOptions, Watcher};
use photondb_firebase::service::{Caller, Change, ReadOptions, Trees, WriteOptions};
use photondb_firebase::{TreeError, push_id};
use photondb_tree::rules::Warning;
use photondb_tree::{Format, Node, Patch, Path, Query, ValueError};
use tokio::sync::Mutex;

use crate::cursor::{Cursor, Source};
use crate::error::{Error, Result};
use crate::handle::{Reply, Target};
use crate::instance::{Lease, Leased};
use crate::session::{CLIENT, Credential, Session};
use crate::sync::TreeCopy;

/// The rules of a new namespace. A server may open the directory later, so they allow nothing.
const CLOSED_RULES: &str = r#"{"rules": {".read": false, ".write": false}}"#;
const QUERY_PARAMETERS: [&str; 8] =
    ["orderBy", "startAt", "startAfter", "endAt", "endBefore", "equalTo", "limitToFirst", "limitToLast"];

/// Held while a namespace is created, so that a second thread does not replace the rules that the first has stored.
static CREATION: Mutex<()> = Mutex::const_new(());

pub(crate) struct Tree {
    lease: Arc<Lease>,
    caller: Arc<Leased<Caller>>,
}

impl Tree {
    /// An administrator creates the namespace if it does not exist.
    pub(crate) async fn open(session: &Session, namespace: &str) -> Result<Reply> {
        let trees = session.lease.with_instance(|instance| instance.trees.clone())?;
        let caller = match &session.credential {
            Credential::User(_) => trees.caller_of(namespace, &session.client().await?).await?,
            Credential::Token(token) => trees.log_in(namespace, Some(token), None, CLIENT).await?,
            Credential::Signed { token, secret } => trees.log_in_signed(namespace, token, secret)?,
            Credential::Visitor => trees.log_in(namespace, None, None, CLIENT).await?,
        };
        if caller.is_administrator() {
            create_namespace(&trees, &caller).await?;
        }
        Ok(Target::Tree(Arc::new(Self {
            lease: Arc::clone(&session.lease),
            caller: session.lease.keep(caller),
        }))
        .into())
    }

    pub(crate) async fn call(&self, operation: &str, text: &str, json: &str) -> Result<Reply> {
        self.lease.while_open(std::pin::pin!(self.run(operation, text, json))).await
    }

    async fn run(&self, operation: &str, text: &str, json: &str) -> Result<Reply> {
        let caller = self.caller.get()?;
        let path = || Path::parse(text);
        let put = || Node::from_json(json.as_bytes()).map(Change::Put);
        if matches!(operation, "get" | "watch" | "values")
            && let Some(copy) = self.copy(&caller)?
        {
            copy.check_followed(&path()?)?;
        }
        match operation {
            "get" => {
                let reading = caller.read(&path()?, &read_query(json)?, ReadOptions::default()).await?;
                Ok(Reply::Text(reading.node.to_json(Format::PLAIN)))
            }
            "set" => self.write(path()?, put()?).await,
            "update" => self.write(path()?, Change::Patch(Patch::from_json(json.as_bytes())?)).await,
            "push" => {
                let key = push_id();
                self.write(path()?.child(key.clone()), put()?).await?;
                Reply::value(&key.as_str().into())
            }
            "watch" => self.watch(path()?, read_query(json)?, None).await,
            "values" => self.watch(path()?, read_query(json)?, Some(Node::EMPTY)).await,
            "rules" => Reply::value(&Datum::string(caller.rules().await?)),
            "set_rules" => {
                let describe =
                    |Warning { message, line, column }| Datum::string(format!("{line}:{column}: {message}"));
                Reply::value(&Datum::array(caller.set_rules(text, false).await?.into_iter().map(describe)))
            }
            "token" => {
                let email = json::parse(json.as_bytes(), ParseLimits::default())?;
                Reply::value(&Datum::string(caller.mint_token(text, email.as_str()).await?))
            }
            _ => Err(Error::unknown_operation(operation)),
        }
    }

    async fn write(&self, path: Path, change: Change) -> Result<Reply> {
        let caller = self.caller.get()?;
        match self.copy(&caller)? {
            Some(copy) => Box::pin(copy.write(&caller, path, change)).await?,
            None => drop(caller.write(&path, change, WriteOptions::default()).await?),
        }
        Ok(Reply::null())
    }

    /// The replica, if this namespace is one.
    fn copy(&self, caller: &Caller) -> Result<Option<Arc<TreeCopy>>> {
        Ok(self.lease.link()?.and_then(|link| link.tree(caller.namespace())))
    }

    /// Waits for the first value, so that a refusal is an error of this call, and every later write is a change.
    async fn watch(&self, path: Path, query: Query, whole: Option<Node>) -> Result<Reply> {
        let mut watcher =
            Watcher::new(self.caller.get()?, WatchOptions { priorities: false, needs_index: false });
        watcher.listen(path, query)?;
        let mut watch = Box::new(Watch { caller: self.caller.get()?, watcher, whole });
        let first = watch.next().await?;
        Ok(Cursor::start(&self.lease, Some(first), Source::Tree(watch)))
    }
}

/// Creates the namespace of an administrator, unless it exists.
pub(crate) async fn create_namespace(trees: &Trees, caller: &Caller) -> Result<()> {
    let _creation = CREATION.lock().await;
    if !trees.has_namespace(caller.namespace()).await? {
        caller.set_rules(CLOSED_RULES, false).await?;
    }
    Ok(())
}

/// A listener at a path.
pub(crate) struct Watch {
    caller: Caller,
    watcher: Watcher,
    /// The last value, if the reader wants values instead of changes.
    whole: Option<Node>,
}

impl Watch {
    /// Returns a batch of one event or value.
    pub(crate) async fn next(&mut self) -> Result<String> {
        let event = tokio::select! {
            event = self.watcher.next() => event,
            error = self.caller.ended() => return Err(error.into()),
        };
        let push = match event {
            Event::Started { push, .. } | Event::Changed { push, .. } => push,
            Event::Cancelled { error, .. } => return Err(error.into()),
            Event::LoginEnded => {
                return Err(self.caller.check_login().err().unwrap_or(TreeError::ExpiredToken).into());
            }
        };
        if let Some(whole) = &mut self.whole {
            *whole = push.apply(whole);
            return Ok(format!("[{}]", whole.to_json(Format::PLAIN)));
        }
        let kind = if push.is_patch() { "patch" } else { "put" };
        Ok(format!(r#"[{{"type":"{kind}","path":{},"data":{}}}]"#, push.relative_json(), push.json()))
    }
}

/// Reads an object with the parameters of Firebase's REST queries.
fn read_query(text: &str) -> Result<Query> {
    let object = json::parse(text.as_bytes(), ParseLimits::default())?;
    let object = object.as_object().ok_or_else(|| Error::Invalid("A query must be an object.".to_owned()))?;
    let mut parameters = Vec::new();
    for (name, value) in object.iter() {
        if !QUERY_PARAMETERS.contains(&name.as_str()) {
            return Err(Error::Invalid(format!("A query has no parameter `{name}`.")));
        }
        parameters.push((name, json::to_string(&value)?));
    }
    Ok(Query::from_rest(parameters.iter().map(|(name, value)| (name.as_str(), value.as_str())))?
        .unwrap_or_default())
}

impl From<ValueError> for Error {
    fn from(error: ValueError) -> Self {
        Self::Tree(error.into())
    }
}
