/**
 * Finds which principals would lose access if a bucket were re-encrypted under another key
 * (`lockholm key rekey`), and builds the commands that prevent that.
 *
 * Each candidate change is evaluated before it is proposed, because an Allow does not help against a Deny, a
 * permissions boundary, or a key policy that ignores IAM. A new statement allows the new key only through S3
 * and for this bucket. It is not proposed for a principal whose access had other conditions, because the
 * statement would drop those conditions. No change is proposed that would let a principal read objects which
 * it cannot read now.
 */

import type { AccessLoss } from '@lockholm/base/aws/shapes/lockholm';
import { yieldIfDue } from '@lockholm/base/scheduling/time-slice';
import { shellCommand as sh } from '@lockholm/base/text/printable';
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
import { addStatements, admitKey, type KeyChange } from './policy-edits.ts';

/** A planned re-encryption: the objects, their current keys (`from`) and the new key (`to`). */
export interface Move {
  readonly scope: Scope;
  /**
   * The bucket with its policy. In this policy and in the key policies, principals are named by their ARNs.
   */
  readonly bucket: Gate;
  readonly from: readonly Protection[];
  readonly to: Required<Omit<Protection, 'isUnused'>> & { readonly isManaged: boolean };
}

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

interface Remediation {
  readonly commands: readonly string[];
  readonly keyStatements: readonly object[];
}

/** Checks the principals of one planned re-encryption. */
export class Losses {
  readonly #move: Move;
  readonly #check: AccessCheck;
  readonly #keys: KeyChange;
  /** The bucket policy with both keys allowed, if it currently allows only an old key. */
  readonly #widened: string | undefined;

  constructor(move: Move) {
    const { scope, bucket, from, to } = move;
    const names = from.flatMap(({ arn, aliases }) => (arn ? [arn, idOf(arn), ...aliases] : []));
    this.#move = move;
    this.#check = new AccessCheck(scope);
    this.#keys = { from: new Set(names), to: to.arn };
    this.#widened = bucket.policy && admitKey(bucket.policy, this.#keys, 'beside');
  }

