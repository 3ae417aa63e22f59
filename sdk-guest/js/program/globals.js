// The globals of the web and of Node.

import { install } from './core.js';
import 'core-js/actual/url/index.js';
import 'web-streams-polyfill/polyfill';
import { Buffer } from './node/buffer.js';
import console from './node/console.js';
import process from './node/process.js';
import { Segmenter } from './segmenter.js';
import { AbortController, AbortSignal } from './web/abort.js';
import { Blob, File } from './web/blob.js';
import { crypto } from './web/crypto.js';
import { CustomEvent, Event, EventTarget, MessageEvent } from './web/events.js';
import { fetch } from './web/fetch.js';
import { FormData } from './web/form.js';
import { Headers } from './web/headers.js';
import { Request, Response } from './web/messages.js';
import { WebSocket } from './web/socket.js';
import { TextDecoderStream, TextEncoderStream } from './web/text.js';

install(globalThis, {
  AbortController,
  AbortSignal,
  Blob,
  Buffer,
  CustomEvent,
  Event,
  EventTarget,
  File,
  FormData,
  Headers,
  MessageEvent,
  Request,
  Response,
  TextDecoderStream,
  TextEncoderStream,
  WebSocket,
  console,
  crypto,
  fetch,
  manesSegmenter: Segmenter,
  navigator: { userAgent: 'Manes' },
  process,
});
