/** Reads and writes XML 1.0 (fifth edition) bodies, preserving text content exactly. */

import { FairQueue } from '@lockholm/base/scheduling/fair-queue';
import { currentParty } from '@lockholm/base/scheduling/party';
import { yieldIfDue } from '@lockholm/base/scheduling/time-slice';
import { SaxesParser } from 'saxes';
import { RestXmlError } from './error.ts';

export const XML_TYPE = 'application/xml';
/** The start of every document from `writeXml`. */
export const DECLARATION = '<?xml version="1.0" encoding="UTF-8"?>\n';
const ATTRIBUTE = '@';
const TEXT = '#text';
const ELEMENTS = '#elements';

/** Text, an element with members, or several elements of one name. */
export type XmlValue = string | XmlElement | readonly XmlValue[];
/**
 * Members by name. Names that begin with `@` are attributes, and `#text` is the element's own text.
 * `#elements` is a list of single-member objects, for interleaving children with different names.
 */
export interface XmlElement {
  readonly [name: string]: XmlValue | undefined;
}

/**
 * Returns a document with its XML declaration. Values are escaped but names are not, so names MUST be
 * trusted.
 */
export function writeXml(root: string, members: XmlElement, namespace?: string): string {
  const content = namespace === undefined ? members : { [`${ATTRIBUTE}xmlns`]: namespace, ...members };
  return DECLARATION + writeElement(root, content);
}

/** Returns an element or, for a list, one for each of its values. `name` MUST be trusted. */
export function writeElement(name: string, value: XmlValue): string {
  if (typeof value === 'string') return enclose(name, '', escapeText(value));
  if (isList(value)) return value.map((each) => writeElement(name, each)).join('');
  let attributes = '';
  let content = '';
  for (const member of Object.keys(value)) {
    const inner = value[member];
    if (inner === undefined) continue;
    if (member === TEXT) content += escapeText(inner as string);
    else if (member === ELEMENTS)
      for (const each of inner as readonly XmlElement[])
        for (const own of Object.keys(each)) content += writeElement(own, each[own] ?? '');
    else if (member.startsWith(ATTRIBUTE))
      attributes += ` ${member.slice(ATTRIBUTE.length)}="${escapeText(inner as string)}"`;
    else content += writeElement(member, inner);
  }
  return enclose(name, attributes, content);
}

const isList = (value: XmlValue): value is readonly XmlValue[] => Array.isArray(value);
const enclose = (name: string, attributes: string, content: string): string =>
  content === '' ? `<${name}${attributes}/>` : `<${name}${attributes}>${content}</${name}>`;

/**
 * Escapes text for XML. Line endings are escaped too, because parsers turn a bare CR into LF and some trim
 * text. Object keys may also contain characters that XML 1.0 cannot represent. Like S3, this server writes
 * them as XML 1.1 character references.
 */
