/**
 * Converts a browser's HTML form upload into the equivalent PutObject request (S3 API reference, "POST
 * Object").
 */
import { HttpHead } from '@lockholm/base/net/http-head';
import { RestXmlError } from '@lockholm/platform/api/rest-xml/error';
import type { Payload } from '@lockholm/platform/api/rest-xml/payload';
import { parseXml } from '@lockholm/platform/api/rest-xml/xml';
import type { SignedForm, SignedV2 } from '@lockholm/platform/auth/authenticator';
import { fileTooLarge, fileTooSmall, invalidArgument, tooManyFields } from '../errors.ts';
import { checkKey } from '../model/names.ts';
import { objectTagLimit, parseTagging, TAGGING } from '../model/tags.ts';
import { isKeptHeader } from '../operations/shared/headers.ts';
import { headerLine, type RequestTarget, type S3Request } from '../operations/shared/request.ts';
import { FormReader, MAX_FIELDS_SIZE } from './form-reader.ts';
import { checkPostPolicy, type Fields, type SizeRange } from './post-policy.ts';

const BOUNDARY = /^multipart\/form-data\s*;(?:[^;]*;)*\s*boundary=(?:"([^"]{1,70})"|([^\s;"]{1,70}))/i;
/**
 * The fields of a Signature Version 4 form. The names are capitalised as in the error for a missing field.
 */
const signatureFields = ['X-Amz-Algorithm', 'X-Amz-Credential', 'X-Amz-Date', 'X-Amz-Signature', 'policy'];
const signatureFieldsV2 = ['AWSAccessKeyId', 'Signature', 'policy'];
const isSignatureField = (name: string): boolean =>
  signatureFields.some((field) => field.toLowerCase() === name);
const FILE_NAME = /\$\{filename\}/g;
const NO_TRAILERS: ReadonlyMap<string, string> = new Map();

/** Presents the file of a form as a payload. `readFields` MUST be called before it is iterated. */
export class PostedForm implements Payload {
  readonly trailers = NO_TRAILERS;
  readonly trailer = undefined;
  /** Whether the file has been read completely, and is within the policy's size limits. */
  verified = false;
  readonly #reader: FormReader;
  readonly #bodyLength: number;
  #fields: Fields = new Map();
  #size = 0;
  #limits: SizeRange | undefined;

  /** Throws RestXmlError unless the request is multipart/form-data and has a Content-Length. */
  constructor(head: HttpHead, source: AsyncIterable<Buffer>) {
    const [, quoted, plain = ''] = BOUNDARY.exec(head.get('content-type') ?? '') ?? [];
    const boundary = quoted ?? plain;
    if (boundary === '')
      throw new RestXmlError(412, 'PreconditionFailed', PRECONDITION, {
        elements: { Condition: 'Bucket POST must be of the enclosure-type multipart/form-data' },
      });
    const length = head.get('content-length');
    if (length === undefined)
      throw new RestXmlError(411, 'MissingContentLength', 'You must provide the Content-Length HTTP header.');
    this.#bodyLength = Number(length);
    this.#reader = new FormReader(source, boundary);
  }

  /**
   * The size of the file once it has been read. Until then, the length of the body serves as an upper bound.
   */
  get length(): number {
    return this.verified ? this.#size : this.#bodyLength;
  }

  /** The form's fields, by lowercase name. If a name is repeated, the first value is used. */
  get fields(): Fields {
    return this.#fields;
  }

  /** Reads the fields and returns the signature, not yet verified, or undefined if the form is unsigned. */
  async readFields(): Promise<SignedForm | SignedV2 | undefined> {
    const { fields, file } = await this.#reader.readFields();
    const found = new Map(fields.toReversed());
    if (file === undefined)
      throw invalidArgument('POST requires exactly one file upload per request.', 'file', '0');
    if (file.fileName !== undefined) insertFileName(found, file.fileName);
    const key = found.get('key');
    if (key === undefined) throw missing('key');
    if (key === '') throw invalidArgument('User key must have a length greater than 0.', 'key', '');
    this.#fields = found;
    const isV2 = found.has('awsaccesskeyid');
    const required = isV2 ? signatureFieldsV2 : signatureFields;
    if (!required.some((each) => found.has(each.toLowerCase()))) return undefined;
    for (const each of required) if (!found.has(each.toLowerCase())) throw missing(each);
    const textOf = (name: string): string => found.get(name) ?? '';
    const token = found.get('x-amz-security-token');
    if (isV2) {
      const message = Buffer.from(textOf('policy'));
      return { accessKeyId: textOf('awsaccesskeyid'), signature: textOf('signature'), message, token };
    }
    return {
      text: textOf('policy'),
      algorithm: textOf('x-amz-algorithm'),
      credential: textOf('x-amz-credential'),
      date: textOf('x-amz-date'),
      signature: textOf('x-amz-signature'),
      token,
    };
  }

  /** Throws if the fields violate the policy. Its size limits are enforced while the file is read. */
  checkPolicy(bucket: string, now: number): void {
    const policy = this.#fields.get('policy') ?? '';
    this.#limits = checkPostPolicy(policy, new Map([...this.#fields, ['bucket', bucket]]), now);
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<Buffer> {
    const { min, max } = this.#limits ?? { min: 0, max: Number.POSITIVE_INFINITY };
    for await (const piece of this.#reader.content()) {
      this.#size += piece.length;
      if (this.#size > max) throw fileTooLarge(this.#size, max);
      yield piece;
    }
    if (this.#size < min) throw fileTooSmall(this.#size, min);
    this.verified = true;
  }

  /** Returns the equivalent PutObject request, with the form's fields as headers. */
  request(sent: HttpHead, named: RequestTarget): S3Request {
    const key = this.#fields.get('key') ?? '';
    checkKey(key);
    const lines = [...this.#fields].flatMap(([field, value]) => {
      if (field === 'tagging') return [TAGGING, tagHeader(value)];
      const name = field === 'acl' ? 'x-amz-acl' : field;
      const isHeader = isKeptHeader(name) || (name.startsWith('x-amz-') && !isSignatureField(name));
      return isHeader ? headerLine([name, value]) : [];
    });
    for (const name of ['host', 'referer', 'x-forwarded-proto']) {
      const value = sent.get(name);
      if (value !== undefined) lines.push(name, value);
    }
    const head = new HttpHead(sent.method, sent.path, lines, sent.sourceIp);
    return { ...named, key, head, body: Buffer.alloc(0), payload: this, form: this.#fields };
  }
}

/**
 * Replaces `${filename}` in all fields. The inserted text is limited, because the client is not authenticated
 * yet.
 */
function insertFileName(fields: Map<string, string>, path: string): void {
  // Some browsers send the whole path.
  const fileName = path.replace(/^.*[\\/]/s, '');
  let inserted = 0;
  const insert = (): string => {
    inserted += fileName.length;
    if (inserted > MAX_FIELDS_SIZE) throw tooManyFields();
    return fileName;
  };
  for (const [name, value] of fields) fields.set(name, value.replaceAll(FILE_NAME, insert));
}

/** Converts the XML tags of a form into the format of `x-amz-tagging`. */
const tagHeader = (document: string): string =>
  new URLSearchParams({
    ...parseTagging(parseXml(Buffer.from(document), 'Tagging'), objectTagLimit),
  }).toString();

const PRECONDITION = 'At least one of the pre-conditions you specified did not hold';

const missing = (field: string): RestXmlError =>
  invalidArgument(
    `Bucket POST must contain a field named '${field}'.  If it is specified, please check the order of the fields.`,
    field,
    '',
  );
