/**
 * Finds which principals would lose or gain access if a bucket were re-encrypted under another key
 * (`lockholm key rekey`), and builds the policy changes that prevent the losses.
 *
 * Each candidate change is evaluated before it is proposed, because an Allow does not help against a Deny, a
 * permissions boundary, or a key policy that ignores IAM. A new statement allows the new key only through S3
 * and for this bucket. It is not proposed for a principal whose access had other conditions, because the
 * statement would drop those conditions. No change is proposed that would let a principal read objects which
 * it cannot read now.
 */

import { isDeepStrictEqual } from 'node:util';
import type { AccessLoss, PolicyChange } from '@lockholm/base/aws/shapes/lockholm';
import { yieldIfDue } from '@lockholm/base/scheduling/time-slice';
import { compile } from '@lockholm/platform/auth/permissions';
import type { CompiledPolicy } from '@lockholm/policy/compile';
import { bucketArn, objectArn } from '@lockholm/s3';
import type { Gate, PrincipalNode } from '../../collect/access.ts';
import {
  type Access,
  AccessCheck,
  CONTEXT_CONDITION,
  keyActionsOf,
  lostUses,
  type Protection,
  type Scope,
  usesOf,
  viaS3,
} from './access.ts';
import { type IamEdits, iamChanges } from './policy-changes.ts';
import { addStatements, admitKey, type KeyChange } from './policy-edits.ts';

/** A planned re-encryption: the objects, their current keys (`from`) and the new key (`to`). */
export interface Move {
  readonly scope: Scope;
  /**
   * The bucket with its policy. In this policy and in the key policies, principals are named by their ARNs.
   */
  readonly bucket: Gate;
  readonly from: readonly Protection[];
  /** Undefined for SSE-S3. */
  readonly to: NewKey | undefined;
}

type NewKey = Required<Omit<Protection, 'isUnused'>> & { readonly isManaged: boolean };

const UNDER_SSE_S3: Protection = { aliases: [] };

/** A new inline policy, a statement in the new key's policy, or the new key's ARN in existing policies. */
type Change = 'inline' | 'key policy' | 'existing';

/** The combinations of changes to try, smallest first. The bucket policy is changed in any case. */
const CANDIDATES: readonly (readonly Change[])[] = [
  [],
  ['inline'],
  ['existing'],
  ['key policy'],
  ['existing', 'key policy'],
  ['existing', 'inline'],
];

/** The changes that keep one principal's access. */
interface Remediation extends IamEdits {
  readonly keyStatements: readonly object[];
}

const keyChange = (from: readonly Protection[], to: NewKey): KeyChange => ({
  from: new Set(from.flatMap(({ arn, aliases }) => (arn ? [arn, idOf(arn), ...aliases] : []))),
  to: to.arn,
});

/** Checks the principals of one planned re-encryption. */
export class Losses {
  readonly #move: Move;
  readonly #check: AccessCheck;
  /** The bucket policy with both keys allowed, if it currently allows only an old key. */
  readonly #widened: string | undefined;

  constructor(move: Move) {
    const { scope, bucket, from, to } = move;
    this.#move = move;
    this.#check = new AccessCheck(scope);
    this.#widened = to && bucket.policy && admitKey(bucket.policy, keyChange(from, to), 'beside');
  }

