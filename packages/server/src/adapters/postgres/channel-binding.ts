// Enforces `channel_binding=require` (SCRAM channel binding) on PostgreSQL connections.

import { Client, type ClientConfig, type Connection } from 'pg';
import { PostgresFailure } from './failures.ts';
import type { PostgresSettings } from './settings.ts';

const CHANNEL_BINDING_MECHANISM = 'SCRAM-SHA-256-PLUS';
const INVALID_AUTHORIZATION = '28000';

/** The client class that every connection must use. The driver can prefer channel binding, but it cannot require it. */
export function clientClass({ channelBinding }: PostgresSettings): new (config?: ClientConfig) => Client {
  return channelBinding === 'require' ? ChannelBindingClient : Client;
}

class ChannelBindingClient extends Client {
  constructor(config?: ClientConfig) {
    super(config);
    requireBinding(this.connection);
  }
}

/**
 * Intercepts each message before the driver gets it. An event listener could not keep the driver from
 * sending the password, nor from handling the rest of a packet after an error.
 */
function requireBinding(connection: Connection): void {
  const emit = connection.emit.bind(connection);
  let isServerVerified = false;
  let hasFailed = false;
  connection.emit = (event: string | symbol, ...values: unknown[]): boolean => {
    if (hasFailed) return event === 'end' && emit(event);
    const problem = findBindingViolation(event, values[0], isServerVerified);
    if (problem !== undefined) {
      const message = `the database URL has channel_binding=require, but the server ${problem}; enable TLS and scram-sha-256 authentication on the server`;
      return connection.emit('error', new PostgresFailure('refused', message, INVALID_AUTHORIZATION));
    }
    if (event === 'error') {
      hasFailed = true;
      connection.stream.destroy();
    }
    // The driver verifies the server's proof within this call, and emits an error if it is wrong.
    if (event === 'authenticationSASLFinal') isServerVerified = true;
    return emit(event, ...values);
  };
}

function findBindingViolation(event: string | symbol, message: unknown, isServerVerified: boolean): string | undefined {
  switch (event) {
    case 'authenticationCleartextPassword':
    case 'authenticationMD5Password':
      return 'asks for the password without SCRAM';
    case 'authenticationSASL':
      return (message as { mechanisms: string[] }).mechanisms.includes(CHANNEL_BINDING_MECHANISM)
        ? undefined
        : `does not offer ${CHANNEL_BINDING_MECHANISM}`;
    case 'authenticationOk':
    case 'readyForQuery':
      return isServerVerified ? undefined : 'accepts the login without proving that it knows the password';
    default:
      return undefined;
  }
}
