import { afterEach, describe, expect, it, vi } from 'vitest';
import { failureOf } from './fetch-failures.ts';

/**
 * `fetch` fails with an error whose `cause` is the real one, or with the real one itself, depending on the platform.
 */
const failed = (message: string, cause?: object) => {
  const error = new TypeError(message);
  return cause ? Object.assign(error, { cause: Object.assign(new Error('why'), cause) }) : error;
};

afterEach(() => {
  vi.unstubAllGlobals();
});

describe('failureOf', () => {
  it.each([
    ['Node', failed('fetch failed', { code: 'ECONNREFUSED' }), 'nothing listens there'],
    ['Node, while connecting', failed('fetch failed', { code: 'ETIMEDOUT', syscall: 'connect' }), 'why'],
    ['Node, before it connects', failed('fetch failed', { message: 'bad port' }), '`fetch` blocks this port'],
    ['Bun', Object.assign(failed('Unable to connect'), { code: 'ECONNREFUSED' }), 'nothing listens there'],
    [
      'Deno',
      failed('fetch failed', { message: 'error sending request: client error (Connect): Connection refused' }),
      'Connection refused',
    ],
  ])('knows that nothing was sent: %s', (_platform, error, reason) => {
    expect(failureOf(error)).toMatchObject({ reason, wasSent: false });
  });

  it.each([
    ['Node', failed('fetch failed', { code: 'UND_ERR_SOCKET' }), 'the connection broke'],
    ['Node, when a route is lost', failed('fetch failed', { code: 'EHOSTUNREACH', syscall: 'read' }), 'why'],
    [
      'Node, when a route is lost while it sends',
      failed('fetch failed', { code: 'EHOSTUNREACH', syscall: 'write' }),
      'why',
    ],
    ['Node, later', failed('fetch failed', { code: 'ETIMEDOUT', syscall: 'read' }), 'why'],
    [
      'Deno',
      failed('fetch failed', { message: 'client error (SendRequest): closed' }),
      'client error (SendRequest): closed',
    ],
    ['a browser', failed('Failed to fetch'), 'Failed to fetch'],
  ])('assumes that the request was sent: %s', (_platform, error, reason) => {
    expect(failureOf(error)).toMatchObject({ reason, wasSent: true });
  });

  it.each([
    [false, 'the server speaks http, not https'],
    [true, 'its response is not valid TLS'],
  ])('explains bytes that are not TLS by whether the connection was established (%s)', (wasSent, reason) => {
    const error = failed('fetch failed', { code: 'ERR_SSL_WRONG_VERSION_NUMBER' });
    expect(failureOf(error, wasSent)).toMatchObject({ reason, wasSent });
  });

  it('suggests a reason to a page, because the browser gives none', () => {
    vi.stubGlobal('location', { origin: 'http://shop.example' });
    expect(failureOf(failed('Failed to fetch')).reason).toContain('--cors-origins');
    expect(failureOf(failed('fetch failed', { code: 'ECONNRESET' })).reason).toBe('the connection broke');
  });
});
