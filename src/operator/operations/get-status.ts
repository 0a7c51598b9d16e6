/**
 * The operator operation GetStatus, which collects the state of the whole server for `lockholm status` and
 * `lockholm doctor`. It must work even if the database is corrupt or an engine is down.
 */

import { checkpointShape, describeCheckpoint } from '@lockholm/audit-tree/operations/tree';
import { backupStatusShape } from '@lockholm/backup';
import {
  count,
  flag,
  isoTime,
  listOf,
  structure,
  text,
  type ValueOf,
} from '@lockholm/base/aws/operator-shapes';
import { digestFallbackTexts } from '@lockholm/base/wire/digest-fallback';
import { hsmStatusMembers } from '@lockholm/cloudhsm';
import type { Declared } from '@lockholm/custody-report/sources/server';
import { type Engine, EngineError } from '@lockholm/keys/engine/protocol/messages';
import { hasPlaintextKeyIn, sealShape } from '@lockholm/keys/seal/state';
import { type Account, accountTable } from '@lockholm/platform/auth/accounts';
import { accessEnded, getTheft, type Theft } from '@lockholm/platform/auth/theft';
import { StoreError } from '@lockholm/platform/database/contract';
import { isAlive, type JobStatus } from '@lockholm/platform/database/nodes';
import { scanAllPastDamage } from '@lockholm/platform/database/scan-all';
import { operatorOperation } from '@lockholm/platform/service/operator/operation';
import type { Problem } from '@lockholm/platform/service/problems';
import { describeProgress, progressMembers } from '@lockholm/seal-rotation/operations/describe-domain';
import { lowDiskIds } from '../monitoring/disks.ts';
import type { AccessSettings, OperatorParts, ServerFacts } from '../parts.ts';
import { sandboxShape } from '../sandbox.ts';
import { findSignInState } from './sign-in-state.ts';

export type Status = ValueOf<typeof output>;

