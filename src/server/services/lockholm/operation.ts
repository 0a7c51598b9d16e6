/**
 * Defines the dependencies that every operation of the `lockholm` service receives, and the helper that
 * declares an operation.
 */

import type * as model from '../../../base/aws/shapes/lockholm.ts';
import type { FairQueue } from '../../../base/scheduling/fair-queue.ts';
import type { ConsoleSessions } from '../../platform/auth/console-sessions.ts';
import { operationsOf } from '../../platform/service/operation.ts';
import type { Platform } from '../../platform/service/platform.ts';
import type { MachineParts } from '../cloudhsm/index.ts';
import type { LogSearch } from '../cloudtrail/index.ts';
import type { Ec2 } from '../ec2/index.ts';
import type { KeyWarnings, RiskParts } from './keys/at-risk.ts';
import type { Questions } from './questions.ts';

export interface Parts extends MachineParts, RiskParts {
  readonly authorizer: Platform['authorizer'];
  /** The accounting of each account's storage. */
  readonly ledger: Platform['ledger'];
  readonly clock: Platform['clock'];
  /** The server's current settings. */
  readonly live: Platform['live'];
  readonly lastUse: Platform['audit']['accessKeyUse'];
  /** Detects clock jumps, and provides a trusted time. */
  readonly guard: Platform['guard'];
  /** The queue of tenants' custody queries. */
  readonly questions: Questions;
  /** The queue of tenants' calls that read many keys. */
  readonly keyScans: FairQueue;
  /** Returns recent warnings about the keys at risk of all accounts, for the operator. */
  readonly allKeyWarnings: () => Promise<KeyWarnings | 'unfinished'>;
  readonly consoleSessions: ConsoleSessions;
  readonly ec2: Ec2;
  readonly search: LogSearch;
  readonly refusals: Platform['audit']['refusals'];
  /** The storage layer of the audit log. */
  readonly journal: Platform['audit']['journal'];
  /** The audit log's Merkle tree. */
  readonly tree: Platform['tree'];
  readonly hasRefusedRows: Platform['hasRefusedRows'];
}

export const operation = operationsOf<typeof model, Parts>();
