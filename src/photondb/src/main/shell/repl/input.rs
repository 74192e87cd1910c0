//! Reads input from a line editor on a terminal, or else from the standard input.

use std::io::{self, IsTerminal};
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use reedline::{
    ColumnarMenu, EditMode, Emacs, KeyCode, KeyModifiers, MenuBuilder, PromptEditMode, Reedline,
    ReedlineEvent, ReedlineMenu, ReedlineRawEvent, Signal, ValidationResult, Validator,
    default_emacs_keybindings,
};

use super::catalog::SchemaNames;
use super::completer::QueryCompleter;
use super::history::HistoryFile;
use super::prompt::DatabasePrompt;
use super::script::Script;
use super::statements::Statements;
use crate::command_error::CommandError;

const MENU: &str = "completion";

/// The source of statements.
pub enum Input {
    /// A line editor.
    Editor(Box<Editor>),
    /// The standard input, from a file or another program.
    Script(Script),
}

/// A line editor with its history.
pub struct Editor {
    reedline: Reedline,
    history: Option<HistoryFile>,
    burst: Arc<Burst>,
}

impl Input {
    /// Opens a line editor on a terminal, or else the standard input.
    pub fn open(history: Option<PathBuf>, names: Arc<Mutex<SchemaNames>>) -> Result<Self, CommandError> {
        if !io::stdin().is_terminal() {
            return Script::open().map(Self::Script);
        }
        let mut keys = default_emacs_keybindings();
        let complete =
            ReedlineEvent::UntilFound(vec![ReedlineEvent::Menu(MENU.to_owned()), ReedlineEvent::MenuNext]);
        keys.add_binding(KeyModifiers::NONE, KeyCode::Tab, complete);
        let menu = Box::new(ColumnarMenu::default().with_name(MENU));
        let burst = Arc::<Burst>::default();
        let mut reedline = Reedline::create()
            .use_bracketed_paste(true)
            .with_completer(Box::new(QueryCompleter::new(names)))
            .with_menu(ReedlineMenu::EngineCompleter(menu))
            .with_quick_completions(true)
            .with_partial_completions(true)
            .with_edit_mode(Box::new(Keys(Emacs::new(keys), Arc::clone(&burst))))
            .with_validator(Box::new(InputEnd(Arc::clone(&burst))));
        let history = history.map(HistoryFile::open).transpose()?;
        if let Some(file) = &history {
            reedline = reedline.with_history(file.copy_in_memory()?);
        }
        Ok(Self::Editor(Box::new(Editor { reedline, history, burst })))
    }

    /// Whether a user types the input and can correct errors.
    pub fn is_watched(&self) -> bool {
        matches!(self, Self::Editor(_))
    }

    /// Reads the statements of one input, which may have none. Returns `None` at the end. They are
    /// written to the history file if `is_harmless` accepts them.
    pub fn read(
        &mut self,
        database: &str,
        is_harmless: impl FnOnce(&[String]) -> bool,
    ) -> Result<Option<Vec<String>>, CommandError> {
        let editor = match self {
            Self::Script(script) => return Ok(script.next_statement()?.map(|statement| vec![statement])),
            Self::Editor(editor) if editor.burst.is_last.load(Ordering::Relaxed) => return Ok(None),
            Self::Editor(editor) => editor,
        };
        let prompt = DatabasePrompt { database: database.to_owned() };
        editor.burst.is_waiting.store(false, Ordering::Relaxed);
        let text = match editor.reedline.read_line(&prompt).map_err(CommandError::Terminal)? {
            Signal::Success(text) => text,
            Signal::CtrlD => return Ok(None),
            _ => String::new(),
        };
        let statements = Statements::split(&text);
        if let Some(file) = editor.history.as_mut().filter(|_| is_harmless(&statements))
            && let Err(error) = file.append(text.trim())
        {
            eprintln!("{error}");
            editor.history = None;
        }
        Ok(Some(statements))
    }
}

/// Lines that arrive at once, which is how a terminal without bracketed paste sends a pasted block.
#[derive(Default)]
struct Burst {
    /// Whether a complete input was held back, because more had arrived.
    is_waiting: AtomicBool,
    /// Whether it ended with Ctrl-D.
    is_last: AtomicBool,
}

/// Accepts an input when its last statement is complete and nothing else has arrived.
struct InputEnd(Arc<Burst>);

impl Validator for InputEnd {
    fn validate(&self, text: &str) -> ValidationResult {
        let is_complete = !Statements::is_unfinished(text);
        let is_waiting = is_complete && crossterm::event::poll(Duration::ZERO).unwrap_or(false);
        self.0.is_waiting.store(is_waiting, Ordering::Relaxed);
        if is_complete && !is_waiting { ValidationResult::Complete } else { ValidationResult::Incomplete }
    }
}

/// The keys of Emacs. Ctrl-D right after a line that was held back runs it and ends the session.
struct Keys(Emacs, Arc<Burst>);

impl EditMode for Keys {
    fn parse_event(&mut self, event: ReedlineRawEvent) -> ReedlineEvent {
        let was_waiting = self.1.is_waiting.swap(false, Ordering::Relaxed);
        match self.0.parse_event(event) {
            ReedlineEvent::CtrlD if was_waiting => {
                self.1.is_last.store(true, Ordering::Relaxed);
                ReedlineEvent::Submit
            }
            event => event,
        }
    }

    fn edit_mode(&self) -> PromptEditMode {
        self.0.edit_mode()
    }
}
