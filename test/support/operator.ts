/**
 * The operator's service on real engines, store and journal, behind its socket in a data folder, with a clock
 * that tests can move. `call` is what the commands of the command line do.
 */

import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { assertDefined, OPERATOR_ACCOUNT, parseRegion } from '../../src/base/ids.ts';
import { JsonLog } from '../../src/base/log.ts';
import { callUnchecked } from '../../src/cli/client/operator-client.ts';
import type { Declared } from '../../src/custody-report/sources/records/declarations.ts';
import { accountOperations } from '../../src/operator/accounts/index.ts';
import { describeCustodians } from '../../src/operator/custodians/operations/describe-custodians.ts';
import { reviewAction } from '../../src/operator/custodians/operations/review-action.ts';
import { EngineWatch } from '../../src/operator/engine-watch.ts';
import { acknowledgeClock } from '../../src/operator/operations/acknowledge-clock.ts';
import { getStatus } from '../../src/operator/operations/get-status.ts';
import type { OperatorParts } from '../../src/operator/parts.ts';
import { operatorService } from '../../src/operator/service.ts';
import { placeOperatorSocket } from '../../src/operator/socket.ts';
import { tables } from '../../src/operator/subsystems.ts';
import { HttpListener } from '../../src/platform/api/http/listener.ts';
import { OperatorJson, operatorCaller } from '../../src/platform/api/operator-json.ts';
import { Pipeline } from '../../src/platform/api/pipeline.ts';
import { createEncoder } from '../../src/platform/audit/event.ts';
import { ownerAuthorizer } from '../../src/platform/auth/authorizer.ts';
import { engineAuthenticator } from '../../src/platform/database/engine-authenticator.ts';
import { openRows } from '../../src/platform/database/rows.ts';
import type { Rows } from '../../src/platform/database/rows-contract.ts';
import { ClockGuard } from '../../src/platform/jobs/clock-guard.ts';
import { type JobHandler, JobRunner } from '../../src/platform/jobs/job-runner.ts';
import type { OperatorOperation } from '../../src/platform/service/operator/operation.ts';
import type { EventParts } from '../../src/platform/service/server-event.ts';
import { startEngines, type TestEngines } from './engines.ts';
import { openJournal } from './journal.ts';
import { describedSeal } from './seal.ts';
import { openTestStore } from './store-threads.ts';

export const UID = 4321;
export const region = assertDefined(parseRegion('us-east-1'), 'Region');

export interface TestOperator {
  readonly guard: ClockGuard;
  readonly data: string;
  readonly engines: TestEngines;
  readonly rows: Rows;
  readonly parts: OperatorParts;
  readonly events: EventParts;
  readonly clock: { time: number; now(): number };
  readonly runner: JobRunner;
  call<Output>(operation: string, input?: object): Promise<Output>;
  /** Each event of the journal: envelope and body, as text. */
  journalled(): Promise<readonly string[]>;
  stop(): Promise<void>;
}

export interface TestOperatorOptions {
  readonly data?: string;
  readonly facts?: readonly Declared[];
  readonly missingEntries?: number;
  readonly jobs?: Readonly<Record<string, JobHandler>>;
  /** Operations of other parts. */
  readonly more?: (parts: OperatorParts) => readonly OperatorOperation[];
}

export async function startOperator(options: TestOperatorOptions = {}): Promise<TestOperator> {
  const data = options.data ?? (await mkdtemp(join(tmpdir(), 'lockholm-operator-')));
  const watch = new EngineWatch();
  const engines = await startEngines({ onOpen: (lane) => watch.opened(lane) });
  const { engine } = engines;
  const clock = { time: Date.parse('2026-01-15T12:00:00Z'), now: () => clock.time };
  const store = await openTestStore(join(data, 'lockholm.db'));
  const rows = await openRows(store, engineAuthenticator(engine));
  const journal = await openJournal(join(data, 'journal'), { node: 'test', clock, isLazy: true });
  const encodeEvent = createEncoder('test');
  const log = new JsonLog('error', (line) => process.stderr.write(line));
  const guard = new ClockGuard({ rows, lastTime: () => journal.lastTime });
  const runner = new JobRunner({
    rows,
    clock,
    handlers: options.jobs ?? {},
    guard,
    log: () => undefined,
    owner: 'test',
  });
  const parts: OperatorParts = {
    ledger: { blocks: { bytes: new Map(), isOnDisk: false } },
    store,
    tables,
    rows,
    engine,
    clock,
    journal,
    backup: async () => ({
      IncompletePoints: 0,
      NotBackedUp: [],
      Abandoned: [],
      Drill: false,
      SuspendedAccounts: [],
    }),
    missingEntries: options.missingEntries ?? 0,
    server: {
      version: '1.2.3',
      processId: 77,
      settingsFile: '/etc/lockholm/lockholm.yaml',
      started: clock.time,
      endpoint: () => 'http://127.0.0.1:4566',
      remoteEndpoint: async (endpoint = 'http://127.0.0.1:4566') => ({ endpoint }),
      region,
      data,
      seal: describedSeal(join(data, 'seal')),
      facts: () => options.facts ?? [],
      issuerFiles: () => [],
      adminEndpoint: undefined,
      problems: async () => [],
      certificates: () => [],
      measureDisks: () => [],
      diskProblem: () => undefined,
      findLastDrill: async () => undefined,
      throttling: () => undefined,
    },
    engines: () => watch.states(),
    hsms: async () => ({ HsmClusters: [], KeyStores: [] }),
    jobs: runner,
    clockGuard: guard,
    tree: {
      status: async () => ({ checkpoint: undefined, problem: undefined }),
      confirmed: () => Promise.reject(new Error('there is no tree')),
      beforeAction: async () => {},
    },
    sealedRules: () => 0,
  };
  const pipeline = new Pipeline({
    clientOf: ({ sourceIp }) => ({ sourceIp, tlsVersion: undefined }),
    rows,
    journal,
    encodeEvent,
    authorizer: ownerAuthorizer,
    clock,
    log,
  });
  const caller = operatorCaller(UID, OPERATOR_ACCOUNT);
  const operations = [
    ...[getStatus, acknowledgeClock, describeCustodians, reviewAction].map((operation) => operation(parts)),
    ...accountOperations(parts),
    ...(options.more?.(parts) ?? []),
  ];
  const listener = new HttpListener({
    pipeline,
    protocols: [new OperatorJson(operatorService(parts, operations), caller, region)],
    log,
    unready: () => undefined,
  });
  const removeSocket = await placeOperatorSocket(data, (path) => listener.listen({ path }));
  return {
    guard,
    data,
    engines,
    rows,
    parts,
    events: { journal, encodeEvent, clock, region },
    clock,
    runner,
    call: (operation, input = {}) => callUnchecked(data, operation, input),
    async journalled() {
      const found: string[] = [];
      for await (const { envelope, body } of journal.read(0))
        found.push(Buffer.concat([envelope, body]).toString('latin1'));
      return found;
    },
    async stop() {
      await removeSocket();
      await listener.drain(0);
      await runner.stop();
      await journal.close();
      await store.close();
      await engines.stop();
      if (options.data === undefined) await rm(data, { recursive: true, force: true });
    },
  };
}
