import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';

/**
 * The low-level binding through which `interpreter.ts` runs the Lua scripts of Redis clients. It loads the WebAssembly
 * module of `lua-redis-wasm` ("the library") without its JavaScript wrapper. adapters/lua/README.md says why, what this
 * file relies on inside the module, and how to update the library.
 */

/** Node has the global `WebAssembly`, but TypeScript declares it only among the types for browsers. */
declare const WebAssembly: {
  Module: new (bytes: Uint8Array) => object;
  Instance: new (module: object, imports: object) => { readonly exports: unknown };
};

/** A `result` parameter is an output pointer: the function writes the address and the length of its return value there. */
interface Exports {
  readonly memory: { readonly buffer: ArrayBuffer };
  readonly __indirect_function_table: { get(index: number): (first: number, second: number) => void };
  __wasm_call_ctors(): void;
  init(): number;
  set_limits(instructions: number, replyBytes: number, argumentBytes: number): void;
  eval_with_args(result: number, code: number, length: number, words: number, bytes: number, keys: number): void;
  alloc(bytes: number): number;
  free_mem(address: number): void;
  setThrew(threw: number, value: number): void;
  emscripten_stack_get_current(): number;
  _emscripten_stack_restore(address: number): void;
}

/** The callbacks from Lua to its host. If a callback throws, `evaluate` ends with that exception, and the script cannot catch it. */
export interface LuaHost {
  /** Runs a Redis command for the script, and returns the reply in the library's format (see `TAGS`). */
  call(words: readonly string[]): string;
  sha1(text: string): string;
  log(text: string): void;
  setProtocol(protocol: 2 | 3): void;
  clockMs(): number;
  /** Called just before Lua raises an error. */
  onError(): void;
}

export const OUT_OF_MEMORY = Symbol('out of memory');
/** Thrown to emulate C's `longjmp`, with which Lua unwinds from an error to the enclosing `pcall`. */
const LONG_JUMP = Symbol('long jump');
/** WASI's error number for a bad file descriptor. All file operations fail with it, because scripts have no files. */
const BAD_FILE = 8;
/** The space allowed for the allocator's header in front of each allocation. It is also the alignment of the stack. */
const HEADER_BYTES = 16;

/**
 * The size of the C stack that replaces the library's own. The library's stack has only 64 KiB and is located just
 * above the static data, so nested calls of `string.gsub` would overflow it and overwrite that data. With this size,
 * a deep recursion hits Lua's own limits or overflows the JavaScript stack first.
 */
const STACK_BYTES = 8 * 1024 * 1024;
/** The heap for scripts: the library is built with 64 MiB of memory, and the stack takes a part of that. */
export const SCRIPT_HEAP_BYTES = 64 * 1024 * 1024 - STACK_BYTES;

/** The size of the library's own stack. That stack is not used, so snapshots leave it out. */
const LIBRARY_STACK_BYTES = 64 * 1024;
/** Once the heap has grown beyond this size, the instance is worth replacing in order to free its memory. */
const SMALL_HEAP_BYTES = 4 * 1024 * 1024;

/** A snapshot of the memory: the ranges that hold state, each with its address. */
export type MemorySnapshot = readonly (readonly [address: number, bytes: Uint8Array])[];

let cachedWasmModule: object | undefined;

function compileWasmModule(): object {
  // `bin/bundle-server.mjs` copies the file into the bundle.
  const directory = import.meta.url.endsWith('.ts')
    ? dirname(createRequire(import.meta.url).resolve('lua-redis-wasm'))
    : join(import.meta.dirname, 'lua');
  return new WebAssembly.Module(readFileSync(join(directory, 'redis_lua.wasm')));
}

/** One WebAssembly instance of Lua, with its own memory. */
export class LuaModule {
  readonly memory: Buffer;
  readonly #exports: Exports;
  /** The top of the library's own, unused stack. The heap starts at this address. */
  readonly #libraryStackTop: number;
  /** The top of the replacement stack, which is one allocation of `STACK_BYTES` within the heap. */
  readonly #stackTop: number;
  /** The address of the variable in which the C allocator keeps the end of its heap (the program break). */
  readonly #breakAddress: number;

