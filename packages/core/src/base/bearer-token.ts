/** Whether the text can be sent as `Authorization: Bearer <text>` (RFC 6750). */
export function isBearerToken(text: string): boolean {
  return /^[\w.~+/-]+=*$/.test(text);
}

/** Masks the tokens that Meridian generates. Users paste them by mistake where an id, a name or a path is expected. */
export function maskTokens(text: string): string {
  return text.replaceAll(/mrd_[\w-]{43}/g, 'mrd_...');
}
