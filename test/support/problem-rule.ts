/**
 * Checks that `status --check`, `doctor`, the metric behind the alerts and the API report the same problems,
 * and that the heartbeat stops for a critical one.
 */

import assert from 'node:assert/strict';
import { isDeepStrictEqual } from 'node:util';
import type { ListProblemsResponse } from '../../src/base/aws/shapes/lockholm.ts';
import type { NamedFinding } from '../../src/cli/doctor/diagnose.ts';
import type { Status } from '../../src/operator/operations/get-status.ts';
import type { HeartbeatReceiver } from './heartbeat-receiver.ts';
import { waitFor } from './polling.ts';
import type { Followed } from './printed-commands.ts';

/** The kinds of a server's problems and notices. */
interface Reported {
  readonly problems: readonly string[];
  readonly notices: readonly string[];
}

interface Reporting {
  readonly heartbeat: HeartbeatReceiver;
  /** Runs an operator's command on the server. */
  operate(words: string): Promise<Followed>;
  /** Runs a command through the API, as an administrator of the operator's account. */
  administer(words: string): Promise<Followed>;
}

/** The problems that `doctor` reports under a check other than `server`, with those checks. */
const OWN_CHECKS: Readonly<Record<string, readonly string[]>> = {
  DiskLow: ['disks'],
  DrillFailed: ['drill'],
  ExternalKeyStoreBlocked: ['allow-lists'],
  RecoveryFolderOutdated: ['seal-copy', 'recovery'],
};

const distinct = (names: readonly string[]): readonly string[] => [...new Set(names)].sort();

/**
 * Waits until the server reports what `isExpected` accepts, and all sources agree on it. The result omits
 * `DiskLow`, which depends on the test's machine. The server needs an admin port.
 */
export async function awaitReported(
  server: Reporting,
  isExpected: (reported: Reported) => boolean,
): Promise<Reported> {
  const operate = (words: string) => server.operate(words);
  let seen: unknown;
  const poll = async () => {
    const check = await operate('status --check --json');
    const { Problems, Notices = [], AdminEndpoint }: Status = JSON.parse(check.stdout);
    const kinds = distinct(Problems.map(({ Kind }) => Kind));
    assert.equal(check.code, kinds.length > 0 ? 1 : 0, check.output);
    const reported = {
      problems: kinds.filter((kind) => kind !== 'DiskLow'),
      notices: distinct(Notices.map(({ Kind }) => Kind)),
    };
    seen = { Problems, Notices };
    if (!isExpected(reported)) return undefined;
    const earlierBeats = server.heartbeat.beats.length;
    const [alerts, doctor] = [await readAlerts(AdminEndpoint), await readDoctor(operate, kinds)];
    // The server cannot see the recovery folder.
    const ofServer = kinds.filter((kind) => kind !== 'RecoveryFolderOutdated');
    const isServing = Problems.every(({ Level }) => Level !== 'unready');
    const remote = isServing ? await readRemote(server) : ofServer;
    const isBeating = server.heartbeat.beats.slice(earlierBeats).some(({ isUp }) => isUp);
    const isHealthy = Problems.every(({ Level }) => Level === 'warning');
    seen = { Problems, alerts, doctor, remote, isBeating };
    const expected = [ofServer, kinds, ofServer, isHealthy];
    return isDeepStrictEqual([alerts, doctor, remote, isBeating], expected) && reported;
  };
  return waitFor('the expected problems, in status, doctor, the alerts and the API', poll, {
    describe: () => seen,
  });
}

/** `status --json` prints the response of ListProblems, which the console's home page shows. */
async function readRemote(server: Reporting): Promise<readonly string[]> {
  const { stdout, output } = await server.administer('status --json');
  if (stdout === '') return [output];
  const { Problems }: ListProblemsResponse = JSON.parse(stdout);
  // The tests' backups share a disk with the data, which `doctor` reports on the server.
  return distinct(
    Problems.flatMap(({ Kind, IsNotice }) => (IsNotice || Kind === 'KeysNotBackedUp' ? [] : Kind)),
  );
}

async function readAlerts(endpoint: string | undefined): Promise<readonly string[]> {
  const metrics = await (await fetch(`${endpoint}/metrics`)).text();
  return distinct(metrics.match(/(?<=^lockholm_problem\{kind=")\w+(?="\} 1$)/gm) ?? []);
}

/** Returns the problems of the check `server`, and those of `kinds` whose own check fails. */
async function readDoctor(operate: (words: string) => Promise<Followed>, kinds: readonly string[]) {
  const { Findings }: { Findings: readonly NamedFinding[] } = JSON.parse(
    (await operate('doctor --json')).stdout,
  );
  const failed = Findings.filter(({ Level }) => Level === 'problem');
  return distinct([
    ...failed.flatMap(({ Check, Detail = '' }) => (Check === 'server' ? Detail.split(' ', 1) : [])),
    ...kinds.filter((kind) => failed.some(({ Check }) => OWN_CHECKS[kind]?.includes(Check))),
  ]);
}
