/* Takes the place of the host in unit tests. */
#ifndef __wasm__

#include "manes_testing.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "manes_abi.h"
#include "manes_tasks.h"

enum { ATTEMPTS_MAX = 3, EVENTS_MAX = 1000 };

/* The SDK frees nothing. This list keeps all memory reachable, so that a sanitizer reports no leaks. */
typedef struct block {
  struct block *next;
  _Alignas(16) char memory[];
} block;

static block *blocks;

/* The memory of the agents. The list never changes: each change makes a new one. */
typedef struct entries {
  const abi_entry *items; /* sorted by key */
  size_t count;
} entries;

/* An agent that handles an event on a bus. */
typedef struct delivery delivery;

static struct {
  const manes_pair *config;
  size_t config_count;
  uint32_t attempt;
  const char *log;
  manes_ask_mock *ask;
  manes_complete_mock *complete;
  const manes_tool *tools;
  manes_call_mock *call;
  entries memory;
  size_t appended;    /* number of keys that manes_memory_append made */
  const char *agent;  /* that handles an event, or NULL */
  delivery *delivery; /* NULL without a bus */
  manes_http_mock *http;
} host;

void *manes_allocate(size_t size) {
  block *allocated = calloc(1, sizeof *allocated + size);
  if (!allocated) abort();
  allocated->next = blocks;
  blocks = allocated;
  return allocated->memory;
}

void manes_reset(void) {
  manes_begin();
  memset(&host, 0, sizeof host);
}

/* ---- Checks ---- */

static _Noreturn void fail(const char *text) {
  fprintf(stderr, "%s\n", text);
  exit(1);
}

void manes_check_at(const char *file, int line, bool condition, const char *text) {
  if (!condition) fail(manes_format("%s:%d: failed: %s", file, line, text));
}

void manes_check_text_at(const char *file, int line, const char *actual, const char *expected) {
  if (actual == expected || (actual && expected && strcmp(actual, expected) == 0)) return;
  fail(manes_format("%s:%d: failed\n  expected: %s\n  actual:   %s", file, line, expected ? expected : "(null)",
                    actual ? actual : "(null)"));
}

/* ---- Log and context ---- */

void manes_set_config(const char *key, const char *value) {
  manes_pair *config = manes_allocate((host.config_count + 2) * sizeof *config);
  config[0] = (manes_pair){key, value};
  if (host.config_count) memcpy(config + 1, host.config, host.config_count * sizeof *config);
  host.config = config;
  host.config_count++;
}

void manes_set_attempt(uint32_t number) { host.attempt = number; }

const char *manes_logged(void) { return host.log ? host.log : ""; }

void manes_abi_log(int32_t level, const char *message, size_t size, const abi_pair *fields, size_t count) {
  static const char *const levels[] = {"trace", "debug", "info", "warn", "error"};
  const char *line = manes_format("%s%s: %.*s", manes_logged(), levels[level], (int)size, message);
  for (size_t index = 0; index < count; index++)
    line = manes_format("%s %s=%s", line, fields[index].name.text, fields[index].value.text);
  host.log = manes_format("%s\n", line);
}

void manes_abi_config(const char *key, size_t size, abi_option *value) {
  (void)size;
  const char *found = manes_pair_value(host.config, key);
  *value = (abi_option){found != NULL, manes_to_abi(found)};
}

uint32_t manes_abi_attempt(void) { return host.attempt ? host.attempt : 1; }

/* ---- Models, tools and HTTP ---- */

void manes_mock_ask(manes_ask_mock *mock) { host.ask = mock; }
void manes_mock_complete(manes_complete_mock *mock) { host.complete = mock; }
void manes_mock_http(manes_http_mock *mock) { host.http = mock; }

void manes_mock_tools(const manes_tool *available, manes_call_mock *mock) {
  host.tools = available;
  host.call = mock;
}

static void need(bool has_mock, const char *function, const char *setter) {
  if (!has_mock) fail(manes_format("%s was called and has no mock; set one with %s", function, setter));
}

