/**
 * Reads the server state that is the same for every key or bucket in a custody report: the machine, the
 * backups, the principals, and the declarations (the operator's statements about people and machines). It is
 * read once for each page of the report.
 */

import type { Fact } from '@lockholm/custody-rules/facts';
import { People } from '@lockholm/custody-rules/people';
import type { DeclarationsEntry } from '@lockholm/platform/audit/views/declarations';
import { type Account, listAccounts } from '@lockholm/platform/auth/accounts';
import { getLastRestore } from '@lockholm/platform/auth/suspension/restore-record';
import { scanAll } from '@lockholm/platform/database/scan-all';
import { getRules, type RulesRecord } from '@lockholm/platform/service/custodians/rules';
import { s3RootTable } from '@lockholm/s3';
import type {
  Credentials,
  FilesTogether,
  KnownBackup,
  Machine,
  Sources,
  UnreachableClusters,
} from '../sources/index.ts';
import { type DeclaredSince, declaredFacts, missingDeclarations } from '../sources/index.ts';
import { Callers } from './callers/callers.ts';
import { Reach } from './callers/reach.ts';
import { XksProxies } from './callers/xks-proxies.ts';
import { type ContentProvider, listContentProviders } from './copies/content-providers.ts';
import { hasDisclosures } from './copies/disclosures.ts';
import { keyHostWarnings } from './machines/key-hosts.ts';
import { collectKnownNames } from './parties/known-names.ts';
import { activeCredentials } from './secrets/credentials.ts';
import { auditLogWarnings } from './secrets/data-keys.ts';
import { traceRecoveryKeys } from './secrets/recovery-folder.ts';
import { Stolen, theftWarnings } from './secrets/stolen.ts';
import { checkDeclarations } from './shared/declared.ts';
import { Disks } from './shared/disks.ts';
import { type AccessPeriod, accessPeriodsOf } from './shared/exposures.ts';
import { databaseHistory, withDistinctNodes } from './shared/nodes.ts';
import type { Warning } from './shared/notes.ts';

export interface Common {
  /** Describes who has access through the API. */
  readonly callers: Callers;
  /** The rules for multi-party approval, if the server has any. */
  readonly custodians: RulesRecord | undefined;
  readonly disks: Disks;
  readonly proxies: XksProxies;
  /** The declarations, indexed for lookup. */
  readonly people: People;
  /** The declarations in effect, after `checkDeclarations` has corrected or dropped invalid ones. */
  readonly declared: readonly Fact[];
  readonly warnings: readonly Warning[];
  readonly machine: Machine;
  /** The IDs of the domain keys, under which the server encrypts stored key material. */
  readonly domainKeys: readonly number[];
  readonly backups: readonly KnownBackup[];
  /** For each folder, disk or bucket, what else is stored in it, such as the seal beside a backup. */
  readonly filesTogether: readonly FilesTogether[];
  /** The providers of external object storage that have held objects. */
  readonly contentProviders: readonly ContentProvider[];
  readonly credentials: readonly Credentials[];
  /** The accounts in which whoever keeps the recovery folder may have a valid session. */
  readonly accountsWithKeeperSessions: readonly string[];
  readonly accounts: ReadonlyMap<string, Account>;
  /** Whether deleted key material is still to be erased from the database's files. */
  readonly erasurePending: boolean;
  /** Whether any disclosure under a legal order is on record. */
  readonly hasDisclosures: boolean;
  /** Who had access to the server in each period of its history. */
  readonly accessPeriods: readonly AccessPeriod[];
  readonly history: readonly DeclaredSince[];
  /** Changes of declarations that are in the audit log, but missing from the database. */
  readonly lostDeclarations: readonly DeclarationsEntry[];
  /** The HSM clusters that could not be asked for their key exports. */
  readonly unreachable: UnreachableClusters;
  /** Undefined unless the operator has reported a theft. */
  readonly stolen: Stolen | undefined;
}

/**
 * Reads the shared state. For the later pages of a report, the HSMs are not queried again. If `reach` is
 * given, that graph of principals is reused.
 */
export async function readCommon(sources: Sources, isLaterPage: boolean, reach?: Reach): Promise<Common> {
  const { rows } = sources;
  // Read the audit log before the database. Otherwise a declaration that is recorded in between would seem to
  // be missing from the database.
  const entries = await sources.declarationsEntries();
  const [observedMachine, domainKeys, recordedBackups, credentials, accounts, erasurePending, history] =
    await Promise.all([
      sources.machine(),
      sources.domainKeys(),
      sources.backups(),
      activeCredentials(rows),
      listAccounts(rows),
      sources.erasurePending(),
      sources.declarations(),
    ]);
  const machine = withDistinctNodes(
    observedMachine,
    [sources.declared, ...history.map(({ facts }) => facts)].flat(),
  );
  const accountNames = new Map<string, string>(accounts.map(({ id, name }) => [id, name]));
  const unreachable = await sources.hsm.askExports(isLaterPage);
  const hsms = await sources.hsm.names();
  const custodians = await getRules(rows);
  const known = collectKnownNames({
    machine,
    backups: recordedBackups,
    domainKeys,
    accounts,
    s3Roots: await Array.fromAsync(scanAll(rows, s3RootTable, ''), ({ id }) => id),
    custodians: custodians?.rules.people.map(({ name }) => name) ?? [],
    hsms,
    earlierParties: history.flatMap(({ facts }) =>
      facts.flatMap(({ fact, about }) => (fact === 'jurisdiction' ? [] : (about.party ?? []))),
    ),
  });
  const { facts: declared, atWorst, warnings } = checkDeclarations(declaredFacts(sources.declared), known);
  const people = new People(declared, known.accounts.flat());
  const backups = [...recordedBackups, ...databaseHistory(machine, people, domainKeys, sources.now())];
  const accessPeriods = accessPeriodsOf(history, known);
  const proxies = await XksProxies.open(rows);
  const lostDeclarations = missingDeclarations(entries, history);
  const restore = (await getLastRestore(rows))?.value;
  const stolen = await Stolen.open(rows, accounts);
  const graph = reach ?? (await Reach.open(sources));
  const common = {
    stolen,
    proxies,
    custodians,
    people,
    declared: [...declared, ...atWorst],
    warnings: [
      ...theftWarnings(stolen),
      ...(await serverWarnings(sources)),
      ...(await auditLogWarnings(sources)),
      ...keyHostWarnings(machine, people),
      ...warnings,
    ],
    machine,
    domainKeys,
    backups,
    ...(await traceRecoveryKeys(sources, machine, graph.issued, credentials)),
    erasurePending,
    accessPeriods,
    history,
    lostDeclarations,
    unreachable,
    filesTogether: await sources.filesTogether(),
    contentProviders: await listContentProviders(rows),
    hasDisclosures: await hasDisclosures(rows),
    disks: await Disks.open(rows),
    callers: new Callers({
      sources,
      proxies,
      people,
      accountNames,
      backups,
      credentials: [...credentials, ...proxies.credentials],
      reach: graph,
      hasLostDeclarations: lostDeclarations.length > 0,
      unconfirmedSince: restore?.mayLackFacts && restore.time,
    }),
  };
  return { ...common, accounts: new Map(accounts.map((each) => [each.id, each])) };
}

async function serverWarnings(sources: Sources): Promise<readonly Warning[]> {
  const warnings: Warning[] = sources.isDevFolder() ? [{ kind: 'dev-folder' }] : [];
  for (const message of await sources.warnings()) warnings.push({ kind: 'server', message });
  return warnings;
}
