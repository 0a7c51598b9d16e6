/**
 * The parts of an API process around real engines, store and journal in a temporary data folder; no network.
 */

import { randomUUID } from 'node:crypto';
import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { parseBody, parseEnvelope } from '../../src/audit-verifier/log/entry.ts';
import type { Call, Caller, CallRecord, Operation, Service } from '../../src/base/aws/call.ts';
import { emptyRecord } from '../../src/base/aws/call-record.ts';
import { canonicalContext } from '../../src/base/aws/encryption-context.ts';
import { databasePath, journalPath } from '../../src/base/files/data-files.ts';
import { assertDefined, parseAccountId, parseRegion, rootArn } from '../../src/base/ids.ts';
import { coalesceRuns } from '../../src/base/scheduling/coalesce-runs.ts';
import { StepBudget } from '../../src/base/scheduling/step-budget.ts';
import type { JsonObject } from '../../src/base/text/json.ts';
import type { Kms } from '../../src/kms/dependencies.ts';
import { kmsService } from '../../src/kms/index.ts';
import { bindKeyStores } from '../../src/kms/key-stores/start.ts';
import { newKey, SYMMETRIC } from '../../src/kms/lifecycle/new-key.ts';
import type { KeyRecord } from '../../src/kms/model/key.ts';
import { bindKms } from '../../src/kms/start.ts';
import { tables } from '../../src/operator/subsystems.ts';
import type { EncodedEvent, EventFacts } from '../../src/platform/audit/contract.ts';
import { createEncoder } from '../../src/platform/audit/event.ts';
import { openLocalStore } from '../../src/platform/audit/journal/local/store.ts';
import { PolicyAuthorizer } from '../../src/platform/auth/policy-authorizer.ts';
import type { Store } from '../../src/platform/database/contract.ts';
import { engineAuthenticator } from '../../src/platform/database/engine-authenticator.ts';
import { openRows } from '../../src/platform/database/rows.ts';
import type { ApiProcessRows, RowsChange } from '../../src/platform/database/rows-contract.ts';
import { ClockGuard } from '../../src/platform/jobs/clock-guard.ts';
import { JobRunner } from '../../src/platform/jobs/job-runner.ts';
import { buildService } from '../../src/platform/service/build.ts';
import { serviceEvents } from '../../src/platform/service/events.ts';
import { commitWithEvent } from '../../src/platform/service/server-event.ts';
import { Domain } from '../../src/seal-rotation/domain-keys/domain.ts';
import { reloadingEngine } from '../../src/seal-rotation/domain-keys/reloading-engine.ts';
import { ROTATION_JOB, rotationJob } from '../../src/seal-rotation/domain-keys/rotation.ts';
import { requireStateOfJournal } from '../../src/seal-rotation/domain-keys/state-row.ts';
import { startEngines, type TestEngines } from '../support/engines.ts';
import { TestJournal, type TestJournalOptions } from '../support/journal.ts';
import { noClusters } from '../support/kms.ts';
import { openTestStore } from '../support/store-threads.ts';
import { temporaryFolder } from '../support/temporary-folder.ts';

export const REGION = assertDefined(parseRegion('eu-central-1'), 'Region');
export const ACCOUNT = assertDefined(parseAccountId('111122223333'), 'account');
const PLACE = { account: ACCOUNT, region: REGION };
const NODE = 'node-1';

export interface TestNode {
  readonly data: string;
  readonly store: Store;
  readonly journal: TestJournal;
  readonly domain: Domain;
  readonly rows: ApiProcessRows;
  readonly kms: Kms;
  readonly parts: {
    readonly journal: TestJournal;
    readonly encodeEvent: (facts: EventFacts) => EncodedEvent;
    readonly clock: { now(): number };
    readonly region: typeof REGION;
    readonly log: (event: string, facts: object) => void;
  };
  readonly logged: string[];
  jobs(settleMs?: number): JobRunner;
  stop(): Promise<void>;
}

export interface NodeOptions {
  readonly restored?: boolean;
  readonly clock?: { now(): number };
  /** The path of the data folder. */
  readonly database?: string;
  readonly journal?: Omit<TestJournalOptions, 'node'>;
}

