import { expect, it } from 'vitest';
import { MeridianClient } from '../client.ts';
import { tokenOf } from '../watch/watched-node.testing.ts';
import { Session } from './session.ts';

const [US, EU, AP] = [tokenOf({ us: 1 }), tokenOf({ eu: 1 }), tokenOf({ ap: 1 })];

it('keeps only what a parallel response has added, if that is shorter', () => {
  const session = new Session(tokenOf({ us: 2, ap: 1 }));
  session.add(tokenOf({ us: 1, ap: 1, eu: 1 }), tokenOf({ us: 1, ap: 1 }), EU);
  expect(session.text).toBe(`${tokenOf({ us: 2, ap: 1 })},${EU}`);
});

it('sends fewer tokens after its headers were too large, but never half of one', () => {
  const session = new Session(`${US}, ${EU},${US}`);
  expect([session.toSend, session.sendLessThan(session.toSend)]).toEqual([`${US},${EU}`, true]);
  expect([session.toSend, session.sendLessThan(session.toSend)]).toEqual([US, false]);
});

it('repeats a read that could carry only a part of its session, with the token that has joined that part', async () => {
  const tokens = [US, EU, AP, tokenOf({ sa: 1 })];
  const joined = tokenOf({ us: 1, eu: 1 });
  const sent: (string | null)[] = [];
  const fetch: typeof globalThis.fetch = async (_url, init) => {
    if (sent.push(new Headers(init?.headers).get('meridian-session')) === 1) return new Response('', { status: 431 });
    return Response.json({}, { headers: { 'meridian-region': 'us', 'meridian-session': joined } });
  };
  await new MeridianClient({ endpoint: 'http://a', fetch, session: tokens.join() }).get('k');
  expect(sent).toEqual([tokens.join(), `${US},${EU}`, expect.stringContaining(joined)]);
});

it('keeps the newest token if it cannot read it', () => {
  const session = new Session(US);
  const ofLaterRelease = tokenOf({ us: 1 }, { eu: 1 });
  session.add(EU, undefined);
  session.add(ofLaterRelease, undefined);
  expect(session.text).toBe(ofLaterRelease);
});
