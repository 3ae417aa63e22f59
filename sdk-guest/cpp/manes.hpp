// The C++20 SDK for Manes. An agent gets an event, and returns events or a failure.
//
//   #include <manes.hpp>
//
//   struct Ask { std::string name; };
//   MANES_FIELDS(Ask, name)
//
//   static manes::Handled greet(const Ask &ask) {
//     return manes::emit("hello.greeted", "Hello, " + ask.name);
//   }
//
//   MANES_AGENT(hello_agent) = {
//       .name = "hello",
//       .version = "0.1.0",
//       .summary = "Greets people by name",
//       .publishes = {"hello.greeted"},
//       .on = {{"hello.greet", greet}},
//   };
//
// Errors are return values, because components have no exceptions.
//
// Models, tools, the memory of agents, tasks for other agents, schedules and HTTP have their own headers:
// manes_models.hpp, manes_tools.hpp, manes_memory.hpp, manes_tasks.hpp, manes_schedules.hpp, manes_http.hpp.
#pragma once

#include <algorithm>
#include <chrono>
#include <functional>
#include <span>
#include <variant>

#include "manes_json.hpp"

namespace manes {

using Pairs = std::vector<std::pair<std::string, std::string>>;

namespace detail {

// A time in the past needs no delay.
inline std::uint64_t to_c(std::chrono::milliseconds delay) {
  return delay.count() > 0 ? static_cast<std::uint64_t>(delay.count()) : 0;
}

inline std::vector<manes_pair> to_c(const Pairs &pairs) {
  std::vector<manes_pair> list;
  for (const auto &[name, value] : pairs) list.push_back({name.c_str(), value.c_str()});
  list.push_back({});
  return list;
}

inline Pairs from_c(const manes_pair *pairs) {
  Pairs list;
  for (; pairs && pairs->name; pairs++) list.emplace_back(pairs->name, pairs->value);
  return list;
}

}  // namespace detail

// An event: a recorded fact that never changes.
class Event {
 public:
  explicit Event(const manes_event &event) : event_(&event) {}

  std::string_view id() const { return event_->id; }
  std::string_view topic() const { return event_->topic; }
  // The sender: agent/NAME or client/NAME.
  std::string_view source() const { return event_->source; }
  // The id of the flow. All events that follow from the same root event share it.
  std::string_view flow() const { return event_->flow; }
  // The id of the event whose handler emitted this event.
  std::optional<std::string_view> cause() const {
    return event_->cause ? std::optional<std::string_view>(event_->cause) : std::nullopt;
  }
  // RFC 3339, UTC. It is the same in a replay.
  std::string_view time() const { return event_->time; }
  std::string_view content_type() const { return event_->content_type; }
  // The data as text or bytes.
  std::string_view data() const { return {event_->data, event_->size}; }
  bool is_binary() const { return event_->is_binary; }
  // The user for whom the agent works.
  std::optional<std::string_view> user() const { return extension("manesuser"); }
  // The thread that the event belongs to.
  std::optional<std::string_view> thread() const { return extension("partitionkey"); }
  // A CloudEvents extension attribute.
  std::optional<std::string_view> extension(const std::string &name) const {
    const char *value = manes_pair_value(event_->extensions, name.c_str());
    return value ? std::optional<std::string_view>(value) : std::nullopt;
  }

 private:
  const manes_event *event_;
};

// Why something failed.
struct Failure {
  manes_error_kind kind;
  std::string reason;
  std::chrono::milliseconds delay{};  // before a new attempt

  static Failure last() {
    const manes_error error = manes_last_error();
    return {error.kind, error.reason ? error.reason : "", std::chrono::milliseconds(error.delay_ms)};
  }
};

// A value or a failure. A handler can return the failure:
//   auto title = manes::models::ask("default", prompt);
//   if (!title) return title.failure();
template <class T>
class [[nodiscard]] Result {
 public:
  Result(T value) : value_(std::move(value)) {}
  Result(Failure failure) : failure_(std::move(failure)) {}

  explicit operator bool() const { return value_.has_value(); }
  T &operator*() { return *value_; }
  const T &operator*() const { return *value_; }
  T *operator->() { return &*value_; }
  const T *operator->() const { return &*value_; }
  const Failure &failure() const { return failure_; }

 private:
  std::optional<T> value_;
  Failure failure_{};
};

namespace detail {
// The result of a function of the C SDK that returns only true or false.
inline Result<std::monostate> done(bool is_done) {
  if (!is_done) return Failure::last();
  return std::monostate();
}
}  // namespace detail

// An event to emit.
class Draft {
 public:
  Draft(std::string topic, std::string content_type, std::string data, bool is_binary = false)
      : topic_(std::move(topic)),
        content_type_(std::move(content_type)),
        data_(std::move(data)),
        is_binary_(is_binary) {}

