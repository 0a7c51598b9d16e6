/**
 * Finds the parties (people, companies and roles) who could have copied a secret in the past, for the custody
 * report (rule 22 in docs/internals/custody-model.md). Each such exposure becomes an `ever` fact, an input of
 * the report's rules.
 *
 * The source is the history of declarations: the operator's statements about who administers and hosts each
 * machine. That history divides time into access periods. A later declaration changes only later periods,
 * with one exception: the first declaration about a machine also replaces the worst-case defaults of the
 * periods before it.
 */
import { assumed, recorded, toIsoTime, withBasis } from '@lockholm/custody-rules/basis';
import { partiesIn } from '@lockholm/custody-rules/defaults';
import {
  type Basis,
  type Fact,
  type FactOf,
  type FactWithoutBasis,
  factsOfKind,
  type PartyKind,
} from '@lockholm/custody-rules/facts';
import { DATA_FOLDER, SEAL, THIS } from '@lockholm/custody-rules/names';
import { People } from '@lockholm/custody-rules/people';
import type { DeclaredSince } from '../../sources/index.ts';
import { declaredFacts } from '../../sources/index.ts';
import { checkDeclarations, type KnownNames } from './declared.ts';
import type { StoragePeriod } from './key-history.ts';
import { presentName } from './nodes.ts';

/** A time span in which the declarations did not change, with the parties that had access. */
export interface AccessPeriod {
  /** The start, in milliseconds since the epoch. `to` is undefined for the current period. */
  readonly from: number;
  readonly to: number | undefined;
  readonly people: People;
  /**
   * The holders of secrets that result from reading invalid declarations as the worst case. For example, a
   * share without a quorum counts as the whole secret.
   */
  readonly holdersAtWorst: readonly FactOf<'holder'>[];
  /** The declared parties that could read the memory or the data folder of the server, or of a key host. */
  readonly partiesWithAccess: readonly string[];
  /** The parties of the server and its nodes, including an assumed hosting company. */
  readonly server: MachineAccess;
  /** The parties of each key host, by host name, including an assumed hosting company. */
  readonly keyHosts: ReadonlyMap<string, MachineAccess>;
  /**
   * The providers of backups in a bucket, and of the database. If none was declared in this period, the next
   * declared provider is used, or else a placeholder.
   */
  readonly storageProviders: Readonly<Record<'bucket' | 'database', readonly string[]>>;
}

export interface MachineAccess {
  /** The parties that could read the machine's memory. */
  readonly memory: readonly string[];
  /** The parties that could read its disks. */
  readonly disks: readonly string[];
}

const distinct = (...lists: readonly (readonly string[])[]): readonly string[] => [...new Set(lists.flat())];

const joinAccess = (all: readonly MachineAccess[]): MachineAccess => ({
  memory: distinct(...all.map(({ memory }) => memory)),
  disks: distinct(...all.map(({ disks }) => disks)),
});

const fullAccess = (parties: readonly string[]): MachineAccess => ({ memory: parties, disks: parties });

const partiesAt = (people: People, fact: 'root' | 'provider', host: string): readonly string[] =>
  people.each(fact).flatMap((known) => (known.host === host ? [known.party] : []));

const providerAccess = (people: People, host: string): MachineAccess =>
  fullAccess(partiesAt(people, 'provider', host));

/**
 * Returns who has access to one of the operator's machines. If no root user is declared for it, the
 * operator's administrators count.
 */
export function accessToHost(people: People, host: string): MachineAccess {
  const roots = partiesAt(people, 'root', host);
  return joinAccess([
    fullAccess(roots.length === 0 ? people.of('root') : roots),
    providerAccess(people, host),
  ]);
}

/**
 * Returns the parties of a machine with HSMs, under any name that it had. If no root user was declared there,
 * the machine counts as the server.
 */
export function accessToHsmHost(
  { people, server }: AccessPeriod,
  names: readonly string[],
  serversHost: string,
): MachineAccess {
  const there = names.filter((host) => host !== serversHost);
  const roots = there.flatMap((host) => partiesAt(people, 'root', host));
  return joinAccess([
    roots.length === 0 ? server : fullAccess(roots),
    ...there.map((host) => providerAccess(people, host)),
  ]);
}

/** The checked declarations of one entry in the history. */
interface Declarations {
  readonly from: number;
  /**
   * The machines of the server. The first is the machine that a declaration meant by the host name `this`.
   */
  readonly servers: readonly [ServerHost, ...ServerHost[]];
  readonly facts: readonly Fact[];
  readonly atWorst: readonly Fact[];
}
type ServerHost = Pick<DeclaredSince, 'host' | 'user'>;

