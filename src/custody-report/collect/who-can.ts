/**
 * Implements `lockholm policy who-can`: lists the principals that can perform one action on a key, bucket,
 * volume or snapshot, directly or by assuming roles. It searches the graph of IAM principals in
 * ../collect/callers/reach.ts, in which a "gate" is a resource with its policies.
 *
 * For an action that reads data, the search covers the same gates as `custody ask`: every action that reads,
 * and every key and bucket that leads to the same data.
 */

import { isBucketName } from '@lockholm/base/aws/bucket-name';
import type { AccessEntry, ListAccessRequest, ListAccessResponse } from '@lockholm/base/aws/shapes/lockholm';
import { ServiceError, validationError } from '@lockholm/base/errors';
import { accountInArn, parseKeyId, rootArn } from '@lockholm/base/ids';
import { didYouMean } from '@lockholm/base/text/did-you-mean';
import { ANYBODY, bucketName, objectName } from '@lockholm/custody-rules/names';
import { People } from '@lockholm/custody-rules/people';
import { abbreviatedKeyId, SubjectError } from '@lockholm/custody-rules/subject-name';
import { findNamedKey } from '@lockholm/kms';
import { userOrRoleTable } from '@lockholm/platform/auth/directory/entity';
import type { Rows } from '@lockholm/platform/database/rows-contract';
import { getRules } from '@lockholm/platform/service/custodians/rules';
import { effectsByAction } from '@lockholm/platform/service/effects';
import { getBucket } from '@lockholm/s3';
import { services } from '@lockholm/service-registry';
import { declaredFacts, type Sources } from '../sources/index.ts';
import {
  bucketGate,
  diskGate,
  type Gate,
  isHolder,
  isReading,
  KEPT_CONNECTION_KEY,
  type KeyPermissions,
  keyGate,
} from './callers/gates.ts';
import { gatesOfKey } from './callers/key-gates.ts';
import { findKeyPermissions } from './callers/key-permissions.ts';
import { type Path, rankOf } from './callers/path-order.ts';
import { Reach } from './callers/reach.ts';
import { XksProxies } from './callers/xks-proxies.ts';
import { Disks } from './shared/disks.ts';
import type { FoundSubject } from './shared/found-subject.ts';
import { databaseHistory } from './shared/nodes.ts';
import { findRelated } from './shared/related.ts';
import { UnknownContentError } from './shared/tallied-rows.ts';
import { findSubject, findWithHistory } from './subjects/subjects.ts';

/** The limits of a tenant's question: the time of its search, and the length of its answer as JSON. */
const TENANT_MS = 20_000;
const TENANT_CHARACTERS = 2_000_000;

/** Maps lower-case actions to their exact names. Policies ignore case, but grants and gates do not. */
const actionNames: ReadonlyMap<string, string> = new Map(
  Array.from(effectsByAction(services).keys(), (action) => [action.toLowerCase(), action]),
);

/**
 * Returns who can perform `Action` on `Subject`. The action's service determines whether the subject is a
 * key, a bucket or a disk. Rejects with NotFoundException if it does not exist, and with ValidationException
 * if the action does not.
 * A tenant's answer is limited in time and size.
 */
export async function whoCan(
  sources: Sources,
  { Action, Subject }: ListAccessRequest,
): Promise<ListAccessResponse> {
  const action = actionNames.get(Action.toLowerCase());
  // Only wildcards would match a misspelled action, so its list would understate access.
  if (action === undefined)
    throw validationError(`There is no action ${Action}${didYouMean(Action, [...actionNames.values()])}.`);
  const { gate, subject } = await findResource(sources, action, Subject);
  const indirect = isReading(action) ? await findIndirectAccess(sources, gate, subject) : NO_INDIRECT_ACCESS;
  const reach = await Reach.open(sources);
  const deadline = performance.now() + TENANT_MS;
  let isStopped = false;
  const shouldStop = () => {
    isStopped = performance.now() > deadline;
    return isStopped;
  };
  const gates = [{ ...gate, keyPermissions: indirect.keyPermissions }, ...indirect.gates];
  const found = await reach.whoCan(gates, sources.viewer && { shouldStop });
  const paths = [...new Map([...indirect.paths, ...found])].sort(([, a], [, b]) => rankOf(a) - rankOf(b));
  const entries = paths.map(([principal, path]) => entryOf(principal, path, action, gate));
  const Access = sources.viewer ? withinLimit(entries, gate.account) : entries;
  const unexamined = new Set(paths.flatMap(([, path]) => path.flatMap((step) => step.unexamined ?? [])));
  const WaitingKeys = gate.waiting?.map(({ id = '', arn, canResume }) => ({
    Principal: arn,
    CanResume: canResume,
    HasWorkingKey: isHolder(gate, { id, name: arn }),
  }));
  return {
    Arn: gate.arn,
    Account: gate.account,
    Access,
    IsTruncated: isStopped || Access.length < entries.length || unexamined.size > 0,
    ...(unexamined.size > 0 && { UnexaminedAccounts: [...unexamined] }),
    ...(WaitingKeys?.length && { WaitingKeys }),
  };
}

