/** The lines of `lockholm status` that follow the problems. */

import { DAY_MS } from '@lockholm/base/clock';
import { counted, countedEntries } from '@lockholm/base/text/counted';
import type { Status } from '@lockholm/operator/operations/get-status';
import { commandLine } from '../../client/command-line.ts';
import { sealAdvice } from '../../client/seal-state.ts';
import { describeDigestFallbacks } from '../../terminal/digest-fallbacks.ts';
import { readableSize } from '../../terminal/progress.ts';
import { rotationLines } from '../admin/domain/progress.ts';
import { checkpointLines } from '../audit/checkpoint.ts';
import { clustersText, keyStoresText } from './hsms.ts';

type StatusLine = readonly [name: string, ...lines: string[]];

/** What an administrator asks first, and the work in progress. */
export const mainFacts = (status: Status, hasDetails: boolean): readonly StatusLine[] => [
  ['backup', ...backupText(status)],
  ['last drill', ...drillText(status)],
  ['disks', ...disksText(status)],
  ['key stores', ...keyStoresText(status)],
  // The advice for a problem of the HSMs refers to these lines.
  [
    'hsm clusters',
    ...(hasDetails || status.Problems.length > 0 || status.Notices ? clustersText(status) : []),
  ],
  ['certificates', ...status.Certificates.map(({ Use, Expires }) => `${Use} until ${Expires}`)],
  ['nodes', ...(status.Nodes ?? []).map(nodeText)],
  ['rotation', ...(status.Rotation === undefined ? [] : rotationLines(status.Rotation))],
  ['renewal', ...(status.PendingRenewal === undefined ? [] : [`not complete: ${status.PendingRenewal}`])],
];

/** The lines that `--details` adds. */
export const detailedFacts = (status: Status, data: string): readonly StatusLine[] => [
  ['lockholm', `${status.Version} on Node ${status.NodeVersion}, process ${status.ProcessId}`],
  ['endpoint', status.Endpoint],
  ['metrics', ...(status.AdminEndpoint === undefined ? [] : [`${status.AdminEndpoint}/metrics`])],
  ['started', withAge(status.Started, status.UptimeSeconds)],
  ['database', ...(status.Database === undefined ? [] : [status.Database.Url])],
  ['data', status.DataFolder],
  ['objects', ...(status.ObjectBucket === undefined ? [] : [status.ObjectBucket])],
  ['seal', sealText(status), ...sealAdvice(status.SealState, data)],
  ['key host', ...keyHostText(status)],
  ['sandbox', ...sandboxText(status)],
  ['engines', ...status.Engines.map((e) => `${e.Lane}: ${e.Restarts} restarts`)],
  ['digests', ...describeDigestFallbacks(status)],
  ['domain keys', ...domainText(status)],
  ['audit log', ...journalText(status)],
  [
    'checkpoint',
    ...(status.Checkpoint ? checkpointLines(status.Checkpoint, status.Journal.Entries) : ['none']),
  ],
  [
    'accounts',
    String(status.Accounts ?? 'unknown'),
    ...status.Backup.SuspendedAccounts.map((id) => `SUSPENDED: ${id}`),
  ],
  ['jobs', ...jobsText(status, data)],
  ['declared', ...status.Facts.map(declaredText)],
];

const withAge = (time: string, seconds = Math.max(0, Date.now() - Date.parse(time)) / 1000): string =>
  `${time} (${duration(seconds)} ago)`;

/** Folders with the same space share a line, because they are on one disk. */
function disksText({ Disks }: Status): readonly string[] {
  const bySpace = Map.groupBy(
    Disks,
    ({ FreeBytes, Bytes }) => `${readableSize(FreeBytes)} free of ${readableSize(Bytes)}`,
  );
  return [...bySpace].map(([space, disks]) => `${space}: ${disks.map(({ Id }) => Id).join(', ')}`);
}

function drillText({ Backup, LastDrill }: Status): readonly string[] {
  if (Backup.Repository === undefined) return [];
  if (LastDrill === undefined) return ['none of this repository: run lockholm backup drill'];
  return [`${LastDrill.Passed ? 'passed' : 'FAILED'} at ${withAge(LastDrill.Time)}`];
}

const nodeText = ({
  Name,
  State,
  Host,
  Release,
  LastSeen,
  IsThis,
}: NonNullable<Status['Nodes']>[number]): string =>
  `${State}${IsThis ? ' (this one)' : ''}: ${Name} on ${Host}, release ${Release}, last seen ${LastSeen}`;

/**
 * Summarizes a reported theft of the seal and data. Only the custody report can list the keys, buckets and
 * volumes that are still exposed.
 */
export function theftText({ Theft }: Status, data: string): readonly string[] {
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
