import { hash } from 'node:crypto';
import type { Client } from '../client.ts';
import { remember } from '../door.ts';
import { OK, RedisError } from '../replies.ts';
import { keyOf } from '../values.ts';
import { answering, type Work } from '../work.ts';
import { type Commands, withoutKey } from './command.ts';
import { fingerprintOf, KNOWN_SCRIPTS } from './known-scripts.ts';
import { integerOf } from './numbers.ts';
import { refuse, withSubcommands } from './unsupported.ts';

/** Texts of known scripts that differ in their white space. A client sends a forgotten one again. */
const LOADED_MAX = 256;

export const SCRIPTS: Commands = {
  eval: withoutKey(
    -3,
    ([script = '', ...args], client) => running(client, 'eval', load(client, 'eval', script), args),
    'write',
  ),
  evalsha: withoutKey(-3, ([sha = '', ...args], client) => running(client, 'evalsha', sha, args), 'write'),
  script: withSubcommands('script', {
    load: ([script = ''], client) => load(client, 'script', script),
    exists: (shas, { door }) => shas.map((sha) => Number(door.scripts.has(sha.toLowerCase()))),
    flush: (_args, { door }) => {
      door.scripts.clear();
      return OK;
    },
  }),
  function: withSubcommands('function', { flush: () => OK, list: () => [] }),
};

/** Returns the hash by which the client can name it from now on. */
function load(client: Client, command: string, script: string): string {
  const fingerprint = fingerprintOf(script);
  if (!KNOWN_SCRIPTS.has(fingerprint))
    throw refuse(
      client,
      command,
      'Meridian runs no Lua. It knows only the scripts of some libraries for locks and rate limits',
    );
  const sha = hash('sha1', Buffer.from(script, 'latin1'));
  remember(client.door.scripts, sha, fingerprint, LOADED_MAX);
  return sha;
}

function running(client: Client, command: string, sha: string, [count = '', key, ...args]: readonly string[]): Work {
  const script = KNOWN_SCRIPTS.get(client.door.scripts.get(sha.toLowerCase()) ?? '');
  if (!script) return answering(new RedisError('NOSCRIPT No matching script. Please use EVAL.'));
  if (integerOf(count) !== 1n || key === undefined) throw refuse(client, command, 'a script must name exactly one key');
  return script(client.keyspace(), keyOf(key), args);
}
