/**
 * Implements `lockholm policy who-can`: lists the principals that can perform one action on a key, bucket,
 * volume or snapshot, directly or by assuming roles. It searches the graph of IAM principals in
 * ../collect/callers/reach.ts, in which a "gate" is a resource with its policies.
 */
import { ServiceError } from '../../../base/errors.ts';
import { parseKeyId } from '../../../base/ids.ts';
import { abbreviatedKeyId } from '../../../custody/subject-name.ts';
import type { Rows } from '../../platform/database/rows-contract.ts';
import { effectsByAction } from '../../platform/service/effects.ts';
import { services } from '../../services/index.ts';
import { findNamedKey } from '../../services/kms/index.ts';
import { getBucket, isBucketName } from '../../services/s3/index.ts';
import type { Sources } from '../sources/index.ts';
import { bucketGate, diskGate, type Gate, keyGate } from './callers/gates.ts';
import { type Path, Reach, rankOf } from './callers/reach.ts';
import { XksProxies } from './callers/xks-proxies.ts';
import { findSubject } from './subjects/subjects.ts';

export interface Permitted {
  /** The ARN of the key or bucket. */
  readonly arn: string;
  /**
   * The API calls by which each principal gets the permission, keyed by the principal's name. Direct paths
   * come first, and paths with conditions last.
   */
  readonly paths: ReadonlyMap<string, Path>;
}

/** Maps lower-case actions to their exact names. Policies ignore case, but grants and gates do not. */
const actionNames: ReadonlyMap<string, string> = new Map(
  Array.from(effectsByAction(services).keys(), (action) => [action.toLowerCase(), action]),
);

/**
 * Returns who can perform the action `given` on the resource `name`. The action's service determines whether
 * `name` is a key, a bucket or a disk. Rejects with NotFoundException if the resource does not exist.
 */
export async function whoCan(sources: Sources, given: string, name: string): Promise<Permitted> {
  const action = actionNames.get(given.toLowerCase()) ?? given;
  const gate = await findGate(sources.rows, action, name);
  const paths = new Map(await (await Reach.open(sources)).whoCan(gate));
  if (action === 'kms:Decrypt') {
    const { value } = await findNamedKey(gate.arn, sources);
    for (const step of (await XksProxies.open(sources.rows)).steps(value, [])) paths.set(step.from, [step]);
  }
  return { arn: gate.arn, paths: new Map([...paths].sort(([, a], [, b]) => rankOf(a) - rankOf(b))) };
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
