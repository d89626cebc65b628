import type { NodeName } from '@meridian/core/base/ids';
import { describe, expect, it } from 'vitest';
import { stub } from '../../../node/store/context.testing.ts';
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
      get echoesReturned() {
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

type ProbeResult = Partial<Pick<RouteProbe, 'goodTicks' | 'failures' | 'isAwaitingEcho' | 'isFailing'>>;
const GOOD = { goodTicks: 9 };
const FAILING = { goodTicks: 0, isFailing: true };
const linkVia = (via?: string) => stub<PeerLink>(via ? { via } : {});

/** A choice whose probes report the `results` of their routes. `probed` holds the routes whose probes are running. */
function choiceWith(results: Record<string, ProbeResult>, relays = ['first', 'second']) {
  const probed = new Set<string>();
  const choice = new RouteChoice({
    relays: () => relays as NodeName[],
    newProbe: (via) => {
      const route = via ?? 'direct';
      const probe = { goodTicks: 0, failures: 0, isAwaitingEcho: false, isFailing: false };
      const tick = () => {
        probed.add(route);
        Object.assign(probe, { isAwaitingEcho: false, isFailing: false }, results[route]);
      };
      return stub<RouteProbe>(Object.assign(probe, { tick, stop: () => void probed.delete(route) }));
    },
  });
  /** Returns the route that the last of these ticks asks for. */
  const run = (ticks: number, link: PeerLink | undefined, stuckTicks = 0) => {
    const last = Array.from({ length: ticks }, () => choice.tick(link, stuckTicks)).at(-1);
    return last ? (last.via ?? 'direct') : 'stay';
  };
  return { choice, probed, results, run };
}

describe('the probes of the routes to a peer', () => {
  it.each([
    [undefined, 1, []],
    [undefined, 2, ['direct', 'first']],
    ['first', 1, ['direct']],
    ['first', 2, ['direct', 'first', 'second']],
  ])('with the relay %s and %i ticks without a response are %j', (via, stuckTicks, routes) => {
    const { probed, run } = choiceWith({});
    run(1, linkVia(via), stuckTicks);
    expect([...probed]).toEqual(routes);
  });

  it.each([
    ['do not start at the first reconnect', [1, 1], 0],
    ['start at the second reconnect within ten seconds', [1, 19, 1], 2],
    ['do not start at reconnects that are further apart', [1, 20, 1], 0],
  ])('%s', (_what, lifetimes, count) => {
    const { probed, run } = choiceWith({});
    for (const ticks of lifetimes) run(ticks, linkVia());
    expect(probed.size).toBe(count);
  });

  it('continue after a reconnect on the same route, and end after a move to a relay', () => {
    const { probed, run } = choiceWith({});
    run(30, linkVia(), 2);
    run(20, linkVia());
    run(1, linkVia(), 2);
    run(1, linkVia());
    expect([...probed]).toEqual(['direct', 'first']);
    run(1, linkVia('first'));
    expect([...probed]).toEqual(['direct']);
  });

  it.each([
    ['keep running if a relay could take over', ['first'], undefined, ['direct', 'first']],
    ['end if there is no relay', [], undefined, []],
    ['cover only that link once a relay has taken over', ['first'], 'first', ['direct']],
  ])('after repeated outages of the direct link %s', (_what, relays, via, routes) => {
    const { probed, run } = choiceWith({ direct: GOOD }, relays);
    const link = linkVia();
    for (const stuckTicks of [2, 0, 2]) run(stuckTicks ? 1 : 30, link, stuckTicks);
    run(25, via ? linkVia(via) : link);
    expect([...probed]).toEqual(routes);
  });
});

describe('a stalled connection', () => {
  const WAITING = { ...GOOD, isAwaitingEcho: true };

  it.each([
    ['moves to a relay if only the relay delivers', FAILING, GOOD, 'first'],
    ['moves to a relay if only the direct echoes are slow', WAITING, GOOD, 'first'],
    ['stays if the echoes are slow on both routes', WAITING, WAITING, 'stay'],
    ['stays if both routes deliver', GOOD, GOOD, 'stay'],
    ['stays if neither route delivers', FAILING, FAILING, 'stay'],
  ])('%s', (_what, direct, first, route) => {
    const { run } = choiceWith({ direct, first });
    const link = linkVia();
    expect([run(3, link, 2), run(1, link, 2)]).toEqual(['stay', route]);
  });

  it.each([
    ['is replaced after four seconds if its route delivers', GOOD, 'direct'],
    ['is kept while its route does not deliver', FAILING, 'stay'],
  ])('for bulk data %s', (_what, direct, route) => {
    const { run } = choiceWith({ direct });
    const link = stub<PeerLink>({ bulk: { echoesReturned: 0, askForEcho: () => {} } });
    expect([run(8, link), run(1, link)]).toEqual(['stay', route]);
  });
});

describe('a route whose probe does not deliver', () => {
  it.each([
    ['is reported after two failures while the peer sends data', [1, 2], true, 0, true],
    ['is not reported after one failure', [1, 1, 1], true, 0, false],
    ['is not reported while the peer is silent', [1, 2], true, 2, false],
    ['is not reported while the peer is down', [1, 2], false, 0, false],
  ])('%s', (_what, counts, isUp, stuckTicks, isFailing) => {
    const { choice, results, run } = choiceWith({});
    const link = linkVia();
    run(1, link, 2);
    for (const failures of counts) {
      results.direct = { failures };
      run(1, isUp ? link : undefined, stuckTicks);
    }
    expect(choice.isFailing).toBe(isFailing);
    results.direct = GOOD;
    run(1, link);
    expect(choice.isFailing).toBe(false);
  });
});

describe('a direct link that has failed twice while a relay worked', () => {
  function afterOutages() {
    const played = choiceWith({});
    const link = linkVia('first');
    for (const direct of [FAILING, GOOD, FAILING]) {
      played.results.direct = direct;
      played.run(4, link);
    }
    played.results.direct = GOOD;
    return { ...played, link };
  }

  it.each([
    ['is not used while the relay delivers', GOOD, 'stay'],
    ["is not used while the relay's probe has no result", {}, 'stay'],
    ['is used if the relay fails', FAILING, 'direct'],
  ])('%s', (_what, first, route) => {
    const { results, run, link } = afterOutages();
    results.first = first;
    expect(run(1, link, 2)).toBe(route);
  });

  it('does not make traffic move between relays that both deliver', () => {
    const { results, run, link } = afterOutages();
    Object.assign(results, { first: GOOD, second: GOOD });
    expect(run(1, link, 2)).toBe('stay');
  });

  it.each([
    ['is left again for a stable relay', GOOD, 'first'],
    ['is not left for a relay that has only just begun to deliver', { goodTicks: 3 }, 'stay'],
    ['is not left for a relay whose probe has failed before', { ...GOOD, failures: 1 }, 'stay'],
  ])('and has got the traffic back through a reconnect %s', (_what, first, route) => {
    const { results, run } = afterOutages();
    results.first = first;
    expect(run(1, linkVia())).toBe(route);
  });

  it.each([
    ['still recovers on time if the connection is briefly gone', 3, 'direct'],
    ['starts its wait again if the connection is gone for longer', 4, 'stay'],
  ])('%s', (_what, ticks, route) => {
    const { results, run, link } = afterOutages();
    run(10, link);
    results.direct = FAILING;
    run(ticks, undefined);
    results.direct = GOOD;
    expect(run(6, linkVia('first'))).toBe(route);
  });
});