/* The last error as a host would return it. `kinds` ends with MANES_UNAVAILABLE. */
static abi_error error_to_abi(const manes_error_kind *kinds) {
  const manes_error error = manes_last_error();
  uint8_t kind = 0;
  while (kinds[kind] != error.kind && kinds[kind] != MANES_UNAVAILABLE) kind++;
  return (abi_error){kind, manes_to_abi(error.reason ? error.reason : "the mock returned NULL")};
}

static const manes_error_kind model_errors[] = {MANES_DENIED, MANES_BUDGET, MANES_INVALID, MANES_MALFORMED,
                                                MANES_UNAVAILABLE};

void manes_abi_ask(const char *model, size_t model_size, const char *prompt, size_t prompt_size,
                   abi_text_result *answer) {
  (void)model_size, (void)prompt_size;
  need(host.ask, "manes_models_ask", "manes_mock_ask");
  const char *text = host.ask(model, prompt);
  memset(answer, 0, sizeof *answer);
  answer->is_error = !text;
  if (text)
    answer->result.text = manes_to_abi(text);
  else
    answer->result.error = error_to_abi(model_errors);
}

static manes_message last_message(const abi_message *message) {
  switch ((manes_role)message->kind) {
    case MANES_ATTACHMENT:
    case MANES_TOOL:
      return (manes_message){.role = (manes_role)message->kind,
                             .name = manes_from_abi(message->content.pair.name),
                             .text = manes_from_abi(message->content.pair.value)};
    case MANES_ASSISTANT:
      return (manes_message){.role = MANES_ASSISTANT, .text = manes_from_abi(message->content.turn.text)};
    default:
      return (manes_message){.role = (manes_role)message->kind, .text = manes_from_abi(message->content.text)};
  }
}

void manes_abi_complete(const char *model, size_t model_size, const abi_message *messages, size_t message_count,
                        const abi_tool *tools, size_t tool_count, int32_t has_schema, const char *schema,
                        size_t schema_size, int32_t has_max_tokens, uint32_t max_tokens, int32_t has_temperature,
                        float temperature, abi_reply_result *reply) {
  (void)model, (void)model_size, (void)tools, (void)tool_count, (void)has_schema, (void)schema, (void)schema_size;
  (void)has_max_tokens, (void)max_tokens, (void)has_temperature, (void)temperature;
  need(host.complete, "manes_complete", "manes_mock_complete");
  const manes_message last = last_message(&messages[message_count - 1]);
  const manes_message *message = host.complete(&last);
  memset(reply, 0, sizeof *reply);
  reply->is_error = !message;
  if (!message) {
    reply->result.error = error_to_abi(model_errors);
    return;
  }
  size_t count = 0;
  while (message->calls && message->calls[count].name) count++;
  abi_tool_call *calls = manes_allocate(count * sizeof *calls);
  for (size_t index = 0; index < count; index++)
    calls[index] = (abi_tool_call){manes_to_abi(message->calls[index].id), manes_to_abi(message->calls[index].name),
                                   manes_to_abi(message->calls[index].arguments)};
  reply->result.reply.turn = (abi_turn){manes_to_abi(message->text), {calls, count}, manes_to_abi(message->state)};
}

void manes_abi_available(abi_list *tools) {
  size_t count = 0;
  while (host.tools && host.tools[count].name) count++;
  abi_tool *list = manes_allocate(count * sizeof *list);
  for (size_t index = 0; index < count; index++)
    list[index] = (abi_tool){manes_to_abi(host.tools[index].name), manes_to_abi(host.tools[index].description),
                             manes_to_abi(host.tools[index].parameters)};
  *tools = (abi_list){list, count};
}

void manes_abi_call(const char *name, size_t name_size, const char *arguments, size_t arguments_size,
                    abi_output_result *output) {
  static const manes_error_kind errors[] = {MANES_TOOL_FAILED, MANES_INVALID, MANES_DENIED, MANES_BUDGET,
                                            MANES_UNAVAILABLE};
  (void)name_size, (void)arguments_size;
  need(host.call, "manes_tools_call", "manes_mock_tools");
  const manes_tool_output *result = host.call(name, arguments);
  memset(output, 0, sizeof *output);
  output->is_error = !result;
  if (!result) {
    output->result.error = error_to_abi(errors);
    return;
  }
  output->result.output.text = manes_to_abi(result->text);
  output->result.output.data = (abi_option){result->data != NULL, manes_to_abi(result->data)};
}

