/**
 * Lists the hosts, users, processes, storage places and secrets that exist on this server. The operator's
 * declarations (statements for the custody report, such as who can read a backup) may refer only to these
 * names: see docs/internals/custody-model.md, "Names in declarations".
 */

import {
  API_PROCESS,
  accountAliases,
  backupName,
  COMMAND,
  credentialName,
  DATA_FOLDER,
  DATABASE,
  domainKeyName,
  ENGINE,
  type Names,
  OBJECT_BUCKET,
  OFF_SITE_BACKUP,
  SEAL,
  SEAL_FILE,
  SESSION_KEY,
  s3RootName,
} from '@lockholm/custody-rules/names';
import type { KnownBackup, Machine } from '../../sources/index.ts';
import { backupExists, hostsWithRootKey, namesOfMachines, registerOf } from '../../sources/index.ts';
import type { KnownNames } from '../shared/declared.ts';
import { machinesOf } from '../shared/nodes.ts';

interface Inventory {
  readonly machine: Machine;
  readonly backups: readonly KnownBackup[];
  readonly domainKeys: readonly number[];
  readonly accounts: readonly { readonly id: string; readonly name: string }[];
  /** The database row IDs of all SSE-S3 root keys. */
  readonly s3Roots: readonly string[];
  /** The names of the people who approve sensitive operations. */
  readonly custodians: readonly string[];
  readonly hsms: Names;
  /** The people and companies that earlier declarations have named. */
  readonly earlierParties: readonly string[];
}

/** Returns the names against which declarations are checked. */
export function collectKnownNames({
  machine,
  backups,
  domainKeys,
  accounts,
  s3Roots,
  custodians,
  hsms,
  earlierParties,
}: Inventory): KnownNames {
  const { host, user, nodes } = machine;
  const registered = namesOfMachines(registerOf(machine));
  const database = nodes === undefined ? [] : [DATABASE];
  const hasSeal = machinesOf(machine).some(({ seal }) => seal.isThere);
  const found = backups.filter((backup) => backup.where !== 'moved' && backupExists(backup));
  const laterRoots = s3Roots.flatMap((id) => {
    const [account = '', root] = id.split('/');
    return root === undefined ? [] : s3RootName(account, root);
  });
  const hosts = [...hsms.hosts, ...registered.hosts];
  return {
    host,
    earlierNames: (machine.earlierNames ?? []).filter((name) => !hosts.includes(name)),
    user,
    nodes,
    accounts: accounts.map(({ id, name }) => accountAliases(id, name)),
    custodians,
    earlierParties,
    keyHosts: hostsWithRootKey(machine),
    hosts,
    users: [user, ...hsms.users, ...registered.users],
    processes: [API_PROCESS, ENGINE, ...hsms.processes, ...registered.processes],
    places: [
      DATA_FOLDER,
      SEAL_FILE,
      OBJECT_BUCKET,
      ...database,
      backupName(OFF_SITE_BACKUP),
      ...backups.map(({ id }) => backupName(id)),
      ...hsms.places,
      ...registered.places,
    ],
    secrets: [
      SEAL,
      SESSION_KEY,
      COMMAND,
      ...domainKeys.map(domainKeyName),
      ...accounts.flatMap(({ id }) => [credentialName(id), s3RootName(id)]),
      ...laterRoots,
      ...hsms.secrets,
      ...registered.secrets,
    ],
    present: [
      DATA_FOLDER,
      ...database,
      ...registered.places,
      ...(hasSeal ? [SEAL_FILE] : []),
      ...found.map(({ id }) => backupName(id)),
    ],
  };
}
