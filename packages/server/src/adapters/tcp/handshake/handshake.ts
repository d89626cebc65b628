// The handshake in which two nodes authenticate each other with the cluster's secret, and agree on a protocol version.
// The *dialer* is the node that opened the connection, and the *listener* is the node that accepted it. In the failure
// texts, "it" is the other node. A connection's *purpose* says what it is for: urgent messages (`main`), bulk data, a
// route test, or a request to forward the connection to a third node (`relay`).

import { createHmac, timingSafeEqual } from 'node:crypto';
import { ByteWriter } from '@meridian/core/base/bytes';
import type { NodeName } from '@meridian/core/base/ids';
import { PREVIOUS_RELEASE, PROTOCOL_VERSION_MIN } from '@meridian/core/protocol/protocol';
import type { SpokenVersions } from '../../../ports/transport.ts';
import type { CertificateMode, Encryption } from '../../tls/peer-tls.ts';
import type { PeerFault } from '../metrics.ts';
import { isWeaker, requiredEncryption } from './encryption.ts';
import {
  type ConnectionPurpose,
  decodeHandshakeFrame,
  encodeHello,
  encodeProof,
  encodeRejection,
  type HandshakeFrame,
  type Hello,
  REJECTION_CODES,
  type RejectionReason,
  writePurpose,
} from './handshake-frames.ts';

/** What this node contributes to a handshake. */
export interface LocalHandshakeInfo {
  readonly versions: SpokenVersions;
  readonly cluster: string;
  readonly node: NodeName;
  /** Derived from the cluster's secret. Used for nothing else. */
  readonly key: Uint8Array;
  /** The keys derived from the cluster's other secrets. A listener accepts proofs made with them. */
  readonly otherKeys?: readonly Uint8Array[] | undefined;
  /** A new nonce for each handshake. */
  readonly nonce: string;
  readonly certificateMode: CertificateMode;
  /** What this connection uses. */
  readonly encryption: Encryption;
  isKnownPeer(node: string): boolean;
  /** Called for a dialer that has proved the secret, but is not a known peer. */
  onUnknownCaller?(node: string): void;
  /**
   * The remote address of this node's connection to `node`, used to detect two nodes with one name. `undefined` if
   * there is no connection, or if it is younger than the handshake timeout.
   */
  establishedPeerAddress?(node: string): string | undefined;
}

export type HandshakeStep =
  | { readonly kind: 'continue'; readonly reply: Uint8Array }
  /** Both sides have proved that they know the secret. `version` is the newest protocol version that both can use. */
  | {
      readonly kind: 'proved';
      readonly peer: NodeName;
      readonly version: number;
      /** The oldest protocol version that the peer accepts. */
      readonly peerOldestVersion: number;
      readonly purpose: ConnectionPurpose;
      readonly reply?: Uint8Array;
    }
  /** Both sides support `encryption`, but this connection does not use it. */
  | { readonly kind: 'needs-tls'; readonly encryption: Encryption }
  /**
   * The connection is rejected. `reason` is a code for the metrics, and `text` is for the log. `reply` gives the other
   * side the reason, if the reason may be disclosed.
   */
  | { readonly kind: 'failed'; readonly reason: PeerFault; readonly text: string; readonly reply?: Uint8Array };

/** Consumes the peer's frames, one after another, until a step is `proved` or `failed`. */
export interface Handshake {
  /** What the connection uses. */
  readonly encryption: Encryption;
  handleFrame(frame: Uint8Array): HandshakeStep;
}

export interface DialerHandshake extends Handshake {
  /** The first frame to send. */
  readonly firstFrame: Uint8Array;
}

/** Why a dialer connects. */
export interface DialIntent {
  readonly purpose: ConnectionPurpose;
  /**
   * Whether the connection is still wanted. Checked just before the dialer sends its proof, because on receiving the
   * proof, the listener drops its existing connection to this node.
   */
  readonly isStillWanted?: (() => boolean) | undefined;
}

/** The node with the smaller name connects to the other, so that each pair of nodes has one main connection. */
export function isDialer(self: string, other: string): boolean {
  return self < other;
}

