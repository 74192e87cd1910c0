//! The objects that a host language refers to, and their replies.

use std::sync::Arc;

use photondb_datum::{Datum, json};

use crate::call::Call;
use crate::cursor::Cursor;
use crate::error::{Error, Result};
use crate::process::Process;
use crate::session::Session;
use crate::tree::Tree;

/// The process, a session, a tree or a cursor. It keeps its database open, unless that is closed explicitly.
pub struct Handle(Target);

#[derive(Clone)]
pub(crate) enum Target {
    Process,
    Session(Arc<Session>),
    Tree(Arc<Tree>),
    Cursor(Arc<Cursor>),
}

/// The result of a call.
pub enum Reply {
    /// JSON, or an error in the form `!code:reason message`. The packages create their exceptions from that.
    Text(String),
    /// A new object.
    Handle(Handle),
}

impl Handle {
    /// The handle that opens databases.
    pub fn process() -> Self {
        Self(Target::Process)
    }

    /// Prepares an operation. `text` is a query, a path or a name, and `json` has further arguments.
    pub fn call(&self, operation: String, text: String, json: String) -> Call {
        match self.0.clone() {
            Target::Process => {
                Call::new(async move { Process::current()?.call(&operation, &text, &json).await })
            }
            Target::Session(session) => {
                Call::new(async move { session.call(&operation, &text, &json).await })
            }
            Target::Tree(tree) => Call::new(async move { tree.call(&operation, &text, &json).await }),
            Target::Cursor(cursor) => Call::new(async move { cursor.call(&operation, &json).await }),
        }
    }
}

impl Drop for Handle {
    fn drop(&mut self) {
        let target = std::mem::replace(&mut self.0, Target::Process);
        if !matches!(target, Target::Process) {
            crate::call::release(target);
        }
    }
}

impl Reply {
    pub(crate) fn null() -> Self {
        Self::Text("null".to_owned())
    }

    pub(crate) fn value(value: &Datum) -> Result<Self> {
        Ok(Self::Text(json::to_string(value)?))
    }
}

impl From<Target> for Reply {
    fn from(target: Target) -> Self {
        Self::Handle(Handle(target))
    }
}

impl From<Error> for Reply {
    fn from(error: Error) -> Self {
        Self::Text(format!("!{}:{} {error}", error.code(), error.reason().name()))
    }
}
