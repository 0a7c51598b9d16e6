/**
 * Decides whether a grant allows a request (KMS developer guide, "Grants in AWS KMS"). Grants are consulted
 * only if no policy allows the request.
 */

import type { Caller, GrantMatch, Target } from '@lockholm/base/aws/call';
import type { EncryptionContext } from '@lockholm/base/aws/encryption-context';
import type { GrantConstraints, GrantOperation } from '@lockholm/base/aws/shapes/kms';
import type { MaybePromise } from '@lockholm/base/scheduling/maybe-promise';
import type { Json } from '@lockholm/base/text/json';
import type { Kms } from '../dependencies.ts';
import type { GrantRecord } from '../model/grants.ts';
import type { KeyRecord } from '../model/key.ts';
import type { ConditionMembers } from './condition-keys.ts';

type Input = Readonly<Record<string, Json>>;

/** The use that a grant must cover. */
interface Use {
  readonly operation: string;
  /** Undefined for operations without an encryption context, to which context constraints do not apply. */
  readonly context: EncryptionContext | undefined;
  /** The resource that the calling service names. */
  readonly sourceArn: string | undefined;
  /** For CreateGrant, the grant that would be created. */
  readonly child: Pick<GrantRecord, 'operations' | 'constraints'> | undefined;
}

/**
 * Returns `matchGrant`, the function with which the authorizer checks the key's grants, or an empty object if
 * the key has no grants. `conditions` comes from the operation's declaration, and locates the encryption
 * context in the input.
 */
export function grantCheckFor(
  action: string,
  key: KeyRecord | undefined,
  conditions: ConditionMembers | undefined,
  input: Input,
  kms: Kms,
): Pick<Target, 'matchGrant'> {
  if (key === undefined || !key.grants) return {};
  const member = conditions?.['kms:EncryptionContext'];
  const use: Omit<Use, 'sourceArn'> = {
    operation: action.slice('kms:'.length),
    context: member === undefined ? undefined : ((input[member] ?? {}) as EncryptionContext),
    child: action === 'kms:CreateGrant' ? childIn(input) : undefined,
  };
  return {
    matchGrant: (caller) =>
      findGrant(caller, key, (grant) => grantAllows(grant, { ...use, sourceArn: caller.sourceArn }), kms),
  };
}

const childIn = ({ Operations, Constraints }: Input): Use['child'] => ({
  operations: [...new Set(Operations as readonly GrantOperation[])],
  ...(Constraints !== undefined && { constraints: Constraints as GrantConstraints }),
});

/**
 * Returns which principal has a matching grant. Tries the caller, then its session's role or user, then its
 * account.
 */
function findGrant(
  { principalId, session, account }: Caller,
  key: KeyRecord,
  allowsRequest: (grant: GrantRecord) => boolean,
  kms: Kms,
): MaybePromise<GrantMatch | undefined> {
  const names: readonly (readonly [string, GrantMatch])[] = [
    [principalId, 'caller'],
    [session?.source ?? '', 'source'],
    [account, 'account'],
  ];
  const from = (index: number): MaybePromise<GrantMatch | undefined> => {
    for (let i = index; i < names.length; i++) {
      const [name, match] = names[i] ?? ['', 'caller'];
      if (name === '') continue;
      const grants = kms.grants.ofGrantee(key, name);
      if (grants instanceof Promise)
        return grants.then((later) => (later.some(allowsRequest) ? match : from(i + 1)));
      if (grants.some(allowsRequest)) return match;
    }
    return undefined;
  };
  return from(0);
}

function grantAllows(
  { operations, constraints = {} }: GrantRecord,
  { operation, context, child, sourceArn }: Use,
): boolean {
  if (!(operations as readonly string[]).includes(operation)) return false;
  if (constraints.SourceArn !== undefined && constraints.SourceArn !== sourceArn) return false;
  if (child !== undefined)
    return (
      child.operations.every((each) => operations.includes(each)) &&
      isAsStrict(child.constraints, constraints)
    );
  return context === undefined || meetsConstraints(context, constraints);
}

function meetsConstraints(
  context: EncryptionContext,
  { EncryptionContextEquals, EncryptionContextSubset }: GrantConstraints,
) {
  return (
    (EncryptionContextEquals === undefined || isEqual(context, EncryptionContextEquals)) &&
    (EncryptionContextSubset === undefined || contains(context, EncryptionContextSubset))
  );
}

/**
 * Returns whether the constraints of a new grant (`child`) allow nothing beyond those of the grant that
 * permits its creation (`parent`), so that delegation cannot escalate.
 */
function isAsStrict(child: GrantConstraints = {}, parent: GrantConstraints): boolean {
  if (parent.SourceArn !== undefined && child.SourceArn !== parent.SourceArn) return false;
  const { EncryptionContextEquals: equals, EncryptionContextSubset: subset } = child;
  if (equals !== undefined) return meetsConstraints(equals, parent);
  if (parent.EncryptionContextEquals !== undefined) return false;
  return (
    parent.EncryptionContextSubset === undefined || contains(subset ?? {}, parent.EncryptionContextSubset)
  );
}

const contains = (context: EncryptionContext, part: EncryptionContext): boolean =>
  Object.entries(part).every(([name, value]) => Object.hasOwn(context, name) && context[name] === value);
const isEqual = (a: EncryptionContext, b: EncryptionContext): boolean =>
  contains(a, b) && sizeOf(a) === Object.keys(b).length;

/**
 * Caches the number of pairs in a context. A request's context can be large, and is compared with up to 1,000
 * grants of each principal.
 */
const sizes = new WeakMap<EncryptionContext, number>();
const sizeOf = (context: EncryptionContext): number =>
  sizes.getOrInsertComputed(context, () => Object.keys(context).length);
