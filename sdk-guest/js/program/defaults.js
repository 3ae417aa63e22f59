// The variables that libraries need under Manes, in the sandbox and outside.

import providers from './providers.cjs';

export const PLACEHOLDER = 'manes-adds-the-key';
/** The variables that have the placeholder. */
export const KEYS = [...providers.key_variables, 'AWS_BEARER_TOKEN_BEDROCK'];
/** Clients prefer the first variable, so its placeholder would hide a credential in the second. */
export const PREFERRED = [
  ['GOOGLE_API_KEY', 'GEMINI_API_KEY'],
  ['AWS_BEARER_TOKEN_BEDROCK', 'AWS_ACCESS_KEY_ID'],
];

export const DEFAULTS = {
  NODE_ENV: 'production',
  ...Object.fromEntries(KEYS.map((key) => [key, PLACEHOLDER])),
  DOTENV_CONFIG_QUIET: 'true',
  LANGCHAIN_TRACING_V2: 'false',
  LANGSMITH_TRACING: 'false',
  OPENAI_AGENTS_DISABLE_TRACING: '1',
  OTEL_SDK_DISABLED: 'true',
};
