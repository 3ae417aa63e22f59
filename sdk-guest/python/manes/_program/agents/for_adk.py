"""An agent or an app of Google's Agent Development Kit."""

import inspect
from typing import Any

from google.adk.events import Event  # type: ignore[import-not-found]
from google.adk.runners import InMemoryRunner  # type: ignore[import-not-found]
from google.genai import types  # type: ignore[import-not-found]

from manes._failure import Reject
from manes._program.turn import Turn
from manes._program.values import write


async def run(agent: Any, turn: Turn) -> Any:
    is_app = hasattr(agent, "root_agent") and not hasattr(agent, "sub_agents")
    runner = InMemoryRunner(app=agent) if is_app else InMemoryRunner(agent)
    sessions = runner.session_service
    ids = {"user_id": turn.event.user or "user", "session_id": turn.event.thread or turn.event.flow}
    session = await _done(sessions.create_session(app_name=runner.app_name, **ids))
    # The state of a session is the sum of the changes in its events.
    earlier = [Event.model_validate_json(write(each)) for each in turn.state or []]
    for event in earlier + [_event(each, runner.agent.name) for each in turn.history]:
        await _done(sessions.append_event(session, event))
    answer = ""
    async for event in runner.run_async(**ids, new_message=_content("user", turn.text)):
        if event.error_code:
            raise Reject(f"{event.author}: {event.error_code}: {event.error_message}")
        if event.is_final_response() and event.content and event.content.parts:
            said = [part.text for part in event.content.parts if part.text and not part.thought]
            answer = "".join(said) or answer
    session = await _done(sessions.get_session(app_name=runner.app_name, **ids))
    turn.keep([event.model_dump(mode="json", exclude_none=True) for event in session.events])
    return answer


async def _done(result: Any) -> Any:
    """Before version 1, the methods for sessions were plain functions."""
    return await result if inspect.isawaitable(result) else result


def _content(role: str, text: str) -> Any:
    return types.Content(role=role, parts=[types.Part(text=text)])


def _event(message: dict[str, Any], agent: str) -> Any:
    author, role = (agent, "model") if message["role"] == "assistant" else ("user", "user")
    return Event(author=author, content=_content(role, message["content"]))
