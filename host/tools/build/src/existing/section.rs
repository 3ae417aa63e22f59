//! Writes the manifest for an entry. It grants the models, the memory and the variables, but nothing that reaches the outside.

use super::models::{self, DEFAULT_MODEL, EMBEDDINGS, Model};
use super::survey::{Entry, Mode, Survey};
use super::variables::{Secret, Variables};
use crate::language::Language;
use crate::sources::program::project_of;
use manes_manifest::text::{line, list, table};
use manes_manifest::{Kept, check_name, dotenv};
use std::path::Path;

/// The defaults suit small agents. A framework computes much longer, and programs sleep between their requests.
const LIMITS: &str = "# For each event: ten minutes without the waits for models, and two minutes of computing.\n\
                      limits = { deadline_ms = 600_000, fuel = 420_000_000_000, memory_mib = 512 }\n";
const NATIVE_LIMITS: &str = "# For each event: ten minutes without the waits for models.\n\
                             limits = { deadline_ms = 600_000 }\n";
/// The draft keeps `openai`, which takes both formats at OpenAI's own address. Only the user knows what another server takes.
const RESPONSES: &str = "# With a `url`, the provider `openai` speaks Chat Completions. If the program uses the Responses API,\n\
                         # as the OpenAI Agents SDK does, and the server offers it, write openai_resp/MODEL in `uses`.";

/// The most forgotten variables that a draft names.
const FORGOTTEN_MAX: usize = 8;

/// A manifest that is not written yet.
#[derive(Debug, Default)]
pub struct Draft {
    /// The lines of `[agent.NAME]`.
    agent: String,
    /// The sections after it.
    others: String,
    /// What the user has to do before the first run.
    pub steps: Vec<String>,
}

fn commented(text: &str) -> String {
    text.lines().map(|line| format!("# {line}\n")).collect()
}

/// Says what a turn will forget, and how it can get the conversation instead.
fn forgetting(name: &str, variables: &[String], has_history: bool) -> String {
    let what = match variables {
        [] => "its variables".to_owned(),
        all => Vec::from_iter(
            all.iter()
                .take(FORGOTTEN_MAX)
                .map(|name| format!("`{name}`")),
        )
        .join(", "),
    };
    let remedy = match has_history {
        true => "take the conversation from the history that `input` passes".to_owned(),
        false => format!(
            "if the conversation is among them, pass it instead with input = {{ message = \"{{text}}\", history = \"{{history}}\" }} \
             to a function with these parameters, which `manes new {name} --from . --adapter` writes. That history has no calls of tools, \
             whereas \"variables\" in `keep` restores most variables as they were"
        ),
    };
    format!("each turn starts the program anew, so it forgets the changes of {what}; {remedy}")
}

