/**
 * The framing of p11-kit's RPC protocol (docs/formats/p11-kit-rpc.md). The client sends one byte, its version. After
 * that, a frame is a call number, the lengths of options and body, and those two. Threads of the client share the
 * stream, so calls run concurrently.
 */
import type { Readable, Writable } from 'node:stream';

/** Version 2 would let C_DeriveKey return mechanism parameters, which no mechanism here has. */
const MAX_VERSION = 1;
const HEADER_SIZE = 12;
/** The maximum size of the options and body of a request, in bytes. A larger frame ends the connection. */
export const MAX_REQUEST = 4 * 1024 * 1024;
/** Reading pauses while this many calls are unanswered, or while their requests add up to MAX_REQUEST. */
const MAX_CALLS = 64;

/** Returns the body of the reply. It MUST NOT reject. */
export type Answer = (body: Buffer) => Promise<Buffer>;

/** Serves a client until it disconnects. `open` gets the version that the client offered. Never rejects. */
export function serveStream(
  input: Readable,
  output: Writable,
  open: (version: number) => Answer,
): Promise<void> {
  let answer: Answer | undefined;
  let header: Buffer | null = null;
  let [calls, bytes] = [0, 0];

  const start = async (run: Answer, number: number, body: Buffer): Promise<void> => {
    calls += 1;
    bytes += body.length;
    const reply = await run(body);
    const frame = Buffer.allocUnsafe(HEADER_SIZE + reply.length);
    frame.writeUInt32BE(number, 0);
    frame.writeUInt32BE(0, 4);
    frame.writeUInt32BE(reply.length, 8);
    reply.copy(frame, HEADER_SIZE);
    if (output.writable) output.write(frame);
    calls -= 1;
    bytes -= body.length;
    readFrames();
  };

  /** Returns exactly `size` bytes, or null. At its end, a stream would return fewer. */
  const read = (size: number): Buffer | null => {
    const found: Buffer | null = size === 0 ? Buffer.alloc(0) : input.read(size);
    return found?.length === size ? found : null;
  };

  const readFrames = (): void => {
    if (answer === undefined) {
      const version = read(1)?.readUInt8();
      if (version === undefined) return;
      answer = open(version);
      output.write(Buffer.of(Math.min(version, MAX_VERSION)));
    }
    while (calls < MAX_CALLS && bytes < MAX_REQUEST && !output.writableNeedDrain && !input.destroyed) {
      header ??= read(HEADER_SIZE);
      if (header === null) return;
      const options = header.readUInt32BE(4);
      const size = options + header.readUInt32BE(8);
      if (size > MAX_REQUEST) {
        input.destroy();
        return;
      }
      const frame = read(size);
      if (frame === null) return;
      void start(answer, header.readUInt32BE(0), frame.subarray(options));
      header = null;
    }
  };

  const end = (): void => void input.destroy();
  input.on('readable', readFrames).on('end', end).on('error', end);
  output.on('drain', readFrames).on('error', end);
  return new Promise((resolve) => input.once('close', () => resolve()));
}