void manes_abi_send(const char *method, size_t method_size, const char *url, size_t url_size, const abi_pair *headers,
                    size_t header_count, const void *body, size_t body_size, abi_response_result *response) {
  static const manes_error_kind errors[] = {MANES_DENIED, MANES_INVALID, MANES_UNAVAILABLE};
  (void)method_size, (void)url_size;
  need(host.http, "manes_http_send", "manes_mock_http");
  const manes_http_request request = {.method = method,
                                      .url = url,
                                      .headers = manes_pairs_from_abi((abi_list){headers, header_count}),
                                      .body = manes_copy(body, body_size),
                                      .size = body_size};
  const manes_http_response *result = host.http(&request);
  memset(response, 0, sizeof *response);
  response->is_error = !result;
  if (!result) {
    response->result.error = error_to_abi(errors);
    return;
  }
  const size_t size = result->size || !result->body ? result->size : strlen(result->body);
  response->result.response.status = (uint16_t)result->status;
  response->result.response.headers = manes_pairs_to_abi(result->headers);
  response->result.response.body = (abi_string){manes_copy(result->body, size), size};
}

/* ---- Memory ---- */

/* Returns the key for all agents. */
static const char *full_key(const char *key) {
  if (strncmp(key, "agent/", 6) != 0) return manes_copy(key, strlen(key));
  return manes_format("agents/%s/%s", host.agent ? host.agent : "test", key + 6);
}

/* Returns the position of the first entry whose key is not less than this one. */
static size_t first_entry(const char *key) {
  size_t index = 0;
  while (index < host.memory.count && strcmp(host.memory.items[index].key.text, key) < 0) index++;
  return index;
}

/* Returns the version of an entry, or 0. */
static uint64_t version_at(size_t index, const char *key) {
  const abi_entry *entry = &host.memory.items[index];
  return index < host.memory.count && strcmp(entry->key.text, key) == 0 ? entry->version : 0;
}

/* Sets the value of an entry, or removes the entry if the value is NULL. */
static void change(const char *key, const char *value, bool has_expected, uint64_t expected, abi_memory_result *done) {
  enum { CONFLICT = 1 }; /* position in `error` of memory.wit */
  const char *full = full_key(key);
  const size_t at = first_entry(full);
  const uint64_t version = version_at(at, full);
  done->is_error = has_expected && expected != version;
  if (done->is_error) {
    done->result.error.kind = CONFLICT;
    done->result.error.detail.version = version;
    return;
  }
  abi_entry *changed = manes_allocate((host.memory.count + 1) * sizeof *changed);
  size_t count = 0;
  for (; count < at; count++) changed[count] = host.memory.items[count];
  if (value)
    changed[count++] = (abi_entry){manes_to_abi(full), manes_to_abi(manes_copy(value, strlen(value))), version + 1,
                                   manes_to_abi("2026-01-01T00:00:00Z")};
  for (size_t next = at + (version != 0); next < host.memory.count; next++) changed[count++] = host.memory.items[next];
  host.memory = (entries){changed, count};
}

static char *lower_case(const char *text) {
  char *copy = manes_copy(text, strlen(text));
  for (char *at = copy; *at; at++) *at = (char)tolower((unsigned char)*at);
  return copy;
}

static bool has_word(const char *text, const char *words) {
  for (const char *word = strtok(lower_case(words), " "); word; word = strtok(NULL, " "))
    if (strstr(lower_case(text), word)) return true;
  return false;
}

/* Returns the entries after a key that have one of the words, if there are any words. */
static abi_list find_entries(const char *prefix, const char *after, const char *words, uint32_t limit) {
  const char *full = full_key(prefix);
  const size_t size = strlen(full);
  abi_hit *hits = manes_allocate(host.memory.count * sizeof *hits);
  size_t count = 0;
  for (size_t index = first_entry(full); index < host.memory.count && count < limit; index++) {
    abi_entry entry = host.memory.items[index];
    if (strncmp(entry.key.text, full, size) != 0) break;
    entry.key = manes_to_abi(manes_format("%s%s", prefix, entry.key.text + size));
    if (strcmp(entry.key.text, after) > 0 && (!words || has_word(entry.value.text, words)))
      hits[count++] = (abi_hit){entry, entry.value};
  }
  return (abi_list){hits, count};
}