impl Draft {
    /// Drafts the manifest in `folder`, with the agent `name`.
    #[must_use]
    pub fn new(name: &str, entry: &Entry, survey: &Survey, mode: Mode, folder: &Path) -> Self {
        let project = project_of(&entry.source, folder);
        let variables = Variables::read(&project);
        let relative = |path: &Path| path.strip_prefix(folder).unwrap_or(path).to_owned();
        let mut draft = Self::default();
        draft.agent.extend([
            format!("[agent.{name}]\n"),
            line("source", &relative(&entry.source)),
            line("function", &entry.function),
        ]);
        draft
            .agent
            .extend(entry.args.iter().map(|args| line("args", args)));
        draft
            .agent
            .extend(entry.route.iter().map(|route| line("route", route)));
        draft
            .agent
            .extend(entry.input.iter().map(|input| line("input", input)));
        draft.agent += &line("subscribe", &[name]);
        if mode == Mode::Native {
            draft.add_native(name);
        }
        let sorted = variables.sort(survey);
        draft.add_models(survey, &variables, &sorted.secrets);
        let mut fields = entry.input.iter().flat_map(|input| input.values());
        let is_chat = fields.any(|value| value == "{messages}" || value == "{history}");
        let keep = Vec::from_iter(survey.keep.iter().filter(|kept| **kept == Kept::Files));
        let thread = (survey.remembers || is_chat || !survey.keep.is_empty()).then_some("thread/*");
        let store = ["user/store/*", "agent/store/*"].into_iter();
        let store = store.filter(|_| survey.uses_store);
        draft.agent += &list(
            "memory",
            &thread.into_iter().chain(store).collect::<Vec<_>>(),
        );
        if survey.uses_store {
            draft.agent += "# Each user has their own store, so events need a user, as in `manes run --user ada`.\n";
        }
        draft.agent += &list("store_index", &survey.store_index);
        if survey.keep.contains(&Kept::Variables) {
            draft.steps.push(forgetting(name, &survey.changed, is_chat));
        }
        if !keep.is_empty() {
            draft.agent += "# Each thread keeps its own copy of the files that it writes, and the project's folder does not change.\n";
        }
        draft.agent += &list("keep", &keep);
        draft.add_tools(survey);
        let is_python = Language::of_source(&entry.source) == Some(Language::Python);
        if is_python && entry.route.is_some() && entry.input.is_none() {
            let step = "write the body of the route in `input`, or send it as a JSON object";
            draft.steps.push(step.to_owned());
        }
        if !entry.fields.is_empty() {
            let fields = entry.fields.join(", ");
            draft.steps.push(match entry.input {
                Some(_) => format!("the graph needs further fields ({fields}): add them to `input`"),
                None => format!(
                    "the graph takes no text: write its fields ({fields}) in `input`, or send them as a JSON object"
                ),
            });
        }
        draft.steps.extend_from_slice(&entry.steps);
        if !sorted.settings.is_empty() || !sorted.unknown.is_empty() {
            draft.agent += "# The values of these variables are recorded. A credential belongs in `secrets`.\n";
            draft.agent += &line("env", &sorted.settings);
            draft.agent += &line("env_file", &relative(&dotenv::file(&project)));
        }
        draft.add_unknown(&sorted.unknown, mode);
        draft.add_secrets(&sorted.secrets, &variables);
        draft.agent += match mode {
            Mode::Sandbox => LIMITS,
            Mode::Native => NATIVE_LIMITS,
        };
        draft.agent += "# The program can do nothing else. If a run is denied something, `manes grants suggest` shows the lines to add.\n\
                        # budget = [\"200000 tokens per flow\"]\n";
        draft
    }

    /// The content of the file.
    #[must_use]
    pub fn text(&self) -> String {
        format!("{}{}", self.agent, self.others)
    }

    fn add_native(&mut self, name: &str) {
        self.others += &format!(
            "\n# The program runs in a confined process instead of the sandbox, so you must trust its code and its libraries.\n\
             # This section can have the keys directories, connect, env, memory_mib and repeats.\n\
             [agent.{name}.native]\n"
        );
    }

