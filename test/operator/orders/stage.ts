/** A server with a tenant and an authority. The authority opens archives with stock age and tar. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { hash } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { LogEvent } from '../../../src/base/aws/shapes/lockholm.ts';
import { orderArchivePath } from '../../../src/base/files/data-files.ts';
import { FIRST_ACCOUNT } from '../../../src/base/ids.ts';
import { callUnchecked } from '../../../src/cli/client/operator-client.ts';
import { waitForArchive } from '../../../src/cli/commands/orders/archive.ts';
import type { ItemDescription } from '../../../src/operator/orders/operations/describe-orders.ts';
import { type S3Options, s3Caller } from '../../s3/s3-raw.ts';
import { anyCaller, succeeded } from '../../support/any-service.ts';
import { runApproved } from '../../support/custodians.ts';
import { killProcesses } from '../../support/processes.ts';
import { startServer } from '../../support/server.ts';

export const underKey = (key: string) => ({
  'x-amz-server-side-encryption': 'aws:kms',
  'x-amz-server-side-encryption-aws-kms-key-id': key,
});

export async function openStage() {
  const folder = mkdtempSync(join(tmpdir(), 'lockholm-orders-'));
  const data = join(folder, 'data');
  const identity = join(folder, 'court.key');
  execFileSync('age-keygen', ['-o', identity], { stdio: 'ignore' });
  const Recipient = execFileSync('age-keygen', ['-y', identity]).toString().trim();
  const args = ['--s3-customer-keys', 'http', '--admin-listen', '127.0.0.1:0'];
  let server = await startServer({ data, args });
  const call = async (action: string, input = {}, options: S3Options = {}) =>
    JSON.parse(succeeded(await anyCaller(server)(action, input, options)) || '{}');

  /** Returns `NAME: CONTENT` or `NAME: KIND` for each item, and the manifest with each item's bytes. */
  async function unpack(OrderId: string) {
    await waitForArchive(data, OrderId);
    const cwd = mkdtempSync(join(folder, 'archive-'));
    execFileSync('age', ['--decrypt', '-i', identity, '-o', 'tar', orderArchivePath(data, OrderId)], { cwd });
    const members = execFileSync('tar', ['-xvf', 'tar'], { cwd }).toString().trim().split('\n');
    const lines = readFileSync(join(cwd, 'manifest/000001.jsonl'), 'utf8').trim().split('\n');
    const items = lines.map((line) => {
      const item = JSON.parse(line);
      const bytes = item.content && readFileSync(join(cwd, item.content.path));
      assert.equal(bytes && hash('sha256', bytes), item.content?.sha256);
      return { ...item, bytes };
    });
    assert.equal(
      members.length,
      2 + items.flatMap((each) => [each.content, each.statement]).filter(Boolean).length,
    );
    const summary = items.map(
      ({ name, bytes, statement }) =>
        `${name.split('/').at(-1)}: ${statement?.kind ?? bytes.subarray(0, 20)}`,
    );
    return { items, summary };
  }

  return {
    data,
    call,
    unpack,
    async s3(method: string, path: string, options: S3Options = {}) {
      const headers = {
        ...options.headers,
        ...(options.body && { 'content-md5': hash('md5', options.body, 'base64') }),
      };
      succeeded(await s3Caller(server)(method, path, { ...options, headers }));
    },
    newKey: async (input = {}, options: S3Options = {}): Promise<string> =>
      (await call('kms:CreateKey', input, options)).KeyMetadata.Arn,
    open: (Scope: readonly string[], more = {}) =>
      callUnchecked<{ OrderId: string }>(data, 'OpenOrder', {
        AccountId: FIRST_ACCOUNT,
        Authority: 'Example Court',
        Jurisdiction: 'US',
        Basis: 'a warrant',
        DocumentHash: '0'.repeat(64),
        Recipient,
        Scope,
        ...more,
      }),
    results: async (order: object) =>
      (await callUnchecked<{ Items: ItemDescription[] }>(data, 'ListOrderItems', order)).Items.map(
        ({ Result }) => Result,
      ),
    async produce(order: { OrderId: string }) {
      await runApproved(data, 'ProduceOrder', order);
      return unpack(order.OrderId);
    },
    /** Returns the tenant's log, oldest first. */
    async log(filter = {}): Promise<LogEvent[]> {
      const events: LogEvent[] = [];
      let page = { Events: [], NextToken: undefined };
      do {
        page = await call('lockholm:ListEvents', { Filter: filter, NextToken: page.NextToken });
        events.push(...page.Events);
      } while (page.NextToken);
      return events.reverse();
    },
    async kill() {
      killProcesses(server.pid, 'server/api-process/main');
      await server.kill();
    },
    async restart(aheadMs = 0) {
      await server.stop();
      const NODE_OPTIONS = `--import ${import.meta.resolve('./clock-ahead.ts')}`;
      server = await startServer({ data, args, env: { NODE_OPTIONS, CLOCK_AHEAD_MS: String(aheadMs) } });
    },
    async close() {
      await server.stop();
      rmSync(folder, { recursive: true });
    },
  };
}
