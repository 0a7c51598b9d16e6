/**
 * Reads init files, which list the resources that a server creates at startup. They are YAML or JSON, with
 * one document for each account. Everything that can be known without a server is checked here, and each
 * problem names its line.
 */

import { readdirSync, statSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { readTextFileSync, TextFileError } from '@lockholm/base/files/text-file';
import { schemaProblems } from '@lockholm/base/text/schema';
import {
  isEmptyDocument,
  keepAsWritten,
  parsePlainYamlDocuments,
  parseYamlDocuments,
} from '@lockholm/base/text/yaml';
import { operatorNamed } from '@lockholm/policy/operators';
import { type Document, isMap, isNode, isScalar, LineCounter, type ParsedNode, visit } from 'yaml';
import { InitError } from './error.ts';
import { type InitDocument, initSchema, itemsOf, sections } from './schema.ts';

const FILE_NAME = /\.(?:ya?ml|json)$/i;

/** The size limit of an init file. It is high, because the file can have the content of objects. */
const MAX_BYTES = 64 * 1024 ** 2;

export type InitPath = readonly (string | number)[];

/** One document of a file. */
export interface InitPart {
  readonly document: InitDocument;
  /** The document as Lockholm 0.9.0 read it (misread.ts). */
  readonly earlier: InitDocument;
  /** Set if the file is not UTF-8. The document then has replacement characters. */
  readonly encodingProblem: string | undefined;
  /** The folder against which relative paths are resolved. */
  readonly folder: string;
  /** Returns the file and line of an item, such as `init.yaml:12`. */
  place(path: InitPath): string;
}

interface InitOptions {
  /**
   * Returns the documents of a valid file even if it is not UTF-8. A start sets this, because the server may
   * have applied such a file already, and only its database can tell.
   */
  readonly defersEncoding?: boolean;
}

/** Reads and validates a file, or the YAML and JSON files of a folder in name order. Throws InitError. */
export function readInit(path: string, { defersEncoding = false }: InitOptions = {}): readonly InitPart[] {
  const problems: string[] = [];
  const parts = filesOf(path).flatMap((file) => {
    const source = readSource(file);
    const found: string[] = [];
    const ofFile = readParts(file, source, found);
    found.push(...ofFile.flatMap(problemsOf));
    // The wrong encoding is the likely cause of any other problem.
    const isRefused = !defersEncoding || found.length > 0;
    problems.push(...(source.encodingProblem !== undefined && isRefused ? [source.encodingProblem] : found));
    return ofFile;
  });
  if (problems.length > 0) throw new InitError(problems);
  return parts;
}

/** Returns the init files at the path, and the files that their items name. Throws InitError. */
export function filesReadFor(path: string, options: InitOptions): readonly string[] {
  const named = readInit(path, options).flatMap(({ document, folder }) =>
    sections.flatMap((section) =>
      itemsOf(document, section)
        .flatMap((item) => section.files?.(item) ?? [])
        .map((file) => resolve(folder, file)),
    ),
  );
  return [...new Set([...filesOf(path), ...named])];
}

function filesOf(path: string): readonly string[] {
  try {
    if (!statSync(path).isDirectory()) return [path];
    const names = readdirSync(path).filter((name) => FILE_NAME.test(name));
    if (names.length === 0 && FILE_NAME.test(path))
      throw new Error('it is an empty folder, which Docker mounts in place of a file that the host lacks');
    return names.sort().map((name) => join(path, name));
  } catch (error) {
    throw unreadable(path, error);
  }
}

interface Source extends Pick<InitPart, 'encodingProblem'> {
  readonly text: string;
}

function readSource(file: string): Source {
  const read = (isLenient: boolean): string => readTextFileSync(file, { maxBytes: MAX_BYTES, isLenient });
  try {
    return { text: read(false), encodingProblem: undefined };
  } catch (error) {
    if (!(error instanceof TextFileError)) throw unreadable(file, error);
    if (error.code === 'too-large') throw new InitError([error.message], error);
    return { text: read(true), encodingProblem: error.message };
  }
}

const unreadable = (path: string, error: unknown): InitError =>
  new InitError([`${path}: cannot be read: ${(error as Error).message}`], error);

function readParts(file: string, { text, encodingProblem }: Source, problems: string[]): readonly InitPart[] {
  const lines = new LineCounter();
  const plain = parsePlainYamlDocuments(text);
  return parseYamlDocuments(text, { lineCounter: lines, prettyErrors: false }).flatMap((parsed, index) => {
    const wrong = [...parsed.errors, ...parsed.warnings];
    problems.push(...wrong.map(({ pos, message }) => `${file}:${lines.linePos(pos[0]).line}: ${message}`));
    if (wrong.length > 0 || isEmptyDocument(parsed)) return [];
    keepConditionValues(parsed);
    const place = (path: InitPath): string => `${file}:${lines.linePos(offsetOf(parsed, path)).line}`;
    const [document, earlier] = [toInitDocument(parsed), toInitDocument(plain[index] ?? parsed)];
    return [{ document, earlier, encodingProblem, folder: dirname(file), place }];
  });
}

/** Members whose values are text, even if they look like a number or a boolean. */
const TEXTS = new Set(['account', 'text']);

const nameOf = (key: unknown): string => (isScalar(key) ? String(key.value) : '');

function toInitDocument(document: Document<ParsedNode>): InitDocument {
  visit(document, {
    Pair(_, { key, value }) {
      if (TEXTS.has(nameOf(key)) && isScalar(value)) keepAsWritten(value);
      if (nameOf(key) === 'tags')
        visit(value as ParsedNode, { Scalar: (_role, node) => keepAsWritten(node) });
    },
  });
  return document.toJS() as InitDocument;
}

/**
 * Makes the values of policy conditions mean what they say. Conditions compare text, so `True` must not
 * become `true`. If an operator cannot parse the text of a number, such as `1e3`, it gets the number.
 */
function keepConditionValues(document: Document<ParsedNode>): void {
  visit(document, {
    Pair(_, { key, value }) {
      const operator = operatorNamed(nameOf(key));
      if (operator === undefined || !isMap(value)) return;
      visit(value, {
        Scalar(role, node) {
          const { source = '' } = node;
          if (role === 'key' || node.type !== 'PLAIN' || node.value === null) return;
          if (String(node.value) !== source) keepAsWritten(node);
          if (!operator.accepts(source) && operator.accepts(String(Number(source))))
            node.value = Number(source);
        },
      });
    },
  });
}

/** Returns the offset in the file of the innermost YAML node on `path`. */
function offsetOf(document: Document<ParsedNode>, path: InitPath): number {
  for (let length = path.length; length > 0; length--) {
    const node = document.getIn(path.slice(0, length), true);
    if (isNode(node) && node.range) return node.range[0];
  }
  return document.contents?.range?.[0] ?? 0;
}

function problemsOf({ document, folder, place }: InitPart): readonly string[] {
  const wrong = schemaProblems(initSchema, document);
  const found =
    wrong.length > 0
      ? wrong
      : sections.flatMap((section) =>
          itemsOf(document, section).flatMap((item, i) => [
            ...section.problems(item, [section.name, `${i}`], folder),
          ]),
        );
  return found.map(({ path, message }) => `${place(path)}: ${message}`);
}
