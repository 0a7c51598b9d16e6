/**
 * Implements the custody report's data sources on its worker thread. Each source forwards the call to the API
 * process's main thread: see client.ts.
 */

import { encodedSize } from '@lockholm/base/aws/paging';
import { LruCache, MIB } from '@lockholm/base/lru-cache';
import type { ScanOptions } from '@lockholm/platform/database/contract';
import type { DamagedRow } from '@lockholm/platform/database/damage';
import type { ReadTable, Rows, Stored } from '@lockholm/platform/database/rows-contract';
import { Clusters } from '../sources/thread.ts';
import type { ApiProcessSources, Calls, Readings, ThreadOptions } from './messages.ts';
import type { ServerSources } from './tenant-sources.ts';

export interface ApiProcessCalls {
  /** Returns a function that yields the value from the main thread's latest message. */
  reading<N extends keyof Readings>(name: N): () => Readings[N];
  /** Returns a function that calls the main thread asynchronously. */
  later<N extends keyof Calls>(
    name: N,
  ): (...args: Parameters<Calls[N]>) => Promise<Awaited<ReturnType<Calls[N]>>>;
  /**
   * Returns a function that blocks the worker until the main thread replies. Synchronous sources need this.
   */
  blocking<N extends keyof Calls>(name: N): (...args: Parameters<Calls[N]>) => ReturnType<Calls[N]>;
}

export function remoteSources(
  apiProcess: ApiProcessCalls,
  { isNode, otherMachine, hsmHosts }: ThreadOptions,
): ServerSources {
  const { reading, later, blocking } = apiProcess;
  const now = reading('now');
  const rows = remoteRows(apiProcess);
  const clusters: ApiProcessSources['clusters'] = {
    rows,
    now,
    otherMachine,
    hsmHosts,
    stateOf: blocking('stateOf'),
    isAutoUnlock: blocking('isAutoUnlock'),
    weakenQuorum: blocking('weakenQuorum'),
    isOtherHere: blocking('isOtherHere'),
    machine: later('clusterMachine'),
    copied: later('copied'),
    serverBackups: later('serverBackups'),
    recordExports: later('recordExports'),
  };
  const all: ApiProcessSources['all'] & Pick<ServerSources['all'], 'hsm'> = {
    rows,
    now,
    isNode,
    hsm: new Clusters(clusters),
    get declared() {
      return blocking('declared')();
    },
    sessionKeysSince: reading('sessionKeysSince'),
    isDevFolder: reading('isDevFolder'),
    isBucketKeyOpen: blocking('isBucketKeyOpen'),
    isMaterialWithheld: blocking('isMaterialWithheld'),
    checksNoSignatures: reading('checksNoSignatures'),
    machine: later('machine'),
    declarations: later('declarations'),
    declarationsEntries: later('declarationsEntries'),
    backups: later('backups'),
    filesTogether: later('filesTogether'),
    domainKeys: later('domainKeys'),
    suppliedIssuers: later('suppliedIssuers'),
    warnings: later('warnings'),
    keyWarnings: later('keyWarnings'),
    unusableReason: later('unusableReason'),
    erasurePending: later('erasurePending'),
    keyOutputs: later('keyOutputs'),
    deliveries: later('deliveries'),
    permissionsChangedAt: later('permissionsChangedAt'),
    journal: {
      get size() {
        return blocking('journalSize')();
      },
      catchUp: later('catchUp'),
      async *read(from) {
        for (let entry = await later('entryAt')(from); entry; entry = await later('entryAt')(entry.index + 1))
          yield entry;
      },
    },
    tree: {
      confirmed: later('confirmed'),
      sign: async (...args) => Buffer.from(await later('sign')(...args)),
    },
  };
  return { all, clusters };
}

const refuse = (): Promise<never> =>
  Promise.reject(new Error('the custody thread supports only get, scan and tallies'));

function remoteRows({ later }: ApiProcessCalls): Rows {
  /**
   * A cache that returns the same object for an unchanged database row, so that the row's policies are
   * compiled only once. It saves no reads: every read still goes to the main thread.
   */
  const known = new LruCache<Stored<unknown>>({ bytes: 16 * MIB, sizeOf: encodedSize });

  async function get<T>({ name }: ReadTable<T>, id: string): Promise<Stored<T> | undefined> {
    const row = await later('get')(name, id);
    return row && (known.getOrCreate(`${name} ${id} ${row.mac}`, () => row) as Stored<T>);
  }

  const scan = <T>({ name }: ReadTable<T>, prefix: string, options: ScanOptions) =>
    later('scan')(name, prefix, options) as Promise<readonly Stored<T>[]>;

  const scanPastDamage = <T>({ name }: ReadTable<T>, prefix: string, options: ScanOptions) =>
    later('scanPastDamage')(name, prefix, options) as Promise<readonly (Stored<T> | DamagedRow)[]>;

  const tallies = later('tallies');
  return {
    get,
    scan,
    scanPastDamage,
    tallies,
    peek: () => undefined,
    getTogether: refuse,
    count: refuse,
    commit: refuse,
  };
}
