/* The C SDK for Manes. An agent gets an event, and emits events or fails.
 *
 *   #include <manes.h>
 *
 *   static manes_result greet(const manes_event *event) {
 *     const char *name;
 *     if (!manes_read(event, manes_field("name", &name))) return MANES_FAILED;
 *     return manes_emit("hello.greeted", manes_set(manes_object(), "text", manes_text(name)));
 *   }
 *
 *   MANES_AGENT(hello_agent) = {
 *       .name = "hello",
 *       .version = "0.1.0",
 *       .summary = "Greets people by name",
 *       .publishes = {"hello.greeted"},
 *       .on = {{"hello.greet", greet}},
 *   };
 *
 * Memory: each event gets a new instance of the component, which is discarded afterwards. So values of this SDK are
 * never freed, and your code does not need to call free() either. All texts end with a zero byte. The SDK copies the
 * texts that it keeps, so you can reuse your buffers.
 *
 * Errors: a function that can fail returns NULL or false and keeps the reason. `return MANES_FAILED;` ends the handler
 * with this reason. manes_last_error() returns it.
 *
 * Models, tools, the memory of agents, tasks for other agents, schedules and HTTP have their own headers:
 * manes_models.h, manes_tools.h, manes_memory.h, manes_tasks.h, manes_schedules.h, manes_http.h.
 */
#ifndef MANES_H
#define MANES_H

#include "manes_json.h"

