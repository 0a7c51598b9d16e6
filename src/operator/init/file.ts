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
  type Document,
  isNode,
  isScalar,
  LineCounter,
  type ParsedNode,
  parseAllDocuments,
  type Scalar,
  visit,
} from 'yaml';
import { InitError } from './error.ts';
import { type InitDocument, initSchema, itemsOf, sections } from './schema.ts';

const FILE_NAME = /\.(?:ya?ml|json)$/;

/** The size limit of an init file. It is high, because the file can have the content of objects. */
const MAX_BYTES = 64 * 1024 ** 2;

export type InitPath = readonly (string | number)[];

/** One document of a file. */
export interface InitPart {
  readonly document: InitDocument;
  /** The folder against which relative paths are resolved. */
  readonly folder: string;
  /** Returns the file and line of an item, such as `init.yaml:12`. */
  place(path: InitPath): string;
}

/** Reads and validates a file, or the YAML and JSON files of a folder in name order. Throws InitError. */
export function readInit(path: string): readonly InitPart[] {
  const problems: string[] = [];
  const parts = filesOf(path).flatMap((file) => readParts(file, problems));
  for (const part of parts) problems.push(...problemsOf(part));
  if (problems.length > 0) throw new InitError(problems);
  return parts;
}

/** Returns the init files at the path, and the files that their items name. Throws InitError. */
export function filesReadFor(path: string): readonly string[] {
  const named = readInit(path).flatMap(({ document, folder }) =>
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

function readText(file: string): string {
  try {
    return readTextFileSync(file, { maxBytes: MAX_BYTES });
  } catch (error) {
    throw error instanceof TextFileError ? new InitError([error.message]) : unreadable(file, error);
  }
}

const unreadable = (path: string, error: unknown): InitError =>
  new InitError([`${path}: cannot be read: ${(error as Error).message}`], error);

function readParts(file: string, problems: string[]): readonly InitPart[] {
  const lines = new LineCounter();
  const parsed = parseAllDocuments(readText(file), { lineCounter: lines, prettyErrors: false });
  const documents = Array.isArray(parsed) ? parsed : [];
  return documents.flatMap((document) => {
    const wrong = [...document.errors, ...document.warnings];
    problems.push(...wrong.map(({ pos, message }) => `${file}:${lines.linePos(pos[0]).line}: ${message}`));
    if (wrong.length > 0 || document.contents === null) return [];
    keepText(document);
    const place = (path: InitPath): string => `${file}:${lines.linePos(offsetOf(document, path)).line}`;
    return [{ document: document.toJS() as InitDocument, folder: dirname(file), place }];
  });
}

/** Members whose values are text, even if YAML reads them as numbers: 000000000000 would be 0. */
const TEXTS = new Set(['account', 'text']);

function keepText(document: Document<ParsedNode>): void {
  const asText = (node: unknown): void => {
    if (isScalar(node) && typeof node.value !== 'string') node.value = (node as Scalar).source ?? '';
  };
  visit(document, {
    Pair(_, { key, value }) {
      const name = isScalar(key) ? String(key.value) : '';
      if (TEXTS.has(name)) asText(value);
      if (name === 'tags') visit(value as ParsedNode, { Scalar: (_place, node) => asText(node) });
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
