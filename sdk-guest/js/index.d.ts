/**
 * Write agents for Manes: an agent handles events, and emits events.
 *
 * ```js
 * import { Agent, emit } from 'manes';
 *
 * const agent = new Agent({ name: 'hello', publishes: ['hello.greeted'] });
 *
 * agent.on('hello.greet', { name: String }, ({ name }) =>
 *   emit('hello.greeted', { text: `Hello, ${name}` }));
 *
 * export default agent;
 * ```
 *
 * @module
 */

/** What an agent says about itself. It grants nothing: the permissions are in `manes.toml`. */
export interface AgentInfo {
  name: string;
  /** `0.1.0` by default. */
  version?: string;
  /** One line about the purpose of the agent. */
  summary?: string;
  /** The topics on which the agent emits events. They can have the wildcards `*` and `>`. */
  publishes?: string[];
}

/** An agent. Its module must export it as `default`. */
export class Agent {
  constructor(info: AgentInfo);
  readonly name: string;
  readonly version: string;
  readonly summary: string;
  readonly publishes: readonly string[];

  /**
   * Sets the handler for the events on a topic. The first handler whose topic matches gets the
   * event.
   *
   * @param topic A topic. `*` stands for one part of it, and `>` at the end for one or more.
   * @param shape The data that the handler accepts. Other data is rejected with a message that
   * names the field.
   * @param handler Gets the data and the event. It returns the events to emit, and it can be async.
   */
  on<S extends Schema>(topic: string, shape: S, handler: Handler<OutputOf<S>>): this;
  on<const S extends Shape>(topic: string, shape: S, handler: Handler<DataOf<S>>): this;
  /** Sets a handler that accepts any data. */
  on<Data = any>(topic: string, handler: Handler<Data>): this;
}

/** Handles one event. */
export type Handler<Data> = (data: Data, event: Event) => Handled | Promise<Handled>;

/**
 * The events to emit: one, several or none. The host records them together with the end of the
 * attempt.
 */
export type Handled = Draft | Draft[] | void;

/** An event. It is an immutable, recorded fact. */
export interface Event {
  id: string;
  topic: string;
  /** The sender: `agent/NAME` or `client/NAME`. */
  source: string;
  /** The id that the first event and all events that follow from it share. */
  flow: string;
  /** The id of the event whose handler emitted this event. The first event has no cause. */
  cause?: string;
  /** The time of the event in the form of RFC 3339. It is the same in a replay. */
  time: string;
  /** The MIME type of the data. */
  contentType: string;
  /**
   * The data as it was sent: text or bytes. The handler gets JSON as a value in its first argument.
   */
  data: string | Uint8Array;
  extensions: Record<string, string>;
  /** The user for whom the agent works, if there is one. */
  readonly user?: string;
  /** The thread that the event belongs to, if there is one. */
  readonly thread?: string;
}

/** An event to emit. `emit` creates it. */
export interface Draft {
  topic: string;
  contentType: string;
  data: string | Uint8Array;
  delayMs: number;
  extensions: Record<string, string>;
}

export interface EmitOptions {
  /**
   * The MIME type. Without it, bytes are `application/octet-stream`, and everything else is JSON.
   */
  contentType?: string;
  /** The event is delivered after this time, in milliseconds. */
  delayMs?: number;
  /** Extension attributes of CloudEvents. */
  extensions?: Record<string, string>;
}

/**
 * Returns an event for the handler to return. An event that is not returned is not emitted.
 *
 * ```js
 * emit('hello.greeted', { text: 'Hello' });                      // JSON
 * emit('page.saved', '<p>Hello</p>', { contentType: 'text/html' }); // text
 * emit('image.made', bytes, { contentType: 'image/png' });          // a Uint8Array
 * ```
 */
export function emit<Data>(topic: string, data: Data, options?: EmitOptions): Draft;

/**
 * A component that provides tools for models. Its module must export it as `default`.
 *
 * ```js
 * const toolbox = new Toolbox();
 *
 * toolbox.write({
 *   name: 'pay',
 *   description: 'Pays an amount in NOK.',
 *   parameters: { account: String, amount: Number },
 *   call: ({ account, amount }, key) => ({ paid: amount }),
 * });
 *
 * export default toolbox;
 * ```
 */
export class Toolbox {
  /** Adds a tool that uses nothing outside, except the clock and random numbers. */
  local<const P extends ToolParameters>(tool: ToolInfo<P>): this;
  /** Adds a tool that reads something outside, and changes nothing there. */
  read<const P extends ToolParameters>(tool: ToolInfo<P>): this;
  /** Adds a tool that changes something outside. */
  write<const P extends ToolParameters>(tool: ToolInfo<P>): this;

  /** Calls a tool, and returns what its function returns. Unit tests use it. */
  call(name: string, given?: object, key?: string): any;
}

