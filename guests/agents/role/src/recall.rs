//! The memory of a role: its last questions and answers, and a summary of the older ones.
//!
//! Each text that a model gets from here has a limit in bytes, so the memory never outgrows the context of the model.

use crate::turn::Turn;
use manes_sdk::memory;
use manes_sdk::models::Conversation;
use manes_sdk::prelude::*;

/// Number of episodes at which the older ones become a part of the summary.
const EPISODES_MAX: usize = 50;
/// Number of episodes that stay.
const KEPT: usize = 20;
/// Number of episodes that stay if no summary can be written.
const KEPT_WITHOUT_SUMMARY: usize = 200;
/// Number of episodes that the model sees.
const SHOWN: usize = 10;
/// Size of one question, one answer or the summary.
const TEXT_BYTES_MAX: usize = 3_000;
/// Size of the episodes in one request.
const EPISODES_BYTES_MAX: usize = 12_000;

/// A question and its answer.
#[derive(PartialEq, Eq, Serialize, Deserialize)]
struct Episode {
    question: String,
    answer: String,
}

impl Episode {
    /// An episode whose two texts have at most `bytes` each.
    fn shortened(question: &str, answer: &str, bytes: usize) -> Self {
        Self {
            question: within(question, bytes),
            answer: within(answer, bytes),
        }
    }
}

fn shortened(text: &str) -> String {
    within(text, TEXT_BYTES_MAX)
}

/// The beginning and the end of a long text.
fn within(text: &str, bytes: usize) -> String {
    if text.len() <= bytes {
        return text.to_owned();
    }
    let half = (bytes / 2).saturating_sub(4);
    let begin = text.get(..text.floor_char_boundary(half));
    let end = text.get(text.ceil_char_boundary(text.len() - half)..);
    format!(
        "{} … {}",
        begin.unwrap_or_default(),
        end.unwrap_or_default()
    )
}

/// The texts of the first entries that fit into one request.
fn texts<'a>(entries: impl Iterator<Item = &'a memory::Entry>) -> Vec<String> {
    let text = |entry: &memory::Entry| match entry.json() {
        Ok(Episode { question, answer }) => {
            let (question, answer) = (shortened(&question), shortened(&answer));
            format!("Question: {question}\nAnswer: {answer}\n\n")
        }
        // An operator has written the entry.
        Err(_) => format!("{}\n\n", shortened(&entry.value)),
    };
    let mut bytes = 0;
    let fits = |text: &String| {
        bytes += text.len();
        bytes <= EPISODES_BYTES_MAX
    };
    entries.map(text).take_while(fits).collect()
}

/// The keys of a role's memory: for one user, or for all events without a user.
pub(crate) struct Recall {
    episodes: String,
    summary: String,
}

impl Recall {
    /// `None` for a role without a memory.
    pub(crate) fn of(event: &Event) -> Option<Self> {
        context::config("memory")?;
        let prefix = match event.user() {
            Some(_) => format!("user/roles/{}", context::config("name")?),
            None => "agent".to_owned(),
        };
        Some(Self {
            episodes: format!("{prefix}/episodes/"),
            summary: format!("{prefix}/summary"),
        })
    }

    fn summary(&self) -> Result<(String, u64), memory::Error> {
        let Some(entry) = memory::get(&self.summary)? else {
            return Ok((String::new(), 0));
        };
        let text: String = entry.json().unwrap_or_else(|_| entry.value.clone());
        Ok((shortened(&text), entry.version))
    }

    /// The part of the instructions with the memory. The model gets `turns` as messages, so they are left out.
    pub(crate) fn remembered(&self, turns: &[Turn]) -> Result<String, Failure> {
        let episodes = memory::scan(&self.episodes)?;
        let (summary, _) = self.summary()?;
        let turns: Vec<Episode> = turns
            .iter()
            .map(|turn| Episode::shortened(&turn.question, &turn.answer, TEXT_BYTES_MAX))
            .collect();
        let is_new =
            |entry: &&memory::Entry| !entry.json().is_ok_and(|episode| turns.contains(&episode));
        let text: String = texts(episodes.iter().rev().filter(is_new).take(SHOWN))
            .into_iter()
            .rev()
            .collect();
        Ok(match summary.is_empty() && text.is_empty() {
            true => String::new(),
            false => format!("\n\n# You remember\n\n{summary}\n\n{text}"),
        })
    }

    /// Adds a question with its answer. If there are many, the model writes a summary of the older ones.
    pub(crate) fn remember(
        &self,
        model: &str,
        question: &str,
        answer: &str,
    ) -> Result<(), Failure> {
        let episode = Episode::shortened(question, answer, TEXT_BYTES_MAX);
        memory::append(&self.episodes, &episode)?;
        let episodes = memory::scan(&self.episodes)?;
        if episodes.len() < EPISODES_MAX {
            return Ok(());
        }
        let (before, version) = self.summary()?;
        let old = episodes.get(..episodes.len() - KEPT).unwrap_or_default();
        let (text, covered) = summarise(model, before, old);
        // Another attempt may have been faster. The change itself expects no version, because a conflict would repeat an
        // attempt that has already answered.
        if self.summary()?.1 != version {
            return Ok(());
        }
        if covered > 0 {
            memory::put(&self.summary, &text, None)?;
        }
        let surplus = episodes.len().saturating_sub(KEPT_WITHOUT_SUMMARY);
        for entry in episodes.iter().take(covered.max(surplus)) {
            memory::remove(&entry.key, None)?;
        }
        Ok(())
    }
}

/// Adds episodes to a summary, as many at a time as fit. Returns the summary, and the number of episodes in it.
fn summarise(model: &str, mut summary: String, episodes: &[memory::Entry]) -> (String, usize) {
    let instructions = "Write a summary of these conversations for your own memory. Keep facts about people, decisions and \
                        mistakes. Use at most 20 sentences.";
    let mut covered = 0;
    while covered < episodes.len() {
        let texts = texts(episodes.iter().skip(covered));
        let mut conversation = Conversation::new(instructions).with_model(model);
        match conversation.answer(&format!("{summary}\n\n{}", texts.concat())) {
            Ok(text) => summary = shortened(&text),
            Err(failure) => {
                let why = match failure {
                    Failure::Reject(why) => why,
                    Failure::Retry(retry) => retry.reason,
                };
                log::warn!("the summary of the memory is left to a later event: {why}");
                break;
            }
        }
        covered += texts.len();
    }
    (summary, covered)
}
