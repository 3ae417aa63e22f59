//! Lists and answers the questions of a running host.

use crate::error::Error;
use crate::host::{APPLICATION, Host};
use crate::question::{Answer, Question};
use manes_api::{DeadLetter, Decision};
use manes_format::record::AnswerStatus;
use manes_runtime::host::ApprovalAnswer;
use manes_runtime::query;

impl Host {
    /// The open questions of all flows.
    ///
    /// # Errors
    /// The ledger cannot be read.
    pub async fn questions(&self) -> Result<Vec<Question>, Error> {
        self.read(|ledger| {
            let letters = query::waiting_for_answer(ledger)?.into_iter();
            letters.map(|letter| Question::of(ledger, letter)).collect()
        })
        .await
    }

    /// Answers the question with this id, and returns when the answer is durable. Its flow then continues.
    ///
    /// # Errors
    /// The question is not open, the answer is of the other kind, or the rule names a group whose people sign their answers.
    pub async fn answer(&self, question: &str, answer: Answer) -> Result<(), Error> {
        // Of two equal answers, the second one finds its question closed.
        let _one = self.answering.lock().await;
        let letters = self.read(|ledger| Ok(query::waiting_for_answer(ledger)?));
        let mut letters = letters.await?.into_iter();
        let letter = letters.find(|letter| Question::id_of(letter) == question);
        let letter = letter
            .ok_or_else(|| Error::new(format!("no open question has the id {question:?}")))?;
        let status = match answer.decision {
            Decision::Repeat => AnswerStatus::Repeat,
            Decision::Done => AnswerStatus::Confirmed,
            Decision::GiveUp => AnswerStatus::GiveUp,
            Decision::Approve | Decision::Refuse => return self.approve(&letter, answer).await,
        };
        let principal = match &answer.by {
            Some(person) => {
                manes_runtime::host::check_name(person).map_err(Error::of)?;
                format!("{person} ({APPLICATION})")
            }
            None => APPLICATION.to_owned(),
        };
        let answered = self
            .host
            .answer(letter.activation, letter.id, status, &principal);
        answered.await.map(drop).map_err(Error::of)
    }

    async fn approve(&self, letter: &DeadLetter, answer: Answer) -> Result<(), Error> {
        let has_form = letter
            .question
            .as_ref()
            .is_some_and(|asked| asked.input.is_some());
        if answer.arguments.is_some() && !has_form {
            return Err(Error::new(
                "this question has no form, so answer yes or no".to_owned(),
            ));
        }
        let answer = ApprovalAnswer {
            question: letter.id,
            approves: answer.decision == Decision::Approve,
            arguments: answer.arguments,
            reason: answer.reason,
            by: answer.by,
            signature: None,
        };
        let answered = self
            .host
            .answer_question(letter.activation, answer, APPLICATION);
        answered.await.map(drop).map_err(Error::of)
    }
}
