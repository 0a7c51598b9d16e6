/**
 * Every kind of machine has the life cycle of docs/deployment/hosts.md. It is set up, rebooted, checked, lost
 * and replaced by the same commands, and no key is copied by hand. After each event the tenant reads
 * everything that it has written.
 */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { machineKinds } from '../../../src/platform/machines/kinds.ts';
import { type KindName, kindNames } from '../../../src/platform/machines/names.ts';
import { createNetwork, requireMachines } from '../../support/machines.ts';
import { guideBlock, type Host } from './hosts.ts';
import { Nodes, type Site, WithKeyHost } from './lost-machines.ts';

await requireMachines();
const network = await createNetwork();
after(() => network[Symbol.asyncDispose]());
const withKeyHost = new WithKeyHost(network);
const nodes = new Nodes(network);

interface Row {
  /** Its set-up runs `init --as` for the operator's machines, and admits them with their codes. */
  readonly site: Site;
  readonly host: Host;
  setUp?(): Promise<void>;
  /** Brings a tenant's files to the replacement. */
  equip?(): Promise<void>;
  /** Unlocks manual-unlock HSMs, or restores those of the operator's host. */
  unlock?(): Promise<unknown>;
}

const rows: Readonly<Record<KindName, Row>> = {
  'key-host': { site: withKeyHost, host: withKeyHost.keyHost },
  'hsm-host': {
    site: nodes,
    host: nodes.hsmHost,
    unlock: () => nodes.tenant.waitFor(nodes.hsmHost.block('On a machine of each tenant')),
  },
  'tenant-hsm-host': {
    site: withKeyHost,
    host: withKeyHost.tenantHost,
    setUp: () => withKeyHost.addTenantHost(),
    equip: () => withKeyHost.equipTenantHost('lockholm-secrets'),
    unlock: () => withKeyHost.tenantHost.waitFor('lockholm key-store unlock own --profile shop'),
  },
  'volume-host': { site: nodes, host: nodes.volumeHost },
};

/** Returns the machine on which the owner of a host runs `lockholm machine`, and the flag that it needs. */
const ownerOf = ({ site, host }: Row) =>
  host.isOfTenant
    ? { machine: site.tenant, flag: ' --profile shop' }
    : { machine: site.servers[0], flag: '' };

/** Waits until `machine list` shows exactly these states for the kind, in any order. */
async function awaitStates(row: Row, ...expected: readonly string[]): Promise<void> {
  const { machine, flag } = ownerOf(row);
  await machine.waitFor(`${guideBlock('On the server').trim()}${flag} --json | python3 -c '
import json, sys
states = sorted(each["State"] for each in json.load(sys.stdin)["Machines"] if each["Kind"] == "${row.host.kind}")
assert states == ${JSON.stringify(expected.toSorted())}, states'`);
}

function testLifeCycle(row: Row): void {
  const { site, host, setUp, equip, unlock } = row;
  const { seal, markLost } = machineKinds[host.kind];
  // The machines share the clock of the test's host, which may not be synchronised.
  const doctor = () => host.waitFor(`${guideBlock('On either machine').trim()} --accept clock`);

  test('it is set up and admitted', async () => {
    await setUp?.();
    await awaitStates(row, 'connected');
    await site.write();
    await site.readAll();
  });

  test('it returns after a reboot, with its manual-unlock HSMs locked', async () => {
    await host.machine.reboot();
    await awaitStates(row, 'connected');
    if (unlock !== undefined) {
      assert.notEqual((await site.decryptNewest()).code, 0);
      await unlock();
    }
    await site.readAll();
  });

  test('doctor finds no problem, and the recovery folder has no further secret', async () => {
    await doctor();
    const names = (await host.run(`ls ${host.isOfTenant ? 'lockholm-secrets' : `/media/safe/${host.kind}`}`))
      .split('\n')
      .filter((name) => /^(?:lockholm\.yaml|seal|.*-host-key)$/.test(name));
    assert.deepEqual(names, ['lockholm.yaml', ...(seal === 'with-copy' ? ['seal'] : [])]);
  });

  test('it fails, and is marked as lost and replaced', async () => {
    const { machine, flag } = ownerOf(row);
    await site.write();
    await host.machine.destroy();
    const command = `${host.block('On the server, to mark it as lost').trim()}${flag}`;
    if (markLost === 'yes') {
      await awaitStates(row, 'not-connected');
      await machine.run(command);
    } else assert.equal((await machine.attempt(command)).code, 2);

    await host.start();
    await equip?.();
    const codes = await host.restore();
    assert.equal(codes.length, host.isOfTenant ? 0 : site.servers.length);
    for (const [index, code] of codes.entries())
      await site.servers[index]?.run(guideBlock('On each server').replace('CODE', code));
    await awaitStates(row, 'connected', ...(markLost === 'yes' ? ['marked-lost'] : []));
    if (!host.isOfTenant) await unlock?.();
    await site.readAll();
    await doctor();
  });
}

describe('every kind of machine has one life cycle', { concurrency: true }, () => {
  for (const [name, site] of Object.entries({ 'one server': withKeyHost, 'several nodes': nodes }))
    describe(name, { concurrency: false }, () => {
      before(() => site.setUp());
      for (const kind of kindNames.filter((each) => rows[each].site === site))
        describe(kind, () => testLifeCycle(rows[kind]));
    });
});
