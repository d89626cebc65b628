import { readFileSync } from 'node:fs';

/** By which a store changes files. LevelDB only reads what it maps into memory. */
const TRACED = [
  'openat',
  'open',
  'close',
  'lseek',
  'write',
  'writev',
  'pwrite64',
  'pwritev',
  'pwritev2',
  'copy_file_range',
  'ftruncate',
  'fallocate',
  'sendfile',
  'unlink',
  'unlinkat',
  'rmdir',
  'mkdir',
  'mkdirat',
  'rename',
  'renameat',
  'renameat2',
  'fsync',
  'fdatasync',
].join();
const STRING_BYTES_MAX = 1e9;

export interface SystemCall {
  readonly name: string;
  /** As strace shows them, but strings are decoded. */
  readonly args: readonly (string | Buffer)[];
  readonly result: number;
  /** How many calls had ended when this one began. */
  readonly begunAfter: number;
}

/** The start of a command line. The command after it runs as usual, and its calls are written to the file. */
export function recordingTo(traceFile: string): readonly string[] {
  const strings = ['-xx', '-s', String(STRING_BYTES_MAX)];
  return ['strace', '-f', '-qq', ...strings, '--seccomp-bpf', '-o', traceFile, '-e', `trace=${TRACED}`];
}

/** Calls that succeeded, in the order in which they ended. */
export function readCalls(traceFile: string): readonly SystemCall[] {
  return callsIn(readFileSync(traceFile, 'latin1'));
}

const UNFINISHED = ' <unfinished ...>';

function callsIn(trace: string): readonly SystemCall[] {
  const calls: SystemCall[] = [];
  const begun = new Map<string, { readonly text: string; readonly after: number }>();
  for (const line of trace.split('\n')) {
    const [, thread = '', text = ''] = /^(\d+) +(.*)$/.exec(line) ?? [];
    if (text.endsWith(UNFINISHED)) {
      begun.set(thread, { text: text.slice(0, -UNFINISHED.length), after: calls.length });
      continue;
    }
    const [, rest] = /^<\.\.\. \w+ resumed>(.*)$/.exec(text) ?? [];
    const start = rest === undefined ? undefined : begun.get(thread);
    const call = callOf((start?.text ?? '') + (rest ?? text), start?.after ?? calls.length);
    if (call) calls.push(call);
  }
  return calls;
}

/** `undefined` for a call that did not end, or failed. */
function callOf(text: string, begunAfter: number): SystemCall | undefined {
  const [, name, args, result] = /^(\w+)\((.*)\) += (\w+)/.exec(text) ?? [];
  if (name === undefined || args === undefined) return undefined;
  const parts = [...args.matchAll(/"([^"]*)"|([^",[\]{}]+)/g)].map(([, string, other = '']) =>
    string === undefined ? other.trim() : Buffer.from(string.replaceAll('\\x', ''), 'hex'),
  );
  return { name, args: parts.filter((part) => part !== ''), result: Number(result), begunAfter };
}
