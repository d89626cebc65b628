// Incremental parser for Redis commands, in RESP (`*2\r\n$3\r\nGET\r\n$1\r\nk\r\n`) and inline form (`GET k\r\n`).
// `codeUnitAt` returns the character code at an index.

import { codeUnitAt } from '@meridian/core/base/key-map';
import type { RespLimits } from '../limits.ts';
import { parseInlineCommand } from './inline.ts';
import { RedisError, rejection } from './replies.ts';

/** Input after which the start of the next command cannot be determined. The connection must be closed. */
export class ProtocolError extends RedisError {
  constructor(detail: string) {
    super(`ERR Protocol error: ${detail}`);
  }
}

/** HTTP input on the Redis port. None of it may run: a web page can make a browser send a request whose body consists of commands. */
export class HttpInputError extends ProtocolError {}

type ParserLimits = Pick<
  RespLimits,
  'valueBytesMax' | 'argumentsMax' | 'commandBytesMax' | 'skippedBytesMax' | 'lineBytesMax'
>;

const [CR, LF, STAR, DOLLAR, ZERO, TLS_HANDSHAKE] = [13, 10, 42, 36, 48, 22];
/** Far more digits than any valid length has. */
const HEADER_BYTES_MAX = 32;
const HTTP_LINE = /^(?:[A-Z]+ \S+ HTTP\/\d|host:)/i;
/** The approximate memory overhead per argument. */
const ARGUMENT_BYTES = 40;
/** The most argument slots that are preallocated. An empty array would grow to 17 slots on its first element. */
const PREALLOCATED_ARGUMENTS_MAX = 16;
const NO_ARGUMENTS: string[] = [];

/** The approximate memory that a command takes. */
export function bytesOfCommand(words: readonly string[]): number {
  let bytes = ARGUMENT_BYTES * words.length;
  for (const word of words) bytes += word.length;
  return bytes;
}

/**
 * Parses commands from input that arrives in pieces. Input and arguments are binary strings (one character per byte).
 */
export class CommandParser {
  readonly #limits: ParserLimits;
  #text = '';
  #position = 0;
  /** The input that arrived after `#text`. Joined only when needed, so that a long value is copied once. */
  readonly #pieces: string[] = [];
  #piecesLength = 0;
  /** The arguments of the command being parsed. */
  #arguments = NO_ARGUMENTS;
  #argumentsRead = 0;
  #argumentsLeft = 0;
  #commandBytes = 0;
  /** The length of the argument whose header was read. -1 before a header. */
  #argumentLength = -1;
  /** Set while the rest of a command is skipped. */
  #rejection: RedisError | undefined;

  constructor(limits: ParserLimits) {
    this.#limits = limits;
  }

  push(piece: string): void {
    if (this.unreadBytes === 0) {
      this.#text = piece;
      this.#position = 0;
      return;
    }
    this.#pieces.push(piece);
    this.#piecesLength += piece.length;
  }

  get unreadBytes(): number {
    return this.#text.length - this.#position + this.#piecesLength;
  }

  /** The bytes that the parser holds in memory. */
  get heldBytes(): number {
    return this.unreadBytes + this.#commandBytes + ARGUMENT_BYTES * (this.#argumentsRead + this.#pieces.length);
  }

  /** Whether the parser has input that is not yet a complete command, or that `next` has not consumed. */
  get hasInput(): boolean {
    return this.#argumentsLeft > 0 || this.unreadBytes > 0;
  }

