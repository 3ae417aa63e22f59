// For checking the types of the SDK itself: the modules that only a host, the toolchain or a project has.

declare module 'manes:*';
declare module 'wasi:*';
declare module '*.component.js';

declare module '@noble/hashes/*';
declare module '@pkgjs/parseargs';
declare module 'buffer/index.js';
declare module 'core-js/*';
declare module 'node-inspect-extracted';
declare module 'pathe';
declare module 'readable-stream';
declare module 'web-streams-polyfill/polyfill';

declare module 'esbuild' {
  interface Filter {
    filter: RegExp;
    namespace?: string;
  }
  export interface OnResolveArgs {
    path: string;
    importer: string;
    kind: string;
    resolveDir: string;
    pluginData: unknown;
  }
  export interface PluginBuild {
    onStart(call: () => unknown): void;
    onResolve(filter: Filter, call: (wanted: OnResolveArgs) => unknown): void;
    onLoad(filter: Filter, call: (wanted: { path: string }) => unknown): void;
    resolve(
      path: string,
      options: object,
    ): Promise<{ path: string; namespace: string; errors: unknown[] }>;
  }
  export interface Plugin {
    name: string;
    setup(build: PluginBuild): void;
  }
}

declare module 'ai' {
  export type ToolSet = Record<string, object>;
  export function tool(options: object): object;
  export function jsonSchema(schema: object): object;
}

declare module '@openai/agents' {
  export type AgentInputItem = object;
  export type Tool = object;
  export function tool(options: object): Tool;
}

declare module '@langchain/core/tools' {
  export type DynamicStructuredTool = object;
  export function tool(
    call: (given: object) => Promise<string>,
    options: object,
  ): DynamicStructuredTool;
}

declare module '@langchain/langgraph' {
  export class MemorySaver {
    storage: Record<
      string,
      Record<string, Record<string, [Uint8Array, Uint8Array, string | undefined]>>
    >;
    writes: Record<string, Record<string, unknown[]>>;
    getTuple(config: object): Promise<unknown>;
    list(config: object, options?: object): AsyncGenerator<unknown>;
    put(config: object, ...rest: unknown[]): Promise<unknown>;
    putWrites(config: object, ...rest: unknown[]): Promise<unknown>;
    deleteThread(thread: string): Promise<unknown>;
  }
}
