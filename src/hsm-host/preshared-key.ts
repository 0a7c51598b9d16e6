/**
 * The pre-shared key of a server and a host of HSMs on another machine. Both authenticate with it in TLS 1.3 (RFC 8446,
 * section 2.2), so that no third party can connect, read or change what they send. It opens no HSM
 * (docs/formats/hsm-host.md).
 */
import { createHash, randomBytes } from 'node:crypto';
import { constants } from 'node:fs';
import { open } from 'node:fs/promises';
import { hostname } from 'node:os';
import type { TLSSocket, TlsOptions } from 'node:tls';
import { replaceFileDurably } from '../platform/database/durable-file.ts';

/** Derives a server's PSK identity from its host name and data folder. An HSM host accepts only one identity. */
export const serverIdentity = (data: string): string =>
  `lockholm-server/${createHash('sha256').update(`${hostname()}\0${data}`).digest('hex').slice(0, 16)}`;
/** Whether the text has the format that `serverIdentity` returns. */
export const isServerIdentity = (identity: string): boolean =>
  /^lockholm-server\/[0-9a-f]{16}$/.test(identity);

/** The key's hash is SHA-256, so the suite's must be too. The ALPN name carries the version of messages.ts. */
export const tlsOptions = {
  minVersion: 'TLSv1.3',
  ciphers: 'TLS_AES_128_GCM_SHA256:TLS_CHACHA20_POLY1305_SHA256',
  ALPNProtocols: ['lockholm-hsm-host/1'],
} as const satisfies TlsOptions;

/** HSMs report their status every ten seconds. */
const IDLE_MS = 60_000;

/** Closes the socket after a minute without traffic, because a peer that loses power never closes it. */
export const closeWhenIdle = (socket: TLSSocket): void => {
  socket.setTimeout(IDLE_MS, () => socket.destroy());
};

const KEY_BYTES = 32;
const LINE = /^lockholm-hsm-host-key-v1 ([0-9a-f]{64})\n$/;
const OTHERS = 0o077;

/** Durably writes a new 256-bit key to a file with mode 0600, replacing any existing one. */
export const createPresharedKey = (path: string): Promise<void> =>
  replaceFileDurably(path, `lockholm-hsm-host-key-v1 ${randomBytes(KEY_BYTES).toString('hex')}\n`, 0o600);

/** Returns the key. Rejects, with advice for the operator, if the file is unreadable, damaged or not private. */
export async function readPresharedKey(path: string): Promise<Buffer> {
  const file = await open(path, constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK).catch(
    (error) => {
      const { code } = error as NodeJS.ErrnoException;
      throw new Error(
        `${path} cannot be read (${code}). Copy the file hsm-host-key to it: \`lockholm hsm-host\` created it in its ` +
          'data folder, on the machine of the HSMs.',
        { cause: error },
      );
    },
  );
  try {
    const found = await file.stat();
    if (!found.isFile()) throw new Error(`${path} is not a file.`);
    const mode = found.mode & 0o777;
    if ((mode & OTHERS) !== 0)
      throw new Error(
        `${path} has mode ${mode.toString(8).padStart(4, '0')}, so other users can read the key. Make it private: chmod 600 ${path}`,
      );
    const [, digits] = LINE.exec(await file.readFile('latin1')) ?? [];
    if (digits === undefined)
      throw new Error(
        `${path} is damaged, or is not a key of \`lockholm hsm-host\`. On a server, copy it again. On the machine of the ` +
          'HSMs, remove it: the next start creates a new key, which the server needs too.',
      );
    return Buffer.from(digits, 'hex');
  } finally {
    await file.close();
  }
}
