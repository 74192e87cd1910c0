//! Carries out the actions of a [`Call`]. A request is the function that answers it at the receiver.

use std::any::Any;
use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use photondb_base::GroupId;
use photondb_catalog::ServerId;
use photondb_protocol::call::{Action, Call, Event, Route};
use photondb_protocol::{Answer, Declined};
use photondb_router::{Access, Refusal};
use photondb_storage::StorageError;
use photondb_table::TableError;

use super::Result;
use super::executor::{Boxed, Signal};
use super::host::{Host, server_id, server_number};
use super::replica::Replica;

/// A server no longer counts as a leader after it has not said so for this time.
const REPORT_AGE_MAX: Duration = Duration::from_millis(1500);

type Body = Box<dyn Any>;
type Request = Rc<dyn Fn(Rc<Replica>) -> Boxed<'static, Answer<Body>>>;

/// The receiver of a request.
#[derive(Clone, Copy, Debug)]
pub(super) struct Address {
    pub(super) group: GroupId,
    /// `None` for the group's leader.
    pub(super) server: Option<u64>,
}

impl Address {
    pub(super) fn leader(group: GroupId) -> Self {
        Self { group, server: None }
    }
}

/// One sending of a request.
#[derive(Default)]
struct Exchange {
    id: u64,
    caller: u64,
    answer: RefCell<Option<Answer<Body>>>,
    answered: Signal,
}

struct GroupRoute<'a> {
    host: &'a Host,
    group: GroupId,
}

impl Route for GroupRoute<'_> {
    fn server(&self) -> Option<ServerId> {
        let report = *self.host.reports.borrow().get(&self.group)?;
        self.outage().is_zero().then_some(server_id(report.server))
    }

    fn outage(&self) -> Duration {
        let led_until = self.host.reports.borrow().get(&self.group).map(|report| report.at + REPORT_AGE_MAX);
        self.host.now().saturating_sub(led_until.unwrap_or_default())
    }

    fn silence(&self, server: ServerId) -> Duration {
        self.host.silence(server_number(server))
    }
}

impl Host {
    pub(super) fn knows_leader(&self, group: GroupId) -> bool {
        GroupRoute { host: self, group }.server().is_some()
    }

    /// Sends a request that can be repeated to the leader of a group.
    pub(super) fn ask<T: 'static>(
        &self,
        group: GroupId,
        answer: impl AsyncFn(Rc<Replica>) -> Answer<T> + 'static,
    ) -> Boxed<'_, Result<T>> {
        self.call(Address::leader(group), Access::AtLeader, answer)
    }

    pub(super) fn call<T: 'static>(
        &self,
        to: Address,
        access: Access,
        answer: impl AsyncFn(Rc<Replica>) -> Answer<T> + 'static,
    ) -> Boxed<'_, Result<T>> {
        let answer = Rc::new(answer);
        let request: Request = Rc::new(move |replica| {
            let answer = Rc::clone(&answer);
            Box::pin(async move { Ok(Box::new((*answer)(replica).await?) as Body) })
        });
        Box::pin(async move {
            let body = self.run_call(to, access, request).await?;
            Ok(*body.downcast().expect("an answer has the type of its request"))
        })
    }

    async fn run_call(&self, to: Address, access: Access, request: Request) -> Result<Body> {
        let executor = &self.world.executor;
        let route = GroupRoute { host: self, group: to.group };
        let mut call = Call::new(access, to.server.map(server_id), self.now());
        let mut exchange = Rc::<Exchange>::default();
        loop {
            let event = match exchange.answer.take() {
                None => Event::Ready,
                Some(Ok(body)) => return Ok(body),
                Some(Err(Declined::Retry)) => Event::Declined,
                Some(Err(Declined::Failed(error))) if error.is_outcome_unknown() => Event::Lost,
                Some(Err(Declined::Failed(error))) => return Err(error),
            };

            match call.step(event, &route, self.now()) {
                Action::Send(server) => {
                    exchange = self.send_request(server_number(server), to.group, Rc::clone(&request))
                }
                Action::Listen(time) => {
                    executor
                        .wait_for(&exchange.answered, time, &mut || exchange.answer.borrow().is_some())
                        .await;
                }
                Action::Probe(server) => self.probe(server_number(server), Rc::clone(&exchange)),
                Action::Pause(time) => {
                    exchange = Rc::default();
                    self.sleep(time).await;
                }
                Action::Fail(Refusal::OutcomeUnknown) => return Err(StorageError::LeadershipLost.into()),
                Action::Fail(Refusal::HandleLost) => return Err(TableError::Conflict),
                Action::Fail(refusal) => return Err(TableError::unavailable(format!("{to:?}: {refusal:?}"))),
            }
        }
    }

    fn send_request(&self, to: u64, group: GroupId, request: Request) -> Rc<Exchange> {
        let id = self.world.executor.next_number();
        let exchange = Rc::new(Exchange { id, caller: self.number, ..Exchange::default() });
        let sent = Rc::clone(&exchange);

        let receive = move |receiver: Rc<Self>| {
            receiver.requests.borrow_mut().insert(id);
            Rc::clone(&receiver).spawn(async move {
                receiver.world.preempt().await;
                let answer = match receiver.replica(group) {
                    Some(replica) => request(replica).await,
                    None => Err(Declined::Retry),
                };
                receiver.requests.borrow_mut().remove(&id);
                receiver.reply(sent, answer);
            });
        };
        self.send(to, Box::new(receive));
        exchange
    }

    fn probe(&self, to: u64, exchange: Rc<Exchange>) {
        let receive = move |receiver: Rc<Self>| {
            if !receiver.requests.borrow().contains(&exchange.id) {
                receiver.reply(exchange, Err(StorageError::LeadershipLost.into()));
            }
        };
        self.send(to, Box::new(receive));
    }

    fn reply(&self, exchange: Rc<Exchange>, answer: Answer<Body>) {
        let to = exchange.caller;
        let receive = move |caller: Rc<Self>| {
            exchange.answer.borrow_mut().get_or_insert(answer);
            caller.world.executor.notify(&exchange.answered);
        };
        self.send(to, Box::new(receive));
    }
}
