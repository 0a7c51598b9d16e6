/**
 * The server's side of NBD's fixed newstyle negotiation, in FORCEDTLS mode (doc/proto.md of the NBD project,
 * "Handshake" and "TLS support"). `greet` runs before the TLS handshake, and `negotiate` after it.
 *
 * Each client authenticates for one *attachment*, an attached volume, which is its only export.
 */
import { FrameError, Reader } from '@lockholm/base/wire/codec';
import type { Attachment } from '../attachments.ts';
import { SECTOR_SIZE } from '../layout.ts';
import { type Channel, Disconnect } from './channel.ts';
import {
  allocationContext,
  exportFlags,
  handshakeFlags,
  INIT_MAGIC,
  infoTypes,
  integer,
  MAX_PAYLOAD,
  OPTION_MAGIC,
  OPTION_REPLY_MAGIC,
  optionReplies,
  options,
} from './protocol.ts';

const MAX_OPTIONS = 64;
const MAX_OPTION_SIZE = 16 * 1024;
const ALL_FLAGS = handshakeFlags.fixedNewstyle | handshakeFlags.noZeroes;
const EXPORT_FLAGS = Object.values(exportFlags).reduce((all: number, flag) => all | flag, 0);

/** The extensions that the client has chosen. */
export interface Extensions {
  structuredReplies: boolean;
  blockStatus: boolean;
}

interface Option {
  readonly code: number;
  readonly data: Buffer;
  reply(type: number, ...parts: readonly Buffer[]): void;
}

/**
 * Sends the greeting, and refuses every option until the client asks for TLS. Resolves with the client's
 * flags, or rejects with Disconnect.
 */
export async function greet(channel: Channel): Promise<number> {
  channel.send(Buffer.concat([INIT_MAGIC, OPTION_MAGIC, integer(2, ALL_FLAGS)]));
  const flags = (await channel.read(4)).readUInt32BE();
  if ((flags | handshakeFlags.noZeroes) !== ALL_FLAGS) throw new Disconnect();
  for await (const { code, data, reply } of readOptions(channel)) {
    if (code === options.exportName) break;
    if (code !== options.startTls)
      reply(
        optionReplies.tlsRequired,
        Buffer.from('use TLS with the key of the attachment, or `lockholm volume connect`'),
      );
    else if (data.length > 0) reply(optionReplies.invalid);
    else {
      reply(optionReplies.ack);
      return flags;
    }
  }
  throw new Disconnect();
}

/**
 * Answers the options of an authenticated client until it opens its export. The client cannot see or open any
 * other export.
 */
export async function negotiate(
  channel: Channel,
  attachment: Attachment,
  flags: number,
): Promise<Extensions> {
  const extensions = { structuredReplies: false, blockStatus: false };
  for await (const option of readOptions(channel)) {
    if (option.code === options.exportName) {
      if (!isOwnName(option.data.toString(), attachment)) break;
      // The protocol pads this reply with 124 zeros, unless the client has opted out.
      const padding = Buffer.alloc(flags & handshakeFlags.noZeroes ? 0 : 124);
      channel.send(Buffer.concat([sizeAndFlags(attachment), padding]));
      return extensions;
    }
    const result = answer(option, attachment, extensions);
    option.reply(result);
    if (option.code === options.go && result === optionReplies.ack) return extensions;
  }
  throw new Disconnect();
}

/** Yields options until the client aborts, breaks the protocol or has sent too many. */
export async function* readOptions(channel: Channel): AsyncGenerator<Option> {
  for (let count = 0; count < MAX_OPTIONS; count++) {
    const head = await channel.read(16);
    const code = head.readUInt32BE(8);
    const length = head.readUInt32BE(12);
    if (!head.subarray(0, 8).equals(OPTION_MAGIC) || length > MAX_OPTION_SIZE) return;
    const data = await channel.read(length);
    const reply: Option['reply'] = (type, ...parts) => {
      const body = Buffer.concat(parts);
      channel.send(
        Buffer.concat([
          OPTION_REPLY_MAGIC,
          integer(4, code),
          integer(4, type),
          integer(4, body.length),
          body,
        ]),
      );
    };
    if (code === options.abort) return reply(optionReplies.ack);
    yield { code, data, reply };
  }
}

/** Sends all replies to an option except the last, and returns the type of the last. */
function answer(option: Option, attachment: Attachment, extensions: Extensions): number {
  const reader = new Reader(option.data);
  try {
    switch (option.code) {
      case options.list:
        reader.end();
        option.reply(optionReplies.server, integer(4, attachment.id.length), Buffer.from(attachment.id));
        return optionReplies.ack;
      case options.structuredReply:
        reader.end();
        extensions.structuredReplies = true;
        return optionReplies.ack;
      case options.info:
      case options.go:
        return isOwnName(reader.text(), attachment)
          ? describeExport(option, reader, attachment)
          : optionReplies.unknown;
      case options.listMetaContext:
      case options.setMetaContext:
        return isOwnName(reader.text(), attachment)
          ? matchContexts(option, reader, extensions)
          : optionReplies.unknown;
      default:
        return option.code === options.startTls ? optionReplies.invalid : optionReplies.unsupported;
    }
  } catch (error) {
    if (error instanceof FrameError) return optionReplies.invalid;
    throw error;
  }
}

function describeExport({ reply }: Option, reader: Reader, attachment: Attachment): number {
  // Skip the information requests, of two bytes each, because every client gets the same information.
  for (let left = 2 * (reader.u8() * 256 + reader.u8()); left > 0; left--) reader.u8();
  reader.end();
  reply(optionReplies.info, integer(2, infoTypes.export), sizeAndFlags(attachment));
  // Send the minimum, preferred and maximum block size. The minimum is 1 because mkfs.ext4 over nbdfuse
  // writes parts of sectors.
  reply(
    optionReplies.info,
    integer(2, infoTypes.blockSize),
    ...[1, SECTOR_SIZE, MAX_PAYLOAD].map((size) => integer(4, size)),
  );
  return optionReplies.ack;
}

function matchContexts({ code, reply }: Option, reader: Reader, extensions: Extensions): number {
  const queries: string[] = [];
  for (let left = reader.u32(); left > 0; left--) queries.push(reader.text());
  reader.end();
  const { id, name } = allocationContext;
  const isList = code === options.listMetaContext;
  if (!isList && !extensions.structuredReplies) return optionReplies.invalid;
  const isMatch = queries.includes(name) || (isList && (queries.length === 0 || queries.includes('base:')));
  if (!isList) extensions.blockStatus = isMatch;
  if (isMatch) reply(optionReplies.metaContext, integer(4, isList ? 0 : id), Buffer.from(name));
  return optionReplies.ack;
}

/** Whether an export name selects this attachment. The empty name is the default export. */
const isOwnName = (name: string, { id }: Attachment): boolean => name === '' || name === id;

const sizeAndFlags = ({ image }: Attachment): Buffer =>
  Buffer.concat([integer(8, image.header.size), integer(2, EXPORT_FLAGS)]);