    fn add_models(&mut self, survey: &Survey, variables: &Variables, secrets: &[Secret]) {
        // The survey adds the provider if it knows the client's address: `openai/gpt-oss-20b` may run at Groq.
        let with_provider = |model: &String| {
            survey
                .texts
                .iter()
                .find(|text| text.split_once(':').is_some_and(|(_, name)| name == model))
        };
        let set = variables
            .models()
            .map(|model| with_provider(model).unwrap_or(model));
        let named = survey.store_model.iter().chain(set);
        let found = models::named_in(named.chain(&survey.texts));
        // A guess must not send prompts to a provider that the program does not use.
        let is_sure = !survey.has_own_address && !variables.has_own_address();
        let default = found.first().filter(|model| model.name == DEFAULT_MODEL);
        let provider = default.filter(|_| is_sure).map(|model| model.provider);
        // A host does not start without the key of each model.
        let is_usable = |model: &&Model| {
            provider.is_some_and(|provider| {
                model.provider == provider || variables.is_set(&models::key_of(model.provider))
            })
        };
        let (usable, unsure): (Vec<&Model>, Vec<&Model>) = found.iter().partition(is_usable);
        let further = usable.iter().skip(1).map(|model| model.name.as_str());
        let mut names = Vec::from_iter(
            std::iter::once(DEFAULT_MODEL)
                .chain(further)
                .map(str::to_owned),
        );
        // This library names Groq's usual tier in every request.
        if survey.packages.iter().any(|name| name == "langchain_groq") {
            names.extend(
                names
                    .clone()
                    .iter()
                    .map(|name| format!("{name}/service_tier")),
            );
        }
        self.agent += &line("models", &names);
        if let Some(provider) = provider {
            self.others += "\n# The host reads the usual variable of the provider, such as OPENAI_API_KEY. The program never sees the key.\n\
                            # A model with a `url` gets no such variable: give it key = \"secret:NAME\", and name the variable in [secret.NAME].";
            if usable.iter().any(|model| model.provider == "openai") {
                self.others += &format!("\n{RESPONSES}");
            }
            let key = models::key_of(provider);
            let has_other = provider == "gemini" && variables.is_set("GOOGLE_API_KEY");
            let lacks_key = provider != "ollama" && !has_other && !variables.is_set(&key);
            let own = Vec::from_iter(secrets.iter().filter(|secret| {
                secret.is_of_model()
                    && check_name(&secret.name).is_ok()
                    && variables.is_set(&secret.variable)
            }));
            // One of several keys may belong to another provider.
            let own = own.first().filter(|_| lacks_key && own.len() == 1);
            for model in &usable {
                self.others += &format!("\n{}", model.section());
                let own = own.filter(|_| model.provider == provider);
                self.others
                    .extend(own.map(|secret| line("key", &format!("secret:{}", secret.name))));
            }
            if lacks_key && own.is_none() {
                self.steps
                    .push(format!("set {key}, in the environment or in .env"));
            }
        } else {
            let uses = default.map_or("PROVIDER/MODEL", |model| &model.uses);
            self.others += "\n# Name the model of the program. Until then, a model server on this machine answers, or a script that says so.\n";
            if default.is_none_or(|model| model.provider == "openai") {
                self.others += &format!("{RESPONSES}\n");
            }
            self.others += &commented(&format!(
                "[model.default]\n{}url = \"http://localhost:8080/v1\"",
                line("uses", uses)
            ));
            self.steps
                .push("name the program's model in [model.default]".to_owned());
        }
        for model in unsure.iter().filter(|model| model.name != DEFAULT_MODEL) {
            self.others += "\n# The program also names this model. To use it, set its key and add it to `models`.\n";
            self.others += &commented(&model.section());
            let why = match survey.store_model.is_some() && model.name == EMBEDDINGS {
                true => "because the store needs it",
                false => "if the program uses it",
            };
            self.steps
                .push(format!("enable [model.{}], {why}", model.name));
        }
    }

    fn add_tools(&mut self, survey: &Survey) {
        if survey.asks {
            self.agent += &line("tools", &["people/staff"]);
            self.others += "\n# The people who answer the questions of the program, with `manes answer`.\n[people.staff]\n";
        }
        self.agent += "# To limit a tool of the program, add \"own/NAME\" to `tools`, and restrict it:\n\
            # restrict = [\"own/refund only if amount > 0\", \"own/refund ask if amount > 50\"]\n";
        // The host would start such a server with all the user's rights, so the user decides.
        for (name, keys) in &survey.mcp {
            self.others += &format!(
                "\n# The program connects to this server. To allow that, add \"{name}/*\" to `tools`.\n"
            );
            self.others += &commented(&table(&format!("mcp.{name}"), keys));
            self.steps
                .push(format!("allow the MCP server in [mcp.{name}]"));
        }
    }

    fn add_unknown(&mut self, names: &[String], mode: Mode) {
        if names.is_empty() {
            return;
        }
        let names = names.join(", ");
        let process = match mode {
            Mode::Sandbox => "the outside code",
            Mode::Native => "the native section",
        };
        self.agent += &commented(&format!(
            "Not granted, because they may hold credentials: {names}\n\
             Add the harmless ones to `env`, which refuses what it knows to be a credential. Give each other one a [secret.NAME], and add that name to `secrets`.\n\
             For the address of a database, write VARIABLE = \"secret:NAME\" in the `env` of {process} instead."
        ));
        self.steps.push(format!(
            "add each of these variables to `env` if its value may be recorded, or else make it a [secret.NAME]: {names}"
        ));
    }

