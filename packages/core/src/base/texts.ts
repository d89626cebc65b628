// Conversions between bytes and strings. They use functions that the web platform defines and the language does not,
// so the core has to declare them. All are pure. A *binary* string has one character per byte.

declare const TextEncoder: new () => { encode(text: string): Uint8Array };
declare const TextDecoder: new (
  label: 'utf-8',
  options: { readonly fatal: boolean; readonly ignoreBOM: boolean },
) => { decode(bytes: Uint8Array): string };
declare function atob(base64: string): string;
declare function btoa(binary: string): string;

const encoder = new TextEncoder();
const decoder = new TextDecoder('utf-8', { fatal: false, ignoreBOM: true });
const strictDecoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

/** Up to this length, a loop converts ASCII faster than a call into the runtime. */
const SHORT_LENGTH_MAX = 48;
/** How many bytes are converted to a string per call. Each byte is an argument, and the stack limits the number of arguments. */
const PIECE_BYTES = 8192;

export function utf8BytesOf(text: string): Uint8Array {
  return text.length <= SHORT_LENGTH_MAX && isAscii(text) ? asciiBytesOf(text) : encoder.encode(text);
}

export function isAscii(text: string): boolean {
  for (let at = 0; at < text.length; at++) if (text.charCodeAt(at) > 0x7f) return false;
  return true;
}

/** Bytes that are not UTF-8 become U+FFFD. A leading U+FEFF (BOM) is kept, because it may belong to a key. */
export function textOfUtf8(bytes: Uint8Array): string {
  return decoder.decode(bytes);
}

/** `undefined` if the bytes are not UTF-8. */
export function textIfUtf8(bytes: Uint8Array): string | undefined {
  try {
    return strictDecoder.decode(bytes);
  } catch {
    return undefined;
  }
}

/** The bytes of an ASCII or binary string. */
export function asciiBytesOf(binary: string): Uint8Array {
  const bytes = new Uint8Array(binary.length);
  for (let at = 0; at < binary.length; at++) bytes[at] = binary.charCodeAt(at);
  return bytes;
}

export function binaryOfBytes(bytes: Uint8Array): string {
  let binary = '';
  for (let at = 0; at < bytes.length; at += PIECE_BYTES)
    binary += String.fromCharCode.apply(null, bytes.subarray(at, at + PIECE_BYTES) as unknown as number[]);
  return binary;
}

export function base64OfBinary(binary: string): string {
  return btoa(binary);
}

/** `undefined` if the text is not base64. */
export function binaryOfBase64(base64: string): string | undefined {
  try {
    return atob(base64);
  } catch {
    return undefined;
  }
}
