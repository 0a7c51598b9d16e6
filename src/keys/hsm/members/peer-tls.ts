/** The mutual TLS handshake between two HSMs (members) of a cluster. */
import type { KeyObject } from 'node:crypto';
import type { Socket } from 'node:net';
import { connect, TLSSocket } from 'node:tls';
import { LISTENER_GROUPS } from '@lockholm/base/net/tls-options';
import { PEER_ALPN } from '../protocol/peer-messages.ts';

const HANDSHAKE_MS = 10_000;

/** The key and certificate (PEM) that authenticate an HSM to other members. */
export interface PeerIdentity {
  readonly key: KeyObject;
  readonly certificate: string;
}

/**
 * Runs a mutual TLS handshake over the socket. It accepts any certificate, so the caller MUST compare the
 * peer's public key with the key that the cluster has approved. Rejects if the handshake fails or takes more
 * than 10 seconds.
 */
export async function secure(
  socket: Socket,
  { key, certificate }: PeerIdentity,
  isServer: boolean,
): Promise<TLSSocket> {
  const common = {
    key: key.export({ type: 'pkcs8', format: 'pem' }),
    cert: certificate,
    minVersion: 'TLSv1.3',
    ALPNProtocols: [PEER_ALPN],
    rejectUnauthorized: false,
  } as const;
  const secured = isServer
    ? new TLSSocket(socket, { ...common, isServer: true, requestCert: true, ecdhCurve: LISTENER_GROUPS })
    : connect({ ...common, socket });
  await new Promise<void>((resolve, reject) => {
    const timer = setTimeout(() => reject(new Error('the handshake timed out')), HANDSHAKE_MS);
    secured.once(isServer ? 'secure' : 'secureConnect', () => resolve());
    secured.once('error', reject);
    secured.once('close', () => reject(new Error('closed in the handshake')));
    secured.once('secure', () => clearTimeout(timer));
    secured.once('close', () => clearTimeout(timer));
  });
  return secured;
}
