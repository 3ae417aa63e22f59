/* Calls what version 0.3.0 added to the SDK for C. */
#include <manes.h>
#include <manes_calls.h>
#include <manes_memory.h>
#include <manes_models.h>
#include <string.h>

#define CHECK(condition) \
  if (!(condition)) return manes_reject("%s is false", #condition)
#define SIZED(text) text, strlen(text)
#define BODY(question, more) "{\"messages\":[{\"role\":\"user\",\"content\":\"" question "\"}]" more "}"

static const char *const HTTP_ERRORS[] = {"denied", "invalid", "unavailable"};

static const manes_json *parse(const char *text) { return manes_json_parse(SIZED(text)); }

static uint64_t start_model(const char *question) {
  const abi_message message = {.kind = MANES_USER, .content.text = manes_to_abi(question)};
  return manes_calls_start_model(SIZED("default"), &message, 1, NULL, 0, false, NULL, 0, true, 100, false, 0);
}

/* Returns the whole body of the answer, or the reason for an error. */
static const char *relay(manes_relay_format format, const char *betas, const char *body) {
  const uint64_t id = manes_calls_start_relay(SIZED("default"), format, SIZED(betas), SIZED(body));
  const char *text = "";
  abi_option piece;
  for (manes_calls_read_relay(id, &piece); piece.is_some; manes_calls_read_relay(id, &piece))
    text = manes_format("%s%s", text, manes_from_abi(piece.value));
  abi_text_result rest;
  manes_calls_finish_relay(id, &rest);
  if (rest.is_error) return manes_from_abi(rest.result.error.reason);
  return manes_format("%s%s", text, manes_from_abi(rest.result.text));
}

static const char *join_deltas(const char *events) {
  const char *text = "";
  while ((events = strstr(events, "data: {"))) {
    events += strlen("data: ");
    const manes_json *chunk = manes_json_parse(events, strcspn(events, "\n"));
    const manes_json *delta = manes_json_get(chunk, "choices.0.delta.content");
    if (delta && delta->type == MANES_TEXT) text = manes_format("%s%s", text, delta->text);
  }
  return text;
}

static manes_result handle(const manes_event *event) {
  const char *name;
  CHECK(manes_read(event, manes_field("name", &name)));
  manes_json *result = manes_object(), *members = manes_list();
  manes_set(result, "user", manes_text(manes_pair_value(event->extensions, "manesuser")));
  manes_set(result, "thread", manes_text(manes_pair_value(event->extensions, "partitionkey")));

  const uint64_t model = start_model(manes_format("Greet %s.", name));
  const uint64_t tool = manes_calls_start_tool(SIZED("toolbox/add"), SIZED("{\"a\":1,\"b\":2}"));
  abi_reply_result reply;
  abi_call_id ended;
  abi_output_result sum;
  manes_calls_finish_model(model, &reply);
  manes_calls_next(true, 600000, &ended);
  manes_calls_finish_tool(tool, &sum);
  CHECK(!reply.is_error && !sum.is_error && sum.result.output.data.is_some);
  manes_set(result, "model", manes_text(manes_from_abi(reply.result.reply.turn.text)));
  manes_set(result, "first", manes_boolean(ended.is_some && ended.id == tool));
  manes_set(result, "tool", parse(manes_from_abi(sum.result.output.data.value)));
  manes_calls_cancel(start_model("Name a city."));
  manes_calls_next(false, 0, &ended);
  manes_set(result, "cancelled", manes_boolean(!ended.is_some));

  const abi_pair header = {manes_to_abi("accept"), manes_to_abi("text/plain")};
  abi_response_result page;
  manes_calls_finish_http(manes_calls_start_http(SIZED("POST"), SIZED("no address"), &header, 1, SIZED("tea")), &page);
  if (!page.is_error) return manes_reject("the status is %d", page.result.response.status);
  manes_set(result, "http", manes_text(HTTP_ERRORS[page.result.error.kind]));

  const char *answer = relay(MANES_RELAY_CHAT, "", BODY("Name a city.", ""));
  manes_set(result, "chat", manes_json_get(parse(answer), "choices.0.message.content"));
  answer = relay(MANES_RELAY_RESPONSES, "", "{\"input\":\"Name a river.\"}");
  manes_set(result, "responses", manes_json_get(parse(answer), "output.0.content.0.text"));
  answer = relay(MANES_RELAY_MESSAGES, "lakes", BODY("Name a lake.", ",\"max_tokens\":100"));
  manes_set(result, "messages", manes_json_get(parse(answer), "content.0.text"));
  answer = relay(MANES_RELAY_CHAT, "", BODY("Count to three.", ",\"stream\":true"));
  manes_set(result, "stream", manes_text(join_deltas(answer)));

  CHECK(manes_memory_add("user/c/count", 1) && manes_memory_add("user/c/count", -3));
  const char *const drinks[] = {"tea", "coffee", "milk", "tea", NULL};
  for (const char *const *drink = drinks; *drink; drink++) CHECK(manes_memory_add_member("thread/c/", *drink));
  CHECK(manes_memory_remove_member("thread/c/", "coffee"));
  const manes_entry *counter = manes_memory_get("user/c/count"), *member = manes_memory_scan("thread/c/");
  CHECK(counter && member);
  manes_set(result, "counter", parse(counter->value));
  for (; member->key; member++) manes_add(members, parse(member->value));
  return manes_emit("c.done", manes_set(result, "members", members));
}

MANES_AGENT(program) = {
    .name = "c",
    .version = "0.3.0",
    .summary = "Calls the additions",
    .publishes = {"c.done"},
    .on = {{"c", handle}},
};
