/**
 * Compares what a principal can do with a bucket's objects under two keys, to preview `lockholm key rekey`,
 * which re-encrypts the objects.
 *
 * Policies are evaluated as in the custody report (collect/callers/steps.ts), but for the calls that S3
 * makes to KMS. A "gate" is a key or bucket with its policies. A "use" is reading, writing, or writing in
 * parts. A principal loses a use if it has all the permissions for that use under the old key, but under the
 * new key lacks a permission or has it on different conditions. Session policies, and the policies of other
 * accounts, cannot be seen.
 */

import type { ConditionValues } from '@lockholm/base/aws/call';
import type { BucketUse } from '@lockholm/base/aws/shapes/lockholm';
import { literalBeginning, OPEN } from '@lockholm/policy/bounds';
import type { CompiledPolicy } from '@lockholm/policy/compile';
import type { Condition } from '@lockholm/policy/document';
import { bucketArn, keyValues, objectArn, type StoredBucket } from '@lockholm/s3';
import { type Gate, type PrincipalNode, Steps } from '../../collect/access.ts';

export const KEY_CONDITION = 's3:x-amz-server-side-encryption-aws-kms-key-id';
export const CONTEXT_CONDITION = 'kms:EncryptionContext:aws:s3:arn';

/** The objects to re-encrypt. */
export interface Scope {
  readonly bucket: StoredBucket;
  readonly prefix: string;
  /** Whether `prefix` is the whole name of one object. */
  readonly isExact: boolean;
  /**
   * Whether writers get the new key too: as the bucket's default, or because an upload in progress is
   * re-encrypted.
   */
  readonly affectsWriters: boolean;
}

/** The key that protects objects: a KMS key, or the SSE-S3 root key. */
export interface Protection {
  /** Absent for SSE-S3. */
  readonly arn?: string;
  readonly aliases: readonly string[];
  /**
   * The key's policy and grants. Absent for SSE-S3 and for another account's key, which every user of the
   * bucket is assumed to be allowed to use.
   */
  readonly gate?: Gate;
  /** Set for a bucket's default key that no object is under. */
  readonly isUnused?: boolean;
}

/** The bucket and the key whose policies apply to the objects, in addition to a principal's own policies. */
export interface BucketAndKey {
  readonly bucket: Gate;
  readonly key: Protection;
}

/** The actions that each use of a bucket needs. */
const needs = {
  read: ['s3:GetObject', 'kms:Decrypt'],
  write: ['s3:PutObject', 'kms:GenerateDataKey'],
  'write-in-parts': ['s3:PutObject', 'kms:GenerateDataKey', 'kms:Decrypt'],
} as const satisfies Record<BucketUse, readonly string[]>;

type Action = (typeof needs)[BucketUse][number];
/** The conditions on which each action is allowed. An action that is never allowed is absent. */
export type Access = ReadonlyMap<Action, readonly string[]>;

const USES = Object.keys(needs) as readonly BucketUse[];
const ACTIONS = [...new Set(Object.values(needs).flat())];

export const usesOf = (access: Access): readonly BucketUse[] =>
  USES.filter((use) => needs[use].every((action) => access.has(action)));

/** Returns the KMS actions that a principal's uses of the bucket need. */
export const keyActionsOf = (access: Access): readonly Action[] =>
  usesOf(access)
    .flatMap((use) => needs[use])
    .filter((action) => action.startsWith('kms:'));

/** Returns the uses that a principal had under any of the old keys, and loses or may lose. */
export function lostUses(before: readonly Access[], after: Access): readonly BucketUse[] {
  const isKept = (access: Access, action: Action): boolean => {
    const [old, now] = [new Set(access.get(action)), after.get(action)];
    return now !== undefined && (now.length === 0 || old.symmetricDifference(new Set(now)).size === 0);
  };
  return USES.filter((use) =>
    before.some((old) => usesOf(old).includes(use) && !needs[use].every((action) => isKept(old, action))),
  );
}

const withoutDeny = (policy: CompiledPolicy): CompiledPolicy => ({ ...policy, deny: [] });

/** Evaluates access as if the gate's policy had no Deny. */
class StepsWithoutDeny extends Steps {
  protected override compiledOf(gate: Gate): CompiledPolicy | undefined {
    const policy = super.compiledOf(gate);
    return policy && withoutDeny(policy);
  }
}

/** Evaluates which S3 and KMS actions a principal may perform on the objects in a scope. */
export class AccessCheck {
  readonly #steps = new Steps([]);
  readonly #stepsWithoutDeny = new StepsWithoutDeny([]);
  readonly #scope: Scope;

  constructor(scope: Scope) {
    this.#scope = scope;
  }