void manes_abi_memory_get(const char *key, size_t key_size, abi_memory_result *entry) {
  (void)key_size;
  const char *full = full_key(key);
  const size_t at = first_entry(full);
  entry->is_error = false;
  entry->result.found.is_some = version_at(at, full) != 0;
  if (!entry->result.found.is_some) return;
  entry->result.found.entry = host.memory.items[at];
  entry->result.found.entry.key = manes_to_abi(key);
}

void manes_abi_memory_put(const char *key, size_t key_size, const char *value, size_t value_size, int32_t has_expected,
                          uint64_t expected, abi_memory_result *done) {
  (void)key_size, (void)value_size;
  change(key, value, has_expected, expected, done);
}

void manes_abi_memory_append(const char *prefix, size_t prefix_size, const char *value, size_t value_size,
                             abi_memory_result *key) {
  (void)prefix_size, (void)value_size;
  const char *name = manes_format("%s%06zu", prefix, ++host.appended);
  change(name, value, false, 0, key);
  key->result.key = manes_to_abi(name);
}

void manes_abi_memory_remove(const char *key, size_t key_size, int32_t has_expected, uint64_t expected,
                             abi_memory_result *done) {
  (void)key_size;
  change(key, NULL, has_expected, expected, done);
}

void manes_abi_memory_scan(const char *prefix, size_t prefix_size, const char *after, size_t after_size, uint32_t limit,
                           abi_memory_result *found) {
  (void)prefix_size, (void)after_size;
  const abi_list list = find_entries(prefix, after, NULL, limit);
  const abi_hit *hits = list.items;
  abi_entry *page = manes_allocate(list.count * sizeof *page);
  for (size_t index = 0; index < list.count; index++) page[index] = hits[index].entry;
  found->is_error = false;
  found->result.list = (abi_list){page, list.count};
}

void manes_abi_memory_search(const char *prefix, size_t prefix_size, const char *words, size_t words_size,
                             uint32_t limit, abi_memory_result *hits) {
  (void)prefix_size, (void)words_size;
  hits->is_error = false;
  hits->result.list = find_entries(prefix, "", words, limit);
}

static void set_invalid(abi_memory_result *done, const char *reason) {
  enum { INVALID = 2 }; /* position in `error` of memory.wit */
  done->is_error = true;
  done->result.error.kind = INVALID;
  done->result.error.detail.reason = manes_to_abi(reason);
}

void manes_abi_memory_add(const char *key, size_t key_size, int64_t amount, abi_memory_result *done) {
  manes_abi_memory_get(key, key_size, done);
  const char *value = done->result.found.is_some ? done->result.found.entry.value.text : "0";
  char *end;
  long long count = strtoll(value, &end, 10);
  if (end == value || *end)
    set_invalid(done, manes_format("the value of %s is not a whole number", key));
  else if (__builtin_add_overflow(count, amount, &count))
    set_invalid(done, manes_format("the counter %s is out of range", key));
  else
    change(key, manes_format("%lld", count), false, 0, done);
}

/* Sets the value of a member of a set, or removes the member if the value is NULL. */
static void change_member(const char *prefix, const char *member, const char *value, abi_memory_result *done) {
  if (!*prefix || prefix[strlen(prefix) - 1] != '/' || !*member) {
    set_invalid(done, "the prefix of a set must end with a slash, and the member must not be empty");
    return;
  }
  const char *key = prefix;
  for (const unsigned char *at = (const unsigned char *)member; *at; at++)
    key = manes_format(iscntrl(*at) || strchr("%/*", *at) ? "%s%%%02X" : "%s%c", key, *at);
  const char *full = full_key(key);
  done->result.version = version_at(first_entry(full), full);
  change(key, value, false, 0, done);
}