/** Starts the parts on what the folder holds. `engines` have no domain of their own making. */
export async function startNode(
  data: string,
  engines: TestEngines,
  options: NodeOptions = {},
): Promise<TestNode> {
  await mkdir(data, { recursive: true, mode: 0o700 });
  const database = await openTestStore(
    options.database === undefined ? databasePath(data) : join(data, options.database),
  );
  const files = await openLocalStore(journalPath(data), database, options.journal?.segmentBytes);
  const journal = new TestJournal(files, { node: NODE, ...options.journal });
  const store = journal.journalCommits(database);
  const clock = options.clock ?? { now: () => Date.now() };
  const logged: string[] = [];
  const parts = {
    journal,
    encodeEvent: createEncoder(NODE),
    clock,
    region: REGION,
    log: (event: string, facts: object) => logged.push(`${event} ${JSON.stringify(facts)}`),
  };
  const domain = new Domain({ ...parts, store, tables, engine: engines.engine });
  const engine = reloadingEngine(engines.engine, () => domain.refresh());
  const authenticator = engineAuthenticator(engine);
  const rows = await openRows(domain.guardedStore, authenticator);
  const close = async () => {
    await domain.stop();
    await journal.close();
    await store.close();
  };
  const events = serviceEvents('kms.amazonaws.com', { ...parts, rows });
  const erase = coalesceRuns(() => store.erase());
  const keyStores = bindKeyStores({ ...noClusters, rows, engine, events, clock });
  const lastUsage = async () => ({ trackingStart: 0, last: undefined });
  const kms = bindKms({
    authorizer: new PolicyAuthorizer(rows),
    rows,
    engine,
    events,
    erase,
    warn: parts.log,
    lastUsage,
    keyStores,
    keyQuota: () => 100_000,
    serves: () => true,
    takesChosenIds: false,
    wake: () => undefined,
  });
  try {
    await requireStateOfJournal(files, store);
    await domain.load();
    await journal.open(authenticator, NODE);
    await journal.catchUp();
    await domain.start(rows, options.restored);
  } catch (error) {
    await close();
    throw error;
  }
  const runners: JobRunner[] = [];
  return {
    data,
    store,
    journal,
    domain,
    rows,
    kms,
    parts,
    logged,
    jobs(settleMs = 100) {
      const handlers = { [ROTATION_JOB]: rotationJob({ domain, rows, tables, engine, erase, settleMs }) };
      const guard = new ClockGuard({ rows, lastTime: () => journal.lastTime });
      const runner = new JobRunner({ rows, clock, handlers, guard, log: parts.log, owner: NODE, pollMs: 20 });
      runners.push(runner);
      runner.start();
      return runner;
    },
    async stop() {
      await Promise.all(runners.map((runner) => runner.stop()));
      await close();
    },
  };
}

export interface SingleNode {
  readonly path: (name: string) => string;
  readonly engines: TestEngines;
  /** On the folder `data`; a test may put another in its place. */
  node: TestNode;
  stop(): Promise<void>;
}

/** A node with engines and a folder of its own. */
export async function startSingleNode(): Promise<SingleNode> {
  const folder = await temporaryFolder();
  const engines = await startEngines({ domain: false });
  const path = (name: string): string => join(folder.path, name);
  const single: SingleNode = {
    path,
    engines,
    node: await startNode(path('data'), engines),
    async stop() {
      await single.node.stop();
      await engines.stop();
      await folder.remove();
    },
  };
  return single;
}

/** A key, committed as CreateKey would. */
export async function createKey(node: TestNode): Promise<KeyRecord> {
  const when = { time: node.parts.clock.now(), eventId: randomUUID() };
  const traits = {
    ...PLACE,
    manager: 'CUSTOMER',
    description: '',
    multiRegion: false,
    policy: '{}',
    tags: [],
  } as const;
  const { record, change } = await newKey(node.kms, { ...SYMMETRIC, ...traits }, when);
  await node.rows.commit(change);
  return record;
}

const CONTEXT = canonicalContext({ of: 'test' });

export async function encrypt(node: TestNode, key: KeyRecord, text: string): Promise<Uint8Array> {
  const material = await node.kms.materials.current(key);
  return (
    await node.kms.backend.use(material, { use: 'encrypt', plaintext: Buffer.from(text), context: CONTEXT })
  ).reply.ciphertext;
}

export async function decrypt(node: TestNode, key: KeyRecord, ciphertext: Uint8Array): Promise<string> {
  const material = await node.kms.materials.current(key);
  const request = { use: 'decrypt', ciphertext, context: CONTEXT, check: false } as const;
  return Buffer.from((await node.kms.backend.use(material, request)).reply.plaintext).toString();
}

/** Returns the events in the journal of a node, in their order: names and facts. */
export async function journalled(node: TestNode, name: string): Promise<readonly JsonObject[]> {
  const found: JsonObject[] = [];
  for await (const entry of node.journal.read(0)) {
    if (parseEnvelope(entry).name === name) found.push(parseBody(entry)?.additionalEventData ?? {});
  }
  return found;
}

const ROOT = { type: 'Root', account: ACCOUNT, arn: rootArn(ACCOUNT), principalId: ACCOUNT } as const;

/** A call of KMS. */
export const call = (node: TestNode, name: string, request: object): Promise<unknown> =>
  perform(node, buildService(kmsService, node.kms), name, ROOT, request);

/** As the pipeline does it: rows and event in one commit. */
async function perform(node: TestNode, service: Service, name: string, caller: Caller, request: object) {
  const operation = service.operations.get(name) as
    | Operation<object, unknown, unknown, RowsChange>
    | undefined;
  if (operation === undefined) throw new Error(`no operation ${name}`);
  const record: CallRecord = emptyRecord();
  const facts = {
    requestId: randomUUID(),
    time: node.parts.clock.now(),
    account: caller.account,
    region: REGION,
    caller,
    sourceIp: '127.0.0.1',
    tlsVersion: '1.3',
    userAgent: 'test',
  };
  const commit = async (change: RowsChange): Promise<void> => {
    const event = node.parts.encodeEvent({
      ...facts,
      ...record,
      id: facts.requestId,
      type: service.name === 'kms' ? 'AwsApiCall' : 'LockholmEvent',
      source: service.eventSource,
      name,
      readOnly: false,
      requestParameters: operation.audit(request),
    });
    await commitWithEvent(node.parts, event, (committed) =>
      node.rows.commit({ ...change, event: committed }),
    );
  };
  const context: Call<RowsChange> = {
    ...facts,
    budget: new StepBudget(),
    eventId: facts.requestId,
    service: service.name,
    operation: name,
    record,
    commit,
    commitStep: (change) => node.rows.commit(change),
  };
  const { resolved } = await operation.resolve(request, context);
  return operation.run(request, context, resolved);
}
