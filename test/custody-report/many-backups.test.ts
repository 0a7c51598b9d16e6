/** A cluster gets a backup each day and keeps 90, so an answer must not cost the square of their number. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { HsmCluster } from '../../src/custody-report/sources/hsms/hsm-facts.ts';
import { evaluateFacts } from '../../src/custody-rules/evaluate-facts.ts';
import { startKms } from '../support/kms.ts';
import { HOST, hsmKey, inClusters, reporterOf } from './collected.ts';

const clusterWith = (backups: number): HsmCluster => ({
  id: 'cluster-1',
  mode: 'manual',
  members: [{ id: 'hsm-1', host: HOST, user: 'lockholm-hsm', isUnlocked: true }],
  backups: Array.from({ length: backups }, (_, i) => ({
    id: `backup-${i}`,
    host: HOST,
    until: undefined,
    sealOpens: false,
  })),
  open: { machines: [[HOST]], from: 0, to: undefined },
  extractable: false,
  store: { id: 'cks-1', isConnected: true, canConnect: false, passwordDiscarded: false, passwordSince: 0 },
});

test('the work of evaluating a key grows no faster than the number of its cluster’s backups', async (t) => {
  const kms = await startKms();
  t.after(() => kms.stop());
  const key = await hsmKey(kms);
  const clausesWith = async (backups: number): Promise<number> => {
    const { subjects } = await reporterOf(kms, { hsm: inClusters(clusterWith(backups)) }).about(key);
    const { facts } = subjects[0] ?? assert.fail();
    return evaluateFacts({ at: new Date(kms.clock.time).toISOString(), facts }, { key }).now.clauses.length;
  };
  const [few, many] = [await clausesWith(3), await clausesWith(30)];
  assert.ok(many <= 10 * few, `${few} clauses have become ${many}`);
});
