/** The rule that holds in every row of the table of HSM losses: if a key cannot be used, the check fails. */

import assert from 'node:assert/strict';
import * as cloudhsm from '../../../src/base/aws/shapes/cloudhsmv2.ts';
import * as lockholm from '../../../src/base/aws/shapes/lockholm.ts';
import { storeFault } from '../../../src/base/aws/usability.ts';
import { awaitReported } from '../../support/problem-rule.ts';
import type { Site, StoreKey } from './site.ts';

/** The problems that say that keys cannot be used. A site without a continuous backup has others too. */
const UNREADABLE = /^(?:ClusterUnavailable|KeyStoreUn\w+|HsmsLocked|HsmKeys\w+)$/;

/**
 * Asserts that `status`, `doctor`, the alerts and the console report a fault if, and only if, one of the keys
 * cannot be used. The store is another tenant's, so locked HSMs and a machine of that tenant are notices.
 */
export async function assertProblemRule(site: Site, keys: readonly StoreKey[]): Promise<void> {
  const isReadable = (await Array.fromAsync(keys, (key) => site.decrypts(key))).every(Boolean);
  const isLocked = (await site.hsms()).some(({ StateCode }) => StateCode === 'LOCKED');
  await awaitReported(site, ({ problems, notices }) => {
    const [fails, isListed] = [problems, notices].map((kinds) => kinds.some((kind) => UNREADABLE.test(kind)));
    if (isReadable) return !fails && !isListed;
    if (isLocked) return notices.includes('HsmsLocked') && !problems.includes('HsmsLocked');
    return fails === true || (isListed === true && problems.includes('HsmUnavailable'));
  });
  const { Problems } = await site.api.call(lockholm, 'ListProblems', {});
  assert.equal(
    Problems.some(({ Kind }) => UNREADABLE.test(Kind)),
    !isReadable,
    JSON.stringify(Problems),
  );
  const Filters = { clusterIds: [site.clusterId] };
  const [cluster] = (await site.api.call(cloudhsm, 'DescribeClusters', { Filters })).Clusters ?? [];
  const inConsole = storeFault(await site.store(), cluster, 'us-east-1');
  assert.ok(isReadable ? inConsole?.kind !== 'unusable' : inConsole, JSON.stringify(inConsole));
}
