/* Provides the tool that the agents call. */
#include <manes_tools.h>

static const manes_json *add(const manes_json *arguments, const char *key) {
  int a, b;
  if (!manes_read_json("add", arguments, manes_field("a", &a), manes_field("b", &b))) return NULL;
  if (a < 0 || b < 0) return manes_fail("the call %s has a negative number", key);
  return manes_integer((int64_t)a + b);
}

MANES_TOOLBOX(toolbox) = {
    .local = {{
        .name = "add",
        .description = "Adds two numbers.",
        .parameters = manes_parameters({"a", MANES_FIELD_SIGNED, "A number"}, {"b", MANES_FIELD_SIGNED, "A number"}),
        .call = add,
    }},
};
