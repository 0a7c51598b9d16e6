/**
 * KMS on real engines, store and journal, called through the pipeline, with a clock that tests can move.
 * Under `npm run test:nodes`, calls alternate between two of it on one PostgreSQL, which share only engines
 * and journal.
 */

import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Caller } from '../../src/base/aws/call.ts';
import { DAY_MS } from '../../src/base/clock.ts';
import type { ServiceError } from '../../src/base/errors.ts';
import { type AccountId, assertDefined, parseAccountId, parseRegion, rootArn } from '../../src/base/ids.ts';
import { JsonLog } from '../../src/base/log.ts';
import { coalesceRuns } from '../../src/base/scheduling/coalesce-runs.ts';
import type { Kms } from '../../src/kms/dependencies.ts';
import { kmsService } from '../../src/kms/index.ts';
import type { StoreParts } from '../../src/kms/key-stores/cloudhsm/stores.ts';
import { bindKeyStores, type KeyStoreParts, keyStoreJobs } from '../../src/kms/key-stores/start.ts';
import { ERASE } from '../../src/kms/model/timers.ts';
import { bindKms, kmsJobs } from '../../src/kms/start.ts';
import { Pipeline, type PipelineParts } from '../../src/platform/api/pipeline.ts';
import { bindOperations } from '../../src/platform/api/services.ts';
import type { JournalEntry } from '../../src/platform/audit/contract.ts';
import { createEncoder } from '../../src/platform/audit/event.ts';
import { PolicyAuthorizer } from '../../src/platform/auth/policy-authorizer.ts';
import type { Store } from '../../src/platform/database/contract.ts';
import { engineAuthenticator } from '../../src/platform/database/engine-authenticator.ts';
import { parsePostgresUrl } from '../../src/platform/database/postgres/address.ts';
import { openRows } from '../../src/platform/database/rows.ts';
import type { ApiProcessRows } from '../../src/platform/database/rows-contract.ts';
import { ClockGuard } from '../../src/platform/jobs/clock-guard.ts';
import { jobsDueAt } from '../../src/platform/jobs/due-jobs.ts';
import { JobRunner, type JobRunnerOptions } from '../../src/platform/jobs/job-runner.ts';
import { buildService } from '../../src/platform/service/build.ts';
import { serviceEvents } from '../../src/platform/service/events.ts';
import { openJournal } from './journal.ts';
import { openTestStore } from './store-threads.ts';
import { WITHOUT_BACKUPS } from './without-backups.ts';
import './check-bounds.ts';
import type { Engine } from '../../src/keys/engine/protocol/messages.ts';
import { startEngines } from './engines.ts';
import { NODES_DATABASE } from './one-server.ts';

export const ACCOUNT = assertDefined(parseAccountId('111122223333'), 'account');
export const OTHER_ACCOUNT = assertDefined(parseAccountId('444455556666'), 'account');
export const REGION = assertDefined(parseRegion('eu-central-1'), 'Region');

export const root = (account: AccountId): Caller => ({
  type: 'Root',
  account,
  arn: rootArn(account),
  principalId: account,
});

export interface CallOptions {
  readonly account?: AccountId;
  readonly region?: string;
  readonly invokedBy?: string;
  /** Instead of the account's root. */
  readonly caller?: Caller;
}

export interface TestKms {
  readonly kms: Kms;
  readonly stores: StoreParts;
  readonly engine: Engine;
  readonly store: Store;
  readonly rows: ApiProcessRows;
  readonly folder: string;
  readonly clock: { time: number; now(): number };
  /** Messages that the pipeline logged, from level error on. */
  readonly logged: readonly string[];
  // biome-ignore lint/suspicious/noExplicitAny: outputs are looked at member by member
  call(operation: string, input?: object, options?: CallOptions): Promise<any>;
  /** The error that the call fails with; fails when it succeeds. */
  error(operation: string, input?: object, options?: CallOptions): Promise<ServiceError>;
  /** As a server that starts now has it. */
  guard(): ClockGuard;
  /** Advances the clock as under a running server, whose guard sees no jump. */
  passDays(days: number): Promise<void>;
  /** Runs what is due by the clock. */
  runJobs(): Promise<JobRunner>;
  events(): Promise<readonly { readonly envelope: Envelope; readonly body: Envelope }[]>;
  stop(): Promise<void>;
}
// biome-ignore lint/suspicious/noExplicitAny: JSON that tests look into
type Envelope = any;

/** The clusters of a server without HSMs. */
export const noClusters: Pick<KeyStoreParts, 'clusters' | 'network' | 'warn'> = {
  network: { allowList: () => [], resolve: async () => [], isDrill: () => false },
  clusters: { find: async () => undefined, ...WITHOUT_BACKUPS },
  warn: () => undefined,
};

type Given = Partial<
  typeof noClusters & {
    readonly keyQuota: number;
    readonly attestationRoots: string;
    readonly limitsRequests: () => boolean;
    readonly takesChosenIds: boolean;
    readonly checkCredential: PipelineParts['checkCredential'];
    /** Returns the row ids of the key material that the backup lacks. */
    readonly withheldMaterial: () => Pick<ReadonlySet<string>, 'has'> | undefined;
  }
>;

