/**
 * Implements PreviewRekey, which shows what re-encrypting a bucket's objects under another key would change:
 * which principals would lose or gain access, and who would gain access according to the custody report. Once
 * the objects have moved, it shows what remains to do. See docs/internals/design.md#re-encryption.
 */

import { isBucketName } from '@lockholm/base/aws/bucket-name';
import { isUniqueId } from '@lockholm/base/aws/deleted-principals';
import { SSE_S3 } from '@lockholm/base/aws/rekey';
import type { PreviewRekeyRequest, PreviewRekeyResponse } from '@lockholm/base/aws/shapes/lockholm';
import {
  type AccountId,
  assertDefined,
  keyArn,
  parseAccountId,
  parseKeyId,
  rootArn,
} from '@lockholm/base/ids';
import { TooManyWays } from '@lockholm/custody-rules/evaluate-facts';
import { ANYBODY, bucketName, customerKeysName } from '@lockholm/custody-rules/names';
import { SubjectError } from '@lockholm/custody-rules/subject-name';
import { arnOf, currentMaterialIfAny, managedServiceOf, simulateManagedKey } from '@lockholm/kms';
import {
  accountCallers,
  anonymousCallers,
  entityCallers,
  permissionsOf,
  rootCallers,
  userOrRoleArn,
} from '@lockholm/platform/auth/caller-sets';
import { Directory } from '@lockholm/platform/auth/directory/directory';
import { CallerPermissions } from '@lockholm/platform/auth/permissions';
import type { Rows } from '@lockholm/platform/database/rows-contract';
import { getBucket, type StoredBucket, uploadTable } from '@lockholm/s3';
import {
  bucketGate,
  type Gate,
  keyGate,
  type PrincipalNode,
  principalLookups,
} from '../../collect/access.ts';
import {
  type FoundSubject,
  findSubject,
  findWithHistory,
  type KeyHistory,
  type KeyName,
  kmsKeyHistory,
  materialsIn,
  s3RootHistory,
} from '../../collect/subjects.ts';
import type { ReporterParts } from '../parts.ts';
import { newMaterial } from '../simulate/what-if.ts';
import type { Protection, Scope } from './access.ts';
import { Losses, type Move } from './losses.ts';
import { findOldCopies } from './old-copies.ts';
import { commandOf } from './policy-changes.ts';
import { type KeyInUse, worseAnswers } from './worse-answers.ts';

/**
 * The most keys that the objects may be under. Each costs an evaluation of all principals and of the custody
 * rules.
 */
const MAX_OLD_KEYS = 20;

const MANAGED_KEY = 'alias/aws/s3';

/** Replaces the unique ids in a policy by ARNs, as the calls that return a policy do. */
type ShowPolicy = (stored: string) => Promise<string>;

/**
 * A key that objects are under now. `name` is undefined for SSE-S3, and `history` is undefined for a key of
 * another account.
 */
interface OldKey {
  readonly name: KeyName | undefined;
  readonly history: KeyHistory | undefined;
  readonly materials: readonly string[];
  readonly isUnused: boolean;
}

/**
 * Returns the preview. `sources` MUST be the view of one account. Rejects with SubjectError if that account
 * lacks the bucket or the key.
 */
export async function previewRekey(
  sources: ReporterParts,
  { Bucket, KeyId, Prefix: prefix = '', IsExact: isExact = false }: PreviewRekeyRequest,
): Promise<PreviewRekeyResponse> {
  const { rows } = sources;
  const show = principalLookups(sources).showPolicy;
  const bucket = isBucketName(Bucket) ? await getBucket(rows, Bucket) : undefined;
  if (bucket === undefined) throw new SubjectError(`your account has no bucket ${Bucket}`);
  const uploads = await rows.scan(uploadTable, `${bucket.id}/${prefix}`, { limit: 1 });
  const scope = { bucket, prefix, isExact, affectsWriters: prefix === '' || uploads.length > 0 };
  const key = KeyId === SSE_S3 ? undefined : await findKey(sources, bucket, KeyId);
  const to = key && (await newKeyOf(rows, show, key, KeyId));
  // Two simulations of `aws/s3` have different IDs, but stand for the same key.
  const old = (await oldKeysOf(sources, scope)).filter(
    ({ name, history }) =>
      (name && keyArn(name, name.id)) !== to?.arn && !(history?.isSupposed && key?.isSupposed),
  );
  if (old.length > MAX_OLD_KEYS)
    throw new SubjectError(`the objects are under more than ${MAX_OLD_KEYS} keys: move a folder at a time`);
  const move: Move = {
    scope,
    bucket: await withArns(await bucketGate(rows, bucket), show),
    from: await Array.fromAsync(old, async ({ name, history, isUnused }) => ({
      ...(await protectionOf(rows, show, name, history)),
      isUnused,
    })),
    to,
  };
  const principals = await principalsOf(rows, move);
  const check = new Losses(move);
  const { losses, gains, changes } = await check.find(principals);
  // Once all objects have moved, only the bucket's history has the old keys.
  const moved =
    old.length > 0 ? undefined : await findWithHistory(sources, bucketName(bucket.id)).catch(ignoreUnknown);
  const replaced = moved ? await earlierKeysOf(rows, show, moved, key) : move.from;
  const later = await check.narrowBucketPolicy(replaced, principals);
  const preview = {
    KeyArn: to?.arn ?? SSE_S3,
    Losses: losses,
    Gains: gains,
    Changes: changes,
    Steps: changes.map(commandOf),
    LaterChanges: later,
    LaterSteps: later.map(commandOf),
    OldCopies: moved && (await findOldCopies(sources, moved).catch(ignoreUnevaluated)),
    ...(await compareCustody(sources, bucket, old, key ?? (await sseS3KeyOf(sources, bucket)))),
  };
  return key?.isSupposed ? withoutKeyArn(preview, bucket) : preview;
}

