//! Verifies the ledgers of all partitions, or fails.

use super::answers::{json, results};
use crate::call::Call;
use crate::member::Member;
use axum::response::Response;
use manes_api::{ApiError, HostView, VerifyRequest};
use manes_format::checkpoint;
use serde_json::{Value, json};

pub(super) async fn answer(member: &Member, call: &Call) -> Result<Response, ApiError> {
    let request = call
        .json()
        .or_else(|| call.body.is_empty().then(VerifyRequest::default));
    let Some(request) = request.filter(|_| call.client.may(|scopes| scopes.operate)) else {
        // The route says what is wrong.
        return Ok(member.answer_here(call.clone()).await);
    };
    let hosts = results(member, |_| call.get("/v1/host")).await;
    let hosts: Vec<HostView> = Result::from_iter(hosts)?;
    // Partition 0 reports a checkpoint that belongs to none.
    let home = |note: &str| {
        let ledger = checkpoint::parse(note).ok().map(|(ledger, _)| ledger);
        let host = hosts.iter().find(|host| Some(host.ledger) == ledger);
        host.map_or(0, |host| host.partition)
    };
    let part = |number| {
        let mut own = request.clone();
        own.checkpoints.retain(|note| home(note) == number);
        Call {
            body: json!(own).to_string().into(),
            ..call.clone()
        }
    };
    Ok(json(&join(Result::from_iter(results(member, part).await)?)))
}

/// The first report with a finding, or else that of partition 0, with all reports in `partitions`.
fn join(mut reports: Vec<Value>) -> Value {
    for (number, report) in reports.iter_mut().enumerate() {
        if let Value::Object(fields) = report {
            fields.insert("partition".to_owned(), number.into());
        }
    }
    let failed = reports
        .iter()
        .find(|report| report.get("verified") != Some(&json!(true)));
    let mut all = failed.or(reports.first()).cloned().unwrap_or_default();
    if let Value::Object(fields) = &mut all {
        fields.insert("partitions".to_owned(), reports.into());
    }
    all
}
