/**
 * Tests a running server's custody report when the HSMs are on the tenant's machine, and the server is on the
 * operator's.
 */
import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { DisconnectCustomKeyStoreCommand } from '@aws-sdk/client-kms';
import { alone, both, needs, onlyThrough } from '../custody-rules/verdicts.ts';
import { ADMIN, HsmUser } from '../support/cloudhsm.ts';
import { startHsmMachine, withHsmsAt } from '../support/hsm-machine.ts';
import { temporaryFolder } from '../support/temporary-folder.ts';
import { keyInStore, storeReaches } from './key-in-store.ts';
import { commandOnly, startRunning } from './running.ts';

const actors = ['staff', 'service-account', 'operator-as-one', 'attacker-with-disk'];
const by = { 'declared-by': 'A', 'declared-at': '2026-11-24' };
const tenants = [
  { fact: 'party', party: 'Example', kind: 'tenant', owner: 'tenant', ...by },
  { fact: 'root', party: 'Example', host: 'localhost', ...by },
  { fact: 'provider', party: 'Example', host: 'localhost', ...by },
];

test("the operator's unaided access to HSMs on the tenant's machine", async () => {
  const folder = await temporaryFolder();
  const machine = await startHsmMachine(join(folder.path, 'hsms'));
  const hsms = withHsmsAt(machine);
  // Thieves have a way to the server.
  const server = await startRunning([...commandOnly, ...tenants], () => [...hsms, '--listen', '0.0.0.0:0']);
  const user = new HsmUser(server);
  try {
    const { id, hsm } = await user.active();
    await user.join(id, hsm);
    const { arn, store } = await keyInStore(server, user, id, hsm);
    assert.deepEqual(await server.cells(arn, actors), [
      { material: onlyThrough('tenant'), use: alone },
      { material: onlyThrough('tenant'), use: alone },
      { material: onlyThrough('tenant'), use: alone },
      { material: needs('tenant'), use: alone },
    ]);
    // With the server's machine off the HSMs run on, and take the password that lies there beside its seal.
    assert.deepEqual(await server.cells(arn, actors, '--stopped'), [
      { material: onlyThrough('tenant'), use: onlyThrough('operator', 'tenant') },
      { material: onlyThrough('tenant'), use: alone },
      { material: onlyThrough('tenant'), use: alone },
      { material: needs('tenant'), use: alone },
    ]);
    const [subject] = (await server.report(arn)).subjects;
    assert.match(subject?.notes.join() ?? '', /reached at an address of the server’s own machine/);

    await server.kms.send(new DisconnectCustomKeyStoreCommand({ CustomKeyStoreId: store }));
    await storeReaches(server, store, 'DISCONNECTED');
    assert.deepEqual(await server.cells(arn, actors), [
      both(onlyThrough('tenant')),
      both(onlyThrough('tenant')),
      both(onlyThrough('tenant')),
      both(needs('tenant')),
    ]);
    assert.deepEqual(
      await server.cells(arn, actors, '--endpoint-url', server.endpoint),
      await server.cells(arn, actors),
      'as the tenant',
    );
    assert.match((await server.custody('ask', 'operator', arn)).stdout, /^Only through you\. /);

    const anchor = join(folder.path, 'ca.crt');
    const password = join(folder.path, 'password');
    await writeFile(anchor, user.ca.certificate);
    await writeFile(password, ADMIN.password, { mode: 0o600 });
    const replaced = await server.command(
      ...['hsm', 'unlock-code', 'replace', '--cluster-id', id, '--trust-anchor', anchor],
      ...['--user', ADMIN.user, '--password-file', password, '--unlock-code-file', join(folder.path, 'code')],
    );
    assert.match(replaced.stdout, /the custody report counts it/, replaced.stderr);
    assert.match((await server.custody('ask', 'operator', arn)).stdout, /^Yes/);
  } finally {
    user.close();
    await server.stop();
    await machine.stop();
    await folder.remove();
  }
});
