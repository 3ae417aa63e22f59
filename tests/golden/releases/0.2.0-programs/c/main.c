/* Calls every header of the SDK for C. */
#include <manes.h>
#include <manes_http.h>
#include <manes_memory.h>
#include <manes_models.h>
#include <manes_schedules.h>
#include <manes_tasks.h>
#include <manes_tools.h>
#include <string.h>

#define CHECK(condition) \
  if (!(condition)) return MANES_FAILED

static const manes_json *parse(const char *text) { return manes_json_parse(text, strlen(text)); }

static bool agrees(const manes_event *answer, const void *field) {
  bool ok;
  return manes_read(answer, manes_field(field, &ok)) && ok;
}

static manes_result fetch(const char *url) {
  const manes_http_response *response = manes_http_send((manes_http_request){
      .method = "POST", .url = url, .headers = manes_pairs({"accept", "text/plain"}), .json = manes_text("tea")});
  CHECK(response);
  if (response->status != 200) return manes_retry(1000, "the status is %d", response->status);
  const char *type = manes_pair_value(response->headers, "content-type");
  return manes_emit_draft(
      (manes_draft){.topic = "c.done", .bytes = response->body, .size = response->size, .content_type = type});
}

static manes_result handle(const manes_event *event) {
  const char *name, *url = NULL, *text;
  CHECK(manes_read(event, manes_field("name", &name), manes_optional("url", &url)));
  if (manes_is_blank(name)) return manes_reject("%s has an empty name", event->topic);
  if (url) return fetch(url);
  manes_log(MANES_LEVEL_INFO, manes_pairs({"source", event->source}), "attempt %u", manes_attempt());
  manes_json *result = manes_object();
  manes_set(result, "greeting", manes_text(manes_format("%s, %s", manes_config("greeting", "Ahoy"), name)));

  CHECK(text = manes_models_ask("default", manes_format("Greet %s.", name)));
  manes_set(result, "model", manes_text(text));
  manes_conversation chat = {.instructions = "You add numbers.", .model = "default"};
  manes_use_tools(&chat, manes_tools_available());
  CHECK(text = manes_answer(&chat, "What is 1 plus 2?"));
  manes_set(result, "chat", manes_text(text));
  manes_conversation request = {
      .schema = "{\"type\":\"object\",\"required\":[\"city\"],\"properties\":{\"city\":{\"type\":\"string\"}}}",
      .max_tokens = 100};
  manes_add_message(&request, (manes_message){.role = MANES_USER, .text = "Name a city."});
  const manes_message *reply = manes_complete(&request);
  CHECK(reply);
  manes_set(result, "city", manes_json_get(parse(reply->text), "city"));

  manes_json *tools = manes_list();
  for (const manes_tool *tool = manes_tools_available(); tool->name; tool++) manes_add(tools, manes_text(tool->name));
  manes_set(result, "tools", tools);
  const manes_tool_output *sum = manes_tools_call("toolbox/add", parse("{\"a\":1,\"b\":2}"));
  CHECK(sum && manes_tools_call_text("toolbox/add", "{\"a\":2,\"b\":2}"));
  manes_set(result, "tool", parse(sum->data));

  const manes_event *answer = manes_tasks_ask("judge", manes_text(name));
  CHECK(answer);
  manes_set(result, "task", manes_json_member(manes_data(answer), "why"));
  manes_json *guests = manes_add(manes_add(manes_list(), manes_text(name)), manes_text("Bob")), *oks = manes_list();
  CHECK(answer = manes_tasks_ask_all("judge", guests));
  for (; answer->topic; answer++) manes_add(oks, manes_boolean(agrees(answer, "ok")));
  manes_set(result, "tasks", oks);
  const manes_decision *decision =
      manes_tasks_votes(manes_topics("judge", "auditor"), manes_text(name), 2, agrees, "ok");
  CHECK(decision);
  manes_set(result, "passed", manes_boolean(decision->passed));
  const char *const *ids = manes_tasks_start(manes_drafts({.topic = "judge", .text = "Bob", .delay_ms = 1}));
  CHECK(ids);
  const manes_outcome *outcomes = manes_tasks_wait(ids, 1, &(uint64_t){600000});
  CHECK(outcomes && (answer = manes_outcome_event(&outcomes[0])) && manes_tasks_cancel(ids));
  manes_set(result, "waited", manes_json_get(manes_data(answer), "why"));

  CHECK(manes_memory_put("agent/name", manes_json_write(manes_text(name)), &(uint64_t){0}));
  const char *key = manes_memory_append("agent/notes/", "\"green tea\"");
  const manes_entry *entry = manes_memory_get("agent/name"), *note = manes_memory_scan("agent/notes/");
  const manes_hit *hit = manes_memory_search("agent/notes/", "coffee", 5);
  CHECK(key && entry && note && hit);
  manes_set(result, "memory", parse(entry->value));
  manes_json *notes = manes_list(), *schedules = manes_list();
  for (; note->key; note++) manes_add(notes, parse(note->value));
  manes_set(result, "notes", notes);
  int hits = 0, left = 0;
  for (; hit->entry.key; hit++) hits++;
  manes_set(result, "hits", manes_integer(hits));
  CHECK(manes_memory_remove("agent/name", &entry->version) && manes_memory_remove(key, NULL));

  CHECK(manes_schedules_set((manes_schedule){
      .name = "tick", .at = "30 8 * * 1-5", .zone = "Europe/Oslo", .topic = "tick", .data = manes_object()}));
  for (const manes_schedule *each = manes_schedules_all(); each->name; each++)
    manes_add(schedules, manes_text(each->name));
  manes_set(result, "schedules", schedules);
  CHECK(manes_schedules_remove("tick") && (entry = manes_memory_scan("agent/")));
  for (; entry->key; entry++) left++;
  for (const manes_schedule *each = manes_schedules_all(); each->name; each++) left++;
  return manes_emit("c.done", manes_set(result, "left", manes_integer(left)));
}

MANES_AGENT(program) = {
    .name = "c",
    .version = "0.2.0",
    .summary = "Calls every header",
    .publishes = {"c.done", "judge", "auditor", "tick"},
    .on = {{"c", handle}},
};
