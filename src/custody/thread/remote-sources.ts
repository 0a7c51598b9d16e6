/** The sources of the report as its thread sees them: each one calls the front. */

import { LruCache, MIB } from '../../core/lru-cache.ts';
import { encodedSize } from '../../core/paging.ts';
import type { ScanOptions } from '../../platform/database/contract.ts';
import type { ReadTable, Rows, Stored } from '../../platform/database/rows-contract.ts';
import { Clusters } from '../collect/clusters.ts';
import type { ServerSources } from '../tenant/sources.ts';
import type { Calls, FrontSources, ThreadOptions } from './messages.ts';

export interface FrontCalls {
  /** Returns the front's time when it sent its last message. */
  now(): number;
  later<N extends keyof Calls>(
    name: N,
  ): (...args: Parameters<Calls[N]>) => Promise<Awaited<ReturnType<Calls[N]>>>;
  /** The result stops this thread until the front has replied. It is for the sources that return no promise. */
  blocking<N extends keyof Calls>(name: N): (...args: Parameters<Calls[N]>) => ReturnType<Calls[N]>;
}

/** The front copies the rows of one reply without yielding. */
const ROWS_PER_REPLY = 100;

export function remoteSources(
  front: FrontCalls,
  { isNode, otherMachine, moreMachines }: ThreadOptions,
): ServerSources {
  const { now, later, blocking } = front;
  const rows = remoteRows(front);
  const clusters: FrontSources['clusters'] = {
    ...{ rows, now, otherMachine, moreMachines },
    stateOf: blocking('stateOf'),
    isUnattended: blocking('isUnattended'),
    isOtherHere: blocking('isOtherHere'),
    refreshStatus: later('refreshStatus'),
    machine: later('clusterMachine'),
    copied: later('copied'),
    serverBackups: later('serverBackups'),
    recordExports: later('recordExports'),
  };
  const all: FrontSources['all'] & Pick<ServerSources['all'], 'hsm'> = {
    ...{ rows, now, isNode, hsm: new Clusters(clusters) },
    get declared() {
      return blocking('declared')();
    },
    sessionKeysSince: blocking('sessionKeysSince'),
    isDevFolder: blocking('isDevFolder'),
    isBucketKeyOpen: blocking('isBucketKeyOpen'),
    checksNoSignatures: blocking('checksNoSignatures'),
    machine: later('machine'),
    declarations: later('declarations'),
    declarationsEntries: later('declarationsEntries'),
    backups: later('backups'),
    domainKeys: later('domainKeys'),
    warnings: later('warnings'),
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
  Promise.reject(new Error('the custody thread supports only get and scan'));

function remoteRows({ later }: FrontCalls): Rows {
  /** Every read goes to the front. An unchanged row stays the same object, so that its policies are compiled once. */
  const known = new LruCache<Stored<unknown>>({ bytes: 16 * MIB, sizeOf: encodedSize });

  async function get<T>({ name }: ReadTable<T>, id: string): Promise<Stored<T> | undefined> {
    const row = await later('get')(name, id);
    return row && (known.getOrCreate(`${name} ${id} ${row.mac}`, () => row) as Stored<T>);
  }

  async function scan<T>(
    { name }: ReadTable<T>,
    prefix: string,
    options: ScanOptions,
  ): Promise<readonly Stored<T>[]> {
    const found: Stored<unknown>[] = [];
    for (let range = options; ; ) {
      const limit = Math.min(options.limit - found.length, ROWS_PER_REPLY);
      const page = await later('scan')(name, prefix, { ...range, limit });
      const after = page[limit - 1]?.id;
      if (found.push(...page) >= options.limit || after === undefined) return found as Stored<T>[];
      range = { ...options, after };
    }
  }

  return { get, scan, peek: () => undefined, getTogether: refuse, count: refuse, commit: refuse };
}
