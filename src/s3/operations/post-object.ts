import { assertDefined } from '@lockholm/base/ids';
import { sourceVersionHeaders } from '../model/migration/source-version.ts';
import { operation, type S3Answer } from '../operation.ts';
import { putObject } from './put-object.ts';

interface Input {
  /** The decoded input of PutObject. */
  readonly put: unknown;
  readonly form: ReadonlyMap<string, string>;
  /** The address of the bucket as the client used it: by path or by host name. */
  readonly address: string;
  /** Whether a proxy reports, in X-Forwarded-Proto, that the client used TLS. */
  readonly isForwardedTls: boolean;
}

const notInForms = ['if-match', 'if-none-match', ...Object.keys(sourceVersionHeaders)];
const headers = Object.fromEntries(
  Object.entries(putObject.headers ?? {}).filter(([name]) => !notInForms.includes(name)),
);

/** S3 API reference, "POST Object". It runs PutObject with the fields of an HTML form as headers. */
export const postObject = operation<Input>('PostObject', {
  method: 'POST',
  on: 'bucket',
  action: 's3:PutObject',
  readOnly: false,
  body: 'form',
  headers,
  decode: (request) => ({
    put: putObject.decode(request),
    form: assertDefined(request.form, 'form'),
    address: (request.head.get('host') ?? '') + request.head.path.replace(/\/$/, ''),
    isForwardedTls: request.head.get('x-forwarded-proto') === 'https',
  }),
  audit: ({ put }) => putObject.audit?.(put) ?? {},
  alsoNeeds: ({ put }) => putObject.alsoNeeds?.(put) ?? [],
  asked: ({ put }) => putObject.asked?.(put),
  lock: ({ put }) => putObject.lock?.(put),
  tags: ({ put }) => putObject.tags?.(put),
  async run({ put, form, address, isForwardedTls }, target, call, s3) {
    const stored = await putObject.run(put, target, call, s3);
    const { name, key } = target;
    // The ETag is the value of PutObject's first response header.
    const [, etag = ''] = stored.headers ?? [];
    const location = `${isForwardedTls ? 'https' : s3.scheme}://${address}/${encodeURIComponent(key)}`;
    const redirect = redirectTo(form, { bucket: name, key, etag });
    if (redirect !== undefined)
      return { ...stored, status: 303, headers: [...(stored.headers ?? []), 'Location', redirect] };
    const answer: S3Answer = { ...stored, headers: [...(stored.headers ?? []), 'Location', location] };
    const status = form.get('success_action_status');
    if (status === '200') return answer;
    if (status !== '201') return { ...answer, status: 204 };
    return {
      ...answer,
      status: 201,
      xml: ['PostResponse', { Location: location, Bucket: name, Key: key, ETag: etag }],
    };
  },
});

/**
 * Captures the user, host and port of an HTTP(S) URL. The URL Standard allows any number of slashes or
 * backslashes before them, and ignores tabs and line breaks.
 */
const AUTHORITY = /^https?:[/\\\t\r\n]*([^/\\?#]*)/i;
/** A name in the DNS has at most 253 characters. Converting a name to Punycode takes quadratic time. */
const MAX_AUTHORITY_LENGTH = 1024;

/** Parses an HTTP(S) URL. Returns undefined for other text, or if the host name is far too long to exist. */
export function parseRedirect(text: string): URL | undefined {
  const authority = AUTHORITY.exec(text)?.[1];
  if (authority === undefined || authority.length > MAX_AUTHORITY_LENGTH) return undefined;
  return URL.parse(text) ?? undefined;
}

/**
 * Returns the redirect URL with bucket, key and ETag appended, or undefined if the form has no valid HTTP(S)
 * URL.
 */
function redirectTo(
  form: Input['form'],
  { bucket, key, etag }: Readonly<Record<'bucket' | 'key' | 'etag', string>>,
): string | undefined {
  const url = parseRedirect(form.get('success_action_redirect') ?? form.get('redirect') ?? '');
  if (url === undefined) return undefined;
  const added = new URLSearchParams({ bucket, key, etag }).toString();
  url.search = url.search === '' ? added : `${url.search}&${added}`;
  return url.href;
}