void manes_abi_memory_add_member(const char *prefix, size_t prefix_size, const char *member, size_t member_size,
                                 abi_memory_result *done) {
  (void)prefix_size, (void)member_size;
  change_member(prefix, member, manes_json_write(manes_text(member)), done);
}

void manes_abi_memory_remove_member(const char *prefix, size_t prefix_size, const char *member, size_t member_size,
                                    abi_memory_result *done) {
  (void)prefix_size, (void)member_size;
  change_member(prefix, member, NULL, done);
}

/* ---- Schedules: entries of the memory with the keys schedules/AGENT/NAME ---- */

static void change_schedule(const char *name, const char *value, abi_schedule_result *done) {
  abi_memory_result changed;
  change(manes_format("schedules/%s/%s", host.agent ? host.agent : "test", name), value, false, 0, &changed);
  done->is_error = false;
}

void manes_abi_schedules_set(const char *name, size_t name_size, const char *at, size_t at_size, const char *zone,
                             size_t zone_size, const char *topic, size_t topic_size, const char *data, size_t data_size,
                             abi_schedule_result *done) {
  (void)name_size, (void)at_size, (void)zone_size, (void)topic_size, (void)data_size;
  const char *const texts[] = {name, at, zone, topic, data};
  manes_json *schedule = manes_list();
  for (size_t index = 0; index < sizeof texts / sizeof *texts; index++) manes_add(schedule, manes_text(texts[index]));
  change_schedule(name, manes_json_write(schedule), done);
}

void manes_abi_schedules_remove(const char *name, size_t name_size, abi_schedule_result *done) {
  (void)name_size;
  change_schedule(name, NULL, done);
}

static abi_string text_at(const manes_json *list, const char *position) {
  return manes_to_abi(manes_json_get(list, position)->text);
}

void manes_abi_schedules_all(abi_list *schedules) {
  const char *prefix = host.agent ? manes_format("schedules/%s/", host.agent) : "schedules/";
  const abi_list found = find_entries(prefix, "", NULL, UINT32_MAX);
  const abi_hit *hits = found.items;
  abi_schedule *items = manes_allocate(found.count * sizeof *items);
  for (size_t index = 0; index < found.count; index++) {
    const manes_json *texts = manes_json_parse(hits[index].entry.value.text, hits[index].entry.value.size);
    items[index] = (abi_schedule){text_at(texts, "0"), text_at(texts, "1"), text_at(texts, "2"), text_at(texts, "3"),
                                  text_at(texts, "4")};
  }
  *schedules = (abi_list){items, found.count};
}

/* ---- Events ---- */

/* The events and failures of a flow while it runs. */
typedef struct running_flow {
  const manes_agent *const *agents; /* on the bus; the list ends with NULL */
  manes_event events[EVENTS_MAX];
  bool is_delivered[EVENTS_MAX]; /* for each event */
  manes_failure failures[EVENTS_MAX];
  size_t event_count;
  size_t failure_count;
} running_flow;

static manes_event complete_event(manes_event event) {
  event.topic = manes_copy(event.topic, strlen(event.topic));
  if (!event.id) event.id = "event-1";
  if (!event.source) event.source = "client/test";
  if (!event.flow) event.flow = "4bf92f3577b34da6a3ce929d0e0e4736";
  if (!event.time) event.time = "2026-01-01T00:00:00Z";
  if (!event.content_type) event.content_type = event.is_binary ? "application/octet-stream" : "application/json";
  if (!event.data) event.data = "";
  if (!event.size && !event.is_binary) event.size = strlen(event.data);
  return event;
}

static abi_event event_to_abi(const manes_event *event) {
  return (abi_event){
      .id = manes_to_abi(event->id),
      .topic = manes_to_abi(event->topic),
      .source = manes_to_abi(event->source),
      .flow = manes_to_abi(event->flow),
      .cause = {event->cause != NULL, manes_to_abi(event->cause)},
      .time = manes_to_abi(event->time),
      .content_type = manes_to_abi(event->content_type),
      .data = {event->is_binary, {manes_copy(event->data, event->size), event->size}},
      .extensions = manes_pairs_to_abi(event->extensions),
  };
}