/**
 * The handshake has four frames: the dialer's hello, the listener's hello, the dialer's proof, the listener's proof.
 * A proof is an HMAC with the cluster's key over the sender's role, both hellos and the connection's purpose. So it is only
 * valid for these two names, this cluster and version, and these two nonces. A replayed proof is useless, because the other
 * side's nonce is new. A node's own proof reflected back to it is useless too, because the roles differ. The dialer
 * authenticates first: before that, an unknown client can learn only the listener's name.
 * The listener's hello shows which encryption it supports. If this connection's is weaker, the dialer
 * reconnects, and the whole handshake runs inside TLS. A man in the middle cannot strip TLS: if the hello was
 * changed, the proofs do not match, because they cover it.
 */
export function dialerHandshake(self: LocalHandshakeInfo, to: NodeName, intent: DialIntent): DialerHandshake {
  const { purpose } = intent;
  const firstFrame = encodeHelloTo(to, self);
  let listenerHello: Uint8Array | undefined;
  let version = 0;
  let peerOldestVersion = 0;
  return {
    encryption: self.encryption,
    firstFrame,
    handleFrame: (bytes) => {
      const frame = decodeHandshakeFrame(bytes, self.versions);
      const peerRejection = parsePeerRejection(frame, self);
      if (peerRejection) return peerRejection;
      if (!listenerHello) {
        if (frame?.kind !== 'hello') return rejectUnexpectedFrame(frame, self);
        if (frame.cluster !== self.cluster) return rejectOtherCluster(frame, self);
        if (frame.from !== to || frame.to !== self.node)
          return failed(
            'wrong-node',
            `${quoted(frame.from)} responded instead of ${quoted(to)}; check the peer addresses in the cluster file`,
          );
        const encryption = requiredEncryption(self.certificateMode, frame);
        if (isWeaker(self.encryption, encryption)) return { kind: 'needs-tls', encryption };
        listenerHello = Uint8Array.from(bytes);
        version = newestCommonVersion(self, frame);
        peerOldestVersion = frame.versions.oldest;
        // A failed step needs a reason code. None fits an unwanted connection, so `version` stands in.
        if (intent.isStillWanted?.() === false) return failed('version', 'this node no longer needs the connection');
        return {
          kind: 'continue',
          reply: encodeProof(computeProof(self.key, 'dialer', firstFrame, listenerHello, purpose), purpose),
        };
      }
      if (frame?.kind !== 'proof') return rejectUnexpectedFrame(frame, self);
      if (!timingSafeEqual(frame.proof, computeProof(self.key, 'listener', firstFrame, listenerHello)))
        return failed('secret', `${quoted(to)} does not know the cluster's secret; give all nodes the same secret`);
      return { kind: 'proved', peer: to, version, peerOldestVersion, purpose };
    },
  };
}

export function listenerHandshake(self: LocalHandshakeInfo): Handshake {
  // The dialer's hello: `opening` is its bytes, which the proofs cover, and `hello` is its decoded form.
  let opening: Uint8Array | undefined;
  let hello: Hello | undefined;
  let listenerHello: Uint8Array | undefined;
  return {
    encryption: self.encryption,
    handleFrame: (bytes) => {
      const frame = decodeHandshakeFrame(bytes, self.versions);
      const peerRejection = parsePeerRejection(frame, self);
      if (peerRejection) return peerRejection;
      if (!hello || !opening || !listenerHello) {
        if (frame?.kind !== 'hello') return rejectUnexpectedFrame(frame, self);
        if (frame.cluster !== self.cluster) return rejectOtherCluster(frame, self);
        hello = frame;
        opening = Uint8Array.from(bytes);
        listenerHello = encodeHelloTo(frame.from, self);
        return { kind: 'continue', reply: listenerHello };
      }
      if (frame?.kind !== 'proof' || !frame.purpose) return rejectUnexpectedFrame(frame, self);
      const required = requiredEncryption(self.certificateMode, hello);
      if (isWeaker(self.encryption, required))
        return rejectionWithReply(
          self,
          'tls',
          required === 'certificates'
            ? `${quoted(hello.from)} has no certificate, which this node requires; set --peer-tls on that node`
            : `${quoted(hello.from)} does not use TLS`,
        );
      const hellos = [opening, listenerHello] as const;
      const key = findDialerKey(frame.proof, self, [...hellos, frame.purpose]);
      if (!key)
        return rejectionWithReply(
          self,
          'secret',
          `${quoted(hello.from)} does not know the cluster's secret; give all nodes the same secret`,
        );
      return admit(self, hello, frame.purpose, () => encodeProof(computeProof(key, 'listener', ...hellos)));
    },
  };
}

