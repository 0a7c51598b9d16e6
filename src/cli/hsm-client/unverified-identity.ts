/**
 * Reads the public key of an HSM that has no cluster certificate yet. The key is unauthenticated until a
 * person compares its fingerprint.
 */
import { once } from 'node:events';
import { connect } from 'node:tls';
import { addressText, type TcpAddress } from '@lockholm/base/net/address';
import { ALPN } from '@lockholm/keys/hsm/client';
import { spkiOf } from '@lockholm/keys/hsm/protocol/chain';
import { HsmError } from '@lockholm/keys/hsm/protocol/errors';

const DEADLINE_MS = 10_000;

/**
 * Returns the peer's public key (SPKI, DER) from a TLS handshake, sending no data. Rejects with HsmError
 * `unavailable`.
 */
export async function fetchUnverifiedIdentity({ host, port }: TcpAddress): Promise<Buffer> {
  const options = {
    host,
    port,
    minVersion: 'TLSv1.3',
    ALPNProtocols: [ALPN],
    rejectUnauthorized: false,
  } as const;
  const socket = connect(options);
  try {
    await once(socket, 'secureConnect', { signal: AbortSignal.timeout(DEADLINE_MS) });
    const shown = socket.getPeerX509Certificate();
    if (shown === undefined) throw new Error('no certificate is shown');
    return spkiOf(shown);
  } catch (error) {
    const { name, message } = error as Error;
    const cause = name === 'AbortError' ? `no response for ${DEADLINE_MS / 1000} seconds` : message;
    throw new HsmError('unavailable', `${addressText({ host, port })}: ${cause}`);
  } finally {
    socket.destroy();
  }
}
