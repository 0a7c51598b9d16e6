/**
 * Checks whether another node can reach the database while this node cannot.
 *
 * A load balancer with one health check, such as a Service of Kubernetes, cannot compare nodes. If a node
 * turned unready whenever it waits for the database, a failover would remove all nodes. If a node never
 * turned unready, a node that alone has lost its connection would keep getting calls. So a waiting node asks
 * the admin listeners of `--admin-peers`. Their answers are not authenticated, and decide only this node's
 * readiness while it cannot answer any call.
 */

import { lookup } from 'node:dns/promises';
import { setTimeout as delay } from 'node:timers/promises';
import { createFetch } from '@lockholm/base/net/fetch';
import { DIRECT } from '@lockholm/base/net/outgoing';
import type { ListenAddress } from '@lockholm/settings/settings';
import { hostAndPort } from '../startup/endpoint.ts';

/** The probe URL. A node that is waiting for the database answers it without asking its own peers. */
export const WAITING_PROBE = '/readyz?waiting=404';
/**
 * The timeout for asking the other nodes. A slow name server must not make the load balancer's probe time
 * out, because that counts as unready.
 */
const ASK_MS = 1000;

/**
 * Returns a function that checks, within a second, whether any node is serving calls. It never rejects: a
 * node that cannot be asked does not count. Concurrent callers share one round of requests.
 */
export function createPeerCheck({ host, port }: ListenAddress): () => Promise<boolean> {
  let asking: Promise<boolean> | undefined;
  async function ask(): Promise<boolean> {
    try {
      const addresses = await lookup(host, { all: true });
      await Promise.any(addresses.map(({ address }) => requireAnswering({ host: address, port })));
      return true;
    } catch {
      return false;
    } finally {
      asking = undefined;
    }
  }
  return () => {
    asking ??= ask();
    return Promise.race([asking, delay(ASK_MS, false, { ref: false })]);
  };
}

async function requireAnswering(address: ListenAddress): Promise<void> {
  const send = createFetch(DIRECT, { timeoutMs: ASK_MS });
  const { status } = await send(`http://${hostAndPort(address)}${WAITING_PROBE}`);
  if (status !== 200) throw new Error(`the node has answered ${status}`);
}