  /** Returns the principals that lose or gain access, and the changes that would prevent the losses. */
  async find(nodes: readonly PrincipalNode[]) {
    const { bucket, from, to } = this.#move;
    const losses: AccessLoss[] = [];
    const gains: string[] = [];
    const remedies: Remediation[] = [];
    for (const node of nodes) {
      await yieldIfDue();
      const before = from.map((key) => this.#check.accessOf(node, { bucket, key }, false));
      const after = this.#check.accessOf(node, { bucket, key: to ?? UNDER_SSE_S3 }, true);
      if (before.some((old) => lostUses([after], old).includes('read'))) gains.push(node.name);
      const lost = lostUses(before, after);
      // Another account's own policies may name the old key too.
      const Uses = node.kind === 'account' && to ? [...new Set(before.flatMap(usesOf))] : lost;
      if (Uses.length === 0) continue;
      const remedy = to && this.#remediationFor(node, before, to);
      if (remedy !== undefined) remedies.push(remedy);
      const IsCertain = lost.some((use) => !usesOf(after).includes(use));
      losses.push({ Principal: node.name, Uses, IsCertain, Note: this.#noteOn(node, before, remedy) });
    }
    const changes = [
      ...iamChanges(remedies, nodes),
      ...this.#keyPolicyChange(remedies),
      ...(await this.#bucketPolicyChange(this.#widened, nodes)),
    ];
    return { losses, gains, changes };
  }

  /**
   * Returns the change that makes the bucket policy require the new key alone, if it now allows one of the
   * `old` keys.
   */
  narrowBucketPolicy(old: readonly Protection[], nodes: readonly PrincipalNode[]) {
    const { scope, bucket, to } = this.#move;
    const narrowed = to && bucket.policy && admitKey(bucket.policy, keyChange(old, to), 'instead');
    return this.#bucketPolicyChange(scope.prefix === '' ? narrowed : undefined, nodes);
  }

  #keyPolicyChange(remedies: readonly Remediation[]): readonly PolicyChange[] {
    const { to } = this.#move;
    const named = remedies.filter(({ keyStatements }) => keyStatements.length > 0);
    if (to === undefined || named.length === 0) return [];
    const Before = to.gate.policy ?? '';
    const After = addStatements(
      Before,
      named.flatMap(({ keyStatements }) => keyStatements),
    );
    return [{ Kind: 'key', Target: to.arn, Before, After, Gains: named.map(({ principal }) => principal) }];
  }

  /** Returns the change to this bucket policy, with the principals that it lets upload under the new key. */
  async #bucketPolicyChange(
    After: string | undefined,
    nodes: readonly PrincipalNode[],
  ): Promise<readonly PolicyChange[]> {
    const { scope, bucket, to } = this.#move;
    if (!After || to === undefined) return [];
    const Gains: string[] = [];
    for (const node of nodes) {
      await yieldIfDue();
      const uploadsUnder = (policy: string | undefined) =>
        this.#check.accessOf(node, { bucket: { ...bucket, policy }, key: to }, true).get('s3:PutObject');
      if (!isDeepStrictEqual(uploadsUnder(After), uploadsUnder(bucket.policy))) Gains.push(node.name);
    }
    return [{ Kind: 'bucket', Target: scope.bucket.id, Before: bucket.policy, After, Gains }];
  }

  #remediationFor(node: PrincipalNode, before: readonly Access[], to: NewKey): Remediation | undefined {
    const { bucket, from } = this.#move;
    const isConditional = from.some((key) => this.#check.hasConditionalAllow(node, { bucket, key }));
    const isPossible: Readonly<Record<Change, boolean>> = {
      inline: node.own !== undefined && !isConditional,
      'key policy': node.kind !== 'anonymous' && !to.isManaged && !isConditional,
      existing: node.own !== undefined,
    };
    for (const changes of CANDIDATES.filter((each) => each.every((change) => isPossible[change]))) {
      const { changed, ...remedy } = this.#apply(changes, node, this.#statementFor(before, to), to);
      const gate = { ...to.gate, policy: addStatements(to.gate.policy ?? '', remedy.keyStatements) };
      const setting = { bucket: { ...bucket, policy: this.#widened ?? bucket.policy }, key: { ...to, gate } };
      const after = this.#check.accessOf(changed, setting, true);
      if (changes.length > 0 && usesOf(after).includes('read') && this.#isDeniedSome(before)) continue;
      if (lostUses(before, after).length === 0) return remedy;
    }
    return undefined;
  }

  /** Whether some of the objects are under a key that keeps the principal from reading them. */
  #isDeniedSome(before: readonly Access[]): boolean {
    return before.some(
      (access, index) =>
        !this.#move.from[index]?.isUnused && access.has('s3:GetObject') && !access.has('kms:Decrypt'),
    );
  }

  #statementFor(before: readonly Access[], to: NewKey): object {
    const { scope } = this.#move;
    const { id } = scope.bucket;
    return {
      Effect: 'Allow',
      Action: [...new Set(before.flatMap(keyActionsOf))],
      Resource: to.arn,
      Condition: {
        StringEquals: { 'kms:ViaService': viaS3(scope) },
        StringLike: { [CONTEXT_CONDITION]: [bucketArn(id), objectArn(id, '*')] },
      },
    };
  }

  /**
   * Returns the principal as it would be after the changes, with the changed policies and statements.
   */
  #apply(changes: readonly Change[], node: PrincipalNode, statement: object, to: NewKey) {
    const keys = keyChange(this.#move.from, to);
    const policies = new Map<string, string>();
    const put = (text: string, name: string): CompiledPolicy => {
      policies.set(name, text);
      return compile(text, name);
    };
    const edit = (policy: CompiledPolicy): CompiledPolicy => {
      const text = changes.includes('existing') && policy.text && admitKey(policy.text, keys, 'beside');
      return text ? put(text, policy.name) : policy;
    };
    const identity = node.own?.identity?.map(edit) ?? [];
    const boundary = node.own?.boundary?.map(edit);
    if (changes.includes('inline')) {
      const text = JSON.stringify({ Version: '2012-10-17', Statement: [statement] });
      const owner = node.name.replace(/^.*?:(user|role)\/(?:.*\/)?/, '$1/');
      identity.push(put(text, `${this.#move.scope.bucket.id}-key-${idOf(to.arn)} of ${owner}`));
    }
    const inKeyPolicy = { ...statement, Principal: { AWS: node.name }, Resource: '*' };
    return {
      changed: node.own ? { ...node, own: { ...node.own, identity, boundary } } : node,
      principal: node.name,
      policies,
      keyStatements: changes.includes('key policy') ? [inKeyPolicy] : [],
    };
  }

  #noteOn({ kind }: PrincipalNode, before: readonly Access[], remedy: Remediation | undefined) {
    const actions = [...new Set(before.flatMap(keyActionsOf))].join(' and ');
    if (this.#move.to === undefined) return 'Remove the conditions that require a KMS key from the policies.';
    if (kind === 'anonymous') return 'Unsigned requests can never use a KMS key.';
    if (remedy === undefined && this.#isDeniedSome(before))
      return 'No proposed change covers it, because the new key would also let it read the objects whose key it may not use now.';
    if (remedy === undefined)
      return `No proposed change covers it. By hand, allow it ${actions} on the new key, with the conditions that it has now, and check every Deny.`;
    return kind === 'account'
      ? `That account must also allow its callers ${actions} on the new key.`
      : undefined;
  }
}

const idOf = (keyArn: string): string => keyArn.slice(keyArn.lastIndexOf('/') + 1);
