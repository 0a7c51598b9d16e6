/**
 * A simulated member at the other end of a peer link: authenticates with its own key, sends what a test tells
 * it, and records what it receives.
 */
import { once } from 'node:events';
import type { Socket } from 'node:net';
import { connect } from 'node:tls';
import { makePair } from '../../src/base/processes/socket-pair.ts';
import { routesOf } from '../../src/base/wire/link.ts';
import { newKey, selfSigned, spkiOfKey } from '../../src/keys/hsm/certificates.ts';
import type { Change } from '../../src/keys/hsm/files/vault.ts';
import type { ToHsm } from '../../src/keys/hsm/protocol/ipc.ts';
import { HsmLink } from '../../src/keys/hsm/protocol/link.ts';
import { PEER_ALPN, PEER_VERSION, peerMessages } from '../../src/keys/hsm/protocol/peer-messages.ts';

export class UntrustedPeer {
  readonly hsmId: string;
  readonly clusterId: string;
  readonly key = newKey();
  /** The received changes. */
  came = 0;
  /** The changes are confirmed when the result resolves. */
  onChanges: (changes: readonly Change[]) => unknown = () => undefined;
  /** The other end has sent `meet`, so it accepted the link. */
  readonly met: Promise<void>;
  #met: () => void = () => undefined;
  #link: HsmLink<typeof peerMessages> | undefined;

  constructor(hsmId: string, clusterId: string) {
    this.hsmId = hsmId;
    this.clusterId = clusterId;
    this.met = new Promise((resolve) => {
      this.#met = resolve;
    });
  }

  get identity(): Buffer {
    return spkiOfKey(this.key);
  }
  get closed(): boolean {
    return this.link.closed;
  }
  get link(): HsmLink<typeof peerMessages> {
    if (this.#link === undefined) throw new Error('not connected');
    return this.#link;
  }

  async connect(to: { send(message: ToHsm, socket: Socket): void }): Promise<void> {
    const [near, far] = await makePair();
    to.send({ type: 'peer', hsmId: this.hsmId, server: true }, far);
    const secured = connect({
      socket: near,
      key: this.key.export({ type: 'pkcs8', format: 'pem' }),
      cert: selfSigned(this.key, this),
      minVersion: 'TLSv1.3',
      ALPNProtocols: [PEER_ALPN],
      rejectUnauthorized: false,
    });
    await once(secured, 'secureConnect');
    const routes = routesOf(peerMessages, {
      meet: () => {
        this.#met();
        return {};
      },
      changes: async ({ changes }) => {
        this.came += changes.length;
        await this.onChanges(changes);
        return {};
      },
      isExclusive: () => ({ isExclusive: false }),
      compare: () => ({ isSame: true }),
      caughtUp: () => ({}),
    });
    this.#link = new HsmLink(secured, peerMessages, { routes, pauseWhenBlocked: true });
  }

  meet(version = PEER_VERSION): Promise<unknown> {
    const { clusterId, hsmId } = this;
    // Its certificate is self-signed, which members accept only from an HSM that is joining.
    return this.link.call('meet', { version, clusterId, hsmId, joining: true, held: [] });
  }
}
