import { expect } from 'vitest';
import { RespClient } from '../support/redis/resp-client.ts';

/** Sends the commands of lines like `GET greeting => "hello"` on one connection, and expects each reply, which is JSON. */
export async function playRedisSession(port: number, session: string): Promise<void> {
  const client = new RespClient(port);
  try {
    for (const line of session.match(/^[^#\n].*/gm) ?? []) {
      const [command = '', expected = ''] = line.split(' => ');
      const reply = await client.send(command);
      // Programs rely only on the first word of an error.
      const shown = typeof reply === 'string' && reply.startsWith('-') ? reply.split(' ')[0] : reply;
      expect(shown, `the reply to ${command}`).toEqual(JSON.parse(expected));
    }
  } finally {
    client.socket.destroy();
  }
}
