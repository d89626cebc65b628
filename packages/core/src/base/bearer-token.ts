/** Whether the text can be sent as `Authorization: Bearer <text>` (RFC 6750). */
export function isBearerToken(text: string): boolean {
  return /^[\w.~+/-]+=*$/.test(text);
}
