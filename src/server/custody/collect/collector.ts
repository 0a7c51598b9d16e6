/** Collects all facts about a subject from the running system. */

import type { AccountId } from '../../../base/ids.ts';
import { recorded, toIsoTime, withBasis } from '../../../custody/basis.ts';
import { DEV_FOLDER } from '../../../custody/doubts.ts';
import { distinctFacts, type Fact, type Facts, withNewParties } from '../../../custody/facts.ts';
import { ANY_ACCOUNT, XKS_PROVIDER } from '../../../custody/names.ts';
import type { DeclarationsEntry } from '../../platform/audit/views/declarations.ts';
import type { KeyOutputs } from '../../platform/audit/views/key-outputs.ts';
import { type Account, listAccounts } from '../../platform/auth/accounts.ts';
import { getRules, type RulesRecord } from '../../platform/service/custodians/rules.ts';
import type { Disk } from '../../services/ec2/index.ts';
import { type DeclaredSince, missingDeclarations } from '../records/declarations.ts';
import type { AccessPath, Cuts } from './access-path.ts';
import { withSetUp } from './allegiance.ts';
import { type BackupGroup, backupFacts, groupBackups, restoringFacts } from './backups.ts';
import { bucketKeyFacts } from './bucket-keys.ts';
import { Callers } from './callers.ts';
import {
  type ContentProvider,
  contentProviderFacts,
  contentProviderNotes,
  listContentProviders,
} from './content-providers.ts';
import {
  arrivedIn,
  copyFacts,
  exportsOfMaterial,
  type HsmExport,
  type HsmExports,
  hsmExportsOf,
  namesInHsms,
  withUntracedImports,
} from './copies.ts';
import {
  type AccountCredentials,
  activeCredentials,
  credentialFacts,
  otherAccountFacts,
} from './credentials.ts';
import { type CustodianContext, withCustodians } from './custodians.ts';
import { dataKeyFacts, keyOutputsOf } from './data-keys.ts';
import { checkDeclarations, declaredFacts } from './declared.ts';
import { disclosureFacts, hasNotices } from './disclosures.ts';
import { Disks } from './disks.ts';
import { objectKeyFacts } from './earlier-keys.ts';
import { type AccessPeriod, accessPeriodsOf, formerFacts } from './exposures.ts';
import { type ClusterWithMaterial, hsmFacts, mayHaveUnknownExports } from './hsm.ts';
import type { UnreachableClusters } from './hsm-facts.ts';
import { isPresent, type KeyHistory, type MaterialHistory } from './key-history.ts';
import { EVERY_CREDENTIAL, isUsable, useFacts } from './key-use.ts';
import { collectKnownNames } from './known-names.ts';
import { machineFacts } from './machine.ts';
import { materialFacts } from './materials.ts';
import { databaseHistory, machinesOf, withDistinctNodes } from './nodes.ts';
import { People, peopleFacts } from './people.ts';
import type { Question } from './question.ts';
import { Reach } from './reach.ts';
import { findRelated, type Related } from './related.ts';
import { findSecrets, secretFacts, sessionKeyFacts } from './secrets.ts';
import { settingFileFacts } from './setting-files.ts';
import type { Credentials, KnownBackup, Machine, Sources } from './sources.ts';
import { stolenPlaceFacts } from './thief.ts';
import { XksProxies } from './xks-proxies.ts';

export interface Collected {
  readonly facts: Facts;
  readonly relatives: readonly Disk[];
  /** Paragraphs about presigned reads, and about reads that contradict the paths. */
  readonly readNotes: readonly string[];
  /** Paragraphs about the XKS proxies that expose the key. */
  readonly proxyNotes: readonly string[];
  /** How each party that can read the subject through the API would do so. */
  readonly paths: readonly AccessPath[];
  readonly holdings: readonly ClusterWithMaterial[];
  readonly backups: readonly BackupGroup[];
  /** Notes on what the providers of buckets learn about objects. */
  readonly contentNotes: readonly string[];
  readonly keyOutputs: ReadonlyMap<string, KeyOutputs>;
  readonly hsmExports: HsmExports;
  /** Clusters whose HSMs could not be asked for their exports. */
  readonly silent: UnreachableClusters;
  /** Returns what the report would make of these facts, if their `sole` facts were declared. */
  checkSoleHolders(facts: readonly Fact[]): Promise<readonly Fact[]>;
}

