import { describe, expect, it } from 'vitest';
import { LinkTrust } from './link-trust.ts';

/** Plays a history such as `down 2, up 5`, counted in ticks. While the link is `relayed`, it is down and a relay works. */
function after(history: string): LinkTrust {
  const trust = new LinkTrust();
  for (const [state, ticks] of history.split(', ').map((step) => step.split(' ')))
    for (let tick = 0; tick < Number(ticks); tick++) trust.tick(state === 'up', state === 'relayed');
  return trust;
}

const TWO_OUTAGES = 'relayed 4, up 4, relayed 4';

describe('a direct link', () => {
  it.each([
    ['one long outage', 'relayed 50', false],
    ['two outages in which a relay worked', TWO_OUTAGES, true],
    ['two outages, of which the first may have been a pause of the peer', 'down 4, up 4, relayed 4', false],
    ['a second outage that is too short to blame', 'relayed 4, up 4, relayed 3', false],
    ['three outages, of which only the last is blamed', 'down 1, up 4, down 1, up 4, relayed 4', true],
    ['three short outages, none of which is blamed', 'down 1, up 4, down 1, up 4, relayed 3', false],
    ['any third outage, once an earlier one was blamed', 'relayed 4, up 4, down 1, up 4, relayed 1', true],
    ['outages in which no relay worked either', 'down 9, up 4, down 9, up 4, down 9', false],
    ['two outages that are three minutes apart', 'relayed 4, up 361, relayed 4', false],
  ])('after %s (%s) is avoided: %s', (_what, history, isAvoided) => {
    expect(after(history).isAvoided).toBe(isAvoided);
  });

  it.each([
    ['two outages', TWO_OUTAGES, 16],
    ['a long good period before its first outage', `up 100, ${TWO_OUTAGES}`, 16],
    ['a long good period between outages', 'relayed 4, up 30, relayed 4', 60],
    ['another outage before it has recovered', `${TWO_OUTAGES}, up 4, relayed 4`, 16],
    ['another outage after it has recovered', `${TWO_OUTAGES}, up 16, relayed 4`, 64],
  ])('after %s (%s) is trusted again once it has worked for %i ticks', (_what, history, ticks) => {
    expect([ticks - 1, ticks].map((up) => after(`${history}, up ${up}`).isAvoided)).toEqual([true, false]);
  });

  it('is not avoided for losing to a relay twice without an outage', () => {
    const trust = after('up 1');
    trust.blameDirectLink();
    trust.tick(false, false);
    trust.blameDirectLink();
    expect(trust.isAvoided).toBe(false);
  });

  it.each([
    ['one outage', 'down 1', false],
    ['a second outage of ten seconds', 'down 1, up 4, down 20', true],
    ['a longer second outage, since the peer may be down', 'down 1, up 4, down 21', false],
    ['working for less than twice its usual time', 'down 1, up 4, down 1, up 7', true],
    ['working for twice its usual time', 'down 1, up 4, down 1, up 8', false],
    ['working for twice its usual time, but still avoided', `${TWO_OUTAGES}, up 8`, true],
  ])('after %s (%s) is expected to fail again: %s', (_what, history, isSuspect) => {
    expect(after(history).isOutageLikely).toBe(isSuspect);
  });
});
