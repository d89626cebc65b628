import { MeridianError } from '@meridian/core/base/errors';
import { KEY_BYTES_MAX } from '@meridian/core/base/request-limits';
import { IDEMPOTENCY_RECORD_PREFIX } from '@meridian/core/consensus/transactions/idempotency-records';

/**
 * Checks a decoded key: 1 to 1,024 bytes of UTF-8, and not `.` or `..`, which clients remove from paths.
 * @throws INVALID_KEY
 */
export function checkKey(key: string): string {
  if (key.length === 0) throw new MeridianError('INVALID_KEY', 'The key is empty. A key has at least one character.');
  if (key === '.' || key === '..')
    throw new MeridianError(
      'INVALID_KEY',
      `"${key}" cannot be a key, because HTTP clients remove it from URL paths. Use another key.`,
    );
  if (key.startsWith(IDEMPOTENCY_RECORD_PREFIX))
    throw new MeridianError(
      'INVALID_KEY',
      'Keys with this prefix are reserved for the idempotency records of transactions. Use another key.',
    );
  if (!key.isWellFormed())
    throw new MeridianError(
      'INVALID_KEY',
      'The key has half a surrogate pair, which UTF-8 cannot encode. Use a key that is valid Unicode.',
    );
  // A UTF-16 unit takes at most three bytes of UTF-8, so a short key need not be measured.
  const bytes = key.length * 3 <= KEY_BYTES_MAX ? 0 : Buffer.byteLength(key, 'utf8');
  if (bytes > KEY_BYTES_MAX) {
    const detail = `The key has ${bytes} bytes, but at most ${KEY_BYTES_MAX} are allowed.`;
    throw new MeridianError('INVALID_KEY', detail, { bytes, bytesMax: KEY_BYTES_MAX });
  }
  return key;
}