#ifdef __cplusplus
extern "C" {
#endif

/* Lets the compiler check the arguments of a format. */
#define MANES_PRINTF(position, first) __attribute__((format(printf, position, first)))

/* A name and its value. Lists of pairs end with {NULL, NULL}. */
typedef struct manes_pair {
  const char *name;
  const char *value;
} manes_pair;

#ifndef __cplusplus
/* A list of pairs: manes_pairs({"order", id}, {"customer", name}) */
#define manes_pairs(...) ((const manes_pair[]){__VA_ARGS__, {NULL, NULL}})
#endif

/* Returns the value of a name in a list of pairs, or NULL. */
const char *manes_pair_value(const manes_pair *pairs, const char *name);

/* An event: a recorded fact that never changes. */
typedef struct manes_event {
  const char *id;
  const char *topic;
  const char *source;           /* the sender: agent/NAME or client/NAME */
  const char *flow;             /* id of the flow, shared with all events that follow from the same root event */
  const char *cause;            /* id of the event whose handler emitted this event, or NULL */
  const char *time;             /* RFC 3339, UTC; the same in a replay */
  const char *content_type;     /* MIME type of the data */
  const char *data;             /* the data; a zero byte follows after the last byte */
  size_t size;                  /* bytes in data */
  bool is_binary;               /* true if the sender declared the data as bytes, not as text */
  const manes_pair *extensions; /* CloudEvents extension attributes */
  size_t subscription;          /* position of the topic in .on */
  const void *context;          /* .context of the agent */
} manes_event;

/* ---- Agents ---- */

typedef enum manes_result {
  MANES_DONE,  /* the host records the emitted events */
  MANES_FAILED /* no events are emitted; the last error is the reason */
} manes_result;

typedef manes_result manes_handler(const manes_event *event);

/* A topic, and the function that handles its events. */
typedef struct manes_subscription {
  const char *topic; /* can have wildcards: csv.* or csv.> */
  manes_handler *handle;
} manes_subscription;

enum { MANES_TOPICS_MAX = 64 };

/* An agent. The description grants nothing: only manes.toml does. */
typedef struct manes_agent {
  const char *name;
  const char *version;
  const char *summary;
  const char *publishes[MANES_TOPICS_MAX];
  manes_subscription on[MANES_TOPICS_MAX];
  const void *context; /* optional; handlers find it in the event */
} manes_agent;

/* ---- Results ---- */

/* Emits an event with JSON data. */
manes_result manes_emit(const char *topic, const manes_json *data);

/* An event to emit. Set one of json, text and bytes. */
typedef struct manes_draft {
  const char *topic;
  const manes_json *json;
  const char *text;
  const void *bytes;
  size_t size;              /* of bytes; optional for text */
  const char *content_type; /* optional */
  uint64_t delay_ms;        /* shortest delay before the delivery, up to 49 days */
  const manes_pair *extensions;
} manes_draft;

/* Emits an event with text, bytes, a delay or extension attributes:
 *   manes_emit_draft((manes_draft){.topic = "a.b", .text = "later", .delay_ms = 1000}); */
manes_result manes_emit_draft(manes_draft draft);

/* Fails without a new attempt: the event becomes a dead letter with this reason. */
manes_result manes_reject(const char *format, ...) MANES_PRINTF(1, 2);

/* Fails and asks for a new attempt, no earlier than after this delay. */
manes_result manes_retry(uint64_t delay_ms, const char *format, ...) MANES_PRINTF(2, 3);

/* ---- Errors ---- */

typedef enum manes_error_kind {
  MANES_NO_ERROR,
  MANES_REJECTED,    /* by manes_reject or manes_read */
  MANES_RETRY,       /* by manes_retry */
  MANES_DENIED,      /* the agent has no grant */
  MANES_BUDGET,      /* a budget does not allow the call */
  MANES_INVALID,     /* the request or its arguments are wrong */
  MANES_MALFORMED,   /* the answer of a model did not match the schema */
  MANES_TOOL_FAILED, /* the tool failed; a model can read the reason */
  MANES_UNAVAILABLE, /* there was no answer; MANES_FAILED leads to a new attempt */
  MANES_CONFLICT     /* another version of an entry was expected; MANES_FAILED leads to a new attempt at once */
} manes_error_kind;

typedef struct manes_error {
  manes_error_kind kind;
  const char *reason;
  uint32_t delay_ms; /* of a new attempt */
} manes_error;

/* Returns the error of the last function that failed. */
manes_error manes_last_error(void);

/* Sets the last error. Use it in your own functions that return NULL or false. */
void manes_set_error(manes_error_kind kind, const char *format, ...) MANES_PRINTF(2, 3);

/* ---- The data of an event ---- */

/* Returns the data as JSON, or NULL if it is not JSON. */
const manes_json *manes_data(const manes_event *event);

typedef enum manes_field_type {
  MANES_FIELD_END,
  MANES_FIELD_TEXT,
  MANES_FIELD_BOOLEAN,
  MANES_FIELD_SIGNED,
  MANES_FIELD_UNSIGNED,
  MANES_FIELD_FLOAT,
  MANES_FIELD_JSON
} manes_field_type;

/* A field to read. Create it with manes_field or manes_optional. */
typedef struct manes_field_target {
  const char *path;
  manes_field_type type;
  size_t size;
  bool is_optional;
  void *target;
} manes_field_target;

__attribute__((warn_unused_result)) bool manes_read_fields(const char *name, const manes_json *value,
                                                           const manes_field_target *fields);
__attribute__((warn_unused_result)) bool manes_read_event(const manes_event *event, const manes_field_target *fields);

#ifndef __cplusplus
/* Reads fields of an event into variables. If a field is missing or has another type, it returns false, and the reason
 * names the topic and the field.
 *   const char *city; int floor = 0;
 *   if (!manes_read(event, manes_field("address.city", &city), manes_optional("floor", &floor))) return MANES_FAILED;
 */
#define manes_read(event, ...) \
  manes_read_event((event), (const manes_field_target[]){__VA_ARGS__, {.type = MANES_FIELD_END}})

/* The same for any JSON value. The name is for messages. */
#define manes_read_json(name, value, ...) \
  manes_read_fields((name), (value), (const manes_field_target[]){__VA_ARGS__, {.type = MANES_FIELD_END}})

/* A field that must exist. The variable can be a const char *, a bool, a number, or a const manes_json *. */
#define manes_field(path, variable) {(path), MANES_TYPE_OF(variable), sizeof *(variable), false, (variable)}

/* A field that can be missing or null. Then the variable keeps its value. */
#define manes_optional(path, variable) {(path), MANES_TYPE_OF(variable), sizeof *(variable), true, (variable)}

#define MANES_TYPE_OF(variable)                   \
  _Generic((variable),                            \
      const char **: MANES_FIELD_TEXT,            \
      bool *: MANES_FIELD_BOOLEAN,                \
      int *: MANES_FIELD_SIGNED,                  \
      long *: MANES_FIELD_SIGNED,                 \
      long long *: MANES_FIELD_SIGNED,            \
      unsigned *: MANES_FIELD_UNSIGNED,           \
      unsigned long *: MANES_FIELD_UNSIGNED,      \
      unsigned long long *: MANES_FIELD_UNSIGNED, \
      float *: MANES_FIELD_FLOAT,                 \
      double *: MANES_FIELD_FLOAT,                \
      const manes_json **: MANES_FIELD_JSON)
#endif

/* ---- Log and context ---- */

typedef enum manes_level {
  MANES_LEVEL_TRACE,
  MANES_LEVEL_DEBUG,
  MANES_LEVEL_INFO,
  MANES_LEVEL_WARN,
  MANES_LEVEL_ERROR
} manes_level;

/* Writes a line to the log, with fields or NULL:
 *   manes_log(MANES_LEVEL_WARN, manes_pairs({"order", id}), "%d days late", days); */
void manes_log(manes_level level, const manes_pair *fields, const char *format, ...) MANES_PRINTF(3, 4);

#define manes_log_trace(...) manes_log(MANES_LEVEL_TRACE, NULL, __VA_ARGS__)
#define manes_log_debug(...) manes_log(MANES_LEVEL_DEBUG, NULL, __VA_ARGS__)
#define manes_log_info(...) manes_log(MANES_LEVEL_INFO, NULL, __VA_ARGS__)
#define manes_log_warn(...) manes_log(MANES_LEVEL_WARN, NULL, __VA_ARGS__)
#define manes_log_error(...) manes_log(MANES_LEVEL_ERROR, NULL, __VA_ARGS__)

/* Returns a setting from `config` in manes.toml, or `otherwise` if it is not set. `otherwise` can be NULL. */
const char *manes_config(const char *key, const char *otherwise);

/* Returns the number of this attempt to handle the event: 1 for the first attempt. */
uint32_t manes_attempt(void);

/* ---- Texts ---- */

/* Returns a new text, with the format of printf. */
const char *manes_format(const char *format, ...) MANES_PRINTF(1, 2);

/* Returns a copy of some bytes, with a zero byte at the end. */
char *manes_copy(const void *bytes, size_t size);

/* Returns true if a text is NULL, empty, or consists of white space. */
bool manes_is_blank(const char *text);

/* Returns new memory, filled with zeros. It never returns NULL. */
void *manes_allocate(size_t size);

/* ---- Capabilities ---- */

/* The effect of a call outside the attempt. */
typedef enum manes_effect {
  MANES_LOCAL, /* none, for example a computation */
  MANES_READ,  /* reads something outside the attempt */
  MANES_WRITE  /* changes something outside the attempt; the host never repeats it by accident */
} manes_effect;

/* The effect of a function. */
typedef struct manes_function_effect {
  const char *function; /* interface.function or interface.* */
  manes_effect effect;
} manes_function_effect;

enum { MANES_EFFECTS_MAX = 256 };

/* A component that provides functions. A function without an effect here counts as a write. */
typedef struct manes_capability {
  manes_function_effect effects[MANES_EFFECTS_MAX];
} manes_capability;

/* `manes build` writes wit.h, with the functions of the project's `wit` folder. These functions use their own type for
 * texts, wit_string_t. */

/* Passes a text to such a function: local_words_api_count(manes_to_wit("two words")) */
void *manes_to_wit(const char *text);

/* Reads a wit_string_t. */
const char *manes_from_wit(const void *string);

/* Sets a wit_string_t, for example the result of a function. */
void manes_set_wit(void *string, const char *text);

/* ---- Exports ---- */

/* Internal: the exports of a component call these functions. */
const void *manes_describe(const manes_agent *agent);
const void *manes_handle(const manes_agent *agent, const void *event);
const void *manes_effects(const manes_capability *capability);

/* MANES_AGENT(name) = {…}; defines the agent of this component. Use it once. */
/* MANES_CAPABILITY(name) = {…}; defines the effects of a component that provides functions. Use it once. */
#if defined(__cplusplus)
/* See manes.hpp. */
#elif defined(__wasm__)
#define MANES_EXPORTED(name) __attribute__((export_name(name)))
#define MANES_AGENT(name)                                                                                 \
  extern const manes_agent name;                                                                          \
  MANES_EXPORTED("manes:agent/handler@0.1.0#describe") const void *manes_export_describe(void) {          \
    return manes_describe(&name);                                                                         \
  }                                                                                                       \
  MANES_EXPORTED("manes:agent/handler@0.1.0#handle") const void *manes_export_handle(const void *event) { \
    return manes_handle(&name, event);                                                                    \
  }                                                                                                       \
  const manes_agent name
#define MANES_CAPABILITY(name)                                                                    \
  extern const manes_capability name;                                                             \
  MANES_EXPORTED("manes:agent/capability@0.1.0#effects") const void *manes_export_effects(void) { \
    return manes_effects(&name);                                                                  \
  }                                                                                               \
  const manes_capability name
#else
#define MANES_AGENT(name)        \
  extern const manes_agent name; \
  const manes_agent name
#define MANES_CAPABILITY(name)        \
  extern const manes_capability name; \
  const manes_capability name
#endif

#ifdef __cplusplus
}
#endif
#endif
