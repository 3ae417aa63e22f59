/* Internal: the functions that the host provides, and the form in which values cross the border of the component.
 *
 * A record of the component model has the same layout as a C struct, and a variant is a number and a union. So these
 * types are wit/agent.wit and the files in wit/llm, wit/tools, wit/memory, wit/flow, wit/schedule and wit/http in C, in
 * the same order.
 *
 * In a component the host implements the functions. In a unit test, manes_testing.c does.
 */
#ifndef MANES_ABI_H
#define MANES_ABI_H

#include "manes.h"

#ifdef __wasm__
#define MANES_IMPORT(module, name) __attribute__((import_module(module), import_name(name)))
#else
#define MANES_IMPORT(module, name)
#endif

typedef struct abi_string {
  const char *text;
  size_t size;
} abi_string;

typedef struct abi_list {
  const void *items;
  size_t count;
} abi_list;

typedef struct abi_pair {
  abi_string name, value;
} abi_pair;

typedef struct abi_option {
  uint8_t is_some;
  abi_string value;
} abi_option;

/* ---- manes:agent ---- */

typedef struct abi_payload {
  uint8_t is_binary;
  abi_string data;
} abi_payload;

typedef struct abi_event {
  abi_string id, topic, source, flow;
  abi_option cause;
  abi_string time, content_type;
  abi_payload data;
  abi_list extensions; /* of abi_pair */
} abi_event;

typedef struct abi_draft {
  abi_string topic, content_type;
  abi_payload data;
  uint32_t delay_ms;
  abi_list extensions; /* of abi_pair */
} abi_draft;

/* Result of `handle`: drafts, or a failure. */
typedef struct abi_handled {
  uint8_t is_failure;
  union {
    abi_list drafts; /* of abi_draft */
    struct {
      uint8_t is_retry;
      abi_string reason;
      uint32_t delay_ms; /* of a retry */
    } failure;
  } result;
} abi_handled;

typedef struct abi_description {
  abi_string name, version, summary;
  abi_list subscribes, publishes; /* of abi_string */
  abi_list needs, labels;         /* of abi_pair */
} abi_description;

typedef struct abi_effect {
  abi_string function;
  uint8_t effect;
} abi_effect;

MANES_IMPORT("manes:agent/log@0.1.0", "write")
void manes_abi_log(int32_t level, const char *message, size_t size, const abi_pair *fields, size_t count);

MANES_IMPORT("manes:agent/context@0.1.0", "config")
void manes_abi_config(const char *key, size_t size, abi_option *value);

MANES_IMPORT("manes:agent/context@0.1.0", "attempt")
uint32_t manes_abi_attempt(void);

/* ---- Errors of models, tools and HTTP: a number that selects the kind, and the reason ---- */

typedef struct abi_error {
  uint8_t kind;
  abi_string reason;
} abi_error;

/* ---- manes:llm ---- */

typedef struct abi_tool_call {
  abi_string id, name, arguments;
} abi_tool_call;

typedef struct abi_turn {
  abi_string text;
  abi_list calls; /* of abi_tool_call */
  abi_string state;
} abi_turn;

typedef struct abi_message {
  uint8_t kind; /* manes_role */
  union {
    abi_string text;
    abi_pair pair; /* MIME type and Base64 of an attachment, or id and text of a tool's result */
    abi_turn turn;
  } content;
} abi_message;

typedef struct abi_tool {
  abi_string name, description, parameters;
} abi_tool;

typedef struct abi_text_result {
  uint8_t is_error;
  union {
    abi_string text;
    abi_error error;
  } result;
} abi_text_result;

typedef struct abi_reply_result {
  uint8_t is_error;
  union {
    struct {
      abi_turn turn;
      uint8_t stop;
      abi_string model;
      struct {
        uint64_t input, cached, output;
        uint8_t has_cost;
        uint64_t cost;
      } usage;
    } reply;
    abi_error error;
  } result;
} abi_reply_result;

