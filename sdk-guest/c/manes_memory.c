#include "manes_memory.h"

#include <inttypes.h>
#include <string.h>

#include "manes_abi.h"

/* Number of entries that manes_memory_scan reads at once. */
enum { PAGE_SIZE = 100 };

static void *fail(const abi_memory_result *answer) {
  static const manes_error_kind kinds[] = {MANES_DENIED, MANES_CONFLICT, MANES_INVALID};
  const manes_error_kind kind = kinds[answer->result.error.kind];
  if (kind == MANES_CONFLICT)
    manes_set_error(kind, "the entry has another version than expected: %" PRIu64, answer->result.error.detail.version);
  else
    manes_set_error(kind, "%s", manes_from_abi(answer->result.error.detail.reason));
  return NULL;
}

static manes_entry entry_from_abi(const abi_entry *entry) {
  return (manes_entry){manes_from_abi(entry->key), manes_from_abi(entry->value), entry->version,
                       manes_from_abi(entry->changed)};
}

const manes_entry *manes_memory_get(const char *key) {
  static const abi_entry none;
  const abi_string name = manes_to_abi(key);
  abi_memory_result answer;
  manes_abi_memory_get(name.text, name.size, &answer);
  if (answer.is_error) return fail(&answer);
  manes_entry *entry = manes_allocate(sizeof *entry);
  *entry = entry_from_abi(answer.result.found.is_some ? &answer.result.found.entry : &none);
  return entry;
}

bool manes_memory_put(const char *key, const char *value, const uint64_t *expected) {
  const abi_string name = manes_to_abi(key), text = manes_to_abi(value);
  abi_memory_result answer;
  manes_abi_memory_put(name.text, name.size, text.text, text.size, expected != NULL, expected ? *expected : 0, &answer);
  if (answer.is_error) fail(&answer);
  return !answer.is_error;
}

const char *manes_memory_append(const char *prefix, const char *value) {
  const abi_string start = manes_to_abi(prefix), text = manes_to_abi(value);
  abi_memory_result answer;
  manes_abi_memory_append(start.text, start.size, text.text, text.size, &answer);
  return answer.is_error ? fail(&answer) : manes_from_abi(answer.result.key);
}

bool manes_memory_remove(const char *key, const uint64_t *expected) {
  const abi_string name = manes_to_abi(key);
  abi_memory_result answer;
  manes_abi_memory_remove(name.text, name.size, expected != NULL, expected ? *expected : 0, &answer);
  if (answer.is_error) fail(&answer);
  return !answer.is_error;
}

const manes_entry *manes_memory_scan(const char *prefix) {
  const abi_string start = manes_to_abi(prefix);
  size_t count = 0, capacity = PAGE_SIZE;
  manes_entry *entries = manes_allocate((capacity + 1) * sizeof *entries);
  for (abi_string after = {"", 0};;) {
    abi_memory_result answer;
    manes_abi_memory_scan(start.text, start.size, after.text, after.size, PAGE_SIZE, &answer);
    if (answer.is_error) return fail(&answer);
    const abi_entry *page = answer.result.list.items;
    const size_t found = answer.result.list.count;
    if (!found) return entries;
    if (count + found > capacity) {
      capacity *= 2;
      manes_entry *larger = manes_allocate((capacity + 1) * sizeof *larger);
      memcpy(larger, entries, count * sizeof *larger);
      entries = larger;
    }
    for (size_t index = 0; index < found; index++) entries[count++] = entry_from_abi(&page[index]);
    after = page[found - 1].key;
  }
}

const manes_hit *manes_memory_search(const char *prefix, const char *words, uint32_t limit) {
  const abi_string start = manes_to_abi(prefix), text = manes_to_abi(words);
  abi_memory_result answer;
  manes_abi_memory_search(start.text, start.size, text.text, text.size, limit, &answer);
  if (answer.is_error) return fail(&answer);
  const abi_hit *found = answer.result.list.items;
  manes_hit *hits = manes_allocate((answer.result.list.count + 1) * sizeof *hits);
  for (size_t index = 0; index < answer.result.list.count; index++)
    hits[index] = (manes_hit){entry_from_abi(&found[index].entry), manes_from_abi(found[index].excerpt)};
  return hits;
}

bool manes_memory_add(const char *key, int64_t amount) {
  const abi_string name = manes_to_abi(key);
  abi_memory_result answer;
  manes_abi_memory_add(name.text, name.size, amount, &answer);
  if (answer.is_error) fail(&answer);
  return !answer.is_error;
}

bool manes_memory_add_member(const char *prefix, const char *member) {
  const abi_string start = manes_to_abi(prefix), text = manes_to_abi(member);
  abi_memory_result answer;
  manes_abi_memory_add_member(start.text, start.size, text.text, text.size, &answer);
  if (answer.is_error) fail(&answer);
  return !answer.is_error;
}

bool manes_memory_remove_member(const char *prefix, const char *member) {
  const abi_string start = manes_to_abi(prefix), text = manes_to_abi(member);
  abi_memory_result answer;
  manes_abi_memory_remove_member(start.text, start.size, text.text, text.size, &answer);
  if (answer.is_error) fail(&answer);
  return !answer.is_error;
}
