import type { NodeName } from '@meridian/core/base/ids';
import { describe, expect, it } from 'vitest';
import type { PeerConnection } from '../peer-connection.ts';
import type { PeerLink } from '../peer-link.ts';
import { RouteChoice } from './route-choice.ts';
import { RouteProbe } from './route-probe.ts';

/** Plays two minutes in which every handshake succeeds, but data crosses a route only while it `delivers`. Returns the changes of the route. */
function movesIf(delivers: (route: string, second: number) => boolean): { route: string; second: number }[] {
  let second = 0;
  const connect = (route = 'direct') => {
    let asked = 0;
    let echoes = 0;
    return {
      askForEcho: () => void asked++,
      close: () => {},
      get echoes() {
        if (delivers(route, second)) echoes = asked;
        return echoes;
      },
    } as unknown as PeerConnection;
  };
  const choice = new RouteChoice({
    relays: () => ['first', 'second'] as NodeName[],
    newProbe: (via) => new RouteProbe((onEnd) => onEnd(connect(via))),
  });
  const moves = [];
  for (let link = { bulk: connect() } as PeerLink; second < 120; second += 0.5) {
    const better = choice.tick(link, 0);
    if (!better) continue;
    link = { via: better.via, bulk: connect(better.via) } as PeerLink;
    moves.push({ route: better.via ?? 'direct', second });
  }
  return moves;
}

describe('the route to a peer', () => {
  it('goes around a link that fails, and returns soon after it is fixed', () => {
    const moves = movesIf((route, second) => route !== 'direct' || second >= 60);
    expect(moves.map(({ route }) => route)).toEqual(['first', 'direct']);
    expect(moves[0]?.second).toBeLessThan(5);
    expect(moves[1]?.second).toBeLessThan(63);
  });

  it('is not blamed for a peer that was away', () => {
    const choice = new RouteChoice({ relays: () => [], newProbe: () => new RouteProbe((onEnd) => onEnd()) });
    const link = {} as PeerLink;
    for (let silentTicks = 0; silentTicks < 10; silentTicks++) choice.tick(link, silentTicks);
    choice.tick(link, 0);
    expect(choice.isFailing).toBe(false);
  });

  it('passes over a relay that fails too', () => {
    expect(movesIf((route) => route === 'second').map(({ route }) => route)).toEqual(['second']);
  });

  it('leaves a relay that begins to fail', () => {
    const moves = movesIf((route, second) => route === 'second' || (route === 'first' && second < 30));
    expect(moves.map(({ route }) => route)).toEqual(['first', 'second']);
  });

  it.each([
    [1, 2],
    [1.5, 1.5],
    [2, 1],
    [2, 2],
    [3, 5],
    [5, 10],
  ])('stays away from a link that is down for %i s and up for %i s in turns', (down, up) => {
    const moves = movesIf((route, second) => route !== 'direct' || second % (down + up) >= down);
    expect(moves.at(-1)?.route).toBe('first');
    expect(moves.at(-1)?.second).toBeLessThan(40);
  });

  it('leaves a link that flaps quickly within ten seconds, and for good', () => {
    const moves = movesIf((route, second) => route !== 'direct' || second % 3 >= 1);
    expect(moves.map(({ route }) => route)).toEqual(['first']);
    expect(moves[0]?.second).toBeLessThan(10);
  });

  it('returns to a link that has flapped if all relays fail', () => {
    const moves = movesIf((route, second) => (route === 'direct' ? second >= 60 || second % 50 >= 10 : second < 70));
    expect(moves.map(({ route }) => route)).toEqual(['first', 'direct', 'first', 'direct']);
    expect(moves.at(-1)?.second).toBeGreaterThan(70);
    expect(moves.at(-1)?.second).toBeLessThan(76);
  });

  it('returns as soon as ever if the peer has paused before the outage', () => {
    const moves = movesIf((route, second) => second >= 10 && (route !== 'direct' || second < 50 || second >= 60));
    expect(moves.map(({ route }) => route)).toEqual(['first', 'direct']);
    expect(moves[1]?.second).toBeLessThan(63);
  });

  it.each([1, 2, 3, 10])('stays as it is if the peer pauses for %i s again and again', (pause) => {
    expect(movesIf((_route, second) => second % (pause + 3) >= pause)).toEqual([]);
  });
});
