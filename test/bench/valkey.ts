import { mkdtempSync } from 'node:fs';
import { join } from 'node:path';
import { eventually } from '../support/eventually.ts';
import { RespClient } from '../support/redis/resp-client.ts';
import { condaProgram } from '../support/system-packages.ts';
import type { Server } from './servers.ts';
import type { Session } from './session.ts';

/** Starts a Valkey that syncs each write to disk before it replies, as Meridian does. */
export async function startValkey(session: Session, port: number): Promise<Server> {
  const directory = mkdtempSync(join(session.directory, 'valkey-'));
  const settings = ['--port', `${port}`, '--bind', '127.0.0.1', '--dir', directory, '--save', ''];
  const durability = ['--appendonly', 'yes', '--appendfsync', 'always'];
  const program = condaProgram('valkey-server', 'valkey-server');
  const child = session.start(program, [...settings, ...durability], { stdio: 'ignore' });
  await eventually(async () => (await new RespClient(port).send('QUIT')) === '+OK', { what: 'Valkey' });
  return { url: `redis://127.0.0.1:${port}`, pid: child.pid ?? 0, stop: () => session.stop(child) };
}
