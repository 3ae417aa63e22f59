"""An agent of LlamaIndex, or a workflow of agents."""

from typing import Any

from llama_index.core.llms import ChatMessage  # type: ignore[import-not-found]
from llama_index.core.memory import ChatMemoryBuffer  # type: ignore[import-not-found]

from manes._program.turn import Turn


async def run(agent: Any, turn: Turn) -> Any:
    state = turn.state or {"messages": []}
    history = [ChatMessage(**message) for message in state["messages"] + turn.history]
    if is_team := hasattr(agent, "agents"):
        agent.root_agent = (
            state["agent"] if state.get("agent") in agent.agents else agent.root_agent
        )
    llm = agent.agents[agent.root_agent].llm if is_team else agent.llm
    memory = ChatMemoryBuffer.from_defaults(history, llm)
    output = await agent.run(user_msg=turn.text, memory=memory)
    messages = [message.model_dump(mode="json") for message in memory.get_all()]
    turn.keep({"messages": messages, "agent": output.current_agent_name})
    return output.structured_response or str(output)
