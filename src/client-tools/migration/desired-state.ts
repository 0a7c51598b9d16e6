/**
 * Translates the items of a migration's source (users, keys, bucket settings and so on) into the desired
 * items: those that the destination should have, with its own ARNs and translated policies.
 *
 * An *interim policy* denies access to everyone but the migrating user, and so keeps a resource *closed*. In
 * names, `here` means the destination.
 */

import type { ServerSideEncryptionRule } from '@aws-sdk/client-s3';
import { providerName } from '../../base/aws/issuers.ts';
import { isObject } from '../../base/text/json.ts';
import type { Identity } from '../sdk/identity.ts';
import { type Decision, newDecision } from './decisions.ts';
import {
  digestOf,
  type Grant,
  type Item,
  type ItemOf,
  lastPartOf,
  ofKind,
  type PolicyJson,
} from './items.ts';
import { mayAllow } from './permissions/compare.ts';
import { mayOverlap } from './permissions/conditions.ts';
import { isIdentity, translateHolder } from './permissions/identities.ts';
import {
  emptyIdentityPolicy,
  emptyTrust,
  interimBucketPolicy,
  interimIdentityPolicy,
  interimKeyPolicy,
  interimTrust,
  isMigrator,
} from './permissions/interim.ts';
import { canExist, otherAccountIn, rename, type Translation } from './permissions/names.ts';
import { type Proposal, readSuppliedPolicy } from './permissions/proposals.ts';
import { isAllow, statementsOf, stringsOf, translatePolicy } from './permissions/translate.ts';
import { accountBlockName } from './read/account.ts';
import type { Inventory } from './read/inventory.ts';
import { aliasesIn, grantName, isPendingDeletion, isReplica, isSymmetric } from './read/keys.ts';

export interface DesiredState {
  /** The item, with the destination's names. */
  readonly item: Item;
  /** The item's name at the source. `source` is a hash of its value there. */
  readonly sourceName: string;
  readonly source: string;
  /**
   * The item's policies that cannot be translated. In `item`, a restrictive interim policy replaces each of
   * them.
   */
  readonly proposals: readonly Proposal[];
  /** Whether the user has supplied one of the item's policies with `--policies`. */
  readonly isSupplied: boolean;
}

export interface DesiredScope extends Translation {
  readonly source: Inventory;
  /** The source ARNs of the identities to migrate. */
  readonly chosen: ReadonlySet<string>;
  /** The user or role that runs the migration at the destination. */
  readonly migrator: Identity;
  /** Whether `--key-store` was given. */
  readonly hasKeyStore: boolean;
  /** The KMS keys that the destination has, by ARN. */
  readonly keysHere: Inventory['keys'];
  /** The value of `--policies`. */
  readonly policyFolder: string | undefined;
  /** Adds a question that the user must accept before the run can continue. */
  stop(decision: Decision): void;
}

/** Chooses the policies of one item, and remembers those that could not be translated. */
class ItemPolicies {
  readonly proposals: Proposal[] = [];
  isSupplied = false;
  readonly #scope: DesiredScope;

  constructor(scope: DesiredScope) {
    this.#scope = scope;
  }

