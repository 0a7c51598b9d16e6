/**
 * Defines the alerts that several problems share (problems.ts). Problems share an alert if they have the same
 * remediation. Each problem keeps its own level, delay and advice, and appears as a label of the alert, so
 * that one cause cannot mask another.
 */

/** The sentence that introduces each such alert in docs/reference/alerts.md. */
export const sharedAlerts = {
  AuditLogAltered: 'The audit log may have been altered. Find out who did it, and compare it with your copy.',
  CertificateInvalid: 'A certificate in use is not valid, so connections fail. Replace its files.',
  CertificateNeedsRenewal: 'A certificate still works, but not for long. Replace its files.',
  ClusterNotBackedUp: 'The backup lacks keys of an HSM cluster. Inform the cluster’s owner.',
  DiskAtReserve: 'A disk has space only for keys and rights, and not for content. Add space.',
  DiskUnwritable: 'The disk under the database or the audit log takes no writes. Enlarge or repair it.',
  Held: 'The server refuses clients, because its data may be out of date. Run `lockholm recover`.',
  JobFailing: 'Background work cannot finish. Remove the obstacle, and the server retries.',
  RestoreUnfinished: 'A restored server is not fully in service. Take the next step of the restore.',
  SettingsNotApplied: 'The settings in force are not those that were given. Apply the change, or undo it.',
} as const;

export type SharedAlert = keyof typeof sharedAlerts;