  /**
   * Returns what a principal may do. `isNew` means that uploads get the key as the bucket's default, and so
   * not by an alias.
   */
  accessOf(node: PrincipalNode, { bucket, key }: BucketAndKey, isNew: boolean): Access {
    const callers = this.#callersOf(node);
    const access = new Map<Action, readonly string[]>();
    for (const action of this.#scope.affectsWriters ? ACTIONS : needs.read) {
      const gate = action.startsWith('s3:')
        ? this.#bucketGate(bucket, action, key, isNew)
        : this.#keyGate(key, action, isNew);
      const conditions = gate ? this.#steps.find({ ...node, callers }, gate)?.conditions : [];
      if (conditions !== undefined) access.set(action, conditions);
    }
    return access;
  }

  /**
   * Returns whether the principal may use the current key only if a condition holds, such as that of an Allow
   * or a grant. Conditions of a Deny do not count.
   */
  hasConditionalAllow(node: PrincipalNode, setting: BucketAndKey): boolean {
    const { federated: _, own, ...rest } = node;
    const callers = this.#callersOf(node);
    const itself = { ...rest, callers, ...(own && { own }) };
    const allows = own && {
      ...own,
      identity: own.identity?.map(withoutDeny),
      boundary: own.boundary?.map(withoutDeny),
    };
    return keyActionsOf(this.accessOf(node, setting, false)).some((action) => {
      const gate = this.#keyGate(setting.key, action, false);
      if (gate === undefined) return false;
      // If the principal has no direct access, it has access only as a federated user.
      if (this.#steps.find(itself, gate) === undefined) return true;
      return !this.#stepsWithoutDeny.find({ ...itself, ...(allows && { own: allows }) }, gate)?.isCertain;
    });
  }

  #callersOf({ callers }: PrincipalNode): PrincipalNode['callers'] {
    return { ...callers, typicalValue: (each) => this.#typicalContext(each) };
  }

  #bucketGate(gate: Gate, action: Action, { arn, aliases }: Protection, isNew: boolean): Gate {
    const { bucket, prefix, isExact } = this.#scope;
    const resource = objectArn(bucket.id, prefix);
    const values = arn !== undefined && action === 's3:PutObject' ? keyValues(arn) : undefined;
    if (values && !isNew) Object.assign(values, { otherNames: [...(values.otherNames ?? []), ...aliases] });
    return {
      ...gate,
      attempts: [{ action, effect: 'reads', resource, isPrefix: !isExact }],
      keys: (name) => (name === KEY_CONDITION ? values : OPEN),
    };
  }

  #keyGate({ gate, aliases }: Protection, action: Action, isNew: boolean): Gate | undefined {
    if (gate === undefined) return undefined;
    const fixed: ReadonlyMap<string, ConditionValues> = new Map([
      ['aws:securetransport', ['true']],
      ['aws:viaawsservice', ['true']],
      ['kms:encryptionalgorithm', ['SYMMETRIC_DEFAULT']],
      ['kms:resourcealiases', aliases],
      ['kms:viaservice', [viaS3(this.#scope)]],
      ...(isNew || action === 'kms:Decrypt' ? [['kms:requestalias', undefined] as const] : []),
    ]);
    return {
      ...gate,
      attempts: [{ action, effect: 'reads', resource: gate.arn }],
      keys: (name) => (fixed.has(name) ? fixed.get(name) : gate.keys ? gate.keys(name) : OPEN),
    };
  }

  /**
   * Returns a representative object ARN for a condition on the encryption context, or undefined if the
   * condition's result could differ between objects.
   */
  #typicalContext({ key, values }: Condition): string | undefined {
    if (key.toLowerCase() !== CONTEXT_CONDITION.toLowerCase()) return undefined;
    const { bucket, prefix, isExact } = this.#scope;
    const start = objectArn(bucket.id, prefix);
    if (!values.every((value) => matchesAll(value, start) || matchesNone(value, start))) return undefined;
    // With S3 Bucket Keys, the context has the ARN of the bucket instead.
    const arn = bucketArn(bucket.id);
    const coversBucket = values.some((value) => value === arn || matchesAll(value, arn));
    const coversObjects = values.some((value) => matchesAll(value, start));
    if (bucket.value.encryption.bucketKey && coversBucket !== coversObjects) return undefined;
    return isExact ? start : `${start}x`;
  }
}

/** Returns the value of `kms:ViaService` in the calls that S3 makes for the bucket. */
export const viaS3 = ({ bucket }: Scope): string => `s3.${bucket.value.region}.amazonaws.com`;

function matchesAll(pattern: string, start: string): boolean {
  const literal = literalBeginning(pattern);
  return pattern === `${literal}*` && start.startsWith(literal);
}

function matchesNone(pattern: string, start: string): boolean {
  const literal = literalBeginning(pattern);
  return !literal.startsWith(start) && (literal === pattern || !start.startsWith(literal));
}
