import { expect, it } from 'vitest';
import { validateAlertReceivers } from './alerts-section.ts';

const complain = (at: string, problem: string) => new Error(`${at}: ${problem}`);

it('takes URLs for alerts', () => {
  const receivers = { webhook: 'https://chat.example/secret', heartbeat: 'HTTP://127.0.0.1:8080/ping' };
  expect(validateAlertReceivers(receivers, complain)).toEqual(receivers);
});

it.each(['chat.example/secret', 'ftp://chat.example/secret', 'https://', '/secret'])(
  'rejects %s, and does not repeat it',
  (webhook) => {
    expect(() => validateAlertReceivers({ webhook }, complain)).toThrow(
      /^alerts\.webhook: expected a URL that begins with https:\/\/ or http:\/\/$/,
    );
  },
);
