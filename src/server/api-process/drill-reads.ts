/**
 * The API process's part of a restore drill, which tests that a backup can be decrypted. The drill has the
 * engine decrypt every key. It also decrypts every object and volume, with the code that discloses data for a
 * legal order. Each chunk is discarded at once, so only counts leave this file.
 */

import { ServiceError } from '@lockholm/base/errors';
import { type AccountId, assertDefined, parseKmsArn } from '@lockholm/base/ids';
import { clusterTable } from '@lockholm/cloudhsm';
import { encodeBinding } from '@lockholm/keys/engine/protocol/binding';
import { isDestroyedMaterial, keyTable, kmsService, LegalOrderKeys, materialTable } from '@lockholm/kms';
import { callerOf } from '@lockholm/operator/orders/events';
import { dataKeysOf } from '@lockholm/operator/orders/read-item';
import { scanAll } from '@lockholm/platform/database/scan-all';
import type { Protection } from '@lockholm/platform/service/disclosure';
import type { ResourceType } from '@lockholm/platform/service/resource';
import { bindingOf, tokenOf, tokenTables } from '@lockholm/seal-rotation/domain-keys/token-rows';
import { type DrillCounts, HSM_CLUSTERS } from '../drill-record.ts';
import type { ServingApiProcess } from './stages.ts';

const REPORT_MS = 200;
/** The names under which the items of each resource type are counted. Other types use the type's name. */
const nouns: Readonly<Record<string, string>> = {
  's3:bucket': 'object versions',
  'ec2:volume': 'volumes',
  'ec2:snapshot': 'snapshots',
};

type Report = (counts: DrillCounts, isComplete: boolean) => void;

/** Counts the items that were read, that are damaged, and that a drill cannot check (`unproved`). */
class Counter {
  readonly counts: DrillCounts = { read: {}, damaged: {}, unproved: {}, bytes: 0 };
  readonly #report: Report;
  #reported = 0;

  constructor(report: Report) {
    this.#report = report;
  }

  add(outcome: 'read' | 'damaged' | 'unproved', noun: string): void {
    this.counts[outcome][noun] = (this.counts[outcome][noun] ?? 0) + 1;
  }

  /** Runs `read`, and counts the outcome. The error is dropped, because it may name an object. */
  attempt(noun: string, read: () => Promise<unknown>): Promise<void> {
    return read().then(
      () => this.add('read', noun),
      () => this.add('damaged', noun),
    );
  }

  async discard(chunks: AsyncIterable<Uint8Array>): Promise<void> {
    for await (const { length } of chunks) {
      this.counts.bytes += length;
      if (performance.now() - this.#reported < REPORT_MS) continue;
      this.#reported = performance.now();
      this.#report(this.counts, false);
    }
  }
}

/** Reads everything on a restored server. It reports the counts so far, and finally the complete ones. */
export async function readAll(apiProcess: ServingApiProcess, report: Report): Promise<void> {
  await requireCurrentRows(apiProcess);
  const counter = new Counter(report);
  await openKeys(apiProcess, counter);
  const keys = new LegalOrderKeys(await apiProcess.host.use(kmsService), apiProcess.clock);
  for (const { definition, started } of apiProcess.host.running)
    for (const type of definition.resources)
      await readResources(apiProcess, { type, started, keys }, counter);
  report(counter.counts, true);
}

/**
 * Rejects if database rows contradict the audit log. Such a server still starts and decrypts, but does not
 * serve the tenants who need those rows.
 */
async function requireCurrentRows({ freshRows }: ServingApiProcess): Promise<void> {
  if (freshRows.mode === 'recovery' || (await freshRows.compare()).length > 0)
    throw new Error('its rows contradict its audit log. On the live server, run: lockholm recover');
}

/**
 * Checks every wrapped key (token). Re-encrypting a token authenticates it, whatever the kind and state of
 * its key. The result is not stored.
 */
async function openKeys({ rows, tables, engine }: ServingApiProcess, counter: Counter): Promise<void> {
  for (const table of tokenTables(tables))
    for await (const row of scanAll(rows, table, ''))
      await counter.attempt(
        table.name === materialTable.name ? 'key versions' : 'other secrets',
        async () => {
          const binding = encodeBinding(assertDefined(await bindingOf(table, row, rows), 'binding'));
          await engine.call('rewrapTokens', { tokens: [{ binding, token: tokenOf(row.value) }] });
        },
      );
  for await (const { value } of scanAll(rows, keyTable, ''))
    if (value.inStore ?? value.inExternalStore) counter.add('unproved', 'keys in HSMs or external stores');
  for await (const { value } of scanAll(rows, clusterTable, ''))
    if (value.state !== 'DELETED') counter.add('unproved', HSM_CLUSTERS);
}

async function readResources(
  { rows }: ServingApiProcess,
  { type, started, keys }: Readonly<{ type: ResourceType<object>; started: unknown; keys: LegalOrderKeys }>,
  counter: Counter,
): Promise<void> {
  const { disclosure } = type;
  if ('withheld' in disclosure) return;
  const noun = nouns[type.type] ?? type.type;
  const dataKeys = dataKeysOf(async (given) => (await keys.decrypt(ownerOf(given.KeyId), given)).plaintext);
  for await (const row of scanAll(rows, type.table, '')) {
    const call = { caller: callerOf('drill'), region: type.nameOf(row).region };
    const access = { dataKeys, call, skipsHoles: true };
    try {
      for await (const item of disclosure.items(row, '', started)) {
        const obstacle = await findObstacle(keys, item.protection);
        if (obstacle) counter.add('unproved', `${noun} under ${obstacle}`);
        else await counter.attempt(noun, () => counter.discard(disclosure.read(row, item, access, started)));
      }
    } catch (error) {
      // A volume or snapshot that is not ready lists no item. If its content was lost, the restore has
      // counted that.
      if (!(error instanceof ServiceError && error.code === 'ValidationException')) throw error;
      counter.add('unproved', `${noun} without content`);
    }
  }
}

/** Returns the account that owns a KMS key. */
export const ownerOf = (keyArn: string): AccountId =>
  assertDefined(parseKmsArn(keyArn), 'ARN of a key').account;

/** If a drill cannot use the key that protects an item, returns a description of that kind of key. */
async function findObstacle(keys: LegalOrderKeys, protection: Protection): Promise<string | undefined> {
  if (protection.by !== 'kms') return protection.by === 'customer' ? 'keys of clients (SSE-C)' : undefined;
  const obstacle = await keys.obstacle(ownerOf(protection.keyArn), protection.keyArn, protection.materialId);
  if (obstacle === undefined) return undefined;
  return isDestroyedMaterial(obstacle) ? 'destroyed or expired keys' : 'keys in HSMs or external stores';
}
