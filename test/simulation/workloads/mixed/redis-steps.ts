// The Redis commands, transactions and scripts on two keys.

import { createHash } from 'node:crypto';
import { type Choice, type Operation, type Operations, replyOf } from './operation.ts';
import { type Draft, Rejection } from './oracle/draft.ts';
import { netSteps } from './oracle/transaction.ts';
import type { Shown } from './oracle/values.ts';
import { entriesIn, inAnyOrder, stringIn } from './redis-model.ts';
import { play, redis, value, WORDINGS, type Words, withKey } from './redis-operations.ts';
import { FIELD_NAMES } from './service-operations.ts';

type Group = keyof typeof WORDINGS;
type Command = readonly [key: string, words: Words];
type Pair = Pick<Choice, 'key' | 'other'>;
type DraftOf = (key: string) => Draft;

function oneStep({ key, other }: Pair, commands: readonly (readonly string[])[], played: Operation['play']): Operation {
  return { ...redis([key, other], commands, played), isOneStep: true };
}

/** A step writes only the net effect of its commands. */
function net({ key, other }: Choice, played: Operation['play']): Operation['play'] {
  return (draftOf, told) => {
    const reply = played(draftOf, told);
    for (const draft of [key, other].map(draftOf)) draft.steps = netSteps(draft);
    return reply;
  };
}

function playingAll(commands: readonly Command[]): Operation['play'] {
  return (draftOf, told) => {
    const replies: readonly unknown[] = Array.isArray(told) ? told : [];
    return commands.map(([key, words], at) => replyOf(() => play(draftOf(key), words, replies[at])));
  };
}

/** One command for each key, and `more` for any of them. */
function someCommands(choice: Choice, groups: readonly Group[], more: number): readonly Command[] {
  const { key, other, random } = choice;
  const keys = [key, other, ...Array.from({ length: more }, () => random.pick([key, other]))];
  return keys.map((one) => [one, WORDINGS[random.pick(groups)](choice)]);
}

function queued(commands: readonly Command[]): readonly (readonly string[])[] {
  return [['MULTI'], ...commands.map(([key, words]) => withKey(key, words)), ['EXEC']];
}

/** It may run as a pipeline, whose writes the judge can tell apart only by their keys. So it has one command for each. */
function multi(choice: Choice, groups: readonly Group[]): Operation {
  const commands = someCommands(choice, groups, 0);
  const played = playingAll(commands);
  const operation = redis([choice.key, choice.other], queued(commands), net(choice, played));
  return { ...operation, playApart: played };
}

/** It waits between `WATCH` and `MULTI`, so that writes of other regions arrive and TTLs end. */
function watching(choice: Choice, groups: readonly Group[]): Operation {
  const { key, other, random } = choice;
  const commands = someCommands(choice, groups, random.below(3));
  const [watched, waitMs] = [random.pick([[key], [other], [key, other]]), random.pick([0, 30, 150])];
  const [watch, rest] = [['WATCH', ...watched], queued(commands)];
  return {
    ...oneStep(choice, [watch, ...rest], net(choice, playingAll(commands))),
    watched,
    send: async (frontEnds) => {
      await frontEnds.redis(watch);
      await frontEnds.sleep(waitMs);
      return frontEnds.redis(...rest);
    },
  };
}

/** Sends each of its arguments as a command, and returns all replies. */
const SENDS_ALL = `
  local replies = {}
  for at, line in ipairs(ARGV) do
    local words = {}
    for word in line:gmatch('%S+') do table.insert(words, word) end
    replies[at] = redis.pcall(unpack(words))
  end
  return replies`.replace(/\s+/g, ' ');

/** Sometimes `KEYS` lacks the second key, so that the step has to begin again. */
function scripted(choice: Choice, groups: readonly Group[], name = 'EVAL'): Operation {
  const { key, other, random } = choice;
  const commands = someCommands(choice, groups, random.below(3));
  const named = random.chance(0.3) ? [key] : [key, other];
  const args = [String(named.length), ...named, ...commands.map(([one, words]) => withKey(one, words).join(' '))];
  const sha = createHash('sha1').update(SENDS_ALL).digest('hex');
  const sent = random.chance(0.5)
    ? [[name, SENDS_ALL, ...args]]
    : [
        ['SCRIPT', 'LOAD', SENDS_ALL],
        [name.replace('EVAL', 'EVALSHA'), sha, ...args],
      ];
  const operation = oneStep(choice, sent, net(choice, playingAll(commands)));
  return { ...operation, text: `${name} ${args.join(', ')}` };
}

/** What it writes depends on a key that it only reads. */
const COUNTS_IF_OPEN =
  "if redis.call('EXISTS', KEYS[2]) == 0 then return 'closed' end return redis.call('INCR', KEYS[1])";

function countIfOpen(choice: Choice): Operation {
  const { key, other } = choice;
  const played = (draftOf: DraftOf) => (draftOf(other).winner ? play(draftOf(key), ['INCR']) : 'closed');
  return oneStep(choice, [['EVAL', COUNTS_IF_OPEN, '2', key, other]], net(choice, played));
}

function step(...groups: readonly Group[]): (choice: Choice) => Operation {
  return (choice) => choice.random.pick([multi, watching, scripted])(choice, groups);
}

function sourceIn({ winner }: Draft): Shown {
  if (!winner) throw new Rejection('ERR');
  return winner;
}