const domain = structure({
  Epoch: count,
  CurrentKey: count,
  Keys: listOf(structure({ Id: count, Created: text })),
});
const fact = structure({
  Fact: text,
  About: { type: 'map', key: text, value: text },
  DeclaredBy: text,
  DeclaredAt: text,
});
const node = structure({
  Name: text,
  Release: text,
  Host: text,
  Started: text,
  LastSeen: text,
  /** `leader`, `running`, `wrong clock`, or `silent` if its heartbeats have stopped. */
  State: text,
  /** Whether this node produced the response. */
  IsThis: flag,
});
const problem = structure({
  Kind: text,
  Alert: text,
  Level: text,
  Summary: text,
  Detail: text,
  Advice: text,
});
const output = structure(
  {
    Version: text,
    NodeVersion: text,
    ProcessId: count,
    Started: text,
    UptimeSeconds: count,
    Endpoint: text,
    AdminEndpoint: text,
    /** When the metrics were last served. Absent if that has not happened since the start. */
    LastScrape: text,
    /** Present if this node has a heartbeat URL. `Problem` is why its last call failed. */
    Heartbeat: structure({ Problem: text }, ['Problem']),
    /** Absent for a server on SQLite. */
    Nodes: listOf(node),
    /** Absent for a server on SQLite. `Url` has no password, and `Space` is absent if it is not known. */
    Database: structure(
      { Url: text, Space: structure({ Bytes: count, FreeBytes: count }), DataChecksums: flag },
      ['Space', 'DataChecksums'],
    ),
    /** Everything that needs the operator, the most urgent first. */
    Problems: listOf(problem),
    /** Findings that need no operator, such as another tenant's locked HSMs. Absent if there are none. */
    Notices: listOf(problem),
    /** The space on each disk that the server or one of its hosts writes to. */
    Disks: listOf(structure({ Id: text, Bytes: count, FreeBytes: count })),
    /** The last restore drill of the present repository on this machine, if there was one. */
    LastDrill: structure({ Time: text, Passed: flag }),
    /** The ids of the disks that the problem `DiskLow` is about. */
    LowDisks: listOf(text),
    /** The server's certificates and trusted CAs. `Source` names the setting and its files. */
    Certificates: listOf(structure({ Use: text, Source: text, Expires: text })),
    /** The default Region in generated client profiles. */
    ClientRegion: text,
    DataFolder: text,
    /** The configuration file that a reload reads. It need not exist. */
    SettingsFile: text,
    /** `s3://BUCKET/PREFIX at ENDPOINT`, if the content of objects is not in the data folder. */
    ObjectBucket: text,
    /** Present while a disk is full, or too full for uploads. */
    DiskProblem: text,
    /**
     * `Kind` lists the ways to unseal (the kinds of the seal's slots). `BesideData` is set if the data folder
     * has a root key in plaintext.
     */
    Seal: structure({ Kind: text, Path: text, BesideData: flag }),
    SealState: sealShape,
    Sandbox: sandboxShape,
    Sealed: flag,
    Engines: listOf(structure({ Lane: text, Restarts: count })),
    /** The reason why the engine signs digests in JavaScript, if it does. */
    DigestFallback: text,
    /**
     * The domain keys, which encrypt all stored key material. Absent while the engine for slow operations
     * cannot answer.
     */
    Domain: domain,
    ...progressMembers,
    Journal: structure(
      {
        Entries: count,
        LastEntry: text,
        /**
         * How many entries are missing from the end of the audit log, if it was truncated before the server
         * started.
         */
        MissingEntries: count,
        /** Present if calls were throttled in the last minute to save disk space. */
        Throttled: text,
      },
      ['LastEntry', 'MissingEntries', 'Throttled'],
    ),
    /**
     * The last signed size and root of the audit log's Merkle tree. Absent before the first checkpoint, and
     * while the stored tree fails its checks.
     */
    Checkpoint: checkpointShape,
    /** The number of accounts. Absent if the database is too corrupt to list them. */
    Accounts: count,
    /**
     * The latest reported theft of seal and data, and the number and ids of the accounts that are not
     * secured. `Rotated` is when the stolen seal went out of use, and is absent until then.
     */
    Theft: structure(
      { Reported: text, Rotated: text, UnsecuredAccounts: count, UnsecuredAccountIds: listOf(text) },
      ['Rotated'],
    ),
    Backup: backupStatusShape,
    Jobs: structure(
      {
        Running: count,
        /** `held` if destructive jobs are due but suspended, because the clock is not trusted. */
        Clock: text,
        /** Kinds of jobs that wait. */
        Held: listOf(text),
        /** Kinds of jobs whose last run failed. */
        Failing: listOf(text),
        Message: text,
        /**
         * How many hours later than their dates the older object locks end, because of a jump of the clock
         * that no operator has confirmed.
         */
        LockDelayHours: count,
      },
      ['Failing', 'Message', 'LockDelayHours'],
    ),
    Facts: listOf(fact),
    /**
     * The settings in force that `lockholm doctor` checks. `Dev` is set if the data was created with `--dev`.
     */
    Access: structure({ Dev: flag, AnonymousRequests: count, TrustedProxies: listOf(text), AdminHost: text }),
    /**
     * Whether single sign-on works (a `SignInState`). It is absent if the rows of the account cannot be read.
     */
    SignIn: text,
    ...hsmStatusMembers,
  },
  [
    'Access',
    'Accounts',
    'AdminEndpoint',
    'Heartbeat',
    'LastScrape',
    'Checkpoint',
    'Database',
    'DigestFallback',
    'DiskProblem',
    'Domain',
    'LastDrill',
    'Nodes',
    'Notices',
    'ObjectBucket',
    'PendingRenewal',
    'Rotation',
    'Sandbox',
    'SignIn',
    'Theft',
  ],
);

