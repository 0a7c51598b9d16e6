/**
 * Parses multipart/form-data (RFC 7578) as S3 does: fields first, then a file. Anything after the file is
 * ignored.
 */
import { release } from '@lockholm/base/release-buffer';
import { incompleteBody } from '@lockholm/platform/api/rest-xml/error';
import { malformedForm, requestTimeout, tooManyFields } from '../errors.ts';

interface FormFile {
  /** Undefined if the file was sent as a plain field. */
  readonly fileName: string | undefined;
}
export interface FormFields {
  /** The fields in the order received, with lowercase names. */
  readonly fields: readonly (readonly [name: string, value: string])[];
  /** Undefined if the form has no file. */
  readonly file: FormFile | undefined;
}

const FILE = 'file';
/** The maximum total size of the fields, in bytes (S3 API reference, "POST Object", "Description"). */
export const MAX_FIELDS_SIZE = 20 * 1024;
const FIELDS_MS = 60_000;
const LINE_END = Buffer.from('\r\n');
const HEAD_END = Buffer.from('\r\n\r\n');

/**
 * Buffers the fields and streams the file. The fields are read before authentication, so their size is
 * limited.
 */
export class FormReader {
  readonly #chunks: AsyncIterator<Buffer>;
  /** Ends each part. */
  readonly #delimiter: Buffer;
  /** Bytes that arrived and were not consumed yet. */
  #buffered: Buffer = LINE_END;
  /** The number of bytes that the fields have used so far. */
  #taken = 0;
  readonly #began = performance.now();

  constructor(source: AsyncIterable<Buffer>, boundary: string) {
    this.#chunks = source[Symbol.asyncIterator]();
    this.#delimiter = Buffer.from(`\r\n--${boundary}`);
  }

  /** Reads the fields that precede the file. Call it once, before `content`. */
  async readFields(): Promise<FormFields> {
    const fields: [string, string][] = [];
    await this.#takeUntil(this.#delimiter);
    while (!(await this.#isLastDelimiter())) {
      const { name, fileName } = parsePartHead(await this.#takeUntil(HEAD_END));
      if (name === FILE) return { fields, file: { fileName } };
      fields.push([name, (await this.#takeUntil(this.#delimiter)).toString()]);
    }
    return { fields, file: undefined };
  }

  /**
   * Yields the content of the file, and frees each piece when the next is requested. The rest of the form is
   * not read.
   */
  async *content(): AsyncGenerator<Buffer> {
    for (;;) {
      const at = this.#buffered.indexOf(this.#delimiter);
      // The end of a chunk may be the beginning of the delimiter.
      const end = at === -1 ? Math.max(0, this.#buffered.length - this.#delimiter.length + 1) : at;
      if (end > 0) yield this.#buffered.subarray(0, end);
      if (at !== -1) return;
      const consumed = this.#buffered;
      this.#buffered = join(consumed.subarray(end));
      release(consumed);
      if (!(await this.#receive())) throw incompleteBody();
    }
  }

  /** Whether the delimiter just read is the last one, which is followed by two hyphens. */
  async #isLastDelimiter(): Promise<boolean> {
    while (this.#buffered.length < LINE_END.length) await this.#receiveFields();
    if (this.#buffered.toString('latin1', 0, 2) === '--') return true;
    // Skip white space after the delimiter. Keep the line end: if the part has no headers, it starts
    // HEAD_END.
    const at = this.#buffered.indexOf(LINE_END);
    if (at > 0 && /^[ \t]+$/.test(this.#buffered.toString('latin1', 0, at)))
      this.#buffered = this.#buffered.subarray(at);
    return false;
  }

  async #takeUntil(mark: Buffer): Promise<Buffer> {
    for (let from = 0; ; ) {
      const at = this.#buffered.indexOf(mark, from);
      if (this.#taken + (at === -1 ? this.#buffered.length : at) > MAX_FIELDS_SIZE) throw tooManyFields();
      if (at !== -1) {
        const found = this.#buffered.subarray(0, at);
        this.#buffered = this.#buffered.subarray(at + mark.length);
        this.#taken += at + mark.length;
        return found;
      }
      from = Math.max(0, this.#buffered.length - mark.length + 1);
      await this.#receiveFields();
    }
  }

  /**
   * Receives more data for the fields. The client is not authenticated yet, so all fields must arrive within
   * a minute.
   */
  async #receiveFields(): Promise<void> {
    if (performance.now() - this.#began > FIELDS_MS) throw requestTimeout();
    if (!(await this.#receive())) throw malformedForm();
  }

  async #receive(): Promise<boolean> {
    const { done, value } = await this.#chunks.next();
    if (done) return false;
    this.#buffered = join(this.#buffered, value);
    release(value);
    return true;
  }
}

/**
 * Copies the parts into a buffer that can be freed. `Buffer.concat` may use Node's pool, and a paused upload
 * would then keep a whole slab of that pool in memory.
 */
function join(...parts: readonly Buffer[]): Buffer {
  const joined = Buffer.allocUnsafeSlow(parts.reduce((sum, { length }) => sum + length, 0));
  let at = 0;
  for (const part of parts) at += part.copy(joined, at);
  return joined;
}

const DISPOSITION = /^content-disposition:\s*form-data\s*(;.*)$/im;
const PARAMETER = /;\s*([a-z*]+)=(?:"((?:[^"\\]|\\.)*)"|([^\s;"]*))/gi;

function parsePartHead(bytes: Buffer): FormFile & { readonly name: string } {
  const [, text = ''] = DISPOSITION.exec(bytes.toString()) ?? [];
  const parameters = new Map<string, string>();
  for (const [, name = '', quoted, plain = ''] of text.matchAll(PARAMETER))
    parameters.set(name.toLowerCase(), quoted?.replaceAll(/\\(["\\])/g, '$1') ?? plain);
  const name = parameters.get('name');
  if (name === undefined) throw malformedForm();
  return { name: name.toLowerCase(), fileName: encodedName(parameters) ?? parameters.get('filename') };
}

/** Decodes `filename*` (RFC 5987), which some clients use for non-ASCII names. */
function encodedName(parameters: ReadonlyMap<string, string>): string | undefined {
  const [, encoded] = /^utf-8'[^']*'(.*)$/i.exec(parameters.get('filename*') ?? '') ?? [];
  try {
    return encoded === undefined ? undefined : decodeURIComponent(encoded);
  } catch {
    throw malformedForm();
  }
}