/** It replaces the new key without reading it. */
export function rename(choice: Pair): Operation {
  const { key, other } = choice;
  return oneStep(choice, [['RENAME', key, other]], (draftOf) => {
    const { value, endMs } = sourceIn(draftOf(key));
    draftOf(other).take({ kind: 'put', value, endMs });
    play(draftOf(key), ['DEL']);
    return '+OK';
  });
}

function renameIfFree(choice: Choice): Operation {
  const { key, other } = choice;
  return oneStep(choice, [['RENAMENX', key, other]], (draftOf) => {
    const { value, endMs } = sourceIn(draftOf(key));
    if (draftOf(other).winner) return 0;
    draftOf(other).take({ kind: 'put', value, endMs, context: 'read' });
    return play(draftOf(key), ['DEL']);
  });
}

function copy(choice: Choice): Operation {
  const { key, other, random } = choice;
  const mayReplace = random.chance(0.6);
  return oneStep(choice, [['COPY', key, other, ...(mayReplace ? ['REPLACE'] : [])]], (draftOf) => {
    const source = draftOf(key).winner;
    if (!source || (draftOf(other).winner && !mayReplace)) return 0;
    draftOf(other).take({ kind: 'put', value: source.value, endMs: source.endMs, context: 'read' });
    return 1;
  });
}

function somePairs(choice: Choice): readonly (readonly [key: string, text: string])[] {
  return [choice.key, choice.other].map((key) => [key, String(value(choice))]);
}

/** Like `MGET`, `SUNION` and `DEL`, it goes key by key where it cannot be one step. */
function mset(choice: Choice): Operation {
  const pairs = somePairs(choice);
  return redis([choice.key, choice.other], [['MSET', ...pairs.flat()]], (draftOf) => {
    for (const [key, to] of pairs) play(draftOf(key), ['SET', to]);
    return '+OK';
  });
}

function msetIfFree(choice: Choice): Operation {
  const pairs = somePairs(choice);
  return oneStep(choice, [['MSETNX', ...pairs.flat()]], (draftOf) => {
    if (pairs.some(([key]) => draftOf(key).winner)) return 0;
    for (const [key, to] of pairs) play(draftOf(key), ['SET', to]);
    return 1;
  });
}

function deleteBoth({ key, other }: Choice): Operation {
  return redis([key, other], [['DEL', key, other]], (draftOf) =>
    [key, other].reduce((sum, one) => sum + Number(play(draftOf(one), ['DEL'])), 0),
  );
}

function mget({ key, other }: Choice): Operation {
  const isString = ({ winner }: Draft) => winner?.value.type === 'text' || winner?.value.type === 'json';
  return redis([key, other], [['MGET', key, other]], (draftOf) =>
    [key, other].map(draftOf).map((draft) => (isString(draft) ? stringIn(draft) : null)),
  );
}

const COMBINATIONS = ['SUNION', 'SINTER', 'SDIFF'];

function combined(command: string, drafts: readonly Draft[]): readonly string[] {
  const [first = [], second = []] = drafts.map((draft) => Object.keys(entriesIn(draft, 'set')));
  if (command === 'SUNION') return [...new Set([...first, ...second])];
  return first.filter((member) => second.includes(member) === (command === 'SINTER'));
}

function combine({ key, other, random }: Choice): Operation {
  const command = random.pick(COMBINATIONS);
  return redis([key, other], [[command, key, other]], (draftOf) =>
    inAnyOrder(combined(command, [key, other].map(draftOf))),
  );
}

function store(choice: Choice): Operation {
  const { key, other, random } = choice;
  const [command, target] = [random.pick(COMBINATIONS), random.pick([key, other, other])];
  const played = (draftOf: DraftOf) => {
    const members = combined(command, [key, other].map(draftOf));
    play(draftOf(target), ['DEL']);
    return members.length > 0 ? play(draftOf(target), ['SADD', ...members]) : 0;
  };
  return oneStep(choice, [[`${command}STORE`, target, key, other]], net(choice, played));
}

function moveMember(choice: Choice): Operation {
  const { key, other, random } = choice;
  const member = random.pick(FIELD_NAMES);
  const played = (draftOf: DraftOf) => {
    if (!draftOf(key).winner) return 0;
    const [source = {}] = [key, other].map((one) => entriesIn(draftOf(one), 'set'));
    if (!(member in source)) return 0;
    play(draftOf(other), ['SADD', member]);
    return play(draftOf(key), ['SREM', member]);
  };
  return oneStep(choice, [['SMOVE', key, other, member]], net(choice, played));
}

export const REDIS_STEPS: Operations = {
  'step-counters': step('INCR', 'INCR', 'INCR', 'INCRBYFLOAT', 'EXPIRE', 'GET', 'SET', 'DEL'),
  'step-hashes': step('HSET', 'HSET', 'HDEL', 'HINCRBY', 'HGET', 'EXPIRE', 'DEL'),
  'step-sets': step('SADD', 'SADD', 'SREM', 'SMEMBERS', 'EXPIRE', 'DEL'),
  'step-strings': step('SET', 'SET', 'GETDEL', 'APPEND', 'GET', 'EXPIRE', 'PERSIST'),
  EVAL: countIfOpen,
  EVAL_RO: (choice) => scripted(choice, ['GET', 'TTL', 'EXISTS', 'HGET', 'SMEMBERS'], 'EVAL_RO'),
  RENAME: rename,
  RENAMENX: renameIfFree,
  COPY: copy,
  MSET: mset,
  MSETNX: msetIfFree,
  MGET: mget,
  'DEL-both': deleteBoth,
  SUNION: combine,
  SUNIONSTORE: store,
  SMOVE: moveMember,
};
