/**
 * `lockholm admin scrub`: starts a scrub, in which the server checks all stored data for damage. The command
 * waits for the scrub, and shows what was found and repaired. See docs/operations/monitoring.md#the-scrub.
 */

import { setTimeout as wait } from 'node:timers/promises';
import type { ScrubDescription } from '@lockholm/scrub/operations';
import type { Command } from 'commander';
import { commandLine } from '../../client/command-line.ts';
import { callOperator } from '../../client/operator-client.ts';
import { addServerOptions } from '../../program/program.ts';
import { Failure } from '../../terminal/failure.ts';
import type { OptionsOf } from '../../terminal/options.ts';
import { print, printFacts, printJson, printLines, printNotice } from '../../terminal/output.ts';
import { progressLine, readableSize } from '../../terminal/progress.ts';

const POLL_MS = { first: 25, longest: 1000 };

const defineCommand = (admin: Command) =>
  addServerOptions(
    admin
      .command('scrub')
      .summary('Check stored data for damage, and repair it')
      .description(
        'Check stored data for damage, and repair it. The scrub covers the database, objects, the audit log, the backed-up blocks of volumes and snapshots, and the backup. It also checks that the files of volumes are present and current.',
      )
      .option('--report', 'show what the server has found so far, without starting a scrub')
      .option(
        '--acknowledge',
        'clear the alert for repaired rows that affect authorization, without starting a scrub',
      )
      .option('--background', 'return immediately, and scrub at the slower pace of the background job')
      .option('--read-all', 'read all content in external buckets, ignoring the scrub-budget setting'),
  );

type Options = OptionsOf<typeof defineCommand>;
type Check = ScrubDescription['Checks'][number];
type Damage = ScrubDescription['Damage'][number];

export function registerScrub(admin: Command): void {
  defineCommand(admin).action(async (options) => {
    if (options.acknowledge) return acknowledge(options);
    if (!options.report) await startScrub(options);
    await (options.background ? showBackgroundScrub(options) : showResults(options));
  });
}

async function startScrub(options: Options): Promise<void> {
  const { data, background = false, readAll = false } = options;
  const input = { InBackground: background, IgnoreBudget: readAll };
  const { WasRunning } = await callOperator(data, 'StartScrub', input);
  if (WasRunning) printNotice('A scrub is already running.');
}

/** Prints how to get the results later, or the scrub's current state with `--json`. */
async function showBackgroundScrub({ data, json }: Options): Promise<void> {
  const scrub = await callOperator(data, 'DescribeScrub', {});
  if (json) printJson(scrub);
  else print(`For the results: ${commandLine({ data }, 'admin', 'scrub', '--report')}`);
}

/**
 * Prints the results when the scrub has ended, or at once with `--report`. Rejects with Failure if a problem
 * needs the operator's attention.
 */
async function showResults(options: Options): Promise<void> {
  const { data, json, report = false } = options;
  const scrub = await (report ? callOperator(data, 'DescribeScrub', {}) : waitForScrub(data));
  if (json) printJson(scrub);
  else show(scrub, report);
  const { problems, skipsVolumes } = await findProblems(scrub, options);
  if (skipsVolumes) printNotice('The volumes were not checked, because this server is not promoted.');
  if (problems.length > 0) throw new Failure(problems.join('\n'));
  if (scrub.SkipsBackup) printNotice('The backup was not checked, because this server is not promoted.');
  const scope = scrub.SkipsBackup || skipsVolumes ? ' on the server' : '';
  if (!json) print(`No damage remains${scope}${scrub.IsRunning ? ' so far' : ''}.`);
}

async function acknowledge({ data, json }: Options): Promise<void> {
  const result = await callOperator(data, 'AcknowledgeRepairs', {});
  if (json) printJson(result);
  else
    print(
      result.Acknowledged ? `Acknowledged: ${result.Acknowledged}.` : 'There is no repair to acknowledge.',
    );
}

async function waitForScrub(data: string): Promise<ScrubDescription> {
  const line = progressLine();
  try {
    for (let pause = POLL_MS.first; ; pause = Math.min(1.5 * pause, POLL_MS.longest)) {
      await wait(pause);
      const found = await callOperator(data, 'DescribeScrub', {});
      if (!found.IsRunning) return found;
      const running = found.Checks.filter(({ Ended }) => Ended === undefined);
      line.show(
        running.map((check) => `${check.Name}: ${amountOf(check)}`).join('; ') || 'waiting for the leader',
      );
    }
  } finally {
    line.end();
  }
}

const amountOf = ({ Items, Bytes }: Check): string =>
  Bytes > 0 ? `${Items} (${readableSize(Bytes)})` : `${Items}`;

function stateOf({ Ended, Failure: failure, IsOverBudget }: Check, showsTime: boolean): string {
  if (failure !== undefined) return `, then it failed: ${failure}`;
  if (IsOverBudget) return '. The rest waits for the next month’s scrub-budget, or for --read-all';
  if (Ended === undefined) return ' so far';
  return showsTime ? `, at ${Ended}` : '';
}

