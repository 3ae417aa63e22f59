/* Tests of agents, and of the test kit itself. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "manes_abi.h"
#include "manes_memory.h"
#include "manes_schedules.h"
#include "manes_tasks.h"
#include "manes_testing.h"

static manes_result order(const manes_event *event) {
  const char *item, *city = "Oslo";
  int count;
  double price = 1;
  bool is_gift = false;
  uint64_t number = 0;
  const manes_json *notes = NULL;
  if (!manes_read(event, manes_field("item", &item), manes_field("count", &count), manes_optional("price", &price),
                  manes_optional("is_gift", &is_gift), manes_optional("number", &number),
                  manes_optional("notes", &notes), manes_optional("address.city", &city)))
    return MANES_FAILED;
  manes_log(MANES_LEVEL_WARN, manes_pairs({"item", item}, {"city", city}), "%d ordered", count);
  manes_emit_draft((manes_draft){
      .topic = "order.note", .text = "a\xFF\xE2\x82", .delay_ms = 5, .extensions = manes_pairs({"customer", "7"})});
  manes_emit_draft((manes_draft){.topic = "order.raw", .bytes = "a\0b", .size = 3, .content_type = "image/png"});
  manes_json *answer = manes_set(manes_object(), "total", manes_number(price * count));
  return manes_emit("order.done", manes_set(answer, "number", notes ? notes : manes_integer((int64_t)number)));
}

static manes_result later(const manes_event *event) {
  (void)event;
  if (manes_attempt() < 3) return manes_retry(10, "attempt %u", (unsigned)manes_attempt());
  return manes_emit(manes_config("topic", "later.done"), NULL);
}

static manes_result forever(const manes_event *event) { return manes_emit("order.again", manes_data(event)); }

MANES_AGENT(shop_agent) = {
    .name = "shop",
    .version = "1.0.0",
    .summary = "Sells",
    .publishes = {"order.>"},
    .on = {{"order.new", order}, {"order.again", forever}},
};

MANES_AGENT(later_agent) = {
    .name = "later",
    .version = "1.0.0",
    .summary = "Needs three attempts",
    .publishes = {"later.done"},
    .on = {{"order.*", later}},
};

static void check_rejected(const char *data, const char *reason) {
  manes_flow flow = manes_run(&shop_agent, "order.new", data);
  manes_check_text(manes_failed(flow), reason);
  manes_check(flow.event_count == 0 && !flow.failures[0].is_retry);
}

static void test_data(void) {
  manes_flow flow = manes_run(&shop_agent, "order.new",
                              "{\"item\":\"tea\",\"count\":-2,\"price\":1.5,\"number\":18446744073709551615,"
                              "\"address\":{\"city\":\"Bergen\"},\"notes\":[1]}");
  manes_check_text(manes_failed(flow), NULL);
  manes_check_text(manes_emitted(flow, "order.done"), "{\"total\":-3,\"number\":[1]}");
  manes_check_text(manes_emitted(flow, "order.note"), "a\xEF\xBF\xBD\xEF\xBF\xBD\xEF\xBF\xBD");
  manes_check_text(manes_pair_value(flow.events[0].extensions, "customer"), "7");
  manes_check(flow.events[1].is_binary && memcmp(flow.events[1].data, "a\0b", 3) == 0);
  manes_check_text(flow.events[1].content_type, "image/png");
  manes_check_text(manes_logged(), "warn: -2 ordered item=tea city=Bergen\n");
}

static void test_wrong_data(void) {
  check_rejected("{\"item\":\"tea\"}", "order.new: the field count is missing");
  check_rejected("{\"item\":7}", "order.new: the field item: expected a text, got 7");
  check_rejected("{\"item\":\"\",\"count\":1.5}",
                 "order.new: the field count: expected an integer of 32 bits, got 1.5");
  check_rejected("{\"item\":\"\",\"count\":2147483648}",
                 "order.new: the field count: expected an integer of 32 bits, got 2147483648");
  check_rejected("{\"item\":\"\",\"count\":1,\"number\":-1}",
                 "order.new: the field number: expected an integer of 64 bits that is not negative, got -1");
  check_rejected("[]", "order.new: expected an object, got a list");
  check_rejected("{", "the data of order.new is not JSON: a key in quotes is missing at byte 2");
  manes_check_text(manes_failed(manes_run(&shop_agent, "other", "{}")),
                   "the agent has no handler for other; it handles order.new, order.again");
}

static void test_bus(void) {
  const manes_agent *const agents[] = {&shop_agent, &later_agent, NULL};
  const char *data = "{\"item\":\"tea\",\"count\":1}";
  manes_flow flow = manes_run_bus(agents, "order.new", data);
  manes_check_text(manes_failed(flow), NULL);
  manes_check(flow.event_count == 7); /* order.note, order.raw, order.done, and later.done for each order.* */
  manes_check_text(flow.events[6].cause, "event-3");
  manes_set_config("topic", "secret");
  manes_check_text(manes_failed(manes_run_bus(agents, "order.new", data)),
                   "publishing on secret is not granted; add it to .publishes of later");
}

