/**
 * The tools of all servers. `tools = ["SERVER/TOOL"]` in the section of an agent grants one.
 *
 * @module
 */

/** A tool for a model. Besides the tools of the host, a tool can be any function. */
export interface Tool {
  /** Tools of the host have names of the form `SERVER/TOOL`. */
  name: string;
  /** The purpose of the tool, for the model. */
  description: string;
  /** A JSON schema of the arguments. */
  parameters: object;
  /** Calls the tool. The model gets the text of the result. */
  call(given: any): string | Output | unknown;
}

/** The result of a tool. */
export interface Output {
  text: string;
  /** The value, if the tool returns any besides the text. */
  data?: unknown;
}

/** Returns the tools that the agent has a grant for. */
export function available(): Array<Tool & { call(given?: object): Output }>;

/** Calls the tool `SERVER/TOOL`. It throws a `CallError` if there is no result. */
export function call(name: string, given?: object): Output;

/** Starts `call`. Other calls and timers run until the promise has the result. */
export function callAsync(name: string, given?: object): Promise<Output>;
