/**
 * The messages between the API process's main thread and the worker thread that answers custody questions.
 * The main thread sends questions. The worker calls back for the data that it needs, and returns the outcome.
 * A message's `party` is the tenant or caller that the scheduler charges for the work.
 */
import type { MessagePort } from 'node:worker_threads';
import type { AccountId } from '@lockholm/base/ids';
import type { CustodyApi } from '@lockholm/lockholm-api';
import type { ScanOptions, TableName } from '@lockholm/platform/database/contract';
import { untypedTable } from '@lockholm/platform/database/table';
import type { ReporterParts } from '../evaluate/index.ts';
import type { ClusterParts } from '../sources/thread.ts';

/** The members of the data sources that the worker adds by itself, for a tenant or for a simulation. */
type Added =
  'viewer' | 'principals' | 'supposedJurisdictions' | 'approvedActions' | 'isStopped' | 'whatIf' | 'admit';

/**
 * The data sources on the main thread. No member is optional, so that a new source is a type error until the
 * worker has it too.
 */
export interface ApiProcessSources {
  readonly all: Required<Omit<ReporterParts, Added | 'hsm'>>;
  readonly clusters: Required<ClusterParts>;
}

/** Returns the functions that the thread can call. Their arguments and results MUST be plain data. */
export function callsOf({ all, clusters }: ApiProcessSources) {
  const { rows, journal, tree } = all;
  return {
    ...clusters,
    ...all,
    clusterMachine: clusters.machine,
    declared: () => all.declared,
    get: (table: TableName, id: string) => rows.get(untypedTable(table), id),
    scan: (table: TableName, prefix: string, options: ScanOptions) =>
      rows.scan(untypedTable(table), prefix, options),
    scanPastDamage: (table: TableName, prefix: string, options: ScanOptions) =>
      rows.scanPastDamage(untypedTable(table), prefix, options),
    tallies: (bucket: string) => rows.tallies(bucket),
    journalSize: () => journal.size,
    catchUp: () => journal.catchUp(),
    async entryAt(index: number) {
      for await (const entry of journal.read(index)) return entry;
      return undefined;
    },
    confirmed: () => tree.confirmed(),
    sign: tree.sign.bind(tree),
  };
}

type Members = ReturnType<typeof callsOf>;
export type Calls = {
  [N in keyof Members as Members[N] extends (...args: never[]) => unknown ? N : never]: Members[N];
};

/** The operations of the thread. Some are only for tenants. */
export type Operations = CustodyApi;

export interface ThreadOptions extends Pick<ClusterParts, 'otherMachine' | 'hsmHosts'> {
  readonly isNode: boolean | undefined;
  /** The reply to a blocking call arrives on this port, and then the first integer of `signal` becomes 1. */
  readonly blockingPort: MessagePort;
  readonly signal: Int32Array<SharedArrayBuffer>;
}

/**
 * An error in a form that can be sent between threads, because an `Error` would lose its class. It comes from
 * a data source on the main thread (`api-process`), is an API error (`service`), or is any other error in the
 * worker (`thread`).
 */
export type Failure =
  | {
      readonly of: 'api-process';
      readonly id: number;
      readonly message: string;
      /**
       * The error classes that the worker distinguishes: a TlogError (a failed verification of the audit log)
       * by its code, and RowError (a damaged database row).
       */
      readonly kind: 'malformed' | 'mismatch' | 'row' | undefined;
    }
  | {
      readonly of: 'service';
      readonly code: string;
      readonly message: string | undefined;
      readonly fault: 'client' | 'server';
    }
  | { readonly of: 'thread'; readonly error: unknown };

export interface Outcome {
  readonly is: 'outcome';
  readonly id: number;
  readonly value?: unknown;
  readonly failure?: Failure;
}

export interface Question {
  readonly is: 'question';
  readonly id: number;
  readonly party: string;
  /** Undefined for the operator. */
  readonly account: AccountId | undefined;
  readonly name: keyof Operations;
  readonly input: unknown;
}

export interface ApiProcessCall {
  readonly is: 'call' | 'blocking call';
  readonly id: number;
  readonly party: string;
  readonly name: keyof Calls;
  readonly args: readonly unknown[];
}

/** The first items of a long list. The outcome of the call has the rest. */
export interface Part {
  readonly is: 'part';
  readonly id: number;
  readonly items: readonly unknown[];
}

/**
 * Returns the small values that the report reads often. Each message to the worker carries their current
 * values.
 */
export const readingsOf = ({ all }: ApiProcessSources) => ({
  now: all.now(),
  sessionKeysSince: all.sessionKeysSince(),
  isDevFolder: all.isDevFolder(),
  checksNoSignatures: all.checksNoSignatures(),
});
export type Readings = ReturnType<typeof readingsOf>;

export type ToThread = (Question | Outcome | Part) & { readonly readings: Readings };
export type FromThread = ApiProcessCall | Outcome;
