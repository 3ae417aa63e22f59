// Calls what version 0.3.0 added to the SDK for C++. It shares manes_calls.h with C, whose program calls all of it.
#include <manes_calls.h>

#include <manes.hpp>
#include <manes_memory.hpp>

using manes::Json;

// Declares a variable with the result of a call, and ends the handler if the call has failed.
#define TRY(variable, ...)           \
  const auto variable = __VA_ARGS__; \
  if (!variable) return variable.failure()

struct Ask {
  std::string name;
};
MANES_FIELDS(Ask, name)

static Json parse(abi_string text) { return Json::parse(manes_from_abi(text)).value(); }

static manes::Handled handle(const Ask &ask, const manes::Event &event) {
  const std::string body = Json::object({{"input", "Greet " + ask.name + "."}}).dump();
  const std::string_view name = "toolbox/add", arguments = R"({"a":1,"b":2})";
  const auto model = manes_calls_start_relay("", 0, MANES_RELAY_RESPONSES, "", 0, body.data(), body.size());
  const auto tool = manes_calls_start_tool(name.data(), name.size(), arguments.data(), arguments.size());
  abi_text_result reply;
  abi_call_id ended;
  abi_output_result sum;
  manes_calls_finish_relay(model, &reply);
  manes_calls_next(true, 600'000, &ended);
  manes_calls_finish_tool(tool, &sum);
  if (reply.is_error) return manes::reject(manes_from_abi(reply.result.error.reason));
  if (sum.is_error) return manes::reject(manes_from_abi(sum.result.error.reason));

  TRY(raised, manes::memory::add("user/cpp/count"));
  TRY(lowered, manes::memory::add("user/cpp/count", -3));
  TRY(counter, manes::memory::get("user/cpp/count"));
  for (const char *drink : {"tea", "coffee", "milk", "tea"}) {
    TRY(added, manes::memory::add_member("thread/cpp/", drink));
  }
  TRY(removed, manes::memory::remove_member("thread/cpp/", "coffee"));
  TRY(scanned, manes::memory::scan("thread/cpp/"));
  std::vector<std::string> members;
  for (const manes::memory::Entry &member : *scanned) members.push_back(member.as<std::string>().value());

  const Json result = Json::object({
      {"user", event.user()},
      {"thread", event.thread()},
      {"model", parse(reply.result.text)["output.0.content.0.text"]},
      {"tool", parse(sum.result.output.data.value)},
      {"first", ended.is_some && ended.id == tool},
      {"counter", counter->value().as<int>()},
      {"members", members},
  });
  return manes::emit("cpp.done", result);
}

MANES_AGENT(program) = {
    .name = "cpp",
    .version = "0.3.0",
    .summary = "Calls the additions",
    .publishes = {"cpp.done"},
    .on = {{"cpp", handle}},
};
