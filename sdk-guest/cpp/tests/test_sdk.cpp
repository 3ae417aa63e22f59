// Tests of the C++ SDK.
#include <cstdio>
#include <cstring>
#include <limits>
#include <numeric>

#include "manes_http.hpp"
#include "manes_memory.hpp"
#include "manes_models.hpp"
#include "manes_schedules.hpp"
#include "manes_tasks.hpp"
#include "manes_testing.hpp"
#include "manes_tools.hpp"

using namespace std::chrono_literals;
using manes::Json;
using manes::testing::run;

struct Item {
  std::string name;
  unsigned char count;
};
MANES_FIELDS(Item, name, count)

struct Order {
  std::vector<Item> items;
  std::optional<std::string> note;
  std::map<std::string, double> prices;
};
MANES_FIELDS(Order, items, note, prices)

static manes::Handled order(const Order &order, const manes::Event &event) {
  manes::log::warn("ordered", {{"topic", std::string(event.topic())}});
  if (order.items.empty()) return manes::reject("nothing to order");
  return {manes::emit("order.done", order).after(1s).extension("a", "b"),
          manes::emit_text("order.note", order.note.value_or("none")),
          manes::emit_bytes("order.raw", "image/png", std::string("a\0b", 3))};
}

MANES_AGENT(shop_agent) = {
    .name = "shop",
    .version = "1.0.0",
    .summary = "Sells",
    .publishes = {"order.>"},
    .on = {{"order.new", order}, {"order.silent", [](const manes::Event &) { return manes::done(); }}},
};

MANES_AGENT(later_agent) = {
    .name = "later",
    .version = "1.0.0",
    .summary = "Needs three attempts",
    .publishes = {"later.done"},
    .on = {{"order.done",
            [](const Json &data) -> manes::Handled {
              if (manes::attempt() < 3) return manes::retry("too early", 10ms);
              return manes::emit("later.done", data["items.0.name"]);
            }}},
};

MANES_AGENT(echo_agent) = {
    .name = "echo",
    .version = "1.0.0",
    .summary = "Repeats texts",
    .publishes = {"text.got"},
    .on = {{"text.sent", [](const std::string &text) { return manes::emit("text.got", text); }}},
};

static void test_json() {
  const Json value =
      Json::object({{"a", Json::list({1, 2.5, "x", true, Json()})}, {"b", std::numeric_limits<std::uint64_t>::max()}});
  manes_check_text(value.dump().c_str(), R"({"a":[1,2.5,"x",true,null],"b":18446744073709551615})");
  manes_check(value["b"].as<std::uint64_t>() == std::numeric_limits<std::uint64_t>::max());
  manes_check(!value["b"].as<std::int64_t>());
  manes_check(value["a.2"] == "x" && value["a.9"].is_null() && value["a"].items().size() == 5);
  manes_check(Json(std::string("a\0b", 3)).dump() == R"("a\u0000b")");
  manes_check(!Json::parse("{"));
}

static manes::testing::Flow send_text(const char *data, const char *content_type) {
  const manes_agent agent = echo_agent.raw();
  manes_event event{};
  event.topic = "text.sent";
  event.content_type = content_type;
  event.data = data;
  event.size = std::strlen(data);
  return manes::testing::Flow(manes_run_event(&agent, event));
}

static void test_texts() {
  manes_check(send_text("\"tea\"", "application/json")["text.got"] == "tea");
  manes_check(send_text("where is my tea?", "application/json")["text.got"] == "where is my tea?");
  manes_check(send_text("7", "text/plain")["text.got"] == "7");
  manes_check(send_text("7", "application/json").failure() == "text.sent: expected a text, got 7");
}

static void check_rejected(const char *data, const std::string &reason) {
  manes_check_text(run(shop_agent, "order.new", *Json::parse(data)).failure().c_str(), reason.c_str());
}

