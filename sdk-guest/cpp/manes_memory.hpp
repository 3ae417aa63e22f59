// The memory of agents. It outlives attempts, flows and the host. `memory = ["agent/*"]` in manes.toml grants the
// agent's own keys. A component that calls these functions imports manes:memory/memory.
//
// Others see the changes when the handler has succeeded, together with its events. If it fails, nothing has changed.
#pragma once

#include "manes.hpp"
#include "manes_memory.h"

namespace manes::memory {

struct Entry {
  std::string key;
  std::string value;      // usually JSON
  std::uint64_t version;  // each change of the key increases it
  std::string changed;    // time of the last change: RFC 3339, UTC

  // Converts the value from JSON. Without a result, manes_last_error() has the reason.
  template <class T>
  std::optional<T> as() const {
    const std::optional<Json> json = Json::parse(value);
    return json ? json->as<T>() : std::nullopt;
  }
};

// An entry that a search has found.
struct Hit {
  Entry entry;
  std::string excerpt;  // a part of the value, with the words that were found
};

// The version that an entry must have. 0 means that there is no entry. If it has another one, the failure leads to a
// new attempt at once.
using Expected = std::optional<std::uint64_t>;

namespace detail {
inline Entry from_c(const manes_entry &entry) { return {entry.key, entry.value, entry.version, entry.changed}; }
}  // namespace detail

// Returns the entry with this key, if there is one.
inline Result<std::optional<Entry>> get(const std::string &key) {
  const manes_entry *entry = manes_memory_get(key.c_str());
  if (!entry) return Failure::last();
  return entry->version ? std::optional(detail::from_c(*entry)) : std::nullopt;
}

// Adds an entry or replaces its value, which is written as JSON.
inline Result<std::monostate> put(const std::string &key, const Json &value, Expected expected = {}) {
  return manes::detail::done(manes_memory_put(key.c_str(), value.dump().c_str(), expected ? &*expected : nullptr));
}

// Adds an entry with a new key that begins with `prefix`, and returns the key. The key has the time of the call.
inline Result<std::string> append(const std::string &prefix, const Json &value) {
  const char *key = manes_memory_append(prefix.c_str(), value.dump().c_str());
  if (!key) return Failure::last();
  return std::string(key);
}

// Removes an entry.
inline Result<std::monostate> remove(const std::string &key, Expected expected = {}) {
  return manes::detail::done(manes_memory_remove(key.c_str(), expected ? &*expected : nullptr));
}

// Returns all entries whose keys begin with `prefix`, in the order of their keys.
inline Result<std::vector<Entry>> scan(const std::string &prefix) {
  const manes_entry *entry = manes_memory_scan(prefix.c_str());
  if (!entry) return Failure::last();
  std::vector<Entry> entries;
  for (; entry->key; entry++) entries.push_back(detail::from_c(*entry));
  return entries;
}

// Returns the entries whose keys begin with `prefix` and whose values have at least one of these words, best first.
// Changes of this attempt are not found.
inline Result<std::vector<Hit>> search(const std::string &prefix, const std::string &words, std::uint32_t limit) {
  const manes_hit *hit = manes_memory_search(prefix.c_str(), words.c_str(), limit);
  if (!hit) return Failure::last();
  std::vector<Hit> hits;
  for (; hit->entry.key; hit++) hits.push_back({detail::from_c(hit->entry), hit->excerpt});
  return hits;
}

// Adds to a counter, which is an entry with a whole number. A missing entry counts as 0.
inline Result<std::monostate> add(const std::string &key, std::int64_t amount = 1) {
  return manes::detail::done(manes_memory_add(key.c_str(), amount));
}

// Adds a text to the set `prefix`, which ends with a slash. A scan lists the members as JSON strings.
inline Result<std::monostate> add_member(const std::string &prefix, const std::string &member) {
  return manes::detail::done(manes_memory_add_member(prefix.c_str(), member.c_str()));
}

// Removes a text from a set. If another attempt adds it before this one ends, it stays.
inline Result<std::monostate> remove_member(const std::string &prefix, const std::string &member) {
  return manes::detail::done(manes_memory_remove_member(prefix.c_str(), member.c_str()));
}

}  // namespace manes::memory
