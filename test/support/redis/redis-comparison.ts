import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { type Command, KEYS, pipelines, scripts, steps, watches } from './random-redis-commands.ts';
import { RespClient, type RespReply } from './resp-client.ts';

export interface Comparison {
  readonly ports: () => readonly [meridian: number, other: number];
  readonly namespace: string;
  readonly protocol: string;
  /** How many pipelines are compared, and half as many transactions and scripts. */
  readonly runs: number;
  /** Otherwise errors count by their first word, because their texts change between versions of Redis. */
  readonly comparesTexts: boolean;
}

/** Sends commands to one server, and returns each command with its reply. */
type Play<Case> = (client: RespClient, what: Case) => Promise<readonly unknown[]>;

/** Shows all that a case has left behind. */
const LOOK: readonly Command[] = [
  ...[...KEYS, 'number', 'numbers', 'one'].flatMap((key) =>
    ['GET', 'HGETALL', 'SMEMBERS', 'TTL'].map((name) => [name, key]),
  ),
  ['DBSIZE'],
];
const UNORDERED = /^(?:KEYS|HGETALL|HKEYS|HVALS|SMEMBERS|SUNION|SINTER|SDIFF)$/;

/** Tests that Meridian replies to seeded random commands as another server does. */
export function itRepliesAsTheOtherServer({ ports, namespace, protocol, runs, comparesTexts }: Comparison): void {
  /** Lists of members count without their order, and TTLs without the time that the test takes. */
  function compared([name = '']: Command, reply: RespReply | undefined): unknown {
    if (typeof reply === 'string' && /^-[A-Z]/.test(reply)) return comparesTexts ? reply : reply.split(' ')[0];
    if (name === 'TTL' && typeof reply === 'number' && reply > 0) return reply > 200_000 ? 'far' : 'near';
    if (!Array.isArray(reply) || !UNORDERED.test(name)) return reply;
    const entries = name === 'HGETALL' ? reply.flatMap((item, at) => (at % 2 ? [] : [[item, reply[at + 1]]])) : reply;
    return entries.toSorted((one, other) => (String(one) < String(other) ? -1 : 1));
  }
  const told = (commands: readonly Command[], replies: RespReply | undefined): readonly unknown[] =>
    Array.isArray(replies)
      ? commands.map((command, at) => [command.join(' '), compared(command, replies[at])])
      : [compared([], replies)];
  const sent: Play<readonly Command[]> = async (client, commands) => told(commands, await client.pipeline(...commands));

  async function expectSame<Case>(cases: fc.Arbitrary<Case>, numRuns: number, play: Play<Case>): Promise<void> {
    const both = ports().map((port) => new RespClient(port));
    expect(await both[0]?.send(`AUTH ${namespace} any`)).toBe('+OK');
    const replies = async (client: RespClient, what: Case) => {
      await client.pipeline(`HELLO ${protocol}`, 'FLUSHDB');
      return [...(await play(client, what)), ...(await sent(client, LOOK))];
    };
    const isSame = async (what: Case): Promise<void> => {
      const [own, expected] = await Promise.all(both.map((client) => replies(client, what)));
      expect(own).toEqual(expected);
    };
    await fc.assert(fc.property(cases, isSame), { numRuns });
  }

  it('replies to pipelines alike', () => expectSame(pipelines, runs, sent));

  it('replies to transactions alike', () =>
    expectSame(fc.tuple(steps, watches), runs / 2, async (client, [{ before, together }, { keys, meanwhile }]) => {
      const watch = keys.length === 0 ? [] : [['WATCH', ...keys]];
      const queuing = await sent(client, [...before, ...watch, ...meanwhile, ['MULTI'], ...together]);
      return [...queuing, ...told(together, await client.send('EXEC'))];
    }));

  it('replies to scripts alike', () =>
    expectSame(fc.tuple(steps, scripts), runs / 2, async (client, [{ before, together }, { keys, call }]) => {
      const first = await sent(client, before);
      const reply = await client.send(['EVAL', scriptOf(together, call), String(keys.length), ...keys]);
      return [...first, ...told(together, reply)];
    }));
}

/** A script that returns the replies of these commands. */
function scriptOf(commands: readonly Command[], call: string): string {
  const literal = (word: string): string =>
    `"${word.replace(/[^\w.-]/g, (byte) => `\\${String(byte.charCodeAt(0)).padStart(3, '0')}`)}"`;
  return `return {${commands.map((words) => `${call}(${words.map(literal).join(', ')})`).join(', ')}}`;
}
