import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Session } from './session.ts';
import { CLIENT_HEADERS, KEYS, type LoadKind, type LoadRequest, loadRequest } from './workload.ts';

/** Sends requests for all keys in turn. Each connection has one request at a time. */
export interface Load {
  /** With several URLs, connections and keys are split evenly. */
  readonly urls: readonly string[];
  readonly kind: LoadKind;
  readonly connections: number;
  readonly seconds: number;
  /** The prefix of the keys. None by default. */
  readonly keySet?: string;
  /** Sent with each request. */
  readonly token?: string;
  /** Sent instead of those of `kind`. With several URLs, each gets its part of this list. */
  readonly requests?: readonly LoadRequest[];
  /** Whether each request carries the latest session token and context, as those of the TypeScript client do. This needs `wrk`. */
  readonly isLikeClient?: boolean;
}

export interface LoadResult {
  readonly requestsPerSecond: number;
  readonly medianMs: number;
  /** Responses with errors, failed connections, and requests without a response. */
  readonly failures: number;
}

export interface LoadGenerator {
  readonly name: string;
  /** @throws Error if any request failed, because the result would be useless */
  run(load: Load): Promise<LoadResult>;
}

/** How much longer than the load a generator may run. */
const EXTRA_MS = 10_000;

/** Uses `wrk` if it is installed, else the development dependency `autocannon`. */
export function loadGenerator(session: Session): LoadGenerator {
  const version = /wrk \S+/.exec(String(spawnSync('wrk', ['--version'], { encoding: 'utf8' }).stdout ?? ''))?.[0];
  let files = 0;
  const fileWith = (text: string): string => {
    const path = join(session.directory, `load-${++files}`);
    writeFileSync(path, text);
    return path;
  };
  if (version === undefined) {
    const child = join(import.meta.dirname, 'autocannon-child.ts');
    return generator('autocannon', session, (load) => {
      if (load.isLikeClient) throw new Error('This load needs wrk. On Debian, run: apt-get install wrk');
      return [process.execPath, child, fileWith(JSON.stringify({ ...load, requests: requestsOf(load) }))];
    });
  }
  return generator(version, session, (load) => {
    const script = fileWith(wrkScript(fileWith(requestsOf(load).map(lineOf).join('')), load.isLikeClient));
    const { connections, seconds, urls } = load;
    const [first = ''] = urls;
    const amounts = ['--threads', `${urls.length}`, '--connections', `${connections}`, '--duration', `${seconds}s`];
    return ['wrk', ...amounts, '--script', script, first, '--', ...urls.map((url) => new URL(url).host)];
  });
}

function generator(name: string, session: Session, commandOf: (load: Load) => readonly string[]): LoadGenerator {
  return {
    name,
    run: async (load) => {
      const [command = '', ...args] = commandOf(load);
      const child = session.start(command, args, { stdio: ['ignore', 'pipe', 'inherit'] });
      const timer = setTimeout(() => child.kill('SIGKILL'), load.seconds * 1_000 + EXTRA_MS);
      let text = '';
      child.stdout?.setEncoding('utf8').on('data', (chunk: string) => {
        text += chunk;
      });
      await once(child, 'close');
      clearTimeout(timer);
      const line = text.split('\n').find((candidate) => candidate.startsWith('{"requestsPerSecond"'));
      if (line === undefined) throw new Error(`${name} on ${load.kind} ${load.urls.join(' ')} did not finish: ${text}`);
      const result = JSON.parse(line) as LoadResult;
      if (result.failures > 0) throw new Error(`${result.failures} of ${name}'s ${load.kind} requests failed`);
      return result;
    },
  };
}

function requestsOf({ kind, keySet, token, requests }: Load): readonly LoadRequest[] {
  const all = requests ?? Array.from({ length: KEYS }, (_none, at) => loadRequest(kind, at, keySet));
  return all.map((request) => ({
    ...request,
    headers: {
      ...(request.body !== undefined && { 'Content-Type': 'application/json' }),
      ...(token !== undefined && { Authorization: `Bearer ${token}` }),
      ...(requests === undefined && !kind.startsWith('etcd') && CLIENT_HEADERS),
      ...request.headers,
    },
  }));
}

function lineOf({ method, path, headers = {}, body = '' }: LoadRequest): string {
  const pairs = Object.entries(headers).map(([name, value]) => `${name}: ${value}|`);
  return `${method}\t${path}\t${pairs.join('')}\t${body}\n`;
}

/** Each response gives the session token for the next request, and the context for the next write of its key. */
const LIKE_CLIENT = `local session
local contexts = {}
function request()
  at = (at + 1) % count
  local method, path, headers, body = unpack(parts[at])
  headers["Meridian-Session"] = session
  if body then headers["Meridian-Context"] = contexts[path:match("/kv/([^?]+)")] end
  return wrk.format(method, path, headers, body)
end
function response(status, headers, body)
  session = headers["Meridian-Session"] or session
  contexts[body:match('"key":"([^"]+)"') or ""] = headers["Meridian-Context"]
end`;

/**
 * Builds all requests before the load, because the generator shares the CPU with the measured servers. Each server has
 * one thread, which requests its own part of the keys.
 */
function wrkScript(requests: string, isLikeClient = false): string {
  return `local threads = 0
function setup(thread)
  thread:set("number", threads)
  threads = threads + 1
end
local requests = {}
local parts = {}
local count = 0
local at = 0
function init(hosts)
  if #hosts > 1 then
    local host, port = hosts[number + 1]:match("^(.*):(%d+)$")
    wrk.thread.addr = wrk.lookup(host, port)[1]
  end
  local lines = {}
  for line in io.lines(${JSON.stringify(requests)}) do lines[#lines + 1] = line end
  local share = math.floor(#lines / #hosts)
  for line = number * share + 1, (number + 1) * share do
    local method, path, pairs, body = lines[line]:match("^(%S+)\\t(%S+)\\t([^\\t]*)\\t(.*)$")
    local headers = {}
    for name, value in pairs:gmatch("([^:]+): ([^|]*)|") do headers[name] = value end
    if body == "" then body = nil end
    parts[count] = { method, path, headers, body }
    requests[count] = wrk.format(method, path, headers, body)
    count = count + 1
  end
end
function request()
  at = (at + 1) % count
  return requests[at]
end
${isLikeClient ? LIKE_CLIENT : ''}
function done(summary, latency)
  local errors = summary.errors
  local failures = errors.connect + errors.read + errors.write + errors.status + errors.timeout
  io.write(string.format('{"requestsPerSecond":%.3f,"medianMs":%.6f,"failures":%d}\\n',
    summary.requests / summary.duration * 1e6, latency:percentile(50) / 1000, failures))
end
`;
}