static void test_data() {
  const Order tea{{{"tea", 2}}, {}, {{"tea", 1.5}}};
  const auto flow = run(shop_agent, "order.new", tea);
  manes_check_text(flow.failure().c_str(), "");
  manes_check_text(flow["order.done"].dump().c_str(), R"({"items":[{"name":"tea","count":2}],"prices":{"tea":1.5}})");
  manes_check(flow["order.note"] == "none" && flow.events()[2].size == 3);
  manes_check_text(manes_logged(), "warn: ordered topic=order.new\n");
  check_rejected(R"({"items":[{"name":"tea","count":256}],"prices":{}})",
                 "order.new: the field items.0.count: expected an integer of 8 bits that is not negative, got 256");
  check_rejected(R"({"items":[{"count":1}],"prices":{}})", "order.new: the field items.0.name is missing");
  check_rejected(R"({"items":[],"prices":{}})", "nothing to order");
}

static void test_bus() {
  const auto flow = manes::testing::run_bus({shop_agent, later_agent}, "order.new", Order{{{"tea", 2}}, {}, {}});
  manes_check_text(flow.failure().c_str(), "");
  manes_check(flow["later.done"] == "tea");
}

static void test_services() {
  manes_mock_ask([](const char *model, const char *prompt) -> const char * {
    if (*model) return manes_format("%s: %s", model, prompt);
    manes_set_error(MANES_UNAVAILABLE, "no answer");
    return nullptr;
  });
  manes_check(*manes::models::ask("default", "x") == "default: x");
  const auto answer = manes::models::ask("", "x");
  manes_check(!answer && answer.failure().reason == "no answer" && answer.failure().delay == 30s);

  static const manes_tool_output read{"text", "[7]"};
  static const manes_tool tools[] = {{"a/read", "Reads", "{}"}, {}};
  manes_mock_tools(tools, [](const char *, const char *) { return &read; });
  manes_check(manes::tools::call("a/read", Json::object({}))->data == Json::list({7}));
  manes_mock_complete([](const manes_message *last) -> const manes_message * {
    static const manes_tool_request calls[] = {{"1", "a/read", "{}"}, {}};
    static manes_message reply;
    reply = {};
    if (last->role == MANES_USER) reply.calls = calls;
    reply.text = last->text;
    return &reply;
  });
  manes::models::Conversation conversation("You test.");
  conversation.use_tools(manes::tools::available());
  manes_check(*conversation.answer("go") == "text" && conversation.messages().size() == 4);

  static const manes_http_response created{201, nullptr, "{}", 2};
  manes_mock_http([](const manes_http_request *) { return &created; });
  manes_check(manes::http::send({.method = "POST", .url = "http://a", .json = Json(7)})->status == 201);
}

MANES_AGENT(note_agent) = {
    .name = "note",
    .version = "1.0.0",
    .summary = "Keeps a note",
    .publishes = {},
    .on = {{"note",
            [](const Item &item) -> manes::Handled {
              const auto written = manes::memory::put("agent/note", item, item.count);
              return written ? manes::done() : written.failure();
            }}},
};

static void test_memory() {
  namespace memory = manes::memory;
  manes_check(run(note_agent, "note", Item{"tea", 0}).failure().empty());
  const auto flow = run(note_agent, "note", Item{"tea", 0});
  manes_check(flow.failures()[0].is_retry && flow.failures()[0].delay_ms == 0);
  const auto note = memory::get("agents/note/note");
  manes_check((*note)->version == 1 && (*note)->as<Item>()->name == "tea" && !(*note)->as<int>());
  manes_check(!*memory::get("agent/note") && !memory::remove("agent/note", 1));

  const auto key = memory::append("shared/log/", "green tea");
  manes_check(memory::scan("shared/")->front().key == *key);
  manes_check(memory::search("shared/", "Tea", 5)->front().excerpt == "\"green tea\"");
  manes_check(memory::remove(*key) && memory::scan("shared/")->empty());

  manes_check(memory::add("user/n") && memory::add("user/n", -3) && (*memory::get("user/n"))->value == "-2");
  manes_check(memory::add_member("thread/", "tea") && !memory::add("thread/tea"));
  manes_check(memory::remove_member("thread/", "tea") && memory::scan("thread/")->empty());
}

