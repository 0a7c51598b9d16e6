import { BridgedCluster } from '../../../src/cli/pkcs11-bridge/cluster.ts';
import type { TestCluster } from '../../support/hsm-cluster.ts';

/**
 * Returns the bridge's view of a test's HSMs, and the lines that it logs. Its first login goes to the first
 * HSM.
 */
export function bridgeTo(hsms: TestCluster): { readonly cluster: BridgedCluster; readonly log: string[] } {
  const log: string[] = [];
  const cluster = new BridgedCluster({
    id: hsms.clusterId,
    members: async () =>
      hsms.hsms.map((hsm) => ({ address: hsm.plan.hsmId, connect: () => hsms.connect(hsm) })),
    report: (line) => log.push(line),
  });
  return { cluster, log };
}
