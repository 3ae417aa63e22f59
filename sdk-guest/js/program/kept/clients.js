// The clients of models hold no conversation, so their options are enough to make them again.

/** @type {(value: any) => object | undefined} Returns the argument of a client's constructor. */
export function optionsOfClient(value) {
  // The SDKs of OpenAI, Anthropic and Groq come from one generator.
  if (value?._options && value.buildRequest) return value._options;
  if (value?._llmType && Object.keys(value.defaultOptions ?? {}).length === 0)
    return value.lc_kwargs;
  if (value?.constructor?.name !== 'GoogleGenAI' || value.vertexai) return undefined;
  const { apiKey, apiVersion, httpOptions } = value;
  return { apiKey, apiVersion, httpOptions };
}
