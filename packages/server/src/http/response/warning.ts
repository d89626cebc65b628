import type { ServerResponse } from 'node:http';
import { PlainResponse } from '../connection/plain/plain-response.ts';
import { addToHead } from './cors.ts';
import { headerLine } from './send.ts';

/** Tells the client that a part of its request was ignored. Call it before the response is sent. */
export function addWarning(response: ServerResponse, warning: string): void {
  if (response instanceof PlainResponse) response.extraHeaders += headerLine('Meridian-Warning', warning);
  else addToHead(response, ['Meridian-Warning', warning]);
}