MANES_IMPORT("manes:llm/chat@0.1.0", "ask")
void manes_abi_ask(const char *model, size_t model_size, const char *prompt, size_t prompt_size,
                   abi_text_result *answer);

MANES_IMPORT("manes:llm/chat@0.1.0", "complete")
void manes_abi_complete(const char *model, size_t model_size, const abi_message *messages, size_t message_count,
                        const abi_tool *tools, size_t tool_count, int32_t has_schema, const char *schema,
                        size_t schema_size, int32_t has_max_tokens, uint32_t max_tokens, int32_t has_temperature,
                        float temperature, abi_reply_result *reply);

/* ---- manes:tools ---- */

typedef struct abi_output_result {
  uint8_t is_error;
  union {
    struct {
      abi_string text;
      abi_option data;
    } output;
    abi_error error;
  } result;
} abi_output_result;

MANES_IMPORT("manes:tools/tools@0.1.0", "available")
void manes_abi_available(abi_list *tools); /* of abi_tool */

MANES_IMPORT("manes:tools/tools@0.1.0", "call")
void manes_abi_call(const char *name, size_t name_size, const char *arguments, size_t arguments_size,
                    abi_output_result *output);

/* ---- manes:memory ---- */

typedef struct abi_entry {
  abi_string key, value;
  uint64_t version;
  abi_string changed;
} abi_entry;

typedef struct abi_hit {
  abi_entry entry;
  abi_string excerpt;
} abi_hit;

/* The results of all functions: each one uses one member of the union, or none. */
typedef struct abi_memory_result {
  uint8_t is_error;
  union {
    struct {
      uint8_t is_some;
      abi_entry entry;
    } found;          /* get */
    abi_string key;   /* append */
    abi_list list;    /* scan: abi_entry; search: abi_hit */
    uint64_t version; /* remove-member */
    struct {
      uint8_t kind;
      union {
        abi_string reason;
        uint64_t version; /* of a conflict */
      } detail;
    } error;
  } result;
} abi_memory_result;

MANES_IMPORT("manes:memory/memory@0.1.0", "get")
void manes_abi_memory_get(const char *key, size_t key_size, abi_memory_result *entry);

MANES_IMPORT("manes:memory/memory@0.1.0", "put")
void manes_abi_memory_put(const char *key, size_t key_size, const char *value, size_t value_size, int32_t has_expected,
                          uint64_t expected, abi_memory_result *done);

MANES_IMPORT("manes:memory/memory@0.1.0", "append")
void manes_abi_memory_append(const char *prefix, size_t prefix_size, const char *value, size_t value_size,
                             abi_memory_result *key);

MANES_IMPORT("manes:memory/memory@0.1.0", "remove")
void manes_abi_memory_remove(const char *key, size_t key_size, int32_t has_expected, uint64_t expected,
                             abi_memory_result *done);

MANES_IMPORT("manes:memory/memory@0.1.0", "scan")
void manes_abi_memory_scan(const char *prefix, size_t prefix_size, const char *after, size_t after_size, uint32_t limit,
                           abi_memory_result *entries);

MANES_IMPORT("manes:memory/memory@0.1.0", "search")
void manes_abi_memory_search(const char *prefix, size_t prefix_size, const char *words, size_t words_size,
                             uint32_t limit, abi_memory_result *hits);

MANES_IMPORT("manes:memory/memory@0.1.0", "add")
void manes_abi_memory_add(const char *key, size_t key_size, int64_t amount, abi_memory_result *done);

MANES_IMPORT("manes:memory/memory@0.1.0", "add-member")
void manes_abi_memory_add_member(const char *prefix, size_t prefix_size, const char *member, size_t member_size,
                                 abi_memory_result *done);

MANES_IMPORT("manes:memory/memory@0.1.0", "remove-member")
void manes_abi_memory_remove_member(const char *prefix, size_t prefix_size, const char *member, size_t member_size,
                                    abi_memory_result *done);

