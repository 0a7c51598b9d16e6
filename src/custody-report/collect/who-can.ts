/**
 * Implements `lockholm policy who-can`: lists the principals that can perform one action on a key, bucket,
 * volume or snapshot, directly or by assuming roles. It searches the graph of IAM principals in
 * ../collect/callers/reach.ts, in which a "gate" is a resource with its policies.
 */
import type { AccessEntry, ListAccessRequest, ListAccessResponse } from '@lockholm/base/aws/shapes/lockholm';
import { ServiceError, validationError } from '@lockholm/base/errors';
import { accountInArn, parseKeyId } from '@lockholm/base/ids';
import { didYouMean } from '@lockholm/base/text/did-you-mean';
import { abbreviatedKeyId } from '@lockholm/custody-rules/subject-name';
import { findNamedKey } from '@lockholm/kms';
import type { Rows } from '@lockholm/platform/database/rows-contract';
import { effectsByAction } from '@lockholm/platform/service/effects';
import { getBucket, isBucketName } from '@lockholm/s3';
import { services } from '@lockholm/service-registry';
import type { Sources } from '../sources/index.ts';
import { bucketGate, diskGate, type Gate, keyGate } from './callers/gates.ts';
import { type Path, Reach, rankOf, type TenantSearch } from './callers/reach.ts';
import { XksProxies } from './callers/xks-proxies.ts';
import { findSubject } from './subjects/subjects.ts';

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
 * @param ownerOf MUST be given if `sources` are a tenant's. The answer is then limited in time and size.
 */
export async function whoCan(
  sources: Sources,
  { Action, Subject }: ListAccessRequest,
  ownerOf?: TenantSearch['ownerOf'],
): Promise<ListAccessResponse> {
  const action = actionNames.get(Action.toLowerCase());
  // Only wildcards would match a misspelled action, so its list would understate access.
  if (action === undefined)
    throw validationError(`There is no action ${Action}${didYouMean(Action, [...actionNames.values()])}.`);
  const gate = await findGate(sources.rows, action, Subject);
  const reach = await Reach.open(sources);
  const deadline = performance.now() + TENANT_MS;
  let isStopped = false;
  const shouldStop = () => {
    isStopped = performance.now() > deadline;
    return isStopped;
  };
  const paths = new Map(await reach.whoCan(gate, ownerOf && { ownerOf, shouldStop }));
  if (action === 'kms:Decrypt') {
    const { value } = await findNamedKey(gate.arn, sources);
    for (const step of (await XksProxies.open(sources.rows)).steps(value, [])) paths.set(step.from, [step]);
  }
  const kept = ownerOf ? withinLimit(paths, gate.account) : [...paths];
  return {
    Arn: gate.arn,
    Account: gate.account,
    Access: kept.sort(([, a], [, b]) => rankOf(a) - rankOf(b)).map(entryOf),
    IsTruncated: isStopped || kept.length < paths.size,
  };
}

type Found = readonly [principal: string, path: Path];

/** Returns as many paths as fit into a tenant's answer. The account's own principals are dropped first. */
function withinLimit(paths: ReadonlyMap<string, Path>, account: string): Found[] {
  const isOwn = ([principal]: Found) => Number(accountInArn(principal) === account);
  const kept: Found[] = [];
  let size = 0;
  for (const found of [...paths].sort((a, b) => isOwn(a) - isOwn(b))) {
    size += JSON.stringify(entryOf(found)).length;
    if (size > TENANT_CHARACTERS) break;
    kept.push(found);
  }
  return kept;
}

function entryOf([Principal, steps]: Found): AccessEntry {
  const grant = steps.find(({ effect }) => effect === 'reads')?.permits.find(({ kind }) => kind === 'grant');
  return {
    Principal,
    ...(grant && { Grant: grant.id }),
    Through: steps.flatMap(({ effect, action, to }) => {
      if (effect === 'reads') return [];
      return effect === 'becomes' ? `as ${to}` : action;
    }),
    Conditions: [...new Set(steps.flatMap(({ conditions }) => conditions))],
  };
}

async function findGate(rows: Rows, action: string, name: string): Promise<Gate> {
  if (action.startsWith('kms:')) {
    const { value } = await findNamedKey(await fullKeyName(rows, name), { rows });
    return keyGate(rows, value, action);
  }
  if (!action.startsWith('s3:')) {
    const { disk } = await findSubject(rows, name);
    if (disk === undefined)
      throw new ServiceError('NotFoundException', `${name} is not a volume or snapshot.`);
    return diskGate(disk, action);
  }
  const [bucket = '', ...key] = name.replace(/^(?:s3:\/\/|arn:aws:s3:::)/, '').split('/');
  const found = isBucketName(bucket) ? await getBucket(rows, bucket) : undefined;
  if (found === undefined) throw new ServiceError('NotFoundException', `There is no bucket ${bucket}.`);
  return bucketGate(rows, found, key.join('/') || undefined, action);
}

/** Completes an abbreviated id, or an alias without `alias/`. */
async function fullKeyName(rows: Rows, name: string): Promise<string> {
  if (abbreviatedKeyId(name) !== undefined) return (await findSubject(rows, name)).name;
  return parseKeyId(name) !== undefined || /^(?:arn:|alias\/)/.test(name) ? name : `alias/${name}`;
}
