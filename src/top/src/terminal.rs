//! The terminal, the workers, and the loop that receives their events.

use std::collections::VecDeque;
use std::io;
use std::sync::mpsc::{self, Receiver, Sender};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use photondb_client::ClientError;
use ratatui::DefaultTerminal;
use ratatui::crossterm::event::{self, KeyCode, KeyEvent, KeyModifiers};
use signal_hook::consts::{SIGHUP, SIGINT, SIGQUIT, SIGTERM};
use signal_hook::iterator::Signals;

use crate::app::{App, Mode};
use crate::browser::{Reply, Request};
use crate::session::Session;
use crate::snapshot::Snapshot;
use crate::{TopError, screen};

const TICK: Duration = Duration::from_secs(1);
/// The figures are marked as outdated when new ones are so late.
const DELAY_MAX: Duration = Duration::from_secs(3);
/// Maximum number of keys that wait for the reply to an earlier one.
const TYPED_KEYS_MAX: usize = 256;

enum Event {
    Input(io::Result<event::Event>),
    Snapshot(Box<Result<Snapshot, ClientError>>),
    /// With the number of its request.
    Reply(u64, Reply),
    Signal,
}

/// Returns the overview as plain text that is `width` columns wide. Fails if no server answers, or no part can be read.
pub fn once(mut session: Session, width: u16) -> Result<String, TopError> {
    // A server averages its rates since they were last read.
    Snapshot::read(&mut session)?;
    thread::sleep(TICK);
    let snapshot = Snapshot::read(&mut session)?;
    if snapshot.listings().iter().all(|listing| listing.error.is_some()) {
        return Err(TopError::Refused(snapshot.servers.error.unwrap_or_default()));
    }
    Ok(screen::plain_overview(&snapshot, width.max(1)))
}

/// Shows the view until the user quits or a signal arrives, and reads new figures after each `interval`. The program should
/// end afterwards, because threads keep waiting for input and signals. Fails if the terminal does.
pub fn run(session: Session, interval: Duration) -> Result<(), TopError> {
    let (sender, events) = mpsc::channel();
    let (requests, pending) = mpsc::channel::<(u64, Request)>();
    let mut signals = Signals::new([SIGHUP, SIGINT, SIGQUIT, SIGTERM])?;
    let mut browsing = session.fork();
    let replies =
        pending.into_iter().map(move |(number, request)| Event::Reply(number, request.run(&mut browsing)));

    let _restorer = Restorer;
    // This also makes a panic restore the terminal before it prints its message.
    let mut terminal = ratatui::try_init()?;
    let workers = [
        forward(&sender, std::iter::from_fn(move || signals.forever().next().map(|_| Event::Signal)))?,
        forward(&sender, std::iter::repeat_with(|| Event::Input(event::read())))?,
        forward(&sender, snapshots(session, interval))?,
        forward(&sender, replies)?,
    ];
    let mut view =
        View { app: App::default(), requests, request_number: 0, is_waiting: false, typed: VecDeque::new() };
    view.show(&mut terminal, &events, &workers, interval)
}

struct Restorer;

impl Drop for Restorer {
    fn drop(&mut self) {
        // This fails if the terminal is gone.
        drop(ratatui::try_restore());
    }
}

/// Starts a worker that sends events until the view ends.
fn forward(
    sender: &Sender<Event>,
    mut events: impl Iterator<Item = Event> + Send + 'static,
) -> io::Result<JoinHandle<()>> {
    let sender = sender.clone();
    // As large as that of the main thread, for deeply nested documents.
    thread::Builder::new()
        .stack_size(8 << 20)
        .spawn(move || while events.next().is_some_and(|event| sender.send(event).is_ok()) {})
}

fn snapshots(mut session: Session, interval: Duration) -> impl Iterator<Item = Event> {
    std::iter::once(Duration::ZERO).chain(std::iter::repeat(interval)).map(move |pause| {
        thread::sleep(pause);
        Event::Snapshot(Box::new(Snapshot::read(&mut session)))
    })
}

struct View {
    app: App,
    requests: Sender<(u64, Request)>,
    request_number: u64,
    /// Whether the reply to the last request is missing and wanted.
    is_waiting: bool,
    /// The keys that will apply to that reply.
    typed: VecDeque<KeyCode>,
}

impl View {
    fn show(
        &mut self,
        terminal: &mut DefaultTerminal,
        events: &Receiver<Event>,
        workers: &[JoinHandle<()>],
        interval: Duration,
    ) -> Result<(), TopError> {
        let mut updated_at = Instant::now();
        while !workers.iter().any(JoinHandle::is_finished) {
            if updated_at.elapsed() > interval + DELAY_MAX {
                self.app.outage.get_or_insert_with(|| "waiting for the server".to_owned());
            }
            terminal.draw(|frame| screen::draw(&mut self.app, self.is_waiting, frame.buffer_mut()))?;
            for event in events.recv_timeout(TICK).into_iter().chain(events.try_iter()) {
                match event {
                    Event::Signal => return Ok(()),
                    Event::Input(input) => match input? {
                        event::Event::Key(key) if self.is_quit(key) => return Ok(()),
                        event::Event::Key(key) if !key.modifiers.contains(KeyModifiers::CONTROL) => {
                            self.queue(key.code)
                        }
                        // The terminal may have cut its lines, even if it has its former size again.
                        event::Event::Resize(..) => terminal.resize(terminal.size()?.into())?,
                        _ => {}
                    },
                    Event::Snapshot(snapshot) => match *snapshot {
                        Ok(snapshot) => {
                            self.app.update(snapshot);
                            updated_at = Instant::now();
                        }
                        Err(error) => self.app.outage = Some(format!("reconnecting: {error}")),
                    },
                    Event::Reply(number, reply) if self.is_waiting && number == self.request_number => {
                        self.is_waiting = false;
                        self.app.receive(reply);
                    }
                    Event::Reply(..) => {}
                }
                self.press_typed_keys()?;
            }
        }
        Err(TopError::Worker)
    }

    fn is_quit(&self, key: KeyEvent) -> bool {
        let is_typing = matches!(self.app.mode, Mode::Search(_)) || self.typed.contains(&KeyCode::Char('/'));
        match key.code {
            KeyCode::Char('c') => key.modifiers.contains(KeyModifiers::CONTROL),
            KeyCode::Char('q') => !is_typing,
            _ => false,
        }
    }

    fn queue(&mut self, key: KeyCode) {
        if self.is_waiting && key == KeyCode::Esc {
            self.is_waiting = false;
            self.typed.clear();
        } else if self.typed.len() < TYPED_KEYS_MAX {
            self.typed.push_back(key);
        }
    }

    fn press_typed_keys(&mut self) -> Result<(), TopError> {
        while !self.is_waiting
            && let Some(key) = self.typed.pop_front()
        {
            if let Some(request) = self.app.press(key) {
                self.request_number += 1;
                self.requests.send((self.request_number, request)).map_err(|_| TopError::Worker)?;
                self.is_waiting = true;
            }
        }
        Ok(())
    }
}