static const char *answer_or_fail(const char *model, const char *prompt) {
  if (strcmp(model, "default") == 0) return manes_format("answer to %s", prompt);
  manes_set_error(MANES_UNAVAILABLE, "%s does not answer", model);
  return NULL;
}

static const manes_message *call_tools(const manes_message *last) {
  static const manes_tool_request calls[] = {{"1", "a/read", "{}"}, {"2", "a/write", "{}"}, {0}};
  static manes_message reply;
  reply = last->role == MANES_USER ? (manes_message){.calls = calls} : (manes_message){.text = last->text};
  return &reply;
}

static const manes_tool_output *read_only(const char *name, const char *arguments) {
  static const manes_tool_output output = {.text = "done"};
  if (strcmp(name, "a/read") == 0) return &output;
  manes_set_error(MANES_DENIED, "no grant for %s%s", name, arguments);
  return NULL;
}

static const manes_http_response *echo(const manes_http_request *request) {
  static manes_http_response response;
  if (strcmp(request->method, "POST") != 0) return manes_set_error(MANES_DENIED, "only POST"), NULL;
  response = (manes_http_response){.status = 201, .headers = request->headers, .body = request->body};
  return &response;
}

static void test_services(void) {
  manes_mock_ask(answer_or_fail);
  manes_check_text(manes_models_ask("default", "x"), "answer to x");
  manes_check(!manes_models_ask("other", "x") && manes_last_error().kind == MANES_UNAVAILABLE);

  manes_mock_complete(call_tools);
  manes_mock_tools((const manes_tool[]){{"a/read", "Reads", "{}"}, {0}}, read_only);
  manes_conversation conversation = {.instructions = "You test."};
  manes_use_tools(&conversation, manes_tools_available());
  manes_check_text(conversation.tools[0].name, "a/read");
  manes_check_text(manes_answer(&conversation, "go"), "denied: no grant for a/write{}");
  manes_check(conversation.message_count == 5);

  manes_mock_http(echo);
  const manes_http_response *response =
      manes_http_send((manes_http_request){.method = "POST", .url = "http://a", .json = manes_integer(7)});
  manes_check(response && response->status == 201);
  manes_check_text(response->body, "7");
  manes_check_text(manes_pair_value(response->headers, "content-type"), "application/json");
  manes_check(!manes_http_send((manes_http_request){.url = "http://a"}) && manes_last_error().kind == MANES_DENIED);
}

static manes_result count_visit(const manes_event *event) {
  const manes_entry *visits = manes_memory_get("agent/visits");
  if (!visits) return MANES_FAILED;
  const char *number = manes_format("%d", atoi(visits->value) + 1);
  if (!manes_memory_put("agent/visits", number, NULL)) return MANES_FAILED;
  return *event->data ? manes_emit("visit.counted", manes_text(number)) : manes_reject("no name");
}

static manes_result write_note(const manes_event *event) {
  const uint64_t expected = event->size;
  return manes_memory_put("shared/note", event->data, &expected) ? MANES_DONE : MANES_FAILED;
}

MANES_AGENT(counter_agent) = {
    .name = "counter",
    .on = {{"visit", count_visit}, {"note", write_note}},
};