function checkEntry({ from, facts, host, user }: DeclaredSince, known: KnownNames): Declarations {
  // The nodes of a high-availability cluster record no host with their declarations, so every host that ever
  // had a node counts.
  const ever = host === THIS ? (known.nodes?.ever ?? []) : [];
  const [own = { host, user }, ...others] = ever;
  const namesAtThatTime = {
    ...known,
    host: own.host,
    // The earlier names of the present machine do not refer to a machine from which the server has moved.
    earlierNames: presentName(known, own.host) === known.host ? (known.earlierNames ?? []) : [],
    user: own.user,
    nodes: { present: ever, ever },
    users: [own.user, ...known.users],
    present: [],
  };
  return { from, servers: [own, ...others], ...checkDeclarations(declaredFacts(facts), namesAtThatTime) };
}

/** Replaces each empty list with the next one that is not empty, or with undefined if there is none. */
export function fillFromNext<T>(lists: readonly (readonly T[])[]): readonly (readonly T[] | undefined)[] {
  let next: readonly T[] | undefined;
  return lists
    .toReversed()
    .map((list) => {
      if (list.length > 0) next = list;
      return next;
    })
    .reverse();
}

/** Returns one access period for each entry in the history of declarations. */
export function accessPeriodsOf(
  history: readonly DeclaredSince[],
  known: KnownNames,
): readonly AccessPeriod[] {
  const entries = fillUndeclaredPeriods(history.map((entry) => checkEntry(entry, known)));
  const present = new People(entries.at(-1)?.facts ?? []);
  const providersOf = (kind: PartyKind) =>
    fillFromNext(
      entries.map(({ facts }) => partiesIn(factsOfKind(facts, 'party').filter((each) => each.kind === kind))),
    );
  const [ofBackups, ofDatabase] = [providersOf('backup-provider'), providersOf('database-provider')];
  return entries.map(({ from, servers, facts, atWorst }, index) => {
    const people = new People([...facts, ...factsOfKind(atWorst, 'jurisdiction')]);
    const keyHosts = known.keyHosts ?? [];
    const logins = servers.flatMap(({ user }) => people.each('account').filter((each) => each.user === user));
    // Access to the server comes from its operating system user, from being root or the hosting provider,
    // from an invalid declaration that is read as the worst case, or from being a former reader.
    const serverAccess = [
      ...servers.map(({ user }) => ({ memory: people.usersOf(user), disks: people.serversUser })),
      fullAccess(partiesIn(logins)),
      ...servers.map(({ host }) => accessToHost(people, host)),
      fullAccess(partiesIn(atWorst.filter(({ fact }) => fact !== 'jurisdiction'))),
      fullAccess(formerReaders(people, present)),
    ];
    const assumedProviderAccess = (host: string) =>
      fullAccess(partiesAt(people, 'provider', host).length === 0 ? assumedProviders(present) : []);
    return {
      from,
      to: entries[index + 1]?.from,
      people,
      holdersAtWorst: factsOfKind(atWorst, 'holder'),
      partiesWithAccess: joinAccess([...serverAccess, ...keyHosts.map((host) => accessToHost(people, host))])
        .disks,
      server: joinAccess([...serverAccess, ...servers.map(({ host }) => assumedProviderAccess(host))]),
      keyHosts: new Map(
        keyHosts.map((host) => [host, joinAccess([accessToHost(people, host), assumedProviderAccess(host)])]),
      ),
      storageProviders: {
        bucket: ofBackups[index] ?? ['backup-provider'],
        database: ofDatabase[index] ?? ['database-provider'],
      },
    };
  });
}

/**
 * Returns the companies that count as the provider of a machine whose provider is still not declared. The
 * list is empty while neither a jurisdiction nor self-hosting is declared, because an assumed company would
 * then change no answer. `hostingFacts` in ../parties/ownership.ts assumes the same companies.
 */
function assumedProviders(present: People): readonly string[] {
  if (present.each('jurisdiction').length === 0 && present.each('selfhosted').length === 0) return [];
  const withMachine = partiesIn(present.each('provider'));
  return distinct(
    ['host-provider'],
    present.of('host-provider').filter((party) => !withMachine.includes(party)),
  );
}

/**
 * Fills in the periods that declare no provider for a machine, with the next provider that is declared. If an
 * earlier declaration was removed before such a period, that provider counts too. The administrators of
 * machines other than the server are filled in likewise. For the server, the placeholder `root` remains.
 *
 * The server counts as one machine even if its host name changes, as it does in a container.
 */
