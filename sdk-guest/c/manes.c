/* Events, results, log and context. */
#include "manes.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "manes_abi.h"

/* Delay before the next attempt if a model, a tool or a server is not available. */
enum { UNAVAILABLE_DELAY_MS = 30000 };

/* The state of the current attempt. */
static manes_attempt_state attempt;

/* ---- Texts ---- */

static const char *format_arguments(const char *format, va_list arguments) {
  va_list copy;
  va_copy(copy, arguments);
  int size = vsnprintf(NULL, 0, format, copy);
  va_end(copy);
  if (size < 0) return "";
  char *text = manes_allocate((size_t)size + 1);
  vsnprintf(text, (size_t)size + 1, format, arguments);
  return text;
}

const char *manes_format(const char *format, ...) {
  va_list arguments;
  va_start(arguments, format);
  const char *text = format_arguments(format, arguments);
  va_end(arguments);
  return text;
}

char *manes_copy(const void *bytes, size_t size) {
  char *copy = manes_allocate(size + 1);
  if (size) memcpy(copy, bytes, size);
  return copy;
}

bool manes_is_blank(const char *text) { return !text || text[strspn(text, " \t\n\v\f\r")] == 0; }

const char *manes_pair_value(const manes_pair *pairs, const char *name) {
  for (; pairs && pairs->name; pairs++)
    if (strcmp(pairs->name, name) == 0) return pairs->value;
  return NULL;
}

/* ---- Conversions ---- */

/* Returns the size of the UTF-8 character at `at`, or 0 if it is invalid. */
static size_t character_size(const unsigned char *at, size_t rest) {
  static const struct {
    unsigned char first, last, second_first, second_last;
    size_t size;
  } forms[] = {{0x00, 0x7F, 0, 0, 1},       {0xC2, 0xDF, 0x80, 0xBF, 2}, {0xE0, 0xE0, 0xA0, 0xBF, 3},
               {0xE1, 0xEC, 0x80, 0xBF, 3}, {0xED, 0xED, 0x80, 0x9F, 3}, {0xEE, 0xEF, 0x80, 0xBF, 3},
               {0xF0, 0xF0, 0x90, 0xBF, 4}, {0xF1, 0xF3, 0x80, 0xBF, 4}, {0xF4, 0xF4, 0x80, 0x8F, 4}};
  for (size_t form = 0; form < sizeof forms / sizeof *forms; form++) {
    if (*at < forms[form].first || *at > forms[form].last) continue;
    const size_t size = forms[form].size;
    if (size == 1) return 1;
    if (size > rest || at[1] < forms[form].second_first || at[1] > forms[form].second_last) return 0;
    for (size_t index = 2; index < size; index++)
      if ((at[index] & 0xC0) != 0x80) return 0;
    return size;
  }
  return 0;
}

static abi_string valid_text(const char *text, size_t size) {
  const unsigned char *bytes = (const unsigned char *)text;
  size_t invalid = 0;
  for (size_t at = 0; at < size;) {
    const size_t step = character_size(bytes + at, size - at);
    invalid += step == 0;
    at += step ? step : 1;
  }
  if (!invalid) return (abi_string){text, size};
  char *valid = manes_allocate(size + 2 * invalid + 1), *out = valid;
  for (size_t at = 0; at < size;) {
    const size_t step = character_size(bytes + at, size - at);
    memcpy(out, step ? text + at : "\xEF\xBF\xBD", step ? step : 3);
    out += step ? step : 3;
    at += step ? step : 1;
  }
  return (abi_string){valid, (size_t)(out - valid)};
}

abi_string manes_to_abi(const char *text) { return text ? valid_text(text, strlen(text)) : (abi_string){"", 0}; }

/* Copies a text that the SDK keeps after the call. */
static abi_string kept_text(const char *text) {
  const size_t size = text ? strlen(text) : 0;
  return valid_text(manes_copy(text, size), size);
}

const char *manes_from_abi(abi_string string) { return string.size ? string.text : ""; }

abi_list manes_pairs_to_abi(const manes_pair *pairs) {
  size_t count = 0;
  while (pairs && pairs[count].name) count++;
  abi_pair *list = manes_allocate(count * sizeof *list);
  for (size_t index = 0; index < count; index++)
    list[index] = (abi_pair){kept_text(pairs[index].name), kept_text(pairs[index].value)};
  return (abi_list){list, count};
}