/** Finds the key that the dialer has used. During a secret rotation, it may be one of `otherKeys`. */
function findDialerKey(
  proof: Uint8Array,
  { key, otherKeys = [] }: LocalHandshakeInfo,
  signedParts: readonly [Uint8Array, Uint8Array, ConnectionPurpose],
): Uint8Array | undefined {
  return [key, ...otherKeys].find((one) => timingSafeEqual(proof, computeProof(one, 'dialer', ...signedParts)));
}

/**
 * Accepts or rejects a dialer whose proof is valid. The node names are checked only now, so that a client without the
 * secret cannot learn which nodes exist. `proof` builds the listener's own proof.
 */
function admit(
  self: LocalHandshakeInfo,
  hello: Hello,
  purpose: ConnectionPurpose,
  proof: () => Uint8Array,
): HandshakeStep {
  if (hello.to !== self.node)
    return rejectionWithReply(
      self,
      'wrong-node',
      `${quoted(hello.from)} wants to connect to ${quoted(hello.to)}, but this is ${quoted(self.node)}; check the peer addresses in its cluster file`,
    );
  if (!self.isKnownPeer(hello.from)) {
    self.onUnknownCaller?.(hello.from);
    return rejectionWithReply(
      self,
      'unknown-node',
      `this cluster has no node ${quoted(hello.from)}; add it or stop it`,
    );
  }
  const peer = hello.from as NodeName;
  if (isDialer(peer, self.node) || purpose.kind === 'relay')
    return {
      kind: 'proved',
      peer,
      version: newestCommonVersion(self, hello),
      peerOldestVersion: hello.versions.oldest,
      purpose,
      reply: proof(),
    };
  // Say this node is A, and B has dialed, although A has the smaller name. B does that only while it is disconnected,
  // to learn whether A would accept it. So if A already has a connection to a B, two nodes are named B.
  const existingAddress = self.establishedPeerAddress?.(peer);
  if (existingAddress !== undefined) return duplicateNameRejection(self, peer, existingAddress);
  return rejectionWithReply(
    self,
    'wrong-direction',
    `${quoted(peer)} must not connect: of two nodes, the one whose name sorts first opens the connection`,
  );
}

/** The rejection for an authenticated node while another node of that name is connected from `existingAddress`. */
export function duplicateNameRejection(
  self: LocalHandshakeInfo,
  name: NodeName,
  existingAddress: string,
): HandshakeStep {
  return rejectionWithReply(
    self,
    'second-node',
    `another node ${quoted(name)} is connected from ${existingAddress}; stop one of the two nodes with this name`,
  );
}

/**
 * Sends a hello, and passes the versions in the response to `onVersions`. It sends no proof, so the
 * other side never accepts the connection.
 */
export function versionQueryHandshake(
  self: LocalHandshakeInfo,
  to: NodeName,
  onVersions: (versions: SpokenVersions) => void,
): DialerHandshake {
  return {
    encryption: self.encryption,
    firstFrame: encodeHelloTo(to, self),
    handleFrame: (bytes) => {
      const frame = decodeHandshakeFrame(bytes, self.versions);
      if (frame?.kind === 'hello' && frame.cluster === self.cluster) onVersions(frame.versions);
      // A `refusal` frame is the peer's rejection. It has only the peer's newest version.
      if (frame?.kind === 'refusal' && frame.code === REJECTION_CODES.version)
        onVersions({ oldest: frame.version, newest: frame.version });
      return failed('version', 'the connection was opened only to ask for protocol versions');
    },
  };
}

function encodeHelloTo(
  to: string,
  { versions, cluster, node, nonce, certificateMode }: LocalHandshakeInfo,
): Uint8Array {
  return encodeHello({ versions, cluster, from: node, to, nonce, hasCertificates: certificateMode !== 'off' });
}

