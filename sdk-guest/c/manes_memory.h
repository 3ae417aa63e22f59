/* The memory of agents. It outlives attempts, flows and the host.
 *
 * Others see the changes when the handler has succeeded, together with its events. If it fails, nothing has changed.
 *
 * `memory = ["agent/visits"]` in manes.toml grants a key. A component that calls these functions imports
 * manes:memory/memory. Values are texts, usually JSON: see manes_json_write and manes_json_parse. */
#ifndef MANES_MEMORY_H
#define MANES_MEMORY_H

#include "manes.h"

#ifdef __cplusplus
extern "C" {
#endif

typedef struct manes_entry {
  const char *key;
  const char *value;
  uint64_t version;    /* each change of the key increases it */
  const char *changed; /* time of the last change: RFC 3339, UTC */
} manes_entry;

/* Returns the entry with this key. If there is no entry, the version is 0 and all texts are empty. Returns NULL if the
 * call fails. */
const manes_entry *manes_memory_get(const char *key);

/* Adds an entry or replaces its value. `expected` can be NULL. Otherwise, it points to the version that the entry must
 * have; 0 means that there is no entry. If it has another one, the error is MANES_CONFLICT. */
bool manes_memory_put(const char *key, const char *value, const uint64_t *expected);

/* Adds an entry with a new key that begins with `prefix`, and returns the key, or NULL. Later entries have greater
 * keys. */
const char *manes_memory_append(const char *prefix, const char *value);

/* Removes an entry. `expected` means the same as in manes_memory_put. */
bool manes_memory_remove(const char *key, const uint64_t *expected);

/* Returns all entries whose keys begin with `prefix`, in the order of their keys, or NULL. The list ends with an entry
 * whose key is NULL. */
const manes_entry *manes_memory_scan(const char *prefix);

/* An entry that a search has found. */
typedef struct manes_hit {
  manes_entry entry;
  const char *excerpt; /* a part of the value, with the words that were found */
} manes_hit;

/* Returns the entries whose keys begin with `prefix` and whose values have at least one of these words, best first, or
 * NULL. The list ends with an entry whose key is NULL. Changes of this attempt are not found. */
const manes_hit *manes_memory_search(const char *prefix, const char *words, uint32_t limit);

/* Adds to a counter, which is an entry with a whole number. A missing entry counts as 0. */
bool manes_memory_add(const char *key, int64_t amount);

/* Adds a text to the set `prefix`, which ends with a slash. A scan lists the members as JSON strings. */
bool manes_memory_add_member(const char *prefix, const char *member);

/* Removes a text from a set. If another attempt adds it before this one ends, it stays. */
bool manes_memory_remove_member(const char *prefix, const char *member);

#ifdef __cplusplus
}
#endif
#endif
