/** Checks that `status --check`, `doctor` and the metric behind the alerts report the same problems. */
import assert from 'node:assert/strict';
import { isDeepStrictEqual } from 'node:util';
import type { NamedFinding } from '../../src/cli/doctor/diagnose.ts';
import type { Status } from '../../src/operator/operations/get-status.ts';
import { waitFor } from './polling.ts';
import type { Followed } from './printed-commands.ts';

/** The kinds of a server's problems and notices. */
interface Reported {
  readonly problems: readonly string[];
  readonly notices: readonly string[];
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
 * Waits until the server reports what `isExpected` accepts, and all three sources agree on it. The result
 * omits `DiskLow`, which depends on the test's machine. `operate` runs an operator's command on a server that
 * has an admin port.
 */
export async function awaitReported(
  operate: (words: string) => Promise<Followed>,
  isExpected: (reported: Reported) => boolean,
): Promise<Reported> {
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
    const [alerts, doctor] = [await readAlerts(AdminEndpoint), await readDoctor(operate, kinds)];
    seen = { Problems, alerts, doctor };
    // The server cannot see the recovery folder.
    const ofServer = kinds.filter((kind) => kind !== 'RecoveryFolderOutdated');
    return isDeepStrictEqual([alerts, doctor], [ofServer, kinds]) && reported;
  };
  return waitFor('the expected problems, in status, doctor and the alerts', poll, { describe: () => seen });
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
