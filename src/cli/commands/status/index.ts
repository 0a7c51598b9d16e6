/** `lockholm status`: shows the state of a running server and its problems, with advice for each. */

import { DAY_MS } from '@lockholm/base/clock';
import { lockholmVersion } from '@lockholm/base/files/version';
import { counted, countedEntries } from '@lockholm/base/text/counted';
import type { Status } from '@lockholm/operator/operations/get-status';
import { serverProblems } from '@lockholm/operator/problems';
import type { Settings } from '@lockholm/settings/settings';
import type { Command } from 'commander';
import { commandLine } from '../../client/command-line.ts';
import {
  callOperator,
  findKeyHostOutage,
  findOutage,
  OperatorFailure,
} from '../../client/operator-client.ts';
import { sealAdvice } from '../../client/seal-state.ts';
import { findSettingsFile } from '../../installation/settings-file.ts';
import { addServerOptions, type Flags, givenFlags } from '../../program/program.ts';
import { describeDigestFallbacks } from '../../terminal/digest-fallbacks.ts';
import { EXIT_FAILURE, Failure } from '../../terminal/failure.ts';
import type { OptionsOf } from '../../terminal/options.ts';
import { printFacts, printJson } from '../../terminal/output.ts';
import { readableSize } from '../../terminal/progress.ts';
import { rotationLines } from '../admin/domain/progress.ts';
import { checkpointLines } from '../audit/checkpoint.ts';
import { clustersText, keyStoresText } from './hsms.ts';
import { findRecoveryProblems, problemsText, unlockText } from './problems.ts';

const defineCommand = (program: Command) =>
  addServerOptions(
    program
      .command('status')
      .description(
        'Show the server’s status, its problems, and how to fix them. The exit code is 1 if a problem is critical.',
      )
      .option('--check', 'show only the problems, and also exit with 1 for warnings'),
  );

type Options = OptionsOf<typeof defineCommand>;

export function registerStatus(program: Command, settingsFor: (flags: Flags) => Settings): void {
  defineCommand(program).action(async (options, self) => {
    const outage = await findKeyHostOutage(options.data);
    if (outage !== undefined) {
      showOutage('KeyHostUnavailable', outage, options);
      throw new Failure('The server runs, but the rest of its status needs the key host.');
    }
    const status = await callOperator(options.data, 'GetStatus', {}).catch(async (error: unknown) => {
      const reason =
        error instanceof OperatorFailure ? await findOutage(options.data, 'DatabaseUnavailable') : undefined;
      if (reason === undefined) throw error;
      showOutage('DatabaseUnavailable', reason, options);
      throw new Failure('The node runs, but the rest of its status needs the database.');
    });
    try {
      const flags = givenFlags(self);
      const settings = settingsFor(flags);
      const local = await findRecoveryProblems(status, settings, findSettingsFile(flags.config));
      showStatus({ ...status, Problems: [...status.Problems, ...local] }, settings, options);
    } catch (error) {
      // A TypeError means that the server runs another version, whose status can lack any field.
      throw error instanceof TypeError ? otherVersion(status, error) : error;
    }
  });
}

function showStatus(status: Status, settings: Settings, { json, check, data }: Options): void {
  if (json) printJson(status);
  else
    printFacts([
      ...(check ? [] : factsOf(status, data)),
      ['theft', ...theftText(status, data)],
      ['problems', ...problemsText(status)],
      ['unlock', ...unlockText(status, settings)],
    ]);
  const isCritical = status.Problems.some(({ Level }) => Level !== 'warning');
  if (isCritical || status.Backup.Problem !== undefined) process.exitCode = EXIT_FAILURE;
  const kinds = new Set(status.Problems.map(({ Kind }) => Kind));
  if (check && kinds.size > 0) throw new Failure(`The server needs attention: ${[...kinds].join(', ')}.`);
}

/**
 * Prints the outage of the database or the key host, which is all that the server can report during such an
 * outage.
 */
function showOutage(
  Kind: 'DatabaseUnavailable' | 'KeyHostUnavailable',
  Detail: string,
  { json }: Options,
): void {
  const { level, summary, advice } = serverProblems.kinds[Kind];
  const Problems = [{ Kind, Alert: Kind, Level: level, Summary: summary, Detail, Advice: advice }];
  if (json) printJson({ Problems });
  else printFacts([['problems', ...problemsText({ Problems })]]);
}

const otherVersion = ({ Version }: Status, cause: unknown): Failure =>
  new Failure(
    `The server runs Lockholm ${Version}, whose status this command (${lockholmVersion()}) cannot read. ` +
      'Restart the server to finish an upgrade, or use the command that was installed with it.',
    EXIT_FAILURE,
    cause,
  );

