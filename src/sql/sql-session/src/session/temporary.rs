//! The lifetime of a session's temporary tables.

use photondb_reql::Reason;
use photondb_server::handles::Handle;
use photondb_server::limits::HANDLE_LIFETIME;
use photondb_sql_plan::{Syntax, ast, table_name};
use photondb_sql_schema::TEMPORARY_SCHEMA;
use photondb_sql_value::{Error, Result};

use super::SqlSession;
use crate::request::{Request, Work};
use crate::statement::Statement;

/// Keeps the temporary schema. Dropping it drops the tables.
pub(super) struct TemporaryTables {
    _handle: Handle,
    /// Whether the current transaction has created a table with `ON COMMIT DROP`.
    drops_on_commit: bool,
    /// Whether an ended transaction has left such a table.
    is_drop_due: bool,
}

impl TemporaryTables {
    pub(super) fn end_transaction(&mut self) {
        self.is_drop_due |= std::mem::take(&mut self.drops_on_commit);
    }
}

impl SqlSession {
    /// Creates the temporary schema if a definition needs it.
    pub(super) async fn prepare_temporary_schema(&mut self, statement: &Statement) -> Result<()> {
        let Syntax::Definition(tree) = statement.syntax() else { return Ok(()) };
        let (name, on_commit) = match tree.as_ref() {
            ast::Statement::CreateTable(create) => (&create.name, create.on_commit),
            ast::Statement::CreateView(create) => (&create.name, None),
            _ => return Ok(()),
        };
        if self.temporary.is_none() && table_name(name)?.schema.as_deref() == Some(TEMPORARY_SCHEMA) {
            let mut handle = self.handles.create();
            let facts = self.environment.facts.clone();
            let response =
                self.send_beside_transaction(facts, Work::CreateTemporarySchema(handle.id())).await?;
            self.environment.facts.temporary_schema = Some(response.text.into());
            handle.keep_renewing(HANDLE_LIFETIME);
            self.temporary =
                Some(TemporaryTables { _handle: handle, drops_on_commit: false, is_drop_due: false });
        }
        if let Some(temporary) = &mut self.temporary {
            temporary.drops_on_commit |= on_commit == Some(ast::OnCommit::Drop);
        }
        Ok(())
    }

    /// Drops the tables with `ON COMMIT DROP` whose transaction has ended.
    pub(super) async fn drop_committed_tables(&mut self) -> Result<()> {
        if self.temporary.as_ref().is_some_and(|temporary| temporary.is_drop_due) {
            let request = Request {
                facts: self.environment.facts.clone(),
                work: Work::DropCommittedTables,
                transaction: None,
                registration: None,
            };
            Box::pin(self.dispatch(request)).await?;
            if let Some(temporary) = &mut self.temporary {
                temporary.is_drop_due = false;
            }
        }
        Ok(())
    }

    /// Runs `DISCARD TEMP`. A transaction drops the tables, and keeps the schema for a rollback.
    pub(super) async fn discard_temporary(&mut self, is_last: bool) -> Result<()> {
        self.functions = None;
        if self.temporary.is_some() && (self.may_roll_back(is_last) || self.block().is_hosted()) {
            let statement = Statement::parse("DISCARD TEMP")?.pop();
            let work = Work::Define(statement.ok_or_else(|| Error::internal("a statement is missing"))?);
            let was_hosted = self.block().is_hosted();
            self.host_block();
            match self.send(work).await {
                Err(error) if error.reason() == Reason::TemporaryTablesLost && !was_hosted => {}
                result => return result.map(drop),
            }
        }
        self.discard_temporary_tables();
        Ok(())
    }

    pub(super) fn discard_temporary_tables(&mut self) {
        self.temporary = None;
        self.environment.facts.temporary_schema = None;
    }
}
