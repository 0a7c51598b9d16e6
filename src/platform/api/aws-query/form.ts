/**
 * Parses application/x-www-form-urlencoded with the nested names of the query protocol:
 * `Tags.member.1.Key=a`.
 */
import { ServiceError } from '@lockholm/base/errors';
import { MAX_NAME_BYTES, NAME_TOO_LONG } from '@lockholm/base/text/json-size';

/** A node in the tree of dotted parameter names, with its value and its children. */
export interface FormNode {
  value?: string;
  readonly below: Map<string, FormNode>;
}

/** The protocol of IAM and STS, or EC2's variant of it. */
export type Dialect = 'query' | 'ec2';

const ACTION = /(?:^|&)Action=([A-Za-z0-9]{1,128})(?:&|$)/;
/** The maximum number of segments in one name. No valid input is nested this deeply. */
const MAX_DEPTH = 32;
/** The maximum number of segments in all names of a form. `Tags.member.1.Key` has four. */
const MAX_SEGMENTS = { signed: 30_000, unsigned: 1000 } as const;

/** Returns the value of Action. The sender is not authenticated yet, so this does as little as possible. */
export const actionOf = (form: string): string | undefined => ACTION.exec(form)?.[1];

const newNode = (): FormNode => ({ below: new Map() });

/**
 * Returns the parameter tree; the last duplicate wins. Throws MalformedQueryString for bad escapes, deep
 * nesting, a very long name or too many parameters.
 */
export function parseForm(form: string, kind: keyof typeof MAX_SEGMENTS = 'signed'): FormNode {
  const root = newNode();
  let segments = 0;
  for (const [pair] of withSpaces(form).matchAll(/[^&]+/g)) {
    const equals = pair.indexOf('=');
    const [name, value] = equals === -1 ? [pair, ''] : [pair.slice(0, equals), pair.slice(equals + 1)];
    if (name.length > MAX_NAME_BYTES) throw new ServiceError('MalformedQueryString', NAME_TOO_LONG);
    const steps = decoded(name).split('.', MAX_DEPTH + 1);
    if (steps.length > MAX_DEPTH) throw malformed();
    segments += steps.length;
    if (segments > MAX_SEGMENTS[kind])
      throw new ServiceError('MalformedQueryString', 'The request has too many parameters.');
    let node = root;
    for (const step of steps) {
      const next = node.below.get(step) ?? newNode();
      node.below.set(step, next);
      node = next;
    }
    node.value = decoded(value);
  }
  return root;
}

const PLUS = 0x2b;
const SPACE = 0x20;

/**
 * Replaces each `+` in Latin-1 text. `replaceAll` is many times slower if the text consists mostly of `+`.
 */
function withSpaces(form: string): string {
  const bytes = Buffer.from(form, 'latin1');
  for (let i = 0; i < bytes.length; i++) if (bytes[i] === PLUS) bytes[i] = SPACE;
  return bytes.toString('latin1');
}

function decoded(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    throw malformed();
  }
}

const malformed = (): ServiceError =>
  new ServiceError('MalformedQueryString', 'The query string contains a syntax error.');
