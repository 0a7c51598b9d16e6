/** Ranks data by what is at stake, and plans the move of each store whose key AWS can keep for ever. */
import type { Level } from '../../levels.ts';
import { HOURS_PER_YEAR, prices } from '../../prices.ts';
import { type Protection, protections } from '../collect/keys.ts';
import { judgeArrangement } from './arrangements.ts';
import type { JudgedResource } from './inventory.ts';
import { STORE_HSMS } from './remedies.ts';
import { offersKeyStore } from './sources.ts';

/** Neither contents nor sizes are read, so the weight of a resource is that of its kind. */
const STORE = 100;
const DISK_OR_COPY = 10;
const OTHER = 1;

const RESTORE = 'Copy a snapshot under KEY, restore it, then delete the original and its backups.';
const COPY = 'Copy it under KEY, then delete the original.';
const REPLACE = 'Create a new one under KEY, copy the data, then delete the original.';
const EXPIRE = 'Set KEY as its key, and let the older data expire.';

/** The weight of each kind, and the step that also moves its existing data. KEY stands for the new key. */
const kinds = new Map<string, readonly [weight: number, step: string]>([
  [
    'S3 bucket',
    [STORE, 'Make KEY its default, deny other keys, copy each object onto itself, and delete old versions.'],
  ],
  ['RDS instance', [STORE, RESTORE]],
  ['RDS cluster', [STORE, 'Restore a snapshot under KEY, then delete the original and its backups.']],
  ['DynamoDB table', [STORE, 'Restore a backup under KEY, then delete the original and its backups.']],
  ['Redshift cluster', [STORE, 'Change its key to KEY, then delete its older snapshots.']],
  ['EFS file system', [STORE, REPLACE]],
  ['OpenSearch domain', [STORE, REPLACE]],
  ['EBS volume', [DISK_OR_COPY, RESTORE]],
  ['EBS snapshot', [DISK_OR_COPY, COPY]],
  ['RDS snapshot', [DISK_OR_COPY, COPY]],
  [
    'RDS cluster snapshot',
    [DISK_OR_COPY, 'Restore it under KEY, take a new snapshot, then delete this one.'],
  ],
  ['Backup vault', [DISK_OR_COPY, REPLACE]],
  ['Recovery point', [DISK_OR_COPY, 'Move its source to KEY, back that up again, then delete this point.']],
  ['Secret', [DISK_OR_COPY, 'Store a new value in a new secret under KEY, then delete the original.']],
  ['ElastiCache group', [DISK_OR_COPY, REPLACE]],
  ['SSM parameter', [OTHER, 'Delete it, and create it again as a SecureString under KEY.']],
  ['Lambda function', [OTHER, 'Set KEY as its key, then delete its older versions.']],
  ['SQS queue', [OTHER, EXPIRE]],
  ['SNS topic', [OTHER, EXPIRE]],
  ['Kinesis stream', [OTHER, EXPIRE]],
  ['Log group', [OTHER, EXPIRE]],
  ['ECR repository', [OTHER, REPLACE]],
  ['EKS cluster', [OTHER, REPLACE]],
]);

const rowOf = ({ kind }: JudgedResource) => kinds.get(kind) ?? ([STORE, REPLACE] as const);

/** Returns the weight of the data in a resource. Weights can be added. */
export const stakeOf = (resource: JudgedResource): number => rowOf(resource)[0];

export interface Move extends Pick<JudgedResource, 'kind' | 'name' | 'arn' | 'account' | 'region'> {
  readonly from: Protection;
  readonly to: keyof typeof targets;
  readonly step: string;
  /** The level after the step. */
  readonly becomes: Level;
}

export interface MovePlan {
  /** The most urgent comes first. */
  readonly moves: readonly Move[];
  /** The number of new keys: one in each Region of each account that needs one. */
  readonly keys: number;
  /** AWS's list price of those keys, in US dollars a month. */
  readonly monthlyUsd: number;
  /** The price with a CloudHSM key store for each key instead. It is absent if a partition has none. */
  readonly monthlyUsdWithCloudHsm?: number;
}

const targets = {
  external: (step: string) => step.replace('KEY', 'an XKS key'),
  kms: (step: string) => step.replace('KEY', 'a KMS key'),
  'in-front': () => 'Copy its objects to a Lockholm server outside AWS, then delete all their versions here.',
};

const partitionOf = ({ arn }: { arn: string }): string => arn.split(':')[1] ?? '';

/** Returns undefined if the resource's partition offers nothing that is better. */
function chooseTarget(resource: JudgedResource): Move['to'] | undefined {
  if (offersKeyStore(partitionOf(resource), 'external')) return 'external';
  if (resource.kind === 'S3 bucket') return 'in-front';
  return resource.protection === 'none' ? 'kms' : undefined;
}

/** The heaviest kinds come first, then the worst protection, and then what outsiders can reach. */
export function planMoves(resources: readonly JudgedResource[]): MovePlan {
  const isShared = ({ access }: JudgedResource) => Number(Boolean(access?.openings.length));
  const moves = resources
    .filter(({ possible }) => possible === 'for-ever')
    .sort(
      (a, b) =>
        stakeOf(b) - stakeOf(a) ||
        protections.indexOf(a.protection) - protections.indexOf(b.protection) ||
        isShared(b) - isShared(a),
    )
    .flatMap((resource): readonly Move[] => {
      const { kind, name, arn, account, region, protection: from } = resource;
      const to = chooseTarget(resource);
      if (to === undefined) return [];
      const step = targets[to](rowOf(resource)[1]);
      return [{ kind, name, arn, account, region, from, to, step, becomes: judgeArrangement(to).possible }];
    });
  const withKey = moves.filter(({ to }) => to !== 'in-front');
  const keys = new Set(withKey.map(({ account, region }) => `${account} ${region}`)).size;
  const monthlyUsd = keys * prices.key.usd;
  const hasCloudHsm = keys > 0 && moves.every((move) => offersKeyStore(partitionOf(move), 'cloudhsm'));
  const hsmsUsd = Math.round((keys * STORE_HSMS * prices.hsm.usd * HOURS_PER_YEAR) / 12);
  return { moves, keys, monthlyUsd, ...(hasCloudHsm && { monthlyUsdWithCloudHsm: monthlyUsd + hsmsUsd }) };
}