static const abi_handled *deliver(const manes_agent *agent, const manes_event *event) {
  abi_event *raw = manes_allocate(sizeof *raw);
  *raw = event_to_abi(event);
  const char *agent_before = host.agent;
  const entries memory_before = host.memory;
  host.agent = agent->name;
  const abi_handled *handled = manes_handle(agent, raw);
  host.agent = agent_before;
  if (handled->is_failure) host.memory = memory_before;
  return handled;
}

static void add_failure(running_flow *flow, const manes_agent *agent, const char *topic, const char *reason) {
  if (flow->failure_count == EVENTS_MAX) return;
  flow->failures[flow->failure_count++] = (manes_failure){.agent = agent->name, .topic = topic, .reason = reason};
}

/* Adds an event that an agent emits while it handles another one. */
static void add_event(running_flow *flow, const manes_agent *agent, const manes_event *cause, const abi_draft *draft) {
  if (flow->event_count == EVENTS_MAX)
    fail(manes_format("the flow does not end: it has more than %d events, the last ones on %s", EVENTS_MAX,
                      cause->topic));
  flow->events[flow->event_count] = (manes_event){
      .id = manes_format("event-%zu", flow->event_count + 1),
      .topic = manes_from_abi(draft->topic),
      .source = manes_format("agent/%s", agent->name),
      .flow = cause->flow,
      .cause = cause->id,
      .time = cause->time,
      .content_type = manes_from_abi(draft->content_type),
      .data = manes_from_abi(draft->data.data),
      .size = draft->data.data.size,
      .is_binary = draft->data.is_binary,
      .extensions = manes_pairs_from_abi(draft->extensions),
  };
  flow->event_count++;
}

/* Adds the result of a handler to the flow. */
static void add_result(running_flow *flow, const manes_agent *agent, const manes_event *event,
                       const abi_handled *handled) {
  if (handled->is_failure) {
    add_failure(flow, agent, event->topic, manes_from_abi(handled->result.failure.reason));
    flow->failures[flow->failure_count - 1].is_retry = handled->result.failure.is_retry;
    flow->failures[flow->failure_count - 1].delay_ms = handled->result.failure.delay_ms;
    return;
  }
  const abi_draft *drafts = handled->result.drafts.items;
  for (size_t index = 0; index < handled->result.drafts.count; index++) add_event(flow, agent, event, &drafts[index]);
}

static manes_flow finished(const running_flow *flow) {
  return (manes_flow){flow->events, flow->event_count, flow->failures, flow->failure_count};
}

manes_flow manes_run_event(const manes_agent *agent, manes_event event) {
  running_flow *flow = manes_allocate(sizeof *flow);
  const manes_event complete = complete_event(event);
  add_result(flow, agent, &complete, deliver(agent, &complete));
  return finished(flow);
}

manes_flow manes_run(const manes_agent *agent, const char *topic, const char *data) {
  return manes_run_event(agent, (manes_event){.topic = topic, .data = data});
}

static bool is_subscribed(const manes_agent *agent, const char *topic) {
  for (size_t index = 0; index < MANES_TOPICS_MAX && agent->on[index].topic; index++)
    if (manes_topic_matches(agent->on[index].topic, topic)) return true;
  return false;
}

/* Returns the reason if the agent must not emit one of these events, or NULL. */
static const char *denial(const manes_agent *agent, const abi_draft *drafts, size_t count) {
  for (size_t index = 0; index < count; index++) {
    const char *topic = manes_from_abi(drafts[index].topic);
    bool is_allowed = false;
    for (size_t publish = 0; publish < MANES_TOPICS_MAX && agent->publishes[publish]; publish++)
      is_allowed = is_allowed || manes_topic_matches(agent->publishes[publish], topic);
    if (!is_allowed)
      return manes_format("publishing on %s is not granted; add it to .publishes of %s", topic, agent->name);
  }
  return NULL;
}

/* A task that an agent has started for its current event. */
typedef struct task {
  const char *id;
  abi_draft event;
  abi_outcome outcome;
  bool is_used; /* true if the current attempt has started it, too */
  struct task *next;
} task;

