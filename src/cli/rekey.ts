/**
 * `lockholm key rekey` (docs/reference/custody.md, "Moving data to another key"). The objects' own keys
 * record its progress.
 */

import { type Command, InvalidArgumentError } from 'commander';
import * as kms from '../base/aws/shapes/kms.ts';
import type { BackupDescription } from '../server/backup/operations/describe-backup.ts';
import { isBucketUrl } from '../server/platform/bucket/settings.ts';
import { ApiClient, ApiFailure } from './api-client.ts';
import { addProfileOptions, findServer } from './api-profile.ts';
import { withTarget } from './command-line.ts';
import { EXIT_INCOMPLETE, Failure } from './failure.ts';
import { KEY_HELP, parseKeyArgument } from './key/alias.ts';
import { callOperator } from './operator-client.ts';
import type { OptionsOf } from './options.ts';
import { printJson, printLines, quoteForShell } from './output.ts';
import { addServerOptions } from './program.ts';
import { progressLine } from './progress.ts';
import { type CopyPlan, rekeyObject } from './rekey/copy.ts';
import { countUploads, documentOf, listVersions, type Scope } from './rekey/objects.ts';
import { findRemaining, isDefaultKey, remainingLines } from './rekey/remaining.ts';

const CONCURRENT_COPIES = 8;
/** The run stops after this many, because the cause is then unlikely to be a single object. */
const MAX_PROBLEMS = 1000;
/** The most that CopyObject and UploadPartCopy accept. */
const PART_SIZE = 5 * 1024 ** 3;

const defineCommand = (program: Command) =>
  addProfileOptions(
    addServerOptions(
      program
        .command('rekey')
        .argument('<objects>', 's3://BUCKET or s3://BUCKET/PREFIX')
        .description('re-encrypt objects under another key; if interrupted, run it again')
        .requiredOption('--key <key>', KEY_HELP, parseKeyArgument)
        .option(
          '--also-before <time>',
          'include objects under that key that were written before this time',
          parseTime,
        )
        .option('--exact', 'only the object with this name, not all with this prefix')
        .option('--accept-retention', 'let copies of unlocked objects get the bucket’s default retention')
        .addHelpText('after', '\nExit code 3 means that some current objects were not re-encrypted.'),
    ),
  );

type Options = OptionsOf<typeof defineCommand>;

export function registerRekey(program: Command): void {
  defineCommand(program).action(rekey);
}

function parseTime(text: string): number {
  if (/^\d{4}-\d\d-\d\d/.test(text) && Date.parse(text) > 0) return Date.parse(text);
  throw new InvalidArgumentError('It takes a time such as 2026-12-24T18:00:00Z.');
}

