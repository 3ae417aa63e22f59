// Older versions of LangChain take a key for Azure as the choice of Azure.

import { PLACEHOLDER } from '../defaults.js';

const FIELDS = ['azureOpenAIApiInstanceName', 'azureOpenAIBasePath', 'azureOpenAIEndpoint'];
const VARIABLES = [
  'AZURE_OPENAI_API_INSTANCE_NAME',
  'AZURE_OPENAI_BASE_PATH',
  'AZURE_OPENAI_ENDPOINT',
];

/** @param {Record<string, unknown>} [fields] Those of a client. It gets the placeholder only with an address at Azure. */
export function azureKey(fields) {
  const key = process.env.AZURE_OPENAI_API_KEY;
  const hasAddress =
    FIELDS.some((name) => fields?.[name]) || VARIABLES.some((name) => process.env[name]);
  return key !== PLACEHOLDER || hasAddress ? key : undefined;
}
