/**
 * Produces the facts (inputs of the custody report's rules) about the secrets in files that the configuration
 * names, such as the database password: who can read each file, and what access its secret gives.
 * Each setting declares which of these secrets its file has (settings/path-facts.ts).
 */

import { enforced, withBasis } from '@lockholm/custody-rules/basis';
import { CLEAR, type Fact, type FactWithoutBasis, factsOfKind } from '@lockholm/custody-rules/facts';
import { API_PROCESS, DATABASE, volumeHostName } from '@lockholm/custody-rules/names';
import type { People } from '@lockholm/custody-rules/people';
import type { FileSecret } from '@lockholm/settings/path-facts';
import type { Machine } from '../../sources/index.ts';
import { hostsOf, placeOfSecret, registerOf } from '../../sources/index.ts';
import { isVolumeKey } from '../shared/disks.ts';
import type { KeyHistory } from '../shared/key-history.ts';
import { presentKeyHosts } from '../shared/key-hosts.ts';
import { machinesOf } from '../shared/nodes.ts';
import type { BackupGroup } from '../shared/stored-secrets.ts';

interface Context {
  readonly people: People;
  readonly machine: Machine;
  readonly keys: readonly KeyHistory[];
  readonly backups: readonly BackupGroup[];
  /** The other facts about the evaluated key or data. */
  readonly facts: readonly Fact[];
}

/**
 * Returns the facts about the access that a secret gives, and the names of the secrets that are unencrypted
 * in its file.
 */
type DescribeSecret = (
  context: Context,
  secret: FileSecret,
) => {
  readonly facts: readonly FactWithoutBasis[];
  readonly inFile: readonly string[];
};

/** Describes a credential that the API process uses. It is omitted if `facts` gives it no access. */
const serverCredential = (secret: string, facts: readonly FactWithoutBasis[]): ReturnType<DescribeSecret> =>
  facts.length === 0
    ? { facts, inFile: [] }
    : { facts: [...facts, { fact: 'mem', process: API_PROCESS, secret }], inFile: [secret] };

/** Describes a secret that gives read access to the backups that `givesAccessTo` selects. */
const backupCredential =
  (givesAccessTo: (group: BackupGroup) => boolean): DescribeSecret =>
  ({ backups }, secret) =>
    serverCredential(
      secret,
      backups.filter(givesAccessTo).map(({ place }) => ({ fact: 'opens', secret, place })),
    );

const describers: Readonly<Record<FileSecret, DescribeSecret>> = {
  // The bucket that stores objects contains no keys, but its credentials may also give access to the backup
  // bucket.
  'bucket-credentials': backupCredential(({ backups: [first] }) => first?.where === 'bucket'),
  'database-password': backupCredential(({ place }) => place === DATABASE),
  'volume-host-key': ({ machine, keys, facts }, secret) => {
    const running = factsOfKind(facts, 'proc').map(({ process }) => process);
    const processes = hostsOf(registerOf(machine), 'volume-host')
      .map(volumeHostName)
      .filter((name) => running.includes(name));
    const served = processes.flatMap((process) =>
      keys
        .filter(isVolumeKey)
        .flatMap(({ nameInFacts: key, materials }): readonly FactWithoutBasis[] => [
          { fact: 'reachable', process },
          { fact: 'accepts', process, credential: secret, key, for: 'use' },
          ...materials.map(
            ({ id }) => ({ fact: 'extractable', process, material: id, answer: 'no' }) as const,
          ),
        ]),
    );
    return serverCredential(secret, served);
  },
  // ../machines/key-hosts.ts describes the access that this key gives. The supervisor process has it in
  // memory, and runs as the server's user.
  'key-host-key': ({ machine, people }, secret) => ({
    facts: people
      .each('account')
      .map(({ party }) => ({ fact: 'reader', party, place: placeOfSecret(secret) })),
    inFile: presentKeyHosts(machine).length > 0 ? [secret] : [],
  }),
  // The file is not compared with the keys, so it may have any material that was imported without an HSM's
  // receipt.
  'init-material': ({ machine, keys }) => ({
    facts: [],
    inFile: (machine.settingSecrets?.includes('init-material') ? keys : [])
      .flatMap(({ materials }) => materials)
      .filter(({ lineage }) => lineage.some(({ event, arrival }) => event === 'imported' && !arrival?.from))
      .map(({ id }) => id),
  }),
};

/** Returns the facts about the secret files that can lead to the evaluated key or data. */
export function settingFileFacts(context: Context): readonly Fact[] {
  const { people, machine } = context;
  return (Object.keys(describers) as FileSecret[]).flatMap((name) => {
    const { facts, inFile } = describers[name](context, name);
    if (inFile.length === 0) return [];
    const place = placeOfSecret(name);
    return withBasis(
      enforced('the operating system', machine.host),
      ...facts,
      ...machinesOf(machine).map(({ host }) => ({ fact: 'place', place, kind: 'settings', host }) as const),
      ...people.serversUser.map((party) => ({ fact: 'reader', party, place }) as const),
      ...inFile.map((secret) => ({ fact: 'stored', secret, place, under: CLEAR }) as const),
    );
  });
}
