import { TextDecoder } from './platform.ts';

let decoder: InstanceType<typeof TextDecoder> | undefined;

/** The body of a response as text. Decoded once, then cached on the response. */
export function decodeBodyText(response: { readonly bytes: Uint8Array; text?: string }): string {
  decoder ??= new TextDecoder();
  response.text ??= decoder.decode(response.bytes);
  return response.text;
}