  /**
   * Returns the translation of a policy, or undefined if no statement is left. If the policy cannot be
   * translated, returns the policy that the user has supplied, or else `interim`, which keeps the item
   * closed.
   */
  choose(subject: string, original: PolicyJson | undefined, interim: PolicyJson): PolicyJson | undefined {
    if (original === undefined) return undefined;
    const { policy, obstacles } = translatePolicy(subject, original, this.#scope);
    if (policy === undefined || obstacles.length === 0) return policy;
    const proposal = { subject, original, proposed: policy, obstacles };
    const supplied = readSuppliedPolicy(this.#scope.policyFolder, proposal);
    if (supplied === undefined) this.proposals.push(proposal);
    else this.isSupplied = true;
    return supplied ?? interim;
  }
}

/** Translates an item's name from the source to the destination. */
export function renameItem(name: string, translation: Translation): string {
  const [arn = '', ...part] = name.split('#');
  return [rename(arn, translation), ...part].join('#');
}

/** Returns the desired items, translated from the selected items of the source. */
export function findDesired(scope: DesiredScope): readonly DesiredState[] {
  const { source, chosen } = scope;
  const keys = new Set(
    ofKind(source.items.values(), 'key').flatMap(({ arn }) => (canMove(arn, scope) ? arn : [])),
  );
  const comes = (item: Item): boolean => {
    if (isIdentity(item) || item.kind === 'trust') return chosen.has(item.arn) || scope.copies.has(item.arn);
    if (item.kind === 'alias') return keys.has(item.value ?? '');
    return !source.keys.has(item.arn) || keys.has(item.arn);
  };
  // A key that is not symmetric gets an item that checks that its original material was imported.
  const materials = [...keys].flatMap((arn): Item[] =>
    isSymmetric(source.keys.get(arn) ?? {})
      ? []
      : [{ kind: 'material', arn, name: `${arn}#material`, region: arn.split(':')[3], value: true }],
  );
  // Add an empty policy item if the source has no bucket policies, so that the cutover still removes the
  // interim policy.
  const absentPolicies = ofKind(source.items.values(), 'bucket').flatMap(({ arn, region }): Item[] => {
    const name = `${arn}#policy`;
    const isKnown = source.items.has(name) || source.unread.has(name);
    return isKnown ? [] : [{ kind: 'bucket-policy', arn, name, region, value: undefined }];
  });
  return [...source.items.values(), ...materials, ...absentPolicies].filter(comes).flatMap((original) => {
    const policies = new ItemPolicies(scope);
    const item = translateItem(original, scope, policies);
    if (item === undefined) return [];
    const needs = item.needs?.map((name) => renameItem(name, scope)) ?? [];
    const renamed = { ...item, arn: rename(item.arn, scope), name: renameItem(item.name, scope), needs };
    const { proposals, isSupplied } = policies;
    return {
      item: renamed,
      sourceName: original.name,
      source: digestOf(original.value),
      proposals,
      isSupplied,
    };
  });
}

/** Returns whether the copy of a source key is, or will be, in a custom key store. */
function isInKeyStore(arn: string, scope: DesiredScope): boolean {
  const here = scope.keysHere.get(rename(arn, scope));
  return here
    ? here.Origin === 'AWS_CLOUDHSM'
    : scope.hasKeyStore && !scope.source.keys.get(arn)?.MultiRegion;
}

/**
 * Whether a key can be migrated. An asymmetric or HMAC key can be migrated only if its material was imported.
 */
function canMove(arn: string, scope: DesiredScope): boolean {
  const { source, note, hasKeyStore } = scope;
  const key = source.keys.get(arn) ?? { KeyId: arn };
  if (!isSymmetric(key) && key.Origin !== 'EXTERNAL') {
    note('key-cannot-move', arn);
    return false;
  }
  if (isPendingDeletion(key)) note('key-pending-deletion', arn);
  if (!isSymmetric(key) || isInKeyStore(arn, scope)) return true;
  if (hasKeyStore && key.MultiRegion) note('key-outside-store', arn);
  else if ((key.Origin ?? 'AWS_KMS') !== 'AWS_KMS') note('key-becomes-ordinary', arn);
  return true;
}

/**
 * Translates an item's value, or returns undefined to leave the item out. The result keeps the source's item
 * name.
 */
function translateItem(item: Item, scope: DesiredScope, policies: ItemPolicies): Item | undefined {
  const { source, chosen } = scope;
  const identityPolicyOf = (subject: string, policy: PolicyJson | undefined) =>
    policies.choose(subject, policy, interimIdentityPolicy);
  switch (item.kind) {
    case 'policy': {
      const document = identityPolicyOf(item.arn, item.value?.document) ?? emptyIdentityPolicy;
      return { ...item, value: item.value && { ...item.value, document } };
    }
    case 'provider':
      return { ...item, value: item.value && { ...item.value, url: providerName(item.value.url) } };
    case 'group':
    case 'user':
    case 'role': {
      const isLeftOut = (arn: string) => source.items.has(arn) && !chosen.has(arn) && !scope.copies.has(arn);
      return {
        ...item,
        ...(item.value && translateHolder(item.arn, item.value, isLeftOut, scope, identityPolicyOf)),
      };
    }
    case 'trust':
      return { ...item, value: policies.choose(item.name, item.value, interimTrust()) ?? emptyTrust };
    case 'key': {
      const key = source.keys.get(item.arn);
      return { ...item, needs: isReplica(key) ? [key?.MultiRegionConfiguration?.PrimaryKey?.Arn ?? ''] : [] };
    }
    case 'alias':
      return { ...item, value: item.value && rename(item.value, scope), needs: stringsOf(item.value) };
    case 'rotation':
      return translateRotation(item, scope);
    case 'grant':
      return translateGrant(item, scope);
    case 'disabled':
      return { ...item, needs: settingsOf(item, ['material']) };
    case 'key-policy':
      return translateKeyPolicy(item, scope, policies);
    case 'bucket':
      return { ...item, value: item.value && { region: item.value.region } };
    case 'lock':
      return { ...item, needs: settingsOf(item, ['versioning']) };
    case 'encryption':
      return { ...item, value: item.value && translateEncryption(item, item.value, scope) };
    case 'bucket-policy':
      return translateBucketPolicy(item, scope, policies);
    default:
      return item;
  }
}

/** Returns the item names of these settings of the item's resource. */
const settingsOf = ({ arn }: Item, settings: readonly string[]): readonly string[] =>
  settings.map((setting) => `${arn}#${setting}`);

/** Leaves out the rotation of a key in a custom key store, which cannot be rotated. */
function translateRotation(item: ItemOf<'rotation'>, scope: DesiredScope): Item | undefined {
  if (!isInKeyStore(item.arn, scope)) return item;
  if (item.value !== undefined) scope.note('key-not-rotated', item.arn);
  return undefined;
}

/** Translates a key policy, and adds a decision if no principal could change the result. */
function translateKeyPolicy(item: ItemOf<'key-policy'>, scope: DesiredScope, policies: ItemPolicies): Item {
  const value = policies.choose(item.name, item.value, interimKeyPolicy(scope.migrator));
  if (policies.proposals.length > 0) return { ...item, value };
  if (!policies.isSupplied && canChangePolicy(item.value) && !canChangePolicy(value)) {
    const text =
      'None of the principals that may change this policy exists here. If you accept, the policy can never be changed here.';
    scope.stop(newDecision(item.name, text, value));
  }
  // Policies can test a key's tags and aliases, so those come first.
  const aliases = ofKind(scope.source.items.values(), 'alias').filter((alias) => alias.value === item.arn);
  return {
    ...item,
    value,
    needs: [
      ...settingsOf(item, ['material', 'tags', 'disabled']),
      aliasesIn(item.region ?? ''),
      ...aliases.map(({ name }) => name),
    ],
  };
}

/** Translates a bucket policy. The policy opens the bucket, so it waits for the bucket's other settings. */
function translateBucketPolicy(
  item: ItemOf<'bucket-policy'>,
  scope: DesiredScope,
  policies: ItemPolicies,
): Item {
  const interim = interimBucketPolicy(scope.migrator, rename(item.arn, scope));
  const value = policies.choose(item.name, item.value, interim);
  if (policies.proposals.length > 0) return { ...item, value };
  const accountBlock = accountBlockName({ ...scope.migrator, account: scope.fromAccount ?? '' });
  const settings = ['block', 'encryption', 'lock', 'retention', 'suspension', 'lifecycle'];
  return { ...item, value, needs: [accountBlock, ...settingsOf(item, settings)] };
}

function translateGrant(item: ItemOf<'grant'>, scope: DesiredScope): Item | undefined {
  const principalOf = (name: string | undefined): string | undefined => {
    if (name === undefined) return undefined;
    const other = otherAccountIn(name, scope);
    if (other === undefined && canExist('AWS', name, scope)) return rename(name, scope);
    scope.note(other ? 'other-account' : 'unknown-principal', `${item.arn}#grants: ${name}`);
    return undefined;
  };
  const GranteePrincipal = principalOf(item.value?.GranteePrincipal);
  if (item.value === undefined || GranteePrincipal === undefined) return undefined;
  const value: Grant = {
    ...item.value,
    GranteePrincipal,
    RetiringPrincipal: principalOf(item.value.RetiringPrincipal),
  };
  return { ...item, name: grantName(item.arn, value), value, needs: [`${item.arn}#material`] };
}

/**
 * Resolves a key's ARN, id or alias to its source ARN. Returns `aws/s3` for the AWS managed key, and
 * undefined for an unknown key.
 */
export function findSourceKey(
  name: string,
  region: string | undefined,
  source: Inventory,
): string | undefined {
  if (source.s3Keys.has(name) || /(?:^|:)alias\/aws\/s3$/.test(name)) return 'aws/s3';
  if (source.keys.has(name)) return name;
  for (const item of source.items.values()) {
    const isNamed = item.arn === name || (item.region === region && item.arn.endsWith(`:${name}`));
    if (item.kind === 'alias' && isNamed) return item.value;
    if (item.kind === 'key' && item.region === region && lastPartOf(item.arn) === name) return item.arn;
  }
  return undefined;
}

function translateEncryption(
  item: Item,
  rule: ServerSideEncryptionRule,
  scope: DesiredScope,
): ServerSideEncryptionRule {
  const { KMSMasterKeyID: name, ...algorithm } = rule.ApplyServerSideEncryptionByDefault ?? {
    SSEAlgorithm: 'AES256',
  };
  const withKey = (KMSMasterKeyID?: string) => ({
    ...rule,
    ApplyServerSideEncryptionByDefault: { ...algorithm, KMSMasterKeyID },
  });
  if (!name) return withKey();
  const key = findSourceKey(name, item.region, scope.source);
  if (key === 'aws/s3') return withKey();
  const isKept = scope.keptAccounts.includes(name.split(':')[4] ?? '');
  if (isKept || (key !== undefined && scope.source.keys.has(key))) return withKey(rename(name, scope));
  const text = `Its default key ${name} does not come. If you accept, new objects get the key aws/s3, which every reader of the bucket may use.`;
  scope.stop(newDecision(item.name, text, undefined));
  return withKey();
}

/**
 * Returns whether the policy has a Deny that may cover the action. A Deny that only demands TLS or encryption
 * is ignored.
 */
const mayDeny = (policy: PolicyJson | undefined, action: string): boolean =>
  statementsOf(policy).some((statement) => {
    const keys = Object.values(isObject(statement.Condition) ? statement.Condition : {}).flatMap((tests) =>
      isObject(tests) ? Object.keys(tests) : [],
    );
    const isHarmless =
      keys.length > 0 && keys.every((key) => /SecureTransport|TlsVersion|encryption/i.test(key));
    const actions = stringsOf(statement.Action ?? '*');
    return !isAllow(statement) && !isHarmless && actions.some((each) => mayOverlap(each, action));
  });

const canChangePolicy = (policy: PolicyJson | undefined): boolean =>
  statementsOf(policy).some((statement) => mayAllow(statement, 'kms:PutKeyPolicy'));

/** Returns whether a key policy appears to allow an action to the migrating user. */
export function admitsMigrator(policy: PolicyJson | undefined, migrator: Identity, action: string): boolean {
  const isNamed = (name: string) =>
    ['*', `arn:aws:iam::${migrator.account}:root`].includes(name) || isMigrator(name, migrator);
  const isAllowed = statementsOf(policy).some(
    ({ Effect, Principal, Action }) =>
      Effect === 'Allow' &&
      stringsOf(isObject(Principal) ? Principal.AWS : Principal).some(isNamed) &&
      stringsOf(Action).some((each) => mayOverlap(each, action)),
  );
  return isAllowed && !mayDeny(policy, action);
}