struct delivery {
  running_flow *flow;
  const manes_agent *agent;
  const manes_event *event;
  task *tasks; /* all attempts share them */
};

static void deliver_on_bus(running_flow *flow, const manes_agent *agent, const manes_event *event) {
  delivery current = {flow, agent, event, NULL};
  delivery *const delivery_before = host.delivery;
  const uint32_t attempt_before = host.attempt;
  const abi_handled *handled = NULL;
  host.delivery = &current;
  for (host.attempt = 1; host.attempt <= ATTEMPTS_MAX; host.attempt++) {
    for (task *each = current.tasks; each; each = each->next) each->is_used = false;
    handled = deliver(agent, event);
    if (!handled->is_failure || !handled->result.failure.is_retry) break;
  }
  host.attempt = attempt_before;
  host.delivery = delivery_before;
  const abi_list *drafts = &handled->result.drafts;
  const char *reason = handled->is_failure ? NULL : denial(agent, drafts->items, drafts->count);
  if (reason)
    add_failure(flow, agent, event->topic, reason);
  else
    add_result(flow, agent, event, handled);
}

/* Delivers an event to all agents that subscribe to it. Returns true if at least one does. */
static bool deliver_to_all(running_flow *flow, const manes_event *event) {
  bool has_subscriber = false;
  for (const manes_agent *const *agent = flow->agents; *agent; agent++) {
    if (!is_subscribed(*agent, event->topic)) continue;
    has_subscriber = true;
    deliver_on_bus(flow, *agent, event);
  }
  return has_subscriber;
}

/* Delivers the events from this position on, and all events that follow. Returns the events that no agent subscribes
 * to, in the order of the names of their agents. The list ends with NULL. */
static const manes_event *const *deliver_events(running_flow *flow, size_t position) {
  const manes_event **results = manes_allocate((EVENTS_MAX + 1) * sizeof *results);
  for (size_t count = 0; position < flow->event_count; position++) {
    const manes_event *event = &flow->events[position];
    if (flow->is_delivered[position]) continue; /* it belongs to a task */
    flow->is_delivered[position] = true;
    if (deliver_to_all(flow, event)) continue;
    size_t place = count++;
    for (; place > 0 && strcmp(results[place - 1]->source, event->source) > 0; place--)
      results[place] = results[place - 1];
    results[place] = event;
  }
  return results;
}

manes_flow manes_run_bus(const manes_agent *const *agents, const char *topic, const char *data) {
  running_flow *flow = manes_allocate(sizeof *flow);
  flow->agents = agents;
  const manes_event root = complete_event((manes_event){.id = "event-0", .topic = topic, .data = data});
  deliver_to_all(flow, &root);
  deliver_events(flow, 0);
  return finished(flow);
}

const char *manes_emitted(manes_flow flow, const char *topic) {
  for (size_t index = flow.event_count; index > 0; index--)
    if (strcmp(flow.events[index - 1].topic, topic) == 0) return flow.events[index - 1].data;
  return NULL;
}

const char *manes_failed(manes_flow flow) { return flow.failure_count ? flow.failures[0].reason : NULL; }

/* ---- Tasks: a task runs on the bus to its end when it starts ---- */

static bool is_same_text(abi_string a, abi_string b) {
  return a.size == b.size && (a.size == 0 || memcmp(a.text, b.text, a.size) == 0);
}

static bool is_same_draft(const abi_draft *a, const abi_draft *b) {
  if (!is_same_text(a->topic, b->topic) || !is_same_text(a->content_type, b->content_type) ||
      a->data.is_binary != b->data.is_binary || !is_same_text(a->data.data, b->data.data) ||
      a->delay_ms != b->delay_ms || a->extensions.count != b->extensions.count)
    return false;
  const abi_pair *left = a->extensions.items, *right = b->extensions.items;
  for (size_t index = 0; index < a->extensions.count; index++)
    if (!is_same_text(left[index].name, right[index].name) || !is_same_text(left[index].value, right[index].value))
      return false;
  return true;
}

static delivery *current_delivery(void) {
  if (!host.delivery) fail("an agent that starts tasks needs manes_run_bus with the agents that answer");
  return host.delivery;
}

