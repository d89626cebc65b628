export type { ClientCertificate, TlsOptions } from '../api/tls-options.ts';
export { fetchOverTls } from '../transport/fetch-over-tls.ts';