/** Returns the state of the server and its parts, for `lockholm status`. */
export const getStatus = (parts: OperatorParts) =>
  operatorOperation({
    name: 'GetStatus',
    input: structure({}),
    output,
    readOnly: true,
    audit: [],
    async run() {
      const { server, clock, journal } = parts;
      const [accounts, state, hsms, seal] = await Promise.all([
        Array.fromAsync(scanAllPastDamage(parts.rows, accountTable, '')).catch(ignoreCorruption),
        describeDomain(parts.engine),
        parts.hsms().catch(ignoreCorruption),
        server.seal({ call: 'describe' }),
        // If this fails, an older size is reported, and `Problems` has the reason.
        journal.catchUp().catch(() => undefined),
      ]);
      // Look for problems after the other reads, so that the result includes any corruption that those have
      // found.
      const problems = await server.problems();
      const { checkpoint, doubt } = await parts.tree.status();
      const theft = await getTheft(parts.rows).catch(() => undefined);
      // Report a failed read as a pending renewal. Omitting the member would claim that no secrets have yet
      // to be replaced after a rotation of the seal.
      const progress = await describeProgress(parts.rows).catch(() => ({
        PendingRenewal: 'the records of rotations cannot be read',
      }));
      const signIn =
        server.access && (await findSignInState(parts.rows, server.access()).catch(() => undefined));
      const diskProblem = server.diskProblem();
      const throttling = server.throttling();
      return {
        Version: server.version,
        NodeVersion: process.version,
        ProcessId: server.processId,
        Started: isoTime(server.started),
        UptimeSeconds: Math.max(0, Math.floor((clock.now() - server.started) / 1000)),
        Endpoint: server.endpoint(),
        ...(server.adminEndpoint !== undefined && { AdminEndpoint: server.adminEndpoint }),
        ...describeMonitoring(server),
        ...(server.node && { Nodes: await describeNodes(server.node) }),
        ...(server.database && { Database: await describeDatabase(server.database) }),
        ...describeProblems(problems),
        ...(await describeStorage(server)),
        Certificates: server
          .certificates()
          .flatMap(({ use, name, validity }) =>
            validity ? { Use: use, Source: name, Expires: isoTime(validity.expires) } : [],
          ),
        ClientRegion: server.region,
        DataFolder: server.data,
        SettingsFile: server.settingsFile,
        ...(server.objectBucket !== undefined && { ObjectBucket: server.objectBucket }),
        ...(diskProblem === undefined ? {} : { DiskProblem: diskProblem }),
        Seal: {
          Kind: seal.Slots.map(({ Kind }) => Kind).join(' or '),
          Path: seal.Path,
          BesideData: hasPlaintextKeyIn(server.data, seal),
        },
        SealState: seal,
        ...(server.sandbox && { Sandbox: await server.sandbox() }),
        ...state,
        ...progress,
        Engines: parts.engines().map(({ lane, restarts }) => ({
          Lane: lane,
          Restarts: restarts,
        })),
        Journal: {
          Entries: journal.size,
          ...(throttling === undefined ? {} : { Throttled: throttling }),
          ...(journal.size === 0 ? {} : { LastEntry: isoTime(journal.lastTime) }),
          ...(parts.missingEntries === 0 ? {} : { MissingEntries: parts.missingEntries }),
        },
        ...(checkpoint && { Checkpoint: describeCheckpoint(checkpoint, doubt) }),
        ...(accounts && { Accounts: accounts.length }),
        ...(theft && accounts && { Theft: describeTheft(theft, accounts) }),
        Backup: await parts.backup(),
        // A row that cannot be read must not hide the rest of the status.
        Jobs: jobs(parts.jobs.status(), await parts.clockGuard.unconfirmedMs().catch(() => 0)),
        Facts: server.facts().map(declared),
        ...(server.access && { Access: describeAccess(server.access()) }),
        ...(signIn && { SignIn: signIn }),
        ...(hsms ?? { HsmClusters: [], KeyStores: [] }),
      };
    },
  });

async function describeStorage(
  server: ServerFacts,
): Promise<Pick<Status, 'Disks' | 'LowDisks' | 'LastDrill'>> {
  const disks = server.measureDisks();
  const drill = await server.findLastDrill().catch(() => undefined);
  return {
    Disks: disks.map(({ id, total, bytes }) => ({ Id: id, Bytes: total, FreeBytes: bytes })),
    LowDisks: lowDiskIds(disks),
    ...(drill && { LastDrill: { Time: isoTime(drill.time), Passed: drill.passed } }),
  };
}

function describeProblems(all: readonly Problem[]): Pick<Status, 'Problems' | 'Notices'> {
  const { problems = [], notices } = Object.groupBy(all, ({ isNotice }) =>
    isNotice ? 'notices' : 'problems',
  );
  return {
    Problems: problems.map(describeProblem),
    ...(notices && { Notices: notices.map(describeProblem) }),
  };
}

