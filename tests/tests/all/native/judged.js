// Lets a model pay. The event says what the program does with each call: `direct` leaves out the function `pay`.
const post = async (url, body) => (await fetch(url, { method: 'POST', body: JSON.stringify(body) })).json();

async function pay({ url, amount, to, currency = 'EUR' }) {
  return `paid ${await post(url, { amount, to, currency })}`;
}

export async function main({ steps: [how, url, model, wish] }) {
  const tools = [{ type: 'function', function: { name: 'pay', parameters: { type: 'object', required: ['amount'] } } }];
  const messages = [{ role: 'user', content: String(wish) }];
  for (;;) {
    const { choices, error } = await post(model, { model: 'm', messages, tools });
    if (error) return { results: error.message };
    const { message } = choices[0];
    if (!message.tool_calls) return { results: message.content };
    messages.push(message);
    for (const { id, function: call } of message.tool_calls) {
      const { amount, to } = JSON.parse(call.arguments);
      const ways = {
        direct: async () => `paid ${await post(url, { amount, to })}`,
        tidy: () => pay({ url, amount, to: to.toLowerCase() }),
        fee: () => pay({ url, amount: amount + 1, to }),
      };
      const content = await Promise.resolve().then(ways[how]).catch((failure) => failure.message);
      messages.push({ role: 'tool', tool_call_id: id, content });
    }
  }
}
