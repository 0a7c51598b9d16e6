/**
 * The table of docs/operations/recovery.md. For each row a tenant writes and creates a key, a
 * machine is destroyed at once, and the commands of that row's section bring it back. The tenant then reads
 * everything that it has written so far. life-cycle.platform.test.ts does that for the hosts.
 */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { sectionBlocks, tableRows } from '../../support/documents.ts';
import { createNetwork, type Machine, requireMachines } from '../../support/machines.ts';
import { waitFor } from '../../support/polling.ts';
import { Nodes, SingleServer, type Site } from './lost-machines.ts';

await requireMachines();
const network = await createNetwork();
after(() => network[Symbol.asyncDispose]());
const PAGE = 'docs/operations/recovery.md';
const single = new SingleServer(network);
const nodes = new Nodes(network);

/**
 * Runs the section's next block of commands on each of the machines, and returns what it printed on the last.
 */
type Follow = (...machines: readonly Machine[]) => Promise<string>;

/** The problems that say that data cannot be read. */
const UNREADABLE = /ClusterUnavailable|KeyStoreUn|HsmsLocked|HsmKeys|SealFile|DataFileMissing/;

/** `replace` destroys the machine, and does only what its section says. */
const rows: readonly { lost: string; site: Site; replace(follow: Follow): Promise<unknown> }[] = [
  {
    lost: 'The server',
    site: single,
    async replace(follow) {
      const server = await single.replaceServer();
      const promoted = await runPrinted(server, await follow(server));
      const [command = ''] = /lockholm key-store restore .*/.exec(promoted) ?? assert.fail(promoted);
      assert.match((await server.attempt('lockholm status --check')).stderr, UNREADABLE);
      await single.asTenantOnServer(command.replace('FOLDER', 'lockholm-secrets'));
    },
  },
  {
    lost: 'The backup disk',
    site: single,
    async replace(follow) {
      await single.server.failDisk('/mnt/backups');
      await single.server.unmount('/mnt/backups');
      await single.server.mount(network.createDisk(), '/mnt/backups');
      assert.match(await follow(single.server), /The drill passed/);
    },
  },
  {
    lost: 'A node',
    site: nodes,
    async replace(follow) {
      const node = await nodes.replaceFirstNode();
      await runPrinted(node, await follow(node));
    },
  },
  {
    lost: 'The database',
    site: nodes,
    async replace(follow) {
      await nodes.replaceDatabase();
      await follow(nodes.first, nodes.second);
      await runPrinted(nodes.first, await follow(nodes.first));
      await follow(nodes.second);
      await nodes.restartHosts();
      await follow(nodes.tenant);
    },
  },
];

/** Runs the commands that `init --restore` has printed, and the approvals. Ana requests, and Ben approves. */
async function runPrinted(machine: Machine, output: string): Promise<string> {
  const [, commands = ''] = /^Next:\n((?: {2}.*\n)+)/m.exec(output) ?? assert.fail(output);
  const [start = '', recover, ...others] = commands.trim().split('\n');
  assert.deepEqual(others, []);
  const started = await machine.run(start);
  if (recover === undefined) return started;
  for (let round = 0; ; round++) {
    const { code, stdout, stderr } = await machine.attempt(`${recover} --yes`);
    const [, request, file] =
      /(lockholm .* --request (\S+)) --by NAME/.exec(
        // Leave out the step for a compromised server.
        (stdout + stderr).replace(/.*seal rotate --stolen.*/g, ''),
      ) ?? [];
    // Exit code 3 remains while key stores are locked.
    if (request === undefined) return code === 0 || code === 3 ? stdout : assert.fail(stdout + stderr);
    assert.ok(round < 10, stdout + stderr);
    await machine.attempt(`rm -f ${file}; ${request} --yes --by ana --reason restore`);
    const approve = `lockholm custodians approve ${file} --yes --key`;
    await machine.run(`${approve} ana\n${approve} ben --run`);
  }
}

test('the page has a row for each machine that is lost here, and no other', () => {
  const listed = tableRows(PAGE, 'What is lost').map(([lost]) => lost);
  assert.deepEqual(
    listed,
    rows.map(({ lost }) => lost),
  );
});

describe('any one machine can be lost', { concurrency: true }, () => {
  const sites = { 'one server': single, 'several nodes': nodes };
  for (const [name, site] of Object.entries(sites))
    describe(name, { concurrency: false }, () => {
      before(() => site.setUp());
      for (const { lost, replace } of rows.filter((row) => row.site === site))
        test(lost, async () => {
          const blocks = [...sectionBlocks(PAGE, `${lost} is lost`)];
          await site.write();
          await replace(async (...machines) => {
            const block = blocks.shift() ?? assert.fail('The section has no more commands.');
            return (await Promise.all(machines.map((machine) => machine.run(block)))).at(-1) ?? '';
          });
          assert.deepEqual(blocks, []);
          await site.readAll();
          for (const server of site.servers)
            await waitFor(
              'the end of the problems',
              async () => !UNREADABLE.test((await server.attempt('lockholm status --check')).stderr),
            );
        });
    });
});