    fn add_secrets(&mut self, secrets: &[Secret], variables: &Variables) {
        let mut granted = Vec::new();
        for secret in secrets {
            let (name, variable) = (&secret.name, &secret.variable);
            let is_new = check_name(name).is_ok() && !granted.contains(&name);
            // A host does not start without each granted credential, and the program may not need this one.
            if !secret.to.is_empty() && is_new && variables.is_set(variable) {
                granted.push(name);
                self.others += &format!("\n{}", secret.section());
                continue;
            }
            self.others += &format!(
                "\n# If the program needs {variable}, set it, check `to`, and add \"{name}\" to `secrets`.\n"
            );
            self.others += &format!(
                "# If it signs with the value, write this in the agent instead: reveal = {{ {variable} = \"secret:{name}\" }}\n"
            );
            self.others += &commented(&secret.section());
            self.steps.push(format!(
                "if the program needs {variable}, complete [secret.{name}]"
            ));
        }
        self.agent += &list("secrets", &granted);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use manes_manifest::Manifest;
    use serde_json::json;

    fn drafted(files: &[(&str, &str)], survey: serde_json::Value) -> (Manifest, Draft) {
        let folder = tempfile::tempdir().unwrap();
        for (name, text) in files {
            std::fs::write(folder.path().join(name), text).unwrap();
        }
        let entry = Entry {
            source: folder.path().join("my \"a\".py"),
            function: "make()".to_owned(),
            ..Entry::default()
        };
        let survey = serde_json::from_value(survey).unwrap();
        let draft = Draft::new("a", &entry, &survey, Mode::Sandbox, folder.path());
        (
            Manifest::parse(&draft.text(), folder.path()).unwrap(),
            draft,
        )
    }

    #[test]
    fn the_manifest_has_the_models_unless_the_program_has_its_own_server() {
        let texts = ["openai:gpt-4.1", "gpt-4.1-mini", "grok-4"];
        let (two, draft) = drafted(&[], json!({ "texts": texts }));
        assert_eq!(two.model["default"].uses, "openai/gpt-4.1");
        assert_eq!(two.model["gpt-4-1-mini"].uses, "openai/gpt-4.1-mini");
        assert!(draft.text().contains("# uses = \"xai/grok-4\""));
        let (own, _) = drafted(&[], json!({ "texts": texts, "has_own_address": true }));
        assert!(own.model.is_empty());
        let gateway = [(".env", "OPENAI_BASE_URL=https://gateway.example/v1")];
        assert!(
            drafted(&gateway, json!({ "texts": texts }))
                .0
                .model
                .is_empty()
        );
    }

    #[test]
    fn a_model_that_may_be_of_openai_comes_with_advice_on_the_responses_api() {
        for (survey, is_advised) in [
            (json!({ "texts": ["gpt-5"] }), true),
            (json!({ "texts": ["gpt-5"], "has_own_address": true }), true),
            (json!({}), true),
            (json!({ "texts": ["grok-4"] }), false),
        ] {
            let text = drafted(&[], survey).1.text();
            assert_eq!(text.contains("openai_resp/MODEL"), is_advised, "{text}");
        }
    }

    #[test]
    fn a_model_gets_the_provider_and_the_key_of_its_client() {
        let files = [(".env", "MODEL=openai/gpt-oss-20b\nLLM_API_KEY=canary")];
        let survey = json!({
            "texts": ["groq:openai/gpt-oss-20b"], "packages": ["langchain_groq"],
            "variables": ["LLM_API_KEY"], "key_variables": ["LLM_API_KEY"],
        });
        let (manifest, draft) = drafted(&files, survey);
        assert_eq!(manifest.model["default"].uses, "groq/openai/gpt-oss-20b");
        assert_eq!(manifest.agent["a"].secrets, ["llm"]);
        assert_eq!(manifest.secret["llm"].to, ["https://nowhere.invalid/"]);
        for part in ["\nkey = \"secret:llm\"", "\"default/service_tier\""] {
            assert!(draft.text().contains(part), "{}", draft.text());
        }
        assert!(draft.steps.is_empty(), "{:?}", draft.steps);
    }

    #[test]
    fn the_index_of_a_store_gets_its_fields_and_its_model() {
        let with = |index: serde_json::Value| {
            let mut survey = Survey {
                texts: vec!["gpt-5".to_owned()],
                ..Survey::default()
            };
            survey.add_store_index(&json!({ "store": { "index": index } }));
            let entry = Entry {
                source: "a.py".into(),
                function: "graph".to_owned(),
                ..Entry::default()
            };
            let draft = Draft::new("a", &entry, &survey, Mode::Sandbox, Path::new("/nowhere"));
            let manifest = Manifest::parse(&draft.text(), Path::new("/nowhere"));
            (manifest.unwrap(), survey.obstacles)
        };
        let (named, obstacles) = with(json!({ "embed": "openai:text-embedding-3-small" }));
        assert_eq!(named.agent["a"].store_index, ["$"]);
        assert_eq!(
            named.model["embeddings"].uses,
            "openai/text-embedding-3-small"
        );
        assert!(obstacles.is_empty());
        let (own, obstacles) = with(json!({ "embed": "./embed.py:embed", "fields": ["text"] }));
        assert_eq!(own.agent["a"].store_index, ["text"]);
        assert!(obstacles[0].contains("./embed.py:embed"));
        assert!(with(json!(null)).0.agent["a"].store_index.is_empty());
    }

    #[test]
    fn the_user_places_a_variable_that_may_be_a_credential() {
        let files = [
            (".env", "SHOP_LOGIN=canary"),
            (".env.example", "SUPABASE_SERVICE_ROLE=\nCACHE_URL="),
        ];
        let survey = json!({
            "variables": ["SUPABASE_SERVICE_ROLE", "SHOP_LOGIN"], "urls": ["https://api.shop.example/"],
        });
        let (manifest, draft) = drafted(&files, survey);
        let agent = &manifest.agent["a"];
        assert!(agent.env.is_empty() && agent.secrets.is_empty());
        assert!(agent.env_file.is_some());
        for text in [draft.steps.join("\n"), draft.text()] {
            assert!(text.contains(": CACHE_URL, SHOP_LOGIN"), "{text}");
            assert!(text.contains("[secret.supabase-service-role]"), "{text}");
            assert!(!text.contains("canary"));
        }
    }

    #[test]
    fn no_credential_becomes_a_recorded_variable() {
        let set = "DRY_RUN=1\nTAVILY_API_KEY=canary\nSHOP_TOKEN=canary\nQUEUE=amqp://ada:canary@queue\nOPENAI_API_KEY=canary\n\
                   PGPASSWORD=canary\nUNKNOWN=canary\nHOOK=https://hooks.example/canary0123456789\nPEM=\"a\ncanary==\"";
        let files = [
            (".env", set),
            (
                ".env.example",
                "MAX_TOKENS=5\nUSE_API_KEYS=false\nLANGSMITH_PROJECT=a",
            ),
        ];
        let survey = json!({
            "packages": ["langchain_tavily"], "variables": ["DRY_RUN", "SHOP_TOKEN", "CRM_PASSWORD", "QUEUE", "PGPASSWORD", "HOOK"],
            "urls": ["https://shop.example/help", "https://api.shop.example/orders?id=1",
                     "https://search.shop.example/", "https://docs.shop.example/", "https://api.shop.other/"],
        });
        let (manifest, draft) = drafted(&files, survey);
        let agent = &manifest.agent["a"];
        assert_eq!(agent.limits.deadline_ms, 600_000);
        assert_eq!(agent.env, ["DRY_RUN", "MAX_TOKENS", "USE_API_KEYS"]);
        assert_eq!(agent.config["manes.env.DRY_RUN"], "1");
        assert_eq!(agent.secrets, ["shop-token", "tavily"]);
        assert_eq!(
            manifest.secret["shop-token"].to,
            ["https://api.shop.example/", "https://search.shop.example/"]
        );
        assert!(draft.steps.join("\n").contains("CRM_PASSWORD"));
        assert!(!format!("{:?}{}", agent.config, draft.text()).contains("canary"));
    }
}
