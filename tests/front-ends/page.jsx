// One chat page for both hooks. `useStream` has the options of agent-chat-ui.

import { useChat } from '@ai-sdk/react';
import { useStream } from '@langchain/langgraph-sdk/react';
import { DefaultChatTransport } from 'ai';
import { useState } from 'react';
import { createRoot } from 'react-dom/client';

const { hook, url, token, topic, resumes } = Object.fromEntries(
  new URLSearchParams(location.search),
);
const api = `${url}/use-chat/${topic}`;
const headers = { Authorization: `Bearer ${token}` };
const transport = new DefaultChatTransport({ api, headers, body: resumes && { resumable: true } });
const stored = hook === 'useChat' && (await (await fetch(`${api}/chat1`, { headers })).json());

function useVercel() {
  const chat = useChat({ id: 'chat1', messages: stored, transport, resume: Boolean(resumes) });
  return {
    messages: chat.messages,
    error: chat.error,
    isBusy: ['submitted', 'streaming'].includes(chat.status),
    send: (text, files) => chat.sendMessage({ text, files }),
    edit: (text) =>
      chat.sendMessage({
        text,
        messageId: chat.messages.findLast(({ role }) => role === 'user').id,
      }),
    regenerate: () => chat.regenerate(),
    stop: chat.stop,
  };
}

function useLangGraph() {
  const [threadId, setThreadId] = useState(sessionStorage[token] ?? null);
  const stream = useStream({
    apiUrl: `${url}/langgraph`,
    apiKey: token,
    assistantId: topic,
    threadId,
    fetchStateHistory: true,
    reconnectOnMount: Boolean(resumes),
    onCustomEvent() {},
    onThreadId: (id) => setThreadId((sessionStorage[token] = id)),
  });
  const options = { streamMode: ['values'], streamSubgraphs: true, streamResumable: true };
  const before = (type) => {
    const { firstSeenState } = stream.getMessagesMetadata(
      stream.messages.findLast((each) => each.type === type),
    );
    return { ...options, checkpoint: firstSeenState.parent_checkpoint };
  };
  const block = async (file) => ({
    type: 'image',
    mimeType: file.type,
    metadata: { name: file.name },
    data: btoa(String.fromCharCode(...new Uint8Array(await file.arrayBuffer()))),
  });
  return {
    messages: stream.messages.map(({ type, content }) => ({
      role: { human: 'user', ai: 'assistant' }[type] ?? type,
      parts: typeof content === 'string' ? [{ type: 'text', text: content }] : content,
    })),
    error: stream.error,
    isBusy: stream.isLoading || stream.isThreadLoading,
    state: { ...stream.values, messages: undefined, question: stream.interrupt?.value },
    async send(text, files) {
      const content = [{ type: 'text', text }, ...(await Promise.all([...files].map(block)))];
      const message = { id: crypto.randomUUID(), type: 'human', content };
      const optimisticValues = (old) => ({ ...old, messages: [...(old.messages ?? []), message] });
      await stream.submit({ messages: [message] }, { ...options, optimisticValues });
    },
    edit: (content) => stream.submit({ messages: [{ type: 'human', content }] }, before('human')),
    regenerate: () => stream.submit(undefined, before('ai')),
    resume: (resume) => stream.submit({}, { command: { resume } }),
    stop: stream.stop,
  };
}

function Part({ type, text, url, mimeType, data }) {
  if (type === 'file' || type === 'image')
    return <img width="48" src={url ?? `data:${mimeType};base64,${data}`} />;
  return type === 'step-start' ? null : (text ?? `[${type} ${JSON.stringify(data)}]`);
}

function Page() {
  const chat = (hook === 'useChat' ? useVercel : useLangGraph)();
  const [open, setOpen] = useState(0);
  async function act(name, form) {
    setOpen((count) => count + 1);
    await chat[name](form.text.value, form.file.files);
    form.reset();
    setOpen((count) => count - 1);
  }
  return (
    <form aria-busy={chat.isBusy || open > 0}>
      <h3>{hook}</h3>
      {chat.messages.map(({ role, parts }, index) => (
        <p key={index} className={role}>
          {parts.map((part, at) => (
            <Part key={at} {...part} />
          ))}
        </p>
      ))}
      <pre>{JSON.stringify(chat.state)}</pre>
      <mark>{chat.error && String(chat.error)}</mark>
      <input name="text" /> <input name="file" type="file" />
      {['send', 'edit', 'regenerate', 'resume', 'stop'].map((name) => (
        <input
          key={name}
          type="button"
          value={name}
          onClick={({ target }) => act(name, target.form)}
        />
      ))}
    </form>
  );
}

createRoot(document.querySelector('main')).render(<Page />);