const manes_pair *manes_pairs_from_abi(abi_list list) {
  manes_pair *pairs = manes_allocate((list.count + 1) * sizeof *pairs);
  const abi_pair *items = list.items;
  for (size_t index = 0; index < list.count; index++)
    pairs[index] = (manes_pair){manes_from_abi(items[index].name), manes_from_abi(items[index].value)};
  return pairs;
}

manes_event manes_event_from_abi(const abi_event *raw) {
  return (manes_event){
      .id = manes_from_abi(raw->id),
      .topic = manes_from_abi(raw->topic),
      .source = manes_from_abi(raw->source),
      .flow = manes_from_abi(raw->flow),
      .cause = raw->cause.is_some ? manes_from_abi(raw->cause.value) : NULL,
      .time = manes_from_abi(raw->time),
      .content_type = manes_from_abi(raw->content_type),
      .data = manes_from_abi(raw->data.data),
      .size = raw->data.data.size,
      .is_binary = raw->data.is_binary,
      .extensions = manes_pairs_from_abi(raw->extensions),
  };
}

/* wit_string_t has the layout of abi_string. */

void *manes_to_wit(const char *text) {
  abi_string *string = manes_allocate(sizeof *string);
  manes_set_wit(string, text);
  return string;
}

const char *manes_from_wit(const void *string) {
  abi_string copy;
  memcpy(&copy, string, sizeof copy);
  return manes_copy(copy.text, copy.size);
}

void manes_set_wit(void *string, const char *text) {
  const abi_string copy = kept_text(text);
  memcpy(string, &copy, sizeof copy);
}

/* ---- Errors ---- */

static void set_error(manes_error_kind kind, uint32_t delay_ms, const char *format, va_list arguments) {
  attempt.error = (manes_error){kind, format_arguments(format, arguments), delay_ms};
}

void manes_set_error(manes_error_kind kind, const char *format, ...) {
  va_list arguments;
  va_start(arguments, format);
  set_error(kind, kind == MANES_UNAVAILABLE ? UNAVAILABLE_DELAY_MS : 0, format, arguments);
  va_end(arguments);
}

manes_error manes_last_error(void) { return attempt.error; }

manes_result manes_reject(const char *format, ...) {
  va_list arguments;
  va_start(arguments, format);
  set_error(MANES_REJECTED, 0, format, arguments);
  va_end(arguments);
  return MANES_FAILED;
}

bool manes_check_delay(uint64_t delay_ms) {
  if (delay_ms > UINT32_MAX)
    manes_reject("a delay of %llu ms is not possible; the limit is 49 days, so wait in steps",
                 (unsigned long long)delay_ms);
  return delay_ms <= UINT32_MAX;
}

manes_result manes_retry(uint64_t delay_ms, const char *format, ...) {
  if (!manes_check_delay(delay_ms)) return MANES_FAILED;
  va_list arguments;
  va_start(arguments, format);
  set_error(MANES_RETRY, (uint32_t)delay_ms, format, arguments);
  va_end(arguments);
  return MANES_FAILED;
}

/* ---- Events to emit ---- */

manes_result manes_emit(const char *topic, const manes_json *data) {
  return manes_emit_draft((manes_draft){.topic = topic, .json = data ? data : manes_null()});
}

abi_draft manes_draft_to_abi(manes_draft draft) {
  const char *content_type = "text/plain; charset=utf-8";
  abi_payload data = {0};
  if (draft.json) {
    content_type = "application/json";
    data.data = manes_to_abi(manes_json_write(draft.json));
  } else if (draft.bytes) {
    content_type = "application/octet-stream";
    data = (abi_payload){true, {manes_copy(draft.bytes, draft.size), draft.size}};
  } else if (draft.text) {
    data.data = draft.size ? valid_text(manes_copy(draft.text, draft.size), draft.size) : kept_text(draft.text);
  }
  return (abi_draft){
      .topic = kept_text(draft.topic),
      .content_type = kept_text(draft.content_type ? draft.content_type : content_type),
      .data = data,
      .delay_ms = (uint32_t)draft.delay_ms,
      .extensions = manes_pairs_to_abi(draft.extensions),
  };
}

