/**
 * The parts of a running server that the custody report needs: the data sources, the audit log, and the
 * options of a simulation.
 */

import type { WhatIf } from '@lockholm/base/aws/shapes/lockholm';
import type { Journal } from '@lockholm/platform/audit/contract';
import type { LogTree } from '@lockholm/platform/audit/log-tree';
import type { Collected, Sources } from '../collect/index.ts';
import type { FoundSubject } from '../collect/subjects.ts';

export interface ReporterParts extends Sources {
  /** The audit log. */
  readonly journal: Pick<Journal, 'size' | 'read' | 'catchUp'>;
  /** The audit log's Merkle tree, which provides checkpoints and signs reports. */
  readonly tree: ReportTree;
  /** Whether to answer as if this machine were switched off. */
  readonly isStopped?: boolean;
  /** The changes to simulate, such as a disconnected key store. */
  readonly whatIf?: readonly WhatIf[];
  /** Called before each evaluation, to delay it or to refuse it with SubjectError. */
  readonly admit?: (found: FoundSubject, collected: Collected) => Promise<void>;
}

export type ReportTree = Pick<LogTree, 'confirmed' | 'sign'>;

/** Who asks a question, and what the question simulates. */
export type QuestionOptions = Pick<ReporterParts, 'viewer' | 'whatIf' | 'isStopped'>;