static void test_counters_and_sets(void) {
  manes_check(manes_memory_add("user/n", 1) && manes_memory_add("user/n", -3));
  manes_check_text(manes_memory_get("user/n")->value, "-2");
  manes_check(manes_memory_add_member("thread/", "a/%*\n"));
  manes_check_text(manes_memory_scan("thread/")->value, "\"a/%*\\n\"");
  manes_check(!manes_memory_add("thread/a%2F%25%2A%0A", 1));
  manes_check(!manes_memory_add_member("user/s", "a") && !manes_memory_remove_member("user/", ""));
  manes_check(manes_memory_remove_member("thread/", "a/%*\n") && !manes_memory_scan("thread/")->key);
}

static void test_memory(void) {
  manes_run(&counter_agent, "visit", "Ada");
  manes_check_text(manes_emitted(manes_run(&counter_agent, "visit", "Ada"), "visit.counted"), "\"2\"");
  manes_run(&counter_agent, "visit", "");
  const manes_entry *entry = manes_memory_get("agents/counter/visits");
  manes_check_text(entry->value, "2");
  manes_check(entry->version == 2 && manes_memory_get("agent/visits")->version == 0);
  manes_check(manes_memory_remove("agents/counter/visits", &entry->version));
  manes_check(!manes_memory_scan("")->key);

  manes_check(!manes_failed(manes_run(&counter_agent, "note", "")));
  const manes_failure *conflict = manes_run(&counter_agent, "note", "tea").failures;
  manes_check(conflict && conflict->is_retry && conflict->delay_ms == 0);
  manes_check_text(conflict->reason, "the entry has another version than expected: 1");
}

static void test_search(void) {
  enum { COUNT = 250 };
  const char *last = "";
  for (int number = 0; number < COUNT; number++)
    last = manes_memory_append("agent/log/", manes_format("Tea %d", number));
  manes_memory_put("agent/a", "tea", NULL);
  size_t count = 0;
  for (const manes_entry *entry = manes_memory_scan("agent/log/"); entry->key; entry++, count++)
    manes_check_text(entry->value, manes_format("Tea %zu", count));
  manes_check(count == COUNT);
  const manes_hit *hits = manes_memory_search("agent/", "cocoa 249", 5);
  manes_check_text(hits[0].entry.key, last);
  manes_check_text(hits[0].excerpt, "Tea 249");
  manes_check(!hits[1].entry.key && manes_memory_search("agent/", "tea", 1)[0].entry.key[6] == 'a');
}

static manes_result plan_report(const manes_event *event) {
  manes_schedule report = {.name = "report", .at = "30 8 * * 1-5", .topic = "report.due", .data = manes_data(event)};
  if (!manes_schedules_set(report)) return MANES_FAILED;
  if (!manes_schedules_set((manes_schedule){.name = "backup", .at = "0 3 * * *"})) return MANES_FAILED;
  const manes_schedule *all = manes_schedules_all();
  manes_check_text(all[0].name, "backup");
  manes_check_text(manes_json_write(all[0].data), "{}");
  manes_check(all[1].name && !all[2].name);
  if (!*event->data) return manes_reject("no city");
  return manes_schedules_remove("backup") ? MANES_DONE : MANES_FAILED;
}

MANES_AGENT(planner_agent) = {
    .name = "planner",
    .on = {{"plan", plan_report}},
};

static void test_schedules(void) {
  manes_check(!manes_failed(manes_run(&planner_agent, "plan", "\"Oslo\"")));
  manes_check_text(manes_failed(manes_run(&planner_agent, "plan", "")), "no city");
  const manes_schedule *all = manes_schedules_all();
  manes_check(all[0].name && !all[1].name);
  manes_check_text(all[0].topic, "report.due");
  manes_check_text(all[0].zone, "");
  manes_check_text(manes_json_write(all[0].data), "\"Oslo\"");
}

static manes_result double_number(const manes_event *event) {
  const manes_json *number = manes_data(event);
  if (!number) return MANES_FAILED;
  if (number->number < 0) return manes_reject("%s is negative", number->text);
  return manes_emit("double.done", manes_number(2 * number->number));
}