/** Removes what depends on the ARN of `aws/s3`, for a preview from before that key's first use. */
function withoutKeyArn(preview: PreviewRekeyResponse, bucket: StoredBucket): PreviewRekeyResponse {
  const advice = `No policy can name aws/s3 before its first use. To get the policy changes, create the key, and then try again: aws kms describe-key --key-id ${MANAGED_KEY} --region ${bucket.value.region}`;
  return {
    ...preview,
    KeyArn: arnIn(bucket, MANAGED_KEY),
    Changes: [],
    Steps: [],
    LaterChanges: [],
    LaterSteps: [],
    Unchecked: [...preview.Unchecked, ...(preview.Changes.length > 0 ? [advice] : [])],
  };
}

async function newKeyOf(rows: Rows, show: ShowPolicy, key: KeyHistory, given: string): Promise<Move['to']> {
  const { arn, aliases, gate } = await protectionOf(rows, show, key.name, key);
  if (arn === undefined || gate === undefined) throw new SubjectError(`the key ${given} was deleted`);
  return { arn, aliases, gate, isManaged: key.record?.manager === 'AWS' };
}

/** Returns the account's SSE-S3 root key. It exists, because it also protects the metadata of every bucket. */
const sseS3KeyOf = async ({ rows }: ReporterParts, { value }: StoredBucket): Promise<KeyHistory> =>
  assertDefined(await s3RootHistory(rows, value.account), 'SSE-S3 root key');

/** Returns the keys that the bucket's objects were under before they moved to `present`. */
function earlierKeysOf(
  rows: Rows,
  show: ShowPolicy,
  { earlier = [] }: FoundSubject,
  present: KeyHistory | undefined,
): Promise<readonly Protection[]> {
  const keys = new Map(earlier.flatMap(({ under }) => (under ? [[under.key.nameInFacts, under.key]] : [])));
  const others = [...keys.values()].filter(({ nameInFacts }) => nameInFacts !== present?.nameInFacts);
  return Array.fromAsync(others, (key) => protectionOf(rows, show, key.name, key));
}

async function compareCustody(
  sources: ReporterParts,
  bucket: StoredBucket,
  old: readonly OldKey[],
  key: KeyHistory,
): Promise<Pick<PreviewRekeyResponse, 'Worse' | 'Unchecked'>> {
  const Unchecked = old.flatMap(({ name, history }) =>
    name && !history
      ? `The key ${keyArn(name, name.id)} belongs to another account, so its custody cannot be compared with the new key’s.`
      : [],
  );
  const from = old.flatMap(({ history, materials }) => (history ? { key: history, materials } : []));
  if (from.length === 0) return { Worse: [], Unchecked };
  try {
    return { Worse: await worseAnswers(sources, bucket, from, withNewestMaterial(key)), Unchecked };
  } catch (error) {
    if (!(error instanceof SubjectError || error instanceof TooManyWays)) throw error;
    return {
      Worse: [],
      Unchecked: [...Unchecked, `The custody answers were not compared: ${error.message}.`],
    };
  }
}

function withNewestMaterial(key: KeyHistory): KeyInUse {
  const current = key.record && currentMaterialIfAny(key.record)?.id;
  const material = key.materials.find(({ id }) => id === current) ?? key.materials.at(-1);
  return { key, materials: material ? [material.id] : [] };
}

const arnIn = ({ value }: StoredBucket, resource: string): string =>
  `arn:aws:kms:${value.region}:${value.account}:${resource}`;

/**
 * Looks a name up as KMS does for the bucket's owner, in the bucket's Region. KMS creates `aws/s3` at its
 * first use, so until then the result is a simulated key.
 */
