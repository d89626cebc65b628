import type { Machine } from './machine.ts';

/** For a server without a process of its own. */
export const QUIET_MACHINE: Machine = {
  securityRisks: () => ({ anonymousRoles: [], endingTokens: [] }),
  stats: async () => ({
    clockMs: Date.now(),
    syncMs: null,
    cpu: null,
    openFiles: null,
    openFilesMax: null,
    certificateExpiresAtMs: null,
    hasAlertWebhook: false,
    files: { settings: '', secret: '', layout: '' },
  }),
  sendTestAlert: async () => 'the cluster file has no alerts.webhook',
};