/** Returns as many entries as fit into a tenant's answer. The account's own principals are dropped first. */
function withinLimit(entries: readonly AccessEntry[], account: string): readonly AccessEntry[] {
  const isOwn = ({ Principal }: AccessEntry) => Number(accountInArn(Principal) === account);
  const kept = new Set<AccessEntry>();
  let size = 0;
  for (const entry of entries.toSorted((a, b) => isOwn(a) - isOwn(b))) {
    size += JSON.stringify(entry).length;
    if (size > TENANT_CHARACTERS) break;
    kept.add(entry);
  }
  return entries.filter((entry) => kept.has(entry));
}

/** Describes a path. It names every call other than the action `asked` on the resource of `gate`. */
function entryOf(Principal: string, steps: Path, asked: string, gate: Gate): AccessEntry {
  const grant = steps.find(({ effect }) => effect === 'reads')?.permits.find(({ kind }) => kind === 'grant');
  return {
    Principal,
    ...(grant && { Grant: grant.id }),
    Through: steps.flatMap(({ effect, action, to, conditions, isCertain }) => {
      // The conditions of a certain step concern only the claims that an issuer puts into its token.
      if (isCertain && conditions.length > 0)
        return `as ${to}, with a token of its choice (${conditions.join('; ')})`;
      if (effect === 'becomes') return `as ${to}`;
      if (effect === 'account') return action;
      if (to !== gate.arn) return `${action || 'access'} on ${to}`;
      return effect === 'reads' && [asked, ''].includes(action) ? [] : action;
    }),
    Conditions: [...new Set(steps.flatMap(({ conditions, isCertain }) => (isCertain ? [] : conditions)))],
  };
}

/** The ways to a resource's data that do not lead through its own gate. */
interface IndirectAccess {
  /** The keys that can decrypt the data, and the buckets and disks that have a copy of it. */
  readonly gates: readonly Gate[];
  /** The paths of callers that are not in the graph of principals, by the caller's name. */
  readonly paths: readonly (readonly [string, Path])[];
  /** The KMS permissions that a caller needs in addition to those on the resource. */
  readonly keyPermissions?: KeyPermissions;
}

const NO_INDIRECT_ACCESS: IndirectAccess = { gates: [], paths: [] };

const HAS_CIPHERTEXT = 'if it obtains a copy of the encrypted data elsewhere';