export type FactsOfCopies = (related: Related) => Promise<readonly Fact[]>;

interface Common {
  readonly callers: Callers;
  readonly custodians: RulesRecord | undefined;
  readonly disks: Disks;
  readonly proxies: XksProxies;
  readonly people: People;
  /** The declarations in effect, after `checkDeclarations` has corrected or dropped invalid ones. */
  readonly declared: readonly Fact[];
  readonly warnings: readonly string[];
  readonly machine: Machine;
  readonly domainKeys: readonly number[];
  readonly backups: readonly KnownBackup[];
  readonly contentProviders: readonly ContentProvider[];
  readonly credentials: readonly Credentials[];
  readonly accounts: ReadonlyMap<string, Account>;
  readonly erasurePending: boolean;
  readonly hasNotices: boolean;
  readonly accessPeriods: readonly AccessPeriod[];
  readonly history: readonly DeclaredSince[];
  readonly lostDeclarations: readonly DeclarationsEntry[];
  readonly silent: UnreachableClusters;
}

/** Collects the facts for one page of a report. Data that all subjects share is read once, by `open`. */
export class Collector {
  readonly #sources: Sources;
  readonly #common: Common;

  private constructor(sources: Sources, common: Common) {
    this.#sources = sources;
    this.#common = common;
  }

  /** Reads the shared data. Set `again` for later pages of a report, so that the HSMs are not queried again. */
  static async open(sources: Sources, again = false, reach?: Reach): Promise<Collector> {
    const { rows } = sources;
    // The journal comes first, so that a concurrent change does not look like a lost row.
    const entries = await sources.declarationsEntries();
    const [own, domainKeys, recordedBackups, credentials, accounts, erasurePending, history] =
      await Promise.all([
        sources.machine(),
        sources.domainKeys(),
        sources.backups(),
        activeCredentials(rows),
        listAccounts(rows),
        sources.erasurePending(),
        sources.declarations(),
      ]);
    const machine = withDistinctNodes(own, [sources.declared, ...history.map(({ facts }) => facts)].flat());
    const accountNames = new Map<string, string>(accounts.map(({ id, name }) => [id, name]));
    const silent = await sources.hsm.askExports(again);
    const hsms = await sources.hsm.names();
    const custodians = await getRules(rows);
    const known = collectKnownNames({
      machine,
      backups: recordedBackups,
      domainKeys,
      accounts,
      custodians: custodians?.rules.people.map(({ name }) => name) ?? [],
      hsms,
    });
    const { facts: declared, atWorst, warnings } = checkDeclarations(declaredFacts(sources.declared), known);
    const people = new People(declared, known.accounts.flat());
    const backups = [...recordedBackups, ...databaseHistory(machine, people, domainKeys, sources.now())];
    const accessPeriods = accessPeriodsOf(history, known);
    const proxies = await XksProxies.open(rows);
    const lostDeclarations = missingDeclarations(entries, history);
    const read = {
      proxies,
      custodians,
      people,
      declared: [...declared, ...atWorst],
      warnings: [...(sources.isDevFolder() ? [DEV_FOLDER] : []), ...(await sources.warnings()), ...warnings],
      machine,
      domainKeys,
      backups,
      credentials,
      erasurePending,
      accessPeriods,
      history,
      lostDeclarations,
      silent,
      contentProviders: await listContentProviders(rows),
      hasNotices: await hasNotices(rows),
      disks: await Disks.open(rows),
      callers: new Callers({
        sources,
        proxies,
        people,
        accountNames,
        backups,
        credentials: [...credentials, ...proxies.credentials],
        reach: reach ?? (await Reach.open(sources)),
        hasLostDeclarations: lostDeclarations.length > 0,
      }),
    };
    return new Collector(sources, { ...read, accounts: new Map(accounts.map((each) => [each.id, each])) });
  }

