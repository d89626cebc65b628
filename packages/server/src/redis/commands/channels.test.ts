import { it } from 'vitest';
import { openResp } from '../resp.testing.ts';
import { expectReplies, expectTranscript } from '../transcript.testing.ts';

it('lets a script publish no more than a command may hold', () =>
  expectTranscript(
    `
      EVAL "for i = 1, 3 do redis.call('publish', 'c', 'm') end" 0 => null
      EVAL "for i = 1, 4 do redis.call('publish', 'c', 'm') end" 0 => -VALUE_TOO_LARGE...
    `,
    { limits: { commandBytesMax: 1_000 } },
  ));

it('tells which channels, patterns and shard channels have subscribers', async () => {
  const { connect } = await openResp();
  await connect().pipeline('SUBSCRIBE news', 'SUBSCRIBE notes', 'PSUBSCRIBE n*', 'SSUBSCRIBE shard');
  await expectReplies(
    connect(),
    `
      PUBSUB CHANNELS n?ws => ["news"]
      PUBSUB NUMSUB news shard => ["news" 1 "shard" 0]
      PUBSUB NUMPAT => 1
      PUBSUB SHARDCHANNELS => ["shard"]
      PUBSUB SHARDNUMSUB news shard => ["news" 0 "shard" 1]
      PUBSUB CHANNELS a b => -ERR unknown subcommand or wrong number...
      PUBSUB NUMPAT a => -ERR wrong number of arguments...
    `,
  );
});