function newestCommonVersion(self: LocalHandshakeInfo, hello: Hello): number {
  return Math.min(self.versions.newest, hello.versions.newest);
}

function computeProof(
  key: Uint8Array,
  role: 'dialer' | 'listener',
  opening: Uint8Array,
  listenerHello: Uint8Array,
  purpose?: ConnectionPurpose,
): Uint8Array {
  const writer = new ByteWriter();
  writer.shortText(role);
  writer.blob(opening);
  writer.blob(listenerHello);
  if (purpose) writePurpose(writer, purpose);
  return createHmac('sha256', key).update(writer.take()).digest();
}

function rejectUnexpectedFrame(frame: HandshakeFrame | undefined, self: LocalHandshakeInfo): HandshakeStep {
  // A `foreign-hello` comes from a node that shares no protocol version with this node.
  if (frame?.kind === 'foreign-hello')
    return rejectionWithReply(self, 'version', versionMismatchText(frame.version, self));
  return failed('garbage', 'it did not send a handshake; check that only Meridian nodes use the peer port');
}

function rejectOtherCluster(hello: Hello, self: LocalHandshakeInfo): HandshakeStep {
  return rejectionWithReply(
    self,
    'cluster',
    `it belongs to cluster ${quoted(hello.cluster)}, this node to ${quoted(self.cluster)}; check the cluster name and peer addresses in both cluster files`,
  );
}

/** The prefix of the text for a rejection that the other side has sent. */
export const PEER_REJECTED_PREFIX = 'the peer refused: ';

const REJECTION_TEXTS: Readonly<Record<RejectionReason, string>> = {
  // Unused: `versionMismatchText` builds this text.
  version: '',
  cluster: 'it belongs to another cluster; check the cluster name and peer addresses in both cluster files',
  secret: 'this node does not know its secret; give all nodes the same cluster secret',
  'unknown-node': 'its cluster file has no node of this name; add this node to the cluster, or stop it',
  'wrong-node': 'it is not the node that was expected at this address; check the peer addresses in the cluster file',
  'wrong-direction': 'it opens the connection itself, because its name sorts first',
  tls: 'it requires a certificate; set --peer-tls at this node',
  'second-node': 'another node of the same name as this one is connected to it; stop one of the two',
};

/** If the frame is a rejection from the peer, returns the failed step with the peer's reason. */
function parsePeerRejection(frame: HandshakeFrame | undefined, self: LocalHandshakeInfo): HandshakeStep | undefined {
  if (frame?.kind !== 'refusal') return undefined;
  const reason = (Object.keys(REJECTION_CODES) as RejectionReason[]).find(
    (name) => REJECTION_CODES[name] === frame.code,
  );
  if (!reason)
    return failed(
      'garbage',
      `the peer refused, for reason ${frame.code}, which this release does not know; see the peer's log`,
    );
  const because = reason === 'version' ? versionMismatchText(frame.version, self) : REJECTION_TEXTS[reason];
  return failed(reason, `${PEER_REJECTED_PREFIX}${because}`);
}

function failed(reason: PeerFault, text: string): HandshakeStep {
  return { kind: 'failed', reason, text };
}

function rejectionWithReply(self: LocalHandshakeInfo, reason: RejectionReason, text: string): HandshakeStep {
  return { kind: 'failed', reason, text, reply: encodeRejection(self.versions.newest, reason) };
}

function versionMismatchText(version: number, self: LocalHandshakeInfo): string {
  const advice =
    version < PROTOCOL_VERSION_MIN
      ? `. Upgrade it to ${PREVIOUS_RELEASE} and finish that upgrade first, or stop all nodes and start them with this version`
      : '';
  return `it uses protocol version ${version}, this node ${supportedVersionsText(self)}${advice}`;
}

function supportedVersionsText({ versions: { oldest, newest } }: LocalHandshakeInfo): string {
  return oldest === newest ? `${newest}` : `${oldest} to ${newest}`;
}

/** Shortens a name from an unverified peer for the log. Decoding the hello has ensured that it is printable ASCII. */
function quoted(name: string): string {
  return JSON.stringify(name.length > 64 ? `${name.slice(0, 64)}...` : name);
}
