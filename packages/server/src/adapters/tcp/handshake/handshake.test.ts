import type { NodeName } from '@meridian/core/base/ids';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { deriveKey } from '../../system/derive-key.ts';
import { systemRandom } from '../../system/system-random.ts';
import type { CertificateMode, Encryption } from '../../tls/peer-tls.ts';
import { dialerHandshake, type HandshakeStep, type LocalHandshakeInfo, listenerHandshake } from './handshake.ts';
import { encodeHello, encodeProof, encodeRejection, NONCE_CHARS } from './handshake-frames.ts';
import { firstConnection } from './intents.testing.ts';

const A = 'a' as NodeName;
const B = 'b' as NodeName;
const KEY = deriveKey('secret', 'peers');

function self(node: string, change: Partial<LocalHandshakeInfo> = {}): LocalHandshakeInfo {
  return {
    versions: { oldest: 9, newest: 10 },
    cluster: 'shop',
    node: node as NodeName,
    key: KEY,
    nonce: systemRandom.id(NONCE_CHARS),
    certificateMode: 'off',
    encryption: 'secret',
    isKnownPeer: (name) => ['a', 'b', 'c'].includes(name),
    ...change,
  };
}

function replyOf(step: HandshakeStep): Uint8Array {
  if (!('reply' in step) || !step.reply) throw new Error(`no reply: ${JSON.stringify(step)}`);
  return step.reply;
}

/** Runs a handshake between two nodes. Returns how it ended for each. */
function converse(
  dialer: LocalHandshakeInfo,
  to: string,
  listener: LocalHandshakeInfo,
): { atDialer: string; atListener: string } {
  const there = listenerHandshake(listener);
  const here = dialerHandshake(dialer, to as NodeName, firstConnection());
  let atListener: HandshakeStep = there.handleFrame(here.firstFrame);
  let atDialer: HandshakeStep = { kind: 'continue', reply: here.firstFrame };
  while ('reply' in atListener && atListener.reply) {
    atDialer = here.handleFrame(atListener.reply);
    if (!('reply' in atDialer) || !atDialer.reply || atListener.kind !== 'continue') break;
    atListener = there.handleFrame(atDialer.reply);
  }
  return { atDialer: told(atDialer), atListener: told(atListener) };
}

function told(step: HandshakeStep): string {
  if (step.kind === 'failed') return `${step.reason}: ${step.text}`;
  if (step.kind === 'needs-tls') return `needs ${step.encryption}`;
  return step.kind === 'proved' ? `proved ${step.peer}, version ${step.version}` : step.kind;
}