/* ---- manes:flow ---- */

typedef struct abi_outcome {
  uint8_t kind; /* manes_outcome_kind */
  union {
    abi_list events; /* of abi_event */
    abi_string reason;
  } content;
} abi_outcome;

/* The results of all functions. `cancel` has no list. */
typedef struct abi_tasks_result {
  uint8_t is_error;
  union {
    abi_list list; /* start: abi_string; wait: abi_outcome */
    abi_error error;
  } result;
} abi_tasks_result;

MANES_IMPORT("manes:flow/tasks@0.1.0", "start")
void manes_abi_tasks_start(const abi_draft *events, size_t count, abi_tasks_result *tasks);

MANES_IMPORT("manes:flow/tasks@0.1.0", "wait")
void manes_abi_tasks_wait(const abi_string *tasks, size_t count, uint32_t need, int32_t has_within, uint64_t within_ms,
                          abi_tasks_result *outcomes);

MANES_IMPORT("manes:flow/tasks@0.1.0", "cancel")
void manes_abi_tasks_cancel(const abi_string *tasks, size_t count, abi_tasks_result *done);

/* ---- manes:schedule ---- */

typedef struct abi_schedule {
  abi_string name, at, zone, topic, data;
} abi_schedule;

typedef struct abi_schedule_result {
  uint8_t is_error;
  abi_error error;
} abi_schedule_result;

MANES_IMPORT("manes:schedule/schedules@0.1.0", "set")
void manes_abi_schedules_set(const char *name, size_t name_size, const char *at, size_t at_size, const char *zone,
                             size_t zone_size, const char *topic, size_t topic_size, const char *data, size_t data_size,
                             abi_schedule_result *done);

MANES_IMPORT("manes:schedule/schedules@0.1.0", "remove")
void manes_abi_schedules_remove(const char *name, size_t name_size, abi_schedule_result *done);

MANES_IMPORT("manes:schedule/schedules@0.1.0", "all")
void manes_abi_schedules_all(abi_list *schedules); /* of abi_schedule */

/* ---- manes:http ---- */

typedef struct abi_response_result {
  uint8_t is_error;
  union {
    struct {
      uint16_t status;
      abi_list headers; /* of abi_pair */
      abi_string body;
    } response;
    abi_error error;
  } result;
} abi_response_result;

MANES_IMPORT("manes:http/client@0.1.0", "send")
void manes_abi_send(const char *method, size_t method_size, const char *url, size_t url_size, const abi_pair *headers,
                    size_t header_count, const void *body, size_t body_size, abi_response_result *response);

/* ---- Conversions ---- */

/* The host accepts only valid UTF-8. Invalid bytes become U+FFFD. */
abi_string manes_to_abi(const char *text);
abi_list manes_pairs_to_abi(const manes_pair *pairs);

/* The host's texts end with a zero byte, see cabi_realloc. */
const char *manes_from_abi(abi_string string);
const manes_pair *manes_pairs_from_abi(abi_list list);

abi_draft manes_draft_to_abi(manes_draft draft);
/* Returns false and sets the error if the host cannot wait so long. */
bool manes_check_delay(uint64_t delay_ms);
manes_event manes_event_from_abi(const abi_event *event);

/* The events and the error of an attempt. */
typedef struct manes_attempt_state {
  abi_draft *drafts;
  size_t count;
  size_t capacity;
  manes_error error;
  uint64_t refused_delay_ms; /* of an event that was not emitted */
} manes_attempt_state;

/* Begins an attempt without events and without an error. Returns the state of the last attempt. */
manes_attempt_state manes_begin(void);

/* Continues an attempt. */
void manes_continue(manes_attempt_state state);

/* Returns true if a pattern with wildcards matches a topic. */
bool manes_topic_matches(const char *pattern, const char *topic);

#endif
