/**
 * Plans which AWS resources to move to a key that AWS cannot obtain, most important data first. A move is
 * recommended only if AWS supports it and it improves the custody answer.
 */

import type { Level } from '../../../custody/levels.ts';
import { prices } from '../../../custody/prices.ts';
import { type Protection, protections } from '../collect/keys.ts';
import type { KindName } from '../collect/lifetimes.ts';
import { evaluateEncryptionSetup } from './encryption-setups.ts';
import type { EvaluatedResource } from './inventory.ts';
import { MIGRATE_COMMAND } from './remediations.ts';
import { offersKeyStore } from './sources.ts';

/**
 * The weights by which resources are ranked. Contents and sizes are not read, so a weight depends only on the
 * kind of resource.
 */
const STORE = 100;
const DISK_OR_COPY = 10;
const OTHER = 1;

const REPLACE = 'Create a replacement that is encrypted under KEY, copy the data, then delete the original.';
const EXPIRE = 'Change the encryption key to KEY, and let the older data expire.';

/**
 * The weight of each kind, and the step that moves its existing data. In a step's text, KEY stands for the
 * new key. A kind has no step if AWS must hold its data key whenever it is in use.
 */
const kinds: Readonly<Record<KindName, readonly [weight: number, step?: string]>> = {
  'S3 bucket': [
    STORE,
    'Set the default encryption to KEY without an S3 Bucket Key, deny uploads under other keys, copy each object in place, and delete the old versions.',
  ],
  'RDS instance': [STORE],
  'RDS cluster': [STORE],
  'DynamoDB table': [STORE],
  'Redshift cluster': [STORE],
  'EFS file system': [STORE],
  'OpenSearch domain': [STORE],
  'EBS volume': [DISK_OR_COPY],
  'EBS snapshot': [
    DISK_OR_COPY,
    'Copy the snapshot under KEY that no volume uses, then delete the original and the AMIs that use it.',
  ],
  'RDS snapshot': [
    DISK_OR_COPY,
    'Copy the snapshot under KEY that no database uses, then delete the original.',
  ],
  'RDS cluster snapshot': [
    DISK_OR_COPY,
    'Restore the snapshot under KEY that no database uses, take a snapshot, then delete the cluster and the original.',
  ],
  'Backup vault': [DISK_OR_COPY, REPLACE],
  'Recovery point': [DISK_OR_COPY, 'Copy the recovery point to a vault under KEY, then delete the original.'],
  Secret: [DISK_OR_COPY, 'Store a new value in a new secret under KEY, then delete the original.'],
  'ElastiCache group': [DISK_OR_COPY],
  'SSM parameter': [OTHER, 'Delete the parameter, and create it again as a SecureString under KEY.'],
  'Lambda function': [OTHER],
  'SQS queue': [OTHER, EXPIRE],
  'SNS topic': [OTHER, EXPIRE],
  'Kinesis stream': [OTHER, EXPIRE],
  'Log group': [OTHER, EXPIRE],
  'ECR repository': [OTHER, REPLACE],
  'EKS cluster': [OTHER],
};

/** Returns the weight of the data in a resource. Weights can be added. */
export const weightOf = ({ kind }: EvaluatedResource): number => kinds[kind][0];

export interface Move extends Pick<EvaluatedResource, 'kind' | 'name' | 'arn' | 'account' | 'region'> {
  readonly from: Protection;
  /** `external` is an external key store, and `in-front` is the user's own server, outside AWS. */
  readonly to: 'external' | 'in-front';
  readonly step: string;
  /** The answer to "can AWS read this data?" after the step. */
  readonly becomes: Level;
}

/** A resource to which AWS has permanent access, and for which no move is recommended. */
interface Unmoved {
  readonly arn: string;
  /** A clause that follows "because". */
  readonly because: string;
}

export interface MovePlan {
  /** The most urgent comes first. */
  readonly moves: readonly Move[];
  readonly unmoved: readonly Unmoved[];
  /** The number of new keys: one in each Region of each account that has such a move. */
  readonly keys: number;
  /** AWS's list price of those keys, in US dollars a month. Every move also needs a server outside AWS. */
  readonly monthlyUsd: number;
}

const TO_OWN_SERVER = `Copy the bucket to a Lockholm server outside AWS with ${MIGRATE_COMMAND} objects, verify the copy, then delete all object versions on AWS. Only new objects can get the answer "No", because AWS may have kept the existing ones.`;

function planMove(resource: EvaluatedResource): Move | Unmoved {
  const { kind, name, arn, account, region, protection: from, dataKey, obstacle } = resource;
  const [, step] = kinds[kind];
  if (step === undefined || dataKey === 'held')
    return { arn, because: 'AWS holds the data key while the data is in use' };
  if (obstacle) return { arn, because: obstacle };
  // Each step creates a new data key, so it does not matter if an unlisted resource shares the old one.
  const becomes = evaluateEncryptionSetup('external').possible;
  const move = { kind, name, arn, account, region, from };
  if (offersKeyStore(arn.split(':')[1] ?? '', 'external'))
    return { ...move, to: 'external', step: step.replace('KEY', 'an XKS key'), becomes };
  if (kind === 'S3 bucket') return { ...move, to: 'in-front', step: TO_OWN_SERVER, becomes: 'not-known' };
  return { arn, because: 'this partition of AWS has no external key stores' };
}

/**
 * Plans a move for each resource to which AWS has permanent access. Moves are sorted by weight, then by
 * weakest protection, and then by whether there is external access.
 */
export function planMoves(resources: readonly EvaluatedResource[]): MovePlan {
  const isShared = ({ access }: EvaluatedResource) => Number(Boolean(access?.openings.length));
  const planned = resources
    .filter(({ possible }) => possible === 'permanently')
    .sort(
      (a, b) =>
        weightOf(b) - weightOf(a) ||
        protections.indexOf(a.protection) - protections.indexOf(b.protection) ||
        isShared(b) - isShared(a),
    )
    .map(planMove);
  const moves = planned.filter((each) => 'step' in each);
  const unmoved = planned.filter((each) => 'because' in each);
  const withKey = moves.filter(({ to }) => to === 'external');
  const keys = new Set(withKey.map(({ account, region }) => `${account} ${region}`)).size;
  return { moves, unmoved, keys, monthlyUsd: keys * prices.key.usd };
}
