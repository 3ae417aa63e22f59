//! The table of providers.

use crate::dialect::Format::{
    self, Anthropic, Chat, Cohere, Converse, Gemini, Interactions, Ollama, Responses,
};

/// Each provider's name, format, address, and the variables for its key in the order in which the host reads them.
/// The address of a cloud is empty, because it depends on the region.
#[rustfmt::skip]
pub(super) const PROVIDERS: &[(&str, Format, &str, &[&str])] = &[
    ("aihubmix", Chat, "https://aihubmix.com/v1", &["AIHUBMIX_API_KEY"]),
    ("aliyun", Chat, "https://dashscope.aliyuncs.com/compatible-mode/v1", &["ALIYUN_API_KEY"]),
    ("anthropic", Anthropic, "https://api.anthropic.com/v1", &["ANTHROPIC_API_KEY"]),
    ("api_route", Chat, "https://global.api-route.com/v1", &["API_ROUTE_API_KEY"]),
    ("atlascloud", Chat, "https://api.atlascloud.ai/v1", &["ATLASCLOUD_API_KEY"]),
    ("baidu", Chat, "https://qianfan.baidubce.com/v2", &["BAIDU_API_KEY"]),
    ("bedrock", Converse, "", &["AWS_BEARER_TOKEN_BEDROCK", "BEDROCK_API_KEY"]),
    ("bedrock_api", Converse, "", &["BEDROCK_API_KEY", "AWS_BEARER_TOKEN_BEDROCK"]),
    ("bigmodel", Chat, "https://open.bigmodel.cn/api/paas/v4", &["BIGMODEL_API_KEY"]),
    ("cloudgpu", Chat, "https://cloudgpu.app/v1", &["CLOUDGPU_API_KEY"]),
    ("cohere", Cohere, "https://api.cohere.com/v1", &["COHERE_API_KEY"]),
    ("deepseek", Chat, "https://api.deepseek.com/v1", &["DEEPSEEK_API_KEY"]),
    ("fireworks", Chat, "https://api.fireworks.ai/inference/v1", &["FIREWORKS_API_KEY"]),
    ("gemini", Gemini, "https://generativelanguage.googleapis.com/v1beta", &["GEMINI_API_KEY", "GOOGLE_API_KEY"]),
    ("gemini_ix", Interactions, "https://generativelanguage.googleapis.com/v1beta", &["GEMINI_API_KEY", "GOOGLE_API_KEY"]),
    ("github_copilot", Chat, "https://models.github.ai/inference", &["GITHUB_TOKEN"]),
    ("groq", Chat, "https://api.groq.com/openai/v1", &["GROQ_API_KEY"]),
    ("heabsy", Chat, "https://api.heabsy.com/v1", &["HEABSY_API_KEY"]),
    ("kimi", Chat, "https://api.moonshot.ai/v1", &["KIMI_API_KEY"]),
    ("mimo", Chat, "https://api.mimo.com/openai/v1", &["MIMO_API_KEY"]),
    ("minimax", Anthropic, "https://api.minimax.io/anthropic/v1", &["MINIMAX_API_KEY"]),
    ("mistral", Chat, "https://api.mistral.ai/v1", &["MISTRAL_API_KEY"]),
    ("moonshot", Chat, "https://api.moonshot.cn/v1", &["MOONSHOT_API_KEY"]),
    ("nebius", Chat, "https://api.studio.nebius.ai/v1", &["NEBIUS_API_KEY"]),
    ("ollama", Ollama, "http://localhost:11434", &[]),
    ("ollama_cloud", Ollama, "https://ollama.com", &["OLLAMA_API_KEY"]),
    ("omlx", Chat, "http://127.0.0.1:8000/v1", &["OMLX_API_KEY"]),
    ("open_router", Chat, "https://openrouter.ai/api/v1", &["OPENROUTER_API_KEY", "OPEN_ROUTER_API_KEY"]),
    ("openai", Chat, "https://api.openai.com/v1", &["OPENAI_API_KEY"]),
    ("openai_resp", Responses, "https://api.openai.com/v1", &["OPENAI_API_KEY"]),
    ("opencode_go", Chat, "https://opencode.ai/zen/go/v1", &["OPENCODE_GO_API_KEY"]),
    ("openrouter", Chat, "https://openrouter.ai/api/v1", &["OPENROUTER_API_KEY", "OPEN_ROUTER_API_KEY"]),
    ("qwen_cloud", Chat, "https://dashscope-intl.aliyuncs.com/compatible-mode/v1", &["QWEN_CLOUD_API_KEY"]),
    ("requesty", Chat, "https://router.requesty.ai/v1", &["REQUESTY_API_KEY"]),
    ("runcrate", Chat, "https://api.runcrate.ai/v1", &["RUNCRATE_API_KEY"]),
    ("together", Chat, "https://api.together.xyz/v1", &["TOGETHER_API_KEY"]),
    ("vertex", Gemini, "", &["VERTEX_API_KEY"]),
    ("xai", Chat, "https://api.x.ai/v1", &["XAI_API_KEY"]),
    ("zai", Chat, "https://api.z.ai/api/paas/v4", &["ZAI_API_KEY"]),
];

/// The subscriptions that `PROVIDER/PLAN::MODEL` selects: the provider, the plan, its format and its address.
#[rustfmt::skip]
pub(super) const PLANS: [(&str, &str, Format, &str); 3] = [
    ("baidu", "baidu-coding-anthropic", Anthropic, "https://qianfan.baidubce.com/anthropic/coding"),
    ("baidu", "baidu-coding-openai", Chat, "https://qianfan.baidubce.com/v2/coding"),
    ("zai", "zai_coding", Chat, "https://api.z.ai/api/coding/paas/v4"),
];
