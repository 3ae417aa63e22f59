// Vercel's `ai` sends a model that is only a name, such as "openai/gpt-5", to Vercel's gateway in a format
// of its own. In a program, the request goes to the host instead.

/** @param {{ chat(name: string): unknown }} [openai] The provider of `@ai-sdk/openai`, if it is installed. */
export function replaceGateway(openai) {
  /** @param {string} name */
  function languageModel(name) {
    if (openai) return openai.chat(name);
    throw new Error(
      `the model "${name}" needs a provider to reach the host; run: npm install @ai-sdk/openai`,
    );
  }
  Object.assign(globalThis, { AI_SDK_DEFAULT_PROVIDER: { ...openai, languageModel } });
}