async function findKey(sources: ReporterParts, bucket: StoredBucket, name: string): Promise<KeyHistory> {
  const arn = name.startsWith('arn:') ? name : arnIn(bucket, parseKeyId(name) ? `key/${name}` : name);
  const search = findSubject(sources.rows, arn);
  const found = await (arn === arnIn(bucket, MANAGED_KEY) ? search.catch(ignoreUnknown) : search);
  if (found === undefined) return unusedManagedKey(bucket, sources.now());
  if (found.kind !== 'key' || found.keys[0] === undefined) throw new SubjectError(`${name} is not a KMS key`);
  return found.keys[0];
}

function unusedManagedKey({ value }: StoredBucket, now: number): KeyHistory {
  const record = simulateManagedKey(assertDefined(managedServiceOf(MANAGED_KEY), 'service S3'), value, now);
  const { account, region, id } = record;
  const materials = [newMaterial(account, now)];
  return {
    nameInFacts: arnOf(record),
    account,
    name: { account, region, id },
    record,
    materials,
    isSupposed: true,
  };
}

/**
 * Returns the keys of the objects and uploads. If the whole bucket is re-encrypted, its default key counts
 * too.
 */
async function oldKeysOf(
  sources: ReporterParts,
  { bucket, prefix, isExact }: Scope,
): Promise<readonly OldKey[]> {
  const { rows } = sources;
  const { account, encryption } = bucket.value;
  const stored = await materialsIn(rows, bucket, prefix, isExact);
  // Objects under customer-provided keys are not re-encrypted.
  const moving = stored.filter(({ material }) => material !== customerKeysName(bucket.id));
  const byKey = Map.groupBy(moving, ({ key }) => key && keyArn(key, key.id));
  const old = await Array.fromAsync(byKey.values(), async (under): Promise<OldKey> => {
    const name = under[0]?.key;
    const history = await (name ? kmsKeyHistory(rows, name) : s3RootHistory(rows, account));
    return { name, history, materials: under.map(({ material }) => material), isUnused: false };
  });
  if (prefix !== '') return old;
  const history =
    encryption.algorithm === 'AES256'
      ? await s3RootHistory(rows, account)
      : await findKey(sources, bucket, encryption.key ?? MANAGED_KEY).catch(ignoreUnknown);
  // A default key that cannot be found counts as SSE-S3, which every user of the bucket can use.
  const name = history?.name;
  if (byKey.has(name && keyArn(name, name.id))) return old;
  const materials = history ? withNewestMaterial(history).materials : [];
  return [...old, { name, history, materials, isUnused: true }];
}

function ignoreUnevaluated(error: unknown): undefined {
  if (!(error instanceof TooManyWays)) ignoreUnknown(error);
}

function ignoreUnknown(error: unknown): undefined {
  if (!(error instanceof SubjectError)) throw error;
}

async function protectionOf(
  rows: Rows,
  show: ShowPolicy,
  name: KeyName | undefined,
  history: KeyHistory | undefined,
): Promise<Protection> {
  if (name === undefined) return { aliases: [] };
  const arn = keyArn(name, name.id);
  if (history?.record === undefined) return { arn, aliases: [] };
  const aliases = history.isSupposed ? [MANAGED_KEY] : (await findSubject(rows, arn)).aliases;
  return { arn, aliases, gate: await withArns(await keyGate(rows, history.record), show) };
}

const withArns = async (gate: Gate, show: ShowPolicy): Promise<Gate> => ({
  ...gate,
  policy: gate.policy && (await show(gate.policy)),
});

/**
 * Returns the account's users, roles and root, the other accounts that a policy mentions, and the anonymous
 * caller.
 */
async function principalsOf(rows: Rows, { bucket, from }: Move): Promise<readonly PrincipalNode[]> {
  const { account } = bucket;
  const permissions = new CallerPermissions(rows);
  const own: PrincipalNode[] = [];
  for (const kind of ['role', 'user'] as const)
    for await (const { value } of new Directory(rows).list(account, kind))
      own.push({
        kind: 'entity',
        id: value.id,
        name: userOrRoleArn(value),
        account,
        callers: entityCallers(value),
        own: await permissionsOf(value, permissions),
      });
  const ownIds = new Set(own.map(({ id }) => id));
  const outsider = (id: AccountId): PrincipalNode => {
    // A grant names its grantee by a unique id, whose account cannot be looked up on behalf of this tenant.
    const callers = accountCallers(id, (member) => isUniqueId(member) && !ownIds.has(member));
    return { kind: 'account', id, name: rootArn(id), account: id, callers };
  };
  const policies = [bucket, ...from.map(({ gate }) => gate)].map((gate) => gate?.policy ?? '').join();
  const others = [...new Set(policies.match(/[0-9]{12}/g))].flatMap((id) => parseAccountId(id) ?? []);
  return [
    ...own,
    { kind: 'entity', id: account, name: rootArn(account), account, callers: rootCallers(account) },
    ...others.filter((id) => id !== account).map(outsider),
    { kind: 'anonymous', id: ANYBODY, name: ANYBODY, account: undefined, callers: anonymousCallers },
  ];
}
