/** The interface for those who oversee an HSM: they verify its audit log, and approve sensitive actions. */

// `readAuditLine` parses one line of the audit log, and `checkAudit` verifies a sequence of lines.
export {
  type AuditEntry,
  type AuditProblem,
  checkAudit,
  lineHash,
  readAuditLine,
  UNSIGNED,
} from '../protocol/audit.ts';
// The requests that wait for a quorum of administrators, and what each would do.
export type { Action, KeyShown, PendingRequest, QuorumDescription } from '../protocol/quorum.ts';
export { pendingRequests } from './quorum.ts';