export async function startKms({
  keyQuota = 100_000,
  attestationRoots,
  limitsRequests = () => false,
  takesChosenIds = false,
  withheldMaterial = () => undefined,
  checkCredential = () => undefined,
  ...given
}: Given = {}): Promise<TestKms> {
  const folder = await mkdtemp(join(tmpdir(), 'lockholm-kms-'));
  const engines = await startEngines();
  const { engine } = engines;
  const clock = { time: Date.parse('2026-01-15T12:00:00Z'), now: () => clock.time };
  const trackingStart = clock.time;
  const journal = await openJournal(join(folder, 'journal'), { node: 'test', clock, isLazy: true });
  const encodeEvent = createEncoder('test');
  const logged: string[] = [];
  const startNode = async (store: Store) => {
    const rows = await openRows(store, engineAuthenticator(engine));
    const events = serviceEvents('kms.amazonaws.com', { encodeEvent, rows, journal, clock });
    const erase = coalesceRuns(() => store.erase());
    const keyStores = bindKeyStores({ ...noClusters, ...given, rows, engine, events, clock });
    const kms = bindKms({
      authorizer: new PolicyAuthorizer(rows),
      rows,
      engine,
      events,
      erase,
      warn: () => undefined,
      lastUsage: async () => ({ trackingStart, last: undefined }),
      keyStores,
      keyQuota: () => keyQuota,
      takesChosenIds,
      backup: { withheldMaterial },
      attestationRoots,
      limitsRequests,
      serves: () => true,
      wake: () => undefined,
    });
    const log = new JsonLog('error', (line) => {
      logged.push(line);
      process.stderr.write(line);
    });
    const pipeline = new Pipeline({
      catchUp: NODES_DATABASE === undefined ? undefined : async () => void (await rows.refresh()),
      rows,
      journal,
      encodeEvent,
      authorizer: kms.authorizer,
      checkCredential,
      clientOf: ({ sourceIp }) => ({ sourceIp, tlsVersion: undefined }),
      clock,
      log,
    });
    const bound = new Map(
      bindOperations(buildService(kmsService, kms)).map((each) => [each.operation.name, each]),
    );

    return { store, rows, keyStores, kms, pipeline, bound };
  };
  const nodes = await Array.fromAsync(await openStores(folder), startNode);
  const { store, rows, keyStores, kms } = assertDefined(nodes[0], 'node');

  let calls = 0;
  const call: TestKms['call'] = async (operation, input = {}, options = {}) => {
    const node = assertDefined(nodes[calls++ % nodes.length], 'node');
    try {
      return await node.pipeline.invoke({
        bound: assertDefined(node.bound.get(operation), 'operation'),
        caller: {
          ...(options.caller ?? root(options.account ?? ACCOUNT)),
          ...(options.invokedBy === undefined ? {} : { invokedBy: options.invokedBy }),
        },
        region: assertDefined(parseRegion(options.region ?? REGION), 'Region'),
        input: input as Record<string, unknown>,
      });
    } finally {
      // Tests read the rows of the first node, and run its jobs.
      if (node.rows !== rows) await rows.refresh();
    }
  };

  const guard = () => new ClockGuard({ rows, lastTime: () => journal.lastTime });
  const runOnce = async (handlers: JobRunnerOptions['handlers']) => {
    const runner = new JobRunner({
      rows,
      clock,
      handlers,
      guard: guard(),
      log: (event, facts) => process.stderr.write(`${event} ${JSON.stringify(facts)}\n`),
      owner: 'test',
    });
    await runner.poll();
    await runner.idle();
    await runner.stop();
    return runner;
  };
  return {
    kms,
    stores: keyStores.stores,
    engine,
    store,
    rows,
    guard,
    folder,
    clock,
    logged,
    call,
    async error(operation, input, options) {
      try {
        await call(operation, input, options);
      } catch (error) {
        return error as ServiceError;
      }
      throw new Error(`${operation} succeeded`);
    },
    async passDays(days) {
      await guard().check(clock.time);
      for (let day = 0; day < days; day++) {
        clock.time += DAY_MS;
        await guard().check(clock.time);
      }
    },
    async runJobs() {
      const handlers = { ...kmsJobs(kms), ...keyStoreJobs(keyStores.stores, kms) };
      const runner = await runOnce(handlers);
      // Those jobs leave their erasures to further ones.
      const erasures = { [ERASE]: assertDefined(handlers[ERASE], 'handler') };
      while (!(await jobsDueAt(rows, ERASE, clock.time).next()).done) await runOnce(erasures);
      return runner;
    },
    async events() {
      const found: { envelope: Envelope; body: Envelope }[] = [];
      for await (const entry of journal.read(0)) found.push(parseEntry(entry));
      return found;
    },
    async stop() {
      for (const node of nodes) {
        node.keyStores.stores.connections.stop();
        node.keyStores.proxies.close();
      }
      await journal.close();
      for (const { store } of nodes) await store.close();
      await engines.stop();
      await rm(folder, { recursive: true, force: true });
    },
  };
}

/** Returns the store of each node. */
async function openStores(folder: string): Promise<readonly Store[]> {
  if (NODES_DATABASE === undefined) return [await openTestStore(join(folder, 'lockholm.db'))];
  const { createDatabase } = await import('./postgres.ts');
  const { openPostgresStore } = await import('../../src/platform/database/postgres/store.ts');
  const address = parsePostgresUrl(await createDatabase(NODES_DATABASE));
  return [await openPostgresStore(address), await openPostgresStore(address)];
}

const SALT = 16;
const parseEntry = ({ envelope, body }: JournalEntry) => ({
  envelope: JSON.parse(Buffer.from(envelope).toString()),
  body: JSON.parse(Buffer.from(body).subarray(SALT).toString()),
});
