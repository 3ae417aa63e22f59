//! Finds a model server on this machine.

use futures_util::future::join_all;
use manes_manifest::OLLAMA_PORT;
use reqwest::{Client, StatusCode};
use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// The usual ports of Ollama, LM Studio, llama.cpp and vLLM, in this order.
const PORTS: [u16; 4] = [OLLAMA_PORT, 1_234, 8_080, 8_000];
/// Time for a connection. A missing server refuses it at once.
const CONNECT_TIMEOUT: Duration = Duration::from_millis(300);
/// Time for an answer. A server can be busy.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);
/// Time for a server that is still loading its model.
const LOADING_TIMEOUT: Duration = Duration::from_secs(20);
const LOADING_INTERVAL: Duration = Duration::from_millis(500);

/// A model on a server of this machine.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct LocalModel {
    pub(crate) url: String,
    pub(crate) name: String,
}

impl LocalModel {
    /// Ollama gets its own protocol, because its copy of OpenAI's cannot be kept from cutting a conversation.
    pub(crate) fn uses(&self) -> String {
        match self.url.contains(&format!(":{OLLAMA_PORT}/")) {
            true => format!("ollama/{}", self.name),
            false => format!("openai/{}", self.name),
        }
    }
}

/// The result of a search for model servers.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct LocalServers {
    /// The first model that can chat. A model that can also call tools comes first.
    pub(crate) model: Option<LocalModel>,
    /// True if a server runs.
    pub(crate) has_server: bool,
}

/// Asks the usual ports for their models. The model `known` from an earlier search is kept, if its server still has it.
pub(crate) async fn find(known: Option<&LocalModel>) -> LocalServers {
    let client = manes_tls::http_client()
        .connect_timeout(CONNECT_TIMEOUT)
        .timeout(ANSWER_TIMEOUT);
    let Ok(client) = client.build() else {
        return LocalServers::default();
    };
    let addresses = PORTS.map(|port| format!("http://127.0.0.1:{port}/"));
    let found = join_all(addresses.iter().map(|address| ask(&client, address, known))).await;
    let has_server = found.iter().any(Option::is_some);
    let mut models: Vec<LocalModel> = found.into_iter().flatten().flatten().collect();
    // The order stays the same for all others.
    models.sort_by_key(|model| Some(model) != known);
    LocalServers {
        has_server,
        model: models.into_iter().next(),
    }
}

/// The best model of a server. `None` if there is no server, and `Some(None)` if it has no model.
async fn ask(
    client: &Client,
    address: &str,
    known: Option<&LocalModel>,
) -> Option<Option<LocalModel>> {
    let url = format!("{address}v1/");
    let deadline = Instant::now() + LOADING_TIMEOUT;
    let list: Json = loop {
        let answer = client.get(format!("{url}models")).send().await.ok()?;
        let status = answer.status();
        let body = manes_tls::small_body(answer).await.ok()?;
        let text = String::from_utf8_lossy(&body);
        if status.is_success() {
            break serde_json::from_str(&text).ok()?;
        }
        let is_loading =
            status == StatusCode::SERVICE_UNAVAILABLE && text.contains("Loading model");
        if !is_loading || Instant::now() > deadline {
            return None;
        }
        sleep(LOADING_INTERVAL).await;
    };
    let is_known =
        |name: &String| known.is_some_and(|known| known.url == url && known.name == *name);
    if let Some(name) = names(&list).into_iter().find(is_known) {
        return Some(Some(LocalModel { url, name }));
    }
    let mut models = Vec::new();
    for name in names(&list) {
        let abilities = match abilities(&list, &name) {
            Some(abilities) => Some(abilities),
            None => ollama_abilities(client, address, &name).await,
        };
        models.push((name, abilities));
    }
    let name = best(models);
    Some(name.map(|name| LocalModel { url, name }))
}

/// The names in a list of models.
fn names(list: &Json) -> Vec<String> {
    let models = list.get("data").and_then(Json::as_array);
    let names = models.into_iter().flatten();
    names
        .filter_map(|model| Some(model.get("id")?.as_str()?.to_owned()))
        .collect()
}

/// The abilities of a model in the list of llama.cpp.
fn abilities(list: &Json, name: &str) -> Option<Vec<String>> {
    let models = list.get("models")?.as_array()?;
    let model = models.iter().find(|model| {
        let names = ["name", "model"].map(|key| model.get(key).and_then(Json::as_str));
        names.contains(&Some(name))
    });
    serde_json::from_value(model?.get("capabilities")?.clone()).ok()
}

/// The abilities of a model of Ollama. Other servers do not know this address.
async fn ollama_abilities(client: &Client, address: &str, name: &str) -> Option<Vec<String>> {
    let request = client.post(format!("{address}api/show"));
    let answer = request.json(&json!({ "model": name })).send().await.ok()?;
    let body = manes_tls::small_body(answer.error_for_status().ok()?).await;
    let shown: Json = serde_json::from_slice(&body.ok()?).ok()?;
    serde_json::from_value(shown.get("capabilities")?.clone()).ok()
}

/// The first model for conversations, if possible with support for tools. A model without a list of abilities has
/// both.
fn best(models: Vec<(String, Option<Vec<String>>)>) -> Option<String> {
    let can = |abilities: &Option<Vec<String>>, ability: &str| {
        let has = |abilities: &Vec<String>| abilities.iter().any(|known| known == ability);
        abilities.as_ref().is_none_or(has)
    };
    let mut chat: Vec<_> = models
        .into_iter()
        .filter(|(_, abilities)| can(abilities, "completion"))
        .collect();
    // The order stays the same within both groups.
    chat.sort_by_key(|(_, abilities)| !can(abilities, "tools"));
    chat.into_iter().next().map(|(name, _)| name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_model_that_can_chat_and_call_tools_is_chosen() {
        let model = |name: &str, abilities: Option<&[&str]>| {
            let abilities = abilities.map(|all| all.iter().map(|one| (*one).to_owned()).collect());
            (name.to_owned(), abilities)
        };
        let embedding = model("embedding", Some(&["embedding"]));
        let chat = model("chat", Some(&["completion"]));
        let tools = model("tools", Some(&["completion", "tools"]));
        assert_eq!(best(vec![embedding.clone()]), None);
        assert_eq!(best(vec![embedding.clone(), chat.clone()]).unwrap(), "chat");
        assert_eq!(best(vec![embedding, chat, tools]).unwrap(), "tools");
        assert_eq!(best(vec![model("unknown", None)]).unwrap(), "unknown");
    }

    #[test]
    fn a_server_without_models_has_none() {
        assert!(names(&json!({ "object": "list", "data": null })).is_empty());
        let list = json!({
            "data": [{ "id": "a" }],
            "models": [{ "name": "a", "capabilities": ["completion"] }],
        });
        assert_eq!(names(&list), ["a"]);
        assert_eq!(abilities(&list, "a").unwrap(), ["completion"]);
    }
}
