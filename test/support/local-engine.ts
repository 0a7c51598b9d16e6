/** Both lanes of an engine in the test's own process, without sockets or a sandbox. */

import { helloHandler } from '../../src/keys/engine/api-process-connection.ts';
import { Domain } from '../../src/keys/engine/domain.ts';
import type { Handlers } from '../../src/keys/engine/handlers.ts';
import { fastLane } from '../../src/keys/engine/lanes/fast.ts';
import { slowLane } from '../../src/keys/engine/lanes/slow.ts';
import type { Engine } from '../../src/keys/engine/protocol/messages.ts';

/** Returns an engine without a domain state. Each byte of its root key is `root`. */
export function localEngine(root = 1): Engine & { readonly domain: Domain } {
  const domain = new Domain(() => undefined);
  domain.setRootKey(Buffer.alloc(32, root));
  const handlers: Handlers = {
    hello: helloHandler('slow', domain),
    ...fastLane(domain),
    ...slowLane(domain, async () => undefined),
  };
  return {
    domain,
    call: async (name, request) => handlers[name](request),
  };
}
