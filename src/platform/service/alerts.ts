/**
 * Defines the alerts that several problems share. A *problem* is a condition that needs the operator's
 * attention (problems.ts). Problems share an alert if they have the same remediation. Each problem keeps its
 * own level, delay and advice, and appears as a label of the alert, so that one cause cannot mask another.
 */

/** The sentence that introduces each such alert in docs/reference/alerts.md. */
export const sharedAlerts = {
  AuditLogAltered: 'The audit log may have been altered. Find out who did it, and compare it with your copy.',
  CertificateInvalid: 'A certificate in use is not valid, so connections fail. Replace its files.',
  CertificateNeedsRenewal:
    'A certificate expires soon, or its new files cannot be loaded. Replace its files.',
  ClusterNotBackedUp: 'Keys of an HSM cluster are missing from the backup. Inform the cluster’s owner.',
  DiskAtReserve:
    'A disk has only its reserve left, which is kept for keys and permissions. Content cannot be written. Add space.',
  DiskUnwritable:
    'The disk that holds the database or the audit log cannot be written. Enlarge or repair it.',
  RecoveryMode:
    'The server is in recovery mode: it refuses clients, because its data may be out of date. Run `lockholm recover`.',
  JobFailing: 'A background job cannot finish. Fix the cause, and the server retries automatically.',
  RestoreUnfinished: 'A restored server is not fully in service. Take the next step of the restore.',
  SettingsNotApplied:
    'The active settings differ from the configured settings. Apply the change, or undo it.',
} as const;

export type SharedAlert = keyof typeof sharedAlerts;
