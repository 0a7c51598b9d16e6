/**
 * The result of looking up a subject by name. A subject is what a custody question is about: a key, bucket,
 * object, volume, snapshot or HSM cluster.
 */

import type { AccountId } from '@lockholm/base/ids';
import type { ClusterRecord } from '@lockholm/cloudhsm';
import type { SubjectKind } from '@lockholm/custody-rules/server-vocabulary';
import { SubjectError } from '@lockholm/custody-rules/subject-name';
import type { KeyName } from './key-history.ts';
import type { Question } from './question.ts';

/** The number of objects that are encrypted under one key material. */
export interface ObjectsUnder {
  readonly material: string;
  /** The KMS key. Undefined for SSE-S3 and SSE-C. */
  readonly key: KeyName | undefined;
  readonly objects: number;
}

export interface FoundSubject extends Question {
  readonly kind: SubjectKind;
  /** The name used in the custody report. */
  readonly name: string;
  readonly account: AccountId;
  readonly aliases: readonly string[];
  /** For a bucket or an object, the materials that its content is encrypted under. */
  readonly under: readonly ObjectsUnder[];
  readonly cluster?: ClusterRecord;
  /**
   * The changes that a question or a recommendation simulates, in addition to any simulated keys in `keys`.
   */
  readonly supposed?:
    | {
        readonly isDisconnected?: boolean;
        /** Whether the owner has the only external copy of a new imported key. */
        readonly hasSoleCopy?: boolean;
        readonly isOnOwnServer?: boolean;
        /** Whether the subject's HSMs have a quorum of administrators that cannot be bypassed. */
        readonly hasQuorum?: boolean;
        /** Whether the server has a key host that protects new material. */
        readonly hasKeyHost?: boolean;
      }
    | undefined;
}

/** The subject is a bucket of which no object is left, on the server or in a backup. */
export class EmptyBucketError extends SubjectError {}