manes_result manes_emit_draft(manes_draft draft) {
  if (draft.delay_ms > UINT32_MAX) {
    attempt.refused_delay_ms = draft.delay_ms;
    manes_check_delay(draft.delay_ms);
    return MANES_FAILED;
  }
  if (attempt.count == attempt.capacity) {
    attempt.capacity = attempt.capacity ? attempt.capacity * 2 : 4;
    abi_draft *larger = manes_allocate(attempt.capacity * sizeof *larger);
    if (attempt.count) memcpy(larger, attempt.drafts, attempt.count * sizeof *larger);
    attempt.drafts = larger;
  }
  attempt.drafts[attempt.count++] = manes_draft_to_abi(draft);
  return MANES_DONE;
}

/* ---- Data ---- */

const manes_json *manes_data(const manes_event *event) {
  const manes_json *value = manes_json_parse(event->data, event->size);
  if (!value) manes_reject("the data of %s is not JSON: %s", event->topic, manes_last_error().reason);
  return value;
}

/* Stores an integer of 4 or 8 bytes. Returns false if it has a fraction or does not fit. */
static bool store_integer(const char *digits, const manes_field_target *field) {
  const bool is_signed = field->type == MANES_FIELD_SIGNED, is_small = field->size == sizeof(int32_t);
  if (digits[strspn(digits, "-0123456789")] != 0 || (*digits == '-' && !is_signed)) return false;
  errno = 0;
  uint64_t number; /* a negative number in two's complement */
  if (is_signed) {
    const int64_t value = strtoll(digits, NULL, 10);
    if (is_small && (value > INT32_MAX || value < INT32_MIN)) return false;
    number = (uint64_t)value;
  } else {
    number = strtoull(digits, NULL, 10);
    if (is_small && number > UINT32_MAX) return false;
  }
  if (errno == ERANGE) return false;
  const uint32_t small = (uint32_t)number;
  memcpy(field->target, is_small ? (const void *)&small : &number, field->size);
  return true;
}

/* Stores a value in the variable of a field. Returns NULL, or a description of the expected value. */
static const char *store(const manes_json *value, const manes_field_target *field) {
  switch (field->type) {
    case MANES_FIELD_TEXT:
      if (value->type != MANES_TEXT) return "a text";
      if (strlen(value->text) != value->size) return "a text without zero bytes";
      *(const char **)field->target = value->text;
      return NULL;
    case MANES_FIELD_BOOLEAN:
      if (value->type != MANES_BOOLEAN) return "a boolean";
      *(bool *)field->target = value->boolean;
      return NULL;
    case MANES_FIELD_SIGNED:
    case MANES_FIELD_UNSIGNED:
      if (value->type == MANES_NUMBER && store_integer(value->text, field)) return NULL;
      return manes_format("an integer of %zu bits%s", field->size * 8,
                          field->type == MANES_FIELD_UNSIGNED ? " that is not negative" : "");
    case MANES_FIELD_FLOAT:
      if (value->type != MANES_NUMBER) return "a number";
      if (field->size == sizeof(float))
        *(float *)field->target = (float)value->number;
      else
        *(double *)field->target = value->number;
      return NULL;
    default:
      *(const manes_json **)field->target = value;
      return NULL;
  }
}

bool manes_read_fields(const char *name, const manes_json *value, const manes_field_target *fields) {
  if (!value || value->type != MANES_OBJECT) {
    manes_reject("%s: expected an object, got %s", name, manes_json_type_name(value));
    return false;
  }
  for (const manes_field_target *field = fields; field->type != MANES_FIELD_END; field++) {
    const manes_json *item = manes_json_get(value, field->path);
    if (field->is_optional && (!item || item->type == MANES_NULL)) continue;
    if (!item) {
      manes_reject("%s: the field %s is missing", name, field->path);
      return false;
    }
    const char *expected = store(item, field);
    if (!expected) continue;
    const char *got = item->type == MANES_NUMBER ? item->text : manes_json_type_name(item);
    manes_reject("%s: the field %s: expected %s, got %s", name, field->path, expected, got);
    return false;
  }
  return true;
}

bool manes_read_event(const manes_event *event, const manes_field_target *fields) {
  const manes_json *value = manes_data(event);
  return value && manes_read_fields(event->topic, value, fields);
}

/* ---- Log and context ---- */

void manes_log(manes_level level, const manes_pair *fields, const char *format, ...) {
  va_list arguments;
  va_start(arguments, format);
  const abi_string message = manes_to_abi(format_arguments(format, arguments));
  va_end(arguments);
  const abi_list list = manes_pairs_to_abi(fields);
  manes_abi_log(level, message.text, message.size, list.items, list.count);
}

