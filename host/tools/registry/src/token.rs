//! Exchanges the identity token that `docker login` has stored for a token that the registry takes.
//!
//! An identity token is a refresh token of OAuth 2. The registry names the server that exchanges it.

use super::is_on_this_machine;
use http_auth::parser::ChallengeParser;
use oci_client::Reference;
use reqwest::Url;
use reqwest::header::{CONTENT_TYPE, WWW_AUTHENTICATE};
use serde_json::Value as Json;
use std::time::Duration;

/// Time for each of the two requests.
const TIMEOUT: Duration = Duration::from_secs(30);

/// The token for `actions` on a repository, such as `pull,push`. `None` if the registry does not exchange the token.
pub(super) async fn exchange(package: &Reference, identity: &str, actions: &str) -> Option<String> {
    let registry = package.resolve_registry();
    let is_local = is_on_this_machine(registry);
    // A redirect could take the token to another server.
    let http = manes_tls::ordinary_http_client().redirect(reqwest::redirect::Policy::none());
    let http = http.timeout(TIMEOUT).build().ok()?;
    let scheme = if is_local { "http" } else { "https" };
    let refusal = http
        .get(format!("{scheme}://{registry}/v2/"))
        .send()
        .await
        .ok()?;
    let challenges = refusal.headers().get_all(WWW_AUTHENTICATE).iter();
    let mut challenges = challenges
        .filter_map(|value| value.to_str().ok())
        .flat_map(ChallengeParser::new)
        .flatten();
    let challenge = challenges.find(|challenge| challenge.scheme.eq_ignore_ascii_case("bearer"))?;
    let value = |name: &str| {
        let (_, value) = challenge
            .params
            .iter()
            .find(|(key, _)| key.eq_ignore_ascii_case(name))?;
        Some(value.to_unescaped())
    };
    let realm = Url::parse(&value("realm")?).ok()?;
    let is_private =
        realm.scheme() == "https" || (is_local && is_on_this_machine(realm.host_str()?));
    let form = serde_urlencoded::to_string([
        ("grant_type", "refresh_token"),
        ("refresh_token", identity),
        ("client_id", "manes"),
        ("service", &value("service").unwrap_or_default()),
        (
            "scope",
            &format!("repository:{}:{actions}", package.repository()),
        ),
    ]);
    let request = http.post(is_private.then_some(realm)?).body(form.ok()?);
    let answer = request
        .header(CONTENT_TYPE, "application/x-www-form-urlencoded")
        .send()
        .await;
    let body = manes_tls::small_body(answer.ok()?.error_for_status().ok()?).await;
    let answer: Json = serde_json::from_slice(&body.ok()?).ok()?;
    let token = answer.get("access_token").or_else(|| answer.get("token"))?;
    token.as_str().map(str::to_owned)
}
