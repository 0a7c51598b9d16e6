/**
 * Measures `lockholm custody aws --organization` on a stand-in with 50 accounts and 20,000 snapshots. Half of
 * them are under a key that AWS manages, and so cannot be shared. Usage: npm run bench -- organization. Fails
 * if it asks about one of those, or needs 120 s or 600 MiB. On a terminal, the command shows its progress.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import type { AwsReport } from '../src/custody-aws/evaluate/report.ts';
import { startOrganization } from '../test/custody-aws/organization-stand-in.ts';
import { lockholmMain } from '../test/support/environment.ts';
import { createTemporaryFolder } from '../tools/bootstrap/temporary-folder.ts';

const ACCOUNTS = 50;
const SNAPSHOTS = 20_000;

await using organization = await startOrganization(
  Array.from({ length: ACCOUNTS }, (_, account) => ({
    id: String(100_000_000_000 + account),
    keys: { yours: {}, managed: { KeyManager: 'AWS' } },
    snapshots: Array.from({ length: SNAPSHOTS / ACCOUNTS }, (_, n) => (n % 2 === 0 ? 'yours' : 'managed')),
  })),
);

using folder = createTemporaryFolder(join(tmpdir(), 'lockholm-bench-organization-'));
const cwd = folder.path;
const usage =
  'data:text/javascript,import fs from "node:fs"; process.on("exit", () => fs.writeFileSync("usage", JSON.stringify(process.resourceUsage())))';
const command = ['custody', 'aws', '--organization', 'audit', '--json', '--save', 'saved', '--html', 'page'];
const started = performance.now();
const child = spawn(process.execPath, ['--import', usage, lockholmMain, ...command], {
  cwd,
  env: { HOME: cwd, ...organization.env },
  stdio: ['ignore', 'pipe', 'inherit'],
});
const [output] = await Promise.all([text(child.stdout), once(child, 'close')]);
const seconds = (performance.now() - started) / 1000;
const { accounts, resources, gaps }: AwsReport = JSON.parse(output);
const { maxRSS, userCPUTime, systemCPUTime }: NodeJS.ResourceUsage = JSON.parse(
  readFileSync(join(cwd, 'usage'), 'utf8'),
);
const mib = maxRSS / 1024;
const cpu = (userCPUTime + systemCPUTime) / 1e6;
const calls = organization.counts.values().reduce((sum, n) => sum + n, 0);
const aboutSharing = organization.counts.get('DescribeSnapshotAttribute');
console.log(
  `reading ${accounts.length} accounts with ${resources.length} snapshots took ${seconds.toFixed(1)} s, ${cpu.toFixed(1)} s of CPU, ${mib.toFixed(0)} MiB and ${calls} calls, ${aboutSharing} of them about sharing`,
);
const isCorrect = resources.length === SNAPSHOTS && gaps.length === 0 && aboutSharing === SNAPSHOTS / 2;
if (!isCorrect || seconds >= 120 || mib >= 600) process.exitCode = 1;