static manes_result sum(const manes_event *event) {
  manes_emit("sum.started", NULL); /* the other agents do not change this attempt */
  const manes_event *answers = manes_tasks_ask_all("double", manes_data(event));
  if (!answers) return MANES_FAILED;
  double total = 0;
  for (; answers->topic; answers++) total += manes_data(answers)->number;
  if (manes_attempt() < 3) return manes_retry(0, "too early");
  return manes_emit("sum.done", manes_number(total));
}

static bool is_more(const manes_event *answer, const void *limit) {
  return manes_data(answer)->number > *(const double *)limit;
}

static manes_result vote(const manes_event *event) {
  const double limit = 10;
  const manes_decision *decision =
      manes_tasks_votes(manes_topics("double", "other", "double"), manes_data(event), 2, is_more, &limit);
  if (!decision) return MANES_FAILED;
  manes_check_text(decision->votes[1].agent, "doubler");
  manes_check(!decision->votes[2].agent);
  return manes_emit("vote.done", manes_boolean(decision->passed));
}

static const char *reason_of(const manes_outcome *outcome) {
  return manes_outcome_event(outcome) ? NULL : manes_last_error().reason;
}

static manes_result check_outcomes(const manes_event *event) {
  const char *const *tasks =
      manes_tasks_start(manes_drafts({.topic = "double", .text = "2"}, {.topic = "double", .text = "-1"},
                                     {.topic = "other"}, {.topic = "sum", .text = "[1]"}));
  manes_check(tasks && !tasks[4]);
  const manes_outcome *outcomes = manes_tasks_wait(tasks, 4, NULL);
  manes_check(outcomes[0].kind == MANES_TASK_DONE && outcomes[1].kind == MANES_TASK_FAILED);
  manes_check_text(manes_outcome_event(&outcomes[0])->data, "4");
  manes_check_text(reason_of(&outcomes[1]), "doubler: -1 is negative");
  manes_check_text(reason_of(&outcomes[2]), "no agent subscribes to other");
  manes_check_text(reason_of(&outcomes[3]), "it has 2 results instead of one");
  manes_check(manes_tasks_cancel(tasks));
  manes_check(!manes_tasks_wait(manes_topics("task-9"), 1, NULL));
  manes_check_text(manes_last_error().reason, "\"task-9\" is not a task of this event");
  manes_check(!manes_tasks_ask("secret", NULL) && manes_last_error().kind == MANES_DENIED);
  return manes_tasks_ask("double", manes_data(event)) ? MANES_DONE : MANES_FAILED;
}

MANES_AGENT(doubler_agent) = {
    .name = "doubler",
    .publishes = {"double.done"},
    .on = {{"double", double_number}},
};

MANES_AGENT(asker_agent) = {
    .name = "asker",
    .publishes = {"double", "other", "sum.>", "sum", "vote.done"},
    .on = {{"sum", sum}, {"vote", vote}, {"check", check_outcomes}},
};

static void test_tasks(void) {
  const manes_agent *const agents[] = {&asker_agent, &doubler_agent, NULL};
  manes_flow flow = manes_run_bus(agents, "sum", "[1,2,2]");
  manes_check_text(manes_failed(flow), NULL);
  manes_check_text(manes_emitted(flow, "sum.done"), "10");
  manes_check(flow.event_count == 8); /* three tasks with their answers, although there were three attempts */
  manes_check_text(manes_failed(manes_run_bus(agents, "sum", "[1,-2]")),
                   "the task double has failed: doubler: -2 is negative");
  manes_check_text(manes_emitted(manes_run_bus(agents, "vote", "6"), "vote.done"), "true");
  manes_check_text(manes_emitted(manes_run_bus(agents, "vote", "5"), "vote.done"), "false");
  flow = manes_run_bus(agents, "check", "7");
  manes_check_text(manes_failed(flow), NULL);
}

static const manes_json *greet(const manes_json *arguments, const char *key) {
  (void)key;
  const char *name = "you";
  if (!manes_read_json("greet", arguments, manes_optional("name", &name))) return NULL;
  return manes_text(manes_format("Hello, %s", name));
}

