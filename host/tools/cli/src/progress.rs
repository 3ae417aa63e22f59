//! Progress on a terminal, for work that takes over a second. It is erased at the end.

use crate::output::print_note;
use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};
use std::io::IsTerminal as _;
use std::sync::mpsc::{RecvTimeoutError, Sender, channel};
use std::time::Duration;

/// Work in progress. Nothing is shown during the first second.
pub(crate) struct Progress {
    bar: ProgressBar,
    _ended: Option<Sender<()>>,
}

impl Progress {
    /// Starts work of unknown size.
    pub(crate) fn begin(what: &'static str) -> Self {
        Self::new(what, None, false)
    }

    /// Starts work that explains a delay. If standard error is not a terminal, a line names it.
    pub(crate) fn with_note(what: &'static str) -> Self {
        Self::new(what, None, true)
    }

    /// Starts work with this number of parts.
    pub(crate) fn with_parts(what: &'static str, parts: usize) -> Self {
        Self::new(what, Some(parts as u64), false)
    }

    fn new(what: &'static str, parts: Option<u64>, has_note: bool) -> Self {
        let bar = ProgressBar::with_draw_target(parts, ProgressDrawTarget::hidden());
        let template = match parts {
            Some(_) => "{prefix} {bar:30} {pos} of {len}  {elapsed}{msg}",
            None => "{spinner} {prefix}  {elapsed}{msg}",
        };
        // If the template is invalid, the default style stays.
        if let Ok(style) = ProgressStyle::with_template(template) {
            bar.set_style(style);
        }
        bar.set_prefix(what);
        let is_terminal = std::io::stderr().is_terminal();
        let ended = (is_terminal || has_note).then(|| {
            let (ended, end) = channel();
            let bar = bar.clone();
            std::thread::spawn(move || {
                // A line stays in a log, so it needs a longer delay to be worth it.
                let delay = Duration::from_secs(if is_terminal { 1 } else { 5 });
                if end.recv_timeout(delay) != Err(RecvTimeoutError::Timeout) {
                    return;
                }
                if is_terminal {
                    bar.set_draw_target(ProgressDrawTarget::stderr());
                    bar.enable_steady_tick(Duration::from_millis(100));
                } else {
                    print_note!("{what}");
                }
            });
            ended
        });
        Self { bar, _ended: ended }
    }

    /// Counts one more part as done.
    pub(crate) fn step(&self) {
        self.bar.inc(1);
    }

    /// Prints a line on standard error, above the progress.
    pub(crate) fn note(&self, line: &str) {
        self.bar.suspend(|| crate::output::print_note!("{line}"));
    }

    /// Shows a text behind the elapsed time.
    pub(crate) fn set_message(&self, text: String) {
        self.bar.set_message(text);
    }
}

impl Drop for Progress {
    fn drop(&mut self) {
        self.bar.finish_and_clear();
    }
}
