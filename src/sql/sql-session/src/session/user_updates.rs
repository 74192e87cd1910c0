//! `UPDATE system.users`. A query computes the new values, and the leader stores them in one command of the catalog.

use std::sync::Arc;

use photondb_sql_plan::{Syntax, ast, table_name};
use photondb_sql_value::{Error, Result, SqlState, Type};

use super::SqlSession;
use crate::errors::from_reql;
use crate::reply::{Reply, Tag};
use crate::request::{Description, Execution, Inputs, Work};
use crate::statement::Statement;

/// The columns that can be set, with their types.
const COLUMNS: [(&str, &str); 3] = [("deleted_at", "timestamptz"), ("email", "text"), ("role", "text")];

pub(super) struct UserUpdate {
    columns: Vec<String>,
    /// Returns the name of each user, and then the values of the columns.
    query: Statement,
}

impl UserUpdate {
    fn parse(text: &str) -> Result<Self> {
        let unsupported = || Error::unsupported("WITH, FROM or RETURNING in an update of system.users");
        let statement = Statement::parse_tree(text)?.pop().ok_or_else(unsupported)?;
        let Syntax::Data(tree) = statement.syntax() else { return Err(unsupported()) };
        let ast::Statement::Update(update) = tree.as_ref() else { return Err(unsupported()) };
        if update.from.is_some()
            || update.returning.is_some()
            || update.limit.is_some()
            || !update.table.joins.is_empty()
        {
            return Err(unsupported());
        }
        let mut columns = Vec::new();
        let mut query = "SELECT user_id".to_owned();
        for ast::Assignment { target, value } in &update.assignments {
            let name = match target {
                ast::AssignmentTarget::ColumnName(name) => table_name(name)?.to_string(),
                tuple => tuple.to_string(),
            };
            let Some((_, ty)) = COLUMNS.iter().find(|(known, _)| *known == name && !columns.contains(&name))
            else {
                return Err(Error::unsupported(format!("this assignment to {name} in system.users"))
                    .with_hint(
                        "deleted_at, email and role can each be set once. Use ALTER USER for logins.",
                    ));
            };
            query += &format!(", CAST({value} AS {ty})");
            columns.push(name);
        }
        query += &format!(" FROM {}", update.table);
        query.extend(update.selection.iter().map(|condition| format!(" WHERE {condition}")));
        Ok(Self { columns, query: Statement::parse_tree(&query)?.pop().ok_or_else(unsupported)? })
    }
}

impl SqlSession {
    /// `None` if a stored table has the name of the system table.
    pub(super) async fn user_update(
        &mut self,
        statement: &Statement,
        declared: &Arc<[Type]>,
    ) -> Result<Option<UserUpdate>> {
        match self.send(Work::Describe(statement.clone(), Arc::clone(declared))).await {
            Err(error) if error.state() == SqlState::INSUFFICIENT_PRIVILEGE && error.schema().is_some() => {}
            described => return described.map(|_| None),
        }
        let client = &self.client;
        let limits = client.context().restricted_limits(client.principal());
        let text = statement.text().to_owned();
        let parsed = client.context().on_worker(client.principal(), limits, move || UserUpdate::parse(&text));
        parsed.await.map_err(from_reql)?.map(Some)
    }

    pub(super) async fn describe_user_update(
        &mut self,
        update: UserUpdate,
        declared: &Arc<[Type]>,
    ) -> Result<Arc<Description>> {
        let (response, _) = self.send(Work::Describe(update.query, Arc::clone(declared))).await?;
        let parameters = Arc::clone(&response.description.unwrap_or_default().parameters);
        Ok(Arc::new(Description { parameters, columns: None }))
    }

    pub(super) async fn update_users(
        &mut self,
        update: UserUpdate,
        mut inputs: Inputs,
        is_last: bool,
    ) -> Result<Reply> {
        self.check_may_define()?;
        if let Some(expected) = inputs.expected.take() {
            inputs.declared = Arc::clone(&expected.parameters);
        }
        let (response, mut rest) =
            self.send(Work::Execute(Execution { statement: update.query, inputs })).await?;
        let mut rows = response.rows;
        while let Some(remaining) = rest {
            let (response, next) = self.fetch_batch(remaining, None).await?;
            rows.extend(response.rows);
            rest = next;
        }
        let count = rows.len() as u64;
        self.send_definition(Work::UpdateUsers(update.columns, rows), is_last).await?;
        Ok(Reply::Done(Tag::counted("UPDATE", count)))
    }
}
