//! The first manifest for an existing program. It comes from a look at the lines of one file, and nothing of the program runs.

use manes_manifest::text::line;
use std::collections::BTreeSet;
use std::path::Path;

/// The `function` that runs a file as a script.
const SCRIPT: &str = "__main__";
/// Likely names of the function that answers, the likeliest first.
const USUAL_NAMES: [&str; 9] = [
    "answer", "handle", "handler", "default", "main", "run", "ask", "chat", "respond",
];
/// The calls that make a graph of LangGraph.
const GRAPHS: [&str; 5] = [
    ".compile(",
    "create_agent(",
    "create_react_agent(",
    "createAgent(",
    "createReactAgent(",
];
/// The beginnings of the names of models, with their providers.
const PROVIDERS: [(&str, &str); 6] = [
    ("gpt-", "openai"),
    ("o1-", "openai"),
    ("o3", "openai"),
    ("o4-", "openai"),
    ("claude-", "anthropic"),
    ("gemini-", "gemini"),
];
/// Signs that a program sends its requests to another address than the provider's.
const OWN_ADDRESS: [&str; 5] = ["base_url", "baseurl", "api_base", "azure", "bedrock"];

/// The main source file of a program.
#[derive(Debug)]
pub struct ProgramText(String);

const fn is_in_name(c: char) -> bool {
    c.is_ascii_alphanumeric() || c == '_' || c == '$'
}

fn split_name(text: &str) -> (&str, &str) {
    text.split_at(text.find(|c| !is_in_name(c)).unwrap_or(text.len()))
}

/// The name of the function that a statement defines, if it has a parameter.
fn function_in(statement: &str) -> Option<&str> {
    let rest = statement.trim_start_matches("export ");
    let is_default = rest.starts_with("default ");
    let rest = rest
        .trim_start_matches("default ")
        .trim_start_matches("async ");
    let rest = ["def ", "function* ", "function ", "const "]
        .iter()
        .find_map(|word| rest.strip_prefix(word));
    let (name, rest) = split_name(rest?);
    let is_arrow = rest.starts_with(" = ");
    let parameters = rest
        .trim_start_matches(" = ")
        .trim_start_matches("async ")
        .strip_prefix('(')?;
    let is_wanted = !parameters.trim_start().starts_with(')')
        && !name.starts_with('_')
        && (!is_arrow || parameters.contains("=>"));
    is_wanted.then_some(if is_default { "default" } else { name })
}

/// The name of the variable to which a statement assigns a graph.
fn graph_in(statement: &str) -> Option<&str> {
    let (name, rest) = split_name(
        statement
            .trim_start_matches("export ")
            .trim_start_matches("const "),
    );
    let is_graph =
        rest.trim_start().starts_with(['=', ':']) && GRAPHS.iter().any(|call| rest.contains(call));
    (is_graph && !rest.contains("re.compile(")).then_some(name)
}

impl ProgramText {
    /// Reads the content of the file.
    #[must_use]
    pub fn new(content: &[u8]) -> Self {
        let text = String::from_utf8_lossy(content);
        let is_code = |line: &&str| {
            !["#", "//"]
                .iter()
                .any(|mark| line.trim_start().starts_with(mark))
        };
        Self(
            text.trim_start_matches('\u{feff}')
                .lines()
                .filter(is_code)
                .collect::<Vec<_>>()
                .join("\n"),
        )
    }

    /// The statements outside of functions, without those that only a script runs. Decorators belong to their function.
    fn statements(&self) -> Vec<String> {
        let mut statements: Vec<String> = Vec::new();
        for line in self.0.lines() {
            let begins = line.starts_with(|c| is_in_name(c) || c == '@');
            match statements.last_mut() {
                Some(last)
                    if !begins
                        || (last.starts_with('@')
                            && !last.contains("def ")
                            && !last.contains("class ")) =>
                {
                    last.extend([" ", line])
                }
                _ => statements.push(line.to_owned()),
            }
        }
        statements.retain(|statement| !statement.starts_with("if __name__"));
        statements
    }

    /// The likeliest `function`: a function or a graph that the file offers and does not use itself, or else the whole script.
    #[must_use]
    pub fn function(&self) -> String {
        let statements = self.statements();
        let is_unused = |name: &&str| {
            // A word in quotes, or after a dot, is another thing with the same name.
            let is_boundary = |c| !is_in_name(c) && !['"', '\'', '.'].contains(&c);
            let uses = |statement: &&String| {
                statement
                    .split(is_boundary)
                    .any(|word| word.split('.').next() == Some(name))
            };
            *name == "default" || statements.iter().filter(uses).count() == 1
        };
        let functions: Vec<&str> = statements
            .iter()
            .filter_map(|statement| function_in(statement))
            .collect();
        // A node of a graph can have a usual name too.
        let is_node = |name: &str| {
            [", ", "(", "["].iter().any(|before| {
                [")", ",", "]"]
                    .iter()
                    .any(|after| self.0.contains(&format!("{before}{name}{after}")))
            })
        };
        let usual = USUAL_NAMES
            .into_iter()
            .find(|name| functions.contains(name) && (is_unused(name) || !is_node(name)));
        let graphs = statements
            .iter()
            .filter_map(|statement| graph_in(statement));
        let offered = functions.iter().copied().chain(graphs).rfind(is_unused);
        usual.or(offered).unwrap_or(SCRIPT).to_owned()
    }