  /** Returns a collector that shares all data with this one, but reads other HSMs. */
  withHsms(hsm: Sources['hsm']): Collector {
    return new Collector({ ...this.#sources, hsm }, this.#common);
  }

  get callers(): Callers {
    return this.#common.callers;
  }
  get disks(): Disks {
    return this.#common.disks;
  }
  get custodianContext(): CustodianContext {
    return this.#common;
  }
  get machine(): Machine {
    return this.#common.machine;
  }
  get backups(): readonly KnownBackup[] {
    return this.#common.backups;
  }
  /** The changes of declarations that the journal has, but the history lacks. */
  get lostDeclarations(): readonly DeclarationsEntry[] {
    return this.#common.lostDeclarations;
  }

  /** The history of declarations, oldest first. The last one is current. */
  get history(): readonly DeclaredSince[] {
    return this.#common.history;
  }
  get accessPeriods(): readonly AccessPeriod[] {
    return this.#common.accessPeriods;
  }
  /** Warnings about `--dev`, and about declarations that were corrected or ignored. */
  get warnings(): readonly string[] {
    return this.#common.warnings;
  }

  credentialsOf(account: AccountId): readonly Credentials[] {
    return this.#account(account).credentials;
  }

  /**
   * With `cuts`, it returns what would be true without those permits. `ofCopies` returns the facts that follow from
   * copies of the subject's data. No caller may add a party afterwards, because it would lack its laws.
   */
  async collect(asked: Question, cuts: Cuts = [], ofCopies?: FactsOfCopies): Promise<Collected> {
    const related = await findRelated(this.#sources, this.#common, asked);
    const { question, keys, ownKeys, materials, copies, interchangeable } = related;
    const { subject, bucketKeys = [] } = question;
    const { people, declared, machine, domainKeys, backups, erasurePending, accessPeriods } = this.#common;
    const now = this.#sources.now();
    const accounts = [...new Set(keys.map(({ account }) => account))].map((id) => this.#account(id));
    const { holdings, known, hsmExports } = await this.#holdings(keys);
    const held = new Set(keys.flatMap(({ materials }) => materials.filter(isPresent).map(({ id }) => id)));
    const context = {
      people,
      machine,
      domainKeys,
      tenantOf: (id: AccountId) => this.#account(id).tenant,
      isHeld: (id: string) => held.has(id),
      erasurePending,
      accessPeriods,
      knowsHsm: (lineage: string) => known.has(lineage),
      mayHaveUnknownExports: (material: MaterialHistory) => mayHaveUnknownExports(holdings, material),
      escaped: (material: MaterialHistory) =>
        exportsOfMaterial(hsmExports, material).find(({ arrivedIn }) => arrivedIn.length === 0),
    };
    const keyOutputs = await keyOutputsOf(this.#sources, ownKeys);
    const { callers } = this.#common;
    const access = new Map(
      await Promise.all(
        keys.map(async (key) => [key.record ?? key, await callers.accessTo(key, question, cuts)] as const),
      ),
    );
    const others = new Set([...access.values()].flatMap((each) => each.others));
    const secrets = findSecrets({
      keys,
      accounts: [...accounts, ...[...others].map((id) => this.#otherAccount(id))],
      holdings,
      domainKeys,
      sessionKeysSince: this.#sources.sessionKeysSince(),
    });
    const groups = groupBackups(backups, secrets, people);
    const machines = machinesOf(machine);
    const tenants = [...new Set(accounts.map(({ tenant }) => tenant))];
    const unapproved = [
      ...declared,
      ...machines.flatMap((each) => [...peopleFacts(people, each, tenants), ...machineFacts(people, each)]),
      ...contentProviderFacts(this.#common.contentProviders, people, groups),
      ...secretFacts(context, secrets),
      ...accounts.flatMap((account) => credentialFacts(people, machine, account)),
      ...[...others].flatMap((id) => otherAccountFacts(people, machine, this.#otherAccount(id))),
      ...[...keys, ...interchangeable].flatMap((key) => [
        ...materialFacts(context, key),
        ...this.#use(key, holdings, now, access.get(key.record ?? key)),
      ]),
      ...bucketKeyFacts(machine, bucketKeys, this.#sources.isBucketKeyOpen),
      ...this.disks.facts(context, question, groups),
      ...machines.flatMap((each) => [
        ...backupFacts(groups, people, each),
        ...restoringFacts(groups, keys, people, each),
      ]),
      ...holdings.flatMap((holding) =>
        hsmFacts({ ...context, callers, tenant: this.#account(holding.key.account).tenant }, holding),
      ),
      ...('object' in subject
        ? withBasis(
            recorded('store'),
            ...materials.map((material) => ({ fact: 'object', object: subject.object, material }) as const),
          )
        : []),
      ...copyFacts(subject, materials, copies),
      ...dataKeyFacts(keyOutputs),
      ...callers.keeperFacts([...accounts.map(({ id }) => id), ...others]),
      ...(await callers.receivedFacts(related, others)),
    ];
    const facts = withCustodians(unapproved, this.#common, this.#sources);
    const checkSoleHolders = (each: readonly Fact[]) => withUntracedImports(this.#sources, keys, each);
    const inFiles = settingFileFacts({ people, machine, keys, backups: groups, facts });
    const stolen = stolenPlaceFacts([...facts, ...inFiles]);
    const collected = [
      ...(await checkSoleHolders(facts)),
      ...inFiles,
      ...stolen,
      ...sessionKeyFacts(machine, facts),
      ...objectKeyFacts(question, this.#common, [...facts, ...stolen]),
      ...formerFacts(accessPeriods, facts),
      ...(this.#common.hasNotices ? await disclosureFacts(this.#sources.rows, related) : []),
      ...callers.questionFacts(question, facts),
    ];
    const owners = { tenants, accounts: this.#ownersOf(question, keys) };
    const applied = withSetUp(
      withNewParties(collected, (await ofCopies?.(related)) ?? []),
      this.#common,
      owners,
    );
    const all = [...applied, ...callers.untiedFacts(applied)];
    const usable = keys.filter((key) => this.#use(key, holdings, now).length > 0);
    const paths = usable.flatMap((key) => access.get(key.record ?? key)?.paths ?? []);
    const found = { paths, holdings, backups: groups, keyOutputs, hsmExports, silent: this.#common.silent };
    return {
      facts: { at: toIsoTime(now), facts: distinctFacts(all) },
      relatives: question.relatives ?? [],
      contentNotes: contentProviderNotes(this.#common.contentProviders, this.#sources.viewer !== undefined),
      readNotes: await callers.readNotes(related),
      proxyNotes: await this.#common.proxies.notes(this.#sources, question),
      checkSoleHolders,
      ...found,
    };
  }

  #use(
    key: KeyHistory,
    holdings: readonly ClusterWithMaterial[],
    now: number,
    access = EVERY_CREDENTIAL,
  ): readonly Fact[] {
    const { machine, people } = this.#common;
    const own = holdings.filter((holding) => holding.key === key);
    const inHsms = own.some(({ cluster: { store } }) => store?.isConnected || store?.canConnect);
    return isUsable(key, now, inHsms) ? useFacts(machine, people, key, access) : [];
  }

  #ownersOf({ bucketKeys = [], disk }: Question, keys: readonly KeyHistory[]) {
    const ids = new Set([...keys, ...bucketKeys, ...(disk ? [disk] : [])].map(({ account }) => account));
    return Array.from(ids, (id) => {
      const { name = '', laws = [] } = this.#common.accounts.get(id) ?? {};
      return { id, name, laws: this.#sources.supposedLaws ?? laws };
    });
  }

  /** Describes another account. Its owner has a name only if a party with its id or name is declared. */
  #otherAccount(id: string): AccountCredentials {
    const { callers, credentials, proxies } = this.#common;
    const tenant = callers.partyOf(id);
    if (id === XKS_PROVIDER) return { id, tenant, credentials: proxies.credentials };
    return {
      id,
      tenant,
      credentials: credentials.filter(({ account }) => id === ANY_ACCOUNT || account === id),
    };
  }

  #account(id: AccountId): AccountCredentials {
    const { people, credentials, accounts } = this.#common;
    const own = credentials.filter(({ account }) => account === id);
    return { id, tenant: people.tenantOf(id, accounts.get(id)?.name ?? ''), credentials: own };
  }

  /**
   * Finds the clusters that hold each material, and its exports. `known` has the lineages from this server's clusters.
   */
  async #holdings(keys: readonly KeyHistory[]) {
    const holdings: ClusterWithMaterial[] = [];
    const known = new Set<string>();
    const hsmExports = new Map<string, readonly HsmExport[]>();
    for (const key of keys)
      for (const material of key.materials)
        for (const name of namesInHsms(material)) {
          const clusters = await this.#sources.hsm.clustersWithMaterial(name);
          if (name.lineage !== undefined) {
            const owner = (await this.#sources.hsm.ownerOf(name.clusterId)) ?? key.account;
            const left = await hsmExportsOf(this.#sources.rows, owner, name.lineage);
            hsmExports.set(name.lineage, arrivedIn(keys, left));
            if (clusters !== undefined) known.add(name.lineage);
          }
          holdings.push(...(clusters ?? []).map((cluster) => ({ key, material, cluster })));
        }
    return { holdings, known, hsmExports };
  }
}