  /**
   * Returns the next command, or an error if it is too large, or `undefined` if it has not fully
   * arrived. Unless `isLoggedIn`, only short commands are accepted.
   * An empty line is a command without arguments, so that the caller can yield between millions of them.
   * @throws ProtocolError
   */
  next(isLoggedIn: boolean): readonly string[] | RedisError | undefined {
    if (this.#argumentsLeft === 0) {
      if (!this.#hasBytes(1)) return undefined;
      if (codeUnitAt(this.#text, this.#position) !== STAR) return this.#readInlineCommand();
      if (!this.#beginArray()) return undefined;
    }
    for (; this.#argumentsLeft > 0; this.#argumentsLeft--) if (!this.#readArgument(isLoggedIn)) return undefined;
    const command = this.#rejection ?? this.#arguments;
    this.#arguments = NO_ARGUMENTS;
    this.#argumentsRead = 0;
    this.#commandBytes = 0;
    this.#rejection = undefined;
    // Release the consumed input: it may be long, and the client may stay idle for days.
    if (this.#position === this.#text.length) {
      this.#text = '';
      this.#position = 0;
    }
    return command;
  }

  #beginArray(): boolean {
    const count = this.#readLengthHeader('multibulk');
    if (count === undefined) return false;
    const { argumentsMax } = this.#limits;
    if (count > argumentsMax)
      throw new ProtocolError(`invalid multibulk length: a command has at most ${argumentsMax} arguments`);
    this.#arguments = new Array<string>(Math.min(count, PREALLOCATED_ARGUMENTS_MAX));
    this.#argumentsLeft = count;
    return true;
  }

  #readArgument(isLoggedIn: boolean): boolean {
    if (this.#argumentLength < 0 && !this.#beginArgument(isLoggedIn)) return false;
    while (this.#rejection && this.#argumentLength > 0 && this.#hasBytes(1)) {
      const skipped = Math.min(this.#argumentLength, this.#text.length - this.#position);
      this.#position += skipped;
      this.#argumentLength -= skipped;
    }
    if (!this.#hasBytes(this.#argumentLength + 2)) return false;
    const end = this.#position + this.#argumentLength;
    if (codeUnitAt(this.#text, end) !== CR || codeUnitAt(this.#text, end + 1) !== LF)
      throw new ProtocolError('a bulk string does not end at its declared length');
    if (!this.#rejection) this.#arguments[this.#argumentsRead++] = this.#text.slice(this.#position, end);
    this.#commandBytes += this.#argumentLength;
    this.#position = end + 2;
    this.#argumentLength = -1;
    return true;
  }

  #beginArgument(isLoggedIn: boolean): boolean {
    if (!this.#hasBytes(1)) return false;
    if (codeUnitAt(this.#text, this.#position) !== DOLLAR)
      throw new ProtocolError(`expected '$', got '${this.#text[this.#position]}'`);
    const length = this.#readLengthHeader('bulk');
    if (length === undefined) return false;
    const { valueBytesMax, commandBytesMax, skippedBytesMax, lineBytesMax } = this.#limits;
    if (length > skippedBytesMax) throw new ProtocolError('invalid bulk length');
    this.#argumentLength = length;
    const bytes = this.#commandBytes + length;
    if (this.#rejection) return true;
    if (!isLoggedIn && bytes + ARGUMENT_BYTES * this.#argumentsRead > lineBytesMax)
      this.#rejection = new RedisError('NOAUTH Authentication required.');
    else if (length > Math.max(valueBytesMax, lineBytesMax)) this.#rejection = tooLarge('A value', valueBytesMax);
    else if (bytes > commandBytesMax) this.#rejection = tooLarge('A command', commandBytesMax);
    return true;
  }

  /** Reads the number after a `*` or `$`, and the end of its line. */
  #readLengthHeader(kind: string): number | undefined {
    let number = 0;
    for (let offset = 1; offset < HEADER_BYTES_MAX; offset++) {
      if (!this.#hasBytes(offset + 1)) return undefined;
      const code = codeUnitAt(this.#text, this.#position + offset);
      if (code >= ZERO && code <= ZERO + 9) {
        number = number * 10 + code - ZERO;
        continue;
      }
      if (code !== CR || offset === 1) break;
      if (!this.#hasBytes(offset + 2)) return undefined;
      if (codeUnitAt(this.#text, this.#position + offset + 1) !== LF) break;
      this.#position += offset + 2;
      return number;
    }
    throw new ProtocolError(`invalid ${kind} length`);
  }

  /** Parses an inline command. An empty line has no arguments. */
  #readInlineCommand(): readonly string[] | undefined {
    if (codeUnitAt(this.#text, this.#position) === TLS_HANDSHAKE)
      throw new ProtocolError('this port does not accept TLS');
    const { lineBytesMax } = this.#limits;
    let end = this.#text.indexOf('\n', this.#position);
    if (end < 0 && this.#hasBytes(Math.min(this.unreadBytes, lineBytesMax + 1)))
      end = this.#text.indexOf('\n', this.#position);
    if ((end < 0 ? this.#text.length : end) - this.#position > lineBytesMax)
      throw new ProtocolError('too big inline request');
    if (end < 0) return undefined;
    const line = this.#text.slice(this.#position, end);
    this.#position = end + 1;
    if (HTTP_LINE.test(line)) throw new HttpInputError('this port speaks the Redis protocol, not HTTP');
    const words = parseInlineCommand(line);
    if (!words) throw new ProtocolError('unbalanced quotes in request');
    return words;
  }

  /** Whether this many bytes are unread. If so, they are in `#text`. */
  #hasBytes(bytes: number): boolean {
    const missing = bytes - (this.#text.length - this.#position);
    if (missing > 0 && missing <= this.#piecesLength) this.#join(missing);
    return missing <= 0 || this.#text.length - this.#position >= bytes;
  }

  /** Moves pieces to `#text` until it has gained this many bytes. */
  #join(bytes: number): void {
    let missing = bytes;
    const count = this.#pieces.findIndex((piece) => {
      missing -= piece.length;
      this.#piecesLength -= piece.length;
      return missing <= 0;
    });
    this.#text = [this.#text.slice(this.#position), ...this.#pieces.splice(0, count + 1)].join('');
    this.#position = 0;
  }
}

export function tooLarge(what: string, bytesMax: number): RedisError {
  return rejection('VALUE_TOO_LARGE', `${what} may have at most ${bytesMax} bytes. Nothing was written.`);
}
