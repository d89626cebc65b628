import type { ServerResponse } from 'node:http';
import { PlainResponse } from '../connection/plain/plain-response.ts';
import { addToHead } from './cors.ts';
import { headerLine } from './send.ts';

/** Tells the client that a part of its request was ignored. Call it before the response is sent. */
export function addWarning(response: ServerResponse, warning: string): void {
  addHeader(response, 'Meridian-Warning', warning);
}

/** Adds a header to whatever response is sent later, also to an error. */
export function addHeader(response: ServerResponse, name: string, value: string): void {
  if (response instanceof PlainResponse) response.extraHeaders += headerLine(name, value);
  else addToHead(response, [name, value]);
}