  // Delays the delivery.
  Draft after(std::chrono::milliseconds delay) && {
    delay_ = delay;
    return std::move(*this);
  }
  // Adds a CloudEvents extension attribute.
  Draft extension(std::string name, std::string value) && {
    extensions_.emplace_back(std::move(name), std::move(value));
    return std::move(*this);
  }

  void emit() const { manes_emit_draft(raw()); }

  // The same event for the C SDK. It refers to the texts of this one.
  manes_draft raw() const {
    const std::vector<manes_pair> extensions = detail::to_c(extensions_);
    const auto list = static_cast<manes_pair *>(manes_allocate(extensions.size() * sizeof(manes_pair)));
    std::copy(extensions.begin(), extensions.end(), list);
    manes_draft draft{};
    draft.topic = topic_.c_str();
    draft.content_type = content_type_.c_str();
    draft.text = data_.c_str();
    if (is_binary_) draft.bytes = data_.data();
    draft.size = data_.size();
    draft.delay_ms = detail::to_c(delay_);
    draft.extensions = list;
    return draft;
  }

 private:
  std::string topic_, content_type_, data_;
  bool is_binary_;
  std::chrono::milliseconds delay_{};
  Pairs extensions_;
};

// The result of a handler: events to emit, or a failure.
class [[nodiscard]] Handled {
 public:
  Handled() = default;
  Handled(Draft draft) : drafts_{std::move(draft)} {}
  Handled(std::vector<Draft> drafts) : drafts_(std::move(drafts)) {}
  Handled(std::initializer_list<Draft> drafts) : drafts_(drafts) {}
  Handled(Failure failure) : failure_(std::move(failure)) {}

  manes_result finish() const {
    if (failure_) {
      const char *reason = failure_->reason.c_str();
      const bool is_retry = failure_->kind == MANES_RETRY || failure_->kind == MANES_UNAVAILABLE ||
                            failure_->kind == MANES_CONFLICT;
      if (!is_retry) return manes_reject("%s", reason);
      return manes_retry(detail::to_c(failure_->delay), "%s", reason);
    }
    for (const Draft &draft : drafts_) draft.emit();
    return MANES_DONE;
  }

 private:
  std::vector<Draft> drafts_;
  std::optional<Failure> failure_;
};

// Emits an event with JSON data. To emit several events: return {manes::emit(…), manes::emit(…)};
inline Draft emit(std::string topic, const Json &data) { return {std::move(topic), "application/json", data.dump()}; }
inline Draft emit_text(std::string topic, std::string text) {
  return {std::move(topic), "text/plain; charset=utf-8", std::move(text)};
}
inline Draft emit_bytes(std::string topic, std::string content_type, std::string bytes) {
  return {std::move(topic), std::move(content_type), std::move(bytes), true};
}

// Emits no events.
inline Handled done() { return {}; }

// Fails without a new attempt: the event becomes a dead letter with this reason.
inline Failure reject(std::string reason) { return {MANES_REJECTED, std::move(reason)}; }

// Fails and asks for a new attempt, no earlier than after this delay.
inline Failure retry(std::string reason, std::chrono::milliseconds delay) {
  return {MANES_RETRY, std::move(reason), delay};
}

// Converts the data of an event. A std::string can also get data that is not JSON.
template <class T>
Result<T> data(const Event &event) {
  const std::optional<Json> json = Json::parse(event.data());
  if constexpr (std::same_as<T, std::string>) {
    const bool is_json = event.content_type().find("json") != std::string_view::npos;
    if (!json || !is_json) return std::string(event.data());
  }
  const std::string topic(event.topic());
  if (!json) return reject("the data of " + topic + " is not JSON: " + manes_last_error().reason);
  std::optional<T> value = json->as<T>();
  if (!value) return reject(topic + ": " + manes_last_error().reason);
  return std::move(*value);
}

// A topic, and the function that handles its events. The function takes the data, the event, or both.
class Subscription {
 public:
  template <class Function>
  Subscription(std::string topic, Function function)
      : topic(std::move(topic)), handle_(wrap(std::function{std::move(function)})) {}

  std::string topic;  // can have wildcards: csv.* or csv.>

  Handled handle(const Event &event) const { return handle_(event); }

 private:
  using Handler = std::function<Handled(const Event &)>;
  Handler handle_;

