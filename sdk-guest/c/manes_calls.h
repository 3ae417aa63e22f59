/* Plain bindings of wit/calls/calls.wit, for C and C++: calls that run at the same time. That file describes the
 * functions, and manes_abi.h has their types and conversions. A component imports only the functions that it calls.
 *
 * manes_testing.c does not implement them. A unit test of code that calls them has to define them.
 */
#ifndef MANES_CALLS_H
#define MANES_CALLS_H

#include "manes.h"

#ifdef __cplusplus
extern "C" {
#endif

#include "manes_abi.h"

typedef struct abi_call_id {
  uint8_t is_some;
  uint64_t id;
} abi_call_id;

MANES_IMPORT("manes:calls/calls@0.1.0", "next")
void manes_calls_next(int32_t has_within, uint64_t within_ms, abi_call_id *ended);

MANES_IMPORT("manes:calls/calls@0.1.0", "cancel")
void manes_calls_cancel(uint64_t id);

MANES_IMPORT("manes:calls/tool-calls@0.1.0", "start")
uint64_t manes_calls_start_tool(const char *name, size_t name_size, const char *arguments, size_t arguments_size);

MANES_IMPORT("manes:calls/tool-calls@0.1.0", "finish")
void manes_calls_finish_tool(uint64_t id, abi_output_result *output);

MANES_IMPORT("manes:calls/model-calls@0.1.0", "start")
uint64_t manes_calls_start_model(const char *model, size_t model_size, const abi_message *messages,
                                 size_t message_count, const abi_tool *tools, size_t tool_count, int32_t has_schema,
                                 const char *schema, size_t schema_size, int32_t has_max_tokens, uint32_t max_tokens,
                                 int32_t has_temperature, float temperature);

MANES_IMPORT("manes:calls/model-calls@0.1.0", "finish")
void manes_calls_finish_model(uint64_t id, abi_reply_result *reply);

/* OpenAI's Chat Completions and Responses, and Anthropic's Messages. */
typedef enum manes_relay_format { MANES_RELAY_CHAT, MANES_RELAY_RESPONSES, MANES_RELAY_MESSAGES } manes_relay_format;

MANES_IMPORT("manes:calls/relay-calls@0.1.0", "start")
uint64_t manes_calls_start_relay(const char *model, size_t model_size, manes_relay_format format, const char *betas,
                                 size_t betas_size, const char *body, size_t body_size);

MANES_IMPORT("manes:calls/relay-calls@0.1.0", "read")
void manes_calls_read_relay(uint64_t id, abi_option *piece);

MANES_IMPORT("manes:calls/relay-calls@0.1.0", "finish")
void manes_calls_finish_relay(uint64_t id, abi_text_result *body);

MANES_IMPORT("manes:calls/http-calls@0.1.0", "start")
uint64_t manes_calls_start_http(const char *method, size_t method_size, const char *url, size_t url_size,
                                const abi_pair *headers, size_t header_count, const void *body, size_t body_size);

MANES_IMPORT("manes:calls/http-calls@0.1.0", "finish")
void manes_calls_finish_http(uint64_t id, abi_response_result *response);

#ifdef __cplusplus
}
#endif
#endif
