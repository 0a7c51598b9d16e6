/**
 * Defines the dependencies that every operation of the `lockholm` service receives, and the helper that
 * declares an operation.
 */

import type * as model from '@lockholm/base/aws/shapes/lockholm';
import type { FairQueue } from '@lockholm/base/scheduling/fair-queue';
import type { MachineParts } from '@lockholm/cloudhsm';
import type { LogSearch } from '@lockholm/cloudtrail';
import type { Ec2 } from '@lockholm/ebs';
import type { ConsoleSessions } from '@lockholm/platform/auth/console-sessions';
import { operationsOf } from '@lockholm/platform/service/operation';
import type { Platform } from '@lockholm/platform/service/platform';
import type { KeyWarnings, RiskParts } from './keys/at-risk.ts';
import type { PacedMonitor } from './paced-monitor.ts';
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
  readonly monitor: PacedMonitor;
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