  template <class Answer, class First, class... Rest>
  static Handler wrap(std::function<Answer(First, Rest...)> function) {
    using Data = std::remove_cvref_t<First>;
    return [function = std::move(function)](const Event &event) -> Handled {
      if constexpr (std::same_as<Data, Event>) {
        return function(event);
      } else {
        Result<Data> value = data<Data>(event);
        if (!value) return value.failure();
        if constexpr (sizeof...(Rest) == 0)
          return function(*value);
        else
          return function(*value, event);
      }
    };
  }
};

// An agent. The description grants nothing: only manes.toml does.
struct Agent {
  const char *name;
  const char *version;
  const char *summary;
  std::vector<const char *> publishes;
  std::vector<Subscription> on;

  // The same agent for the C SDK.
  manes_agent raw() const {
    manes_agent agent{};
    agent.name = name;
    agent.version = version;
    agent.summary = summary;
    for (std::size_t index = 0; index < publishes.size() && index < MANES_TOPICS_MAX; index++)
      agent.publishes[index] = publishes[index];
    for (std::size_t index = 0; index < on.size() && index < MANES_TOPICS_MAX; index++)
      agent.on[index] = {on[index].topic.c_str(), handle};
    agent.context = this;
    return agent;
  }

 private:
  static manes_result handle(const manes_event *event) {
    const Agent &agent = *static_cast<const Agent *>(event->context);
    return agent.on[event->subscription].handle(Event(*event)).finish();
  }
};

// Returns a setting from `config` in manes.toml.
inline std::optional<std::string> config(const std::string &key) {
  const char *value = manes_config(key.c_str(), nullptr);
  return value ? std::optional<std::string>(value) : std::nullopt;
}

// Returns the number of this attempt to handle the event: 1 for the first attempt.
inline std::uint32_t attempt() { return manes_attempt(); }

// Writes lines to the log: manes::log::warn("late", {{"order", id}});
namespace log {
inline void write(manes_level level, const std::string &message, const Pairs &fields) {
  manes_log(level, detail::to_c(fields).data(), "%s", message.c_str());
}
inline void trace(const std::string &message, const Pairs &fields = {}) { write(MANES_LEVEL_TRACE, message, fields); }
inline void debug(const std::string &message, const Pairs &fields = {}) { write(MANES_LEVEL_DEBUG, message, fields); }
inline void info(const std::string &message, const Pairs &fields = {}) { write(MANES_LEVEL_INFO, message, fields); }
inline void warn(const std::string &message, const Pairs &fields = {}) { write(MANES_LEVEL_WARN, message, fields); }
inline void error(const std::string &message, const Pairs &fields = {}) { write(MANES_LEVEL_ERROR, message, fields); }
}  // namespace log

// Passes a text to a function of wit.h: local_words_api_count(manes::to_wit("two words")).
// manes_from_wit reads a wit_string_t, and manes_set_wit sets one.
class to_wit {
 public:
  explicit to_wit(const std::string &text) : string_(manes_to_wit(text.c_str())) {}
  template <class String>
  operator String *() const {
    return static_cast<String *>(string_);
  }

 private:
  void *string_;
};

// A component that provides functions, and the effect of each: {"api.count", MANES_LOCAL}. A function that is not listed
// counts as a write.
using Capability = manes_capability;

}  // namespace manes

// MANES_AGENT(name) = {…}; defines the agent of this component. Use it once.
// MANES_CAPABILITY(name) = {…}; defines the effects of a component that provides functions. Use it once.
#ifdef __wasm__
#define MANES_EXPORTED(name) extern "C" __attribute__((export_name(name)))
#define MANES_AGENT(name)                                                                                 \
  extern const manes::Agent name;                                                                         \
  MANES_EXPORTED("manes:agent/handler@0.1.0#describe") const void *manes_export_describe() {              \
    const manes_agent agent = name.raw();                                                                 \
    return manes_describe(&agent);                                                                        \
  }                                                                                                       \
  MANES_EXPORTED("manes:agent/handler@0.1.0#handle") const void *manes_export_handle(const void *event) { \
    const manes_agent agent = name.raw();                                                                 \
    return manes_handle(&agent, event);                                                                   \
  }                                                                                                       \
  const manes::Agent name
#define MANES_CAPABILITY(name)                                                                \
  extern const manes::Capability name;                                                        \
  MANES_EXPORTED("manes:agent/capability@0.1.0#effects") const void *manes_export_effects() { \
    return manes_effects(&name);                                                              \
  }                                                                                           \
  const manes::Capability name
#else
#define MANES_AGENT(name)         \
  extern const manes::Agent name; \
  const manes::Agent name
#define MANES_CAPABILITY(name)         \
  extern const manes::Capability name; \
  const manes::Capability name
#endif
