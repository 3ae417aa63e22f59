//! A last message for Ctrl-C. The process still ends by the signal, so that a calling script ends too.

use crate::output::print_note;
use signal_hook::consts::SIGINT;
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::watch;

/// From now on, Ctrl-C prints the text that the result holds at that moment.
pub(super) fn with_last_words() -> std::io::Result<watch::Sender<Option<String>>> {
    let (sender, words) = watch::channel(None);
    if manes_system::os::is_signal_ignored(SIGINT) {
        return Ok(sender);
    }
    let mut interrupts = signal(SignalKind::interrupt())?;
    tokio::spawn(async move {
        interrupts.recv().await?;
        if let Some(words) = &*words.borrow() {
            print_note!("\n{words}");
        }
        signal_hook::low_level::emulate_default_handler(SIGINT).ok()
    });
    Ok(sender)
}
