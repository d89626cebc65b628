import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { EXPLANATIONS, logCalls, logCallsIn, PAGE_FILE, pageOf } from './log-events.ts';

const calls = logCalls();

/** The demo, the manual or the audit log's readers match these messages, so they must not change. */
const FIXED_MESSAGES = {
  'audit.admin_action': 'administrative act',
  'audit.denials_suppressed': 'more refusals',
  'audit.denied': 'access refused',
  'audit.would_deny': 'access would be refused',
  'loss.detected': 'acknowledged writes may be lost with a majority of their replicas',
  'node.ready': 'ready',
  'store.directory_replaced': "the store's directory was replaced or deleted: exiting without a flush",
  'store.peer_incomplete': 'another store has lost rows; copy them back with: meridian layout refill …',
  'store.repaired': 'the other replicas have mended this store',
  'tracing.spans_dropped': 'spans did not reach the collector',
};

describe('log calls', () => {
  it('begin their fields with a literal code such as store.corrupt, and have a known level', () => {
    expect(calls.filter(({ event = '', levels }) => !/^[a-z_]+\.[a-z_]+$/.test(event) || !levels[0])).toEqual([]);
  });

  it('share a code only if they have the same message', () => {
    const messages = new Map(calls.map(({ event, message }) => [event, message]));
    expect(calls.filter(({ event, message }) => messages.get(event) !== message)).toEqual([]);
  });

  it('keep the messages that others match', () => {
    expect(Object.fromEntries(calls.map(({ event, message }) => [event, message]))).toMatchObject(FIXED_MESSAGES);
  });

  it('are found in each form that the server uses', () => {
    const source = `
      log?.warn({ event: 'a.b', peer }, \`down: \${reason}\`);
      const level = isBug ? 'error' : 'debug';
      context.log[level]({ event: 'a.c' }, 'failed');
      limitedLog.warn(key, fields, text);`;
    expect(logCallsIn('example.ts', source)).toMatchObject([
      { event: 'a.b', levels: ['warn'], message: 'down: …' },
      { event: 'a.c', levels: ['error', 'debug'], message: 'failed' },
      { event: undefined, levels: ['warn'], message: '…' },
    ]);
  });
});

describe('docs/reference/log-events.md', () => {
  it('is up to date', () => {
    expect(readFileSync(PAGE_FILE, 'utf8'), 'Run "npm run log-events".').toBe(pageOf(calls));
  });

  it('explains each event without a fixed message, and no event that it does not list', () => {
    expect(calls.filter(({ event = '', message }) => message === '…' && !EXPLANATIONS[event])).toEqual([]);
    const page = pageOf(calls);
    expect(Object.keys(EXPLANATIONS).filter((event) => !page.includes(`| \`${event}\` |`))).toEqual([]);
  });
});