describe('the handshake', () => {
  it('proves each node to the other', () => {
    expect(converse(self('a'), 'b', self('b'))).toEqual({
      atDialer: 'proved b, version 10',
      atListener: 'proved a, version 10',
    });
  });

  it('works while the secret is changed at one node after the other', () => {
    const [old, next] = [KEY, deriveKey('next', 'peers')];
    const steps = [{ key: old }, { key: old, otherKeys: [next] }, { key: next, otherKeys: [old] }, { key: next }];
    const meet = (one: number, other: number) => converse(self('a', steps[one]), 'b', self('b', steps[other]));
    const proved = { atDialer: 'proved b, version 10', atListener: 'proved a, version 10' };
    for (let step = 0; step < steps.length; step++)
      for (const other of [step - 1, step, step + 1].filter((at) => steps[at]))
        expect(meet(step, other), `${step} and ${other}`).toEqual(proved);
    expect(meet(0, 3).atListener).toMatch(/^secret: /);
  });

  it('agrees on the newest version that both can use', () => {
    const old = { versions: { oldest: 9, newest: 9 } };
    const next = { versions: { oldest: 10, newest: 12 } };
    for (const [here, there, version] of [
      [old, {}, 9],
      [{}, old, 9],
      [next, {}, 10],
      [{}, next, 10],
    ] as const)
      expect(converse(self('a', here), 'b', self('b', there))).toEqual({
        atDialer: `proved b, version ${version}`,
        atListener: `proved a, version ${version}`,
      });
  });

  it('reports at both ends that there is no common version', () => {
    const [old, today] = [{ versions: { oldest: 14, newest: 18 } }, { versions: { oldest: 19, newest: 20 } }];
    expect(converse(self('a', old), 'b', self('b', today))).toEqual({
      atDialer: 'version: the peer refused: it uses protocol version 20, this node 14 to 18',
      atListener:
        'version: it uses protocol version 18, this node 19 to 20. Upgrade it to 0.12.0 and finish that upgrade first, or stop all nodes and start them with this version',
    });
    expect(converse(self('a', today), 'b', self('b', old)).atListener).toBe(
      'version: it uses protocol version 19, this node 14 to 18',
    );
  });

  it('rejects a proof that names no purpose', () => {
    const [there, here] = [listenerHandshake(self('b')), dialerHandshake(self('a'), B, firstConnection())];
    there.handleFrame(here.firstFrame);
    expect(told(there.handleFrame(encodeProof(new Uint8Array(32))))).toMatch(/^garbage: /);
  });

  const nodeWith = (name: string, certificateMode: CertificateMode, encryption: Encryption) =>
    self(name, { encryption, certificateMode, versions: { oldest: 19, newest: 19 } });

  it.each([
    ['off', 'off', 'none', 'needs secret'],
    ['off', 'accept', 'none', 'needs secret'],
    ['accept', 'off', 'none', 'needs secret'],
    ['accept', 'accept', 'none', 'needs certificates'],
    ['accept', 'accept', 'secret', 'needs certificates'],
    ['accept', 'require', 'none', 'needs certificates'],
    ['off', 'accept', 'secret', 'proved b, version 19'],
    ['require', 'accept', 'certificates', 'proved b, version 19'],
    ['off', 'require', 'secret', 'tls: the peer refused: it requires a certificate; set --peer-tls at this node'],
  ] as const)('from "%s" to "%s" with the encryption %s: %s', (here, there, encryption, atDialer) => {
    expect(converse(nodeWith('a', here, encryption), 'b', nodeWith('b', there, encryption)).atDialer).toBe(atDialer);
  });

  it('rejects a dialer that goes on without TLS', () => {
    expect(converse(nodeWith('a', 'off', 'secret'), 'b', nodeWith('b', 'off', 'none')).atListener).toMatch(
      /^tls: "a" does not use TLS/,
    );
  });

  it('fails if somebody on the way hides that both sides have certificates', () => {
    const there = listenerHandshake(nodeWith('b', 'accept', 'secret'));
    const here = dialerHandshake(nodeWith('a', 'accept', 'secret'), B, firstConnection());
    const response = Buffer.from(replyOf(there.handleFrame(here.firstFrame)));
    response.write('~019', response.lastIndexOf('+019'));
    const proof = replyOf(here.handleFrame(response));
    expect(there.handleFrame(proof).kind).toBe('failed');
  });

  it('reads the version of a hello whatever follows it', () => {
    const hello = encodeHello({
      versions: { oldest: 700, newest: 700 },
      cluster: '',
      from: '',
      to: '',
      nonce: '',
      hasCertificates: false,
    });
    const step = listenerHandshake(self('b')).handleFrame(Buffer.concat([hello, Buffer.alloc(100, 0xff)]));
    expect(told(step)).toBe('version: it uses protocol version 700, this node 9 to 10');
  });

  it('rejects another cluster at both ends, and names its own cluster only in its own log', () => {
    expect(converse(self('a', { cluster: 'bank' }), 'b', self('b'))).toEqual({
      atDialer:
        'cluster: the peer refused: it belongs to another cluster; check the cluster name and peer addresses in both cluster files',
      atListener:
        'cluster: it belongs to cluster "bank", this node to "shop"; check the cluster name and peer addresses in both cluster files',
    });
  });

  it('rejects another secret', () => {
    const stranger = { key: deriveKey('guess', 'peers') };
    expect(converse(self('a', stranger), 'b', self('b'))).toEqual({
      atDialer: 'secret: the peer refused: this node does not know its secret; give all nodes the same cluster secret',
      atListener: 'secret: "a" does not know the cluster\'s secret; give all nodes the same secret',
    });
  });

  it('rejects names that are not in the cluster, after the proof', () => {
    expect(converse(self('aa'), 'b', self('b')).atListener).toBe(
      'unknown-node: this cluster has no node "aa"; add it or stop it',
    );
    const other = deriveKey('guess', 'peers');
    expect(converse(self('aa', { key: other }), 'b', self('b')).atListener).toMatch(/^secret: /);
    expect(converse(self('x'.repeat(200)), 'b', self('b')).atListener.length).toBeLessThan(130);
  });

  it('rejects a dialer that wants another node, or that should not connect itself', () => {
    expect(converse(self('a'), 'c', self('b')).atDialer).toBe(
      'wrong-node: "b" responded instead of "c"; check the peer addresses in the cluster file',
    );
    expect(converse(self('c'), 'b', self('b')).atListener).toBe(
      'wrong-direction: "c" must not connect: of two nodes, the one whose name sorts first opens the connection',
    );
    expect(converse(self('b'), 'b', self('b')).atListener).toMatch(/^wrong-direction: /);
  });

  it('accepts no proof from an earlier handshake', () => {
    const listener = () => listenerHandshake(self('b'));
    const dialer = dialerHandshake(self('a'), B, firstConnection());
    const first = listener();
    const proof = replyOf(dialer.handleFrame(replyOf(first.handleFrame(dialer.firstFrame))));
    expect(told(first.handleFrame(proof))).toBe('proved a, version 10');
    const second = listener();
    second.handleFrame(dialer.firstFrame);
    expect(told(second.handleFrame(proof))).toMatch(/^secret: /);
  });

  it('does not accept its own frames, sent back or passed on to a second handshake with it', () => {
    const dialer = dialerHandshake(self('a'), B, firstConnection());
    expect(told(dialer.handleFrame(dialer.firstFrame))).toMatch(/^wrong-node: /);
    const nonce = systemRandom.id(NONCE_CHARS);
    const forged = encodeHello({
      versions: { oldest: 9, newest: 10 },
      cluster: 'shop',
      from: 'b',
      to: 'a',
      nonce,
      hasCertificates: false,
    });
    const victim = dialerHandshake(self('a'), B, firstConnection());
    const proof = replyOf(victim.handleFrame(forged));
    expect(told(victim.handleFrame(proof))).toMatch(/^secret: /);
  });

  it('succeeds only if no frame was changed on the way', async () => {
    const flips = fc.record({ frame: fc.nat({ max: 3 }), at: fc.nat(), bit: fc.nat({ max: 7 }) });
    await fc.assert(
      fc.property(flips, ({ frame, at, bit }) => {
        let count = 0;
        const through = (bytes: Uint8Array): Uint8Array => {
          if (count++ !== frame) return bytes;
          const changed = bytes.slice();
          changed[at % bytes.length] = (changed[at % bytes.length] as number) ^ (1 << bit);
          return changed;
        };
        const there = listenerHandshake(self('b'));
        const here = dialerHandshake(self('a'), B, firstConnection());
        let step = there.handleFrame(through(here.firstFrame));
        if (step.kind === 'continue') step = here.handleFrame(through(step.reply));
        if (step.kind === 'continue') step = there.handleFrame(through(step.reply));
        if (step.kind === 'proved') step = here.handleFrame(through(replyOf(step)));
        expect(step.kind).toBe('failed');
      }),
      { numRuns: 3_000 },
    );
  });

  it('fails for frames in the wrong order, and for other bytes', async () => {
    const proof = encodeProof(new Uint8Array(32));
    expect(told(listenerHandshake(self('b')).handleFrame(proof))).toMatch(/^garbage: /);
    const greeted = listenerHandshake(self('b'));
    const { firstFrame } = dialerHandshake(self('a'), B, firstConnection());
    greeted.handleFrame(firstFrame);
    expect(told(greeted.handleFrame(firstFrame))).toMatch(/^garbage: /);
    expect(told(dialerHandshake(self('a'), B, firstConnection()).handleFrame(proof))).toMatch(/^garbage: /);
    expect(
      told(dialerHandshake(self('a'), B, firstConnection()).handleFrame(encodeRejection(10, 'unknown-node'))),
    ).toMatch(/^unknown-node: the peer refused/);
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 200 }), (bytes) => {
        for (const shake of [
          listenerHandshake(self('b')),
          dialerHandshake(self('a'), B, firstConnection()),
          dialerHandshake(self(A), B, firstConnection()),
        ])
          expect(told(shake.handleFrame(bytes))).toMatch(/^garbage: /);
      }),
    );
  });
});