function escapeText(text: string): string {
  if (PLAIN.test(text)) return text;
  return ETAG.test(text)
    ? `&quot;${text.slice(1, -1)}&quot;`
    : escapeAscii(text).replaceAll(/[\ufffe\uffff]/g, reference);
}
/** Fast paths for most values. Testing for them is cheaper than searching for characters to escape. */
const PLAIN = /^[ !#-%'-;=?-~]*$/;
const ETAG = /^"[0-9a-f-]*"$/;
/** The AWS SDK for JavaScript decodes line endings only in the spellings that `reference` produces. */
const references: Readonly<Record<string, string>> = {
  '&': '&amp;',
  '<': '&lt;',
  '>': '&gt;',
  '"': '&quot;',
  '\n': '&#10;',
};
const reference = (character: string): string =>
  references[character] ?? `&#x${character.charCodeAt(0).toString(16).toUpperCase()};`;

/** By character code, the references for what cannot appear literally in both elements and attributes. */
const referenceBytes = Array.from({ length: 256 }, (_, code) => {
  const character = String.fromCharCode(code);
  return code < 0x20 || character in references ? Buffer.from(reference(character)) : undefined;
});
const LONGEST_REFERENCE = 6;

/**
 * Escapes ASCII characters byte by byte. A listing can hold a million characters to escape, for which
 * `replaceAll` with a function is too slow.
 */
function escapeAscii(text: string): string {
  const bytes = Buffer.from(text);
  const escaped = Buffer.allocUnsafe(bytes.length * LONGEST_REFERENCE);
  let end = 0;
  for (let i = 0; i < bytes.length; i++) {
    const byte = bytes[i] as number;
    const replacement = referenceBytes[byte];
    if (replacement === undefined) escaped[end++] = byte;
    else for (let k = 0; k < replacement.length; k++) escaped[end++] = replacement[k] as number;
  }
  return escaped.toString('utf8', 0, end);
}

const MAX_ERROR_TEXT = 16 * 1024;

/** Truncates a text of an error response. Errors quote their input, and escaping megabytes of it is slow. */
export const errorText = (text: string): string =>
  text.length > MAX_ERROR_TEXT
    ? `${text.slice(0, MAX_ERROR_TEXT / 2)}...${text.slice(-MAX_ERROR_TEXT / 2)}`
    : text;

/** Returns S3's error for a body that is not well-formed or does not have the expected structure. */
export const malformedXml = (): RestXmlError =>
  new RestXmlError(
    400,
    'MalformedXML',
    'The XML you provided was not well-formed or did not validate against our published schema',
  );

/** A parsed element. Its accessors throw MalformedXML if it does not have the expected structure. */
export class XmlNode {
  readonly name: string;
  readonly #children: XmlNode[] = [];
  #text = '';

  constructor(name: string) {
    this.name = name;
  }

  /** Appends a child or text. Only the parser calls this. */
  add(what: XmlNode | string): void {
    if (typeof what === 'string') this.#text += what;
    else this.#children.push(what);
  }

  /** All children, in the order of the document. */
  get children(): readonly XmlNode[] {
    return this.#children;
  }

  /** The untrimmed text. Throws if the element has children. */
  get text(): string {
    if (this.#children.length > 0) throw malformedXml();
    return this.#text;
  }

  /**
   * The value of a number, a boolean or an item of a list. White space around it is ignored (XML Schema,
   * "whiteSpace").
   */
  get token(): string {
    return this.text.trim();
  }

  /** Returns this element, after checking that it has no text and only children with these names. */
  only(...names: readonly string[]): this {
    if (this.#children.some(({ name }) => !names.includes(name))) throw malformedXml();
    if (this.#text.trim() !== '') throw malformedXml();
    return this;
  }

  /** Returns the child with this name, or undefined. Throws if there is more than one. */
  one(name: string): XmlNode | undefined {
    const found = this.all(name);
    if (found.length > 1) throw malformedXml();
    return found[0];
  }

  all(name: string): readonly XmlNode[] {
    return this.#children.filter((child) => child.name === name);
  }
}

const utf8 = new TextDecoder('utf-8', { fatal: true });
/** The maximum nesting depth of elements. */
const DEPTH = 32;
/**
 * The size limit for `parseXml`, in bytes. Operations that accept longer documents MUST use `parseLongXml`.
 */
export const MAX_SHORT_XML = 64 * 1024;
/** The maximum number of elements. A list of 10,000 parts with checksums has 40,001. */
const MAX_ELEMENTS = { short: 4096, long: 80_000 } as const;
const MAX_ATTRIBUTES = 32;
/** The limit on an attribute's name and value together. The parser copies a namespace for each use of it. */
const MAX_ATTRIBUTE_LENGTH = 256;
const CHUNK_CHARACTERS = 4096;

/**
 * Returns the root element, which must be named `root` in any namespace, or throws MalformedXML. DOCTYPE is
 * refused, so only XML's five predefined entities can occur.
 */
export function parseXml(body: Buffer, root: string): XmlNode {
  try {
    const parser = createParser(root, MAX_ELEMENTS.short);
    parser.write(utf8.decode(body));
    return parser.finish();
  } catch {
    throw malformedXml();
  }
}

/** Each tenant parses one long document at a time, because a tree takes many times the memory of its text. */
const longDocuments = new FairQueue(2, { slots: 1 });

/** Like `parseXml`, but yields to the event loop. */
export function parseLongXml(body: Buffer, root: string): Promise<XmlNode> {
  if (body.length <= MAX_SHORT_XML) return parseInSlices(body, root);
  return longDocuments.run(currentParty(), () => parseInSlices(body, root));
}

async function parseInSlices(body: Buffer, root: string): Promise<XmlNode> {
  try {
    const parser = createParser(root, MAX_ELEMENTS.long);
    const text = utf8.decode(body);
    for (let at = 0; at < text.length; at += CHUNK_CHARACTERS) {
      parser.write(text.slice(at, at + CHUNK_CHARACTERS));
      await yieldIfDue();
    }
    return parser.finish();
  } catch {
    throw malformedXml();
  }
}

function createParser(rootName: string, maxElements: number) {
  const parser = new SaxesParser({ xmlns: true, defaultXMLVersion: '1.0', forceXMLVersion: true });
  const open: XmlNode[] = [];
  let root: XmlNode | undefined;
  const take = (characters: string) => open.at(-1)?.add(characters);
  let elements = 0;
  let attributes = 0;
  parser.on('attribute', ({ name, value }) => {
    if (++attributes > MAX_ATTRIBUTES || name.length + value.length > MAX_ATTRIBUTE_LENGTH)
      throw malformedXml();
  });
  parser.on('opentag', ({ local }) => {
    attributes = 0;
    const node = new XmlNode(local);
    open.at(-1)?.add(node);
    root ??= node;
    if (open.push(node) > DEPTH || ++elements > maxElements) throw malformedXml();
  });
  parser.on('closetag', () => void open.pop());
  parser.on('text', take);
  parser.on('cdata', take);
  parser.on('xmldecl', ({ encoding = 'utf-8' }) => {
    if (!/^utf-?8$/i.test(encoding)) throw malformedXml();
  });
  parser.on('doctype', () => {
    throw malformedXml();
  });
  return {
    write: (text: string): void => void parser.write(text),
    finish(): XmlNode {
      parser.close();
      if (root?.name !== rootName) throw malformedXml();
      return root;
    },
  };
}
