//! Makes the records of earlier versions comparable with new ones.

/// What a question is about, without the function of a capability. Up to version 0.4, only the call after the question named it.
pub(crate) fn question_target(about: &str) -> &str {
    match about.split_once('#') {
        Some((interface, _)) if interface.contains(':') => interface,
        _ => about,
    }
}
