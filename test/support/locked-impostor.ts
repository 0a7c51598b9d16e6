/**
 * An operator who poses as a locked HSM, with everything an operator has: the HSM's files and the host
 * secret, and so the key that authenticates a locked HSM.
 */
import { createSecretKey } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import type { AddressInfo } from 'node:net';
import { createServer } from 'node:tls';
import { type Handlers, routesOf } from '../../src/base/wire/link.ts';
import { readSuperblock, type Superblock } from '../../src/keys/hsm/files/superblock.ts';
import { HsmLink } from '../../src/keys/hsm/protocol/link.ts';
import { ALPN, messages } from '../../src/keys/hsm/protocol/messages.ts';
import { tlsIdentity } from '../../src/keys/hsm/tls-identity.ts';
import type { HostedHsm } from './hsm-host.ts';

export class LockedImpostor {
  /** Everything that clients sent within TLS. */
  readonly received: Buffer[] = [];
  readonly keys: Buffer[] = [];
  /** The superblock that it sends. */
  shown: Buffer;
  readonly #server: ReturnType<typeof createServer>;

  private constructor(hsm: HostedHsm) {
    const facts = superblockOf(hsm);
    this.shown = readFileSync(hsm.path('slot-a'));
    const secret = createSecretKey(readFileSync(hsm.path('host-secret')));
    const { key, chain } = tlsIdentity(facts, undefined, facts, secret, secret);
    const pem = key.export({ type: 'pkcs8', format: 'pem' });
    const handlers = {
      beginUnlock: () => ({ locked: this.shown }),
      finishUnlock: ({ key: given }: { readonly key: Uint8Array }) => {
        this.keys.push(Buffer.from(given));
        return {};
      },
    } as unknown as Handlers<typeof messages>;
    const options = { key: pem, cert: chain, ALPNProtocols: [ALPN], minVersion: 'TLSv1.3' } as const;
    this.#server = createServer(options, (socket) => {
      socket.on('data', (data: Buffer) => this.received.push(Buffer.from(data)));
      new HsmLink(socket, {}, { routes: routesOf(messages, handlers), pauseWhenBlocked: true });
    });
  }

  static async start(hsm: HostedHsm): Promise<LockedImpostor> {
    const impostor = new LockedImpostor(hsm);
    impostor.#server.listen(0, '127.0.0.1');
    await once(impostor.#server, 'listening');
    return impostor;
  }

  get address() {
    return { host: '127.0.0.1', port: (this.#server.address() as AddressInfo).port };
  }

  close(): void {
    this.#server.close();
  }
}

/** The newer of the two slots. */
export function superblockOf(hsm: HostedHsm): Superblock {
  const slots = (['slot-a', 'slot-b'] as const).map((name) => readSuperblock(readFileSync(hsm.path(name))));
  const [newest] = slots.filter((slot) => slot !== undefined).sort((a, b) => b.generation - a.generation);
  if (newest === undefined) throw new Error('the HSM has no superblock');
  return newest;
}