/** `names` are the resource's names for `findWithHistory`, of which the first that exists is used. */
async function findIndirectAccess(
  sources: Sources,
  own: Gate,
  names: readonly string[],
): Promise<IndirectAccess> {
  const { rows, viewer } = sources;
  const assume = (from: string, to: string, condition: string): readonly [string, Path] => [
    from,
    [{ from, to, action: '', effect: 'reads', permits: [], conditions: [condition], isCertain: false }],
  ];
  const underDev = sources.checksNoSignatures()
    ? [assume(ANYBODY, own.arn, 'if it can connect, because the server runs with --dev')]
    : [];
  const subject = await findFirst(sources, names);
  if (subject === undefined) return { gates: [], paths: underDev };
  const { question, keys } = await findKeys(sources, subject);
  const gates = (await Array.fromAsync(keys, (key) => gatesOfKey(rows, key, question)))
    .flat()
    .filter(({ arn, conditions }) => arn !== own.arn || conditions !== undefined)
    .map((gate) =>
      gate.kind === 'key' && own.kind !== 'key' ? { ...gate, conditions: [HAS_CIPHERTEXT] } : gate,
    );
  const proxies = own.kind === 'key' ? await XksProxies.open(rows) : undefined;
  const byProxy = keys.flatMap(({ record }) => (record && proxies?.steps(record, [])) ?? []);
  // A tenant cannot see who may use another account's key, so that account is listed as a whole.
  const keyOwners = subject.under.flatMap(({ key }) =>
    viewer && key && key.account !== viewer
      ? [assume(rootArn(key.account), own.arn, `${HAS_CIPHERTEXT}, which is under one of its keys`)]
      : [],
  );
  // The graph of principals lacks a holder that was deleted, or that belongs to a hidden account.
  const holders: (readonly [string, Path])[] = [];
  for (const gate of [...gates, own])
    for (const { arn, id } of gate.holders ?? [])
      if (id === undefined || (await rows.get(userOrRoleTable, id)) === undefined)
        holders.push(assume(arn, gate.arn, KEPT_CONNECTION_KEY));
  return {
    gates,
    ...(own.kind !== 'key' && { keyPermissions: await findKeyPermissions(sources, subject) }),
    paths: [...underDev, ...keyOwners, ...holders, ...byProxy.map((step) => [step.from, [step]] as const)],
  };
}

/** Returns undefined if no name stands for any data. Rejects if the keys of that data are not known. */
async function findFirst(sources: Sources, names: readonly string[]): Promise<FoundSubject | undefined> {
  for (const name of names)
    try {
      return await findWithHistory(sources, name);
    } catch (error) {
      if (!(error instanceof SubjectError) || error instanceof UnknownContentError) throw error;
    }
  return undefined;
}

/** Returns every key that can decrypt the subject's data: earlier keys and replicas too. */
async function findKeys(sources: Sources, subject: FoundSubject) {
  const people = new People(declaredFacts(sources.declared));
  const inDatabase = databaseHistory(await sources.machine(), people, [], sources.now());
  const stores = {
    disks: await Disks.open(sources.rows),
    backups: [...(await sources.backups()), ...inDatabase],
  };
  const { question, ownKeys, interchangeable } = await findRelated(sources, stores, subject);
  return { question, keys: [...ownKeys, ...interchangeable] };
}

/**
 * Returns the gate of the resource that `name` stands for, and its names as a subject of the custody report.
 */
async function findResource(
  { rows, viewer }: Sources,
  action: string,
  name: string,
): Promise<{ readonly gate: Gate; readonly subject: readonly string[] }> {
  if (action.startsWith('kms:')) {
    const { value } = await findNamedKey(await fullKeyName(rows, name), { rows });
    const gate = await keyGate(rows, value, action);
    return { gate, subject: [gate.arn] };
  }
  if (!action.startsWith('s3:')) {
    const { disk } = await findSubject(rows, name);
    if (disk === undefined)
      throw new ServiceError('NotFoundException', `${name} is not a volume or snapshot.`);
    return { gate: diskGate(disk, action), subject: [name] };
  }
  const [bucket = '', ...key] = name.replace(/^(?:s3:\/\/|arn:aws:s3:::)/, '').split('/');
  const found = isBucketName(bucket) ? await getBucket(rows, bucket) : undefined;
  if (found === undefined) throw new ServiceError('NotFoundException', `There is no bucket ${bucket}.`);
  const object = key.join('/') || undefined;
  // With multi-party approval, the operator must not learn whether an object exists. All keys of the bucket
  // then count, as they do for an object that does not exist.
  const mayLookUp = viewer !== undefined || (await getRules(rows)) === undefined;
  return {
    gate: await bucketGate(rows, found, object, action),
    subject: [...(object && mayLookUp ? [objectName(bucket, object)] : []), bucketName(bucket)],
  };
}

/** Completes an abbreviated id, or an alias without `alias/`. */
async function fullKeyName(rows: Rows, name: string): Promise<string> {
  if (abbreviatedKeyId(name) !== undefined) return (await findSubject(rows, name)).name;
  return parseKeyId(name) !== undefined || /^(?:arn:|alias\/)/.test(name) ? name : `alias/${name}`;
}
