/**
 * Reads the text files that users write. Text is UTF-8, with or without a byte order mark. Any other encoding
 * is refused, because a guess would change names and policies silently. Key material, passwords that another
 * program checks, and the content of objects are bytes, and are not read here.
 */
import { isUtf8 } from 'node:buffer';
import { closeSync, createReadStream, openSync, readSync } from 'node:fs';
import { createInterface } from 'node:readline';
import type { Readable } from 'node:stream';
import { EXIT_USAGE, Failure } from '../failure.ts';

/** A file is too large, or is not UTF-8. The message names the file. */
export class TextFileError extends Failure {
  readonly code: 'too-large' | 'not-utf8';
  constructor(code: TextFileError['code'], message: string) {
    super(message, EXIT_USAGE);
    this.code = code;
  }
}

interface TextOptions {
  /** The size above which the file is refused. The default is 4 MiB. */
  readonly maxBytes?: number;
  /**
   * Replaces invalid bytes instead of refusing the file. Use it only if the caller picks ASCII values from
   * the text, such as a key, so that a comment in another encoding does not lock a user out.
   */
  readonly isLenient?: boolean;
}

const MAX_BYTES = 4 * 1024 ** 2;
const CHUNK_BYTES = 64 * 1024;

/** The options for reports and recordings, which grow with an account. Node's strings end near 512 MiB. */
export const LARGE_FILE: TextOptions = { maxBytes: 500 * 1024 ** 2 };

/**
 * Converts the bytes of the file `name` to text, without a byte order mark. Throws TextFileError.
 * `firstLine` is the number of the line at which the bytes begin.
 */
export function decodeText(
  bytes: Buffer,
  name: string,
  { isLenient = false, firstLine = 1 }: TextOptions & { readonly firstLine?: number } = {},
): string {
  try {
    return new TextDecoder('utf-8', { fatal: !isLenient }).decode(bytes);
  } catch {
    const lines = bytes.toString('latin1').split('\n');
    throw notUtf8(`${name}:${firstLine + lines.findIndex((line) => !isUtf8(Buffer.from(line, 'latin1')))}`);
  }
}

const notUtf8 = (place: string): TextFileError =>
  new TextFileError(
    'not-utf8',
    `${place}: the text is not UTF-8. Save it as UTF-8, and not as UTF-16 or Windows-1252.`,
  );

/** Collects the chunks of a file. It counts them as they arrive, because a pipe has no size. */
class Chunks {
  readonly #chunks: Buffer[] = [];
  readonly #name: string;
  readonly #options: TextOptions;
  #size = 0;

  constructor(name: string, options: TextOptions) {
    this.#name = name;
    this.#options = options;
  }

  add(chunk: Buffer): void {
    const { maxBytes = MAX_BYTES } = this.#options;
    this.#size += chunk.length;
    if (this.#size > maxBytes) {
      const limit = maxBytes < 1024 ** 2 ? `${maxBytes / 1024} KiB` : `${maxBytes / 1024 ** 2} MiB`;
      throw new TextFileError('too-large', `${this.#name} is too large: such a file has at most ${limit}.`);
    }
    this.#chunks.push(chunk);
  }

  toText(): string {
    return decodeText(Buffer.concat(this.#chunks), this.#name, this.#options);
  }
}

/** Reads a stream to its end. Rejects with TextFileError, or with the stream's error. */
export async function readTextStream(
  stream: AsyncIterable<Buffer>,
  name: string,
  options: TextOptions = {},
): Promise<string> {
  const chunks = new Chunks(name, options);
  for await (const chunk of stream) chunks.add(chunk);
  return chunks.toText();
}

/** Reads a file. Rejects with TextFileError, or with the system's error. */
export const readTextFile = async (path: string, options?: TextOptions): Promise<string> =>
  readTextStream(createReadStream(path), path, options);

/** Like `readTextFile`, for a caller that cannot wait for a promise. */
export function readTextFileSync(path: string, options: TextOptions = {}): string {
  const chunks = new Chunks(path, options);
  const file = openSync(path, 'r');
  try {
    for (;;) {
      const chunk = Buffer.allocUnsafe(CHUNK_BYTES);
      const length = readSync(file, chunk);
      if (length === 0) return chunks.toText();
      chunks.add(chunk.subarray(0, length));
    }
  } finally {
    closeSync(file);
  }
}

/** Yields the lines of a stream of any length. Throws TextFileError, or the stream's error. */
export async function* readTextLines(stream: Readable, name: string): AsyncGenerator<string> {
  let firstLine = 0;
  // Latin-1 maps each byte to one character, so the lines keep their bytes.
  for await (const line of createInterface({ input: stream.setEncoding('latin1'), crlfDelay: Infinity }))
    yield decodeText(Buffer.from(line, 'latin1'), name, { firstLine: ++firstLine });
}

/**
 * Reads a file of ASCII secrets, such as access keys or age keys, whose comments may have any encoding.
 * Rejects like `readTextFile` if the secrets themselves are not ASCII, as in UTF-16.
 */
export const readCredentialFile = async (path: string): Promise<string> =>
  refuseWideText(await readTextFile(path, { isLenient: true }), path);

/** Like `readCredentialFile`, for a caller that cannot wait for a promise. */
export const readCredentialFileSync = (path: string): string =>
  refuseWideText(readTextFileSync(path, { isLenient: true }), path);

function refuseWideText(text: string, path: string): string {
  if (text.includes('\0')) throw notUtf8(path);
  return text;
}

/**
 * Reads certificates or keys in PEM. The text around the blocks may have any encoding (RFC 7468, section 2).
 * Throws TextFileError for a binary file, or the system's error.
 */
export const readPemFile = (path: string): string =>
  requirePem(readTextFileSync(path, { isLenient: true }), path);

/** Returns the text of a file that should be PEM. Throws TextFileError if the file is binary. */
export function requirePem(text: string, path: string): string {
  if (text.includes('-----BEGIN ') || !text.includes('\0')) return text;
  throw new TextFileError(
    'not-utf8',
    `${path} is not PEM text. If it is DER, convert it with openssl x509 -inform DER, or a key with ` +
      'openssl pkey -inform DER. If it is UTF-16, save it as UTF-8.',
  );
}
