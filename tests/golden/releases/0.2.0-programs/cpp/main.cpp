// Calls every header of the SDK for C++.
#include <manes.hpp>
#include <manes_http.hpp>
#include <manes_memory.hpp>
#include <manes_models.hpp>
#include <manes_schedules.hpp>
#include <manes_tasks.hpp>
#include <manes_tools.hpp>

using manes::Json;
using namespace std::chrono_literals;

// Declares a variable with the result of a call, and ends the handler if the call has failed.
#define TRY(variable, ...)           \
  const auto variable = __VA_ARGS__; \
  if (!variable) return variable.failure()

struct Ask {
  std::string name;
  std::optional<std::string> url;
};
MANES_FIELDS(Ask, name, url)

struct Verdict {
  bool ok;
  std::string why;
};
MANES_FIELDS(Verdict, ok, why)

static manes::Handled fetch(const std::string &url) {
  TRY(response, manes::http::send({.method = "POST", .url = url, .headers = {{"accept", "text/plain"}}, .json = 7}));
  if (response->status != 200) return manes::retry("the server is busy", 1s);
  return manes::emit_bytes("cpp.done", "application/octet-stream", response->body);
}

static manes::Handled handle(const Ask &ask, const manes::Event &event) {
  if (ask.name.empty()) return manes::reject("the name is empty");
  if (ask.url) return fetch(*ask.url);
  manes::log::info("attempt " + std::to_string(manes::attempt()), {{"source", std::string(event.source())}});
  const std::string greeting = manes::config("greeting").value_or("Ahoy") + ", " + ask.name;

  TRY(model, manes::models::ask("default", "Greet " + ask.name + "."));
  manes::models::Conversation adder("You add numbers."), guide("You know cities.");
  adder.use_tools(manes::tools::available());
  TRY(chat, adder.answer("What is 1 plus 2?"));
  guide.use_model("default");
  guide.use_schema(*Json::parse(R"({"type":"object","required":["city"],"properties":{"city":{"type":"string"}}})"));
  TRY(place, guide.answer("Name a city."));

  std::vector<std::string> tools, notes, schedules;
  for (const manes::tools::Tool &tool : manes::tools::available()) tools.push_back(tool.name);
  TRY(sum, manes::tools::call("toolbox/add", Json::object({{"a", 1}, {"b", 2}})));

  const auto agrees = [](const Verdict &verdict) { return verdict.ok; };
  TRY(task, manes::tasks::ask<Verdict>("judge", ask.name));
  TRY(verdicts, manes::tasks::ask_all<Verdict>("judge", Json::list({ask.name, "Bob"})));
  TRY(decision, manes::tasks::votes<Verdict>({"judge", "auditor"}, ask.name, 2, agrees));
  TRY(ids, manes::tasks::start({manes::emit_text("judge", "Bob").after(1ms)}));
  TRY(outcomes, manes::tasks::wait(*ids, 1, 10min));
  TRY(waited, outcomes->at(0).answer<Verdict>());
  TRY(cancelled, manes::tasks::cancel(*ids));

  TRY(written, manes::memory::put("agent/name", ask.name, 0));
  TRY(entry, manes::memory::get("agent/name"));
  TRY(key, manes::memory::append("agent/notes/", "green tea"));
  TRY(scanned, manes::memory::scan("agent/notes/"));
  for (const manes::memory::Entry &note : *scanned) notes.push_back(note.as<std::string>().value());
  TRY(hits, manes::memory::search("agent/notes/", "coffee", 5));
  TRY(removed_name, manes::memory::remove("agent/name", entry->value().version));
  TRY(removed_note, manes::memory::remove(*key));
  TRY(left, manes::memory::scan("agent/"));

  const Json data = Json::object({{"city", "Oslo"}});
  TRY(planned, manes::schedules::set(
                   {.name = "tick", .at = "30 8 * * 1-5", .zone = "Europe/Oslo", .topic = "tick", .data = data}));
  for (const manes::schedules::Schedule &schedule : manes::schedules::all()) schedules.push_back(schedule.name);
  TRY(removed_schedule, manes::schedules::remove("tick"));

  const Json result = Json::object({
      {"greeting", greeting},
      {"model", *model},
      {"chat", *chat},
      {"city", Json::parse(*place).value()["city"]},
      {"tools", tools},
      {"tool", sum->data.value()},
      {"task", task->why},
      {"tasks", Json::list({verdicts->at(0).ok, verdicts->at(1).ok})},
      {"passed", decision->passed},
      {"waited", waited->why},
      {"memory", entry->value().as<std::string>()},
      {"notes", notes},
      {"hits", hits->size()},
      {"schedules", schedules},
      {"left", manes::schedules::all().size() + left->size()},
  });
  return manes::emit("cpp.done", result).extension("priority", "low");
}

MANES_AGENT(program) = {
    .name = "cpp",
    .version = "0.2.0",
    .summary = "Calls every header",
    .publishes = {"cpp.done", "judge", "auditor", "tick"},
    .on = {{"cpp", handle}},
};
