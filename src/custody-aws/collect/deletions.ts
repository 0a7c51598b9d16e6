/**
 * Recognises AWS resources that are deleted while the custody report runs. A large account takes minutes to
 * examine, so a resource can be listed and then be gone when a later call asks about it. A failed call
 * normally makes the report incomplete (a "gap"), but a deleted resource has no data left to report on.
 *
 * If a call about one resource or key fails with its service's code for "does not exist", the resource and
 * its gaps are left out. If a list call fails with that code, the failure is still a gap.
 *
 * Ambiguous codes must not reach this file, or they would hide a resource that exists. So calls.ts treats a
 * code that can mean "no policy" as an empty response, and recording.ts renames a code that can mean "access
 * denied".
 */
import type { CallName } from './calls.ts';
import type { Gap } from './gaps.ts';

type ServiceOf<Call> = Call extends `${infer Service}:${string}` ? Service : never;

const NOT_FOUND = ['ResourceNotFoundException'];
/** Marks a service whose calls never show that a single resource was deleted. */
const NONE: readonly string[] = [];

/** The error codes that mean "does not exist" for each service, as the AWS SDK names them. */
const codes: Readonly<Record<string, readonly string[]>> = {
  backup: NOT_FOUND,
  cloudhsm: NONE,
  cloudtrail: NONE,
  dynamodb: NOT_FOUND,
  ec2: ['InvalidSnapshot.NotFound'],
  ecr: ['RepositoryNotFoundException'],
  eks: NOT_FOUND,
  elasticache: NONE,
  elasticfilesystem: ['FileSystemNotFound'],
  es: NOT_FOUND,
  iam: NONE,
  kinesis: NOT_FOUND,
  kms: ['NotFoundException'],
  lambda: NOT_FOUND,
  logs: NONE,
  organizations: NONE,
  rds: ['DBSnapshotNotFoundFault', 'DBClusterSnapshotNotFoundFault'],
  redshift: NONE,
  s3: ['NoSuchBucket'],
  s3control: NONE,
  secretsmanager: NOT_FOUND,
  sns: ['NotFoundException'],
  sqs: ['QueueDoesNotExist', 'AWS.SimpleQueueService.NonExistentQueue'],
  ssm: NONE,
  tag: NONE,
} satisfies Record<ServiceOf<CallName>, readonly string[]>;

/** Whether the error of a call about one resource means that the resource does not exist. */
export const meansDeleted = ({ service = '', error = '' }: Pick<Gap, 'service' | 'error'>): boolean =>
  codes[service]?.includes(error) ?? false;

/** Returns the ARNs of everything that one of these failed calls shows to be deleted. */
export const findDeleted = (gaps: readonly Gap[]): ReadonlySet<string | undefined> =>
  new Set(gaps.flatMap((gap) => (gap.arn && meansDeleted(gap) ? gap.arn : [])));
