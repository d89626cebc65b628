import type { AccessRules } from '@meridian/core/cluster/access/access-rules';
import type { RateLimits } from '@meridian/core/cluster/access/rate-limits';
import { onTestFinished } from 'vitest';
import { RespClient } from '../../../../test/support/redis/resp-client.ts';
import { inThreadLua } from '../adapters/lua/in-thread-lua.testing.ts';
import { sha256 } from '../adapters/system/sha256.ts';
import { systemClock } from '../adapters/system/system-clock.ts';
import { systemRandom } from '../adapters/system/system-random.ts';
import { ClosedAccess, openAccess } from '../node/access/closed-access.ts';
import { RequestLimiter } from '../node/rate-limits/request-limits.ts';
import type { Service } from '../node/service/service.ts';
import { type NodeSetup, SimulatedNode } from '../node/simulated-node.testing.ts';
import type { ScriptEngine } from '../ports/scripts.ts';
import type { RespLimits } from './limits.ts';
import { RespServer } from './server.ts';

export interface Opening {
  readonly limits?: Partial<RespLimits>;
  /** Default: every client may do everything. */
  readonly rules?: AccessRules;
  readonly rateLimits?: RateLimits;
  /** Default: one without threads, which cannot end a script. */
  readonly lua?: ScriptEngine;
  readonly shedsClients?: () => boolean;
  /** Default: the one node `us-east-1`. */
  readonly regions?: NodeSetup['regions'];
  /** A node that already runs, in place of a new one. */
  readonly node?: SimulatedNode;
}

const SETTINGS = {
  valueBytesMax: 8 * 1024 * 1024,
  connectionsMax: 100,
  connectionsPerAddressMax: 100,
  operationTimeoutMs: 60_000,
  queueMsMax: 0,
};

/** Starts a Redis port in front of a simulated node, until the test ends. */
export async function openResp(opening: Opening = {}) {
  const { limits, rules, rateLimits, shedsClients, regions, lua = inThreadLua } = opening;
  const node = opening.node ?? (await SimulatedNode.start({ accessRules: rules, regions }));
  const { service } = node;
  const logged: string[] = [];
  const write = (fields: object, event: string) => void logged.push(`${event} ${JSON.stringify(fields)}`);
  const errors: string[] = [];
  const error = (fields: object, event: string): void => {
    write(fields, event);
    errors.push(logged.at(-1) as string);
  };
  const log = { debug: write, info: write, warn: write, error };
  const parts = {
    log,
    clock: systemClock,
    sha256,
    clusterClock: systemClock,
    readTokens: () => Promise.resolve(),
    hasLeft: () => false,
  };
  const access = rules ? new ClosedAccess(service, rules, parts) : openAccess(service);
  const requestLimits = rateLimits && new RequestLimiter(rateLimits, systemClock, log);
  const server = new RespServer({
    access,
    requestLimits,
    clock: { wallMs: () => node.nowMs },
    random: systemRandom,
    lua,
    shedsClients,
    log,
    version: 'test',
    limits: { ...SETTINGS, ...limits },
  });
  const { port } = await server.listen('127.0.0.1', 0);
  onTestFinished(async () => {
    await server.stop(0);
    access.stop();
  });
  return { server, node, service, access, logged, errors, port, connect: () => new RespClient(port) };
}

/** Lets writes of the service wait. `begun` has their keys, and `release` lets the first one go on that waits. */
export function holdWrites({ keyValues, severalKeys }: Service) {
  const begun: string[] = [];
  const waiting: (() => void)[] = [];
  const held = (key: string) =>
    new Promise<void>((resolve) => {
      begun.push(key);
      waiting.push(resolve);
    });
  const [put, update] = [keyValues.put.bind(keyValues), keyValues.update.bind(keyValues)];
  keyValues.put = (...args) => held(args[1]).then(() => put(...args));
  keyValues.update = (namespace, key, updater, options) => {
    const decide: typeof updater.decide = async (...found) => {
      const updated = await updater.decide(...found);
      await held(key);
      return updated;
    };
    return update(namespace, key, { ...updater, decide }, options);
  };
  const updateAll = severalKeys.update.bind(severalKeys);
  severalKeys.update = (namespace, keys, updater, options) => {
    const decide: typeof updater.decide = async (...found) => {
      const updated = await updater.decide(...found);
      await held(keys.read.join());
      return updated;
    };
    return updateAll(namespace, keys, { decide }, options);
  };
  return { begun, release: (at = 0) => waiting.splice(at, 1)[0]?.() };
}
