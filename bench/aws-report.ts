/**
 * Measures `lockholm custody aws --from` on an account with 10,000 resources under 1,000 keys, with all
 * outputs. Usage: npm run bench -- aws. Fails if it needs 10 s or 300 MiB.
 */
import { spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { keyArn, OTHER, OWN, REGION, recordingWith, reportOf } from '../test/custody-aws/support.ts';
import { lockholmMain } from '../test/support/environment.ts';
import { createTemporaryFolder } from '../tools/bootstrap/temporary-folder.ts';

const KEYS = 1000;
const RESOURCES = 10_000;
const several = <T>(length: number, make: (n: number) => T): T[] => Array.from({ length }, (_, n) => make(n));
const keyOf = (n: number) => keyArn(`key-${n % KEYS}`);
const numberIn = (name = '') => Number(name.split('-').at(-1));

/** Every key and bucket has a policy that must be analysed, and one in ten is open to another account. */
const policy = (Action: string, n: number) => ({
  Policy: JSON.stringify({
    Statement: [
      { Effect: 'Allow', Principal: { AWS: n % 10 === 0 ? OTHER : OWN }, Action, Resource: '*' },
      {
        Effect: 'Deny',
        Principal: '*',
        Action,
        Resource: '*',
        Condition: { Bool: { 'aws:SecureTransport': false } },
      },
    ],
  }),
});

const recording = recordingWith({
  'kms:ListKeys': { Keys: several(KEYS, (n) => ({ KeyArn: keyOf(n) })) },
  'kms:DescribeKey': ({ KeyId }) => ({
    KeyMetadata: {
      KeyManager: 'CUSTOMER',
      KeyState: 'Enabled',
      Origin: numberIn(KeyId) % 10 === 0 ? 'EXTERNAL' : 'AWS_KMS',
    },
  }),
  'kms:GetKeyPolicy': ({ KeyId }) => policy('kms:*', numberIn(KeyId)),
  's3:ListBuckets': {
    Buckets: several(RESOURCES / 2, (n) => ({ Name: `bucket-${n}`, BucketRegion: REGION })),
  },
  's3:GetBucketPolicy': ({ Bucket }) => policy('s3:*', numberIn(Bucket)),
  's3:GetBucketEncryption': ({ Bucket }) => ({
    ServerSideEncryptionConfiguration: {
      Rules: [
        {
          ApplyServerSideEncryptionByDefault: {
            SSEAlgorithm: 'aws:kms',
            KMSMasterKeyID: keyOf(numberIn(Bucket)),
          },
        },
      ],
    },
  }),
  'ec2:DescribeSnapshots': {
    Snapshots: several(RESOURCES / 2, (n) => ({
      SnapshotId: `snap-${n}`,
      Encrypted: true,
      KmsKeyId: keyOf(n),
    })),
  },
});
const { resources, keys } = await reportOf(recording);

using folder = createTemporaryFolder(join(tmpdir(), 'lockholm-bench-aws-'));
const cwd = folder.path;
writeFileSync(join(cwd, 'saved'), await recording.format());
const usage =
  'data:text/javascript,process.on("exit", () => console.error(JSON.stringify(process.resourceUsage())))';
const command = ['custody', 'aws', '--from', 'saved', '--html', 'page', '--csv', 'rows', '--json'];
const started = performance.now();
const { status, stderr } = spawnSync(process.execPath, ['--import', usage, lockholmMain, ...command], {
  cwd,
  stdio: ['ignore', 'ignore', 'pipe'],
});
const seconds = (performance.now() - started) / 1000;
const { maxRSS, userCPUTime, systemCPUTime }: NodeJS.ResourceUsage = JSON.parse(String(stderr));
const mib = maxRSS / 1024;
const cpu = (userCPUTime + systemCPUTime) / 1e6;
console.log(
  `evaluating ${resources.length} resources under ${keys.length} keys took ${seconds.toFixed(1)} s, ${cpu.toFixed(1)} s of CPU and ${mib.toFixed(0)} MiB`,
);
if (status !== 0 || seconds >= 10 || mib >= 300) process.exitCode = 1;
