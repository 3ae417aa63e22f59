/* Language models. `models = ["default"]` in manes.toml grants them. A component that calls these
 * functions imports manes:llm/chat. */
#ifndef MANES_MODELS_H
#define MANES_MODELS_H

#include "manes.h"
#include "manes_tools.h"

#ifdef __cplusplus
extern "C" {
#endif

/* Sends one text to a model of the manifest, and returns the text of its answer, or NULL. */
const char *manes_models_ask(const char *model, const char *prompt);

/* In the order of `message` in llm.wit. */
typedef enum manes_role {
  MANES_SYSTEM,     /* text: instructions */
  MANES_USER,       /* text */
  MANES_ATTACHMENT, /* name: MIME type; text: the content in Base64 */
  MANES_ASSISTANT,  /* text: an answer; calls: the tools that the model wants to call */
  MANES_TOOL        /* name: id of the call; text: the result */
} manes_role;

/* A tool call that a model wants to make. */
typedef struct manes_tool_request {
  const char *id;
  const char *name;
  const char *arguments; /* a JSON object */
} manes_tool_request;

typedef struct manes_message {
  manes_role role;
  const char *text;
  const char *name;
  const manes_tool_request *calls; /* the list ends with a call without a name */
  const char *state;               /* data that only the provider of the model understands */
} manes_message;

/* A conversation. Start with {.instructions = "…"}, and set the other fields if you need them. */
typedef struct manes_conversation {
  const char *instructions;
  const char *model;       /* NULL for `default` */
  const manes_tool *tools; /* that the model may call; set them with manes_use_tools */
  const char *schema;      /* JSON schema of the answers */
  uint32_t max_tokens;     /* of an answer; 0: the manifest decides */
  const float *temperature;
  manes_message *messages; /* the messages so far */
  size_t message_count;
  const manes_tool_output *(*call)(const char *name, const char *arguments);
} manes_conversation;

/* Lets the model call tools: manes_use_tools(&conversation, manes_tools_available()); */
void manes_use_tools(manes_conversation *conversation, const manes_tool *tools);

/* Adds a message to the conversation. */
void manes_add_message(manes_conversation *conversation, manes_message message);

/* Sends the conversation and adds the next message of the model. Returns NULL if there is no whole answer. */
const manes_message *manes_complete(manes_conversation *conversation);

/* Adds a text of the user, and returns the answer, or NULL. The tools that the model wants to call are called before.
 * If a tool fails, the model gets the reason and can continue. */
const char *manes_answer(manes_conversation *conversation, const char *text);

#ifdef __cplusplus
}
#endif
#endif