MANES_AGENT(planner_agent) = {
    .name = "planner",
    .version = "1.0.0",
    .summary = "Plans a report",
    .publishes = {},
    .on = {{"plan",
            [](const std::string &city) -> manes::Handled {
              const auto result = manes::schedules::set(
                  {.name = city, .at = "30 8 * * 1-5", .topic = "report.due", .data = Json::object({{"city", city}})});
              if (!result) return result.failure();
              return city.empty() ? manes::reject("no city") : manes::done();
            }}},
};

static void test_schedules() {
  for (const char *city : {"Oslo", ""}) (void)run(planner_agent, "plan", city);
  const auto all = manes::schedules::all();
  manes_check(all.size() == 1 && all[0].at == "30 8 * * 1-5" && all[0].zone.empty());
  manes_check_json(all[0].data, Json::object({{"city", "Oslo"}}));
  manes_check(manes::schedules::set({.name = "a", .at = "0 3 * * *", .topic = "backup.due"}) &&
              manes::schedules::all().back().data == Json::object({}));
  manes_check(manes::schedules::remove("a") && manes::schedules::all().size() == 1);
}

MANES_AGENT(doubler_agent) = {
    .name = "doubler",
    .version = "1.0.0",
    .summary = "Doubles a number",
    .publishes = {"double.done"},
    .on = {{"double",
            [](int number) -> manes::Handled {
              if (number < 0) return manes::reject("the number is negative");
              return manes::emit("double.done", 2 * number);
            }}},
};

static manes::Handled sum(const std::vector<int> &numbers) {
  const auto doubled = manes::tasks::ask_all<int>("double", numbers);
  if (!doubled) return doubled.failure();
  if (manes::attempt() < 3) return manes::retry("too early", 0ms);
  return manes::emit("sum.done", std::accumulate(doubled->begin(), doubled->end(), 0));
}

static manes::Handled vote(int number) {
  const auto is_more = [number](int answer) { return answer > number + 5; };
  const auto decision = manes::tasks::votes<int>({"double", "other", "double"}, number, 2, is_more);
  if (!decision) return decision.failure();
  manes_check(decision->votes.size() == 2 && decision->votes[1].agent == "doubler");
  return manes::emit("vote.done", decision->passed);
}

static manes::Handled check_outcomes(const Json &) {
  namespace tasks = manes::tasks;
  const auto started =
      tasks::start({manes::emit("double", 2).after(1h).extension("a", "b"), manes::emit("double", -1)});
  const auto outcomes = tasks::wait(*started, 2, 1h);
  manes_check((*outcomes)[0].kind() == MANES_TASK_DONE && (*outcomes)[0].events().size() == 1);
  manes_check(*(*outcomes)[0].answer<int>() == 4 && !(*outcomes)[0].answer<bool>());
  manes_check((*outcomes)[1].reason() == "doubler: the number is negative" && !(*outcomes)[1].answer<int>());
  manes_check(tasks::cancel(*started) && !tasks::wait({"task-9"}, 1));
  manes_check(tasks::start({manes::emit("secret", 1)}).failure().kind == MANES_DENIED);
  const auto answer = tasks::ask<std::string>("double", 7);
  return answer ? manes::done() : answer.failure();
}

MANES_AGENT(asker_agent) = {
    .name = "asker",
    .version = "1.0.0",
    .summary = "Asks the doubler",
    .publishes = {"double", "other", "sum.done", "vote.done"},
    .on = {{"sum", sum}, {"vote", vote}, {"check", check_outcomes}},
};