  /** Returns the principals that lose access, and the commands that would preserve their access. */
  async find(nodes: readonly PrincipalNode[]) {
    const { bucket, from, to } = this.#move;
    const losses: AccessLoss[] = [];
    const remedies: Remediation[] = [];
    for (const node of nodes) {
      await yieldIfDue();
      const before = from.map((key) => this.#check.accessOf(node, { bucket, key }, false));
      const after = this.#check.accessOf(node, { bucket, key: to }, true);
      const lost = lostUses(before, after);
      // Another account's own policies may name the old key too.
      const Uses = node.kind === 'account' ? [...new Set(before.flatMap(usesOf))] : lost;
      if (Uses.length === 0) continue;
      const remedy = this.#remediationFor(node, before);
      if (remedy !== undefined) remedies.push(remedy);
      const IsCertain = lost.some((use) => !usesOf(after).includes(use));
      losses.push({ Principal: node.name, Uses, IsCertain, Note: this.#noteOn(node, before, remedy) });
    }
    return { losses, steps: this.#stepsOf(remedies) };
  }

  /**
   * Returns the command that makes the bucket policy require the new key alone, if it now requires an old
   * key.
   */
  laterSteps(): readonly string[] {
    const { bucket, scope } = this.#move;
    const pinned = scope.prefix === '' && bucket.policy && admitKey(bucket.policy, this.#keys, 'instead');
    return pinned ? [this.#putBucketPolicy(pinned)] : [];
  }

  #stepsOf(remedies: readonly Remediation[]): readonly string[] {
    const { arn, gate } = this.#move.to;
    const statements = remedies.flatMap(({ keyStatements }) => keyStatements);
    const policy = addStatements(gate.policy ?? '', statements);
    return [
      ...new Set(remedies.flatMap(({ commands }) => commands)),
      ...(statements.length === 0
        ? []
        : [sh`aws kms put-key-policy --key-id ${arn} --policy-name default --policy ${policy}`]),
      ...(this.#widened ? [this.#putBucketPolicy(this.#widened)] : []),
    ];
  }

  #putBucketPolicy(policy: string): string {
    return sh`aws s3api put-bucket-policy --bucket ${this.#move.scope.bucket.id} --policy ${policy}`;
  }

  #remediationFor(node: PrincipalNode, before: readonly Access[]): Remediation | undefined {
    const { bucket, from, to } = this.#move;
    const isConditional = from.some((key) => this.#check.hasConditionalAllow(node, { bucket, key }));
    const isPossible: Readonly<Record<Change, boolean>> = {
      inline: node.own !== undefined && !isConditional,
      'key policy': node.kind !== 'anonymous' && !to.isManaged && !isConditional,
      existing: node.own !== undefined,
    };
    for (const changes of CANDIDATES.filter((each) => each.every((change) => isPossible[change]))) {
      const { changed, ...remedy } = this.#apply(changes, node, this.#statementFor(before));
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

  #statementFor(before: readonly Access[]): object {
    const { scope, to } = this.#move;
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
   * Returns the principal as it would be after the changes, with the commands and statements that make them.
   */
  #apply(changes: readonly Change[], node: PrincipalNode, statement: object) {
    const commands: string[] = [];
    const put = (text: string, name: string): CompiledPolicy => {
      commands.push(putPolicyCommand(name, text));
      return compile(text, name);
    };
    const edit = (policy: CompiledPolicy): CompiledPolicy => {
      const text = changes.includes('existing') && policy.text && admitKey(policy.text, this.#keys, 'beside');
      return text ? put(text, policy.name) : policy;
    };
    const identity = node.own?.identity?.map(edit) ?? [];
    const boundary = node.own?.boundary?.map(edit);
    if (changes.includes('inline')) {
      const text = JSON.stringify({ Version: '2012-10-17', Statement: [statement] });
      const owner = node.name.replace(/^.*?:(user|role)\/(?:.*\/)?/, '$1/');
      identity.push(put(text, `${this.#move.scope.bucket.id}-key-${idOf(this.#keys.to)} of ${owner}`));
    }
    const inKeyPolicy = { ...statement, Principal: { AWS: node.name }, Resource: '*' };
    return {
      changed: node.own ? { ...node, own: { ...node.own, identity, boundary } } : node,
      commands,
      keyStatements: changes.includes('key policy') ? [inKeyPolicy] : [],
    };
  }

  #noteOn({ kind }: PrincipalNode, before: readonly Access[], remedy: Remediation | undefined) {
    const actions = [...new Set(before.flatMap(keyActionsOf))].join(' and ');
    if (kind === 'anonymous') return 'Unsigned requests can never use a KMS key.';
    if (remedy === undefined && this.#isDeniedSome(before))
      return 'No step below covers it, because the new key would also let it read the objects whose key it may not use now.';
    if (remedy === undefined)
      return `No step below covers it. By hand, allow it ${actions} on the new key, with the conditions that it has now, and check every Deny.`;
    return kind === 'account'
      ? `That account must also allow its callers ${actions} on the new key.`
      : undefined;
  }
}

const idOf = (keyArn: string): string => keyArn.slice(keyArn.lastIndexOf('/') + 1);

/**
 * Returns the command that stores a policy. `name` is the ARN of a managed policy, or `NAME of role/ROLE` for
 * an inline one.
 */
function putPolicyCommand(name: string, text: string): string {
  const [, policy = '', kind, owner = ''] = /^(\S+) of (user|group|role)\/(\S+)$/.exec(name) ?? [];
  if (kind === undefined)
    return sh`aws iam create-policy-version --policy-arn ${name} --set-as-default --policy-document ${text}`;
  return sh`aws iam ${`put-${kind}-policy`} ${`--${kind}-name`} ${owner} --policy-name ${policy} --policy-document ${text}`;
}
