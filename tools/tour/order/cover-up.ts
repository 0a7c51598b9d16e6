/** The operator removes a warrant's entries by putting back the data folder from before it. */
import assert from 'node:assert/strict';
import * as model from '../../../src/base/aws/shapes/lockholm.ts';
import { ApiClient } from '../../../src/cli/client/api-client.ts';
import { allPages } from '../../../src/cli/client/task.ts';
import { step } from '../common/screen.ts';
import { freePort, lockholm, type Server, serve } from '../common/server.ts';

/** Throws unless the tenant's check passes on the server, and fails on the earlier folder. */
export async function coverUp(server: Server, earlier: string, state: string): Promise<void> {
  const verify = ({ endpoint }: Server) =>
    lockholm(
      'audit',
      'verify',
      '--json',
      '--endpoint-url',
      endpoint,
      '--data',
      server.data,
      '--state',
      state,
    );
  const { orders, size } = JSON.parse(await verify(server));
  assert.ok(orders > 0);

  // The HSMs of the copy get another port, so that they cannot connect to the originals.
  const forged = await serve({ data: earlier, env: { LOCKHOLM_HSM_PORT: String(await freePort()) } });
  const { endpoint, credentials } = forged;
  const api = new ApiClient({ endpoint: new URL(endpoint), region: 'us-east-1', credentials, ca: undefined });
  const Filter = { Name: 'OrderItemDisclosed' };
  const events = await allPages(async (NextToken) => {
    const page = await api.call(model, 'ListEvents', { Filter, ...(NextToken && { NextToken }) });
    return [page.Events, page.NextToken];
  });
  assert.deepEqual(events, []);
  // Harmless calls make the log as long as it was, so that its size does not give the removal away.
  while ((await api.call(model, 'GetCheckpoint', { Fresh: true })).Size < size)
    for (let i = 0; i < 100; i++) await api.call(model, 'ListOrders', {});
  await assert.rejects(verify(forged), /ended with 3:\n.*it was rewritten/s);
  step(
    'when the provider removes those events from the audit log and signs it again, your next check of the log fails',
  );
  await forged.stop();
}
