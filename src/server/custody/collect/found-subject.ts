/** The result of looking up a subject by name. */

import type { AccountId } from '../../../base/ids.ts';
import type { ClusterRecord } from '../../services/cloudhsm/index.ts';
import type { Question } from './question.ts';
import type { KeyName } from './secrets/key-history.ts';

export interface ObjectsUnder {
  readonly material: string;
  /** Undefined for the S3 root of the bucket's account, and for keys that clients send. */
  readonly key: KeyName | undefined;
  readonly objects: number;
}

export const subjectKinds = [
  'key',
  'bucket',
  'object',
  's3-root',
  'hsm-cluster',
  'hsm-key',
  'volume',
  'snapshot',
  'resource',
] as const;
export type SubjectKind = (typeof subjectKinds)[number];

export interface FoundSubject extends Question {
  readonly kind: SubjectKind;
  /** The name used in facts and reports. */
  readonly name: string;
  readonly account: AccountId;
  readonly aliases: readonly string[];
  /** The materials under which the objects of a bucket are encrypted, or a single object. */
  readonly under: readonly ObjectsUnder[];
  readonly cluster?: ClusterRecord;
  /** The changes that a question or a remedy supposes, besides those to `keys`. */
  readonly supposed?:
    | {
        readonly isDisconnected?: boolean;
        /** Whether you have the only outside copy of a new key. */
        readonly hasSoleCopy?: boolean;
        readonly isOnOwnServer?: boolean;
        /** Whether its HSMs have a quorum of administrators without a gap. */
        readonly hasQuorum?: boolean;
        /** Whether the server has a key host that protects new material. */
        readonly hasKeyHost?: boolean;
      }
    | undefined;
}

/** A requested subject, actor or question is unknown or ambiguous. The message is meant for the user. */
export class SubjectError extends Error {
  override readonly name = 'SubjectError';
}

/** The subject is a bucket of which no object is left, on the server or in a backup. */
export class EmptyBucketError extends SubjectError {}