    /// The models that the file names, as values of `uses`.
    fn models(&self) -> Vec<String> {
        let mut seen = BTreeSet::new();
        let names = self.0.split(['"', '\'', '`']).filter_map(|text| {
            let is_name = text
                .chars()
                .all(|c| c.is_ascii_alphanumeric() || "-._:/".contains(c));
            let name = text.rsplit([':', '/']).next().filter(|_| is_name)?;
            let (_, provider) = PROVIDERS
                .iter()
                .find(|(begin, _)| name.starts_with(begin))?;
            Some(format!("{provider}/{name}"))
        });
        names.filter(|name| seen.insert(name.clone())).collect()
    }

    /// The manifest with the agent `name`. It grants only the models.
    #[must_use]
    pub fn manifest(&self, name: &str, source: &Path, function: &str) -> String {
        let models = self.models();
        let lower = self.0.to_lowercase();
        // A guess must not send prompts to a provider that the program does not use.
        let is_sure = !models.is_empty() && !OWN_ADDRESS.iter().any(|sign| lower.contains(sign));
        let further = models.iter().skip(1).filter(|_| is_sure);
        let further = further.map(|uses| {
            uses.rsplit('/')
                .next()
                .unwrap_or_default()
                .to_lowercase()
                .replace(['.', '_'], "-")
        });
        let names: Vec<String> = std::iter::once("default".to_owned())
            .chain(further)
            .collect();
        let mut text = format!(
            "[agent.{name}]\n{}{}{}{}\
             # The program can do nothing else. If a run is denied something, `manes grants suggest` shows the lines to add.\n\
             # env = [\"REGION\"]         # variables; their values are recorded, and .env is not read\n\
             # secrets = [\"orders\"]     # credentials, each from a section [secret.NAME] with `env` and `to`\n\
             # tools = [\"people/staff\"] # lets the `interrupt` of LangGraph ask the group [people.staff]\n\
             # memory = [\"thread/*\"]    # for conversations, with ThreadSaver or ThreadSession\n\
             # budget = [\"200000 tokens per flow\"]\n",
            line("source", &source),
            line("function", &function),
            line("subscribe", &[name]),
            line("models", &names),
        );
        if !is_sure {
            let uses = models.first().map_or("PROVIDER/MODEL", String::as_str);
            return format!(
                "{text}\n# Name the model of the program. Until then, a model server on this machine answers, or a script that says so.\n\
                 # [model.default]\n# {}# url = \"http://localhost:8080/v1\"\n",
                line("uses", &uses)
            );
        }
        text += "\n# The host reads the usual variable of the provider, such as OPENAI_API_KEY. The program never sees the key.\n\
                 # A model with a `url` gets no such variable: give it key = \"secret:NAME\", and name the variable in [secret.NAME].";
        text.extend(
            names
                .iter()
                .zip(&models)
                .map(|(name, uses)| format!("\n[model.{name}]\n{}", line("uses", uses))),
        );
        text
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use manes_manifest::Manifest;

    #[test]
    fn the_function_is_what_the_file_offers() {
        for (text, function) in [
            (
                "\u{feff}async def reply(\r\n    text,\r\n):\r\n    pass\r\nif __name__ == '__main__':\r\n    reply('a')",
                "reply",
            ),
            (
                "def answer(q): pass\ndef other(q): pass\ndef main():\n    print(answer(input()))",
                "answer",
            ),
            (
                "@agent.tool\ndef weather(city): pass\nprint(agent.run_sync('a'))",
                SCRIPT,
            ),
            (
                "def chat(state): pass\nb.add_node('chat', chat)\ngraph = b.compile()\nWORD = re.compile('a')",
                "graph",
            ),
            (
                "def weather(city): pass\nagent = create_agent(tools=[weather])\nagent.invoke({})",
                SCRIPT,
            ),
            ("export default async function (text) {}", "default"),
            (
                "const n = (1 + 2);\nexport const reply = async (text: string) => text;",
                "reply",
            ),
            ("async function main() {}\nmain();", SCRIPT),
        ] {
            assert_eq!(
                ProgramText::new(text.as_bytes()).function(),
                function,
                "{text}"
            );
        }
    }

    #[test]
    fn the_manifest_has_the_models_unless_the_program_has_its_own_server() {
        let manifest = |text: &str| {
            let written =
                ProgramText::new(text.as_bytes()).manifest("a", Path::new("my \"a\".py"), "f");
            Manifest::parse(&written, Path::new("/")).unwrap()
        };
        let two = manifest(
            "# 'gpt-3'\nf('openai:gpt-4.1', \"claude-haiku-4.5\", 'gpt-4.1', 'gpt-5 is new')",
        );
        assert_eq!(two.model["default"].uses, "openai/gpt-4.1");
        assert_eq!(
            two.agent["a"].config["manes.models"],
            r#"{"*":"default","claude-haiku-4-5":"claude-haiku-4-5","claude-haiku-4.5":"claude-haiku-4-5"}"#
        );
        assert!(
            manifest("ChatOpenAI(model='gpt-4.1', base_url=GATEWAY)")
                .model
                .is_empty()
        );
    }
}
