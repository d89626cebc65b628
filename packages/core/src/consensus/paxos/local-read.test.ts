import { expect, it } from 'vitest';
import { witnessesOfWrite } from './local-read.ts';
import type { AcceptReply } from './messages.ts';
import { A, B, MEMBERS } from './register.testing.ts';
import { addReply, startTally } from './tally.ts';

it('a write confirms its key only by the replicas that have accepted it', () => {
  const accepted = addReply(startTally<AcceptReply>(MEMBERS, { required: 2 }), A, { kind: 'accepted' } as AcceptReply);
  const accepts = addReply(accepted, B, { kind: 'refused' } as AcceptReply);
  expect(witnessesOfWrite(accepts).map(({ id }) => id)).toEqual([A]);
});
