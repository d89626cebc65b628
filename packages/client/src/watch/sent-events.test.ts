import { expect, it } from 'vitest';
import { SentEvents } from './sent-events.ts';

const TEXT =
  ': a comment\n\nevent: put\ndata: {"a":\ndata:1}\nid: 7\n\nevent: ready\r\ndata: {}\r\n\r\nevent: put\ndata: {"cut';

it('reads the same events wherever the text is cut, and none that is unfinished', () => {
  for (let length = 1; length <= TEXT.length; length++) {
    const events = new SentEvents();
    const pieces = TEXT.match(new RegExp(`.{1,${length}}`, 'gs')) ?? [];
    expect(pieces.flatMap((piece) => events.take(piece))).toEqual([
      { type: 'put', data: '{"a":\n1}', id: '7' },
      { type: 'ready', data: '{}', id: undefined },
    ]);
  }
});