  constructor(host: LuaHost) {
    cachedWasmModule ??= compileWasmModule();
    const imports = this.#buildImports(host);
    this.#exports = new WebAssembly.Instance(cachedWasmModule, { env: imports, wasi_snapshot_preview1: imports })
      .exports as Exports;
    this.memory = Buffer.from(this.#exports.memory.buffer);
    this.#exports.__wasm_call_ctors();
    this.#libraryStackTop = this.#exports.emscripten_stack_get_current();
    // The program break is not exported. It still equals the start of the heap, so search the memory for that value.
    const heapStart = Buffer.from(Uint32Array.of(this.#libraryStackTop).buffer);
    this.#breakAddress = this.memory.indexOf(heapStart);
    this.#stackTop = (this.#exports.alloc(STACK_BYTES) + STACK_BYTES) & ~(HEADER_BYTES - 1);
    this.#exports._emscripten_stack_restore(this.#stackTop);
    if (this.#heapEnd() < this.#stackTop)
      throw new Error(
        'Unsupported build of lua-redis-wasm: its heap has an unexpected memory layout. Reinstall Meridian.',
      );
  }

  #heapEnd(): number {
    return this.memory.readUInt32LE(this.#breakAddress);
  }

  /** Whether the heap has grown beyond `SMALL_HEAP_BYTES` since the last `restore`. */
  get hasLargeHeap(): boolean {
    return this.#heapEnd() > this.#stackTop + SMALL_HEAP_BYTES;
  }

  /** Creates a new Lua state. */
  start(): void {
    if (this.#exports.init() !== 0)
      throw new Error(
        'The Lua interpreter failed to initialize, so the script was not run. Try again, and report this as a bug if it persists.',
      );
  }

  /** Takes a snapshot of all state of Lua and of the C runtime. */
  takeSnapshot(): MemorySnapshot {
    // Everything but the two stacks: the static data, the heap below the replacement stack, and the heap above it.
    const ranges = [
      [0, this.#libraryStackTop - LIBRARY_STACK_BYTES],
      [this.#libraryStackTop, this.#stackTop - STACK_BYTES + HEADER_BYTES],
      [this.#stackTop, this.#heapEnd()],
    ] as const;
    return ranges.map(([from, to]) => [from, new Uint8Array(this.memory.subarray(from, to))]);
  }

  /** Resets the memory to a snapshot. This also makes the instance usable again after `evaluate` has thrown. */
  restore(image: MemorySnapshot): void {
    const usedEnd = this.#heapEnd();
    for (const [address, bytes] of image) this.memory.set(bytes, address);
    // Zero the heap that the previous script used. Only a bug in Lua could let a script read that data, but Lua has had such bugs.
    if (usedEnd > this.#heapEnd()) this.memory.fill(0, this.#heapEnd(), usedEnd);
    this.#exports._emscripten_stack_restore(this.#stackTop);
  }

  /** Runs code that returns nothing, a string or a list of strings. Lua raises an error after `instructionsMax`. */
  evaluate(code: string, keys: readonly string[], args: readonly string[], instructionsMax: number): string | string[] {
    const exports = this.#exports;
    const [words, bytes] = this.#writeWords([...keys, ...args]);
    const [result, source] = [exports.alloc(8), this.#write(code)];
    // The zeros set no limit on the sizes of the reply and the arguments.
    exports.set_limits(instructionsMax, 0, 0);
    exports.eval_with_args(result, source, code.length, words, bytes, keys.length);
    const reply = this.memory.readUInt32LE(result);
    const value = this.#readReply(reply);
    for (const address of [words, result, source, reply]) exports.free_mem(address);
    return value;
  }

  #readReply(at: number): string | string[] {
    const tag = this.memory[at];
    if (tag === TAGS.nothing) return [];
    if (tag === TAGS.text) return this.#readText(at + 1);
    if (tag === TAGS.list) return this.#readTexts(at + 1, 1);
    throw new Error(
      `Internal error in the Lua interpreter, not in the script: ${this.#readText(at + 1)}. Please report this bug.`,
    );
  }

  /**
   * Reads a count, and then that many length-prefixed strings. `gap` bytes are skipped in front of each length: 1 in a
   * reply, where each string has a tag, and 0 in the words of a command.
   */
  #readTexts(start: number, gap: number): string[] {
    const texts: string[] = [];
    for (let textsLeft = this.memory.readUInt32LE(start), at = start + 4; textsLeft > 0; textsLeft--) {
      const text = this.#readText(at + gap);
      texts.push(text);
      at += gap + 4 + text.length;
    }
    return texts;
  }

  #readText(at: number): string {
    return this.#read(at + 4, this.memory.readUInt32LE(at));
  }

  #read(at: number, length: number): string {
    return this.memory.toString('latin1', at, at + length);
  }

  /** Writes a count, and then the length-prefixed strings, to a new allocation. Returns its address and size. */
  #writeWords(words: readonly string[]): readonly [address: number, bytes: number] {
    const bytes = words.reduce((sum, word) => sum + 4 + word.length, 4);
    const address = this.#exports.alloc(bytes);
    let at = this.memory.writeUInt32LE(words.length, address);
    for (const word of words) {
      at = this.memory.writeUInt32LE(word.length, at);
      at += this.memory.write(word, at, 'latin1');
    }
    return [address, bytes];
  }

  #write(text: string): number {
    const address = this.#exports.alloc(text.length);
    this.memory.write(text, address, 'latin1');
    return address;
  }

  #writeResult(result: number, text: string): void {
    this.memory.writeUInt32LE(text === '' ? 0 : this.#write(text), result);
    this.memory.writeUInt32LE(text.length, result + 4);
  }

  #buildImports(host: LuaHost): object {
    const call = (result: number, words: number): void =>
      this.#writeResult(result, host.call(this.#readTexts(words, 0)));
    const fail = (): never => {
      throw new Error(
        'The Lua interpreter aborted with an internal error, so the script did not finish. Please report this bug.',
      );
    };
    const fileCalls = ['fd_write', 'fd_read', 'fd_close', 'fd_seek'].map((name) => [name, () => BAD_FILE]);
    const systemCalls = ['openat', 'fcntl64', 'ioctl', 'dup3'].map((name) => [`__syscall_${name}`, () => -BAD_FILE]);
    return {
      ...Object.fromEntries([...fileCalls, ...systemCalls]),
      exit: fail,
      __assert_fail: fail,
      _abort_js: fail,
      host_redis_call: call,
      host_redis_pcall: call,
      host_redis_props: (result: number) => this.#writeResult(result, ''),
      host_redis_setresp: (protocol: 2 | 3) => host.setProtocol(protocol),
      host_redis_log: (_level: number, at: number, length: number) => host.log(this.#read(at, length)),
      host_sha1hex: (result: number, at: number, length: number) =>
        this.#writeResult(result, host.sha1(this.#read(at, length))),
      clock_time_get: (_clock: number, _precision: bigint, result: number) => {
        this.memory.writeBigUInt64LE(BigInt(Math.round(host.clockMs() * 1e6)), result);
        return 0;
      },
      emscripten_resize_heap: () => {
        throw OUT_OF_MEMORY;
      },
      _emscripten_throw_longjmp: () => {
        host.onError();
        throw LONG_JUMP;
      },
      invoke_vii: (index: number, first: number, second: number) => this.#callCatchingLongJump(index, first, second),
    };
  }

  /** Calls a C function, and catches a `longjmp` out of it, as Emscripten's `invoke_` functions do. */
  #callCatchingLongJump(index: number, first: number, second: number): void {
    const exports = this.#exports;
    const stack = exports.emscripten_stack_get_current();
    try {
      exports.__indirect_function_table.get(index)(first, second);
    } catch (thrown) {
      if (thrown !== LONG_JUMP) throw thrown;
      exports._emscripten_stack_restore(stack);
      // Tells the calling C code that a `longjmp` has happened.
      exports.setThrew(1, 0);
    }
  }
}

/** The library's format of replies: a tag, a length or a count of 32 bits, and the content. */
const TAGS = { nothing: 0, integer: 1, text: 2, list: 3, status: 4, error: 5, map: 9, set: 10 } as const;
const LINE_TAGS: Readonly<Record<string, number>> = { '+': TAGS.status, '-': TAGS.error };
const LIST_TAGS: Readonly<Record<string, number>> = { '*': TAGS.list, '%': TAGS.map, '~': TAGS.set };

function encodeTagAndCount(tag: number, count: number): string {
  return String.fromCharCode(tag, count & 255, (count >>> 8) & 255, (count >>> 16) & 255, count >>> 24);
}

const integerScratch = Buffer.alloc(8);

/** Translates a reply from RESP to the library's format. In both, a list is a count followed by the items, so no recursion is needed. */
export function respToLibraryReply(resp: string): string {
  let reply = '';
  for (let at = 0; at < resp.length;) {
    const end = resp.indexOf('\r\n', at);
    const [type, line] = [resp[at] as string, resp.slice(at + 1, end)];
    const [lineTag, listTag] = [LINE_TAGS[type], LIST_TAGS[type]];
    at = end + 2;
    if (lineTag) reply += encodeTagAndCount(lineTag, line.length) + line;
    else if (type === ':') {
      integerScratch.writeBigInt64LE(BigInt(line));
      reply += encodeTagAndCount(TAGS.integer, 8) + integerScratch.toString('latin1');
    } else if (type === '_' || line === '-1') reply += encodeTagAndCount(TAGS.nothing, 0);
    else if (listTag) reply += encodeTagAndCount(listTag, Number(line));
    else {
      reply += encodeTagAndCount(TAGS.text, Number(line)) + resp.slice(at, at + Number(line));
      at += Number(line) + 2;
    }
  }
  return reply;
}
