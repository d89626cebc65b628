import { expect, it } from 'vitest';
import { openResp } from '../resp.testing.ts';
import { expectTranscript } from '../transcript.testing.ts';

it('describes its settings and commands, and lets no setting be changed', () =>
  expectTranscript(`
    CONFIG GET MAXMEMORY* databases => ["databases" "16" "maxmemory" "0" "maxmemory-policy" "noeviction"]
    CONFIG SET maxmemory 1 => -UNSUPPORTED unknown command 'CONFIG SET'...
    CONFIG SET notify-keyspace-events KE maxmemory 1 => -UNSUPPORTED...
    CONFIG SET maxmemory => -ERR wrong number of arguments...
    COMMAND INFO MSET none => [["mset" -3 [+write] 1 -1 2 [] [] [] []] null]
    COMMAND INFO echo => [["echo" 2 [] 0 0 0 [] [] [] []]]
    COMMAND INFO => [["get" 2 [+readonly] 1 1 1 ...
    COMMAND => [["get" 2 ...
    COMMAND LIST => ["get" ...
    ROLE => ["master" 0 []]
  `));

it("tells the cluster's time in seconds and microseconds", async () => {
  const { connect, node } = await openResp();
  const [seconds, microseconds] = (await connect().send('TIME')) as string[];
  expect(Number(seconds) * 1_000 + Number(microseconds) / 1_000).toBe(node.nowMs);
});