/** A tool of a toolbox. */
export interface ToolInfo<P extends ToolParameters> {
  name: string;
  /** The purpose of the tool, for the model. */
  description: string;
  /** The arguments: a shape for each of them, or a JSON schema. */
  parameters?: P;
  /**
   * Calls the tool. It can be async. The host has checked the arguments. A model gets a text as it
   * is, and every other result as JSON. It also reads the message of an exception, such as
   * `new Reject('there is no account 7')`, and can try something else.
   *
   * @param key The idempotency key. It is the same if the host repeats a call. The tool must then
   * not repeat its effect.
   */
  call(given: DataOf<P>, key: string): unknown;
}

/**
 * The parameters of a tool. Each of them has a shape or a JSON schema, such as
 * `{ type: 'number', description: 'In NOK' }`.
 */
export type ToolParameters = JsonSchema | { readonly [name: string]: Shape | JsonSchema };

/** A JSON schema with a `type`. */
export interface JsonSchema {
  readonly type: string;
  readonly [keyword: string]: unknown;
}

/** Throw it if the event cannot be handled, and a later attempt would not help. */
export class Reject extends Error {
  constructor(reason: string);
}

/** Throw it if a later attempt may succeed. The host then delivers the event again. */
export class Retry extends Error {
  /** @param delayMs The shortest time before the next attempt, in milliseconds. */
  constructor(reason: string, delayMs?: number);
  readonly delayMs: number;
}

/**
 * An entry of the memory has another version than expected. If a handler does not catch it, the
 * event is handled again at once.
 */
export class Conflict extends Retry {
  constructor(version: number);
  /** The version of the entry, or 0 if there is no entry. */
  readonly version: number;
}

/**
 * A model, a tool or a server gave no answer. If a handler does not catch it, `unavailable` causes
 * another attempt after 30 seconds, and every other code rejects the event.
 */
export class CallError extends Error {
  constructor(code: CallError['code'], message: string);
  /**
   * - `denied`: the agent has no grant. The message names the missing line of the manifest.
   * - `budget`: a budget does not allow the call.
   * - `invalid`: the request or the arguments are wrong.
   * - `malformed`: the answer of a model did not match the schema.
   * - `failed`: the tool failed.
   * - `unavailable`: there was no answer.
   */
  readonly code: 'denied' | 'budget' | 'invalid' | 'malformed' | 'failed' | 'unavailable';
}

/**
 * Returns a setting from `config` in the manifest. Call it in a handler: there are no settings
 * before.
 */
export function config(key: string): string | undefined;
export function config(key: string, otherwise: string): string;

/** Returns the number of this attempt to handle the event: 1 for the first attempt. */
export function attempt(): number;

/** Writes one line to the log of the operator, with fields. */
export type LogWriter = (message: string, fields?: Record<string, unknown>) => void;

/** The log of the operator. `console.log` and the other functions of `console` write to it, too. */
export const log: {
  trace: LogWriter;
  debug: LogWriter;
  info: LogWriter;
  warn: LogWriter;
  error: LogWriter;
};

/**
 * The form of data: `String`, `Number`, `Boolean`, a list such as `[String]`, or an object with a
 * shape for each field. Data can have more fields than its shape.
 */
export type Shape =
  | StringConstructor
  | NumberConstructor
  | BooleanConstructor
  | Optional<any>
  | readonly Shape[]
  | { readonly [field: string]: Shape };

/** A field that can be missing. */
export interface Optional<S> {
  shape: S;
}

/** Marks a field that can be missing or null: `{ name: String, age: optional(Number) }`. */
export function optional<const S extends Shape>(shape: S): Optional<S>;

/** The type of the data with a shape. */
export type DataOf<S> = S extends StringConstructor
  ? string
  : S extends NumberConstructor
    ? number
    : S extends BooleanConstructor
      ? boolean
      : S extends Optional<infer Inner>
        ? DataOf<Inner> | null | undefined
        : S extends readonly (infer Item)[]
          ? Array<DataOf<Item>>
          : S extends JsonSchema
            ? any
            : {
                -readonly [
                  Field in keyof S as S[Field] extends Optional<any> ? never : Field
                ]: DataOf<S[Field]>;
              } & {
                -readonly [
                  Field in keyof S as S[Field] extends Optional<any> ? Field : never
                ]?: DataOf<S[Field]>;
              };

/** A schema of a library that implements Standard Schema, such as Zod, Valibot or ArkType. */
export interface Schema<Output = unknown> {
  readonly '~standard': {
    readonly version: 1;
    readonly vendor: string;
    readonly validate: (value: unknown) => any;
    readonly types?: { readonly input: unknown; readonly output: Output } | undefined;
  };
}

/** The type of the data that a schema returns. */
export type OutputOf<S extends Schema> = NonNullable<S['~standard']['types']>['output'];
