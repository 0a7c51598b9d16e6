/**
 * Connects to the volume host as an NBD client, and negotiates TLS with a pre-shared key (doc/proto.md of the
 * NBD project, "Handshake" and "TLS support").
 */
import { connect } from 'node:net';
import { connect as connectTls } from 'node:tls';
import { type Credentials, endProofOf } from '../end-proof.ts';
import { Channel } from './channel.ts';
import {
  handshakeFlags,
  INIT_MAGIC,
  integer,
  OPTION_MAGIC,
  OPTION_REPLY_MAGIC,
  optionReplies,
  options,
} from './protocol.ts';

export interface NbdTarget extends Credentials {
  readonly host: string;
  readonly port: number;
}
export interface OptionRequest {
  readonly code: number;
  readonly data: Buffer;
}

const HANDSHAKE_MS = 10_000;
const KEEP_ALIVE_MS = 30_000;
const MAX_REPLIES = 8;
const MAX_REPLY_SIZE = 16 * 1024;
/** Reply types from this number on are errors. */
const FIRST_ERROR = 2 ** 31;
const FLAGS = handshakeFlags.fixedNewstyle | handshakeFlags.noZeroes;

/**
 * Connects, and sends the `chosen` options once the server has authenticated with the pre-shared key. Rejects
 * if that fails, or if the server refuses one of the options.
 */
export async function dial(target: NbdTarget, chosen: readonly OptionRequest[]): Promise<Channel> {
  const { host, port, identity, psk } = target;
  const socket = connect({
    host,
    port,
    noDelay: true,
    keepAlive: true,
    keepAliveInitialDelay: KEEP_ALIVE_MS,
  });
  let cause: Error | undefined;
  const remember = (error: Error): void => {
    cause ??= error;
  };
  socket.on('error', remember);
  const deadline = setTimeout(() => socket.destroy(new Error('no answer')), HANDSHAKE_MS);
  try {
    const plain = new Channel(socket);
    if (!(await plain.read(18)).subarray(0, 8).equals(INIT_MAGIC)) throw new Error('not an NBD server');
    plain.send(integer(4, FLAGS));
    await choose(plain, { code: options.startTls, data: Buffer.alloc(0) });
    const secure = connectTls({
      socket: plain.release(),
      minVersion: 'TLSv1.3',
      pskCallback: () => ({ identity, psk }),
      // Node calls this only if the server presented a certificate instead of using the key. That proves
      // nothing, because anyone can get a certificate.
      checkServerIdentity: () => new Error("the server does not have the attachment's key"),
      rejectUnauthorized: true,
    }).on('error', remember);
    const channel = new Channel(secure);
    secure.once('secureConnect', () => channel.wake());
    await channel.until(() => secure.authorized);
    for (const option of chosen) await choose(channel, option);
    return channel;
  } catch (error) {
    socket.destroy();
    throw cause ?? error;
  } finally {
    clearTimeout(deadline);
  }
}

/** Returns whether the host proves that the key was revoked, or that its attachment has ended. */
export async function hasEnded(target: NbdTarget): Promise<boolean> {
  const channel = await dial({ ...target, ...endProofOf(target) }, []).catch(() => undefined);
  channel?.socket.destroy();
  return channel !== undefined;
}

/**
 * Sends an option other than EXPORT_NAME, and returns its replies. `isAccepted` is false if the last is an
 * error.
 */
export async function exchange(channel: Channel, { code, data }: OptionRequest) {
  channel.send(Buffer.concat([OPTION_MAGIC, integer(4, code), integer(4, data.length), data]));
  const replies: { readonly type: number; readonly body: Buffer }[] = [];
  while (replies.length < MAX_REPLIES) {
    const head = await channel.read(20);
    const type = head.readUInt32BE(12);
    const length = head.readUInt32BE(16);
    if (!head.subarray(0, 8).equals(OPTION_REPLY_MAGIC) || length > MAX_REPLY_SIZE) break;
    replies.push({ type, body: await channel.read(length) });
    if (type === optionReplies.ack || type >= FIRST_ERROR) return { replies, isAccepted: type < FIRST_ERROR };
  }
  throw new Error('not an NBD server');
}

/**
 * Returns the option that opens an export. The empty name selects the volume that the pre-shared key belongs
 * to.
 */
export const nbdGoOption = (name: Buffer = Buffer.alloc(0)): OptionRequest => ({
  code: options.go,
  data: Buffer.concat([integer(4, name.length), name, integer(2, 0)]),
});

async function choose(channel: Channel, option: OptionRequest): Promise<void> {
  if (!(await exchange(channel, option)).isAccepted) throw new Error(`option ${option.code} was refused`);
}