const char *manes_config(const char *key, const char *otherwise) {
  const abi_string name = manes_to_abi(key);
  abi_option value;
  manes_abi_config(name.text, name.size, &value);
  return value.is_some ? manes_from_abi(value.value) : otherwise;
}

uint32_t manes_attempt(void) { return manes_abi_attempt(); }

/* ---- Exports ---- */

manes_attempt_state manes_begin(void) {
  const manes_attempt_state last = attempt;
  attempt = (manes_attempt_state){0};
  return last;
}

void manes_continue(manes_attempt_state state) { attempt = state; }

bool manes_topic_matches(const char *pattern, const char *topic) {
  for (;;) {
    const size_t expected = strcspn(pattern, "."), actual = strcspn(topic, ".");
    if (actual == 0) return false;
    if (strcmp(pattern, ">") == 0) return true;
    const bool is_wildcard = expected == 1 && *pattern == '*';
    if (!is_wildcard && (expected != actual || memcmp(pattern, topic, actual) != 0)) return false;
    pattern += expected;
    topic += actual;
    if (!*pattern || !*topic) return *pattern == *topic;
    pattern++;
    topic++;
  }
}

static size_t count_topics(const manes_agent *agent) {
  size_t count = 0;
  while (count < MANES_TOPICS_MAX && agent->on[count].topic) count++;
  return count;
}

const void *manes_describe(const manes_agent *agent) {
  abi_string *subscribes = manes_allocate(MANES_TOPICS_MAX * sizeof *subscribes);
  abi_string *publishes = manes_allocate(MANES_TOPICS_MAX * sizeof *publishes);
  const size_t subscribed = count_topics(agent);
  for (size_t index = 0; index < subscribed; index++) subscribes[index] = manes_to_abi(agent->on[index].topic);
  size_t published = 0;
  for (; published < MANES_TOPICS_MAX && agent->publishes[published]; published++)
    publishes[published] = manes_to_abi(agent->publishes[published]);
  abi_description *description = manes_allocate(sizeof *description);
  description->name = manes_to_abi(agent->name);
  description->version = manes_to_abi(agent->version);
  description->summary = manes_to_abi(agent->summary);
  description->subscribes = (abi_list){subscribes, subscribed};
  description->publishes = (abi_list){publishes, published};
  return description;
}

/* Calls the handler of the event's topic. */
static manes_result dispatch(const manes_agent *agent, manes_event *event) {
  const size_t count = count_topics(agent);
  const char *topics = "";
  for (size_t index = 0; index < count; index++) {
    const manes_subscription *subscription = &agent->on[index];
    if (manes_topic_matches(subscription->topic, event->topic)) {
      event->subscription = index;
      return subscription->handle(event);
    }
    topics = manes_format("%s%s%s", topics, index ? ", " : "", subscription->topic);
  }
  return manes_reject("the agent has no handler for %s; it handles %s", event->topic, count ? topics : "nothing");
}

const void *manes_handle(const manes_agent *agent, const void *raw) {
  manes_event event = manes_event_from_abi(raw);
  event.context = agent->context;
  manes_begin();
  abi_handled *handled = manes_allocate(sizeof *handled);
  /* A handler may ignore the result of manes_emit_draft. */
  if (dispatch(agent, &event) == MANES_DONE && manes_check_delay(attempt.refused_delay_ms)) {
    handled->result.drafts = (abi_list){attempt.drafts, attempt.count};
    return handled;
  }
  const manes_error *error = &attempt.error;
  handled->is_failure = true;
  handled->result.failure.is_retry =
      error->kind == MANES_RETRY || error->kind == MANES_UNAVAILABLE || error->kind == MANES_CONFLICT;
  handled->result.failure.reason = manes_to_abi(
      error->reason ? error->reason : "the handler returned MANES_FAILED without a reason; use manes_reject");
  handled->result.failure.delay_ms = error->delay_ms;
  return handled;
}

const void *manes_effects(const manes_capability *capability) {
  abi_effect *effects = manes_allocate(MANES_EFFECTS_MAX * sizeof *effects);
  size_t count = 0;
  for (; count < MANES_EFFECTS_MAX && capability->effects[count].function; count++)
    effects[count] =
        (abi_effect){manes_to_abi(capability->effects[count].function), (uint8_t)capability->effects[count].effect};
  abi_list *list = manes_allocate(sizeof *list);
  *list = (abi_list){effects, count};
  return list;
}
