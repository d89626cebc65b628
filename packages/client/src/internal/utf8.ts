import { TextDecoder } from '../platform.ts';

let decoder: InstanceType<typeof TextDecoder> | undefined;

/** The body of a response as text. It is decoded once. */
export function textOf(answer: { readonly bytes: Uint8Array; text?: string }): string {
  decoder ??= new TextDecoder();
  answer.text ??= decoder.decode(answer.bytes);
  return answer.text;
}
