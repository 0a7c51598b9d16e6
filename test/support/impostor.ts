/**
 * An attacker at the address of an HSM, with a certificate of the customer's CA that is not the cluster's.
 */
import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import { createServer } from 'node:tls';
import { distinguishedName } from '../../src/base/crypto/certificates.ts';
import { hsmCertificate, newKey, signingRequest } from '../../src/keys/hsm/certificates.ts';
import { ALPN } from '../../src/keys/hsm/protocol/messages.ts';
import type { CustomerCa } from './customer-ca.ts';

interface Posing {
  readonly ca: CustomerCa;
  readonly clusterId: string;
  readonly hsmId?: string;
  /** The subject of the certificate that the CA signed; by default that of a cluster's signing request. */
  readonly subject?: { readonly CN: string; readonly O: string };
}

export class Impostor {
  /** The bytes that clients sent within TLS. */
  heard = 0;
  readonly #server: ReturnType<typeof createServer>;

  private constructor({ ca, clusterId, hsmId = 'hsm-first234567', subject }: Posing) {
    const own = newKey();
    const vouching = newKey();
    const above = ca.sign(signingRequest(vouching, clusterId), subject && distinguishedName(subject));
    const cert = hsmCertificate(own, { clusterId, hsmId }, 'active', vouching, above) + above;
    const key = own.export({ type: 'pkcs8', format: 'pem' });
    this.#server = createServer({ key, cert, ALPNProtocols: [ALPN], minVersion: 'TLSv1.3' }, (socket) => {
      socket.on('error', () => undefined);
      socket.on('data', ({ length }) => {
        this.heard += length;
      });
    });
  }

  static async start(posing: Posing): Promise<Impostor> {
    const impostor = new Impostor(posing);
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