static void test_tasks() {
  const auto run = [](const char *topic, const Json &data) {
    return manes::testing::run_bus({asker_agent, doubler_agent}, topic, data);
  };
  const auto flow = run("sum", std::vector{1, 2, 2});
  manes_check(flow["sum.done"] == 10 && flow.events().size() == 7);  // each question was asked once
  manes_check_text(run("sum", std::vector{-2}).failure().c_str(),
                   "the task double has failed: doubler: the number is negative");
  manes_check(run("vote", 6)["vote.done"] == true && run("vote", 5)["vote.done"] == false);
  manes_check_text(run("check", 1).failure().c_str(),
                   "the task double has failed: double.done: expected a text, got 14");
}

struct Payment {
  std::uint32_t amount;
  std::optional<std::vector<Item>> items;
  std::map<std::string, bool> flags;
  static constexpr manes_pair descriptions[] = {{"amount", "In NOK"}};
};
MANES_FIELDS(Payment, amount, items, flags)

static manes::Result<std::string> pay(const Payment &payment, const std::string &key) {
  if (payment.amount == 0) return manes::reject("the amount is 0");
  return std::to_string(payment.amount) + " paid, " + key;
}

static Item find(const Json &arguments) { return {arguments["name"].as<std::string>().value_or("tea"), 1}; }

MANES_TOOLBOX(shop_toolbox) = {
    .local = {manes::tool<[](const Json &) { return 1.5; }>("number", "Returns a number")},
    .read = {manes::tool<find>("find", "Finds an item")},
    .write = {manes::tool<pay>("pay", "Pays")},
};

static void test_toolbox() {
  manes_check_text(manes_json_write(manes_schema(shop_toolbox.write[0].parameters)),
                   R"({"type":"object","required":["amount","flags"],"properties":{)"
                   R"("amount":{"type":"integer","minimum":0,"description":"In NOK"},)"
                   R"("items":{"type":"array","items":{"type":"object","required":["name","count"],"properties":{)"
                   R"("name":{"type":"string"},"count":{"type":"integer","minimum":0}}}},)"
                   R"("flags":{"type":"object","additionalProperties":{"type":"boolean"}}}})");
  manes_check_text(manes_run_tool(&shop_toolbox, "number", "{}", ""), "1.5");
  manes_check_text(manes_run_tool(&shop_toolbox, "find", "{}", ""), R"({"name":"tea","count":1})");
  manes_check_text(manes_run_tool(&shop_toolbox, "pay", R"({"amount":7,"flags":{}})", "k1"), "7 paid, k1");
  manes_check(!manes_run_tool(&shop_toolbox, "pay", R"({"amount":0,"flags":{}})", ""));
  manes_check_text(manes_last_error().reason, "the amount is 0");
  manes_check(!manes_run_tool(&shop_toolbox, "pay", R"({"amount":7})", ""));
  manes_check_text(manes_last_error().reason, "the field flags is missing");
}

MANES_AGENT(wait_agent) = {
    .name = "wait",
    .version = "1.0.0",
    .summary = "Waits for some days",
    .publishes = {"due"},
    .on = {{"wait",
            [](const Item &item) -> manes::Handled {
              const std::chrono::days delay(item.count);
              if (item.name == "retry") return manes::Failure{MANES_RETRY, "closed", delay};
              return manes::emit("due", item).after(delay);
            }}},
};

static void test_delays() {
  for (const char *name : {"emit", "retry"})
    manes_check(run(wait_agent, "wait", Item{name, 90}).failure().find("49 days") != std::string::npos);
  manes_check(run(wait_agent, "wait", Item{"emit", 45}).failure().empty());
}

int main() {
  for (const auto test : {test_json, test_texts, test_data, test_bus, test_services, test_memory, test_schedules,
                          test_tasks, test_toolbox, test_delays}) {
    test();
    manes_reset();
  }
  std::puts("test_sdk passed");
}
