//! Progress bars.

use std::fmt::Write;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use indicatif::{ProgressBar, ProgressDrawTarget, ProgressState, ProgressStyle};

use crate::printable::printable;

/// How often the bar is drawn.
const DRAWS_PER_SECOND: u8 = 5;
const TEMPLATE: &str = "[{bar:24}] {percent:>3} %  {rows}  {eta} left  {msg}";
const TEMPLATE_WITHOUT_TOTAL: &str = "{spinner} {rows}  {msg}";
/// Interval at which an external counter is read.
const FOLLOW_INTERVAL: Duration = Duration::from_millis(200);
/// Time before which no remaining time is shown, because it would be a guess.
const WARM_UP: Duration = Duration::from_secs(1);

/// A progress bar on stderr with the number of rows, their rate and the remaining time. It is only
/// drawn on a terminal. Several threads can advance it.
pub struct Progress {
    bar: ProgressBar,
    rows: Arc<AtomicU64>,
    started: Instant,
    is_quiet: bool,
}

impl Progress {
    /// Starts a progress bar. `total_work` is in any unit, such as rows or bytes; zero means
    /// unknown.
    pub fn start(total_work: u64, is_quiet: bool) -> Self {
        let target = match is_quiet {
            true => ProgressDrawTarget::hidden(),
            false => ProgressDrawTarget::stderr_with_hz(DRAWS_PER_SECOND),
        };
        let rows = Arc::new(AtomicU64::new(0));
        let bar = ProgressBar::with_draw_target((total_work > 0).then_some(total_work), target);
        bar.set_style(style(total_work > 0, Arc::clone(&rows)));
        Self { bar, rows, started: Instant::now(), is_quiet }
    }

    /// Adds rows and the work that they represent.
    pub fn advance(&self, rows: u64, work: u64) {
        self.rows.fetch_add(rows, Ordering::Relaxed);
        self.bar.inc(work);
    }

    /// Sets the text that describes the current step.
    pub fn set_message(&self, text: impl Into<String>) {
        self.bar.set_message(text.into());
    }

    /// Prints a line above the bar.
    pub fn note(&self, text: &str) {
        if !self.is_quiet {
            self.bar.suspend(|| eprintln!("{}", printable(text)));
        }
    }

    /// Prints a line about lost data, even if the command is quiet.
    pub fn warn(&self, text: &str) {
        self.bar.suspend(|| eprintln!("{}", printable(text)));
    }

    /// Hides the bar while `print` runs.
    pub fn suspend<T>(&self, print: impl FnOnce() -> T) -> T {
        self.bar.suspend(print)
    }

    /// Runs `work` while showing the value of a counter that it increases.
    pub fn follow<T>(&self, count: &AtomicU64, work: impl FnOnce() -> T) -> T {
        let (done, before) = (AtomicBool::new(false), self.bar.position());
        let start = count.load(Ordering::Relaxed);
        thread::scope(|scope| {
            let watcher = scope.spawn(|| {
                while !done.load(Ordering::Relaxed) {
                    thread::park_timeout(FOLLOW_INTERVAL);
                    self.bar.set_position(before + count.load(Ordering::Relaxed) - start);
                }
            });
            let _end = EndOfWork { done: &done, watcher: watcher.thread() };
            work()
        })
    }

    /// Sets the progress to a fraction from 0 to 1.
    pub fn set_share(&self, share: f64) {
        let total = self.bar.length().unwrap_or_default();
        self.bar.set_position((share.clamp(0.0, 1.0) * total as f64) as u64);
    }

    /// Removes the bar. Returns the number of rows and the elapsed time.
    pub fn finish(self) -> (u64, Duration) {
        self.bar.finish_and_clear();
        (self.rows.load(Ordering::Relaxed), self.started.elapsed())
    }
}

/// Ends the thread that updates the bar when dropped.
struct EndOfWork<'a> {
    done: &'a AtomicBool,
    watcher: &'a thread::Thread,
}

impl Drop for EndOfWork<'_> {
    fn drop(&mut self) {
        self.done.store(true, Ordering::Relaxed);
        self.watcher.unpark();
    }
}

fn style(has_total: bool, rows: Arc<AtomicU64>) -> ProgressStyle {
    let template = if has_total { TEMPLATE } else { TEMPLATE_WITHOUT_TOTAL };
    let style = ProgressStyle::with_template(template).unwrap_or_else(|_| ProgressStyle::default_bar());
    style
        .progress_chars("=> ")
        .with_key("rows", move |state: &ProgressState, out: &mut dyn Write| {
            // Writing fails only if the bar cannot be drawn.
            out.write_str(&rate(rows.load(Ordering::Relaxed), state.elapsed())).ok();
        })
        .with_key("eta", |state: &ProgressState, out: &mut dyn Write| {
            let text = if state.elapsed() < WARM_UP { "?".to_owned() } else { left(state.eta()) };
            out.write_str(&text).ok();
        })
}

fn rate(rows: u64, elapsed: Duration) -> String {
    match rows {
        0 => String::new(),
        rows => {
            let per_second = rows as f64 / elapsed.as_secs_f64().max(f64::MIN_POSITIVE);
            format!("{rows} rows  {per_second:.0} rows/s")
        }
    }
}

fn left(time: Duration) -> String {
    let seconds = time.as_secs();
    match (seconds / 3600, seconds / 60 % 60, seconds % 60) {
        (0, 0, seconds) => format!("{seconds} s"),
        (0, minutes, seconds) => format!("{minutes} min {seconds} s"),
        (hours, minutes, _) => format!("{hours} h {minutes} min"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn progress_line_contains_counts() {
        assert_eq!(rate(30, Duration::from_secs(3)), "30 rows  10 rows/s");
        assert_eq!(rate(0, Duration::from_secs(3)), "");
        assert_eq!(left(Duration::from_secs(59)), "59 s");
        assert_eq!(left(Duration::from_secs(61)), "1 min 1 s");
        assert_eq!(left(Duration::from_secs(7_380)), "2 h 3 min");
        let progress = Progress::start(0, true);
        progress.advance(2, 10);
        assert_eq!(progress.finish().0, 2);
    }

    #[test]
    fn templates_are_valid() {
        for template in [TEMPLATE, TEMPLATE_WITHOUT_TOTAL] {
            assert!(ProgressStyle::with_template(template).is_ok(), "{template}");
        }
    }
}
