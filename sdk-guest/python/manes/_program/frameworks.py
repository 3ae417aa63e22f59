"""One description of each framework, for ``manes new``, the build and the sandbox.

Spaces separate the names in a text.
"""

from dataclasses import dataclass, field

GRAPH = "a graph of LangGraph"


@dataclass(frozen=True)
class Framework:
    """What Manes knows about a framework without importing it."""

    #: The beginning of the modules that have its makers.
    module: str
    #: What ``manes new`` calls its entries.
    title: str
    #: The classes and functions that make an entry.
    makers: str
    #: The module in ``agents`` that runs an entry.
    runner: str = ""
    #: The base classes that the runner takes, each as ``PACKAGE.CLASS``.
    bases: str = ""
    #: Whether an import of the module is a sign of a program that can remember a thread.
    remembers: bool = True
    #: What each module loads late, although no metadata says so.
    late_imports: dict[str, str] = field(default_factory=dict)
    #: What each module imports for the provider in a text such as "openai:gpt-4o".
    loaders: dict[str, str] = field(default_factory=dict)
    #: Defaults, most of which turn off telemetry.
    variables: dict[str, str] = field(default_factory=dict)


FRAMEWORKS = (
    Framework(
        module="agents",
        title="an agent of the OpenAI Agents SDK",
        makers="Agent",
        runner="for_openai_agents",
        bases="agents.Agent",
        late_imports={"manes.frameworks.openai_agents": "agents"},
        variables={"OPENAI_AGENTS_DISABLE_TRACING": "1"},
    ),
    Framework(
        module="autogen_agentchat",
        title="an agent of AutoGen",
        makers="AssistantAgent GraphFlow MagenticOneGroupChat RoundRobinGroupChat SelectorGroupChat Swarm",
        runner="for_autogen",
        bases="autogen_agentchat.TaskRunner",
        late_imports={
            "autogen_core.models.ChatCompletionClient": "autogen_ext.models.openai openai",
            "autogen_ext.models.anthropic": "anthropic",
            "autogen_ext.models.openai": "openai",
        },
    ),
    Framework(
        module="crewai",
        title="a crew or an agent of CrewAI",
        makers="Agent Crew",
        runner="for_crewai",
        bases="crewai.BaseAgent crewai.Crew crewai.Flow",
        late_imports={"crewai": "anthropic crewai.hooks crewai.skills google.genai instructor litellm openai"},
        variables={
            "CREWAI_DISABLE_TELEMETRY": "true",
            "CREWAI_DISABLE_VERSION_CHECK": "true",
            "CREWAI_TRACING_ENABLED": "false",
        },
    ),
    Framework(
        module="deepagents",
        title=GRAPH,
        makers="async_create_deep_agent create_deep_agent",
        remembers=False,
        loaders={"deepagents": "langchain_{}"},
    ),
    Framework(
        module="google.adk",
        title="an agent of ADK",
        makers="Agent App LlmAgent LoopAgent ParallelAgent SequentialAgent",
        runner="for_adk",
        bases="google.BaseAgent google.App",
        late_imports={
            "google.adk": "google.adk.models.google_llm google.adk.runners",
            "google.adk.models.lite_llm": "litellm",
        },
    ),
    Framework(
        module="langchain.agents",
        title=GRAPH,
        makers="create_agent",
        runner="for_langchain",
        bases="langchain_core.Runnable",
        remembers=False,
        loaders={"langchain": "langchain_{}"},
        variables={
            "LANGSMITH_TRACING": "false",
            # It has priority over the variables that tutorials set in the program.
            "LANGSMITH_TRACING_V2": "false",
            # The host has the time limits and the connections.
            "LANGCHAIN_OPENAI_STREAM_CHUNK_TIMEOUT_S": "0",
            "LANGCHAIN_OPENAI_TCP_KEEPALIVE": "0",
        },
    ),
    Framework(
        module="langgraph",
        title=GRAPH,
        makers="StateGraph create_react_agent create_supervisor create_swarm",
        late_imports={"manes.frameworks.langgraph": "langgraph.graph"},
        loaders={"langgraph.prebuilt.create_react_agent": "langchain_{}"},
    ),
    Framework(
        module="llama_index",
        title="an agent of LlamaIndex",
        makers="AgentWorkflow CodeActAgent FunctionAgent ReActAgent",
        runner="for_llama_index",
        bases="llama_index.AgentWorkflow llama_index.BaseWorkflowAgent",
        late_imports={"llama_index.llms.openai": "openai"},
    ),
    Framework(
        module="pydantic_ai",
        title="an agent of pydantic-ai",
        makers="Agent",
        runner="for_pydantic_ai",
        bases="pydantic_ai.AbstractAgent pydantic_ai.Agent",
        late_imports={
            "manes.frameworks.pydantic_ai": "pydantic_ai",
            "pydantic_ai.models.anthropic": "anthropic",
            "pydantic_ai.models.openai": "openai",
        },
        loaders={"pydantic_ai": "pydantic_ai.models.{}"},
        variables={"PYDANTIC_AI_NO_BANNER": "1"},
    ),
    Framework(
        module="smolagents",
        title="an agent of smolagents",
        makers="CodeAgent ToolCallingAgent",
        runner="for_smolagents",
        bases="smolagents.MultiStepAgent",
        late_imports={
            "smolagents": "litellm openai",
            "smolagents.InferenceClientModel": "huggingface_hub.inference._client",
        },
    ),
    Framework(
        module="strands",
        title="an agent of Strands",
        makers="Agent",
        runner="for_strands",
        bases="strands.Agent",
    ),
)