function fillUndeclaredPeriods(entries: readonly Declarations[]): readonly Declarations[] {
  // A `machine` is a host name, except that the server is always `THIS`.
  const hostOf = ({ servers: [own] }: Declarations, machine: string) =>
    machine === THIS ? own.host : machine;
  const machineOf = ({ servers: [own] }: Declarations, host: string) => (host === own.host ? THIS : host);
  const added = entries.map((): Fact[] => []);
  for (const kind of ['provider', 'root'] as const) {
    const byMachine = entries.map((entry) =>
      Map.groupBy(factsOfKind(entry.facts, kind), ({ host }) => machineOf(entry, host)),
    );
    for (const machine of new Set(byMachine.flatMap((each) => [...each.keys()]))) {
      if (kind === 'root' && machine === THIS) continue;
      const declaringEntries = byMachine.flatMap((ofEntry, index) => {
        const facts = ofEntry.get(machine);
        return facts ? { index, facts } : [];
      });
      // The position of the first declaring entry that is not before the current entry.
      let position = 0;
      for (const [index, entry] of entries.entries()) {
        if (declaringEntries[position]?.index === index - 1) position++;
        const next = declaringEntries[position];
        const wasNameOfServer = machineOf(entry, machine) !== machine;
        if (next === undefined || next.index === index || wasNameOfServer) continue;
        const removed = declaringEntries[position - 1]?.facts ?? [];
        const host = hostOf(entry, machine);
        added[index]?.push(...[...removed, ...next.facts].map((fact) => ({ ...fact, host })));
      }
    }
  }
  return entries.map((entry, index) => ({ ...entry, facts: [...entry.facts, ...(added[index] ?? [])] }));
}

/** Returns the declarations that a party has a secret, or a share of one. */
export const secretHolders = (people: People) => [...people.each('holder'), ...people.each('share')];

/**
 * Returns the readers that are no longer declared and count as having had access to the server. A reader of
 * the data folder may have found the seal there. A reader who also held the seal could decrypt the copy that
 * it read.
 */
function formerReaders(people: People, present: People): readonly string[] {
  const holders = secretHolders(people).flatMap(({ party, secret }) => (secret === SEAL ? party : []));
  const remaining = present.each('reader');
  return people
    .each('reader')
    .filter(({ party, place }) => place === DATA_FOLDER || holders.includes(party))
    .filter(({ party, place }) => !remaining.some((each) => each.party === party && each.place === place))
    .map(({ party }) => party);
}

/** The storage period of a secret whose age is not known. */
export const SINCE_ALWAYS: StoragePeriod = { begin: { time: 0, entry: '' } };

/**
 * Returns an `ever` fact for each party that had access while the secret was stored. `partiesOf` selects the
 * parties of a period. The parties of the first access period are assumed to have had access before it too.
 */
export function exposures(
  secret: string,
  storagePeriods: readonly StoragePeriod[],
  accessPeriods: readonly AccessPeriod[],
  partiesOf: (period: AccessPeriod, index: number) => readonly string[],
): readonly Fact[] {
  const [oldest] = accessPeriods;
  if (oldest === undefined || storagePeriods.length === 0) return [];
  const spans = accessSpans(accessPeriods, partiesOf);
  const assumedSpans = distinct(partiesOf(oldest, 0)).map((party) => ({ party, from: 0, to: oldest.from }));
  return storagePeriods.flatMap((stored) => [
    ...withBasis(unrecorded(oldest), ...overlapFacts(secret, stored, assumedSpans)),
    ...withBasis(recorded('lineage', stored.begin.entry), ...overlapFacts(secret, stored, spans)),
  ]);
}

/**
 * A continuous span of access by one party. Times are milliseconds since the epoch, and `to` is infinite
 * while the access lasts.
 */
interface AccessSpan {
  readonly party: string;
  readonly from: number;
  to: number;
}

/** Joins the consecutive periods of each party, so that a long history does not add facts. */
export function accessSpans(
  accessPeriods: readonly AccessPeriod[],
  partiesOf: (period: AccessPeriod, index: number) => readonly string[],
): readonly AccessSpan[] {
  const spans: AccessSpan[] = [];
  for (const [index, period] of accessPeriods.entries())
    for (const party of distinct(partiesOf(period, index))) {
      const { from, to = NEVER } = period;
      const previous = spans.findLast((span) => span.party === party && span.to === from);
      if (previous) previous.to = to;
      else spans.push({ party, from, to });
    }
  return spans;
}

function overlapFacts(
  material: string,
  { begin, end }: StoragePeriod,
  spans: readonly AccessSpan[],
): readonly FactWithoutBasis[] {
  // A storage period counts even if the clock stood still or was set back during it.
  const storedUntil = Math.max(end?.time ?? NEVER, begin.time + 1);
  return spans.flatMap(({ party, from, to }) => {
    const first = Math.max(begin.time, from);
    const last = Math.min(storedUntil, to);
    if (first >= last) return [];
    return {
      fact: 'ever',
      material,
      party,
      from: toIsoTime(first),
      ...(last !== NEVER && { to: toIsoTime(last) }),
    };
  });
}

const unrecorded = ({ from }: AccessPeriod): Basis =>
  assumed(`no people are on record before ${toIsoTime(from)}, so those of that time are assumed`);

const NEVER = Number.POSITIVE_INFINITY;
