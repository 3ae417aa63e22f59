#include "manes_models.h"

#include <string.h>

#include "manes_abi.h"

/* Maximum number of messages that a model can send for one answer. */
enum { TURNS_MAX = 50 };
/* The cases of `stop` that mean an incomplete answer. */
enum { STOP_LENGTH = 2, STOP_FILTERED = 3 };

static void *fail(abi_error error) {
  static const manes_error_kind kinds[] = {MANES_DENIED, MANES_BUDGET, MANES_INVALID, MANES_MALFORMED,
                                           MANES_UNAVAILABLE};
  manes_set_error(kinds[error.kind], "%s", manes_from_abi(error.reason));
  return NULL;
}

const char *manes_models_ask(const char *model, const char *prompt) {
  const abi_string name = manes_to_abi(model), text = manes_to_abi(prompt);
  abi_text_result answer;
  manes_abi_ask(name.text, name.size, text.text, text.size, &answer);
  return answer.is_error ? fail(answer.result.error) : manes_from_abi(answer.result.text);
}

void manes_add_message(manes_conversation *conversation, manes_message message) {
  const size_t count = conversation->message_count;
  manes_message *messages = manes_allocate((count + 1) * sizeof *messages);
  if (count) memcpy(messages, conversation->messages, count * sizeof *messages);
  messages[count] = message;
  if (message.text) messages[count].text = manes_copy(message.text, strlen(message.text));
  conversation->messages = messages;
  conversation->message_count = count + 1;
}

static abi_list calls_to_abi(const manes_tool_request *calls) {
  size_t count = 0;
  while (calls && calls[count].name) count++;
  abi_tool_call *list = manes_allocate(count * sizeof *list);
  for (size_t index = 0; index < count; index++)
    list[index] = (abi_tool_call){manes_to_abi(calls[index].id), manes_to_abi(calls[index].name),
                                  manes_to_abi(calls[index].arguments)};
  return (abi_list){list, count};
}

static const manes_tool_request *calls_from_abi(abi_list list) {
  manes_tool_request *calls = manes_allocate((list.count + 1) * sizeof *calls);
  const abi_tool_call *items = list.items;
  for (size_t index = 0; index < list.count; index++)
    calls[index] = (manes_tool_request){manes_from_abi(items[index].id), manes_from_abi(items[index].name),
                                        manes_from_abi(items[index].arguments)};
  return calls;
}

static abi_message message_to_abi(const manes_message *message) {
  const abi_string text = manes_to_abi(message->text);
  abi_message converted = {.kind = (uint8_t)message->role};
  switch (message->role) {
    case MANES_SYSTEM:
    case MANES_USER:
      converted.content.text = text;
      break;
    case MANES_ATTACHMENT:
    case MANES_TOOL:
      converted.content.pair = (abi_pair){manes_to_abi(message->name), text};
      break;
    case MANES_ASSISTANT:
      converted.content.turn = (abi_turn){text, calls_to_abi(message->calls), manes_to_abi(message->state)};
      break;
  }
  return converted;
}

const manes_message *manes_complete(manes_conversation *conversation) {
  const size_t has_instructions = conversation->instructions != NULL;
  const size_t message_count = conversation->message_count + has_instructions;
  abi_message *messages = manes_allocate(message_count * sizeof *messages);
  if (has_instructions) messages[0].content.text = manes_to_abi(conversation->instructions);
  for (size_t index = 0; index < conversation->message_count; index++)
    messages[index + has_instructions] = message_to_abi(&conversation->messages[index]);

  size_t tool_count = 0;
  while (conversation->tools && conversation->tools[tool_count].name) tool_count++;
  abi_tool *tools = manes_allocate(tool_count * sizeof *tools);
  for (size_t index = 0; index < tool_count; index++) {
    const manes_tool *tool = &conversation->tools[index];
    tools[index] =
        (abi_tool){manes_to_abi(tool->name), manes_to_abi(tool->description), manes_to_abi(tool->parameters)};
  }

  const abi_string model = manes_to_abi(conversation->model), schema = manes_to_abi(conversation->schema);
  abi_reply_result answer;
  manes_abi_complete(model.text, model.size, messages, message_count, tools, tool_count, conversation->schema != NULL,
                     schema.text, schema.size, conversation->max_tokens != 0, conversation->max_tokens,
                     conversation->temperature != NULL, conversation->temperature ? *conversation->temperature : 0,
                     &answer);
  if (answer.is_error) return fail(answer.result.error);
  const abi_turn *turn = &answer.result.reply.turn;
  if (answer.result.reply.stop == STOP_LENGTH) {
    manes_set_error(MANES_MALFORMED,
                    "the answer of %s was cut off after %u tokens; raise `max_tokens` of the model, unless a budget or "
                    "its context is the limit",
                    manes_from_abi(answer.result.reply.model), (unsigned)answer.result.reply.usage.output);
    return NULL;
  }
  if (answer.result.reply.stop == STOP_FILTERED) {
    manes_set_error(MANES_MALFORMED, "%s refused to answer, or its provider filtered the answer",
                    manes_from_abi(answer.result.reply.model));
    return NULL;
  }
  manes_add_message(conversation, (manes_message){.role = MANES_ASSISTANT,
                                                  .text = manes_from_abi(turn->text),
                                                  .calls = calls_from_abi(turn->calls),
                                                  .state = manes_from_abi(turn->state)});
  return &conversation->messages[conversation->message_count - 1];
}

/* A separate function and a pointer: only an agent that lets a model call tools imports manes:tools/tools. */
void manes_use_tools(manes_conversation *conversation, const manes_tool *tools) {
  conversation->tools = tools;
  conversation->call = manes_tools_call_text;
}

/* Calls a tool and returns its result as a text for the model. */
static const char *call_tool(const manes_conversation *conversation, const manes_tool_request *request) {
  const manes_tool_output *output = conversation->call ? conversation->call(request->name, request->arguments) : NULL;
  if (output) return output->text;
  if (!conversation->call) return "unavailable: there are no tools";
  const manes_error error = manes_last_error();
  const char *kind = error.kind == MANES_TOOL_FAILED ? "failed"
                     : error.kind == MANES_INVALID   ? "invalid arguments"
                     : error.kind == MANES_DENIED    ? "denied"
                     : error.kind == MANES_BUDGET    ? "refused"
                                                     : "unavailable";
  return manes_format("%s: %s", kind, error.reason);
}

const char *manes_answer(manes_conversation *conversation, const char *text) {
  manes_add_message(conversation, (manes_message){.role = MANES_USER, .text = text});
  for (int turn = 0; turn < TURNS_MAX; turn++) {
    const manes_message *reply = manes_complete(conversation);
    if (!reply) return NULL;
    if (!reply->calls->name) return reply->text;
    for (const manes_tool_request *call = reply->calls; call->name; call++)
      manes_add_message(conversation,
                        (manes_message){.role = MANES_TOOL, .name = call->id, .text = call_tool(conversation, call)});
  }
  manes_set_error(MANES_REJECTED, "the model still calls tools after %d answers", TURNS_MAX);
  return NULL;
}
