/**
 * The table of docs/operations/monitoring.md. Each event happens under load, to one long-lived server and
 * to one long-lived pair of nodes. Afterwards nothing acknowledged may be lost, stale or missing in the log,
 * and every problem must end without an operator. `npm run soak -- events` repeats each event EVENT_ROUNDS
 * times. With EVENT_REPOSITORY=1 the nodes have a backup repository too.
 */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { after, before, describe, test } from 'node:test';
import { requirePrograms } from '../../support/programs.ts';
import { type Site, startSite } from '../../tools/cluster/site.ts';
import { type Event, runEvent, type Stage } from './event.ts';
import { type Machine, startMachine } from './machine.ts';
import * as nodes from './node-events.ts';
import * as server from './server-events.ts';

// Subjects: src/server/api-process/ src/server/supervisor/ src/platform/database/
// Subjects: src/platform/audit/ src/platform/jobs/ packaging/haproxy.cfg
await requirePrograms('postgres', 'haproxy', 'unshare', 'e2fsck', 'perl');
const ROUNDS = Number(process.env.EVENT_ROUNDS ?? 1);

interface Row {
  readonly server?: Event<Machine>;
  readonly nodes?: Event<Site>;
  /** The event needs a file system of its own. */
  readonly needsDisk?: true;
  /** An alert that is right while the cause lasts. */
  readonly alert?: string;
}

const table: Readonly<Record<string, Row>> = {
  'A restart or a rollout': { server: server.restart, nodes: nodes.restartBehindHaproxy },
  'One process is killed': { server: server.killEachProcess },
  'A whole server or node is killed': { server: server.killWhileAnswering, nodes: nodes.killNode },
  'The power is cut': { server: server.cutPower, needsDisk: true },
  'Everything reboots, and the nodes start before PostgreSQL': { nodes: nodes.rebootEverything },
  'The disk is full': { server: server.fillDisk, nodes: nodes.fillDisk, needsDisk: true, alert: 'DiskFull' },
  'The data folder is moved': { server: server.moveFolder },
  'The backup repository is unavailable': { server: server.unmountRepository },
  'The server is off for a weekend': { server: server.stayOffForWeekend },
  'The leader freezes and resumes': { nodes: nodes.freezeLeader },
  'The leader is cut off from PostgreSQL': { nodes: nodes.cutOffNode },
  'The responses to commits are lost': { nodes: nodes.loseAnswers },
  // A client's SDK adopts the wrong clock until a call fails, so this follows the events in which none may.
  'The clock jumps by days, and is corrected': { server: server.moveClock, nodes: nodes.moveClock },
  'PostgreSQL crashes and restarts': { nodes: nodes.restartDatabase },
  'PostgreSQL fails over to a synchronous standby': { nodes: nodes.failOver },
  '`pg_dump` runs': { nodes: nodes.dumpDatabase },
};

test('the documented table has these events', () => {
  const page = readFileSync(new URL('../../../docs/operations/monitoring.md', import.meta.url), 'utf8');
  const rows = page.split('\n').map((line) => line.split('|').map((cell) => cell.trim()));
  const testedOn = ({ server, nodes }: Row) => (server && nodes ? 'both' : server ? 'one server' : 'nodes');
  assert.deepEqual(
    rows.flatMap(([, event, , on = '']) => (/^(?:both|one server|nodes)$/.test(on) ? [[event, on]] : [])),
    Object.entries(table).map(([event, row]) => [event, testedOn(row)]),
  );
});

/** Defines the tests of one column of the table. Returns a function that gives their stage. */
function testEvents<S extends Stage & { readonly disk: string | undefined }>(
  start: (started: AsyncDisposableStack) => Promise<S>,
  eventOf: (row: Row) => Event<S> | undefined,
): () => S {
  const started = new AsyncDisposableStack();
  let stage: S;
  before(async () => {
    stage = await start(started);
  });
  after(() => started.disposeAsync());
  for (const [name, row] of Object.entries(table)) {
    const event = eventOf(row);
    if (event === undefined) continue;
    test(name, async (t) => {
      if (row.needsDisk && stage.disk === undefined) return t.skip('no file system can be mounted');
      for (let round = 0; round < ROUNDS; round++) {
        const { acknowledged, failed, checks, ...verdict } = await runEvent(event, stage, row.alert);
        t.diagnostic(`${acknowledged} acknowledged, ${failed.length} failed, ${checks} checked`);
        assert.deepEqual(verdict, { lost: [], stale: [], misrecorded: [] });
      }
    });
  }
  test('everything that was acknowledged has outlasted the later events', async () =>
    assert.deepEqual(await stage.checker.verifyAll(), { lost: [], misrecorded: [] }));
  return () => stage;
}

describe('on one server', () => void testEvents(startMachine, (row) => row.server));

describe('on two nodes', () => {
  const site = testEvents(
    (started) => startSite(started, `${256 + 32 * ROUNDS}m`, process.env.EVENT_REPOSITORY === '1'),
    (row) => row.nodes,
  );
  test('calls are linearizable, although answers to commits are lost', () =>
    nodes.assertLinearizableCalls(site(), 3 * ROUNDS));
});