function show(
  { Checks, Damage: damage, Unlisted, Repairs, Requested = '' }: ScrubDescription,
  isReport: boolean,
): void {
  const shown = Checks.filter(({ Items, Ended }) => Items > 0 || Ended === undefined);
  if (shown.length === 0) print('The scrub has not checked any items yet.');
  else
    printFacts(shown.map((check) => [check.Name, `checked ${amountOf(check)}${stateOf(check, isReport)}`]));
  const repairs = Repairs.filter(({ Time }) => isReport || Time >= Requested);
  for (const [place, items] of Map.groupBy(repairs, ({ Place }) => Place))
    printLines([
      `Repaired in ${place}:`,
      ...items.map(({ Name, Time }) => `  ${isReport ? `${Time}  ` : ''}${Name}`),
    ]);
  for (const [heading, items] of Map.groupBy(damage, ({ State, Place }) => `${HEADINGS[State]} in ${Place}:`))
    printLines([heading, ...items.map(({ Name, Reason }) => `  ${Name}${Reason ? `: ${Reason}` : ''}`)]);
  if (Unlisted > 0) print(`${Unlisted} more are not listed. The server log names all.`);
}

const HEADINGS = {
  lost: 'DAMAGED or missing, without a good copy,',
  pending: 'DAMAGED, and not repaired yet,',
  unreadable: 'COULD NOT BE READ',
};

interface Verdict {
  /** The problems that need the operator's attention, with the next steps. */
  readonly problems: readonly string[];
  /** Whether the server has skipped the check of its volumes. */
  readonly skipsVolumes?: boolean;
}

async function findProblems(found: ScrubDescription, { data, report }: Options): Promise<Verdict> {
  const recover = commandLine({ data }, 'recover');
  const steps: Record<Damage['Kind'], string> = {
    row: `To look for the damaged rows in the backup, or to discard them: ${recover}`,
    content:
      'If the objects are still listed after that, have their owners upload or delete them, or copy them from an older restored backup.',
    log: `To keep the damaged entries, restore the backup (docs/operations/recovery.md). To discard them: ${recover}`,
    tiles: `Older checkpoints may no longer verify. To begin a new log: ${recover}`,
    volume:
      'Have the owner overwrite or discard those bytes of a volume, or delete a snapshot, and scrub again (docs/operations/recovery.md#a-volume-is-damaged).',
    backup: 'The backup is whole again once those items are deleted or replaced on the server.',
  };
  const stepFor = ({ State, Kind }: Damage): string =>
    State === 'lost' ? steps[Kind] : 'Fix the causes that are shown. The server retries automatically.';
  // The scrub cannot tell a lost file from an intact one on a disk that is not mounted.
  const mayBeDetached = found.Damage.some(({ State, Kind }) => State === 'lost' && Kind === 'content');
  const failed = found.Checks.filter((check) => check.Failure !== undefined);
  const { Rows, Incomplete, RecoveryMode, Corruption } = await callOperator(data, 'CheckRows', {});
  if (Corruption !== undefined) return { problems: [`The database is corrupt: ${Corruption}`] };
  // The server refuses to use database rows that contradict the audit log, or that it could not check.
  const isRefused = Incomplete || Rows.some(({ Kind }) => Kind !== 'damaged');
  const volumes = isRefused || RecoveryMode ? undefined : await callOperator(data, 'CheckVolumes', {});
  const problems = [
    ...(volumes?.Losses === undefined ? [] : [volumes.Losses]),
    ...(volumes?.Failure === undefined ? [] : [`The check of volumes ended early: ${volumes.Failure}`]),
    ...failed.map(({ Name, Failure: failure }) => `The check of ${Name} ended early: ${failure}`),
    // Only with `--report`, because a scrub that has just ended has also checked the waiting items.
    ...(report && found.Waiting > 0
      ? [`Items that calls could not read wait for their repair: ${found.Waiting}. Ask again in a minute.`]
      : []),
    ...(found.Damage.length > 0 && !found.HasBackup
      ? ['Without a backup repository, nothing is repaired.']
      : []),
    ...(mayBeDetached
      ? [
          `The objects may be intact. First check that their disk or bucket is attached, and scrub again: ${commandLine({ data }, 'admin', 'scrub')}`,
        ]
      : []),
    ...new Set(found.Damage.map(stepFor)),
    ...(found.NotBackedUp
      ? [
          `The backup lacks ${found.NotBackedUp}. The server retries automatically. For the next steps: ${commandLine({ data }, 'status')}`,
        ]
      : []),
    ...(found.Inconsistency ? [`Garbage collection has stopped, because ${found.Inconsistency}`] : []),
    ...(isRefused
      ? [`Rows of the database contradict the audit log, or may do so. To list them: ${recover}`]
      : []),
    ...(RecoveryMode && !isRefused
      ? ['No row is refused now, but some were. Restart the server, or every node.']
      : []),
  ];
  return { problems, skipsVolumes: volumes?.IsSkipped === true };
}