async function rekey(objects: string, options: Options): Promise<void> {
  const [bucket = '', ...path] = objects.replace(/^s3:\/\//, '').split('/');
  const plan = await planCopies(bucket, options);
  const progress = progressLine();
  const scope = { bucket, prefix: path.join('/'), isExact: options.exact === true };
  const done = await copyAll(plan, scope, progress.show).finally(progress.end);
  const Uploads = await countUploads(plan.api, scope).catch((error: unknown) => {
    if (error instanceof ApiFailure) return undefined;
    throw error;
  });
  const IsDefaultKey = await isDefaultKey(plan, bucket);
  const Backups = await findBackups(plan.api, options.data);
  if (done.Problems.length > 0 || done.Remaining.some(({ Current }) => Current > 0))
    process.exitCode = EXIT_INCOMPLETE;
  if (options.json) return printJson({ KeyArn: plan.keyArn, ...done, Uploads, IsDefaultKey, Backups });
  const counts = `Re-encrypted under ${plan.keyArn}: ${done.Copied}. Already under it: ${done.Unchanged}.`;
  if (
    path.join('') !== '' &&
    !Uploads &&
    done.Copied + done.Unchanged + done.Problems.length + done.Remaining.length === 0
  )
    return printLines([counts, `No object matches ${objects}. Check the name.`]);
  printLines([
    counts,
    ...done.Problems.map(({ Key, Problem }) => `Not done: ${Key}. ${Problem}`),
    ...done.Remaining.flatMap(remainingLines),
    ...(Uploads === 0
      ? []
      : [
          `Unfinished uploads: ${Uploads ?? 'could not be listed'}. Each keeps the key that it began with. To see them:`,
          `  aws s3api list-multipart-uploads --bucket ${quoteForShell(bucket)}`,
        ]),
    ...[
      [
        'The database may still have the replaced objects’ wrapped keys. To erase them',
        'lockholm admin storage erase',
      ],
      ...(Backups?.map(backupStep) ?? [
        [
          'Backups keep the objects under their old keys. To see which',
          `lockholm custody report ${quoteForShell(`s3://${bucket}`)}`,
        ],
      ]),
      ...(IsDefaultKey
        ? []
        : [['To put the bucket’s new objects under this key too', defaultKeyCommand(bucket, plan.keyArn)]]),
    ].flatMap(([purpose, command = '']) => [`${purpose}:`, `  ${withTarget(command, options)}`]),
  ]);
}

function defaultKeyCommand(bucket: string, KMSMasterKeyID: string): string {
  const Rules = [{ ApplyServerSideEncryptionByDefault: { SSEAlgorithm: 'aws:kms', KMSMasterKeyID } }];
  const flags = ['--bucket', bucket, '--server-side-encryption-configuration', JSON.stringify({ Rules })];
  return `aws s3api put-bucket-encryption ${flags.map(quoteForShell).join(' ')}`;
}

async function planCopies(bucket: string, options: Options): Promise<CopyPlan> {
  const { key: KeyId, alsoBefore = 0, acceptRetention } = options;
  const api = await ApiClient.open(options);
  const { Arn: keyArn = '', KeyState } = (await api.call(kms, 'DescribeKey', { KeyId })).KeyMetadata ?? {};
  if (KeyState !== 'Enabled') throw new Failure(`${KeyId} is ${KeyState}. Name a key that is enabled.`);
  const lock = await documentOf(api, { bucket }, 'object-lock', 'ObjectLockConfiguration');
  const wouldLock = lock?.one('Rule') !== undefined && !acceptRetention;
  const versioning = await documentOf(api, { bucket }, 'versioning', 'VersioningConfiguration');
  const isSuspended = versioning?.one('Status')?.text === 'Suspended';
  return {
    api,
    keyArn,
    alsoBefore,
    isSuspended,
    hasLocks: lock !== undefined,
    wouldLock,
    partSize: PART_SIZE,
  };
}

async function copyAll(plan: CopyPlan, scope: Scope, show: (text: string) => void) {
  const done = { Copied: 0, Unchanged: 0, Problems: [] as { Key: string; Problem: string }[] };
  const versions = listVersions(plan.api, scope);
  const work = async (): Promise<void> => {
    for await (const { bucket, key, isLatest } of versions) {
      if (done.Problems.length >= MAX_PROBLEMS) return;
      if (!isLatest) continue;
      const outcome = await rekeyObject(plan, { bucket, key });
      if (typeof outcome === 'string') done[outcome === 'copied' ? 'Copied' : 'Unchanged'] += 1;
      else done.Problems.push({ Key: key, Problem: outcome.problem });
      show(`${done.Copied} re-encrypted, ${done.Unchanged} already done, ${done.Problems.length} failed`);
    }
  };
  await Promise.all(Array.from({ length: CONCURRENT_COPIES }, work));
  let checked = 0;
  return {
    ...done,
    Remaining: await findRemaining(plan, scope, () => show(`${++checked} versions checked`)),
  };
}

/**
 * Only the operator can list backups. Returns undefined for other users, or if the calls may go to another
 * server.
 */
async function findBackups(
  { endpoint }: ApiClient,
  data: string,
): Promise<readonly BackupDescription[] | undefined> {
  const local = await findServer({ data }, {}, {}).catch(() => undefined);
  if (URL.parse(local?.url ?? '')?.origin !== endpoint.origin) return undefined;
  const listed = await callOperator(data, 'ListBackups', {}).catch(() => undefined);
  return listed?.Backups.filter(({ Status }) => Status !== 'Deleted');
}

const backupStep = ({ BackupId, Kind, Path }: BackupDescription): readonly string[] =>
  isBucketUrl(Path)
    ? [
        `The provider of backup ${BackupId} may keep the objects under their old keys. Destroy the earlier seal after`,
        'lockholm seal rotate',
      ]
    : Kind === 'repository'
      ? [
          `Backup ${BackupId} keeps the objects under their old keys until --backup-days have passed, or`,
          'lockholm backup prune --now',
        ]
      : [
          `Backup ${BackupId} may have the objects under their old keys until`,
          `lockholm backup delete ${BackupId}`,
        ];
