//! What the codes of all providers' errors mean. `docs/reference/models.md` shows users what follows from each meaning.

/// The meaning of an error, whichever provider reports it, and whether it arrives as a status or inside a stream.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Meaning {
    /// The provider refuses what this conversation says. Other conversations are not affected.
    Content,
    /// The provider cannot read a call that its model wrote.
    BrokenCall,
    /// Each request fails until a person changes the account or the section.
    Lasting,
    /// The request is invalid. The server may accept it in another form.
    Request,
    /// The same request may succeed later.
    Passing,
}

/// Each row lists a meaning, the status for which it stands inside a stream, and parts of codes, in lower case and without
/// separators. The first row that matches decides.
#[rustfmt::skip]
const CODES: [(Meaning, u16, &[&str]); 15] = [
    (Meaning::Lasting, 429, &["insufficientquota", "currentquota", "userquota"]),
    (Meaning::Lasting, 402, &["billing", "balance"]),
    (Meaning::Lasting, 401, &["authenticat", "apikey", "unrecognizedclient", "expiredtoken", "invalidsignature"]),
    (Meaning::Lasting, 400, &["residency", "unsupportedcountry"]),
    (Meaning::Passing, 429, &[
        "ratelimit", "toomanyrequests", "throttl", "resourceexhausted", "quotaexceeded", "capacity", "modelnotready", "burst",
        "limitrequests", "requestlimit", "concurren", "slowdown",
    ]),
    (Meaning::Passing, 529, &["overloaded"]),
    (Meaning::Passing, 503, &["unavailable", "busy", "temporar"]),
    // Azure's filter did not run.
    (Meaning::Passing, 500, &["contentfiltererror"]),
    (Meaning::BrokenCall, 400, &["toolusefailed", "malformedfunctioncall", "malformedtool"]),
    (Meaning::Content, 400, &["filter", "moderation", "policy", "safety", "prohibited", "blocked", "datainspection"]),
    (Meaning::Request, 403, &["permission", "accessdenied"]),
    (Meaning::Request, 400, &["image", "contextlength", "contextsize", "toolarge"]),
    (Meaning::Request, 404, &["notfound"]),
    (Meaning::Request, 400, &["invalid", "validation", "badrequest", "unsupported", "failedprecondition"]),
    (Meaning::Passing, 500, &[
        "apierror", "server", "internal", "timeout", "deadline", "stream", "gateway", "provider", "connection", "network",
        "modelerror", "unknown", "aborted", "conflict",
    ]),
];

/// The messages that say more than their codes. They take precedence.
const MESSAGES: [(Meaning, u16, &[&str]); 3] = [
    // Bedrock and Ollama report these as faults of the server.
    (
        Meaning::BrokenCall,
        400,
        &[
            "invalid sequence as part of tooluse",
            "error parsing tool call",
        ],
    ),
    (
        Meaning::Lasting,
        402,
        &["insufficient balance", "credit balance"],
    ),
    // Alibaba reports its limit for each minute as an empty account.
    (Meaning::Passing, 429, &["#token-limit"]),
];

/// True if a message says that the error passes.
pub(super) fn invites_retry(message: &str) -> bool {
    let message = message.to_lowercase();
    ["try again", "retry", "temporar"]
        .iter()
        .any(|words| message.contains(words))
}

impl Meaning {
    /// The meaning of the first known code, with its status. Callers put the most specific code first.
    pub(super) fn of(codes: &[&str], message: &str) -> Option<(Self, u16)> {
        let find = |rows: &[(Self, u16, &[&str])], text: &str| {
            let row = rows
                .iter()
                .find(|(.., parts)| parts.iter().any(|part| text.contains(part)));
            row.map(|(meaning, status, _)| (*meaning, *status))
        };
        let mut known = codes
            .iter()
            .filter_map(|code| find(&CODES, &code.to_lowercase().replace(['_', '-', ' '], "")));
        match find(&MESSAGES, &message.to_lowercase()).or_else(|| known.next())? {
            // A gateway may call the answer of the server behind it invalid.
            first @ (Self::Request, _) if invites_retry(message) => known
                .find(|(meaning, _)| *meaning == Self::Passing)
                .or(Some(first)),
            first => Some(first),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::error::EndpointError;
    use serde_json::json;

    #[test]
    fn the_codes_of_the_providers_reach_every_row() {
        use Meaning::{BrokenCall, Content, Lasting, Passing, Request};
        let known = [
            (
                Lasting,
                429,
                "insufficient_quota exceeded_current_quota_error",
            ),
            (Lasting, 402, "billing_error billing_hard_limit_reached"),
            (
                Lasting,
                401,
                "authentication_error invalid_api_key UNAUTHENTICATED ExpiredTokenException",
            ),
            (Lasting, 400, "data_residency_mismatch"),
            (
                Passing,
                429,
                "rate_limit_error too_many_requests throttlingException RESOURCE_EXHAUSTED token_quota_exceeded limit_burst_rate",
            ),
            (Passing, 529, "overloaded_error server_is_overloaded"),
            (Passing, 503, "serviceUnavailableException UNAVAILABLE"),
            (Passing, 500, "content_filter_error"),
            (BrokenCall, 400, "tool_use_failed"),
            (
                Content,
                400,
                "content_filter bio_policy image_content_policy_violation",
            ),
            (Request, 403, "permission_error AccessDeniedException"),
            (
                Request,
                400,
                "image_file_not_found context_length_exceeded request_too_large",
            ),
            (Request, 404, "model_not_found not_found_error"),
            (
                Request,
                400,
                "invalid_request_error invalid_prompt validationException INVALID_ARGUMENT",
            ),
            (
                Passing,
                500,
                "api_error server_error timeout_error modelStreamErrorException internalServerException",
            ),
        ];
        assert_eq!(
            known.map(|row| (row.0, row.1)),
            CODES.map(|row| (row.0, row.1))
        );
        for (meaning, status, codes) in known {
            for code in codes.split(' ') {
                let error = EndpointError::from_event(&json!({ "error": { "code": code } }));
                let expected = (Some(meaning), Some(status), meaning == Passing);
                assert_eq!(
                    (error.meaning, error.status, error.may_pass),
                    expected,
                    "{code}"
                );
            }
        }
    }

    #[test]
    fn an_unknown_code_lasts_unless_the_server_invites_a_retry() {
        let passes = |error| EndpointError::from_event(&json!({ "error": error })).may_pass;
        assert!(!passes(json!({ "code": "project_archived" })));
        assert!(passes(
            json!({ "code": "warming_up", "message": "Please try again." })
        ));
        assert!(passes(
            json!({ "code": "invalid_upstream_response", "type": "server_error", "message": "Try again." })
        ));
        assert!(passes(
            json!({ "code": "insufficient_quota", "message": "See error-code#token-limit" })
        ));
        assert!(passes(json!({ "code": "1305" })) && passes(json!("it broke")));
    }
}