static const manes_json *balance(const manes_json *arguments, const char *key) {
  (void)key;
  const char *account = manes_json_get(arguments, "account")->text;
  if (!*account) return NULL;
  return manes_fail("there is no account %s", account);
}

static const manes_json *pay(const manes_json *arguments, const char *key) {
  return manes_set(manes_set(manes_object(), "paid", manes_json_get(arguments, "amount")), "key", manes_text(key));
}

MANES_TOOLBOX(bank_toolbox) = {
    .local = {{.name = "greet", .description = "Greets", .call = greet}},
    .read = {{
        .name = "balance",
        .description = "Reads a balance",
        .parameters = manes_parameters({.name = "account", .type = MANES_FIELD_TEXT, .description = "An IBAN"}),
        .call = balance,
    }},
    .write = {{
        .name = "pay",
        .description = "Pays",
        .parameters = manes_parameters({.name = "amount", .type = MANES_FIELD_UNSIGNED},
                                       {.name = "unit", .schema = "{\"enum\":[\"NOK\"]}", .is_optional = true}),
        .call = pay,
    }},
};

static void test_toolbox(void) {
  const abi_list *tools = manes_list_tools(&bank_toolbox), *effects = manes_tool_effects(&bank_toolbox);
  const abi_tool *tool = tools->items;
  manes_check(tools->count == 3 && effects->count == 3);
  manes_check_text(tool[0].parameters.text, "{\"type\":\"object\",\"required\":[],\"properties\":{}}");
  manes_check_text(tool[1].parameters.text,
                   "{\"type\":\"object\",\"required\":[\"account\"],"
                   "\"properties\":{\"account\":{\"type\":\"string\",\"description\":\"An IBAN\"}}}");
  manes_check_text(tool[2].parameters.text,
                   "{\"type\":\"object\",\"required\":[\"amount\"],"
                   "\"properties\":{\"amount\":{\"type\":\"integer\",\"minimum\":0},\"unit\":{\"enum\":[\"NOK\"]}}}");
  const abi_effect *effect = effects->items;
  manes_check_text(effect[2].function.text, "toolbox.pay");
  manes_check(effect[0].effect == MANES_LOCAL && effect[1].effect == MANES_READ && effect[2].effect == MANES_WRITE);
}

static void test_tool_calls(void) {
  manes_check_text(manes_run_tool(&bank_toolbox, "greet", "{\"name\":\"Ada\"}", ""), "Hello, Ada");
  manes_check_text(manes_run_tool(&bank_toolbox, "pay", "{\"amount\":7}", "k1"), "{\"paid\":7,\"key\":\"k1\"}");
  const abi_output_result *answer = manes_call_tool(&bank_toolbox, "greet", "{}", "");
  manes_check(!answer->is_error && !answer->result.output.data.is_some);
  answer = manes_call_tool(&bank_toolbox, "pay", "{}", "");
  manes_check_text(answer->result.output.data.value.text, "{\"paid\":null,\"key\":\"\"}");

  manes_check_text(manes_run_tool(&bank_toolbox, "balance", "{\"account\":\"7\"}", ""), NULL);
  manes_check_text(manes_last_error().reason, "there is no account 7");
  answer = manes_call_tool(&bank_toolbox, "balance", "{\"account\":\"\"}", "");
  manes_check(answer->is_error && answer->result.error.kind == 0); /* failed */
  manes_check_text(answer->result.error.reason.text, "the tool returned NULL without a reason; use manes_fail");
  answer = manes_call_tool(&bank_toolbox, "other", "{}", "");
  manes_check(answer->is_error && answer->result.error.kind == 4); /* unavailable */
}

int main(void) {
  void (*const tests[])(void) = {test_data,   test_wrong_data, test_bus,   test_services, test_memory,
                                 test_search, test_schedules,  test_tasks, test_toolbox,  test_tool_calls,
                                 test_counters_and_sets};
  for (size_t index = 0; index < sizeof tests / sizeof *tests; index++) {
    tests[index]();
    manes_reset();
  }
  puts("test_sdk passed");
}