static abi_outcome failed_task(const char *reason) {
  return (abi_outcome){MANES_TASK_FAILED, {.reason = manes_to_abi(reason)}};
}

static abi_outcome run_task(const delivery *owner, const abi_draft *draft) {
  running_flow *flow = owner->flow;
  const size_t first = flow->event_count, failures_before = flow->failure_count;
  add_event(flow, owner->agent, owner->event, draft);
  const manes_event *const *results = deliver_events(flow, first);
  if (flow->failure_count > failures_before) {
    /* The agent decides whether a failed task matters, so these are not failures of the flow. */
    flow->failure_count = failures_before;
    const manes_failure *failure = &flow->failures[failures_before];
    return failed_task(manes_format("%s: %s", failure->agent, failure->reason));
  }
  size_t count = 0;
  for (; results[count]; count++)
    if (results[count] == &flow->events[first])
      return failed_task(manes_format("no agent subscribes to %s", flow->events[first].topic));
  abi_event *events = manes_allocate(count * sizeof *events);
  for (size_t index = 0; index < count; index++) events[index] = event_to_abi(results[index]);
  return (abi_outcome){MANES_TASK_DONE, {.events = {events, count}}};
}

/* Starts a task, or finds the task that an earlier attempt has started. Returns its id. */
static const char *start_task(delivery *owner, const abi_draft *event) {
  size_t number = 1;
  task **place = &owner->tasks;
  for (; *place && ((*place)->is_used || !is_same_draft(&(*place)->event, event)); place = &(*place)->next) number++;
  if (!*place) {
    task *started = manes_allocate(sizeof *started);
    *started = (task){.id = manes_format("task-%zu", number), .event = *event, .outcome = run_task(owner, event)};
    *place = started;
  }
  (*place)->is_used = true;
  return (*place)->id;
}

void manes_abi_tasks_start(const abi_draft *events, size_t count, abi_tasks_result *tasks) {
  enum { DENIED = 0 }; /* position in `error` of flow.wit */
  delivery *owner = current_delivery();
  const char *reason = denial(owner->agent, events, count);
  tasks->is_error = reason != NULL;
  if (reason) {
    tasks->result.error = (abi_error){DENIED, manes_to_abi(reason)};
    return;
  }
  abi_string *ids = manes_allocate(count * sizeof *ids);
  const manes_attempt_state attempt = manes_begin(); /* the other agents begin their own attempts */
  for (size_t index = 0; index < count; index++) ids[index] = manes_to_abi(start_task(owner, &events[index]));
  manes_continue(attempt);
  tasks->result.list = (abi_list){ids, count};
}

void manes_abi_tasks_wait(const abi_string *tasks, size_t count, uint32_t needed, int32_t has_within,
                          uint64_t within_ms, abi_tasks_result *outcomes) {
  enum { INVALID = 2 }; /* position in `error` of flow.wit */
  (void)needed, (void)has_within, (void)within_ms;
  abi_outcome *list = manes_allocate(count * sizeof *list);
  outcomes->is_error = false;
  outcomes->result.list = (abi_list){list, count};
  for (size_t index = 0; index < count; index++) {
    const task *found = current_delivery()->tasks;
    while (found && strcmp(found->id, tasks[index].text) != 0) found = found->next;
    if (found) {
      list[index] = found->outcome;
      continue;
    }
    const char *reason = manes_format("\"%s\" is not a task of this event", tasks[index].text);
    outcomes->is_error = true;
    outcomes->result.error = (abi_error){INVALID, manes_to_abi(reason)};
    return;
  }
}

void manes_abi_tasks_cancel(const abi_string *tasks, size_t count, abi_tasks_result *done) {
  (void)tasks, (void)count;
  done->is_error = false;
}

const char *manes_run_tool(const manes_toolbox *toolbox, const char *name, const char *arguments, const char *key) {
  manes_list_tools(toolbox); /* as the host does before each call; it checks the schemas */
  const abi_output_result *answer = manes_call_tool(toolbox, name, arguments, key);
  return answer->is_error ? NULL : manes_from_abi(answer->result.output.text);
}

#endif
