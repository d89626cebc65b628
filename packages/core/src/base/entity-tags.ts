/**
 * Builds and matches entity tags (ETags: RFC 9110, 8.8.3). Each identifies one version of a value. A value is served
 * either inside a JSON response (the *envelope*), with the version's tag, or as raw bytes, with that tag plus `-raw`.
 * The suffix keeps caches from confusing the two forms.
 *
 * Proxies that compress a response change its tag. Some make it weak (`W/"v3.1"`: nginx, HAProxy, Cloudflare), others append the
 * coding (`"v3.1-gzip"`: Apache, Caddy, lighttpd; `"v3.1--gzip"`: Jetty). Few of them change it back in requests.
 * RFC 9110 requires a strong comparison for `If-Match`, because different contents may share a weak tag. Meridian never generates
 * weak tags, and no two versions share a tag. So a client that sends a weak tag has seen exactly that version.
 */

const TAGS = /"([^"]*)"/g;
const CODING = /--?(?:gzip|br|zstd|deflate)$/i;
const RAW = '-raw';

/** The ETag for a value that is served as raw bytes, not in a JSON envelope. All tags in this file are without quotes. */
export function rawValueEtag(versionTag: string): string {
  return versionTag + RAW;
}

/**
 * Recovers a version's ETag from the ETag of either form of the value (JSON envelope or raw bytes), even if a proxy has appended a content
 * coding such as `-gzip`.
 */
export function versionTagOf(tag: string): string {
  const tagWithoutCoding = tag.replace(CODING, '');
  return tagWithoutCoding.endsWith(RAW) ? tagWithoutCoding.slice(0, -RAW.length) : tagWithoutCoding;
}

/** The tags in a header such as `If-Match`, without quotes and `W/`. */
export function parseEtags(header: string): string[] {
  return Array.from(header.matchAll(TAGS), ([, tag = '']) => tag);
}

/**
 * Whether an `If-None-Match` header matches this ETag. The tag must match in both the version and the
 * form of the value (JSON envelope or raw).
 */
export function headerMatchesEtag(header: string, tag: string): boolean {
  if (header.trim() === '*') return true;
  return parseEtags(header).some((requested) => requested === tag || requested.replace(CODING, '') === tag);
}

/** Whether an `If-Match` header matches this version, by the tag of either its JSON envelope or its raw value. */
export function headerMatchesVersion(header: string, versionTag: string): boolean {
  return (
    headerMatchesEtag(header, versionTag) ||
    parseEtags(header).some((requested) => versionTagOf(requested) === versionTag)
  );
}