type StatusLine = readonly [name: string, ...lines: string[]];

const factsOf = (status: Status, data: string): readonly StatusLine[] => [
  ['lockholm', `${status.Version} on Node ${status.NodeVersion}, process ${status.ProcessId}`],
  ['endpoint', status.Endpoint],
  ['metrics', ...(status.AdminEndpoint === undefined ? [] : [`${status.AdminEndpoint}/metrics`])],
  ['started', `${status.Started} (${duration(status.UptimeSeconds)} ago)`],
  ['nodes', ...(status.Nodes ?? []).map(nodeText)],
  ['database', ...databaseText(status)],
  ['data', status.DataFolder],
  ['certificates', ...status.Certificates.map(({ Use, Expires }) => `${Use} until ${Expires}`)],
  ['objects', ...(status.ObjectBucket === undefined ? [] : [status.ObjectBucket])],
  ['seal', sealText(status), ...sealAdvice(status.SealState, data)],
  ['key host', ...keyHostText(status)],
  ['sandbox', ...sandboxText(status)],
  ['engines', ...status.Engines.map((e) => `${e.Lane}: ${e.Restarts} restarts`)],
  ['digests', ...describeDigestFallbacks(status)],
  ['domain keys', ...domainText(status)],
  ['rotation', ...(status.Rotation === undefined ? [] : rotationLines(status.Rotation))],
  ['renewal', ...(status.PendingRenewal === undefined ? [] : [`not complete: ${status.PendingRenewal}`])],
  ['audit log', ...journalText(status)],
  [
    'checkpoint',
    ...(status.Checkpoint ? checkpointLines(status.Checkpoint, status.Journal.Entries) : ['none']),
  ],
  ['backup', ...backupText(status)],
  [
    'accounts',
    String(status.Accounts ?? 'unknown'),
    ...status.Backup.SuspendedAccounts.map((id) => `SUSPENDED: ${id}`),
  ],
  ['hsm clusters', ...clustersText(status)],
  ['key stores', ...keyStoresText(status)],
  ['jobs', ...jobsText(status, data)],
  ['declared', ...status.Facts.map(declaredText)],
];

const nodeText = ({
  Name,
  State,
  Host,
  Release,
  LastSeen,
  IsThis,
}: NonNullable<Status['Nodes']>[number]): string =>
  `${State}${IsThis ? ' (this one)' : ''}: ${Name} on ${Host}, release ${Release}, last seen ${LastSeen}`;

function databaseText({ Database }: Status): readonly string[] {
  if (Database === undefined) return [];
  const { Url, Space } = Database;
  if (Space === undefined) return [Url];
  return [Url, `${readableSize(Space.FreeBytes)} free of ${readableSize(Space.Bytes)}`];
}

/**
 * Summarizes a reported theft of the seal and data. Only the custody report can list the keys, buckets and
 * volumes that are still exposed.
 */
function theftText({ Theft }: Status, data: string): readonly string[] {
  if (Theft === undefined) return [];
  const { Reported, UnsecuredAccounts: count } = Theft;
  const unsecured =
    count === 0 ? '' : `; ${count} ${count === 1 ? 'account is' : 'accounts are'} NOT SECURED`;
  return [
    `reported on ${Reported}${unsecured}`,
    `for the steps that remain: ${commandLine({ data }, 'custody', 'report')}`,
  ];
}

function backupText({ Backup }: Status): readonly string[] {
  const { Repository, Problem, NewestPoint, VolumesAsOf, IncompletePoints, NotBackedUp, Drill } = Backup;
  if (Drill) return ['RESTORED and not promoted: no backup is written, and no HSM or timer runs'];
  if (Repository === undefined)
    return [
      'NO REPOSITORY: if this disk is lost, so is everything since the last snapshot (docs/operations/backup-and-restore.md)',
    ];
  const withAge = (time: string) =>
    `${time} (${duration(Math.max(0, Date.now() - Date.parse(time)) / 1000)} ago)`;
  return [
    NewestPoint ? `${Repository}, newest recovery point ${withAge(NewestPoint)}` : Repository,
    ...(VolumesAsOf === undefined ? [] : [`volumes as of ${withAge(VolumesAsOf)}`]),
    ...(Problem === undefined ? [] : [`FAILING: ${Problem}`]),
    ...(IncompletePoints === 0
      ? []
      : [`copying the content of ${IncompletePoints} ${IncompletePoints === 1 ? 'point' : 'points'}`]),
    ...(Backup.BulkSpace === undefined
      ? []
      : [
          `space for re-encryption and migrations: ${readableSize(Backup.BulkSpace)} (docs/reference/backup.md#storage-space)`,
        ]),
    ...Backup.Abandoned.flatMap(({ BackupId, Time }) => [
      `keeps the history that a rollback has abandoned: restore or retrieve from it with --at ${Time}`,
      `  once you need nothing from it: lockholm backup delete ${BackupId} --yes`,
    ]),
    ...NotBackedUp.map((what) => `in no backup: ${what}`),
  ];
}