const describeProblem = ({ kind, alert, level, summary, detail, advice }: Problem) => ({
  Kind: kind,
  Alert: alert ?? kind,
  Level: level,
  Summary: summary,
  Detail: detail,
  Advice: advice,
});

/**
 * A `catch` handler that ignores corruption. The status must be available for a corrupt database, because it
 * shows the operator the next step.
 */
function ignoreCorruption(error: unknown): undefined {
  if (!(error instanceof StoreError && error.code === 'corrupt')) throw error;
}

/**
 * Describes the domain keys, and how the engine signs digests. Never rejects for an engine that does not
 * answer, because a status must report that too.
 */
async function describeDomain(engine: Engine): Promise<Pick<Status, 'Sealed' | 'Domain' | 'DigestFallback'>> {
  try {
    const { epoch, currentDomainKey, domainKeys, digestFallback } = await engine.call('describeDomain', {});
    const keys = domainKeys.map(({ id, created }) => ({ Id: id, Created: isoTime(created) }));
    return {
      Sealed: false,
      Domain: { Epoch: epoch, CurrentKey: currentDomainKey, Keys: keys },
      ...(digestFallback && { DigestFallback: digestFallbackTexts[digestFallback] }),
    };
  } catch (error) {
    if (!(error instanceof EngineError)) throw error;
    return { Sealed: error.code === 'sealed' };
  }
}

async function describeNodes({ name, election }: NonNullable<ServerFacts['node']>) {
  const { nodes, leader, time } = await election.readMembership();
  return nodes.map(({ id, value }) => {
    const state = value.isClockOff ? 'wrong clock' : id === leader?.id ? 'leader' : 'running';
    return {
      Name: id,
      Release: value.release,
      Host: value.host,
      Started: isoTime(value.started),
      LastSeen: isoTime(value.seen),
      State: isAlive(value, time) ? state : 'silent',
      IsThis: id === name,
    };
  });
}

const describeMonitoring = ({
  scrapes,
  heartbeat,
}: ServerFacts): Pick<Status, 'LastScrape' | 'Heartbeat'> => ({
  ...(scrapes?.last !== undefined && { LastScrape: isoTime(scrapes.last) }),
  ...(heartbeat && { Heartbeat: heartbeat.problem === undefined ? {} : { Problem: heartbeat.problem } }),
});

const describeAccess = ({ dev, anonymousRequests, trustedProxies, adminListen }: AccessSettings) => ({
  Dev: dev,
  AnonymousRequests: anonymousRequests,
  TrustedProxies: trustedProxies,
  AdminHost: adminListen?.host ?? '',
});

async function describeDatabase({ name, space, verifiesChecksums }: NonNullable<ServerFacts['database']>) {
  const { bytes, total } = space.free;
  const DataChecksums = await verifiesChecksums().catch(() => undefined);
  return {
    Url: name,
    ...(DataChecksums !== undefined && { DataChecksums }),
    ...(Number.isFinite(total) && { Space: { Bytes: total, FreeBytes: bytes } }),
  };
}

const jobs = (
  { running, clock, held, failing, message }: JobStatus,
  lockDelayMs: number,
): Status['Jobs'] => ({
  Running: running,
  Clock: clock,
  Held: held,
  ...(failing === undefined ? {} : { Failing: failing }),
  ...(message === undefined ? {} : { Message: message }),
  ...(lockDelayMs > 0 && { LockDelayHours: Math.ceil(lockDelayMs / 3_600_000) }),
});

const declared = ({ fact: name, about, declaredBy, declaredAt }: Declared): Status['Facts'][number] => ({
  Fact: name,
  About: about,
  DeclaredBy: declaredBy,
  DeclaredAt: declaredAt,
});

/** Describes a recorded compromise. An account whose row is damaged counts as not secured. */
function describeTheft(
  theft: Theft,
  accounts: readonly { readonly id: string; readonly value?: Account | undefined }[],
) {
  const ids = accounts
    .filter(({ value }) => !value || accessEnded(theft, value) === Infinity)
    .map(({ id }) => id);
  return {
    Reported: isoTime(theft.reported),
    ...(theft.rotated !== undefined && { Rotated: isoTime(theft.rotated) }),
    UnsecuredAccounts: ids.length,
    UnsecuredAccountIds: ids,
  };
}
