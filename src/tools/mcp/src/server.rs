//! Answers the requests of the protocol, and runs each call on a thread within its time.

use std::sync::Arc;
use std::thread;
use std::time::Duration;

use photondb_base::limits::THREAD_STACK_BYTES;
use rmcp::model::{
    CallToolRequestParams, CallToolResponse, CallToolResult, Implementation, ListToolsResult,
    PaginatedRequestParams, ServerCapabilities, ServerConfig,
};
use rmcp::service::RequestContext;
use rmcp::{ErrorData, RoleServer, ServerHandler};
use tokio::sync::{Semaphore, oneshot};

use crate::tools::{self, Call, Tool};
use crate::{Access, Database, Deadline, Failure, Options, Output};

/// Further calls wait. Each running one has a thread, and a connection to the database.
const RUNNING_CALLS_MAX: usize = 8;
/// How long after its deadline a call may take to stop, and to hand over the rows that it has.
const STOPPING_TIME: Duration = Duration::from_secs(2);

pub(crate) struct Server {
    database: Arc<dyn Database>,
    options: Arc<Options>,
    permits: Arc<Semaphore>,
}

impl Server {
    pub(crate) fn new(database: Arc<dyn Database>, options: Options) -> Self {
        Self { database, options: Arc::new(options), permits: Arc::new(Semaphore::new(RUNNING_CALLS_MAX)) }
    }

    async fn answer(&self, call: Call, deadline: &Deadline) -> CallToolResult {
        let tool = call.tool();
        let time = deadline.limit().saturating_add(STOPPING_TIME);

        // A server that is frozen or cut off does not even confirm that it has stopped a query.
        let finished = tokio::time::timeout(time, self.run_on_thread(call, deadline.clone())).await;
        let (output, outcome) = match finished.unwrap_or(Err(Failure::Stopped)) {
            Ok(finished) => finished,
            Err(failure) => (Output::new(&self.options), Err(failure)),
        };

        let outcome = outcome.map_err(|failure| self.explain(failure, tool, deadline));
        output.into_result(outcome, tool.advice())
    }

    async fn run_on_thread(
        &self,
        call: Call,
        deadline: Deadline,
    ) -> Result<(Output, Result<(), Failure>), Failure> {
        let permit = Arc::clone(&self.permits).acquire_owned().await;
        if deadline.has_passed() {
            return Err(Failure::Stopped);
        }

        let (sender, receiver) = oneshot::channel();
        let database = Arc::clone(&self.database);
        let options = Arc::clone(&self.options);
        let work = move || {
            // It stays with the thread, so that abandoned calls cannot pile up.
            let _permit = permit;
            let mut output = Output::new(&options);
            let outcome = call.run(database.as_ref(), &options, &deadline, &mut output);
            drop(sender.send((output, outcome)));
        };

        // Queries and documents may be deeply nested.
        let started = thread::Builder::new().stack_size(THREAD_STACK_BYTES).spawn(work);
        started.map_err(|error| Failure::Message(format!("A thread cannot be started: {error}")))?;
        receiver.await.map_err(|_| Failure::Message("The call has failed with an internal error.".to_owned()))
    }

    fn explain(&self, failure: Failure, tool: Tool, deadline: &Deadline) -> String {
        match failure {
            Failure::Message(explanation) => explanation,
            Failure::Stopped => {
                let consequence = match tool.access(&self.options) {
                    Access::ReadOnly => "Its result is incomplete.",
                    Access::ReadWrite => {
                        "Its writes may have taken effect, all or some: check before repeating it."
                    }
                };
                let seconds = deadline.limit().as_secs_f64();
                format!("The call was stopped at its time limit of {seconds} s. {consequence}")
            }
        }
    }
}

/// Stops a call when its request ends in any way.
struct CancelOnDrop(Deadline);

impl Drop for CancelOnDrop {
    fn drop(&mut self) {
        self.0.cancel();
    }
}

impl ServerHandler for Server {
    fn get_info(&self) -> ServerConfig {
        ServerConfig::new(ServerCapabilities::builder().enable_tools().build())
            .with_server_info(Implementation::new("photondb", env!("CARGO_PKG_VERSION")))
            .with_instructions(tools::instructions(&self.options))
    }

    async fn list_tools(
        &self,
        _: Option<PaginatedRequestParams>,
        _: RequestContext<RoleServer>,
    ) -> Result<ListToolsResult, ErrorData> {
        let tools = Tool::ALL.iter().map(|tool| tool.announcement(&self.options));
        Ok(ListToolsResult::with_all_items(tools.collect()))
    }

    async fn call_tool(
        &self,
        request: CallToolRequestParams,
        context: RequestContext<RoleServer>,
    ) -> Result<CallToolResponse, ErrorData> {
        let Some(tool) = Tool::ALL.into_iter().find(|tool| tool.name() == request.name) else {
            return Err(ErrorData::invalid_params(format!("There is no tool `{:.80}`.", request.name), None));
        };

        // A model can only correct its arguments if it sees the error as a result.
        let call = match Call::new(tool, request.arguments.unwrap_or_default()) {
            Ok(call) => call,
            Err(explanation) => {
                return Ok(Output::new(&self.options).into_result(Err(explanation), "").into());
            }
        };

        let deadline = CancelOnDrop(Deadline::new(call.wanted_time(), self.options.time_max));
        let result = context.ct.run_until_cancelled(self.answer(call, &deadline.0)).await;
        result
            .map(CallToolResponse::from)
            .ok_or_else(|| ErrorData::internal_error("The call was cancelled.", None))
    }
}