const keyHostText = ({ SealState: { KeyHost } }: Status): readonly string[] =>
  KeyHost === undefined ? [] : [KeyHost.Problem ?? `${KeyHost.Address}, connected`];

function sealText({ Seal, Sealed, SealState: { Slots } }: Status): string {
  const danger = Slots.some(({ Kind }) => Kind === 'file')
    ? ', beside the data: anyone with both can read everything'
    : '; an earlier seal with the slot file can still decrypt the data';
  return `${Sealed ? 'SEALED' : 'open'}, a ${Seal.Kind} (${Seal.Path}${Seal.BesideData ? danger : ''})`;
}

function sandboxText({ Sandbox }: Status): readonly string[] {
  if (Sandbox === undefined) return [];
  const { State, Abi, Readable, Writable, ExposedHsms, Refused } = Sandbox;
  if (State === 'off') return ['OFF: a flaw in the server could reveal the seal'];
  if (State !== 'on') return ['NONE: this system offers no Landlock (docs/deployment/sandbox.md)'];
  const gaps = [
    ...Readable.map((path) => `can READ ${path}`),
    ...Writable.map((path) => `can WRITE ${path}`),
    ...ExposedHsms.map((path) => `can REACH the HSMs in ${path}`),
  ].join(', ');
  return [
    `Landlock ABI ${Abi}: the API process ${gaps || 'cannot read the seal, or write the settings or the program'}`,
    ...Refused.map(({ Setting, Path }) => `REFUSED: ${Path}, which the setting ${Setting} names`),
  ];
}

/** Describes the domain keys, which encrypt all stored key material. */
function domainText({ Domain }: Status): readonly string[] {
  if (Domain === undefined) return ['not known: the slow engine does not answer'];
  return [
    `epoch ${Domain.Epoch}`,
    ...Domain.Keys.map(({ Id, Created }) => {
      const days = Math.floor((Date.now() - Date.parse(Created)) / DAY_MS);
      return `key ${Id}${Id === Domain.CurrentKey ? ' (current)' : ''}, ${days} days old`;
    }),
  ];
}

/** Describes the size and health of the audit log. */
function journalText({
  Journal: { Entries, LastEntry, MissingEntries, Throttled },
}: Status): readonly string[] {
  const held = LastEntry === undefined ? 'empty' : `${countedEntries(Entries)}, the last at ${LastEntry}`;
  const lines = Throttled === undefined ? [held] : [held, `THROTTLED: ${Throttled}`];
  if (MissingEntries === undefined) return lines;
  return [
    ...lines,
    `TRUNCATED before this start: ${counted(MissingEntries, 'entry is', 'entries are')} gone from its end`,
  ];
}

function jobsText({ Jobs }: Status, data: string): readonly string[] {
  const acknowledge = commandLine({ data }, 'admin', 'clock', 'acknowledge');
  const failing = Jobs.Failing
    ? `; FAILING and retried: ${Jobs.Failing.join(', ')} (see job-failed in the server log)`
    : '';
  const running = `${Jobs.Running} running${failing}`;
  const delay = `object locks from before the server was off end ${Jobs.LockDelayHours} hours late, unless you run ${acknowledge}`;
  const waiting = Jobs.Held.length > 0 ? [`WAITING: ${Jobs.Held.join(', ')}`] : [];
  if (Jobs.Clock === 'trusted')
    return [
      running,
      ...waiting.map((line) => `${line}, until the backup repository answers`),
      ...(Jobs.LockDelayHours ? [delay] : []),
    ];
  return [running, ...waiting, Jobs.Message ?? '', `when the clock is right: ${acknowledge} --yes`];
}

/** Formats a fact that the operator has declared for the custody report. */
function declaredText({ Fact: name, About, DeclaredBy, DeclaredAt }: Status['Facts'][number]): string {
  return `${name}(${Object.values(About).join(', ')}), by ${DeclaredBy}, ${DeclaredAt}`;
}

function duration(seconds: number): string {
  const units = [
    ['d', 86_400],
    ['h', 3_600],
    ['min', 60],
    ['s', 1],
  ] as const;
  const [unit, size] = units.find(([, size]) => seconds >= size) ?? ['s', 1];
  return `${Math.floor(seconds / size)} ${unit}`;
}
