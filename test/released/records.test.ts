import { readFileSync } from 'node:fs';
import { gunzipSync } from 'node:zlib';
import { decodeRecord } from '@meridian/core/record/codec/record-codec';
import { NO_COMPRESSION } from '@meridian/core/record/values/compressed-value.testing';
import { shownValues } from '@meridian/core/record/view/whole-values';
import { expect, it } from 'vitest';

it('shows records in the format of 0.4.0 as before, also where later writes have joined them', () => {
  const stored = JSON.parse(String(gunzipSync(readFileSync(new URL('0.4.0/records.json.gz', import.meta.url)))));
  expect(stored.length).toBeGreaterThanOrEqual(600);
  for (const { record, nowMs, isLww, values } of stored) {
    const showing = { nowMs, isLww, decompress: NO_COMPRESSION.decompress };
    const shown = shownValues(decodeRecord(Buffer.from(record, 'base64')), showing).map(
      ({ body, expiresAtMs, conflicts = [] }) => [String(Buffer.from(body)), expiresAtMs, conflicts],
    );
    expect(shown, record).toEqual(values);
  }
});
